"""Measures how long the swarm needs to recover from each step of a timeline that disturbs it.

A node cannot distinguish these pings from the user's packets. So none is sent while a fault could count it as
a hit.
"""

from __future__ import annotations

import asyncio
import math

from shoal.node.chaos.kinds import Plane
from shoal.node.tasks import TaskScope
from shoal.scenario.faults.counter import ROUNDING_S
from shoal.scenario.observers.recovery import PAUSE_S, PING_S, Recovery
from shoal.scenario.results.result import Recovered
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe
from shoal.scenario.schema.fault_steps import StoreMemberLostStep
from shoal.scenario.schema.planned import LASTING, end_of
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.worlds.testbed import Testbed

MEASURED_MAX = 20
"""With more faults, recovery from each is not measured: they overlap, and every snapshot takes time."""
PING_MARGIN_S = PING_S + 0.25
"""No round of pings starts within this time before a fault."""
_PING_PLANES = {Plane.DATA, Plane.CONTAINERS, Plane.CLOCK}


class RecoveryMeter:
    """Runs one measurement in the background for each disturbance."""

    def __init__(
        self, scenario: model.Scenario, testbed: Testbed, recovery: Recovery, tasks: TaskScope
    ) -> None:
        self._scenario, self._testbed, self._recovery, self._tasks = scenario, testbed, recovery, tasks
        self._faults = sum(isinstance(step, LASTING) for step in scenario.timeline)
        measured = scenario.timeline if self._faults <= MEASURED_MAX else ()
        self._active_until = {number: math.inf for number, step in enumerate(measured) if _counts_pings(step)}
        """Step index -> actual end of each fault that would count a ping. Steps can run late."""
        self.recoveries: list[Recovered] = []
        self.measuring: list[asyncio.Task[None]] = []

    def step_done(self, number: int, step: model.AnyStep, began: float) -> None:
        """Start a recovery measurement for an executed step, if it disturbs the swarm."""
        now = self._testbed.now()
        if isinstance(step, FaultStep) and number in self._active_until:
            self._active_until[number] = now + step.lasts + ROUNDING_S
        if isinstance(step, model.HealStep):
            for other, until in self._active_until.items():
                name = getattr(self._scenario.timeline[other], "id", "") or f"step-{other}"
                if other < number and (not step.ids or name in step.ids):
                    self._active_until[other] = min(until, now)
        if (ends := self._disturbed_until(number, step, began)) is not None:
            self.measuring.append(self._tasks.start(self._measure(number, step, ends), f"recovery {number}"))

    def step_skipped(self, number: int) -> None:
        """Record that a step is not done, so it counts no pings."""
        self._active_until.pop(number, None)

    def _disturbed_until(self, number: int, step: model.AnyStep, began: float) -> float | None:
        """Return when the disturbance by a step ends; None if it has no such end."""
        if self._faults > MEASURED_MAX or (isinstance(step, model.LifecycleStep) and step.container):
            return None
        if isinstance(step, (FaultStep, model.PauseStep)):
            return end_of(self._scenario.timeline, number) + began - step.at
        if isinstance(step, (model.StartStep, model.RestartStep)):
            return self._testbed.now()
        return None

    def _may_ping(self) -> bool:
        now, timeline = self._testbed.now(), self._scenario.timeline
        return not any(
            timeline[number].at - PING_MARGIN_S < now < until for number, until in self._active_until.items()
        )

    async def _measure(self, number: int, step: model.AnyStep, ends: float) -> None:
        """Measure how long the swarm needs to recover after the end of a disturbance."""
        await self._testbed.sleep_until(ends)
        while (now := self._testbed.now()) < (until := self._active_until.get(number, 0.0)):
            await self._testbed.sleep_until(min(until + ROUNDING_S, now + PAUSE_S))  # or it is healed sooner
        ended = self._testbed.now()
        recovery_times = await self._recovery.wait(ended + self._scenario.recovery, self._may_ping)

        def after(moment: float | None) -> float | None:
            return None if moment is None else round(moment - ended, 9)

        self.recoveries.append(
            Recovered(
                step=number,
                what=describe(step),
                ended=ended,
                after_s=after(recovery_times.everything),
                tables_s=after(recovery_times.tables),
                names_s=after(recovery_times.names),
                reason=recovery_times.reason,
            )
        )


def _counts_pings(step: model.AnyStep) -> bool:
    if not isinstance(step, FaultStep) or isinstance(step, StoreMemberLostStep):
        return False
    return not _PING_PLANES.isdisjoint(step.planes or step.default_planes())
