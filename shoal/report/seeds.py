"""Counts how many runs passed, failed or were undecided when a test is run with many seeds."""

from collections import Counter
from collections.abc import Iterable
from typing import Protocol

from shoal.judge.verdict import Verdict, Word

SEVERITY: dict[Word, int] = {"passed": 0, "undecided": 1, "failed": 2}


class HasVerdict(Protocol):
    """Any result that has a verdict, such as that of a scenario run or a Maelstrom test."""

    @property
    def verdict(self) -> Verdict:
        """The run's verdict: passed, failed or undecided."""


class VerdictTally[Run: HasVerdict]:
    """Counts how many runs passed, failed or were undecided, and keeps the run with the worst verdict."""

    def __init__(self, runs: Iterable[Run] = ()) -> None:
        self.counts: Counter[Word] = Counter()
        self._worst: Run | None = None
        for run in runs:
            self.count_run(run)

    def count_run(self, run: Run) -> None:
        """Count a run's verdict, and keep the run if its verdict is the worst so far."""
        self.counts[run.verdict.word] += 1
        kept = self._worst
        if kept is None or kept.verdict or SEVERITY[run.verdict.word] > SEVERITY[kept.verdict.word]:
            self._worst = run

    @property
    def worst_run(self) -> Run:
        """The run to report: the first failed run, or else the first undecided run, or else the last run."""
        assert self._worst is not None, "at least one seed was played"
        return self._worst

    def __str__(self) -> str:
        undecided = f", {self.counts['undecided']} undecided" if self.counts["undecided"] else ""
        return f"{self.counts['passed']} seeds passed, {self.counts['failed']} failed{undecided}"
