"""Runs one fault experiment of `shoal try`, and records the facts that classification.py judges.

It injects the fault, and runs the user's tests until they end or hang. Then it heals the fault, repeats the
tests until they pass, and applies the usual crash and recovery checks.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from msgspec.structs import replace

from shoal.judge.verdict import Verdict
from shoal.machine import timeouts
from shoal.node.chaos.faults import FAULT_S_MAX
from shoal.scenario.planner.baseline import GAVE_UP_S, PAUSE_S, FaultFreeBaseline
from shoal.scenario.planner.classification import TrialFacts, classify_trial, tests_failed_after_passing
from shoal.scenario.planner.new_lines import unusual_log_lines
from shoal.scenario.planner.plan import Experiment
from shoal.scenario.planner.stage import ProjectUnderTest, UserTestsResult
from shoal.scenario.results.experiments import TESTS, ExperimentResultRow
from shoal.scenario.results.result import Result
from shoal.scenario.schema import model
from shoal.scenario.schema.values import Seconds
from shoal.scenario.worlds.transcript import MainProcessSummary

FAULT_S_MIN, RUNS_MAX = 2.0, 4
"""A fault lasts at least this long. Quick tests run several times in it."""
HANG_S = 8.0
"""A request hangs if it waits this much longer than all tests take without a fault."""
SLOWDOWN, GRACE_S = 3, 30.0
"""The tests count as hung after SLOWDOWN times their normal duration, plus GRACE_S."""
IDLE_S_MAX = 20.0
"""How long a fault of a link waits for its first packet."""
SERIES_S, SERIES_MAX = 2.0, 8
"""After a fault, quick tests must keep passing for SERIES_S, or SERIES_MAX times."""
BRIEF_S = 3.0
"""The shortened time to recover once an experiment has failed. A confirming trial gets the full time."""
LAST_RUNS_MAX = 4
"""How often the final test run is repeated if the machine is busy during it."""
QUIET = "the logs look normal again: look for a silent wait, wrong data, or leftovers of a failed test"


class FaultNotInjected(Exception):
    """The fault of an experiment could not be injected, so the experiment is undecided."""


@asynccontextmanager
async def run_tests_in_background(tests: Awaitable[None]) -> AsyncIterator[asyncio.Future[None]]:
    """Run the user's tests in a background task during the `with` body.

    On exit, wait for the tests to finish, so that they clean up their data.
    """
    testing = asyncio.ensure_future(tests)
    try:
        yield testing
        await testing
    finally:
        testing.cancel()
        await asyncio.wait([testing])


def consecutive_passes_needed(attempts: Sequence[UserTestsResult], took_s: float) -> int:
    """Return how many times in a row the tests must pass before the application counts as recovered.

    ``attempts`` are the test runs since the fault, and ``took_s`` is the usual duration of a run. A single
    pass proves little, because one of several replicas or pooled connections may still be broken.
    """
    if tests_failed_after_passing(attempts) or took_s * SERIES_MAX <= SERIES_S:
        return SERIES_MAX
    return max(2 if attempts else 1, int(SERIES_S / took_s))


def error_exits_since(programs: Iterable[MainProcessSummary], began: float) -> dict[str, str]:
    """Map each container that has exited with an error since time ``began`` to its first error message."""
    errors: dict[str, str] = {}
    for program in programs:
        for end in program.exits:
            if end.is_error and end.at >= began:
                errors.setdefault(program.container, end.message or f"exit code {end.code}")
    return errors


@dataclass(slots=True)
class FaultExperimentTrial:
    """One execution of a fault experiment, on a running Compose project whose tests pass.

    The application gets ``settle_s`` seconds to recover. With ``is_brief``, it gets only a few seconds and
    the crash and recovery checks are not awaited, so a failure must be verified by a full execution.
    """

    stage: ProjectUnderTest
    baseline: FaultFreeBaseline
    experiment: Experiment
    settle_s: float
    is_brief: bool = False
    _during: list[UserTestsResult] = field(default_factory=list)
    _after: list[UserTestsResult] = field(default_factory=list)
    _hang: str = ""
    _began: float = 0.0
    _fault_at: float = 0.0
    _heal_at: float = 0.0
    _healed: float = 0.0
    _own_s: float = 0.0

    @property
    def test_run_count(self) -> int:
        """How often the user's tests have run, counting a final series of failures as a single run."""
        passes = [number for number, attempt in enumerate(self._after, start=1) if not attempt.problem]
        return len(self._during) + max(passes, default=0) + 1

    @property
    def _test_timeout_s(self) -> float:
        return GRACE_S + SLOWDOWN * self.baseline.took_s

    @property
    def _fault_step(self) -> model.AnyStep:
        """The experiment's fault step, with a duration so long that only `heal` ends it."""
        minutes = (self._test_timeout_s + IDLE_S_MAX) // 60 + 2
        return replace(self.experiment.step, lasts=Seconds(min(FAULT_S_MAX, 60 * minutes)))

    @property
    def _recovery_limit_s(self) -> float:
        """The seconds that the application gets to recover after the fault.

        This is normally ``settle_s``, but longer if a killed container is known to start slowly.
        """
        if self.is_brief:
            return min(BRIEF_S, self.settle_s)
        if not isinstance(self.experiment.step, model.KillStep):
            return self.settle_s
        return max(
            self.settle_s, *(2 * self.baseline.start_s.get(name, 0.0) for name in self.experiment.away)
        )

    async def run_experiment(self) -> ExperimentResultRow:
        """Run the experiment, and return its row of the results."""
        stage, run = self.stage, self.stage.run
        self._began = stage.now()
        try:
            await self._test_with_fault()
        except FaultNotInjected as error:
            return replace(self.experiment.blank_result_row, reasons=(str(error),))
        await self._test_after_fault()
        judged_at = stage.now()
        result = await run.check_and_build_result()
        row = classify_trial(self.experiment.blank_result_row, self._recorded_facts(result))
        printed = await run.testbed.read_container_output(with_lines=row.effect != "unaffected")
        row = replace(row, exits=error_exits_since(printed.programs, self._began))
        if not self._after[-1].problem:
            row = replace(row, silent_callers=tuple(self._services_that_stopped_calling()))
        if row.effect != "unaffected":
            lines = printed.lines
            row = replace(row, new_lines=unusual_log_lines(lines, self.baseline.log_forms, self._fault_at))
            is_quiet = not unusual_log_lines(lines, self.baseline.log_forms, self._healed)
            if row.effect == "stays broken" and is_quiet and not result.verdict.findings:
                row = replace(row, reasons=(*row.reasons, QUIET))
        own_s = self._own_s + stage.now() - judged_at
        return replace(row, took_s=round(stage.now() - self._began, 3), own_s=round(own_s, 3))

    async def _test_with_fault(self) -> None:
        """Inject the fault, run the tests, and heal the fault. Raises FaultNotInjected."""
        await self._inject_fault()
        async with run_tests_in_background(self._test_during_fault()) as testing:
            await self._wait_for_tests_and_fault_effect(testing)
            await self._heal_and_recover()

    async def _inject_fault(self) -> None:
        self._fault_at = self.stage.now()
        results = await self.stage.execute_step(self._fault_step)
        self._own_s += self.stage.now() - self._fault_at
        for done in results:
            if done.problem:
                raise FaultNotInjected(f"the fault could not be made: {done.problem}")

    async def _heal_and_recover(self) -> None:
        self._heal_at = self.stage.now()
        await self.stage.execute_step(model.HealStep(at=Seconds()))
        await self.stage.run.wait_for_recovery()
        self._healed = self.stage.now()
        self._own_s += self._healed - self._heal_at

    async def _test_during_fault(self) -> None:
        stage, until = self.stage, self.stage.now() + FAULT_S_MIN
        # Behind a balancer, one run may not use the link.
        while stage.now() < until or (
            len(self._during) < RUNS_MAX and await self._has_fault_affected_nothing()
        ):
            attempt = await stage.run_tests(
                self.baseline.tests, self._test_timeout_s + HANG_S, self.experiment.away
            )
            self._during.append(attempt)
            await stage.run.testbed.sleep_until(attempt.began + FAULT_S_MIN / RUNS_MAX)

    async def _has_fault_affected_nothing(self) -> bool:
        """Return whether the experiment's fault is active, but has affected no packet or container yet."""
        return not self._heal_at and not (await self.stage.run.fault_effects())[-1].hits

    async def _wait_for_tests_and_fault_effect(self, testing: asyncio.Future[None]) -> None:
        """Wait until the user's tests finish or hang.

        If they finish before the fault has affected any traffic, wait a limited time for that too.
        """
        stage, began = self.stage, self.stage.now()
        while not (await asyncio.wait([testing], timeout=PAUSE_S))[0]:
            waited_s = stage.now() - began
            if waited_s >= HANG_S + self.baseline.took_s:
                self._hang = self._describe_hanging_request(stage.now())
            if waited_s >= self._test_timeout_s and not self._hang:
                self._hang = f"the tests had not ended after {waited_s:.0f} s"
            if self._hang:
                return
        while stage.now() < began + IDLE_S_MAX and await self._has_fault_affected_nothing():
            await stage.sleep(PAUSE_S)

    def _describe_hanging_request(self, until: float) -> str:
        """Describe a request by the user's tests that a service left unanswered for too long; "" if none."""
        requests = self.stage.calls.unanswered_requests(self.baseline.waiting_callers, self._began, until)
        for callee, waited_s, has_given_up in requests:
            if waited_s >= (GAVE_UP_S if has_given_up else HANG_S + self.baseline.took_s):
                return f"{callee} left a request without a reply for {waited_s:.0f} s"
        return ""

    async def _test_after_fault(self) -> None:
        stage, run = self.stage, self.stage.run
        began = timeouts.now() - (stage.now() - self._healed)  # this clock is slower on a busy machine
        is_down = False
        while True:
            has_passed = await self._tests_keep_passing()
            waited_s = timeouts.now() - began
            if has_passed:
                # A balancer may shun a replica for some seconds, and only more requests show for how long.
                is_over = not self._services_that_stopped_calling() or waited_s >= self.settle_s
            else:
                exits = await stage.exit_codes()
                is_down = any(code for name, code in exits.items() if name not in self.baseline.jobs)
                is_over = is_down or (len(self._after) > 1 and waited_s >= self._recovery_limit_s)
            if is_over:
                break
            await stage.sleep(PAUSE_S)
        if self.is_brief and not (has_passed or is_down):
            return
        left_s = max(PAUSE_S, self._recovery_limit_s - (timeouts.now() - began))
        checks_began = stage.now()
        await run.end_faults_and_check(left_s)
        self._own_s += stage.now() - checks_began
        if has_passed:
            return
        # Only a run that begins after the time is over shows that the time was not enough.
        for _ in range(LAST_RUNS_MAX):
            if (
                await self._tests_keep_passing()
                or run.parties.attribute_blame(self._after[-1].found).findings
            ):
                return
            await stage.sleep(SERIES_S)

    async def _tests_keep_passing(self) -> bool:
        """Run the user's tests several times in a row, and return whether every run passed."""
        for _ in range(consecutive_passes_needed(self._after, self.baseline.took_s)):
            self._after.append(await self.stage.run_tests(self.baseline.tests, self._test_timeout_s))
            if self._after[-1].problem:
                return False
        return True

    def _recorded_facts(self, result: Result) -> TrialFacts:
        return TrialFacts(
            faults=result.faults,
            healed_at=self._healed,
            during=self._during,
            after=self._after,
            checks_verdict=result.verdict,
            tests_verdict=self.stage.run.parties.attribute_blame(self._after[-1].found),
            hang=self._hang,
            unanswered_request=self._describe_hanging_request(self._heal_at),
        )

    def _services_that_stopped_calling(self) -> list[str]:
        """Return the services that called the target before the fault, but have not called it since."""
        since = self.stage.calls.call_graph_edges(self._healed, self._healed)
        usual, seen = (
            {link.caller for link in links if link.is_used and link.callee == self.experiment.service}
            for links in (self.baseline.links, since)
        )
        return sorted(usual - seen - {TESTS})

    def infrastructure_failure_causes(self) -> tuple[str, ...]:
        """Return the causes other than the fault, such as machine overload, that may have failed tests."""
        found = sum((attempt.found for attempt in (*self._during, *self._after)), Verdict())
        verdict = self.stage.run.parties.attribute_blame(found)
        return () if verdict.findings else verdict.undecided

    def reproducing_steps(self, at: float, *, is_strict: bool) -> Iterator[model.AnyStep]:
        """Yield the scenario steps that repeat this experiment's fault and test runs, starting at ``at``.

        With ``is_strict``, the steps require the tests to pass even during the fault.
        """

        def due(moment: float) -> Seconds:
            return Seconds(round(at + moment - self._began, 1))

        steps = [replace(self._fault_step, at=due(self._fault_at))]
        for attempt in self._during:
            outlasts_fault = attempt.ended > self._heal_at
            is_beside = outlasts_fault or attempt.began < self._fault_at < attempt.ended
            for step in attempt.steps:
                timed = replace(step, at=due(attempt.began), may_fail=not is_strict, background=is_beside)
                if self._hang and outlasts_fault and is_strict:
                    timed = replace(timed, timeout=Seconds(int(self._heal_at - attempt.began)))
                steps.append(timed)
        steps.append(model.HealStep(at=due(self._heal_at)))
        yield from sorted(steps, key=lambda step: step.at)
        within = Seconds(0 if is_strict else round(self._recovery_limit_s))
        if (
            tests_failed_after_passing(self._after) and self._after[-1].problem
        ):  # `within` would end at the first pass
            for step in self._after[0].steps * SERIES_MAX:
                yield replace(step, at=due(self._healed + self._recovery_limit_s))
            return
        for step in self._after[0].steps:
            yield replace(step, at=due(self._after[0].began), within=within)
