"""Defines the random faults of a scenario."""

from typing import Literal

import msgspec

from shoal.node.disk_faults.ext4 import DiskModel
from shoal.scenario.schema.values import Seconds, Struct

type ChaosKind = Literal[
    "partition", "one-way", "kill", "restart", "lose-files", "pause", "delay", "loss", "reorder", "duplicate",
    "clock-skew", "slow-disk", "full-disk", "ring", "bridge", "command", "auto", "failing-disk",
    "power-failure", "crash-point", "replace",
]  # fmt: skip
type RecipeKind = Literal[
    "kill", "power-failure", "crash-point", "restart", "pause", "partition", "one-way", "bridge", "delay",
    "loss", "slow-disk", "command", "full-disk", "failing-disk", "replace",
]  # fmt: skip
type DiskErrorKind = Literal["full-disk", "failing-disk"]
DRAWN_ID_PREFIX = "chaos-"
"""The beginning of the id of each step that `chaos` generates."""
LASTS_S = (0.1, 4.0)
UNTIL_S = 15.0
type Pick = Literal["one", "minority", "majority", "all"]


class ScenarioChaos(Struct, frozen=True, kw_only=True):
    """The seed determines each random fault's time, kind, target and duration."""

    nodes: tuple[str, ...] = ()
    """The targets: either hosts or containers."""
    containers: tuple[str, ...] = ()
    """The targets: either hosts or containers."""
    coordinators: tuple[str, ...] = ()
    """Containers without data that take part in a failover, such as Sentinels, arbiters and proxies. The
    common recipe also kills, pauses, restarts and isolates them, and cuts the primary off from them."""
    replaced: tuple[str, ...] | None = msgspec.field(name="replace", default=None)
    """The targets that the common recipe replaces by new containers; by default each Compose service with a
    named volume, or a bind mount for its data."""
    kinds: tuple[ChaosKind, ...] = msgspec.field(name="do", default=("auto",))
    """The kinds of fault. The default, `auto`, is the common recipe. Most are the steps of the same name, and
    a killed target starts again later. `partition` cuts some targets off, `one-way` drops only what they
    send, and `ring` and `bridge` are shapes of a partition. `power-failure` and `crash-point` are kills with
    `power` or a random `point`, `lose-files` and `replace` are restarts with `loses_files` or
    `new_container`, and the `-disk` kinds are `disk` steps."""
    without: tuple[RecipeKind, ...] = ()
    """The kinds to omit from the common recipe."""
    also: tuple[DiskErrorKind, ...] = msgspec.field(name="with", default=())
    """The kinds to add to the common recipe."""
    disk: DiskModel | None = None
    """The model of power failures; by default `ext4` for real programs."""
    every: tuple[Seconds, Seconds] = msgspec.field(default_factory=lambda: (Seconds(0.2), Seconds(2.0)))
    """The shortest and longest time between faults; by default 200ms and 2s."""
    lasts: tuple[Seconds, Seconds] | None = msgspec.field(name="for", default=None)
    """The shortest and longest duration of a fault; by default 100ms and 4s, and much longer for some pauses
    and network faults of the common recipe."""
    begins: Seconds = msgspec.field(name="from", default_factory=lambda: Seconds(0.0))
    """No fault begins earlier."""
    until: Seconds | None = None
    """When all faults must have ended; by default at `lasts`, or else 15s after `from`. The common recipe's
    waits for a write do not count."""
    pick: tuple[Pick, ...] | None = None
    """How many targets a kill, pause or restart may hit; by default one, or any number in the common
    recipe."""
    command: tuple[str, ...] = ()
    """What the kind `command` runs. `{target}` becomes the target container's name."""
    undo: tuple[str, ...] = ()
    """The command that ends that fault."""
    runs_in: str = ""
    """The container that runs `command` and `undo`; by default the target."""

    @property
    def uses_common_recipe(self) -> bool:
        """Whether this entry uses the common recipe (`do: [auto]`), which chooses the kinds of fault."""
        return "auto" in self.kinds

    @property
    def named_kinds(self) -> set[str]:
        """The kinds of fault that this entry asks for, beyond those that the common recipe chooses."""
        kinds: set[str] = {kind for kind in (*self.kinds, *self.also) if kind != "auto"}
        return kinds | {"command"} if self.command else kinds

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
