"""Kills a worker just after a write of its job, to see whether the redelivered job does harm.

The tests are paused until the job has been done again. Otherwise they would see the first write, and pass.
"""

import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial

from shoal.cluster.calls.entries import ANSWERED, Call
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import DelayCallStep, LoseRequestStep
from shoal.scenario.schema.values import Seconds
from shoal.trial.evidence.breakage import last_expiry
from shoal.trial.evidence.jobs import count_marks
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.findings import TryFinding
from shoal.trial.judge.causes import REDELIVERY_OUTAGES
from shoal.trial.judge.jobs import AT_KILL
from shoal.trial.judge.repetitions import CLAIM
from shoal.trial.procedures.lost_replies import confirm_repetition
from shoal.trial.procedures.recovery import recover
from shoal.trial.procedures.trial import HANG_S, NotMade, Trial, in_background
from shoal.trial.records import KnownCause, NotMet, RepeatedWrite, Repetition
from shoal.trial.stage.fault_free import WATCHED_S
from shoal.trial.stage.stage import LOG_DELAY_S, UNTIL_HEALED

POLL_S = 0.02
JOB_S_MAX = 5.0
"""The longest time for the rest of a repeated job. Longer pauses make more tests time out."""
PAUSES_MAX = 4
DRAIN_S = 1.0
"""The time for the answers to the requests that the tests have sent before their pause."""
NO_REDELIVERY = "the job was not delivered again: if your queue needs longer, raise --outage"
REDELIVERY_FACTOR, REDELIVERY_MARGIN_S = 1.5, 2.0
"""How much longer Shoal waits for a job than the redelivery has taken in an earlier experiment."""


async def kill_after_write(trial: Trial) -> None:
    """Kill a worker when a write is done, before it learns that. The control kills it before the write."""
    worker = trial.experiment.caller
    findings = trial.shared.recorder.result.findings
    lost = [found for found in findings if (found.kind, found.service) == ("lost-job", worker)]
    if lost := list(filter(_spares_kills, lost)):
        trial.note(KnownCause(lost))
        raise NotMade
    if worker in trial.shared.without_redelivery:
        raise NotMade(NO_REDELIVERY)
    if "" not in trial.baseline.tests:
        raise NotMade("only tests of yours can notice a job that is done twice")
    if not _needed_by(worker, trial).isdisjoint(trial.stage.services_with_tests):
        raise NotMade(f"Shoal must pause the tests, and {worker} needs the service in which they run")
    attempt = partial(_interrupt_at_write, trial, is_done=True)
    first = await attempt()
    if first.shows_harm:
        control = partial(_interrupt_at_write, trial, is_done=False)
        await confirm_repetition(trial, first, make_control=control, try_again=attempt)
    else:
        trial.note(Repetition(first))
        await recover(trial)


def _needed_by(worker: str, trial: Trial) -> set[str]:
    """Return a worker and the services that it calls, directly or not."""
    needed = {worker}
    while more := {link.callee for link in trial.baseline.links if link.caller in needed} - needed:
        needed |= more
    return needed


def _spares_kills(found: TryFinding) -> bool:
    """Return whether a lost job makes further kills needless. A job that never returns is not done twice."""
    place = found.id.partition("@")[2]
    return place == AT_KILL or (place == CLAIM and not found.is_accepted)


async def _interrupt_at_write(trial: Trial, *, is_done: bool) -> RepeatedWrite:
    stage, scope, limit_s = trial.stage, trial.scope_of(trial.site), _redelivery_limit_s(trial)
    await stage.sleep(WATCHED_S / 2)  # the job of the previous run may not be over
    await trial.copy.wait_for_turn()
    began = stage.now()
    if is_done:
        fault = await trial.inject(DelayCallStep(times=1, delay=Seconds(2 * HANG_S), **scope))
    else:
        fault = await trial.inject(LoseRequestStep(times=1, silent=True, **scope))

    def held_write() -> Call | None:
        return next((call for call in stage.calls.calls_between(began) if call.fault == fault), None)

    async with in_background(
        trial.run_tests(extra_s=limit_s + trial.options.outage_s, is_paused=True)
    ) as testing:
        await stage.wait_until(lambda: testing.done() or held_write(), trial.baseline.took_s + HANG_S, POLL_S)
        write = None if testing.done() else held_write()
        if write is None:
            await trial.heal(fault)
        else:
            await trial.inject(model.PauseStep(container=write.connection.caller_container, **UNTIL_HEALED))
            async with _paused_between_requests(trial, began):
                await _kill_worker(trial, write, is_done=is_done)
                async with trial.shared.turns.stepping_aside(trial.copy.number):
                    repetition = await _wait_for_repetition(trial, write, began, limit_s)
                resumed = trial.healed = stage.now()
    if write is None:
        raise NotMade("the tests ended before that write")
    faulted = FaultedRun(stage.with_calls(testing.result()), fault, write)
    attempt = RepeatedWrite(
        faulted=faulted, retry=Retry(write, repetition) if is_done and repetition else None
    )
    if is_done and faulted.run.problem:
        return await _with_fate_of_job(trial, attempt, resumed)
    return replace(attempt, later=await trial.run_tests()) if attempt.retry else attempt


async def _with_fate_of_job(trial: Trial, attempt: RepeatedWrite, resumed: float) -> RepeatedWrite:
    """Find out whether failed tests have seen the job's result, have left too early, or waited in vain."""
    stage, (run, _, write) = trial.stage, attempt.faulted
    reads = [request.began for request in run.requests if request.began >= resumed and request.answered]
    writes = trial.baseline.writes_of_job(write.caller)
    following = next(iter(writes[writes.index(trial.site) + 1 :]), None)
    if following is None or not reads:
        return replace(attempt, is_result_unread=not reads)
    before_read = stage.calls.calls_between(write.began, reads[-1])
    if any(following.has_made(call) for call in before_read if call is not write):
        return attempt

    def may_have_followed() -> bool:
        return any(map(following.has_kind_of, stage.calls.calls_between(resumed)))

    is_first_try = not any(other.was_paused for other in trial.record.runs[:-1])
    limit_s = REDELIVERY_OUTAGES * trial.options.outage_s if is_first_try else 0.0
    has_come_late = await stage.wait_until(may_have_followed, write.began + limit_s - stage.now(), 1.0)
    trial.healed = stage.now()
    return replace(attempt, is_result_unread=True) if has_come_late else replace(attempt, missing=following)


def _redelivery_limit_s(trial: Trial) -> float:
    measured_s = trial.shared.redelivery_s.get(trial.experiment.caller)
    if measured_s is None:
        return max(trial.options.settle_s, trial.options.outage_s)
    return REDELIVERY_FACTOR * measured_s + REDELIVERY_MARGIN_S + trial.baseline.took_s


@asynccontextmanager
async def _paused_between_requests(trial: Trial, tests_began: float) -> AsyncIterator[None]:
    """Pause the tests, if possible while they wait for no answer, because that wait would time out."""
    stage = trial.stage

    def last_answer() -> float:
        requests = stage.with_calls(UserTestsResult(tests_began, stage.now())).requests
        return max((request.ended or math.inf for request in requests), default=-math.inf)

    for attempt in range(1, PAUSES_MAX + 1):
        paused = stage.now()
        async with stage.tests_paused(trial.baseline.tests[""]):
            await stage.sleep(LOG_DELAY_S)
            await stage.wait_until(lambda: last_answer() < math.inf, DRAIN_S, POLL_S)
            if last_answer() < paused - POLL_S / 2 or attempt == PAUSES_MAX:
                yield
                return
        await stage.sleep(attempt * POLL_S)


async def _kill_worker(trial: Trial, write: Call, *, is_done: bool) -> None:
    """Kill and restart the paused worker of a held write. With ``is_done``, first deliver the write."""
    stage, worker = trial.stage, write.connection.caller_container
    if is_done:
        await trial.heal(write.fault)
        await stage.wait_until(lambda: write.outcome != "pending", HANG_S, POLL_S)
    kill = await trial.inject(model.KillStep(container=worker, **UNTIL_HEALED))
    await trial.heal(kill, *([] if is_done else [write.fault]))
    trial.restarted.add(trial.experiment.caller)


async def _wait_for_repetition(trial: Trial, write: Call, tests_began: float, limit_s: float) -> Call | None:
    """Wait until the worker has had the time to do its job again, and return the repeated write, if any."""
    stage, shared, worker, killed = trial.stage, trial.shared, write.caller, trial.healed
    site = replace(trial.site, size=write.request_size)

    def repetition() -> Call | None:
        alike = [
            call
            for call in stage.calls.calls_between(write.began)
            if call is not write and call.outcome in ANSWERED and site.has_made(call)
        ]
        return max(alike, key=lambda call: call.request_digest == write.request_digest, default=None)

    # Before that time, a write of this kind can belong to another job, or can meet the job's own lock.
    own = [call for call in stage.calls.calls_between(tests_began, killed) if call.caller == worker]
    unlocked = last_expiry(own, trial.options.outage_s)
    await stage.run.testbed.sleep_until(max(killed, unlocked) + shared.redelivery_s.get(worker, 0.0))
    if await stage.wait_until(repetition, killed + limit_s - stage.now()):
        shared.redelivery_s.setdefault(worker, stage.now() - killed)
        await stage.sleep(min(trial.baseline.took_s, JOB_S_MAX))
    elif worker not in shared.redelivery_s:
        has_worked = trial.baseline.marks[worker] & count_marks(trial.messages_of(worker, killed))
        if not has_worked:
            shared.without_redelivery.add(worker)
            trial.note(NotMet(NO_REDELIVERY))
    return repetition()
