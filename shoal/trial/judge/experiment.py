"""Judges the record of one experiment."""

import dataclasses
from collections.abc import Iterator
from typing import assert_never

from msgspec.structs import replace

from shoal.scenario.schema.saved_finding import ANY_FAILURE
from shoal.trial import records
from shoal.trial.evidence.background import PeriodicCallEnded
from shoal.trial.evidence.hidden_errors import ErrorHidden
from shoal.trial.evidence.runs import UserTestsResult, describe_failure
from shoal.trial.findings import NotTested, TryFinding
from shoal.trial.judge import breakage, connections, exits_and_comebacks, jobs, repetitions, writes
from shoal.trial.judge.background import question_of_abandoned_job, question_of_periodic_call
from shoal.trial.judge.causes import confirm_causes
from shoal.trial.judge.conclusions import (
    Case,
    Conclusion,
    Confirmed,
    Judgement,
    Measured,
    OpenQuestion,
    Remark,
    RowFields,
    Undecided,
)
from shoal.trial.judge.doubled_writes import find_doubled_writes, judge_doubled_write
from shoal.trial.judge.harm import find_harm
from shoal.trial.judge.unexplained import is_explained, open_questions, questions_of_unread_answers
from shoal.trial.result import TESTS, Effect, ExperimentResultRow


def judge_experiment(case: Case) -> Judgement:
    """Return the findings, gaps, measurements and row that follow from a record."""
    record = case.record
    judgement = Judgement(row=record.experiment.blank_result_row)
    for observation in record.observations:
        for conclusion in _judge_observation(observation, case):
            _add_conclusion(judgement, conclusion, case)
    _enforce_explanations(judgement, case)
    failure = next((run for run in record.runs if run.problem and not run.was_paused), None)
    if any(run.was_cut_off for run in record.runs):
        what = f"whether the tests pass during {case.describe_event()}"
        judgement.gaps.append(NotTested(what, "the service in which they run has ended", kind=ANY_FAILURE))
    if failure is not None and failure.doubt and case.options.fail_on == "fails":
        judgement.undecided.append(_discounted(failure.doubt, describe_failure(failure)))
    has_result = bool(judgement.confirmed or judgement.undecided or judgement.questions)
    judgement.is_skipped = bool(record.all_of(records.NotMet)) and not has_result
    judgement.row = _finished_row(judgement, case, failure)
    return judgement


def _enforce_explanations(judgement: Judgement, case: Case) -> None:
    """Keep an experiment from passing with harm that no finding explains. These rules come last."""
    harms = list(find_harm(case))
    for confirmed in confirm_causes(harms, case):
        _add_conclusion(judgement, confirmed, case)
    unexplained = [harm for harm in harms if not is_explained(harm, judgement.findings, case)]
    remarks = [*(undecided.reason for undecided in judgement.undecided), *judgement.row.reasons]
    for question in open_questions(unexplained, remarks, case):
        _add_conclusion(judgement, question, case)
    if not judgement.confirmed:
        judgement.questions += questions_of_unread_answers(case)
    # Where the tests have objected, a control tells more than the calls do.
    objected = {harm.run.began for harm in unexplained}
    for doubled in find_doubled_writes(case):
        conclusion, findings = judge_doubled_write(doubled, case), (*judgement.findings, *case.known.values())
        is_answered = isinstance(conclusion, OpenQuestion) and any(map(conclusion.is_explained_by, findings))
        if doubled.run.began not in objected and not is_answered:
            _add_conclusion(judgement, conclusion, case)


def _judge_observation(seen: records.Observation, case: Case) -> Iterator[Conclusion]:
    match seen:
        case records.NotMet():
            if seen.reason:
                yield NotTested(f'"{case.experiment.name}"', seen.reason)
        case records.BrokenOff():
            yield Undecided(seen.reason, may_repeat=True)
        case records.Recovery():
            yield breakage.judge_recovery(seen)
        case records.SilentCallers():
            yield RowFields({"silent_callers": seen.services})
        case records.TestsAway():
            yield NotTested(
                f"whether the tests pass while {seen.service} is away",
                "they run a command there",
                kind=ANY_FAILURE,
            )
        case records.KnownCause():
            yield from breakage.judge_known_cause(seen, case)
        case (
            records.Leftovers()
            | records.FailedWithoutFault()
            | records.UnclearExit()
            | records.SecondTry()
            | records.FollowUps()
        ):
            pass  # the last rule judges them, or the breakage that has led to them
        case records.JobAbandoned():
            yield question_of_abandoned_job(seen, case)
        case PeriodicCallEnded():
            yield question_of_periodic_call(seen, case)
        case records.Breakage():
            yield from breakage.judge_breakage(seen, case)
        case records.ProgramsSeen():
            yield from exits_and_comebacks.judge_programs(seen, case)
        case records.ReplyLost():
            yield from writes.judge_lost_reply(seen, case)
        case records.CallsFailed():
            yield from writes.judge_failed_calls(seen, case)
        case records.WriteFailed():
            yield from writes.judge_failed_write(seen, case)
        case ErrorHidden():
            yield writes.judge_hidden_error(seen, case)
        case records.Repetition():
            yield from repetitions.judge_repetition(seen, case)
        case records.JobInterrupted():
            yield from jobs.judge_interrupted_job(seen, case)
        case records.StoppedDuringRequest():
            yield from jobs.judge_stop_during_request(seen, case)
        case records.ReplyCut():
            yield from connections.judge_cut_reply(seen, case)
        case records.Waited():
            yield from connections.judge_wait(seen, case)
        case records.ReplyMixedUp():
            yield from connections.judge_late_reply(seen, case)
        case records.QuietRestart():
            yield from connections.judge_quiet_restart(seen, case)
        case records.IdleConnectionsDropped():
            yield from connections.judge_idle_connections(seen, case)
        case _:
            assert_never(seen)


def _add_conclusion(judgement: Judgement, conclusion: Conclusion, case: Case) -> None:
    match conclusion:
        case Confirmed():
            conclusion = dataclasses.replace(conclusion, finding=_with_tests_named(conclusion.finding, case))
            if conclusion.doubt and conclusion.finding.id not in case.known:
                judgement.undecided.append(_discounted(conclusion.doubt, conclusion.finding.summary))
            elif all(known.finding.id != conclusion.finding.id for known in judgement.confirmed):
                judgement.confirmed.append(conclusion)
        case OpenQuestion():
            if not conclusion.doubt:
                judgement.questions.append(conclusion)
            elif not judgement.undecided:
                judgement.undecided.append(_discounted(conclusion.doubt, conclusion.seen.summary))
        case NotTested():
            judgement.gaps.append(conclusion)
        case Undecided():
            judgement.undecided.append(conclusion)
        case Measured():
            judgement.measurements.append(conclusion)
        case RowFields():
            judgement.row = replace(judgement.row, **conclusion.values)
        case Remark():
            judgement.row = replace(judgement.row, reasons=(*judgement.row.reasons, conclusion.text))
        case _:
            assert_never(conclusion)


def _with_tests_named(finding: TryFinding, case: Case) -> TryFinding:
    name = case.name_of_tests
    evidence = tuple(sentence.replace(TESTS, name) for sentence in finding.evidence)
    return replace(finding, summary=finding.summary.replace(TESTS, name), evidence=evidence)


def _discounted(doubt: str, seen: str) -> Undecided:
    return Undecided(f"{doubt}. So this does not count: {seen}", may_repeat=True)


def _finished_row(judgement: Judgement, case: Case, failure: UserTestsResult | None) -> ExperimentResultRow:
    row, confirmed, record = judgement.row, judgement.confirmed, case.record
    reasons = [undecided.reason for undecided in judgement.undecided]
    reasons += [*(entry.finding.summary for entry in confirmed), *row.reasons]
    if restarted := sorted({restart.container for restart in record.restarts}):
        reasons.append(f"Shoal restarted {', '.join(restarted)}")
    telling = [entry.run for entry in confirmed if entry.run and entry.run.problem]
    if not row.output and (shown := telling[-1] if telling else failure):
        row = replace(row, failed_tests=shown.failed_tests, output=shown.output)
    if failure is not None and not reasons:
        reasons.append(f"the tests failed: {failure.problem}")
    effect: Effect = "unaffected"
    if unreached := sorted(case.baseline.unreached & {case.experiment.caller, *case.experiment.services}):
        effect = "not checked"
        reasons.append(f"the tests do not reach {' and '.join(unreached)}")
    elif record.all_of(records.TestsAway) or any(run.was_cut_off for run in record.runs):
        effect = "recovers"
    # Tests that run in a service fail when it ends, however well the application works.
    if telling or any(run.problem and not (run.was_paused or run.was_cut_off) for run in record.runs):
        effect = "fails meanwhile"
    for entry in confirmed:
        effect = entry.effect or effect
    return replace(
        row,
        effect="undecided" if judgement.undecided else effect,
        findings=tuple(entry.finding.id for entry in confirmed),
        reasons=tuple(dict.fromkeys(reasons)),
        selected_tests=next((run.only for run in record.runs), ()),
        exits=exits_and_comebacks.error_exits_of(record),
        recovered_s=row.recovered_s if failure else None,
        took_s=round(record.took_s, 3),
        own_s=round(record.own_s, 3),
    )
