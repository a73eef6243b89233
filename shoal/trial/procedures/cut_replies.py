"""Closes a connection before the end of a reply, to find callers that store an incomplete download."""

from shoal.scenario.schema.call_fault_steps import LoseReplyStep
from shoal.trial.evidence.lost_writes import request_reported_as_done
from shoal.trial.procedures.recovery import leave_wrong_data, recover_from_call_fault
from shoal.trial.procedures.trial import NotMade, Trial, confirming
from shoal.trial.records import ReplyCut


async def cut_reply(trial: Trial) -> None:
    """Lose the end of one reply. The control loses all of it, which no caller can overlook."""
    scope = trial.scope_of(trial.site)
    step = LoseReplyStep(times=1, partly=True, **scope)
    first = await trial.run_with_call_fault(step)
    if first.hit.outcome == "ok":
        raise NotMade("the reply does not state its length")
    if not request_reported_as_done(first, trial.site, trial.usual):
        await recover_from_call_fault(trial, first)
        return
    with confirming(f"{first.hit.caller} accepted an incomplete reply"):
        await leave_wrong_data(trial)
        await trial.begin()
        control = await trial.run_with_call_fault(LoseReplyStep(times=1, **scope))
        await leave_wrong_data(trial)
        await trial.begin()
        async with trial.copy.alone():
            trial.note(ReplyCut(control, await trial.run_with_call_fault(step)))
    await leave_wrong_data(trial)
