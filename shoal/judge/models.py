"""Sequential specifications. A model maps a state and an operation to the next state.

A model of your own needs one method:

    class Highest(Model):                                   # a server that remembers the highest bid
        initial = 0

        def step(self, state, operation):
            if operation.function == "bid":
                return max(state, operation.argument)
            return state if operation.returned(state) else IMPOSSIBLE

States must be immutable and hashable: use numbers, strings, tuples and frozensets.
``operation.returned(value)`` is also true for an unanswered operation, which may have had any result.
"""

import enum
from abc import ABC, abstractmethod
from collections.abc import Hashable, Sequence
from typing import Any, ClassVar

from shoal.judge.history import Operation, Outcome


class _Answer(enum.Enum):
    IMPOSSIBLE = "impossible"


IMPOSSIBLE = _Answer.IMPOSSIBLE
"""What a model returns if the operation cannot have had this result in this state."""


class Model(ABC):
    """The sequential specification of an object: how it responds to one operation at a time."""

    initial: Hashable = None
    """The state before the first operation."""
    reads: ClassVar[frozenset[str]] = frozenset({"read"})
    """The functions that never change the state. Listing them speeds up the search."""
    knows_clients: ClassVar[bool] = True
    """Whether ``step`` depends on ``operation.client``. False speeds up the search."""

    @abstractmethod
    def step(self, state: Any, operation: Operation) -> Hashable:
        """Return the state after the operation, or IMPOSSIBLE.

        Raises ValueError if the model does not know the function.
        """

    def relevant(self, unanswered: Sequence[Operation], answered: Sequence[Operation]) -> Sequence[Operation]:
        """Return those ``unanswered`` operations that could have affected a response in ``answered``.

        The default returns all of them. A subclass can return fewer to speed up the linearizability search.
        """
        return unanswered

    def unknown(self, operation: Operation) -> ValueError:
        """Return the ValueError to raise for an operation that this model does not support."""
        return ValueError(
            f'{type(self).__name__} does not know the function "{operation.function}" of {operation.client}'
        )


class Register(Model):
    """A single value. ``write`` takes the value as its argument; ``read`` returns it as its result."""

    knows_clients = False

    def __init__(self, initial: Hashable = None) -> None:
        self.initial = initial

    def step(self, state: Any, operation: Operation) -> Hashable:
        if operation.function == "write":
            return operation.argument  # type: ignore[no-any-return]
        if operation.function == "read":
            return state if operation.returned(state) else IMPOSSIBLE
        raise self.unknown(operation)

    def relevant(self, unanswered: Sequence[Operation], answered: Sequence[Operation]) -> Sequence[Operation]:
        """Return the unanswered writes whose value was returned by some read."""
        seen = {operation.result for operation in answered if operation.function == "read"}
        return [operation for operation in unanswered if operation.argument in seen]


class CasRegister(Register):
    """A register that also supports ``cas`` (compare-and-set).

    Its argument is (old, new). Its result is False if the comparison failed; any other result means success.
    """

    def step(self, state: Any, operation: Operation) -> Hashable:
        if operation.function != "cas":
            return super().step(state, operation)
        old, new = operation.argument
        return _apply_compare_and_set(state, old, new, operation)

    def relevant(self, unanswered: Sequence[Operation], answered: Sequence[Operation]) -> Sequence[Operation]:
        """Return the unanswered writes whose value a read returned, or a compare-and-set expected.

        If any compare-and-set has failed, return all unanswered writes, because any of them could have caused
        the mismatch.
        """
        if any(operation.function == "cas" and operation.result is False for operation in answered):
            return unanswered
        seen = {operation.result for operation in answered if operation.function == "read"}
        seen |= {
            operation.argument[0] for operation in (*answered, *unanswered) if operation.function == "cas"
        }
        return [
            operation
            for operation in unanswered
            if (operation.argument[1] if operation.function == "cas" else operation.argument) in seen
        ]


class Counter(Model):
    """A number. ``add`` takes an amount, which may be negative; ``read`` returns the sum."""

    knows_clients = False
    initial: int

    def __init__(self, initial: int = 0) -> None:
        self.initial = initial

    def step(self, state: Any, operation: Operation) -> Hashable:
        if operation.function == "add":
            return state + operation.argument  # type: ignore[no-any-return]
        if operation.function == "read":
            return state if operation.returned(state) else IMPOSSIBLE
        raise self.unknown(operation)


class Set(Model):
    """A set. ``add``, ``remove`` and ``contains`` (True or False) take an element; ``read`` returns all."""

    initial: Hashable = frozenset()
    knows_clients = False
    reads = frozenset({"read", "contains"})

    def step(self, state: Any, operation: Operation) -> Hashable:
        match operation.function:
            case "add":
                return frozenset({*state, operation.argument})
            case "remove":
                return frozenset(state - {operation.argument})
            case "contains":
                return state if operation.returned(operation.argument in state) else IMPOSSIBLE
            case "read":
                is_right = operation.outcome is Outcome.UNKNOWN or parse_set_result(operation.result) == state
                return state if is_right else IMPOSSIBLE
        raise self.unknown(operation)


def parse_set_result(answer: object) -> frozenset[object] | None:
    """Convert a set read's result to a frozenset (None counts as empty); return None if it is malformed."""
    if answer is None:
        return frozenset()
    return frozenset(answer) if isinstance(answer, list | tuple | set | frozenset) else None


class Queue(Model):
    """A FIFO queue. ``enqueue`` takes an item; ``dequeue`` returns one, or None if the queue is empty."""

    initial: Hashable = ()
    knows_clients = False

    def step(self, state: Any, operation: Operation) -> Hashable:
        if operation.function == "enqueue":
            return (*state, operation.argument)
        if operation.function == "dequeue":
            item, rest = (state[0], state[1:]) if state else (None, ())
            return rest if operation.returned(item) else IMPOSSIBLE
        raise self.unknown(operation)


class Lock(Model):
    """A mutex. A client can ``acquire`` it if it is free, and ``release`` it if it is the holder.

    A result of False means that the operation was refused; any other result means success.
    """

    initial: Hashable = ""

    def step(self, state: Any, operation: Operation) -> Hashable:
        if operation.function not in ("acquire", "release"):
            raise self.unknown(operation)
        before, after = ("", operation.client) if operation.function == "acquire" else (operation.client, "")
        return _apply_compare_and_set(state, before, after, operation)


def _apply_compare_and_set(state: Hashable, old: Hashable, new: Hashable, operation: Operation) -> Hashable:
    """Return the state after a compare-and-set from ``old`` to ``new``.

    Return IMPOSSIBLE if the operation's recorded success or failure does not match ``state``.
    """
    if state == old:
        return IMPOSSIBLE if operation.result is False else new
    return state if operation.returned(False) else IMPOSSIBLE
