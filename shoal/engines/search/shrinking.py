"""The loop that all shrinkers share: try smaller candidates, and keep those that fail in the same way.

A failing case from a search has many faults, and most of them do not matter. The shrinker does not know why
the case fails. It only proposes a simpler candidate, plays it, and looks at the result.

The work is divided into passes. A pass knows one way to simplify, such as removing faults or halving their
durations, and returns the best case that it has found. Progress in one pass often lets another pass advance,
so all passes are repeated until a whole round changes nothing. The result is a local minimum: no single step
of any pass improves it, though a smaller failing case may exist. A subclass supplies the passes, and plays
the candidates.

Every pass must keep these invariants:

1. It returns its argument, or a candidate that `_still_fails` has accepted. Even a case that means the same
   can give another schedule, so only a case that was played is known to fail. Hence the budget may end the
   shrinking at any moment, and the current case is still a valid result.
2. The failure stays the same: its signature (failures.py) must not change. Otherwise the shrinker could slip
   from a rare bug to a trivial one. Times and values may change, so each accepted finding replaces the last.
3. A correct program would pass each candidate. Removing a write makes the later read fail in any program,
   perhaps with the same signature. The loop cannot detect this, so a pass must not propose such a candidate.
4. Each candidate is simpler than the current case, so that the passes cannot undo each other's work.

Runs are the main cost, so a rejected candidate is remembered, and is not played again. Where each change
reshuffles the schedule, as in the guest kernel, a candidate gets several runs, and one failure is enough.
"""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Sequence
from contextlib import closing

from shoal.engines.search.failures import signature
from shoal.judge.verdict import Finding


class BaseShrinker[Case, Outcome](ABC):
    """The base class for reducing a failing test case to a smaller case that fails in the same way.

    It stops after ``runs_max`` runs, or after ``budget_s`` seconds of real time.
    """

    def __init__(self, failure: Finding, runs_max: int, budget_s: float) -> None:
        self.runs = 0
        self._failure = failure
        self._runs_max, self._end = runs_max, time.monotonic() + budget_s
        self._rejected: list[Case] = []

    @abstractmethod
    def _shrink_passes(self) -> Sequence[Callable[[Case], Case]]:
        """Return the functions that each try one way to simplify a failing case, such as removing faults.

        Each function takes a case, and returns the simplest version of it that was seen to fail.
        """

    @abstractmethod
    def _play_candidate(self, candidate: Case) -> Generator[Outcome]:
        """Play a simplified test case one or more times, and yield the outcome of each run."""

    @abstractmethod
    def _reproduced_finding(self, candidate: Case, outcome: Outcome) -> Finding | None:
        """Return the first finding from a run of a simplified test case; None if the run has not failed."""

    @abstractmethod
    def _accept_candidate(self, candidate: Case, outcome: Outcome) -> None:
        """Record that a simplified test case has reproduced the failure, and is the smallest case so far."""

    @property
    def _is_budget_spent(self) -> bool:
        return self.runs >= self._runs_max or time.monotonic() > self._end

    def shrink_failing_case(self, case: Case) -> Case:
        """Simplify a failing case repeatedly, and return the smallest version that still fails.

        This ends when no simplification succeeds any more, or at the limit on runs or time.
        """
        while True:
            before = case
            for smaller in self._shrink_passes():
                case = smaller(case)
            if case == before or self._is_budget_spent:
                return case

    def _still_fails(self, candidate: Case) -> bool:
        if self._is_budget_spent or candidate in self._rejected:
            return False
        with closing(self._play_candidate(candidate)) as outcomes:
            for outcome in outcomes:
                self.runs += 1
                failure = self._reproduced_finding(candidate, outcome)
                if failure is not None and signature(failure) == signature(self._failure):
                    self._failure = failure
                    self._accept_candidate(candidate, outcome)
                    return True
                if self._is_budget_spent:
                    break
        self._rejected.append(candidate)
        return False
