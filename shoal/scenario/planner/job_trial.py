"""Kills a queue worker in the middle of a job, and restarts it at once, as its restart policy would.

Other experiments inject their fault before the user's tests begin, so they never interrupt a job. This
experiment starts the tests first, and waits until the worker has taken a job from its queue.
"""

from __future__ import annotations

import asyncio

from shoal.scenario.planner.baseline import PAUSE_S
from shoal.scenario.planner.trial import (
    RUNS_MAX,
    FaultExperimentTrial,
    FaultNotInjected,
    run_tests_in_background,
)

POLL_S = 0.01
NO_JOB = "the service took no job while the tests ran: add a test that gives it a job in each run"


class KillWorkerMidJobTrial(FaultExperimentTrial):
    """One run of an experiment that kills a queue worker just after the worker has received a job.

    A job is recognized as a message whose size the worker never receives when idle.
    """

    async def _test_with_fault(self) -> None:
        async with run_tests_in_background(self._run_tests_until_job_arrives()) as testing:
            while not (self._has_worker_received_job or testing.done()):
                await asyncio.wait([testing], timeout=POLL_S)
            if not self._has_worker_received_job:
                await testing
                raise FaultNotInjected(NO_JOB)
            await self._inject_fault()
            await self._heal_and_recover()

    async def _run_tests_until_job_arrives(self) -> None:
        for _ in range(RUNS_MAX):
            self._during.append(await self.stage.run_tests(self.baseline.tests, self._test_timeout_s))
            await self.stage.sleep(PAUSE_S)  # the tests may not wait for their job
            if self._has_worker_received_job:
                return

    @property
    def _has_worker_received_job(self) -> bool:
        service = self.experiment.service
        return bool(
            self.stage.calls.received_message_sizes(service, self._began) - self.baseline.workers[service]
        )
