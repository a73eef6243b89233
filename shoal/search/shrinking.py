"""The loop that all shrinkers share: try smaller candidates, and keep those that fail in the same way.

A subclass says which candidates there are, and how one is played. A right program must pass each of them.
"""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Sequence
from contextlib import closing
from typing import Generic, TypeVar

from shoal.judge.verdict import Finding
from shoal.search.failures import signature

Case = TypeVar("Case")
Outcome = TypeVar("Outcome")


class Shrinking(ABC, Generic[Case, Outcome]):
    """Shrinks one failure, in at most ``runs_max`` runs. No run starts after ``budget_s`` of real time."""

    def __init__(self, failure: Finding, runs_max: int, budget_s: float) -> None:
        self.runs = 0
        self._failure = failure
        self._runs_max, self._end = runs_max, time.monotonic() + budget_s
        self._rejected: list[Case] = []

    @abstractmethod
    def _passes(self) -> Sequence[Callable[[Case], Case]]:
        """Return the functions that make a case smaller. Each asks ``_still_fails``."""

    @abstractmethod
    def _attempts(self, candidate: Case) -> Generator[Outcome, None, None]:
        """Yield the runs in which a candidate may fail."""

    @abstractmethod
    def _failure_of(self, candidate: Case, outcome: Outcome) -> Finding | None:
        """Return the first finding of a run; None if the run is of no use."""

    @abstractmethod
    def _keep(self, candidate: Case, outcome: Outcome) -> None:
        """Learn that a candidate has failed in the same way."""

    @property
    def _is_over(self) -> bool:
        return self.runs >= self._runs_max or time.monotonic() > self._end

    def smallest(self, case: Case) -> Case:
        """Apply all passes until none gains anything, or the budget is spent."""
        while True:
            before = case
            for smaller in self._passes():
                case = smaller(case)
            if case == before or self._is_over:
                return case

    def _still_fails(self, candidate: Case) -> bool:
        if self._is_over or candidate in self._rejected:
            return False
        with closing(self._attempts(candidate)) as outcomes:
            for outcome in outcomes:
                self.runs += 1
                failure = self._failure_of(candidate, outcome)
                if failure is not None and signature(failure) == signature(self._failure):
                    self._failure = failure
                    self._keep(candidate, outcome)
                    return True
                if self._is_over:
                    break
        self._rejected.append(candidate)
        return False
