"""Describes the failures that follow the first finding of a scenario, and those that are accepted."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from shoal.judge.values import counted
from shoal.judge.verdict import Verdict
from shoal.scenario.results.acceptance import ends_the_run, may_follow_from_outage
from shoal.scenario.results.failure_ids import OF_A_MEMBER, failure_id
from shoal.scenario.results.outcomes import RUN_IS_COMPLETE
from shoal.scenario.results.result import Result

IDS_SHOWN = 5


def without_consequences(result: Result) -> Verdict:
    """Return the part of a run's verdict that its summary prints in full.

    With random faults, that is the first finding. Otherwise only what an outage explains is left out.
    """
    verdict = result.verdict
    if not verdict.findings:
        return verdict
    first, *later = verdict.findings
    if result.coverage is not None:
        return Verdict((first,))
    if first.kind not in OF_A_MEMBER:
        return verdict
    others = [
        finding
        for finding in later
        if not may_follow_from_outage(finding)
        and (finding.kind, failure_id(finding)) != (first.kind, failure_id(first))
    ]
    excuses = tuple(entry.reason for entry in verdict.discounted)
    return replace(verdict, findings=(first, *others), undecided=excuses)


def consequence_and_id_lines(result: Result, shown: Verdict) -> Iterator[str]:
    """Yield a line that counts what ``shown`` leaves out of a failed run's verdict, and a line of ids."""
    verdict = result.verdict
    if not verdict.findings:
        return
    parts = []
    if failures := [finding for finding in verdict.findings if finding not in shown.findings]:
        subjects = list(dict.fromkeys(finding.subject for finding in failures))
        parts.append(f"{counted(len(failures), 'more failure')} ({'; '.join(subjects[:IDS_SHOWN])})")
    checks = (check for check in result.checks if check.check != RUN_IS_COMPLETE.check)
    if unchecked := sum(not set(check.verdict.undecided) <= set(shown.undecided) for check in checks):
        parts.append(counted(unchecked, "unfinished check"))
    if parts:
        yield f"The run also had {' and '.join(parts)}: --json has all"
    if result.has_failed_set_up:  # accepting that would leave nothing to test
        return
    cause, *later = verdict.findings
    if cause.given_id:  # the scenario of a finding accepts nothing
        yield f"To live with it, give the command that has found it --accept {cause.given_id}"
        return
    if ends_the_run(cause):  # accepting it covers what follows from it
        later = [finding for finding in later if not may_follow_from_outage(finding)]
    first, *others = dict.fromkeys(map(failure_id, [cause, *later]))
    yield f"If you know this failure, ignore it with --accept {first}"
    if others:
        yield f"The ids of the other failures: {', '.join(others[:IDS_SHOWN])}"


@dataclass(slots=True)
class AcceptanceTally:
    """Counts how often the failures with the accepted ``ids`` have happened."""

    ids: Sequence[str] = ()
    _times: Counter[str] = field(default_factory=Counter)
    _covered: dict[str, dict[str, str]] = field(default_factory=dict)
    """For each accepted id, the exact ids of its failures, with the text of the first of each."""
    _detours: int = 0

    def count_run(self, result: Result) -> None:
        """Count the accepted failures of a seed."""
        for failure in result.accepted:
            self._times[failure.id] += 1
            self._covered.setdefault(failure.id, {}).setdefault(failure.exact_id, failure.text)
        self._detours += result.detour is not None

    def summary_lines(self) -> Iterator[str]:
        """Yield a line for each accepted id, and one for each of its bugs if it covers several."""
        for accepted in self.ids:
            if times := self._times[accepted]:
                yield f"Accepted {counted(times, 'time')}: {accepted}, {self._first_text(accepted)}"
                if len(covered := self._covered[accepted]) > 1:
                    yield from (f"  It covers {exact}, {text}" for exact, text in covered.items())
            else:
                yield f"Accepted, but not seen: {accepted}"
        if self._detours:
            seeds = counted(self._detours, "seed")
            yield f"To judge the data, Shoal played {seeds} again without the faults that led there."

    def as_json(self) -> list[dict[str, Any]]:
        """Return each accepted id with its count, the text of its first failure, and the exact ids."""
        return [
            {"id": accepted, "count": self._times[accepted], "text": self._first_text(accepted)}
            | {"exact_ids": [*self._covered.get(accepted, ())]}
            for accepted in self.ids
        ]

    def _first_text(self, accepted: str) -> str:
        return next(iter(self._covered.get(accepted, {}).values()), "")
