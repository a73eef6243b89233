"""Records a history: the requests of all clients and their responses, with times.

    history = History(clock)                                # any function that returns seconds
    with history.operation("alice", "write", "x", 4, server="n1") as call:
        call.result = store.write("x", 4)                   # after an exception, the outcome is unknown

An operation has one of three outcomes: ok if a response arrived; failed if it certainly had no effect, as
after a rejected request; otherwise unknown. An unanswered write may have taken effect, or may still do so.
"""

import enum
import itertools
import math
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any, Literal

OPERATIONS_MAX = 1_000_000
"""The default limit on the operations in one history."""
type Phase = Literal["first", "run", "final", "marker"]


class Outcome(enum.Enum):
    """What a client knows about whether its operation took effect."""

    OK = "ok"
    FAILED = "failed"
    """The operation certainly did not take effect, and never will."""
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class Operation:
    """One request of one client, and its response. Times are in seconds, on one clock for all clients."""

    client: str
    function: str
    """Such as "read", "write", "cas" or "add". The model defines the valid names."""
    key: Hashable = ""
    """The object that the operation acts on. Objects are independent of each other."""
    argument: Any = None
    result: Any = None
    begin: float = 0.0
    end: float = math.inf
    """When the response arrived; infinite if the outcome is unknown."""
    outcome: Outcome = Outcome.UNKNOWN
    server: str = ""
    """The server that got the request; "" if it does not matter."""
    phase: Phase = field(default="run", repr=False)
    """The phase of the workload: its first reads, its run, its final reads, or its marker writes and reads.
    """

    def returned(self, value: object) -> bool:
        """Return whether this operation's result equals ``value``.

        An operation with an unknown outcome could have returned anything, so it matches every value.
        """
        return self.outcome is Outcome.UNKNOWN or bool(self.result == value)

    def unanswered(self) -> Operation:
        """Return a copy of this operation as if no response had arrived."""
        return replace(self, result=None, end=math.inf, outcome=Outcome.UNKNOWN)


def answered(operations: Iterable[Operation], function: str) -> list[Operation]:
    """Return the successful operations of one kind. ``function`` is that kind, such as "read"."""
    return [
        operation
        for operation in operations
        if operation.function == function and operation.outcome is Outcome.OK
    ]


def undecided_reasons_if_none_succeeded(operations: Sequence[Operation], *functions: str) -> tuple[str, ...]:
    """Check that each kind of operation in ``functions``, such as "read", has succeeded at least once.

    Return () if so, and otherwise a tuple with one message that makes the verdict undecided. An empty history
    is accepted: it comes from a run with only scripted steps, which check their own responses.
    """
    missing = [name for name in functions if operations and not answered(operations, name)]
    return tuple(f'no "{name}" has succeeded, so there is nothing to judge' for name in missing[:1])


class HistoryFull(Exception):
    """Raised when a history already holds its maximum number of operations.

    Old operations are not dropped instead, because that could make a correct program look wrong.
    """


class OrderedTimestampSource:
    """Generates timestamps that keep consecutive operations in order, even if the clock has not advanced.

    Virtual time stands still while a program computes, and equal times would count as concurrent. So a start
    that follows an end at the same instant gets a slightly later timestamp.
    """

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._instant = self._latest = math.nan
        """The last clock reading, and the timestamp that was taken for it."""
        self._has_ended = False

    def take(self, *, is_end: bool) -> float:
        """Return a timestamp for an operation that starts now, or that ends now if ``is_end`` is set."""
        if (instant := self._clock()) != self._instant:
            self._instant = self._latest = instant
        elif self._has_ended and not is_end:
            self._latest = math.nextafter(self._latest, math.inf)
        self._has_ended = is_end
        return self._latest


class Call:
    """A handle for an operation in flight. Finish it with ``succeed``, ``fail`` or ``give_up``."""

    def __init__(self, history: History, number: int) -> None:
        self._history = history
        self._number = number
        self.result: Any = None
        """The server's response. ``History.operation`` records it when its block exits."""

    def succeed(self, result: Any = None, server: str = "") -> None:
        """Record that the operation has succeeded with ``result``.

        Pass ``server`` to name the responding server, if it was not known when the operation began.
        """
        self._history.finish(self._number, Outcome.OK, result, server)

    def fail(self) -> None:
        """Record that the operation certainly did not happen."""
        self._history.finish(self._number, Outcome.FAILED)

    def give_up(self) -> None:
        """Record that no response arrived in time, so the outcome is unknown."""
        self._history.finish(self._number, Outcome.UNKNOWN)


class History:
    """The operations of all clients. Clients record them as they run, possibly from several threads."""

    def __init__(self, clock: Callable[[], float], *, operations_max: int = OPERATIONS_MAX) -> None:
        self._now = OrderedTimestampSource(clock).take
        self._operations_max = operations_max
        self._numbers = itertools.count()
        self._operations: dict[int, Operation] = {}
        self._open: set[int] = set()
        self.gaps: list[str] = []
        """Messages about responses that could not be recorded. A history with a gap cannot pass."""

    def __len__(self) -> int:
        return len(self._operations)

    def __iter__(self) -> Iterator[Operation]:
        """Yield all operations in the order they began. Those still in flight have an unknown outcome."""
        return iter(tuple(self._operations.values()))

    def begin(
        self, client: str, function: str, key: Hashable = "", argument: Any = None, *, server: str = ""
    ) -> Call:
        """Record that a client sends a request now. Raises HistoryFull."""
        if len(self._operations) >= self._operations_max:
            raise HistoryFull(
                f"the history has its {self._operations_max:,} operations: "
                "make the run shorter, or give History a larger operations_max"
            )
        number = next(self._numbers)
        self._operations[number] = Operation(
            client, function, key, argument, begin=self._now(is_end=False), server=server
        )
        self._open.add(number)
        return Call(self, number)

    @contextmanager
    def operation(
        self, client: str, function: str, key: Hashable = "", argument: Any = None, *, server: str = ""
    ) -> Iterator[Call]:
        """Record the body of a ``with`` block as one client operation. Raises HistoryFull.

        The block gets a Call, and should store the response in ``call.result``. If the block raises, the
        outcome is recorded as unknown, and the exception propagates. The block can also set the outcome
        explicitly, for example with ``call.fail()``.
        """
        call = self.begin(client, function, key, argument, server=server)
        try:
            yield call
        except BaseException:
            call.give_up()
            raise
        call.succeed(call.result)

    def finish(self, number: int, outcome: Outcome, result: Any = None, server: str = "") -> None:
        """Record the outcome of operation ``number``. Do nothing if it already has a recorded outcome."""
        if number not in self._open:
            return
        self._open.discard(number)
        begun = self._operations[number]
        self._operations[number] = replace(
            begun,
            result=result,
            end=math.inf if outcome is Outcome.UNKNOWN else max(self._now(is_end=True), begun.begin),
            outcome=outcome,
            server=server or begun.server,
        )
