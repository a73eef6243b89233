"""Loses the reply to a write, to find retries that are not safe."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import LoseReplyStep, LoseRequestStep
from shoal.trial.evidence.answers import last_attempts
from shoal.trial.evidence.jobs import count_marks
from shoal.trial.evidence.retries import fails_without_retry, repetitions_of, retry_with_claim
from shoal.trial.evidence.runs import FaultedRun
from shoal.trial.judge.repetitions import kind_of_repetition, place_of_repetition
from shoal.trial.procedures.exits import services_that_exited
from shoal.trial.procedures.hidden_errors import examine_hidden_error, may_hide_error
from shoal.trial.procedures.leftovers import interrupt_tests_harmlessly, is_known_leftover
from shoal.trial.procedures.recovery import SIMPLER_FACTOR, leave_wrong_data, recover, recover_from_call_fault
from shoal.trial.procedures.trial import HANG_S, Trial, confirming
from shoal.trial.records import KnownCause, Leftovers, RepeatedWrite, Repetition, ReplyLost

Attempt = Callable[[], Awaitable[RepeatedWrite]]


async def lose_reply(trial: Trial) -> None:
    """Lose one reply to a write. The control loses the request, which looks the same to the caller."""
    scope = trial.scope_of(trial.site)
    step = LoseReplyStep(times=1, **scope)
    first = await trial.run_with_call_fault(step)
    trial.note(ReplyLost(first))
    is_repeated = len(last_attempts(first.run, trial.usual)) < len(first.run.requests)
    if fails_without_retry(first, trial.site, trial.usual) and not is_repeated:
        trial.shared.reports_errors.add(trial.site)
    elif _has_swallowed_error(first, trial):
        trial.shared.schedule.bring_forward(trial.site)
    if may_hide_error(trial, first):
        await examine_hidden_error(trial)
    else:
        await examine_retry(trial, first, step, LoseRequestStep(times=1, **scope))


def _has_swallowed_error(faulted: FaultedRun, trial: Trial) -> bool:
    """Return whether a request has succeeded, although it has not repeated a write whose reply was lost."""
    request = trial.site.request_behind(faulted.hit, faulted.run.tree)
    has_succeeded = request is not None and request.outcome == "ok"
    return has_succeeded and not repetitions_of(faulted.hit, faulted.run.tree, trial.usual)


async def examine_retry(
    trial: Trial, faulted: FaultedRun, step: model.AnyStep, control_step: model.AnyStep
) -> None:
    """If the tests have failed after a retry, run them under ``control_step``, and again under ``step``."""
    first = await _observe_retry(trial, faulted)
    if not first.shows_harm:
        trial.note(Repetition(first))
        await recover_from_call_fault(trial, faulted)
        return
    limit_s = HANG_S + faulted.run.ended - faulted.run.began

    async def control() -> RepeatedWrite:
        return RepeatedWrite(faulted=await trial.run_with_call_fault(control_step, limit_s))

    async def try_again() -> RepeatedWrite:
        return await _observe_retry(trial, await trial.run_with_call_fault(step, limit_s))

    await confirm_repetition(trial, first, make_control=control, try_again=try_again)


async def confirm_repetition(
    trial: Trial, first: RepeatedWrite, *, make_control: Attempt, try_again: Attempt
) -> None:
    """Record a harmful repetition with its control and a second try, unless its cause is known."""
    await trial.copy.finish_waits()
    await _leave_harm(trial, first)
    if trial.stage.has_view:  # the first copy may be about to confirm the same finding
        is_examined = partial(trial.shared.schedule.is_first_copy_losing_reply, trial.experiment)
        await trial.stage.wait_until(lambda: not is_examined(), SIMPLER_FACTOR * trial.options.settle_s)
    link, kind = trial.usual.key_of(first.write)
    place = place_of_repetition(first, trial.case)
    if known := trial.known(kind_of_repetition(first, trial.experiment.method), *link, kind, place):
        trial.note(KnownCause([known]))
        return
    if trial.stage.has_view:
        trial.has_unexamined_harm = True
        return
    if not await trial.copy.still_works() and await _fails_as_on_leftovers(trial, first):
        assert first.failed is not None
        trial.note(Leftovers(first.failed))
        return
    await trial.begin()
    second = None
    async with trial.shared.turns.reserved(trial.copy.number):  # the other tests end during the control
        with confirming("the tests failed after the fault"):
            control = await make_control()
            if control.failed is None:
                async with trial.copy.alone():
                    second = await try_again()
    if first.later is not None and second is not None:  # harm shows only in the next run, also the control's
        control = replace(control, later=second.faulted.run)
    trial.note(Repetition(first, control, second))
    if second is None:
        await recover(trial)
    else:
        await _leave_harm(trial, second)


async def _observe_retry(trial: Trial, faulted: FaultedRun) -> RepeatedWrite:
    retry, run = retry_with_claim(faulted, trial.usual), faulted.run
    if retry is None or await services_that_exited(trial):
        return RepeatedWrite(faulted=faulted)
    if not run.problem:
        return RepeatedWrite(faulted=faulted, retry=retry, later=await trial.run_tests())
    service, marks = retry.first.caller, trial.baseline.marks
    is_job = not trial.site.is_awaited and service in marks
    is_unfinished = is_job and bool(marks[service] - count_marks(trial.messages_of(service, run.began)))
    is_unread = is_unfinished and not trial.usual.has_polled_as_usual(run)
    return RepeatedWrite(faulted=faulted, retry=retry, is_result_unread=is_unread)


async def _leave_harm(trial: Trial, attempt: RepeatedWrite) -> None:
    await leave_wrong_data(trial)
    if attempt.later is not None and attempt.later.problem:
        trial.copy.condition = "spoiled"


async def _fails_as_on_leftovers(trial: Trial, attempt: RepeatedWrite) -> bool:
    """Return whether the tests have only objected that their data exists, as they do after a single write."""
    if attempt.retry is None or attempt.failed is None:
        return False
    (first, second), failed = attempt.retry, attempt.failed
    has_read_result = any(request.began > second.began for request in failed.requests)
    if has_read_result or first.request_digest != second.request_digest:
        return False
    await interrupt_tests_harmlessly(trial)
    return is_known_leftover(
        trial, replace(failed, calls=[call for call in failed.calls if call is not first])
    )
