"""Examines the harm that a procedure has left unexplained: it waits for missing writes, and tries again."""

from shoal.trial.judge.causes import REDELIVERY_OUTAGES, needs_second_try, suspected_finding, wait_limit_s
from shoal.trial.judge.experiment import judge_experiment
from shoal.trial.judge.harm import Harm, find_harm, has_backlog
from shoal.trial.judge.unexplained import is_explained
from shoal.trial.procedures.recovery import leave_wrong_data
from shoal.trial.procedures.trial import HANG_S, Trial, confirming
from shoal.trial.records import BrokenOff, KnownCause, SecondTry

NOTICE_S = 10.0
"""A wait that may take longer is announced, so that the user does not take it for a hang."""
POLL_S, POLL_S_MAX = 0.1, 4.0
"""Each look judges the whole record again, so the pauses double during a long wait."""


async def examine_harm(trial: Trial) -> None:
    """Complete a record whose procedure is over, so that the judge can clear its harm or name the cause."""
    if trial.has_unexamined_harm or trial.record.all_of(BrokenOff):
        return
    if trial.copy.condition == "unknown" and not _has_finding(trial):
        await trial.copy.still_works()  # the next experiment would replace a broken copy without a word
    await _wait_for_missing_writes(trial)
    if not _has_finding(trial):
        await _wait_for_backlog(trial)
    if trial.stage.has_view:
        return
    for harm in _unexplained_harm(trial):
        if not harm.run.doubt and (finding := suspected_finding(harm, trial.case)):
            await _try_again(trial, harm, finding.summary, is_needed=needs_second_try(finding))
            return


def _has_finding(trial: Trial) -> bool:
    set_off = [found for seen in trial.record.all_of(KnownCause) for found in seen.findings]
    return any(found.severity == "error" for found in (*judge_experiment(trial.case).findings, *set_off))


def _unexplained_harm(trial: Trial) -> list[Harm]:
    trial.update_periods()
    case = trial.case
    if not (harms := list(find_harm(case))):
        return []
    shown = judge_experiment(case).findings
    return [harm for harm in harms if not is_explained(harm, shown, case)]


async def _wait_for_missing_writes(trial: Trial) -> None:
    stage, pause_s, has_said = trial.stage, POLL_S, False
    began = stage.now()
    while True:
        harms, period = _unexplained_harm(trial), trial.current_period
        awaited = [harm for harm in harms if harm.missing and period and harm.run in period.own_runs]
        left_s = max((wait_limit_s(harm, trial.case) - harm.waited_s for harm in awaited), default=0.0)
        if left_s <= 0:
            return
        if trial.copy.waits:  # a held reply can block the worker
            await trial.copy.finish_waits()
            continue
        if not has_said and stage.now() >= began + NOTICE_S / 2 and left_s > NOTICE_S:
            site, has_said = awaited[0].missing[0].site, True
            trial.shared.say(
                f"Waiting up to {left_s:.0f} s for a late {site.kind or 'write'} of {site.link.caller}"
            )
        await stage.sleep(min(pause_s, left_s + POLL_S))
        pause_s = min(2 * pause_s, POLL_S_MAX)


async def _wait_for_backlog(trial: Trial) -> None:
    """Let delayed jobs finish. In the next experiment, their writes would pass for those of a lost job."""
    stage, period = trial.stage, trial.current_period
    if period is None or trial.copy.waits or trial.copy.condition == "spoiled":
        return
    deadline = period.own_runs[-1].ended + REDELIVERY_OUTAGES * trial.options.outage_s
    pause_s = POLL_S
    while stage.now() < deadline and (period := trial.current_period) and has_backlog(period, trial.case):
        await stage.sleep(pause_s)
        pause_s = min(2 * pause_s, POLL_S_MAX)
        trial.update_periods()


async def _try_again(trial: Trial, harm: Harm, seen: str, *, is_needed: bool) -> None:
    """Run the tests without the fault, and then, if the finding needs that, with the fault again."""
    step = trial.steps[next(call.fault for call in harm.run.calls if call.fault in trial.steps)]
    await trial.copy.finish_waits()
    await leave_wrong_data(trial)
    await trial.begin()
    control, fault = await trial.run_tests(), ""
    if is_needed and not control.problem:
        with confirming(seen.removesuffix(".")):
            async with trial.copy.alone():
                fault = (
                    await trial.run_with_call_fault(step, HANG_S + harm.run.ended - harm.run.began)
                ).fault
    trial.note(SecondTry(harm.run, control, fault))
    await leave_wrong_data(trial)
