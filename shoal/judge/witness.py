"""Looks for a witness: one order of the operations that explains all answers.

Some histories of sets and counters have no fast exact test; a counter can pose any subset-sum problem. But a
right program's history usually has an order that is easy to find. This search takes the operations by their
deadlines, lets a guide that knows the model propose the moves, and goes back only a short way. So its time
grows with the length of the history, and its memory does not.

An order that it finds proves the history right. If it finds none, that proves nothing.
"""

from __future__ import annotations

import contextlib
import heapq
import itertools
from abc import ABC, abstractmethod
from bisect import bisect_right, insort
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.search import TooManySteps

STEPS_PER_OPERATION = 100
"""The search earns so many steps with each operation that it gets past."""
STEPS_SAVED_MAX = 300_000
"""How many unused steps it keeps for a hard stretch."""
PLACES_MAX = 4_000
"""With more, it forgets those that are furthest behind."""
PRICES = (4, 10)
"""Before it relies on an unanswered operation, it goes back so many operations for each one that runs at a
time. A wrong guess may show only much later, so a second attempt is more careful."""
CONCURRENCY_MIN = 4

Move = tuple[Sequence[int], Hashable]
"""The answered operations that take effect, and the state after them."""


class Guide(ABC):
    """Proposes moves for one model. An answered operation is known by its index in ``answered``.

    A guide gets the window: the operations that can come next, by their deadlines. They all overlap, so a
    move can take them in any order. Every move must be one that the model allows.
    """

    def __init__(self, operations: Iterable[Operation], initial: Hashable) -> None:
        self.answered = sorted((one for one in operations if one.outcome is Outcome.OK), key=_end)
        self.initial = initial
        self.steps = 0
        self.steps_max = STEPS_SAVED_MAX

    def spend(self, steps: int = 1) -> None:
        """Count work. Raises TooManySteps."""
        self.steps += steps
        if self.steps > self.steps_max:
            raise TooManySteps

    @abstractmethod
    def fitting(self, state: Any, window: Sequence[int]) -> list[int]:
        """Return the reads whose answers are right in this state."""

    @abstractmethod
    def moves(self, state: Any, window: Sequence[int]) -> Iterator[Move]:
        """Yield moves of answered operations, the most promising first."""

    @abstractmethod
    def guesses(self, state: Any, window: Sequence[int], now: float) -> Iterator[Move]:
        """Yield moves that also use unanswered operations. These must have begun by ``now``."""


class _Place(NamedTuple):
    begun: int
    """How many operations are done or in the window."""
    window: tuple[int, ...]
    state: Hashable


def has_witness(guide: Guide) -> bool:
    """Return whether an order was found."""
    for price in PRICES:
        guide.steps_max = guide.steps + STEPS_SAVED_MAX
        with contextlib.suppress(TooManySteps):
            if _WitnessSearch(guide, price).run():
                return True
    return False


class _WitnessSearch:
    """A best-first search: it continues where most is done with the fewest guesses."""

    def __init__(self, guide: Guide, price: int) -> None:
        self._guide = guide
        self._ends = [one.end for one in guide.answered]
        self._by_begin = sorted(range(len(self._ends)), key=lambda index: guide.answered[index].begin)
        self._begins = [guide.answered[index].begin for index in self._by_begin]
        running = sum(bisect_right(self._begins, end) - done for done, end in enumerate(self._ends))
        self._price = price * max(CONCURRENCY_MIN, running // max(1, len(self._ends)))
        self._seen: set[_Place] = set()
        self._heap: list[tuple[int, int, int, _Place, Iterator[Move]]] = []
        """Rank, age, the guesses after a move, the place, and its remaining moves."""
        self._ages = itertools.count(0, -1)
        self._furthest = 0

    def run(self) -> bool:
        if self._reach(self._after(_Place(0, (), None), (), self._guide.initial), 0):
            return True
        while self._heap:
            _, _, guesses, place, moves = self._heap[0]
            if (move := next(moves, None)) is None:
                heapq.heappop(self._heap)
            elif self._reach(self._after(place, *move), guesses):
                return True
        return False

    def _after(self, place: _Place, done: Sequence[int], state: Hashable) -> _Place:
        """Return the place after a move, and after all reads that fit then."""
        begun, window, begins, ends = place.begun, list(place.window), self._begins, self._ends
        while True:
            for index in done:
                window.remove(index)
            while begun < len(begins) and (not window or begins[begun] <= ends[window[0]]):
                insort(window, self._by_begin[begun])
                begun += 1
            self._count(begun, len(window))
            if not (done := self._guide.fitting(state, window)):
                return _Place(begun, tuple(window), state)

    def _count(self, begun: int, width: int) -> None:
        guide = self._guide
        if begun > self._furthest:
            earned = STEPS_PER_OPERATION * (begun - self._furthest)
            guide.steps_max = min(guide.steps_max + earned, guide.steps + STEPS_SAVED_MAX)
            self._furthest = begun
        guide.spend(2 + width // 8)

    def _reach(self, place: _Place, guesses: int) -> bool:
        """Note the moves from a place. Return whether it is the end."""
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
        guessed = self._guide.guesses(state, window, self._ends[window[0]])
        heapq.heappush(self._heap, (rank + self._price, next(self._ages), guesses + 1, place, guessed))
        heapq.heappush(self._heap, (rank, next(self._ages), guesses, place, self._guide.moves(state, window)))
        return False


def _end(operation: Operation) -> float:
    return operation.end
