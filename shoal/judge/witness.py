"""Searches heuristically for a witness: one order of the operations that explains all responses.

Some set and counter histories have no fast exact test; a counter can encode any subset-sum problem. But a
correct program's history usually has an order that is easy to find. This search takes operations by deadline
(end time), lets a model-specific guide propose moves, and backtracks only a short way. So its time is linear
in the length of the history, and its memory is bounded.

The search is best-first. A partial order ranks higher the more operations it has linearized, and lower for
each guess that an unanswered operation took effect. The step budget grows with each operation passed, so a
long history gets a large budget, but a single hard stretch does not.

A move extends a partial order, only by operations that real time and the model allow next. So a witness
proves the history linearizable. But not all moves are tried, so a failed search proves nothing.
"""

import contextlib
import heapq
import itertools
from abc import ABC, abstractmethod
from bisect import bisect_right, insort
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.search import SearchLimitExceeded

STEPS_PER_OPERATION = 100
"""The step budget that the search gains for each operation it gets past."""
STEPS_SAVED_MAX = 300_000
"""The maximum unused budget that it can save for a hard stretch."""
PLACES_MAX = 4_000
"""Beyond this many places, the search drops those that are furthest behind."""
PRICES = (4, 10)
"""The cost of guessing that an unanswered operation took effect: the search first backtracks this many
operations per concurrent one. A wrong guess may show only much later, so the second attempt pays more.
"""
CONCURRENCY_MIN = 4

Move = tuple[Sequence[int], Hashable]
"""The indexes of the answered operations that take effect, and the resulting state."""


class LinearizationHeuristic(ABC):
    """The base class of the heuristics that tell the linearization search which operations to try next.

    Operations are identified by their index in ``answered``. The methods take a ``window``: the operations
    that can be linearized next, sorted by end time. These all overlap in time, so they may go in any order. A
    move is a list of some of them that the model allows, with the resulting state.
    """

    def __init__(self, operations: Iterable[Operation], initial: Hashable) -> None:
        self.answered = sorted(
            (operation for operation in operations if operation.outcome is Outcome.OK), key=_end_time
        )
        self.initial = initial
        self.steps = 0
        self.steps_max = STEPS_SAVED_MAX

    def charge_step_budget(self, steps: int = 1) -> None:
        """Count ``steps`` against the search's step limit. Raises SearchLimitExceeded beyond that limit."""
        self.steps += steps
        if self.steps > self.steps_max:
            raise SearchLimitExceeded

    @abstractmethod
    def reads_matching_state(self, state: Any, window: Sequence[int]) -> list[int]:
        """Return the reads whose results match ``state``, among the pending operations in ``window``."""

    @abstractmethod
    def propose_next_operations(self, state: Any, window: Sequence[int]) -> Iterator[Move]:
        """Yield (operations to linearize next, resulting state), the most promising choice first.

        The operations are chosen from ``window``, which lists the answered operations whose start and end
        times allow them to come next.
        """

    @abstractmethod
    def propose_next_with_unanswered_writes(
        self, state: Any, window: Sequence[int], now: float
    ) -> Iterator[Move]:
        """Yield ways to extend the linearization by assuming that some unanswered writes took effect.

        Each is a pair of the operations to linearize next and the resulting state. Only writes that had begun
        by the time ``now`` may be used.
        """


class _PartialLinearization(NamedTuple):
    begun: int
    """How many operations are done or in the window."""
    window: tuple[int, ...]
    state: Hashable


def heuristic_finds_linearization(guide: LinearizationHeuristic) -> bool:
    """Try to prove a history linearizable with a fast heuristic search, and return whether that worked.

    ``guide`` holds the operations, and suggests which to try next. False proves nothing, because the search
    does not try every order and has a step limit.
    """
    for price in PRICES:
        guide.steps_max = guide.steps + STEPS_SAVED_MAX
        with contextlib.suppress(SearchLimitExceeded):
            if _HeuristicLinearizationSearch(guide, price).run():
                return True
    return False


class _HeuristicLinearizationSearch:
    """A best-first search for a linearization, which prefers long prefixes with few unanswered operations."""

    def __init__(self, guide: LinearizationHeuristic, price: int) -> None:
        self._guide = guide
        self._ends = [operation.end for operation in guide.answered]
        self._by_begin = sorted(range(len(self._ends)), key=lambda index: guide.answered[index].begin)
        self._begins = [guide.answered[index].begin for index in self._by_begin]
        running = sum(bisect_right(self._begins, end) - done for done, end in enumerate(self._ends))
        self._price = price * max(CONCURRENCY_MIN, running // max(1, len(self._ends)))
        self._seen: set[_PartialLinearization] = set()
        self._heap: list[tuple[int, int, int, _PartialLinearization, Iterator[Move]]] = []
        """Entries are (rank, age, number of guesses after a move, place, its remaining moves)."""
        self._ages = itertools.count(0, -1)
        self._furthest = 0

    def run(self) -> bool:
        if self._enqueue_moves(
            self._apply_move(_PartialLinearization(0, (), None), (), self._guide.initial), 0
        ):
            return True
        while self._heap:
            _, _, guesses, place, moves = self._heap[0]
            if (move := next(moves, None)) is None:
                heapq.heappop(self._heap)
            elif self._enqueue_moves(self._apply_move(place, *move), guesses):
                return True
        return False

    def _apply_move(
        self, place: _PartialLinearization, done: Sequence[int], state: Hashable
    ) -> _PartialLinearization:
        """Extend the partial linearization ``place`` by the operations ``done``, and return the result.

        ``state`` is the model's state after them. All pending reads that match it are linearized too.
        """
        begun, window, begins, ends = place.begun, list(place.window), self._begins, self._ends
        while True:
            for index in done:
                window.remove(index)
            while begun < len(begins) and (not window or begins[begun] <= ends[window[0]]):
                insort(window, self._by_begin[begun])
                begun += 1
            self._update_budget(begun, len(window))
            if not (done := self._guide.reads_matching_state(state, window)):
                return _PartialLinearization(begun, tuple(window), state)

    def _update_budget(self, begun: int, width: int) -> None:
        guide = self._guide
        if begun > self._furthest:
            earned = STEPS_PER_OPERATION * (begun - self._furthest)
            guide.steps_max = min(guide.steps_max + earned, guide.steps + STEPS_SAVED_MAX)
            self._furthest = begun
        guide.charge_step_budget(2 + width // 8)

    def _enqueue_moves(self, place: _PartialLinearization, guesses: int) -> bool:
        """Add the ways to extend the partial linearization ``place`` to the search's priority queue.

        Nothing is added if ``place`` was visited before. Return True if ``place`` is already a complete
        linearization, which means that the search has succeeded.
        """
        begun, window, state = place
        if not window:
            return True
        known = len(self._seen)
        self._seen.add(place)
        if len(self._seen) == known:
            return False
        if known >= PLACES_MAX:
            self._heap = heapq.nsmallest(PLACES_MAX // 8, self._heap)
            self._seen = {entry[3] for entry in self._heap}
        rank = self._price * guesses - (begun - len(window))
        guessed = self._guide.propose_next_with_unanswered_writes(state, window, self._ends[window[0]])
        heapq.heappush(self._heap, (rank + self._price, next(self._ages), guesses + 1, place, guessed))
        heapq.heappush(
            self._heap,
            (rank, next(self._ages), guesses, place, self._guide.propose_next_operations(state, window)),
        )
        return False


def _end_time(operation: Operation) -> float:
    return operation.end
