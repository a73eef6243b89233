"""Decides whether an experiment counts although its tests ran in a private view of the user's folders.

A view can make tests fail, and can make them do less. So it only ever shows that nothing new went wrong.
"""

from __future__ import annotations

from dataclasses import replace

from msgspec import structs

from shoal.trial import records
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.judge.conclusions import Case, Judgement
from shoal.trial.judge.experiment import judge_experiment
from shoal.trial.judge.kinds import fails_run
from shoal.trial.result import TESTS, ExperimentResultRow

FAILED_IN_VIEW = "the tests failed on a further copy, whose files and output are not kept"
_READ_FROM_CALLS = (records.KnownCause, records.Waited, records.ReplyLost, records.CallsFailed)
"""A failure of the tests hides no finding behind the gaps of these observations."""


def has_new_finding(judgement: Judgement, case: Case) -> bool:
    """Return whether an experiment has shown a finding that no other experiment has put beyond doubt."""
    return any(confirmed.finding.id not in case.known for confirmed in judgement.confirmed)


def counts_in_view(judgement: Judgement, case: Case, healed: float) -> bool:
    """Return False if the first copy must repeat an experiment, whose last fault has ended at ``healed``."""
    runs = case.record.runs
    if judgement.undecided or has_new_finding(judgement, case):
        return False
    if not all(case.usual.is_as_thorough(run) for run in runs if not run.problem):
        return False
    failed = [run for run in runs if run.problem]
    if not failed:
        return True
    if case.options.fail_on == "fails" or _has_gap_from_failure(case):
        return False
    if case.record.all_of(records.KnownCause):  # wrong data shows in no call
        return True
    return all(run.began < healed or _shows_trouble(run, case.usual) for run in failed)


def is_wait_measured(judgement: Judgement, case: Case) -> bool:
    """Return whether the first copy needs to repeat only the beginning of a wait without a timeout.

    A service has no view, so its packets show how long it waits. A verdict must rest on a whole wait, though.
    """
    findings = (confirmed.finding for confirmed in judgement.confirmed)
    return any(
        found.kind == "no-timeout" and found.service != TESTS and not fails_run(found, case.options)
        for found in findings
    )


def row_from_view(row: ExperimentResultRow, case: Case) -> ExperimentResultRow:
    """Return a row without what the tests have printed, which may name files of the deleted view."""
    problems = {f"the tests failed: {run.problem}" for run in case.record.runs}
    reasons = tuple(FAILED_IN_VIEW if reason in problems else reason for reason in row.reasons)
    return structs.replace(row, reasons=reasons, output="")


def _has_gap_from_failure(case: Case) -> bool:
    others: list[records.Observation] = [
        seen for seen in case.record.observations if not isinstance(seen, _READ_FROM_CALLS)
    ]
    return bool(judge_experiment(replace(case, record=replace(case.record, observations=others))).gaps)


def _shows_trouble(run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether the calls show that the application, and not only its tests, has gone wrong."""
    if any(call.fault or not usual.is_usual_answer(call) for call in run.calls):
        return True
    return bool(run.requests) and not usual.regular <= set(map(usual.key_of, run.calls))
