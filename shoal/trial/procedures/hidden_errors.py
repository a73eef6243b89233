"""Finds out whether an application inside the tests hides a failed write, where Shoal sees no request."""

from shoal.scenario.schema.call_fault_steps import LoseReplyStep, LoseRequestStep
from shoal.trial.evidence.hidden_errors import ErrorHidden, has_ignored_error
from shoal.trial.evidence.runs import FaultedRun
from shoal.trial.procedures.recovery import leave_wrong_data, recover_from_call_fault
from shoal.trial.procedures.trial import Trial, confirming


def may_hide_error(trial: Trial, lost_reply: FaultedRun) -> bool:
    """Return whether an application inside the tests has gone on as if it had got a write's reply."""
    site, baseline = trial.site, trial.baseline
    is_inside = site.link.caller in baseline.testers and site.link.callee in baseline.stores_of_tests
    return (
        is_inside and bool(site.kind) and not site.parent and has_ignored_error(lost_reply, site, trial.usual)
    )


async def examine_hidden_error(trial: Trial) -> None:
    """Lose the write itself. If the tests miss it, repeat both faults."""
    scope = trial.scope_of(trial.site)
    lose_request = LoseRequestStep(times=1, **scope)
    first = await trial.run_with_call_fault(lose_request)
    if not first.run.problem:
        await recover_from_call_fault(trial, first)
        return
    await leave_wrong_data(trial)
    if trial.stage.has_view:
        trial.has_unexamined_harm = True
    else:
        with confirming("the tests passed on a lost reply, and failed on a lost request"):
            await trial.begin()
            lost_reply = await trial.run_with_call_fault(LoseReplyStep(times=1, **scope))
            async with trial.copy.alone():
                trial.note(ErrorHidden(lost_reply, await trial.run_with_call_fault(lose_request)))
        await leave_wrong_data(trial)
