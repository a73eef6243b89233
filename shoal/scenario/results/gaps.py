"""Decides what the gaps of a run mean for its verdict. Scenarios, `shoal try` and grades all ask here."""

import math
from collections.abc import Iterable

from shoal.judge.verdict import DiscountedFinding, Finding, Verdict, discount, discount_findings
from shoal.node.model.gaps import Gap


def verdict_despite(gaps: Iterable[Gap], verdict: Verdict) -> Verdict:
    """Return what remains of a verdict: no pass that a gap has eased, and no finding that one may explain."""
    recorded = tuple(gaps)
    return discount_findings(verdict, lambda finding: excuse(recorded, finding)) + doubts_from(recorded)


def doubts_from(gaps: Iterable[Gap]) -> Verdict:
    """Return the verdict that is undecided for each gap that prevents a pass."""
    return Verdict(undecided=tuple(str(gap) for gap in gaps if gap.prevents_pass))


def excuse(gaps: Iterable[Gap], finding: Finding) -> DiscountedFinding | None:
    """Return the finding as discounted if one of the gaps may have caused it."""
    if finding.kind == "crash":  # a crash of Shoal's own node is never excused
        return None
    is_fatal_signal = finding.kind == "exit" and finding.is_certain
    for gap in gaps:
        # A fatal signal also ends the simulation of its program, but is the cause and not the effect.
        if is_fatal_signal and math.isfinite(gap.since):
            continue
        if gap.may_cause_failure and gap.since <= finding.at:
            return discount(finding, str(gap))
    return None


def possible_cause(gaps: Iterable[Gap]) -> Gap | None:
    """Return the first gap that could make a right program fail, for a failure that is no finding."""
    return next((gap for gap in gaps if gap.may_cause_failure), None)
