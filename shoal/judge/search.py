"""Searches for an order of operations that explains all answers.

Each operation takes effect at one instant between its begin and its end (Herlihy and Wing, 1990). The search
is the one of Wing and Gong (1993): it takes each operation in turn that may come next, and goes back when the
model says that an answer is impossible. It remembers what it has tried (Lowe, 2017). Three more rules make it
fast; none of them changes the outcome:

- A read that fits now is taken at once, since it changes nothing for the others.
- An unanswered operation is taken only if it changes the state. Of equal ones, the oldest is taken first.
- A place that was reached with fewer unanswered operations is at least as good as one with more.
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
"""How many times one search may ask the model: some seconds."""
BYTES_MAX = 160_000_000
"""How much memory the places of one search may take, by an estimate."""
PLACE_BYTES = 280
"""For a place without its state and its bits."""
ITEM_BYTES = 48
"""For each item of a state that is a collection. A model may make its items anew in each step."""
PARTS_MAX = 4
"""The items of a collection up to this length are measured one by one."""
COMPARISONS_PER_STEP = 16
"""So many comparisons of places take about as long as one question to the model, and count as one."""


class TooManySteps(Exception):
    """The search has reached its limit, so nothing is decided."""


class TooMuchMemory(TooManySteps):
    """The limit that the search has reached is that of its memory."""


class _Place(NamedTuple):
    """How far a search has come. All operations before the first open one are done."""

    first: int
    """The first answered operation that is not done."""
    done: int
    """Which of those after it are done, as bits; the lowest is ``first`` itself."""
    taken: int
    """Which unanswered operations have happened, as bits."""
    state: Hashable


class Search:
    """A search through the operations on one object."""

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
        """How many times it has asked the model, or done as much other work."""

    def finds_an_order(self) -> bool:
        """Return whether there is an order that begins in the model's first state. Raises TooManySteps."""
        self._unanswered = self._model.relevant(self._unanswered, self._answered)
        return any(True for _ in self.final_states([self._model.initial]))

    def final_states(self, states: Iterable[Hashable]) -> Iterator[Hashable]:
        """Yield each state in which the object can be at the end; nothing if no order is possible.

        Raises TooManySteps.
        """
        found: set[Hashable] = set()
        for state, _ in self.endings((state, 0) for state in states):
            if state not in found:
                found.add(state)
                yield state

    def endings(self, starts: Iterable[tuple[Hashable, int]]) -> Iterator[tuple[Hashable, int]]:
        """Yield each state at the end, with the unanswered operations that it needs. Raises TooManySteps.

        They are bits, in the order of their begins. A later search can start there, if it has the same
        unanswered operations, and perhaps later ones.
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
        """Ask the model. Raises TooManySteps."""
        self._spend(1)
        return self._model.step(state, operation)

    def _next(self, place: _Place) -> Iterator[_Place]:
        """Yield where the search can go on; the most promising place is the last."""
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
        """Return the place after these operations. What is done at its beginning is cut off."""
        first, done = place.first, place.done | newly_done
        while done & 1:
            first, done = first + 1, done >> 1
        return _Place(first, done, place.taken, state)


def _twins(operations: Sequence[Operation], model: Model) -> list[tuple[float, int]]:
    """Group the operations that do the same. Return when each group begins, and its members as bits.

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
