"""Executes `wait` steps, and works out whether the user's system was working when each fault began.

The system counts as working when it confirms a new write, in a workload or in a history that containers
print. If a scenario has neither, any successful request of its `traffic` counts.
"""

import asyncio
import bisect
import math
from collections.abc import Callable, Collection

from msgspec.structs import replace

from shoal.judge import HistoryFull, Outcome, read_history
from shoal.runs.checks.rules import PRINTED_MAX, is_read
from shoal.runs.faults.record import FaultHistory
from shoal.runs.observers.watches import WatchRecorder
from shoal.runs.workload.traffic import BackgroundTrafficRunner
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.result import Result
from shoal.scenario.schema.chaos_kinds import DRAWN_ID_PREFIX
from shoal.scenario.schema.model import FAILOVER, WRITE, Scenario, WaitStep
from shoal.scenario.schema.planned import can_observe_successful_requests
from shoal.scenario.validation.background import NO_WRITER
from shoal.scenario.workload_models.base import confirmed_writes
from shoal.scenario.workload_models.table import MODELS
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed, Unsupported

ROUNDING_S = 0.001
POLL_S = 0.2
"""How often printed histories are read."""
MISSED_FAILOVERS_MAX = 2
SHORT_WAIT_S = 3.0
"""How long the recipe still waits for a failover after that many have not come."""
SLOWEST_MARGIN = 1.5
"""If the system has failed over before, that wait is at least this multiple of its slowest failover."""


class WaitStepExecutor:
    """Executes `wait` steps, which block until a write succeeds or a container has a role.

    ``scenario`` is a callback for the current scenario, to which a script can add traffic during the run.
    """

    def __init__(
        self,
        testbed: Testbed,
        traffic: BackgroundTrafficRunner,
        watches: WatchRecorder,
        faults: FaultHistory,
        scenario: Callable[[], Scenario],
    ) -> None:
        self._testbed, self._traffic, self._scenario = testbed, traffic, scenario
        self._watches, self._faults = watches, faults
        self._stuck_since: float | None = None
        self._missed_failovers = 0
        self._slowest_failover_s = 0.0

    async def wait_for_condition(self, step: WaitStep) -> None:
        """Wait until a container has the step's role, or a new write succeeds, as ``step.until`` says.

        Raises StepFailed on a timeout, and Unsupported if nothing in the scenario writes.
        """
        if step.until in (WRITE, FAILOVER):
            await self._wait_for_new_write(step)
        else:
            await self._watches.wait_for_role(step)

    async def _wait_for_new_write(self, step: WaitStep) -> None:
        if not can_observe_successful_requests(self._scenario()):
            raise Unsupported(NO_WRITER)
        since = self._testbed.now()
        faults = self._faults.active_faults() if step.until == FAILOVER else ()
        away = {name for fault in faults for name in self._faults.containers_taken_away(fault)}
        was_in_checkup, within_s = self._is_in_checkup(), float(step.within)
        is_drawn_failover = step.until == FAILOVER and step.id.startswith(DRAWN_ID_PREFIX)
        if is_drawn_failover and self._missed_failovers >= MISSED_FAILOVERS_MAX:
            within_s = min(within_s, max(SHORT_WAIT_S, SLOWEST_MARGIN * self._slowest_failover_s))
        try:
            if step.optional and self._stuck_since is not None:  # a dead system costs only one long wait
                async with asyncio.timeout(POLL_S):
                    await self._wait_for_write_since(self._stuck_since)
            self._stuck_since = since if step.until == WRITE else None  # a system need not fail over
            async with asyncio.timeout(within_s):
                await self._wait_for_write_since(since, away)
                # Another shard, another store or a proxy to the old primary can confirm writes meanwhile.
                if is_drawn_failover and await self._traffic.stores.wait_for_successors(away):
                    await self._wait_for_write_since(self._testbed.now(), away)
            if is_drawn_failover:
                self._slowest_failover_s = max(self._slowest_failover_s, self._testbed.now() - since)
        except TimeoutError:
            since = since if self._stuck_since is None else self._stuck_since
            if not self._has_recorded_write_since(since, away):
                if is_drawn_failover:
                    self._missed_failovers += 1
                problem = f"no write has been confirmed since {since:.1f} s"
                is_unknown = was_in_checkup or self._is_in_checkup()
                if is_unknown:
                    problem += ", but Shoal's read after a recovery held up a client: make `within` longer"
                raise StepFailed(problem, FailureFacts("no write", is_unknown=is_unknown)) from None
            if is_drawn_failover and self._traffic.stores.has_primary_among(away):
                self._missed_failovers += 1
                raise StepFailed(
                    "no other member has become the primary", FailureFacts("no failover")
                ) from None
        self._stuck_since = None

    def _is_in_checkup(self) -> bool:
        return any(workload.is_in_checkup for workload in self._traffic.workloads)

    def _has_recorded_write_since(self, since: float, ignored: Collection[str]) -> bool:
        """Return whether a workload has a new write, even if a checkup has kept it from ending the wait."""
        return any(
            write.began >= since and write.route not in ignored
            for workload in self._traffic.workloads
            for write in confirmed_writes(workload.recording_so_far.operations)
        )

    async def _wait_for_write_since(self, since: float, ignored: Collection[str] = ()) -> None:
        if self._traffic.workloads:
            await self._traffic.writes.wait_for_success(since, ignored)
        elif any(rule.model for rule in self._scenario().judge):
            await self._testbed.sleep_until(since + POLL_S)
            while not await self._output_shows_write_since(since, ignored):
                await self._testbed.sleep_until(self._testbed.now() + POLL_S)
        else:
            await self._traffic.answers.wait_for_success(since, ignored)

    async def _output_shows_write_since(self, since: float, ignored: Collection[str]) -> bool:
        output = await self._testbed.read_container_output()
        for rule in self._scenario().judge:
            if not rule.model:
                continue
            lines = (line for line in output.lines if not rule.containers or line.who in rule.containers)
            try:
                history = read_history(
                    (line.at, line.who, line.what) for line in lines if line.who not in ignored
                )
            except (ValueError, HistoryFull) as error:
                raise StepFailed(
                    f"the history cannot be read: {error}", FailureFacts("unreadable history")
                ) from None
            confirmed = (call for call in history if call.begin >= since and call.outcome is Outcome.OK)
            if any(not is_read(MODELS[rule.model], call) for call in confirmed):
                return True
        return False


def mark_faults_that_hit_working_system(result: Result) -> tuple[FaultEffect, ...]:
    """Return a run's faults, noting for each random fault whether the system was working when it began.

    The system counts as working if a write has succeeded since the previous fault began.
    """
    if not any(fault.is_drawn for fault in result.faults) or not (result.workloads or result.samples):
        return result.faults
    writes: list[tuple[float, float]] = []
    known_until = math.inf
    for workload in result.workloads:
        writes += [(write.began, write.ended) for write in confirmed_writes(workload.operations)]
        if len(workload.operations) == PRINTED_MAX:
            known_until = min(known_until, workload.ended)
    answers = ((sample.at, sample.ended) for sample in result.samples if sample.ok)
    starts: dict[str, tuple[float, float]] = {}  # the targets of one step share its id
    for fault in result.faults:
        # On virtual time, the write that a fault has waited for can begin and end at its very instant.
        starts.setdefault(fault.id, (fault.at, fault.at + ROUNDING_S))
    ids, moments, met = [*starts], [*starts.values()], set[str]()
    successes = writes if result.workloads else answers
    for began, ended in successes:
        following = bisect.bisect_left(moments, (began, ended))
        if following < len(moments) and ended <= moments[following][1]:
            met.add(ids[following])
    faults = []
    for fault in result.faults:
        is_known = fault.is_drawn and fault.ended_by != "refusal" and fault.at <= known_until
        faults.append(replace(fault, met_working_system=fault.id in met if is_known else None))
    return tuple(faults)
