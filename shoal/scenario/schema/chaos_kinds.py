"""Defines the random faults of a scenario."""

from __future__ import annotations

from typing import Literal, TypeAlias

import msgspec

from shoal.scenario.schema.values import Seconds, Struct

ChaosKind: TypeAlias = Literal[
    "partition", "one-way", "kill", "restart", "lose-files", "pause", "delay", "loss", "reorder", "duplicate",
    "clock-skew", "slow-disk", "full-disk", "ring", "bridge", "command",
]  # fmt: skip
Pick: TypeAlias = Literal["one", "minority", "majority", "all"]


class ScenarioChaos(Struct, frozen=True, kw_only=True):
    """Faults at random times. The seed decides when, which, where and how long."""

    nodes: tuple[str, ...] = ()
    """The target nodes. Give either these or `containers`."""
    containers: tuple[str, ...] = ()
    """The target containers."""
    kinds: tuple[ChaosKind, ...] = msgspec.field(name="do")
    """partition: some targets are cut off from the others. one-way: only what they send is lost. kill: a
    target is killed and starts again later. lose-files: a container is replaced by a new one, without its
    files. slow-disk and full-disk are `disk` steps. ring and bridge are partitions of that `shape`. The
    others are named after their steps."""
    every: tuple[Seconds, Seconds]
    """The shortest and the longest time from one fault to the next."""
    lasts: tuple[Seconds, Seconds] = msgspec.field(name="for")
    """The shortest and the longest duration of a fault."""
    begins: Seconds = msgspec.field(name="from", default_factory=lambda: Seconds(0.0))
    """No fault begins before this time."""
    until: Seconds
    """All these faults have ended by this time."""
    pick: tuple[Pick, ...] = ("one",)
    """How many targets a kill, pause or restart hits. The seed draws from this list."""
    command: tuple[str, ...] = ()
    """For the kind command: what runs in a target container, such as a change of membership. `{target}` is
    replaced by that container's name."""
    undo: tuple[str, ...] = ()
    """What runs when that fault ends."""
    runs_in: str = ""
    """The container for `command` and `undo`, if it is not the target."""
