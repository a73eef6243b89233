"""Runs the tests without a fault, and records the application's normal behaviour as a baseline."""

import math
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from shoal.cluster.calls.entries import Link, is_troubled
from shoal.node.chaos.durations import span
from shoal.scenario.results.gaps import possible_cause
from shoal.scenario.results.output_excerpt import mask_numbers_and_ids
from shoal.trial.evidence.background import links_with_sessions
from shoal.trial.evidence.baseline import FaultFreeBaseline, Tests
from shoal.trial.evidence.graph import call_graph_edges, calls_at_start
from shoal.trial.evidence.jobs import Message, job_marks, messages_of
from shoal.trial.evidence.reach import reached_services
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.options import START_FACTOR, TryCommandOptions
from shoal.trial.plan.choice import running_services
from shoal.trial.stage.fresh_data import RunTests, needs_fresh_data, renew_used_data
from shoal.trial.stage.stage import ExperimentsStopped, Stage
from shoal.trial.stage.start_logs import describe_containers

RUNS_MIN = 2
"""How many runs follow the first pass, which does not count because it fills caches and pools."""
WATCHED_S = 3.0
"""Quick tests are repeated for this time, so that the calls of a worker that polls are seen, too."""
IDLE_S_MAX = 15.0
"""Idle services are watched as long as a run takes, up to this time, so that no timer passes for a job."""
RUN_S_MAX = 600.0
PAUSE_S, PAUSE_S_MAX = 0.2, 2.0
"""The time between two runs of the tests. It grows while they fail."""
NOTICE_S = 15.0


def pause_after(failures: int) -> float:
    """Return the seconds to wait before the tests run again, after they have failed so many times."""
    return min(PAUSE_S_MAX, PAUSE_S * failures)


async def wait_until_tests_pass(
    stage: Stage,
    run_tests: Callable[[], Awaitable[UserTestsResult]],
    options: TryCommandOptions,
    say: Callable[[str], None],
) -> UserTestsResult:
    """Repeat the tests until they pass, since services may start slowly. Raises ExperimentsStopped."""
    began = shown = stage.now()
    failures = 0
    while True:
        attempt = await run_tests()
        is_over = attempt.began >= began + options.start_limit_s or attempt.ended - attempt.began >= RUN_S_MAX
        if not attempt.problem and (is_over or not _is_turned_away(stage, attempt)):
            return attempt
        if is_over:
            reason = (
                f"the tests fail without a fault: {attempt.problem}. They got {span(options.start_limit_s)} "
                f"to pass, which is {START_FACTOR} times --settle"
            )
            if gap := possible_cause(stage.run.testbed.gaps()):
                reason += f". The project may be right, because {gap}"
            raise ExperimentsStopped(
                reason,
                attempt.output,
                await describe_containers(stage.run),
            )
        if stage.now() >= shown + NOTICE_S:
            shown = stage.now()
            problem = attempt.problem or "no service has answered them"
            say(
                f"The tests do not pass yet ({shown - began:.0f} of {options.start_limit_s:.0f} s): {problem}"
            )
        failures += 1
        await stage.sleep(pause_after(failures))


async def pass_with_all_stops(stage: Stage, wait_for_pass: RunTests) -> UserTestsResult:
    """Return the first pass of the tests. Raises ExperimentsStopped.

    Experiments must leave out a stop of the whole project at either end of the tests, because it would repair
    what a fault has broken. That is sound only if the tests pass both with that stop and without it.
    """
    if stage.engine is None:
        return await wait_for_pass()
    with stage.engine.making_all_stops() as has_stopped_project:
        first = await wait_for_pass()
    if not has_stopped_project():
        return first
    await renew_used_data(stage)
    try:
        return await wait_for_pass()
    except ExperimentsStopped as error:
        reason = (
            "the tests pass only if their first or last stop of the whole project happens, which would "
            "repair what a fault has broken: name the service, as in docker compose stop SERVICE"
        )
        raise ExperimentsStopped(reason, error.output, error.logs) from None


def _is_turned_away(stage: Stage, run: UserTestsResult) -> bool:
    """Return whether the tests have called in vain. If they pass then, they have skipped themselves."""
    if run.requests:
        return all(is_troubled(request) and bool(request.kind) for request in run.requests)
    attempts = [connection for connection in stage.calls.connections() if connection.opened >= run.began]
    return bool(attempts) and not any(attempt.is_accepted or attempt.used for attempt in attempts)


async def measure_baseline(stage: Stage, tests: Tests, first: UserTestsResult) -> FaultFreeBaseline:
    """Go on running the tests without faults, after their first pass. Raises ExperimentsStopped."""
    started_at = max(stage.renewed_at, default=-math.inf)
    runs, on_used_data = await _repeat_tests(stage, tests)
    if on_used_data:
        first = runs[-1]
    if _is_turned_away(stage, runs[-1]):
        reason = "the tests end without an error, but no service has served them: do they skip themselves?"
        raise ExperimentsStopped(reason, runs[-1].output, await describe_containers(stage.run))
    if findings := (await stage.run.check_and_build_result()).verdict.findings:
        reason = f"the project fails without a fault: {findings[0].sentence}"
        raise ExperimentsStopped(reason, logs=await describe_containers(stage.run))
    between = [stage.calls.calls_between(run.ended, run.ended + PAUSE_S) for run in runs]
    callers = {flow.caller for flow in stage.calls.connections() if flow.used is not None and flow.callee}
    usual = UsualCalls([stage.with_calls(run) for run in runs], between, callers)
    links = call_graph_edges(stage.calls.connections(), usual)
    used = [link for link in links if link.is_used]
    serving = {site.link.caller for site in usual.sites if site.is_awaited}
    serving |= {site.link.callee for site in usual.sites if site.is_write or not site.kind}
    consumers = {link.caller for link in used} - serving
    in_background = consumers | {site.link.caller for site in usual.sites if not site.is_awaited}
    busy, idle = await _watch_background(stage, runs, sorted(in_background - {*stage.testers}))
    only_for_jobs = [
        Link(link.caller, link.callee)
        for link in used
        if link.caller in idle and not link.is_kept_open
        if not any(message.mark.callee == link.callee for message in idle[link.caller])
    ]
    printed = await stage.run.testbed.read_container_output()
    started = {
        program.container: program.running_since
        for program in printed.programs
        if program.running_since is not None
    }
    health = {name: shown.state.health for name, shown in (await stage.inspect_containers()).items()}
    at_work = [name for name in busy if all(job_marks([period], idle[name]) for period in busy[name])]
    probed = [stage.run.docker.containers[step.container].service for name, step in tests.items() if name]
    reached = reached_services([*stage.testers, *at_work, *probed], usual, links, idle)
    jobs = set(await stage.exit_codes())
    return FaultFreeBaseline(
        tests=tests,
        usual=usual,
        took_s=max(run.ended - run.began for run in runs),
        links=links,
        start_s={container: max(0.0, first.began - since) for container, since in started.items()},
        connects_after_s={
            link: max(0.0, call.began - started.get(call.connection.caller_container, call.began))
            for link, call in calls_at_start(stage.calls.calls_between(started_at), only_for_jobs).items()
        },
        log_forms={mask_numbers_and_ids(line.what) for line in printed.lines},
        jobs=jobs,
        unhealthy={name for name, state in health.items() if state and state.status != "healthy"},
        marks={service: job_marks(busy[service], idle[service]) for service in busy},
        idle=idle,
        calls=stage.calls.calls_between(runs[0].began),
        sessions=links_with_sessions(stage.calls.calls_between(-math.inf), usual),
        workers=tuple(
            service
            for service in busy
            if service in consumers and any(job_marks([period], idle[service]) for period in busy[service])
        ),
        run_on_used_data=on_used_data,
        testers=stage.testers,
        has_plugins=stage.plugins is not None,
        services_with_tests=frozenset(stage.services_with_tests),
        unreached=frozenset(_visible_services(stage, jobs) - reached),
    )


def _visible_services(stage: Stage, jobs: set[str]) -> set[str]:
    """Return the running services whose calls Shoal can see."""
    services = stage.project.services_in_dependency_order
    return {
        name for name in running_services(stage.project, jobs) if services[name].get("network_mode") != "host"
    }


async def _repeat_tests(stage: Stage, tests: Tests) -> tuple[list[UserTestsResult], UserTestsResult | None]:
    """Return the usual runs, and the run on used data if the tests pass only on fresh data."""
    run_tests = partial(stage.run_with_plugins, tests, RUN_S_MAX)
    runs, on_used_data = [await run_tests()], None
    if runs[0].problem and await _fails_only_with_plugins(stage, tests):
        stage.plugins = None
        runs = [await run_tests()]
    if runs[0].problem and await needs_fresh_data(stage, run_tests):
        on_used_data = stage.with_calls(runs[0])
        await renew_used_data(stage)
        runs = [await run_tests()]
    while not runs[-1].problem:
        await stage.sleep(PAUSE_S)
        if len(runs) >= RUNS_MIN and stage.now() >= runs[0].began + WATCHED_S:
            return runs, on_used_data
        if on_used_data:
            await renew_used_data(stage)
        runs.append(await run_tests())
    raise ExperimentsStopped(
        "the tests are flaky without a fault, or depend on what their earlier runs have left: "
        f"they passed, and then failed in run {len(runs) + 1} ({runs[-1].problem})",
        runs[-1].output,
    )


async def _fails_only_with_plugins(stage: Stage, tests: Tests) -> bool:
    """After a pass without the plugins and a failure with them, return whether both happen again."""
    if stage.plugins is None or "" not in tests or (await stage.run_tests(tests, RUN_S_MAX)).problem:
        return False
    return bool((await stage.run_with_plugins(tests, RUN_S_MAX)).problem)


async def _watch_background(
    stage: Stage, runs: Sequence[UserTestsResult], services: Sequence[str]
) -> tuple[dict[str, list[list[Message]]], dict[str, list[Message]]]:
    """Return the messages of each service in each run, and in a period in which no tests run."""
    idle_since = stage.now()
    breaks = [*(run.began for run in runs), *stage.renewed_at, idle_since]
    ends = [min(at for at in breaks if at > run.began) for run in runs]
    if services:
        await stage.sleep(max(WATCHED_S, min(IDLE_S_MAX, runs[-1].ended - runs[-1].began)))
    calls = stage.calls.calls_between(-math.inf)
    busy = {
        service: [messages_of(service, calls, run.began, end) for run, end in zip(runs, ends, strict=True)]
        for service in services
    }
    return busy, {service: messages_of(service, calls, idle_since, math.inf) for service in services}
