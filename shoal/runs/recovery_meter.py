"""Measures how long the swarm needs to recover from each disruptive step of a timeline.

The measurement pings between containers. No ping is sent while a fault could affect it, because the fault's
counters would mistake the ping for the user's traffic.
"""

import asyncio

from shoal.node.chaos.kinds import Plane
from shoal.node.tasks import TaskScope
from shoal.runs.checks.convergence import SwarmRecoveryCheck
from shoal.runs.faults.record import FaultHistory
from shoal.scenario.results.result import StepResult, SwarmRecoveryMeasurement
from shoal.scenario.schema import model
from shoal.scenario.schema.host_fault_steps import StoreMemberLostStep
from shoal.scenario.schema.step import FaultStep
from shoal.testbed.interface import Testbed

MEASURED_MAX = 20
"""With more faults, recovery from each is not measured: they overlap, and every snapshot takes time."""
PING_MARGIN_S = 0.25
"""A round of pings must be over this long before a fault, or it does not start."""
_PING_PLANES = {Plane.DATA, Plane.CONTAINERS, Plane.CLOCK}


class SwarmRecoveryTimer:
    """Measures in the background how long the swarm takes to recover from each fault."""

    def __init__(
        self,
        scenario: model.Scenario,
        testbed: Testbed,
        record: FaultHistory,
        recovery: SwarmRecoveryCheck,
        tasks: TaskScope,
    ) -> None:
        self._scenario, self._testbed, self._record = scenario, testbed, record
        self._recovery, self._tasks = recovery, tasks
        self._measures = sum(model.fault_duration_of(step) > 0 for step in scenario.timeline) <= MEASURED_MAX
        self._ahead = {
            number: step.at
            for number, step in enumerate(scenario.timeline)
            if _would_fault_affect_pings(step)
        }
        """The planned times of the upcoming faults that would count a recovery ping as a hit."""
        self.recoveries: list[SwarmRecoveryMeasurement] = []
        self.measuring: list[asyncio.Task[None]] = []

    def on_step_finished(self, done: StepResult) -> None:
        """Start measuring the swarm's recovery time if the finished step was a fault or restarted a node."""
        self._ahead.pop(done.number, None)
        step = self._scenario.timeline[done.number]
        of_node = isinstance(step, model.PauseStep | model.StartStep | model.RestartStep) and step.node
        if (
            self._measures
            and (of_node or isinstance(step, FaultStep))
            and not (done.problem or done.is_skipped)
        ):
            self.measuring.append(
                self._tasks.start(self._measure_recovery_time(done), f"recovery {done.number}")
            )

    def discard_skipped_fault_step(self, number: int) -> None:
        """Forget a planned fault step that was skipped, so that recovery pings are not suspended for it."""
        self._ahead.pop(number, None)

    def _may_ping(self) -> bool:
        ping_s = self._recovery.ping_s + PING_MARGIN_S
        is_near = any(at - ping_s < self._testbed.now() for at in self._ahead.values())
        return not is_near and not any(
            _would_fault_affect_pings(fault.step) for fault in self._record.active_faults()
        )

    async def _measure_recovery_time(self, done: StepResult) -> None:
        """Measure how long the swarm needs to recover after the end of a disturbance."""
        if fault := self._record.faults.get(done.number):
            await self._record.wait_until_ended(fault)
        ended = self._testbed.now()
        recovery_times = await self._recovery.wait_for_recovery(self._scenario.recovery, self._may_ping)

        def after(moment: float | None) -> float | None:
            return None if moment is None else round(moment - ended, 9)

        self.recoveries.append(
            SwarmRecoveryMeasurement(
                step=done.number,
                what=done.what,
                ended=ended,
                after_s=after(recovery_times.everything),
                tables_s=after(recovery_times.tables),
                names_s=after(recovery_times.names),
                reason=recovery_times.reason,
                has_pinged=recovery_times.has_pinged,
            )
        )


def _would_fault_affect_pings(step: model.AnyStep) -> bool:
    if not isinstance(step, FaultStep) or isinstance(step, StoreMemberLostStep):
        return False
    return not _PING_PLANES.isdisjoint(step.planes or step.default_planes())
