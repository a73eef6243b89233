"""Ends pooled connections while nobody uses them, to see whether a later request pays for it."""

import asyncio

from shoal.cluster.calls.entries import Connection, Link, link_of
from shoal.node.chaos.faults import PORTS_MAX, IpProtocol
from shoal.node.chaos.kinds import Flows
from shoal.node.model.call_protocols import CallProtocol
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import LoseRequestStep
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.values import Seconds
from shoal.trial.judge.connections import caller_with_stale_connection
from shoal.trial.procedures.exits import services_that_exited
from shoal.trial.procedures.recovery import recover, recover_from_call_fault
from shoal.trial.procedures.trial import RUNS_MAX, NotMade, Trial, in_background
from shoal.trial.records import FailedWithoutFault, IdleConnectionsDropped, QuietRestart
from shoal.trial.stage.stage import UNTIL_HEALED

READY_S, CONFIRMING_S = 1.5, 12.0
"""How long a restarted server is left alone at first, and when a failure is confirmed."""
MARGIN_S = 3.0
"""The quiet period is a little longer than `--outage`, so that a keepalive of just that length counts."""


async def restart_quietly(trial: Trial) -> None:
    """Restart a server while nobody calls, and record the first requests afterwards.

    The control waits much longer, so that the failure cannot be due to a slow start or a back-off.
    """
    copy, server = trial.copy, trial.experiment.service
    for wait_s in (READY_S, max(min(CONFIRMING_S, trial.options.settle_s), copy.start_time_s([server]))):
        await trial.begin()
        await trial.inject(model.RestartStep(at=Seconds(), containers=copy.containers_of([server])))
        is_up = await copy.wait_until_listening([server])
        await trial.stage.sleep(wait_s)
        first = await trial.run_tests()
        is_suspect = is_up and caller_with_stale_connection(first, trial.began, trial.case)
        has_exited = await services_that_exited(trial)
        trial.healed = first.began
        if not await recover(trial, first) or has_exited or not is_suspect:
            return
    trial.note(QuietRestart(first, trial.began, wait_s, trial.record.runs[-1]))


async def break_first_connection(trial: Trial) -> None:
    """Make a caller reconnect for the first time since its start, between a write and a read.

    If it forgets the state of its session, it does so for good, and later tests agree with themselves again.
    """
    caller = trial.experiment.caller
    await trial.restart(trial.copy.containers_of([caller]))
    await trial.copy.wait_until_listening([caller])
    if await recover(trial):
        await trial.begin()
        step = LoseRequestStep(times=1, **trial.scope_of(trial.site))
        await recover_from_call_fault(trial, await trial.run_with_call_fault(step))


async def drop_idle_connections(trial: Trial) -> None:
    """Forget the connections of a link that were idle for long, as a NAT or a load balancer does."""
    copy, stage = trial.copy, trial.stage
    link = caller, callee = Link(trial.experiment.caller, trial.experiment.service)
    if copy.idle_connections is None:
        copy.idle_connections = await _wait_for_idle_connections(trial)
        if copy.idle_connections and (control := await trial.run_tests()).problem:
            trial.note(FailedWithoutFault(control))
            await recover(trial)
            raise NotMade("the tests fail after a quiet period even without a fault")
    idle = [flow for flow in copy.idle_connections if link_of(flow) == link and flow.closed is None]
    if not idle or trial.is_reported("dead-connection", link):
        raise NotMade
    step = PartitionStep(
        containers=copy.containers_of([caller]),
        to=copy.containers_of([callee]),
        ports=tuple(flow.caller_port for flow in idle[:PORTS_MAX]),
        protocols=(IpProtocol.TCP,),
        flows=Flows.ESTABLISHED,
        **UNTIL_HEALED,
    )
    for _ in range(RUNS_MAX):  # another process of the caller may own the connections
        await copy.wait_for_turn()
        fault = await trial.inject(step)
        async with in_background(trial.run_tests()) as testing:
            await asyncio.wait([testing], timeout=trial.baseline.took_s + trial.options.settle_s)
            has_hung = not testing.done()
            hits = (await stage.run.fault_effects())[-1].hits
            await trial.heal(fault)
        run = testing.result()
        if hits or run.problem:
            break
    else:
        raise NotMade("the tests did not use the dropped connections")
    trial.note(IdleConnectionsDropped(run=run, has_hit=bool(hits), has_hung=has_hung))
    trial.healed = run.ended if run.problem else run.began
    await recover(trial, run)


async def _wait_for_idle_connections(trial: Trial) -> list[Connection]:
    """Leave the application alone, and return the connections that stay open without any packet."""
    stage = trial.stage
    links = {(link.caller, link.callee) for link in trial.baseline.links if link.is_kept_open}
    quiet_since = stage.now() + 1.0  # acknowledgments of the last run can be late

    def idle() -> list[Connection]:
        return [
            flow
            for flow in stage.calls.connections()
            if flow.closed is None
            and flow.is_accepted
            and flow.last_packet < quiet_since
            and flow.protocol is not CallProtocol.UDP
            and link_of(flow) in links
        ]

    await stage.wait_until(lambda: not idle(), trial.options.outage_s + MARGIN_S, 0.5)
    return idle()
