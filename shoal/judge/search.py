"""Searches for a linearization: an order of the operations that explains all responses.

Each operation takes effect at one instant between its begin and its end (Herlihy and Wing, 1990). The search
is the one of Wing and Gong (1993): it tries each operation that may come next, and backtracks when the
model rejects a response. It memoizes visited configurations, here "places" (Lowe, 2017). Three pruning rules
make it fast without changing the result:

- A read that fits now is taken at once, since it changes nothing for the others.
- An unanswered operation is taken only if it changes the state. Of equal ones, the oldest is taken first.
- A place is skipped if it was already reached with a subset of its unanswered operations.
"""

from __future__ import annotations

import dataclasses
import math
import sys
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.models import IMPOSSIBLE, Model

STEPS_MAX = 1_000_000
"""The maximum number of calls to ``Model.step`` in one search; they take a few seconds."""
BYTES_MAX = 160_000_000
"""The limit on the estimated memory of one search."""
PLACE_BYTES = 280
"""The size of a _Place without its state and bit masks."""
ITEM_BYTES = 48
"""The estimated size of each item of a collection state. A model may reallocate its items in each step."""
PARTS_MAX = 4
"""Collections up to this length are measured item by item."""
COMPARISONS_PER_STEP = 16
"""This many comparisons of places take about as long as one call to the model, and count as one step."""


class TooManySteps(Exception):
    """The search has reached its limit without a result."""


class TooMuchMemory(TooManySteps):
    """The search has reached its memory limit, BYTES_MAX."""


class _Place(NamedTuple):
    """A configuration of the search: which operations are linearized, and the model's state."""

    first: int
    """The index of the first answered operation that is not yet linearized."""
    done: int
    """A bit mask of the linearized operations from ``first`` on; bit 0 is ``first`` itself."""
    taken: int
    """A bit mask of the unanswered operations that have taken effect."""
    state: Hashable


class Search:
    """A backtracking search for a linearization of the operations on one object."""

    def __init__(self, model: Model, operations: Iterable[Operation], steps_max: int = STEPS_MAX) -> None:
        began = sorted(operations, key=lambda operation: operation.begin)
        self._model = model
        self._answered = [one for one in began if one.outcome is Outcome.OK]
        self._unanswered: Sequence[Operation] = [
            one for one in began if one.outcome is Outcome.UNKNOWN and one.function not in model.reads
        ]
        self._twins: list[tuple[float, int]] = []
        self._steps_max = steps_max
        self.steps = 0
        """The number of calls to the model so far, plus the equivalent of other work."""

    def finds_an_order(self) -> bool:
        """Return whether a linearization exists from the model's initial state. Raises TooManySteps."""
        self._unanswered = self._model.relevant(self._unanswered, self._answered)
        return any(True for _ in self.final_states([self._model.initial]))

    def final_states(self, states: Iterable[Hashable]) -> Iterator[Hashable]:
        """Yield each final state reachable from one of ``states``; nothing if no linearization exists.

        Raises TooManySteps.
        """
        found: set[Hashable] = set()
        for state, _ in self.endings((state, 0) for state in states):
            if state not in found:
                found.add(state)
                yield state

    def endings(self, starts: Iterable[tuple[Hashable, int]]) -> Iterator[tuple[Hashable, int]]:
        """Yield each final state, with a bit mask of the unanswered operations it used. Raises TooManySteps.

        The bits are ordered by begin time. A later search can resume from such a pair if it has the same
        unanswered operations, optionally followed by later ones.
        """
        self._twins = _twins(self._unanswered, self._model)
        tried: dict[tuple[int, int, Hashable], list[int]] = {}
        stack = [_Place(0, 0, taken, state) for state, taken in starts]
        size = 0
        while stack:
            place = stack.pop()
            before = tried.setdefault((place.first, place.done, place.state), [])
            self._spend(len(before) // COMPARISONS_PER_STEP)
            if any(taken & place.taken == taken for taken in before):
                size -= _bytes(place)
                continue
            before.append(place.taken)
            if place.first == len(self._answered):
                yield place.state, place.taken
            for following in self._next(place):
                size += _bytes(following)
                if size > BYTES_MAX:
                    raise TooMuchMemory
                stack.append(following)

    def _spend(self, steps: int) -> None:
        if self.steps + steps > self._steps_max:
            raise TooManySteps
        self.steps += steps

    def _step(self, state: Hashable, operation: Operation) -> Hashable:
        """Call ``Model.step`` and count the call. Raises TooManySteps."""
        self._spend(1)
        return self._model.step(state, operation)

    def _next(self, place: _Place) -> Iterator[_Place]:
        """Yield the successors of a place, the most promising last."""
        open_now, first_end = self._open(place)
        reads = 0
        for index in open_now:
            operation = self._answered[index]
            if (
                operation.function in self._model.reads
                and self._step(place.state, operation) is not IMPOSSIBLE
            ):
                reads |= 1 << index - place.first
        if reads:
            yield self._after(place, reads, place.state)
            return
        for index in self._next_unanswered(place.taken, first_end):
            state = self._step(place.state, self._unanswered[index])
            if state is not IMPOSSIBLE and state != place.state:
                yield _Place(place.first, place.done, place.taken | 1 << index, state)
        for index in reversed(open_now):
            state = self._step(place.state, self._answered[index])
            if state is not IMPOSSIBLE:
                yield self._after(place, 1 << index - place.first, state)

    def _next_unanswered(self, taken: int, now: float) -> list[int]:
        """Return the oldest unanswered operation of each kind that has begun and is not taken."""
        found, kinds = [], 0
        for begin, twins in self._twins:
            if begin > now:
                break
            kinds += 1
            if left := twins & ~taken:
                found.append((left & -left).bit_length() - 1)
        self._spend(kinds // COMPARISONS_PER_STEP)
        return sorted(index for index in found if self._unanswered[index].begin <= now)

    def _open(self, place: _Place) -> tuple[list[int], float]:
        """Return the answered operations that can come next, and the time at which the first of them ends."""
        found, first_end = [], math.inf
        for index in range(place.first, len(self._answered)):
            operation = self._answered[index]
            if operation.begin > first_end:
                break
            if not place.done >> index - place.first & 1:
                found.append(index)
                first_end = min(first_end, operation.end)
        self._spend(place.done.bit_length() // COMPARISONS_PER_STEP)
        return found, first_end

    def _after(self, place: _Place, newly_done: int, state: Hashable) -> _Place:
        """Return the place after these operations, with ``first`` advanced past the linearized prefix."""
        first, done = place.first, place.done | newly_done
        while done & 1:
            first, done = first + 1, done >> 1
        return _Place(first, done, place.taken, state)


def _twins(operations: Sequence[Operation], model: Model) -> list[tuple[float, int]]:
    """Group equivalent operations. Return each group's earliest begin time and a bit mask of its members.

    Raises TooMuchMemory.
    """
    if len(operations) ** 2 // 16 > BYTES_MAX:
        raise TooMuchMemory
    found: dict[object, tuple[float, int]] = {}
    for index, one in enumerate(operations):
        same = one.function, one.argument, one.client if model.knows_clients else ""
        begin, twins = found.get(same, (one.begin, 0))
        found[same] = begin, twins | 1 << index
    return list(found.values())


def _bytes(place: _Place) -> int:
    """Estimate the memory of a place."""
    return PLACE_BYTES + (place.done.bit_length() + place.taken.bit_length()) // 7 + _size(place.state)


def _size(state: object) -> int:
    """Estimate the memory of a state. A short tuple or a dataclass may be a record of large parts."""
    size = sys.getsizeof(state)
    if isinstance(state, tuple | frozenset):
        return size + (sum(map(_size, state)) if len(state) <= PARTS_MAX else ITEM_BYTES * len(state))
    if dataclasses.is_dataclass(state):
        return size + sum(_size(getattr(state, field.name)) for field in dataclasses.fields(state))
    return size
