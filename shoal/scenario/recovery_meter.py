"""Measures how long the swarm needs to recover from each step of a timeline that disturbs it."""

from __future__ import annotations

import asyncio

from shoal.node.tasks import TaskScope
from shoal.scenario import model
from shoal.scenario.descriptions import describe
from shoal.scenario.recovery import LASTING, Recovery, end_of
from shoal.scenario.result import Recovered
from shoal.scenario.step import FaultStep
from shoal.scenario.testbed import Testbed

MEASURED_MAX = 20
"""With more faults, recovery from each is not measured: they overlap, and every look takes time."""


class RecoveryMeter:
    """Runs one measurement in the background for each disturbance."""

    def __init__(
        self, scenario: model.Scenario, testbed: Testbed, recovery: Recovery, tasks: TaskScope
    ) -> None:
        self._scenario, self._testbed, self._recovery, self._tasks = scenario, testbed, recovery, tasks
        self._faults = sum(isinstance(step, LASTING) for step in scenario.timeline)
        self.recoveries: list[Recovered] = []
        self.measuring: list[asyncio.Task[None]] = []

    def step_done(self, number: int, step: model.AnyStep, began: float) -> None:
        """Begin a measurement, if the step needs one."""
        if (ends := self._disturbed_until(number, step, began)) is not None:
            self.measuring.append(self._tasks.start(self._measure(number, step, ends), f"recovery {number}"))

    def _disturbed_until(self, number: int, step: model.AnyStep, began: float) -> float | None:
        """Return when the disturbance by a step ends; None if it has no such end."""
        if self._faults > MEASURED_MAX or (isinstance(step, model.LifeStep) and step.container):
            return None
        if isinstance(step, (FaultStep, model.PauseStep)):
            return end_of(self._scenario.timeline, number) + began - step.at
        if isinstance(step, (model.StartStep, model.RestartStep)):
            return self._testbed.now()
        return None

    async def _measure(self, number: int, step: model.AnyStep, ends: float) -> None:
        """Measure how long the swarm needs to recover after the end of a disturbance."""
        await self._testbed.sleep_until(ends)
        ended = self._testbed.now()
        recovery_times = await self._recovery.wait(ended + self._scenario.recovery)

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
