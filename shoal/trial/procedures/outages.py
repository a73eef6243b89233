"""Takes services or whole links away, to see whether the application recovers."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager

from shoal.cluster.calls.entries import Link, link_of
from shoal.docker.compose.deploy import restart_policy
from shoal.node.chaos.faults import PORTS_MAX, Direction, IpProtocol
from shoal.node.chaos.kinds import Flows, Mode
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import DelayStep, PartitionStep
from shoal.scenario.schema.values import Seconds
from shoal.trial.judge.exits_and_comebacks import error_exits_of
from shoal.trial.plan.choice import running_services
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.procedures.background import find_abandoned_jobs, learn_periods, watch_periodic_calls
from shoal.trial.procedures.exits import restart_stopped_programs, services_that_exited
from shoal.trial.procedures.recovery import recover
from shoal.trial.procedures.timeouts import drop_new_connections
from shoal.trial.procedures.trial import (
    HANG_S,
    JOB_POLL_S,
    RUNS_MAX,
    UNTOUCHED,
    NotMade,
    Trial,
    in_background,
)
from shoal.trial.records import Breakage, TestsAway
from shoal.trial.result import TESTS
from shoal.trial.stage.stage import POLL_S, UNTIL_HEALED, Inconclusive

FAULT_S_MIN, FAULT_RUNS_MAX = 1.5, 8
"""A short fault lasts at least this long. Quick tests run several times in it, so that leaks add up."""
DELAY_S = 0.3
"""A slow link adds this time in each direction."""
RESTARTS_MIN, RESTARTS_MAX = 3, 10
"""Callers that reconnect in the background get more restarts, because their bugs are often races."""
RECONNECT_S, RESUME_S = 8.0, 1.5
"""How long a repeated restart waits for the callers to connect again, and then for them to resume work."""
DOWN_S = 3.0
"""A server stays down for so long that several reconnections fail."""
RESTARTS_SHARE = 0.75
"""The part of `--outage` after which no further restart begins."""
START_SHARE = 0.55
"""The part of `--outage` for which a starting caller lacks its callee. Many drivers try for 30 s."""


async def interrupt_service(trial: Trial) -> None:
    """Kill or freeze services while the tests run."""
    await learn_periods(trial)
    await _interrupt(trial)
    await recover(trial)


async def keep_down(trial: Trial) -> None:
    """Keep servers down for long, and see whether jobs and periodic tasks go on afterwards."""
    await _interrupt(trial, trial.options.outage_s)
    abandoned = await find_abandoned_jobs(trial)
    if await recover(trial):
        for job in abandoned:
            trial.note(job)
        await watch_periodic_calls(trial)


async def _interrupt(trial: Trial, lasts_s: float = 0.0) -> None:
    copy, method = trial.copy, trial.experiment.method
    away = copy.containers_of(trial.experiment.services)
    if method is Method.KILL_REPLICA:
        away = away[-1:] if away[0] in trial.stage.containers_with_tests else away[:1]
    step_class = model.PauseStep if method is Method.FREEZE else model.KillStep
    step = step_class(containers=away, **UNTIL_HEALED)
    if _is_only_prepared(trial, away) and not trial.avoided:
        await _take_away_after_preparation(trial, step, away, lasts_s)
    else:
        async with _without_avoided_connections(trial):
            await copy.wait_for_turn()
            fault = await trial.inject(step)
        await _test_and_heal(trial, fault, away, lasts_s)
    await _wait_for_targets(trial)


def _services_with_tests(trial: Trial, away: Sequence[str]) -> list[str]:
    return [trial.copy.service_of(name) for name in trial.stage.containers_with_tests if name in away]


def _is_only_prepared(trial: Trial, away: Sequence[str]) -> bool:
    """Return whether the tests run commands in some containers, but need none of them for their requests."""
    services = _services_with_tests(trial, away)
    return bool(services) and trial.baseline.preparing_execs.keys() >= set(services)


async def _take_away_after_preparation(
    trial: Trial, step: model.AnyStep, away: Sequence[str], lasts_s: float = 0.0
) -> None:
    """Begin a fault in the middle of a run. Tests that wait for their database would never meet it."""
    stage, limit_s = trial.stage, trial.baseline.took_s + HANG_S
    counts = {name: trial.baseline.preparing_execs[name] for name in _services_with_tests(trial, away)}
    assert stage.engine is not None
    await trial.copy.wait_for_turn()
    async with AsyncExitStack() as running:
        with stage.engine.holding_tests_after(counts) as are_tests_held:
            testing = await running.enter_async_context(in_background(trial.run_tests(away, lasts_s)))
            await stage.wait_until(lambda: are_tests_held() or testing.done(), limit_s, JOB_POLL_S)
            if not are_tests_held():
                trial.note(TestsAway(next(iter(counts))))
            fault, began = await trial.inject(step), stage.now()
        await asyncio.wait([testing], timeout=limit_s)
        await stage.run.testbed.sleep_until(began + max(FAULT_S_MIN, lasts_s))
        await trial.heal(fault)


async def move_services(trial: Trial) -> None:
    """Restart services at new addresses."""
    async with _without_avoided_connections(trial):
        for service in trial.experiment.services:  # together, they could take each other's addresses
            containers = trial.copy.containers_of([service])
            await trial.heal(
                await trial.inject(model.KillStep(containers=containers, new_address=True, **UNTIL_HEALED))
            )
    await _wait_for_targets(trial)
    await recover(trial)


@asynccontextmanager
async def _without_avoided_connections(trial: Trial) -> AsyncIterator[None]:
    """Leave the callers that cannot reconnect without a connection to lose during the `with` body.

    They are restarted while their server does not answer, and the tests make them look up its address.
    """
    links = [Link(found.service, found.callee) for found in trial.avoided]
    faults = [await trial.inject(drop_new_connections(trial, link)) for link in links]
    if links:
        callers = sorted({link.caller for link in links})
        await trial.restart(trial.copy.containers_of(callers))
        await trial.copy.wait_until_listening(callers)
        await trial.run_tests()
    yield
    if faults:
        await trial.heal(*faults)


async def lose_host(trial: Trial) -> None:
    """Cut the power of a service's host, so that its connections end without a packet."""
    copy, stage = trial.copy, trial.stage
    host = copy.project.node_of(trial.experiment.service)
    services = running_services(copy.project, trial.shared.jobs)
    away = [name for name in copy.containers_of(services) if stage.run.docker.containers[name].node == host]
    trial.restarted |= set(map(copy.service_of, away))
    step = model.KillStep(node=host, **UNTIL_HEALED)
    if _is_only_prepared(trial, away):
        await _take_away_after_preparation(trial, step, away)
    else:
        await _test_and_heal(trial, await trial.inject(step), away)
    await stage.run.wait_for_recovery()
    await restart_stopped_programs(trial)
    await _wait_for_targets(trial)
    await recover(trial)


async def restart_repeatedly(trial: Trial) -> None:
    """Kill a server several times, each time after its callers have connected again."""
    copy, stage, service = trial.copy, trial.stage, trial.experiment.service
    expected = {link for link in trial.baseline.connects_after_s if link in _links_to_targets(trial)}
    polls = {
        (site.link, site.kind) for site in trial.usual.sites if site.is_blocking and site.link in expected
    }

    def not_yet_connected() -> set[Link]:
        new = [flow for flow in stage.calls.connections() if flow.opened >= killed and flow.is_accepted]
        return expected - set(map(link_of, new))

    def has_resumed() -> bool:
        return polls <= set(map(trial.usual.key_of, stage.calls.calls_between(trial.healed)))

    are_tests_slow = trial.baseline.took_s > RESUME_S
    for done in range(RESTARTS_MAX):
        is_long = stage.now() >= trial.began + RESTARTS_SHARE * trial.options.outage_s
        if done >= RESTARTS_MIN and (is_long or not expected):
            break
        killed = stage.now()
        fault = await trial.inject(model.KillStep(containers=copy.containers_of([service]), **UNTIL_HEALED))
        await stage.sleep(DOWN_S if expected else 0.0)
        await trial.heal(fault)
        await copy.wait_until_listening([service])
        await stage.wait_until(lambda: not not_yet_connected(), RECONNECT_S)
        missing = not_yet_connected()
        if are_tests_slow and polls and not missing and await stage.wait_until(has_resumed, RESUME_S, POLL_S):
            continue
        expected -= missing  # these callers connect only for a request
        if (await trial.run_tests()).problem and (await trial.run_tests()).problem:
            break
    await recover(trial)


async def start_without_callees(trial: Trial) -> None:
    """Restart the callers of servers that are away, as after a reboot, which ignores `depends_on`."""
    copy, stage = trial.copy, trial.stage
    links, delays = _links_to_targets(trial), trial.baseline.connects_after_s
    if not links:  # its callers have turned out to be jobs
        raise NotMade
    trial.restarted |= {link.caller for link in links}
    servers, callers = (
        copy.containers_of(names) for names in (trial.experiment.services, sorted(trial.restarted))
    )
    stopped = await trial.inject(model.KillStep(containers=callers, **UNTIL_HEALED))
    fault = await trial.inject(model.KillStep(containers=servers, **UNTIL_HEALED))
    await trial.heal(stopped)
    ends: dict[str, float] = {}
    for link in links:
        if link in delays:
            end = stage.now() + delays[link] + START_SHARE * trial.options.outage_s
            ends[link.caller] = max(end, ends.get(link.caller, end))
    while ends and stage.now() < max(ends.values()):
        await stage.sleep(1.0)
        for service in await _callers_with_known_fate(trial):
            ends.pop(service, None)
    await copy.wait_until_listening(
        trial.restarted - {link.caller for link in links if link in delays}, RECONNECT_S
    )
    await _test_and_heal(trial, fault, servers)
    await _wait_for_targets(trial)
    await recover(trial)


async def _callers_with_known_fate(trial: Trial) -> set[str]:
    """Return the services that have exited, and that either stay down or are restarted without a limit."""
    exited, services = await services_that_exited(trial), trial.copy.project.services_in_dependency_order
    down = set(map(trial.copy.service_of, await trial.stage.exit_codes())) if exited else set()
    return {name for name in exited if name in down or ":" not in restart_policy(services[name])}


async def impair_link(trial: Trial) -> None:
    """Slow down, cut or reset a whole link while the tests run."""
    for attempt in range(RUNS_MAX):
        await trial.copy.wait_for_turn()
        await _test_and_heal(trial, await trial.inject(_link_fault(trial, has_missed=attempt > 0)), ())
        if (await trial.stage.run.fault_effects())[-1].hits:
            await recover(trial)
            return
    raise Inconclusive(UNTOUCHED)


async def _wait_for_targets(trial: Trial) -> None:
    await trial.copy.wait_until_listening(trial.experiment.services)
    trial.listening = trial.stage.now()


def plan_follow_ups(trial: Trial) -> list[Experiment]:
    """Return single experiments for the servers of a group whose common caller has exited or broken.

    Its restart has also repaired whatever the absence of its other servers did to it.
    """
    copy = trial.copy
    broken = {seen.culprit for seen in trial.record.all_of(Breakage)}
    servers: set[str] = set()
    for caller in broken | set(map(copy.service_of, error_exits_of(trial.record))):
        callees = {link.callee for link in _links_to_targets(trial) if link.caller == caller}
        if len(callees) > 1:
            servers |= callees
    return [Experiment(trial.experiment.method, (server,)) for server in sorted(servers)]


def _links_to_targets(trial: Trial) -> list[Link]:
    copy = trial.copy
    running = running_services(copy.project, trial.shared.jobs)
    targets = trial.experiment.services
    return [
        Link(link.caller, link.callee)
        for link in trial.baseline.links
        if link.callee in targets and link.caller in running and link.caller not in targets
    ]


def _link_fault(trial: Trial, *, has_missed: bool) -> model.AnyStep:
    copy, experiment = trial.copy, trial.experiment
    ends, with_tests = (experiment.caller, experiment.service), trial.stage.containers_with_tests
    link = next(link for link in trial.baseline.links if (link.caller, link.callee) == ends)
    ports = tuple(sorted({*link.ports, *link.udp_ports}))  # they spare the calls that go the other way
    scope = {
        "containers": copy.containers_of([link.caller]) if link.caller != TESTS else with_tests,
        "to": copy.containers_of([link.callee]),
        "ports": ports if len(ports) <= PORTS_MAX else (),
        **UNTIL_HEALED,
    }
    if experiment.method is Method.SLOW:
        return DelayStep(delay=Seconds(DELAY_S), **scope)
    if experiment.method is Method.DROP:
        return PartitionStep(**scope)
    scope["protocols"] = (IpProtocol.TCP,)
    if experiment.method is Method.LOSE_REPLIES:
        return PartitionStep(flows=Flows.PAYLOAD, direction=Direction.INCOMING, **scope)
    # If no connection stays open between two requests, each is reset while it is in use.
    flows = Flows.ESTABLISHED if link.is_kept_open and not has_missed else Flows.PAYLOAD
    return PartitionStep(mode=Mode.REJECT, flows=flows, **scope)


async def _test_and_heal(trial: Trial, fault: str, away: Sequence[str], lasts_s: float = 0.0) -> None:
    """Run the tests, and end the fault when they end or hang, but not before ``lasts_s`` seconds."""
    stage, began = trial.stage, trial.stage.now()
    if with_tests := _services_with_tests(trial, away):
        trial.note(TestsAway(with_tests[0]))
        await stage.sleep(max(FAULT_S_MIN, lasts_s))
        await trial.heal(fault)
        return

    async def test_repeatedly() -> None:
        while True:
            run = await trial.run_tests(away, lasts_s)
            await stage.run.testbed.sleep_until(run.began + FAULT_S_MIN / FAULT_RUNS_MAX)
            if stage.now() + run.ended - run.began >= began + FAULT_S_MIN:
                return

    await trial.copy.wait_for_turn()
    async with in_background(test_repeatedly()) as testing:
        await asyncio.wait([testing], timeout=trial.baseline.took_s + HANG_S)
        await stage.run.testbed.sleep_until(began + lasts_s)
        await trial.heal(fault)
