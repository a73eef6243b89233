"""Defines the random faults of a scenario."""

from __future__ import annotations

from typing import Literal, TypeAlias

import msgspec

from shoal.node.disk_faults.ext4 import DiskModel
from shoal.scenario.schema.values import Seconds, Struct

ChaosKind: TypeAlias = Literal[
    "partition", "one-way", "kill", "restart", "lose-files", "pause", "delay", "loss", "reorder", "duplicate",
    "clock-skew", "slow-disk", "full-disk", "ring", "bridge", "command", "auto", "failing-disk",
    "power-failure", "crash-point",
]  # fmt: skip
RecipeKind: TypeAlias = Literal[
    "kill", "power-failure", "crash-point", "restart", "pause", "partition", "one-way", "bridge", "delay",
    "loss", "slow-disk", "command", "full-disk", "failing-disk",
]  # fmt: skip
DiskErrorKind: TypeAlias = Literal["full-disk", "failing-disk"]
DRAWN_ID_PREFIX = "chaos-"
"""The beginning of the id of each step that `chaos` generates."""
LASTS_S = (0.1, 4.0)
UNTIL_S = 15.0
Pick: TypeAlias = Literal["one", "minority", "majority", "all"]


class ScenarioChaos(Struct, frozen=True, kw_only=True):
    """Faults at random times. The seed determines the time, kind, target and duration of each fault."""

    nodes: tuple[str, ...] = ()
    """The target nodes. Give either these or `containers`."""
    containers: tuple[str, ...] = ()
    """The target containers."""
    kinds: tuple[ChaosKind, ...] = msgspec.field(name="do", default=("auto",))
    """The kinds of fault to draw from.

    `auto` selects Shoal's default mix of faults, the common recipe. The recipe also waits for a successful
    write between faults, and varies the workload. `partition` cuts some targets off from the others, and
    `one-way` drops only what they send. `kill` kills a target, and starts it again later. `lose-files`
    replaces a container by a new container without its files. `slow-disk`, `full-disk` and `failing-disk`
    are the three forms of the `disk` step. `power-failure` and `crash-point` are kills with `power` or with a
    random `point`. `ring` and `bridge` are the two shapes of the `partition` step. Every other kind acts like
    the step of the same name.
    """
    without: tuple[RecipeKind, ...] = ()
    """The kinds of fault to leave out of the default mix (the common recipe). List the faults that your
    system does not claim to survive."""
    also: tuple[DiskErrorKind, ...] = msgspec.field(name="with", default=())
    """The kinds of fault to add to the common recipe."""
    disk: DiskModel | None = None
    """The disk model of the power failures. For real programs, the default is `ext4`."""
    every: tuple[Seconds, Seconds] = msgspec.field(default_factory=lambda: (Seconds(0.2), Seconds(2.0)))
    """The shortest and the longest time from one fault to the next; by default 200ms and 2s."""
    lasts: tuple[Seconds, Seconds] | None = msgspec.field(name="for", default=None)
    """The shortest and the longest duration of a fault; by default 100ms and 4s. By default, the common
    recipe makes some pauses and network faults much longer."""
    begins: Seconds = msgspec.field(name="from", default_factory=lambda: Seconds(0.0))
    """No fault begins before this time."""
    until: Seconds | None = None
    """The time by which all random faults must have ended. The default is the scenario's `lasts` if that is
    set, and otherwise 15s after `from`. With the default mix of faults, time spent waiting for a successful
    write does not count towards this limit."""
    pick: tuple[Pick, ...] | None = None
    """How many targets a kill, pause or restart hits. The seed chooses an entry from this list. By default, a
    fault hits one target. In the default mix of faults (the common recipe), it can hit any number."""
    command: tuple[str, ...] = ()
    """Your own command to run as a fault, for example to remove a member from your cluster. Shoal replaces
    `{target}` with the name of the target container. In `do`, this kind of fault is called `command`."""
    undo: tuple[str, ...] = ()
    """The command that ends a fault of the kind `command`."""
    runs_in: str = ""
    """The container in which `command` and `undo` run. By default, they run in the target container."""

    @property
    def uses_common_recipe(self) -> bool:
        """Whether this entry uses the common recipe (`do: [auto]`), which chooses the kinds of fault."""
        return "auto" in self.kinds

    @property
    def lasts_s(self) -> tuple[float, float]:
        """The bounds of a fault's duration in seconds: `for`, or its default."""
        return self.lasts or LASTS_S

    def until_s(self, lasts_s: float) -> float:
        """Return the time, in seconds, at which the random faults stop.

        It is the key `until`, or else the scenario's duration ``lasts_s``, or else 15 s after the faults
        begin.
        """
        if self.until is not None:
            return self.until
        return lasts_s or self.begins + UNTIL_S
