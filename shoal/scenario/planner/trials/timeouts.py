"""Holds a reply back, to measure the caller's timeout, and to see what the caller does with a late reply."""

from __future__ import annotations

import asyncio
from functools import partial

from shoal.scenario.planner.evidence.retries import find_retry
from shoal.scenario.planner.evidence.runs import UserTestsResult, describe_failure
from shoal.scenario.planner.evidence.waits import (
    RESUME_S,
    WaitEnd,
    call_answered_without_its_reply,
    end_of_wait,
    was_still_waiting,
)
from shoal.scenario.planner.recorder import finding_id, new_finding
from shoal.scenario.planner.trials.lost_replies import judge_retry
from shoal.scenario.planner.trials.recovery import recover
from shoal.scenario.planner.trials.trial import (
    RUNS_MAX,
    FaultedRun,
    NotMade,
    Trial,
    call_fault_scope,
    in_background,
)
from shoal.scenario.schema.call_fault_steps import HoldReplyStep, LoseRequestStep
from shoal.scenario.worlds.calls import Call

MARGIN_S = 1.5
"""A reply is held a little longer than `--outage`, so that a timeout of just that length is measured."""


async def hold_reply(trial: Trial) -> None:
    """Hold one reply until the caller gives up. A long wait goes on beside the next experiments."""
    bench, site = trial.bench, trial.site
    scope = call_fault_scope(bench, site)
    step = HoldReplyStep(times=1, **scope)
    held = await _run_with_held_reply(trial, step)
    if held is None:
        await recover(trial)
    elif (end := _end_of_wait(trial, held.hit, held.run.began)) is not None:
        _record_timeout(trial, held.hit, end)
        await trial.heal(held.fault)
        await judge_retry(trial, held, step, LoseRequestStep(times=1, silent=True, **scope))
    else:
        trial.is_waiting = True
        bench.waits.append(partial(_finish_wait, trial, held))
        await recover(trial)


async def _run_with_held_reply(trial: Trial, step: HoldReplyStep) -> FaultedRun | None:
    """Run the tests, and leave the reply held. Return None if the tests have outlasted the whole wait."""
    bench, stage = trial.bench, trial.stage
    for _ in range(RUNS_MAX):
        if (
            bench.recorder.knows(finding_id("no-timeout", *trial.site.link))
            or trial.site.link in bench.unmeasurable
        ):
            raise NotMade
        fault, began = await trial.inject(step), stage.now()
        async with in_background(trial.run_tests(extra_s=bench.options.outage_s)) as testing:
            await asyncio.wait([testing], timeout=bench.baseline.took_s + bench.options.outage_s)
            so_far = stage.with_calls(UserTestsResult(began, stage.now()))
            if not testing.done() and (hits := so_far.hits_of(fault)):
                await _finish_wait(trial, FaultedRun(so_far, fault, hits[0]))
                return None
        run = stage.with_calls(testing.result())
        if hits := run.hits_of(fault):
            return FaultedRun(run, fault, hits[0])
        await trial.heal(fault)
        if run.problem:
            await recover(trial)
            await trial.begin()
            stage = trial.stage
    raise trial.missed_call()


def _end_of_wait(trial: Trial, held: Call, since: float) -> WaitEnd | None:
    return end_of_wait(held, trial.site, trial.stage.calls.calls_between(since), trial.usual)


def _record_timeout(trial: Trial, held: Call, end: WaitEnd) -> None:
    bench, link = trial.bench, trial.site.link
    field = "timeout_s" if end.is_own_timeout else "waited_s"
    bench.recorder.measure(trial.site, **{field: round(end.waited_s, 2)})
    if not end.is_own_timeout and held.outcome != "broken":
        trial.add_gap(f"the timeout of {link.caller} for {link.callee}", "its own caller gave up first")
    bench.reuses_connection[link] = bench.reuses_connection.get(link) or held.connection.closed is None


async def _finish_wait(trial: Trial, held: FaultedRun) -> None:
    bench, stage, site, call = trial.bench, trial.stage, trial.site, held.hit
    (caller, callee), limit_s = site.link, bench.options.outage_s
    left_s = call.began + limit_s + MARGIN_S - stage.now()
    if left_s > MARGIN_S and _end_of_wait(trial, call, held.run.began) is None:
        bench.say(f"Waiting up to {left_s:.0f} s for {caller} to give up on {site.kind or callee}")
    await stage.wait_until(partial(_end_of_wait, trial, call, held.run.began), left_s, RESUME_S / 2)
    end, shown, released = _end_of_wait(trial, call, held.run.began), trial.shown_calls(held.run), stage.now()
    if end is not None:
        _record_timeout(trial, call, end)
    await trial.heal(held.fault)
    await stage.sleep(RESUME_S)
    if end is not None:
        later = stage.calls.calls_between(held.run.began)
        if site.is_write and site.is_awaited and find_retry(call, later, trial.usual):
            what = f"whether {caller} can safely repeat {site.kind} after its timeout"
            trial.add_gap(what, "the tests gave up first")
        return
    if not was_still_waiting(call, released, stage.calls.calls_between(held.run.began)):
        what = f"the timeout of {caller} for {callee}"
        trial.add_gap(what, "the tests gave up first, and nothing showed whether it still waited")
        bench.unmeasurable.add(site.link)
        if bench.options.fail_on == "hangs":
            trial.leave_undecided(f"{what} is unknown: give the tests a timeout above {limit_s:g} s")
        return
    bench.recorder.measure(site, waited_s=limit_s)
    bench.reuses_connection.setdefault(site.link, False)
    awaited = f"{site.kind} from {callee}" if site.kind else callee
    finding = new_finding(
        "no-timeout",
        caller,
        f"{caller} was still waiting for {awaited} after {limit_s:g} s.",
        callee,
        site.kind,
        evidence=("It kept the call open until the reply came. Control: without the fault, the call ends.",),
        calls=shown,
        control_calls=trial.shown_calls(trial.usual.runs[-1]),
    )
    trial.report(finding, held.run, "hangs meanwhile")


async def reply_late(trial: Trial) -> None:
    """Deliver a reply after its timeout, when its connection has the next call. The control never does."""
    bench, site = trial.bench, trial.site
    if not bench.reuses_connection.get(site.link, True):
        raise NotMade
    mixed_up = await _run_behind_held_reply(trial, until_next_request=True)
    shown = trial.shown_calls(*trial.runs)
    await _recover_with_new_connections(trial, needs_restart=mixed_up is not None)
    if mixed_up is None:
        return
    await trial.begin()
    count = len(trial.runs)
    if await _run_behind_held_reply(trial, until_next_request=False) is None:
        caller, callee = site.link
        finding = new_finding(
            "wrong-reply",
            caller,
            f"After a timeout, {caller} takes the late reply of {callee} for the reply to its next call. "
            f"Every request succeeded, but {describe_failure(mixed_up)}.",
            callee,
            site.kind,
            evidence=(
                f"{caller} answered a request while Shoal still held the reply that the request needed.",
                "Control: it did not do so when the late reply never came.",
            ),
            calls=shown,
            control_calls=trial.shown_calls(*trial.runs[count:]),
        )
        trial.report(finding, mixed_up)
    await _recover_with_new_connections(trial, needs_restart=True)


async def _run_behind_held_reply(trial: Trial, *, until_next_request: bool) -> UserTestsResult | None:
    """Run the tests several times after a timeout, and return a run in which a request got a wrong reply."""
    scope = call_fault_scope(trial.bench, trial.site)
    fault = await trial.inject(HoldReplyStep(times=1, until_next_request=until_next_request, **scope))
    hits: list[Call] = []
    mixed_up = None
    for _ in range(RUNS_MAX):
        run = await trial.run_tests()
        hits += run.hits_of(fault)
        if hits and call_answered_without_its_reply(run, hits[0], trial.usual):
            trial.require_sound(mixed_up := run)
        if mixed_up or (hits and hits[0].connection.closed is not None):
            break
    await trial.heal(fault)
    if not hits:
        raise trial.missed_call()
    return mixed_up


async def _recover_with_new_connections(trial: Trial, *, needs_restart: bool) -> None:
    caller = trial.site.link.caller
    if needs_restart and caller != trial.bench.options.tester:  # it may stay one reply behind for ever
        await trial.stage.restart(trial.bench.containers_of([caller]))
        trial.restarted.add(caller)
    await recover(trial)
