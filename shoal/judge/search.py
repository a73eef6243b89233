"""Searches for a linearization: an order of the operations that explains all responses.

Each operation takes effect at one instant between its begin and its end (Herlihy and Wing, 1990). The search
is the one of Wing and Gong (1993): it tries each operation that may come next, and backtracks when the
model rejects a response. It memoizes visited configurations, here "places" (Lowe, 2017). Three pruning rules
make it fast without changing the result:

- A read that fits now is taken at once, since it changes nothing for the others.
- An unanswered operation is taken only if it changes the state. Of equal ones, the oldest is taken first.
- A place is skipped if it was already reached with a subset of its unanswered operations.

A place stands for a prefix of a linearization. It records only which operations the prefix contains, and the
model's state after them, because nothing else matters for the rest. The operations that can come next form
the window: they begin no later than the earliest end among the answered operations that remain. Many places
differ only in their state, so the window is cached for each position.

The search keeps two invariants. Every place on the stack was reached by an order that respects real time, and
that the model accepts; so a place with all answered operations proves the history linearizable. And a place
is pruned only in favour of another that can be completed whenever the pruned place can; so an empty stack
proves that no linearization exists. Both need ``Model.step`` to be a pure function, and the functions in
``Model.reads`` to leave the state unchanged. The problem is NP-complete, so the search has limits on steps
and memory. At a limit it raises SearchLimitExceeded, which says nothing about the history.
"""

import dataclasses
import math
import sys
from bisect import bisect_right
from collections.abc import Hashable, Iterable, Iterator, Sequence
from operator import attrgetter

from shoal.judge.history import Operation, Outcome
from shoal.judge.models import IMPOSSIBLE, Model

STEPS_MAX = 1_000_000
"""The maximum number of calls to ``Model.step`` in one search; they take a few seconds."""
BYTES_MAX = 160_000_000
"""The limit on the estimated memory of one search."""
PLACE_BYTES = 280
"""The size of a stored _Place without its state and bit masks."""
MEASURED_EVERY, SMALL_PLACE_BYTES = 7, 2000
"""Measuring is slow, so a small place stands for this many places."""
ITEM_BYTES = 48
"""The estimated size of each item of a collection state. A model may reallocate its items in each step."""
PARTS_MAX = 4
"""Collections up to this length are measured item by item."""
COMPARISONS_PER_STEP = 16
"""This many comparisons of places take about as long as one call to the model, and count as one step."""
CACHED_MAX = 1000
"""The maximum number of operations in the cached windows of a search.

A depth-first search reuses only recent entries. More of them cost time in the garbage collector.
"""
STATES_MAX = 10_000
"""The maximum number of states for which a search remembers the operations that do not change them."""
INDEX_BITS = 32
"""The bits of a _Position that hold its index."""
_BEGIN = attrgetter("begin")
_ATOMS = frozenset({int, float, bool, str, bytes, type(None)})


class SearchLimitExceeded(Exception):
    """Raised when the search for a linearization reaches its step limit without a result."""


class SearchMemoryLimitExceeded(SearchLimitExceeded):
    """The search has reached its memory limit, BYTES_MAX."""


_Position = int
"""Which answered operations are linearized, packed into one number because it is hashed in every step.

The low INDEX_BITS are the index of the first one that is not. The rest is a bit mask, from that index on.
"""
_Place = tuple[_Position, Hashable, int]
"""A configuration: a position, the model's state, and a bit mask of the unanswered operations taken."""
_Window = tuple[list[tuple[Operation, int]], list[tuple[Operation, _Position]], int]
"""What can come next at a position: the answered reads, each with its bit; the other answered operations,
each with the position after it, the most promising last; and how many unanswered operations have begun.
"""


class LinearizationSearch:
    """A backtracking search for a linearization of the operations on one object."""

    def __init__(
        self,
        model: Model,
        operations: Iterable[Operation],
        steps_max: int = STEPS_MAX,
        *,
        by_deadline: bool = False,
    ) -> None:
        """Prepare a search that prefers the oldest operation, or with ``by_deadline`` the first to end."""
        self._by_deadline = by_deadline
        began = sorted(operations, key=_BEGIN)
        ok, unknown = Outcome.OK, Outcome.UNKNOWN
        self._model = model
        self._answered = [operation for operation in began if operation.outcome is ok]
        self._unanswered: Sequence[Operation] = [
            operation
            for operation in began
            if operation.outcome is unknown and operation.function not in model.reads
        ]
        self._equivalence_masks: list[int] = []
        self._stack: list[_Place] = []
        self._tried: dict[tuple[_Position, Hashable], tuple[int, ...]] = {}
        """The masks of unanswered operations with which each position and state was reached."""
        self._windows: dict[_Position, _Window] = {}
        self._in_windows = self._prepaid_places = 0
        self._inert: dict[Hashable, int] = {}
        """For each state, a bit mask of the unanswered operations that are known not to change it."""
        self._steps_max = steps_max
        self.steps = 0
        """The number of calls to the model so far, plus the equivalent of other work."""
        self.size = 0
        """The estimated memory of the search, in bytes."""
        self.explained_until = -math.inf
        """Some order explains all responses that arrived before this time."""

    def has_linearization(self, pause_at: float = math.inf) -> bool | None:
        """Return whether the operations are linearizable, or None if the search was paused.

        The search pauses once it has taken about ``pause_at`` steps in total. Call this method again with a
        higher value to resume it. Raises SearchLimitExceeded at the step or memory limit.
        """
        if not self._tried:
            self._unanswered = self._model.relevant(self._unanswered, self._answered)
            self._reset_to([(self._model.initial, 0)])
        if self._search_until_complete(pause_at):
            return True
        return None if self._stack else False

    def final_states(self, states: Iterable[Hashable]) -> Iterator[Hashable]:
        """Yield each state in which the model can end up after a valid linearization of the operations.

        The model may start in any of ``states``. Nothing is yielded if the operations are not linearizable.
        Raises SearchLimitExceeded.
        """
        found: set[Hashable] = set()
        for state, _ in self.final_states_with_used_operations((state, 0) for state in states):
            if state not in found:
                found.add(state)
                yield state

    def final_states_with_used_operations(
        self, starts: Iterable[tuple[Hashable, int]]
    ) -> Iterator[tuple[Hashable, int]]:
        """Yield each possible final state of the model, with the unanswered operations used to reach it.

        Each result is a pair (state, bit mask). Bit N is set if the Nth unanswered operation, in order of
        start time, took effect. Raises SearchLimitExceeded.

        To check a history in parts, pass these pairs as ``starts`` to the search of the next part. This
        search's list of unanswered operations must be a prefix of the next search's list.
        """
        self._reset_to(starts)
        while self._search_until_complete(math.inf):
            position, state, taken = self._stack.pop()
            yield state, taken
            self._try_unanswered_operations(position, state, taken, len(self._unanswered))

    def _reset_to(self, starts: Iterable[tuple[Hashable, int]]) -> None:
        self._equivalence_masks = _equivalence_masks(self._unanswered, self._model)
        self._stack, self._tried, self.size = [], {}, 0
        for state, taken in starts:
            self._push_if_new(0, state, taken)

    def _search_until_complete(self, pause_at: float) -> bool:
        """Search until all answered operations are linearized, and return whether that succeeded.

        On success, the final search state stays on top of the stack. The search pauses, returning False, once
        it has taken ``pause_at`` steps. Raises SearchLimitExceeded.
        """
        stack, last, windows = self._stack, len(self._answered), self._windows
        step, push, limit = self._model.step, self._push_if_new, min(pause_at, self._steps_max)
        while stack and self.steps <= limit:
            position, state, taken = place = stack.pop()
            if position == last:
                stack.append(place)
                return True
            reads, writes, begun = windows.get(position) or self._compute_next_candidates(position)
            if reads:
                self.steps += len(reads)
                fitting = 0
                for operation, bit in reads:
                    if step(state, operation) is not IMPOSSIBLE:
                        fitting |= bit
                if fitting:
                    push(_skip_linearized_prefix(position | fitting), state, taken)
                    continue
            self.steps += len(writes)
            if begun:
                self._try_unanswered_operations(position, state, taken, begun)
            for operation, following in writes:  # the most promising comes last, and so on top
                if (after := step(state, operation)) is not IMPOSSIBLE:
                    push(following, after, taken)
        if self.steps > self._steps_max:
            raise SearchLimitExceeded
        return False

    def _try_unanswered_operations(
        self, position: _Position, state: Hashable, taken: int, begun: int
    ) -> None:
        """Push each way to extend a partial linearization by one unanswered operation onto the stack.

        Operations that would not change ``state``, or that equal an operation already tried, are skipped.
        """
        known = inert = self._inert.get(state, 0)
        left = ((1 << begun) - 1) & ~(taken | inert)
        step, unanswered, twins = self._model.step, self._unanswered, self._equivalence_masks
        while left:
            bit = left & -left
            index = bit.bit_length() - 1
            left &= ~twins[index]
            self.steps += 1
            after = step(state, unanswered[index])
            if after is IMPOSSIBLE or after == state:
                inert |= twins[index]
            else:
                self._push_if_new(position, after, taken | bit)
        if inert != known:
            if len(self._inert) >= STATES_MAX:
                self._inert.clear()
            self._inert[state] = inert

    def _push_if_new(self, position: _Position, state: Hashable, taken: int) -> None:
        """Push a partial linearization onto the search stack, unless it is redundant.

        ``taken`` is a bit mask of the unanswered operations that it uses. It is redundant if the same
        position and state were already reached with a subset of these. Raises SearchMemoryLimitExceeded.
        """
        masks = (taken,)
        before = self._tried.setdefault((position, state), masks)
        if before is not masks:
            self.steps += len(before) // COMPARISONS_PER_STEP
            for other in before:
                if other & taken == other:
                    return
            self._tried[position, state] = masks + before
        self._stack.append((position, state, taken))
        if self._prepaid_places:
            self._prepaid_places -= 1
            return
        size = PLACE_BYTES + (position.bit_length() + taken.bit_length()) // 7 + _estimate_size(state)
        self._prepaid_places = MEASURED_EVERY - 1 if size < SMALL_PLACE_BYTES else 0
        self.size += size * (1 + self._prepaid_places)
        if self.size > BYTES_MAX:
            raise SearchMemoryLimitExceeded

    def _compute_next_candidates(self, position: _Position) -> _Window:
        """Find and cache the operations that can be linearized next.

        These are the remaining operations that begin before any remaining operation has ended.
        """
        answered, read_functions = self._answered, self._model.reads
        reads, writes, deadline, bit = [], [], math.inf, 1 << INDEX_BITS
        for index in range(position & bit - 1, len(answered)):
            if not position & bit:
                operation = answered[index]
                if operation.begin > deadline:
                    break
                if operation.end < deadline:
                    deadline = operation.end
                if operation.function in read_functions:
                    reads.append((operation, bit))
                else:
                    writes.append((operation, _skip_linearized_prefix(position | bit)))
            bit <<= 1
        if self._by_deadline:
            writes.sort(key=lambda write: write[0].end)
        writes.reverse()
        self.steps += (position >> INDEX_BITS).bit_length() // COMPARISONS_PER_STEP
        self.explained_until = max(self.explained_until, deadline)
        if self._in_windows >= CACHED_MAX:
            self._windows.clear()
            self._in_windows = 0
        self._in_windows += len(reads) + len(writes)
        begun = bisect_right(self._unanswered, deadline, key=_BEGIN)
        window = self._windows[position] = reads, writes, begun
        return window


def _skip_linearized_prefix(position: _Position) -> _Position:
    """Normalize a search position, so that it starts at the first operation that is not yet linearized.

    A position packs an operation index, and a bit mask of the linearized operations from that index on.
    """
    done = position >> INDEX_BITS
    if not done & 1:
        return position
    count = (done ^ done + 1).bit_length() - 1
    return done >> count << INDEX_BITS | (position & (1 << INDEX_BITS) - 1) + count


def _equivalence_masks(operations: Sequence[Operation], model: Model) -> list[int]:
    """Return, for each operation, a bit mask of the operations with the same function and argument.

    If the model distinguishes clients, the client must match too. Raises SearchMemoryLimitExceeded.
    """
    if len(operations) ** 2 // 16 > BYTES_MAX:
        raise SearchMemoryLimitExceeded
    kinds = [
        (operation.function, operation.argument, operation.client if model.knows_clients else "")
        for operation in operations
    ]
    found: dict[object, int] = {}
    for index, kind in enumerate(kinds):
        found[kind] = found.get(kind, 0) | 1 << index
    return [found[kind] for kind in kinds]


def _estimate_size(state: object) -> int:
    """Estimate the bytes that a model's state takes.

    Short tuples and dataclasses are measured recursively.
    """
    if type(state) in _ATOMS:
        return state.__sizeof__()
    size = sys.getsizeof(state)
    if isinstance(state, tuple | frozenset):
        return size + (
            sum(map(_estimate_size, state)) if len(state) <= PARTS_MAX else ITEM_BYTES * len(state)
        )
    if dataclasses.is_dataclass(state):
        return size + sum(_estimate_size(getattr(state, field.name)) for field in dataclasses.fields(state))
    return size
