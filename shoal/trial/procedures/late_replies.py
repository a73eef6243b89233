"""Delivers a reply after the timeout, to see whether the caller takes it for the reply to its next call."""

from shoal.cluster.calls.entries import Call
from shoal.scenario.schema.call_fault_steps import HoldReplyStep
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.waits import (
    call_answered_without_its_reply,
)
from shoal.trial.procedures.recovery import recover
from shoal.trial.procedures.trial import RUNS_MAX, NotMade, Trial
from shoal.trial.records import ReplyMixedUp


async def reply_late(trial: Trial) -> None:
    """Deliver a reply after its timeout, when its connection has the next call. The control never does."""
    if not trial.shared.reuses_connection.get(trial.site.link, True):
        raise NotMade
    mixed_up = await _run_behind_held_reply(trial, until_next_request=True)
    await _recover_with_new_connections(trial, needs_restart=mixed_up is not None)
    if mixed_up is None:
        return
    runs = trial.record.runs
    await trial.begin()
    first = len(runs)
    is_control_mixed_up = await _run_behind_held_reply(trial, until_next_request=False) is not None
    control_runs = runs[first:]
    await _recover_with_new_connections(trial, needs_restart=True)
    await trial.begin()
    first = len(runs)
    async with trial.copy.alone():
        mixed_up = await _run_behind_held_reply(trial, until_next_request=True)
    shown = trial.case.shown_calls(*runs[first:])
    trial.note(
        ReplyMixedUp(
            run=mixed_up, shown=shown, control_runs=control_runs, is_control_mixed_up=is_control_mixed_up
        )
    )
    await _recover_with_new_connections(trial, needs_restart=True)


async def _run_behind_held_reply(trial: Trial, *, until_next_request: bool) -> UserTestsResult | None:
    """Run the tests several times after a timeout, and return a run in which a request got a wrong reply."""
    scope = trial.scope_of(trial.site)
    await trial.copy.wait_for_turn()
    fault = await trial.inject(HoldReplyStep(times=1, until_next_request=until_next_request, **scope))
    hits: list[Call] = []
    mixed_up = None
    for _ in range(RUNS_MAX):
        run = await trial.run_tests()
        hits += run.hits_of(fault)
        if hits and call_answered_without_its_reply(run, hits[0], trial.usual):
            mixed_up = run
        if mixed_up or (hits and hits[0].connection.closed is not None):
            break
    await trial.heal(fault)
    if not hits:
        raise trial.missed_call()
    return mixed_up


async def _recover_with_new_connections(trial: Trial, *, needs_restart: bool) -> None:
    caller = trial.site.link.caller
    if needs_restart and caller not in trial.stage.testers:  # it may stay one reply behind for ever
        await trial.restart(trial.copy.containers_of([caller]))
    await recover(trial)
