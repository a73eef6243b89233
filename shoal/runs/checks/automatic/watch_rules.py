"""Checks two options of watches: `same_at_end` (containers agree) and `never_falls` (no decrease)."""

import re
from collections.abc import Iterable, Sequence
from decimal import Decimal

from shoal.judge.verdict import Finding, Verdict
from shoal.runs.checks.automatic.facts import Facts
from shoal.runs.checks.automatic.wording import with_context, with_last_error
from shoal.runs.observers.watches import ANSWER_LENGTH_MAX
from shoal.scenario.results.failure_ids import names_at
from shoal.scenario.results.outcomes import CheckOutcome, Claim
from shoal.scenario.results.result import WatchAnswer

_NUMBER = re.compile(r"[-+]?\d+(\.\d+)?([eE][-+]?\d{1,3})?")


def check_never_falls(facts: Facts, name: str, answers: Iterable[WatchAnswer]) -> CheckOutcome:
    """Check that a watch's numeric answer has not decreased in any of its containers."""
    claim = Claim("never falls", f"watch {name}")
    latest: dict[str, WatchAnswer] = {}
    falls: dict[str, Finding] = {}
    unreadable = ""
    for answer in answers:
        if answer.watch != name or not answer.ok:
            continue
        if not _NUMBER.fullmatch(answer.said):
            unreadable = (
                f'{answer.subject} said "{answer.said}", which is no number: give the watch a pattern'
            )
            continue
        before = latest.get(answer.container)
        if before is not None and Decimal(answer.said) < Decimal(before.said):
            text = f"{answer.subject} fell from {before.said} to {answer.said}, although it has `never_falls`"
            is_reset = Decimal(answer.said) <= 0 and Decimal(before.said) > 1
            if (place := "fell-to-zero" if is_reset else "fell") not in falls:
                falls[place] = _finding(facts, name, text, [answer], place)
        latest[answer.container] = answer
    doubts = [unreadable] if unreadable else []
    if silent := [
        container for container in facts.scenario.watch[name].containers if container not in latest
    ]:
        doubts.append(f"watch {name} never got a number in {', '.join(silent)}")
    findings = tuple(finding.with_doubts(*doubts[:1]) for finding in falls.values())
    return claim.judged(Verdict(findings) if findings else Verdict(undecided=tuple(doubts[:1])))


def check_same_at_end(
    facts: Facts, name: str, answers: Sequence[WatchAnswer], steady_s: float
) -> CheckOutcome:
    """Check that the last answers of a watch agree. They have not changed for ``steady_s`` seconds."""
    claim, settle_s = Claim("same at the end", f"watch {name}"), facts.scenario.settle_s
    if len(answers) < 2:
        return claim.unchecked(f"watch {name} has nothing to compare: fewer than two of its containers run")
    listed = ", ".join(f'{answer.container} says "{answer.said[:ANSWER_LENGTH_MAX]}"' for answer in answers)
    if len({answer.said for answer in answers if answer.ok}) <= 1:
        if all(answer.ok for answer in answers):
            return claim.held(listed)
        return claim.unchecked(f"watch {name} lacks an answer at the end: {listed}")
    if steady_s < settle_s / 2:
        return claim.unchecked(f"the answers of watch {name} still change ({listed}): make `settle` longer")
    text = f"watch {name} has `same_at_end`, but its answers still differ after {settle_s:g} s: {listed}"
    return claim.violated(_finding(facts, name, text, answers, "differs"))


def _finding(facts: Facts, name: str, text: str, answers: Sequence[WatchAnswer], place: str) -> Finding:
    suspects = facts.programs_named(*(answer.container for answer in answers))
    finding = Finding(
        "watch", with_last_error(facts, text, suspects), answers[-1].at, subject=name, names=names_at(place)
    )
    return with_context(facts, finding, suspects)
