"""Remembers at which crash points a run has crashed, and decides when a sweep has nothing left to try.

A kill of a sweep is armed either while its container runs, or while it is down, so that it meets the
recovery. Each of the two is given up after a few kills in a row have found no untried point.
"""

import asyncio
from collections import defaultdict
from dataclasses import dataclass

from shoal.node.disk_faults.crash_points import CrashPointSpec, DiskCallPattern
from shoal.runs.faults.record import FaultHistory
from shoal.scenario.schema.model import AnyStep, KillStep, WaitStep

RUNNING_MISSES_MAX, RECOVERY_MISSES_MAX = 5, 2
REPEATS_MAX = 7
"""How often a sweep may cut the power once more before a sync. Chance decides how that tears the write."""
MEMBER_MISSES_MAX = 2
"""The members of a cluster share most points, so their misses count together, but each gets this many."""


@dataclass(slots=True)
class _Misses:
    """How many kills of a sweep in a row have found no untried point in one container."""

    while_running: int = 0
    in_recovery: int = 0


class TriedCrashPoints:
    """The crash points that a run has hit. Containers with the same paths share their points."""

    def __init__(self, record: FaultHistory) -> None:
        self.names: dict[str, None] = {}
        self.spared: tuple[str, ...] = ()
        """The points that the scenario keeps sweeps away from."""
        self._record = record
        self._before_syncs: set[str] = set()
        self._misses: defaultdict[str, _Misses] = defaultdict(_Misses)
        self._running_misses = 0
        """The misses in a row of all running containers together."""
        self._repeats = 0
        self._latest_kill: asyncio.Task[None] | None = None

    def is_down(self, container: str) -> bool:
        """Return whether a container has been killed, and has not been started again."""
        return any(
            isinstance(fault.step, KillStep) and fault.step.container == container and not fault.is_armed
            for fault in self._record.active_faults()
        )

    def names_to_leave_out(self, step: KillStep) -> tuple[str, ...]:
        """Return the points at which a kill of the sweep must not come."""
        tried = list(self.names)
        if step.power and self._repeats < REPEATS_MAX and not self.is_down(step.container):
            tried = [name for name in tried if name not in self._before_syncs]
        return (*tried, *self.spared)

    def record_hit(self, point: CrashPointSpec) -> None:
        """Record a crash at a point that has all its fields."""
        assert point.call is not None, "the chooser returns whole points"
        assert point.when is not None
        name = DiskCallPattern(point.call, point.file).point_name(point.when)
        if name in self.names:
            self._repeats += 1
        self.names[name] = None
        if point.when == "before" and point.call == "sync":
            self._before_syncs.add(name)

    def record_sweep_kill(self, crashing: asyncio.Task[None]) -> None:
        """Record the task of a kill for which the rest of the sweep must wait."""
        self._latest_kill = crashing

    def record_sweep_result(self, container: str, *, was_down: bool, is_hit: bool) -> bool:
        """Record whether a kill of the sweep has found a point. Return whether to kill the container."""
        misses = self._misses[container]
        if is_hit:
            if was_down:
                misses.in_recovery = 0
            else:
                misses.while_running = self._running_misses = 0
            return True
        if was_down:
            misses.in_recovery += 1
            return False
        misses.while_running += 1
        self._running_misses += 1
        return misses.in_recovery < RECOVERY_MISSES_MAX  # its recovery may still have untried points

    async def wait_for_turn(self, step: AnyStep) -> bool:
        """Hold a wait or a kill of the sweep until the kill before it is done. Return False to drop it."""
        if isinstance(step, WaitStep):
            await self._wait_for_latest_kill()
        elif isinstance(step, KillStep) and step.point is not None and step.point.sweep:
            await self._wait_for_latest_kill()
            if step.optional:
                return self._may_have_untried_point(step.container)
        return True

    async def _wait_for_latest_kill(self) -> None:
        if self._latest_kill is not None:
            await asyncio.wait([self._latest_kill])

    def _may_have_untried_point(self, container: str) -> bool:
        misses = self._misses[container]
        if self.is_down(container):
            return misses.in_recovery < RECOVERY_MISSES_MAX
        if self._running_misses < RUNNING_MISSES_MAX:
            return misses.while_running < RUNNING_MISSES_MAX
        return misses.while_running < MEMBER_MISSES_MAX
