"""Defines the random faults of a scenario."""

from __future__ import annotations

from typing import Literal, TypeAlias

import msgspec

from shoal.node.disk_faults.ext4 import DiskModel
from shoal.scenario.schema.values import Seconds, Struct

ChaosKind: TypeAlias = Literal[
    "partition", "one-way", "kill", "restart", "lose-files", "pause", "delay", "loss", "reorder", "duplicate",
    "clock-skew", "slow-disk", "full-disk", "ring", "bridge", "command", "auto", "failing-disk",
    "power-failure", "crash-point", "replace",
]  # fmt: skip
RecipeKind: TypeAlias = Literal[
    "kill", "power-failure", "crash-point", "restart", "pause", "partition", "one-way", "bridge", "delay",
    "loss", "slow-disk", "command", "full-disk", "failing-disk", "replace",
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
    """The target hosts. Give either these or `containers`."""
    containers: tuple[str, ...] = ()
    """The target containers."""
    coordinators: tuple[str, ...] = ()
    """Containers that hold no data, but take part in a failover, such as Sentinels, arbiters and proxies. The
    common recipe kills, pauses, restarts and cuts them off too, and cuts the primary off from them."""
    replaced: tuple[str, ...] | None = msgspec.field(name="replace", default=None)
    """The targets that the common recipe replaces by new containers. The default is each Compose service with
    a named volume, or with a bind mount for its data."""
    kinds: tuple[ChaosKind, ...] = msgspec.field(name="do", default=("auto",))
    """The kinds of fault to choose from. The default, `auto`, is the common recipe. Most kinds are the steps
    of the same name. `partition` cuts some targets off, `one-way` drops only what they send, and `ring` and
    `bridge` are shapes of a partition. A killed target starts again later. `power-failure` and `crash-point`
    are kills with `power` or a random `point`, `lose-files` and `replace` are restarts with `loses_files` or
    `new_container`, and the `-disk` kinds are forms of the `disk` step."""
    without: tuple[RecipeKind, ...] = ()
    """The kinds of fault to leave out of the common recipe."""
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
    """When all random faults must have ended; by default at `lasts`, or else 15s after `from`. The common
    recipe's waits for a write do not count."""
    pick: tuple[Pick, ...] | None = None
    """How many targets a kill, pause or restart may hit; by default one, or any number in the common
    recipe."""
    command: tuple[str, ...] = ()
    """What the kind `command` runs. `{target}` becomes the name of the target container."""
    undo: tuple[str, ...] = ()
    """The command that ends a fault of the kind `command`."""
    runs_in: str = ""
    """The container that runs `command` and `undo`; by default the target."""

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
