"""Decides which effect the fault of a `shoal try` experiment had, from the facts that its trial recorded."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from shoal.judge.verdict import Verdict
from shoal.scenario.planner.stage import UserTestsResult
from shoal.scenario.results.experiments import Effect, ExperimentResultRow
from shoal.scenario.results.fault_effects import FaultEffect

RECENT_RUNS = 16
"""The tests "fail at times" if a failure follows a pass in this many of their last runs."""
UNTOUCHED = "the fault touched nothing: add a test that uses this link in each run"


@dataclass(frozen=True, slots=True, kw_only=True)
class TrialFacts:
    """What one execution of an experiment has observed. Times are seconds on the testbed's clock."""

    faults: Sequence[FaultEffect]
    """All faults since the project started. The last is that of this experiment."""
    healed_at: float
    during: Sequence[UserTestsResult]
    """The test runs during the fault."""
    after: Sequence[UserTestsResult]
    """The test runs after the fault; at least one."""
    checks_verdict: Verdict
    """The verdict of the crash and recovery checks."""
    tests_verdict: Verdict
    """The verdict on the last test run. It is undecided if Shoal or the machine may have made it fail."""
    hang: str = ""
    """A description of the hang for which the fault was ended, if any."""
    unanswered_request: str = ""
    """A description of a request that got no reply for too long during the fault, if any."""


def tests_failed_after_passing(attempts: Sequence[UserTestsResult]) -> bool:
    """Return whether a passing run of the user's tests was followed by a failing run."""
    return any(later.problem and not earlier.problem for earlier, later in itertools.pairwise(attempts))


def classify_trial(blank_row: ExperimentResultRow, facts: TrialFacts) -> ExperimentResultRow:
    """Return an experiment's row with its effect, reasons, failed tests and time to recover."""
    effect, reasons = _effect_and_reasons(facts)
    last = facts.after[-1]
    shown = _first_failure([last, *facts.during, *facts.after]) or last
    recovered_s = None
    if effect in ("crashes", "hangs meanwhile", "fails meanwhile") and not last.problem:
        failure_ends = [attempt.ended for attempt in facts.after if attempt.problem]
        recovered_s = round(max(failure_ends, default=facts.healed_at) - facts.healed_at, 1)
    return replace(
        blank_row,
        effect=effect,
        reasons=tuple(reasons),
        recovered_s=recovered_s,
        failed_tests=shown.failed_tests,
        output=shown.output,
    )


def _effect_and_reasons(facts: TrialFacts) -> tuple[Effect, Sequence[str]]:
    if not facts.faults[-1].hits:
        return "undecided", [UNTOUCHED]
    findings = facts.checks_verdict.findings
    reasons = [finding.statement or finding.sentence for finding in findings]
    if facts.tests_verdict.findings:
        reasons.append(_describe_lasting_failure(facts))
    if facts.tests_verdict.findings or any(finding.kind != "exit" for finding in findings):
        return "stays broken", reasons
    if findings:
        return "crashes", reasons
    if undecided := (facts.checks_verdict + facts.tests_verdict).undecided:
        return "undecided", undecided
    return _temporary_effect_and_reasons(facts)


def _temporary_effect_and_reasons(facts: TrialFacts) -> tuple[Effect, Sequence[str]]:
    """Classify a trial after which the application works again."""
    if facts.hang:
        return "hangs meanwhile", [facts.hang]
    if failure := _first_failure(facts.during):
        if facts.unanswered_request:
            return "hangs meanwhile", [facts.unanswered_request]
        return "fails meanwhile", [f"the tests fail during the fault: {failure.problem}"]
    if _first_failure(facts.after):
        return "fails meanwhile", ["the tests pass during the fault, but fail just after it"]
    return "unaffected", []


def _first_failure(attempts: Sequence[UserTestsResult]) -> UserTestsResult | None:
    return next((attempt for attempt in attempts if attempt.problem), None)


def _describe_lasting_failure(facts: TrialFacts) -> str:
    how = "fail at times" if tests_failed_after_passing(facts.after[-RECENT_RUNS:]) else "fail"
    waited_s = facts.after[-1].began - facts.healed_at
    when = f"{waited_s:.0f} s after" if waited_s >= 1 else "after"
    return f"the tests still {how} {when} the end of the fault"
