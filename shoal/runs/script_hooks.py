"""Lets a user's Python script report to its run what it has done and observed outside of steps.

A script can catch an error, or assert that a program fails. So once a failure has been handed to the script,
the script decides what it means, and the failure no longer counts in the run's verdict.
"""

import math
import random
import re
from collections.abc import Awaitable, Callable, Sequence

from msgspec.structs import replace

from shoal.judge.verdict import Finding, Verdict
from shoal.runs.checks.at_risk import with_spared_files, with_write_counts_around_faults
from shoal.runs.checks.automatic.disturbances import ApiRequest
from shoal.runs.checks.automatic.observer import EndedCommand, ProgramObserver, SeenEnd
from shoal.runs.checks.durability import DurabilityDoubts
from shoal.runs.checks.workload_history import judge_workload
from shoal.runs.log import RunLog
from shoal.runs.workload.clients import WorkloadRunner
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.result import StepResult
from shoal.scenario.results.traffic_figures import REAL_TIME, VIRTUAL_TIME, TrafficEntry, TrafficResult
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.results.workload_samples import samples_of_workload
from shoal.scenario.schema.model import ExecStep
from shoal.scenario.schema.values import Seconds
lazy from shoal.scenario.results.measurement import Source, measure
lazy from shoal.scenario.results.requests import Requests


class ScriptActivityTracker:
    """Receives a user script's actions and observations, so that the run's checks take them into account.

    ``faults`` is a callback that returns what each fault has affected.
    """

    def __init__(
        self,
        log: RunLog,
        automatic: ProgramObserver,
        faults: Callable[[], Awaitable[Sequence[FaultEffect]]],
        durability: DurabilityDoubts,
    ) -> None:
        self._durability = durability
        self._log, self._automatic, self._faults = log, automatic, faults
        self._unread: dict[WorkloadRunner, WorkloadResult] = {}
        self.tests_containers = False
        self.is_random: Callable[[], bool] = lambda: False
        """Returns whether the script chooses steps at random. Then only one fault must have an effect."""

    @property
    def unhandled_workload_failures(self) -> list[WorkloadResult]:
        """The failed workloads whose findings the script has not looked at."""
        return list(self._unread.values())

    def faults_required_to_have_effect(self, effects: Sequence[FaultEffect]) -> list[FaultEffect]:
        """Select the faults that must have had an effect for a script's run to pass.

        Faults whose step raised an error in the script are left out. If the script has used its random
        generator, the rest are marked as random faults, of which only one needs to have an effect.
        """
        faults = [fault for fault in effects if not self._log.is_excused(fault.step)]
        if self.is_random() and any(fault.matched for fault in faults):
            return [replace(fault, is_drawn=True) for fault in faults]
        return faults

    def track_rng_use(self, rng: random.Random) -> None:
        """Remember the state of the script's random generator, to detect later whether the script used it.

        If it did, the script's faults are treated as random faults: only one of them needs to have an effect.
        """
        unused = rng.getstate()
        self.is_random = lambda: rng.getstate() != unused

    def mark_script_tests_containers(self) -> None:
        """Record that the script tests containers, so a fault is effective only if it affects containers."""
        self.tests_containers = True
        self._durability.add_check()

    def mark_container_exit_seen(self, container: str) -> None:
        """Record that the script has seen a container exit, which the script then judges itself."""
        self._automatic.script.seen_ends.append(SeenEnd(container, self._automatic.testbed.now()))

    def record_api_request(self, method: str, path: str, body: object) -> None:
        """Record that the script has sent a raw Engine API request that changes something."""
        automatic = self._automatic
        automatic.docker.knows_all = False
        now, requests = automatic.testbed.now(), automatic.script.requests
        found = re.search(r"/(containers|networks)/([^/?]+)/?(\w*)", path)
        kind, name, action = found.groups() if found else ("", "", "")
        container, suspended = name, "pause"
        if kind == "networks":
            container, suspended = str(body.get("Container", "")) if isinstance(body, dict) else "", name
        if action in ("connect", "unpause"):
            for place, earlier in enumerate(list(requests)):
                if (earlier.container, earlier.suspends, earlier.undone_at) == (
                    container,
                    suspended,
                    math.inf,
                ):
                    requests[place] = earlier._replace(undone_at=now)
        else:
            suspends = suspended if action in ("disconnect", "pause") else ""
            requests.append(ApiRequest(now, f"{method} {path}", container, suspends))

    def record_command(self, container: str, command: tuple[str, ...], began: float) -> None:
        """Record that the script has run a command in a container, which may have stopped a program."""
        step = ExecStep(at=Seconds(began), container=container, command=command)
        self._durability.add_command(command)
        self._automatic.script.commands.append(EndedCommand(step, self._automatic.testbed.now()))

    def get_step_result_and_clear_failure(self, number: int) -> StepResult:
        """Return the result of a step, and remove any failure of the step from the run's verdict.

        The caller must raise such a failure as an exception in the user's script.
        """
        self._log.pop_step_failures(number)
        return self._log.steps[number][1]

    def pop_deferred_step_failure(self) -> Finding | None:
        """Remove and return a pending error from restarting or resuming a fault's target, or None.

        The caller must raise the error in the user's script.
        """
        return self._log.pop_deferred_step_failure()

    async def finish_workload(self, workload: WorkloadRunner) -> tuple[WorkloadResult, Verdict]:
        """Stop a workload and do its final reads. Return its result, and a verdict on its recovery.

        That verdict says whether operations succeed again after the faults. It also counts for the whole run.
        """
        works_again = await self._automatic.finish_workload(workload)
        result = with_spared_files(
            judge_workload(workload.recording_so_far), await self._durability.record_gaps()
        )
        faults = [
            fault
            for fault in self.faults_required_to_have_effect(await self._faults())
            if fault.ended is None or fault.ended > result.began
        ]
        result = self._automatic.parties.attribute_workload_blame(
            with_write_counts_around_faults(result, faults), faults
        )
        if result.verdict.findings:
            self._unread[workload] = result
        return result, works_again

    async def measure_workload(
        self, workload: WorkloadRunner, result: WorkloadResult
    ) -> TrafficResult | None:
        """Return the figures of a finished workload; None if its clients have made no operation."""
        position, samples = result.traffic or 0, samples_of_workload(result)
        if not (requests := Requests.of(samples, position, result.ended)):
            return None
        faults = [
            fault
            for fault in await self._faults()
            if fault.at < result.ended and (fault.ended is None or fault.ended > result.began)
        ]
        timing = VIRTUAL_TIME if self._automatic.testbed.has_virtual_time else REAL_TIME
        entry = TrafficEntry(name=result.name, starts_commands=workload.spec.has_command_per_operation)
        return measure(Source(position, entry, samples, requests), faults, timing)

    def mark_findings_read(self, workload: WorkloadRunner) -> None:
        """Record that the script has read a workload's failure, so that it no longer fails the run."""
        self._unread.pop(workload, None)
