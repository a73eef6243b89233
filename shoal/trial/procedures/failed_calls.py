"""Makes a call fail before it arrives, to find ignored errors, half-done requests and retry storms."""

import dataclasses
import itertools

from msgspec import structs

from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import AnswerStep, LoseReplyStep, LoseRequestStep
from shoal.trial.evidence.answers import has_met_error
from shoal.trial.evidence.lost_writes import Aftermath, attempts_to_fail
from shoal.trial.evidence.runs import FaultedRun
from shoal.trial.evidence.tree import CallTree
from shoal.trial.judge.ids import place_of
from shoal.trial.judge.writes import UNAVAILABLE, suspected_kind
from shoal.trial.plan.experiment import Method
from shoal.trial.procedures.recovery import leave_wrong_data, recover_from_call_fault
from shoal.trial.procedures.trial import NotMade, Trial, confirming
from shoal.trial.records import CallsFailed, KnownCause, WriteFailed

POLL_S = 1.0


async def fail_calls(trial: Trial) -> None:
    """Make the calls of a site fail before they arrive, and see what the caller makes of that."""
    site, step = trial.site, _failing_step(trial)
    # A lost request looks like a lost reply to the caller.
    if isinstance(step, LoseRequestStep) and site in trial.shared.reports_errors and not site.follows_write:
        raise NotMade
    faulted = await trial.run_with_call_fault(step)
    if not step.times:
        trial.note(CallsFailed(faulted))
        if attempts := attempts_to_fail(faulted, site) or _attempts_at_one_place(trial, faulted):
            await leave_wrong_data(trial)
            await trial.begin()
            faulted = await trial.run_with_call_fault(step := structs.replace(step, times=attempts))
    if site.is_write and (site.is_awaited or site.is_one_way):
        await _examine_failed_write(trial, faulted, step)
    else:
        await recover_from_call_fault(trial, faulted)


def _attempts_at_one_place(trial: Trial, faulted: FaultedRun) -> int:
    """Return to how many calls a fault must be limited to show what this site's error leads to; else 0."""
    run, fault, first = faulted
    if not run.problem:
        return 0
    hits = run.hits_of(fault)
    repetitions = trial.baseline.writes.repetitions(run, (), trial.record.faults)
    if not trial.site.is_write and any(retry.first.began < first.began for retry in repetitions):
        return 1  # the caller starts again, and only a second attempt that succeeds shows the harm of that
    own = list(itertools.takewhile(lambda hit: hit.request_digest == first.request_digest, hits))
    distinct = {(hit.request_digest, run.tree.parent_of(hit)): hit for hit in hits}
    sites = {trial.usual.site_at(hit, run.tree) for hit in distinct.values()}
    return len(own) if len(sites) > 1 and not has_met_error(run, trial.usual) else 0


def _failing_step(trial: Trial) -> AnswerStep | LoseRequestStep:
    method, scope = trial.experiment.method, trial.scope_of(trial.site)
    if method is Method.ANSWER_503:
        return AnswerStep(status=UNAVAILABLE, **scope)
    if method is Method.LOSE_REQUEST:
        return LoseRequestStep(**scope)
    # Unread calls have no kind, so a fault without a limit would also hit the reads that follow.
    return LoseRequestStep(times=1, silent=method is Method.LOSE_SILENTLY, **scope)


async def _examine_failed_write(trial: Trial, faulted: FaultedRun, step: model.AnyStep) -> None:
    """Give an outbox or a repair `--settle` to make up for the write, and try a false success again."""
    stage, site = trial.stage, trial.site
    settle_s = 0.0 if trial.baseline.is_application_inside_tests else trial.options.settle_s

    def aftermath() -> Aftermath:
        return Aftermath(
            faulted, site, CallTree(stage.calls.calls_between(faulted.run.began)), trial.baseline
        )

    kind = suspected_kind(aftermath())
    if kind and (known := trial.known(kind, *site.link, site.kind, place_of(site))):
        trial.note(KnownCause([known]))
    else:
        await stage.wait_until(lambda: not _is_suspect(aftermath()), settle_s, POLL_S)
        seen = WriteFailed(aftermath())
        if seen.aftermath.needs_lost_reply():
            faulted = await _lose_reply_instead(trial)
            seen = WriteFailed(dataclasses.replace(seen.aftermath, lost_reply=faulted))
        kind = suspected_kind(seen.aftermath)
        if kind == "false-success":
            with confirming(f"{site.link.caller} reported success without its write"):
                seen = await _try_again(trial, seen, step)
        trial.note(seen)
    if kind == "false-success":
        await leave_wrong_data(trial)
    else:
        await recover_from_call_fault(trial, faulted)


def _is_suspect(aftermath: Aftermath) -> bool:
    return bool(suspected_kind(aftermath)) or aftermath.needs_lost_reply()


async def _lose_reply_instead(trial: Trial) -> FaultedRun:
    await leave_wrong_data(trial)
    await trial.begin()
    with confirming(f"{trial.site.link.caller} answered with its usual status without its write"):
        return await trial.run_with_call_fault(LoseReplyStep(times=1, **trial.scope_of(trial.site)))


async def _try_again(trial: Trial, first: WriteFailed, step: model.AnyStep) -> WriteFailed:
    await leave_wrong_data(trial)
    await trial.begin()
    control = await trial.run_tests()
    async with trial.copy.alone():
        return WriteFailed(first.aftermath, control, await trial.run_with_call_fault(step))
