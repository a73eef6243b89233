"""Remembers at which crash points a run has crashed, and decides when a sweep has nothing left to try.

A kill of a sweep is armed either while its container runs, or while it is down, so that it meets the
recovery. Each of the two is given up after a few kills in a row have found no untried point.
"""

import asyncio
from collections import Counter

from shoal.node.disk_faults.crash_points import CrashPointSpec, DiskCallPattern
from shoal.play.faults.record import FaultHistory
from shoal.scenario.schema.model import AnyStep, KillStep, WaitStep

RUNNING_MISSES_MAX, RECOVERY_MISSES_MAX = 5, 2
REPEATS_MAX = 7
"""How often a sweep may cut the power once more before a sync. Chance decides how that tears the write."""
MEMBER_MISSES_MAX = 2
"""The members of a cluster share most points, so their misses count together, but each gets this many."""


class TriedCrashPoints:
    """The crash points that a run has hit. Containers with the same paths share their points."""

    def __init__(self, record: FaultHistory) -> None:
        self.names: dict[str, None] = {}
        self.spared: tuple[str, ...] = ()
        """The points that the scenario keeps sweeps away from."""
        self._record = record
        self._before_syncs: set[str] = set()
        self._misses = Counter[tuple[str, bool]]()
        """By container and by whether it was down: how many kills of the sweep in a row have missed."""
        self._running_misses = self._repeats = 0
        self._latest_kill: asyncio.Task[None] | None = None

    def is_down(self, container: str) -> bool:
        """Return whether a container has been killed, and has not been started again."""
        return any(
            isinstance(fault.step, KillStep) and fault.step.container == container and not fault.is_armed
            for fault in self._record.active_faults()
        )

    def names_to_leave_out(self, step: KillStep) -> tuple[str, ...]:
        """Return the points at which a kill of the sweep must not come."""
        may_repeat = step.power and self._repeats < REPEATS_MAX and not self.is_down(step.container)
        tried = (name for name in self.names if not (may_repeat and name in self._before_syncs))
        return (*tried, *self.spared)

    def record_hit(self, point: CrashPointSpec) -> None:
        """Record a crash at a point that has all its fields."""
        assert point.call is not None, "the chooser returns whole points"
        assert point.when is not None
        name = DiskCallPattern(point.call, point.file).point_name(point.when)
        self._repeats += name in self.names
        self.names[name] = None
        if (point.when, point.call) == ("before", "sync"):
            self._before_syncs.add(name)

    def record_sweep_kill(self, crashing: asyncio.Task[None]) -> None:
        """Record the task of a kill for which the rest of the sweep must wait."""
        self._latest_kill = crashing

    def record_sweep_result(self, container: str, *, was_down: bool, is_hit: bool) -> bool:
        """Record whether a kill of the sweep has found a point. Return whether to kill the container."""
        if is_hit:
            self._misses[container, was_down] = 0
            if not was_down:
                self._running_misses = 0
        else:
            self._misses[container, was_down] += 1
            self._running_misses += not was_down
        return is_hit or (not was_down and self._misses[container, True] < RECOVERY_MISSES_MAX)

    async def wait_for_turn(self, step: AnyStep) -> bool:
        """Hold a wait or a kill of the sweep until the kill before it is done. Return False to drop it."""
        is_sweep = isinstance(step, KillStep) and step.point is not None and step.point.sweep
        if self._latest_kill is not None and (is_sweep or isinstance(step, WaitStep)):
            await asyncio.wait([self._latest_kill])
        if not (isinstance(step, KillStep) and is_sweep and step.optional):
            return True
        if self.is_down(step.container):
            return self._misses[step.container, True] < RECOVERY_MISSES_MAX
        misses_max = RUNNING_MISSES_MAX if self._running_misses < RUNNING_MISSES_MAX else MEMBER_MISSES_MAX
        return self._misses[step.container, False] < misses_max
