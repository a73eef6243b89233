"""Takes the failures that the user has accepted out of a run's verdict.

Most accepted failures waive their check. But one that leaves the system down has kept the run from judging
the data, so that run is undecided. search/detours.py then plays the seed again without the guilty fault.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

from msgspec import structs

from shoal.judge.bugs.terms import SOME_LOST, STALE_OR_LOST
from shoal.judge.verdict import DiscountedFinding, Finding, Verdict, discount, discount_findings
from shoal.scenario.results.causes import harm_of
from shoal.scenario.results.failure_ids import accepting_id, failure_id, id_under_name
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
    result = result.with_outcomes(_with_each_bug_once(outcome, ids) for outcome in result.checks)
    accepted = [
        (finding, given) for finding in result.verdict.findings if (given := accepting_id(finding, ids))
    ]
    if not accepted:
        return result
    outage = next((finding for finding, _ in accepted if ends_the_run(finding)), None)
    outcomes = [_without_accepted(outcome, ids, outage) for outcome in result.checks]
    records = [
        AcceptedFailure(
            id=given,
            exact_id=failure_id(finding),
            text=_first_line(finding),
            subject=finding.subject,
            at=finding.harm_seen_at,
            ends_the_run=ends_the_run(finding),
            follows_first_start=bool(harm_of(finding).first_start_files),
        )
        for finding, given in accepted
    ]
    return structs.replace(result.with_outcomes(outcomes), accepted=tuple(records))


def _with_each_bug_once(outcome: CheckOutcome, ids: Collection[str]) -> CheckOutcome:
    """Keep one finding of each bug in a history. Only now are the ids known, as they depend on the faults."""
    first: dict[object, Finding] = {}
    for number, finding in enumerate(outcome.verdict.findings):
        bug = failure_id(finding), accepting_id(finding, ids), _id_for_doubt(finding, ids)
        first.setdefault(bug if finding.judged_as else number, finding)
    return structs.replace(outcome, verdict=replace(outcome.verdict, findings=tuple(first.values())))


def _without_accepted(outcome: CheckOutcome, ids: Collection[str], outage: Finding | None) -> CheckOutcome:
    def excuse(finding: Finding) -> DiscountedFinding | None:
        if outage is None:
            return None
        has_failed_later = finding.kind == "step" and finding.at >= outage.harm_seen_at
        if accepting_id(finding, ids) or may_follow_from_outage(finding) or has_failed_later:
            cause = f"the accepted failure {accepting_id(outage, ids)} has left nothing to judge"
            return discount(finding, cause)
        return None

    verdict = discount_findings(outcome.verdict, excuse)
    waived = [finding for finding in verdict.findings if accepting_id(finding, ids)]
    others = tuple(finding for finding in verdict.findings if not accepting_id(finding, ids))
    doubts = tuple(doubt for finding in waived for doubt in finding.doubts)
    doubts += tuple(_doubts_about_loss(waived, ids))
    verdict = replace(verdict, findings=others) + Verdict(undecided=doubts)
    if waived and verdict.word == "passed":
        waiver = f"--accept {accepting_id(waived[0], ids)}"
        return Claim(outcome.check, outcome.subject).waived(waiver, _first_line(waived[0]))
    return outcome.with_verdict(verdict)


def _id_for_doubt(finding: Finding, ids: Collection[str]) -> str:
    """Return the id that is still needed for an accepted stale read that fits a lost write too; else ""."""
    either = [id_under_name(finding, name) for name in finding.names if name.place == STALE_OR_LOST.place]
    if not either or not accepting_id(finding, ids):
        return ""
    losses = [id_under_name(finding, name) for name in finding.names if name.kind == SOME_LOST.kind]
    covering = {*either, *losses, *(loss.partition("@")[0] for loss in losses)}
    return either[0] if covering.isdisjoint(ids) else ""


def _doubts_about_loss(findings: Iterable[Finding], ids: Collection[str]) -> Iterator[str]:
    for finding in findings:
        if needed := _id_for_doubt(finding, ids):
            yield (
                f"{_first_line(finding)}. That can be an accepted stale read or a lost write, because no "
                "later read shows the newer data. A workload with `model: set` tells them apart. "
                f"To go on without knowing, add --accept {needed}"
            )


def _first_line(finding: Finding) -> str:
    return (finding.statement or finding.sentence).partition("\n")[0]
