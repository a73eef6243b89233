"""All that a script can tell its run beside steps. The run alone decides what follows for the verdict.

A script can catch an error, or assert that a program fails. So a failure leaves the verdict once the script
has been handed it, and never before.
"""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable, Sequence

from msgspec.structs import replace

from shoal.judge.verdict import Verdict
from shoal.scenario.automatic.checks import AutomaticChecks
from shoal.scenario.automatic.disturbances import Disturbance, of_command
from shoal.scenario.checks.at_risk import with_risks
from shoal.scenario.play.log import RunLog
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.result import StepResult
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema.model import ExecStep
from shoal.scenario.schema.values import Seconds
from shoal.scenario.workload.clients import Workload


class ScriptHooks:
    """A part of Run. ``faults`` returns what each fault has affected."""

    def __init__(
        self, log: RunLog, automatic: AutomaticChecks, faults: Callable[[], Awaitable[Sequence[FaultEffect]]]
    ) -> None:
        self._log, self._automatic, self._faults = log, automatic, faults
        self._unread: dict[Workload, WorkloadResult] = {}
        self.tests_containers = False
        self.is_random: Callable[[], bool] = lambda: False
        """Whether the script draws its steps. Then one fault that acts is enough, as with `chaos`."""

    @property
    def unread(self) -> list[WorkloadResult]:
        """The failed workloads whose findings the script has not looked at."""
        return list(self._unread.values())

    def judged(self, effects: Sequence[FaultEffect]) -> list[FaultEffect]:
        """Return the faults that count for the verdict. All of a script with random steps count as drawn."""
        faults = [fault for fault in effects if not self._log.is_excused(fault.step)]
        if self.is_random() and any(fault.matched for fault in faults):
            return [replace(fault, is_drawn=True) for fault in faults]
        return faults

    def draws_from(self, rng: random.Random) -> None:
        """Count the script's steps as random once it has used this generator."""
        unused = rng.getstate()
        self.is_random = lambda: rng.getstate() != unused

    def looks_at_containers(self) -> None:
        """Note that containers are under test, so that a fault must touch them."""
        self.tests_containers = True

    def sees_exit(self, container: str) -> None:
        """Leave the exits of a container to the script, which has seen that it does not run."""
        self._automatic.seen_exits.add(container)

    def replaces(self, container: str) -> None:
        """Judge the exits of a container again, because a new container takes its name."""
        self._automatic.seen_exits.discard(container)

    def sends(self, request: str) -> None:
        """Note a request to the Engine API that may change any container, service or network."""
        now = self._automatic.testbed.now()
        self._automatic.docker.knows_all = False
        self._automatic.add(Disturbance(request, now, now, is_lasting=True))

    def has_executed(self, container: str, command: tuple[str, ...], began: float) -> None:
        """Note a command that has just ended, which may have stopped a program on purpose."""
        self._automatic.has_script_executed = True
        step = ExecStep(at=Seconds(began), container=container, command=command)
        if disturbance := of_command(step, began, self._automatic.testbed.now()):
            self._automatic.add(disturbance)

    def take_step(self, number: int) -> StepResult:
        """Return the result of a step. If it has not passed, the caller must raise that in the script."""
        self._log.excuse(number)
        return self._log.steps[number][1]

    def take_late_failure(self) -> str:
        """Return why a kill or a pause could not be undone, or "". The caller must raise it in the script."""
        return self._log.take_late_failure()

    async def finish_workload(self, workload: Workload) -> tuple[WorkloadResult, Verdict]:
        """Finish and judge a workload. Also return whether it works again, which stays in the verdict."""
        works_again = await self._automatic.finish_workload(workload)
        result = workload.result()
        faults = [
            fault
            for fault in self.judged(await self._faults())
            if fault.ended is None or fault.ended > result.began
        ]
        result = self._automatic.parties.of_workload(with_risks(result, faults))
        if result.verdict.findings:
            self._unread[workload] = result
        return result, works_again

    def reads_findings(self, workload: Workload) -> None:
        """Leave a failed workload to the script, which has looked at what it found."""
        self._unread.pop(workload, None)
