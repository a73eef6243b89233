"""Decides whether an experiment counts although its tests ran in a private view of the user's folders.

A view can make tests fail, and can make them do less. So it only ever shows that nothing new went wrong.
The first copy therefore repeats each new finding, each pass with fewer requests than usual, and each failure
that no failed request or job, stopped service or known wrong data explains. It also repeats tests that stop
at a failed request, unless it knows that the view is not the reason.
"""

import itertools
from dataclasses import dataclass, field, replace

from msgspec import structs

from shoal.trial import records
from shoal.trial.evidence.answers import declined_requests, last_attempts
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.usual import CallKey, UsualCalls
from shoal.trial.judge.conclusions import Case, Judgement
from shoal.trial.judge.experiment import judge_experiment
from shoal.trial.judge.kinds import fails_run
from shoal.trial.result import TESTS, ExperimentResultRow

FAILED_IN_VIEW = "the tests failed on a further copy, whose files and output are not kept"
WRONG_DATA_KINDS = ("unsafe-retry", "false-success", "repeated-job", "lost-job", "lasting-damage")
_READ_FROM_CALLS = (
    records.KnownCause,
    records.Waited,
    records.ReplyLost,
    records.CallsFailed,
    records.TestsAway,
)
"""A failure of the tests hides no finding behind the gaps of these observations."""


def has_new_finding(judgement: Judgement, case: Case) -> bool:
    """Return whether an experiment has shown a finding that no other experiment has put beyond doubt."""
    return any(confirmed.finding.id not in case.known for confirmed in judgement.confirmed)


@dataclass
class StopHabits:
    """How the whole command has reacted to failed requests, in views or in the user's real folders."""

    stops: set[CallKey] = field(default_factory=set)
    """The requests at whose trouble it has ended, without its further requests."""
    goes_on: bool = False
    """Whether it has made another request after a failed one, as a runner does for its next test."""

    def learn(self, case: Case) -> None:
        """Add the failed runs of an experiment."""
        usual = case.usual
        for run in case.record.runs:
            if not run.problem or run.only:
                continue
            keys = set(map(usual.key_of, itertools.dropwhile(usual.is_usual_answer, run.requests)))
            is_short = len(last_attempts(run, usual)) < min(len(other.requests) for other in usual.runs)
            self.goes_on |= len(keys) > 1
            if is_short and len(keys) == 1:
                self.stops |= keys


def may_stop_only_in_view(case: Case, in_views: StopHabits, in_real_folders: StopHabits) -> bool:
    """Return whether tests have ended at a failed request, and might go on in the user's real folders."""
    own = StopHabits()
    own.learn(case)
    if own.goes_on or in_views.goes_on or own.stops <= in_real_folders.stops:
        return False
    return in_real_folders.goes_on or not in_real_folders.stops


def counts_in_view(judgement: Judgement, case: Case) -> bool:
    """Return False if the first copy must repeat an experiment."""
    runs = case.record.runs
    if judgement.undecided or judgement.questions or has_new_finding(judgement, case):
        return False
    if not all(case.usual.is_as_thorough(run) for run in runs if not (run.problem or run.only)):
        return False
    failed = [run for run in runs if run.problem]
    if not failed:
        return True
    if case.options.fail_on == "fails" or _has_gap_from_failure(case):
        return False
    causes = (found for seen in case.record.all_of(records.KnownCause) for found in seen.findings)
    if any(found.kind in WRONG_DATA_KINDS for found in causes):  # wrong data shows in no call
        return True
    return all(_shows_trouble(run, case.usual) or run.was_turned_away for run in failed)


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
    """Return whether the calls show that the application has failed its tests.

    Missing calls alone do not, because tests that end early for a reason of their view also leave calls out.
    """
    if not all(map(usual.is_usual_answer, run.requests)) or _has_answered_too_late(run):
        return True
    if declined_requests(run, usual):
        return True
    in_background = [call for call in run.calls if usual.is_background_work(call)]
    is_work_missing = not usual.background <= set(map(usual.key_of, in_background))
    has_work_failed = any(call.fault or usual.is_in_trouble(call) for call in in_background)
    return (is_work_missing or has_work_failed) and usual.has_usual_answers(run)


def _has_answered_too_late(run: UserTestsResult) -> bool:
    """Return whether a fault has held up a request until after the end of the tests."""
    held_up = (request for call in run.calls if call.fault for request in run.requests_around(call))
    return any(request.ended is not None and request.ended > run.ended for request in held_up)
