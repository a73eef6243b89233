"""Defines CheckOutcome: what one check has established about one of its subjects.

The verdict of a run follows from its list of outcomes alone.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Literal, NamedTuple, get_args

import msgspec

from shoal.judge.values import counted
from shoal.judge.verdict import Finding, Verdict

State = Literal["held", "violated", "waived", "unchecked"]
WAIVERS_SHOWN = 10

NO_CRASH = "no crash"
COMES_BACK = "comes back"
WORKS_AGAIN = "works at the end"
STEP_SUCCEEDS = "step succeeds"
KEEPS_LIMITS = "keeps its limits"
INVARIANT_HOLDS = "invariant holds"
HAS_EFFECT = "has an effect"


class CheckOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """What one check has established about one subject, such as a container or an entry of `traffic`."""

    check: str
    subject: str
    state: State
    detail: str = ""
    """What was observed, or why the subject is unchecked."""
    waived_by: str = ""
    """The key or step that has waived the check."""
    verdict: Verdict = Verdict()
    """What the outcome adds to the run's verdict."""

    def with_verdict(self, verdict: Verdict) -> CheckOutcome:
        """Return the outcome with a revised verdict, such as one that discounts a finding."""
        if verdict == self.verdict:
            return self
        return Claim(self.check, self.subject).judged(verdict)

    def as_json(self) -> dict[str, str]:
        """Return the outcome as an entry of `checks` in the output of `--json`."""
        return {
            "check": self.check,
            "subject": self.subject,
            "state": self.state,
            "detail": self.detail,
            "waived_by": self.waived_by,
        }


class Claim(NamedTuple):
    """A check applied to one subject. Its methods make the possible outcomes."""

    check: str
    subject: str

    def held(self, detail: str = "") -> CheckOutcome:
        """Return the outcome that the claim was checked, and is true."""
        return CheckOutcome(check=self.check, subject=self.subject, state="held", detail=detail)

    def waived(self, by: str, detail: str) -> CheckOutcome:
        """Return the outcome that the key or step ``by`` allows what ``detail`` describes."""
        return CheckOutcome(
            check=self.check, subject=self.subject, state="waived", detail=detail, waived_by=by
        )

    def violated(self, finding: Finding) -> CheckOutcome:
        """Return the outcome that the claim is false."""
        return self.judged(Verdict((finding,)))

    def unchecked(self, *reasons: str) -> CheckOutcome:
        """Return the outcome that the evidence does not decide the claim."""
        return self.judged(Verdict(undecided=reasons))

    def judged(self, verdict: Verdict, detail_if_held: str = "") -> CheckOutcome:
        """Return the outcome for the verdict of a judge that has examined the subject."""
        if verdict.word == "passed":
            return self.held(detail_if_held)
        return CheckOutcome(
            check=self.check,
            subject=self.subject,
            state="violated" if verdict.findings else "unchecked",
            detail=verdict.findings[0].sentence if verdict.findings else verdict.undecided[0],
            verdict=verdict,
        )


RUN_IS_COMPLETE = Claim("runs to its end", "the scenario")
SWARM_RECOVERS = Claim("recovers", "Shoal's swarm")
SHOAL_IS_SOUND = Claim("no trouble of its own", "Shoal")


def merge_outcomes(outcomes: Iterable[CheckOutcome]) -> tuple[CheckOutcome, ...]:
    """Return one outcome for each check and subject. Where several are given, their verdicts add up."""
    merged: dict[Claim, CheckOutcome] = {}
    for outcome in outcomes:
        claim = Claim(outcome.check, outcome.subject)
        earlier = merged.get(claim)
        if earlier is None or earlier.state == "held":
            merged[claim] = outcome
        else:
            merged[claim] = earlier.with_verdict(earlier.verdict + outcome.verdict)
    return tuple(merged.values())


def verdict_of(outcomes: Iterable[CheckOutcome]) -> Verdict:
    """Return the verdict: failed if a check is violated, else undecided if one is unchecked, else passed."""
    verdicts = (outcome.verdict for outcome in outcomes if outcome.state in ("violated", "unchecked"))
    verdict = sum(verdicts, Verdict())
    # What a judge finds at the end can be the cause of what failed during the run.
    findings = sorted(verdict.findings, key=lambda finding: finding.at)
    return replace(verdict, findings=tuple(findings))


def describe_counts(outcomes: Sequence[CheckOutcome]) -> str:
    """Count the outcomes, as in "12 checks: 11 held, 0 violated, 1 waived, 0 unchecked"."""
    counts = Counter(outcome.state for outcome in outcomes)
    by_state = ", ".join(f"{counts[state]:,} {state}" for state in get_args(State))
    return f"{counted(len(outcomes), 'check')}: {by_state}"


def outcome_summary_lines(outcomes: Sequence[CheckOutcome]) -> Iterator[str]:
    """Yield the line of counts, and a line for each waived check."""
    if outcomes:
        yield describe_counts(outcomes)
    down = {
        outcome.subject for outcome in outcomes if (outcome.check, outcome.state) == (COMES_BACK, "violated")
    }
    # The finding that a program has stayed down tells of its exits.
    waived = [outcome for outcome in outcomes if outcome.state == "waived" and outcome.subject not in down]
    for outcome in waived[:WAIVERS_SHOWN]:
        yield f"  waived by {outcome.waived_by}: {outcome.detail}"
    if more := waived[WAIVERS_SHOWN:]:
        yield f"  and {len(more):,} more: --json has all"
