"""Runs the tests without a fault, and records the application's normal behaviour as a baseline."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from shoal.machine import timeouts
from shoal.scenario.planner.stage import ExperimentsStopped, ProjectUnderTest, Tests, UserTestsResult
from shoal.scenario.results.experiments import TESTS, CallGraphEdge
from shoal.scenario.results.output_excerpt import mask_numbers_and_ids

RUNS_MIN = 3
WATCHED_S = 3.0
"""Quick tests are repeated for this time, so that the calls of a worker that polls are seen, too."""
RUN_S_MAX = 600.0
PAUSE_S = 0.3
"""The time between two runs of the tests. The frames of the first have arrived by then."""
GAVE_UP_S = 1.0
"""A client that closes a connection after so long without a reply has timed out."""


@dataclass(frozen=True, slots=True)
class FaultFreeBaseline:
    """The application's normal behaviour, measured by running the user's tests without any fault."""

    tests: Tests
    took_s: float
    """The duration of the longest test run."""
    start_s: dict[str, float]
    """For each container, the time from its start until the tests passed."""
    links: tuple[CallGraphEdge, ...]
    log_forms: set[str]
    jobs: set[str]
    """The containers that have ended."""
    waiting_callers: tuple[str, ...]
    """The callers whose unanswered requests indicate a hang. Empty if that happens without faults, too."""
    workers: dict[str, frozenset[int]] = field(default_factory=dict)
    """The services that take jobs, each with the sizes of the messages that it receives without a job."""


async def wait_until_tests_pass(stage: ProjectUnderTest, tests: Tests, within_s: float) -> UserTestsResult:
    """Repeat the tests until they pass, since services may start slowly. Raises ExperimentsStopped."""
    deadline, may_repeat = timeouts.Deadline(within_s), True
    while (attempt := await stage.run_tests(tests, RUN_S_MAX)).problem:
        if not may_repeat or attempt.ended - attempt.began >= RUN_S_MAX:
            raise ExperimentsStopped(f"the tests fail without a fault: {attempt.problem}", attempt.output)
        may_repeat = not deadline.is_over()
        await stage.sleep(PAUSE_S)
    return attempt


async def require_tests_pass_again(stage: ProjectUnderTest, tests: Tests) -> UserTestsResult:
    """Run the tests once more without a fault. Raises ExperimentsStopped if they fail."""
    attempt = await stage.run_tests(tests, RUN_S_MAX)
    if attempt.problem:
        raise ExperimentsStopped(
            "the tests are flaky without a fault, or depend on what their earlier runs have left: "
            f"they passed, and then failed in run {stage.passes + 1} ({attempt.problem})",
            attempt.output,
        )
    return attempt


async def measure_baseline(
    stage: ProjectUnderTest, tests: Tests, within_s: float, tester: str
) -> FaultFreeBaseline:
    """Run the user's tests several times without faults, and return the application's normal behaviour.

    ``tester`` is the Compose service in which the tests run, if any. Raises ExperimentsStopped.
    """
    attempts = [first := await wait_until_tests_pass(stage, tests, within_s)]
    while len(attempts) < RUNS_MIN or stage.now() < first.ended + WATCHED_S:
        attempts.append(await require_tests_pass_again(stage, tests))
        await stage.sleep(PAUSE_S)
    if findings := (await stage.run.check_and_build_result()).verdict.findings:
        raise ExperimentsStopped(f"the project fails without a fault: {findings[0].sentence}")
    links, printed = (
        stage.calls.call_graph_edges(first.ended, attempts[-1].began),
        await stage.run.testbed.read_container_output(),
    )
    # The timeouts of a service that also serves others are the application's, and no hangs.
    callers = (TESTS,) if any(link.callee == tester for link in links) else (TESTS, tester)
    unanswered = list(stage.calls.unanswered_requests(callers, first.began, stage.now()))
    workers = await _find_queue_workers(stage, links, tester, first.ended)
    return FaultFreeBaseline(
        tests=tests,
        took_s=max(attempt.ended - attempt.began for attempt in attempts),
        start_s={
            program.container: first.began - program.running_since
            for program in printed.programs
            if program.running_since is not None
        },
        links=tuple(link for link in links if link.is_used or link.caller != TESTS),
        log_forms={mask_numbers_and_ids(line.what) for line in printed.lines},
        jobs=set(await stage.exit_codes()),
        waiting_callers=() if any(waited_s >= GAVE_UP_S for _, waited_s, _ in unanswered) else callers,
        workers=workers,
    )


async def _find_queue_workers(
    stage: ProjectUnderTest, links: Sequence[CallGraphEdge], tester: str, since: float
) -> dict[str, frozenset[int]]:
    """Detect the queue workers among the services. Map each to the message sizes it receives when idle.

    A worker is a service that nobody calls, and that received messages of other sizes while the tests ran
    (from time ``since`` on). Those messages are taken to be jobs. Comparing sizes works for any protocol,
    even TLS.
    """
    used = [link for link in links if link.is_used]
    uncalled = {link.caller for link in used} - {link.callee for link in used} - {TESTS, tester}
    if not uncalled:
        return {}
    idle_since = stage.now()
    await stage.sleep(WATCHED_S)
    workers = {}
    for service in sorted(uncalled):
        idle_sizes = stage.calls.received_message_sizes(service, idle_since)
        if stage.calls.received_message_sizes(service, since) - idle_sizes:
            workers[service] = idle_sizes
    return workers
