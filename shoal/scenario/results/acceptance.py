"""Takes the failures that the user has accepted out of a run's verdict.

Most accepted failures waive their check. But one that leaves the system down has kept the run from judging
the data, so that run is undecided. search/detours.py then plays the seed again without the guilty fault.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from msgspec import structs

from shoal.judge.verdict import DiscountedFinding, Finding, Verdict, discount, discount_findings
from shoal.scenario.results.causes import harm_of
from shoal.scenario.results.failure_ids import failure_id
from shoal.scenario.results.outcomes import CheckOutcome, Claim
from shoal.scenario.results.result import SET_UP, AcceptedFailure, Result


def ends_the_run(finding: Finding) -> bool:
    """Return whether a finding leaves no working system whose data could be judged."""
    return finding.kind in ("recovery", "invariant", "crash") or finding.subject == SET_UP


def may_follow_from_outage(finding: Finding) -> bool:
    """Return whether a finding only says that something did not answer, as when another program is down."""
    return finding.kind == "recovery" and not finding.exit_digest


def with_accepted_failures(result: Result, ids: Collection[str]) -> Result:
    """Return the result of a run in which the failures with these ids do not count."""
    accepted = [finding for finding in result.verdict.findings if failure_id(finding) in ids]
    if not accepted:
        return result
    outage = next(filter(ends_the_run, accepted), None)
    outcomes = [_without_findings(outcome, accepted, outage) for outcome in result.checks]
    records = [
        AcceptedFailure(
            id=failure_id(finding),
            text=(finding.statement or finding.sentence).partition("\n")[0],
            subject=finding.subject,
            at=finding.harm_seen_at,
            ends_the_run=ends_the_run(finding),
            follows_first_start=bool(harm_of(finding).first_start_files),
        )
        for finding in accepted
    ]
    return structs.replace(result.with_outcomes(outcomes), accepted=tuple(records))


def _without_findings(outcome: CheckOutcome, accepted: list[Finding], outage: Finding | None) -> CheckOutcome:
    def excuse(finding: Finding) -> DiscountedFinding | None:
        if outage is None:
            return None
        has_failed_later = finding.kind == "step" and finding.at >= outage.harm_seen_at
        if finding in accepted or may_follow_from_outage(finding) or has_failed_later:
            return discount(finding, f"the accepted failure {failure_id(outage)} has left nothing to judge")
        return None

    verdict = discount_findings(outcome.verdict, excuse)
    waived = [finding for finding in verdict.findings if finding in accepted]
    verdict = replace(
        verdict, findings=tuple(finding for finding in verdict.findings if finding not in waived)
    )
    verdict += Verdict(undecided=tuple(doubt for finding in waived for doubt in finding.doubts))
    if waived and verdict.word == "passed":
        detail = (waived[0].statement or waived[0].sentence).partition("\n")[0]
        return Claim(outcome.check, outcome.subject).waived(f"--accept {failure_id(waived[0])}", detail)
    return outcome.with_verdict(verdict)
