"""Records who asked what and when, and what came back.

    history = History(clock)                                # any function that returns seconds
    with history.operation("alice", "write", "x", 4, server="n1") as call:
        call.result = store.write("x", 4)                   # an exception: nobody knows whether it happened

An operation has one of three outcomes. It is ok if an answer came. It has failed if it is sure that nothing
happened, as after a refused request. Otherwise it is unknown: an unanswered write may have happened, or may
still happen.
"""

from __future__ import annotations

import enum
import itertools
import math
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any

OPERATIONS_MAX = 1_000_000
"""In one history, unless its owner says otherwise."""


class Outcome(enum.Enum):
    """What a client knows about its operation."""

    OK = "ok"
    FAILED = "failed"
    """It is sure that it did not happen, and never will."""
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class Operation:
    """One request of one client, and its answer. Times are in seconds, on one clock for all clients."""

    client: str
    function: str
    """Such as "read", "write", "cas" or "add"; the model says which there are."""
    key: Hashable = ""
    """The object that it is about. Objects are independent of each other."""
    argument: Any = None
    result: Any = None
    begin: float = 0.0
    end: float = math.inf
    """When the answer came; infinite if the outcome is unknown."""
    outcome: Outcome = Outcome.UNKNOWN
    server: str = ""
    """Who was asked; "" if that does not matter."""

    def returned(self, value: object) -> bool:
        """Return whether the answer can have been this value. An answer that never came can have been any."""
        return self.outcome is Outcome.UNKNOWN or bool(self.result == value)

    def unanswered(self) -> Operation:
        """Return the same operation as if no answer had come."""
        return replace(self, result=None, end=math.inf, outcome=Outcome.UNKNOWN)


class HistoryFull(Exception):
    """A history has reached its limit. What it would leave out could make a right program look wrong."""


class Call:
    """An operation that has begun. Finish it with ``succeed``, ``fail`` or ``give_up``."""

    def __init__(self, history: History, number: int) -> None:
        self._history = history
        self._number = number
        self.result: Any = None
        """What the server answered. ``History.operation`` records it when its block ends."""

    def succeed(self, result: Any = None, server: str = "") -> None:
        """Record the answer; and who gave it, if that was not known before."""
        self._history.finish(self._number, Outcome.OK, result, server)

    def fail(self) -> None:
        """Record that the operation certainly did not happen."""
        self._history.finish(self._number, Outcome.FAILED)

    def give_up(self) -> None:
        """Record that no answer came in time."""
        self._history.finish(self._number, Outcome.UNKNOWN)


class History:
    """The operations of all clients. They fill it while they run, also from several threads."""

    def __init__(self, clock: Callable[[], float], *, operations_max: int = OPERATIONS_MAX) -> None:
        self._clock = clock
        self._operations_max = operations_max
        self._numbers = itertools.count()
        self._operations: dict[int, Operation] = {}
        self._open: set[int] = set()
        self._instant = self._latest = math.nan
        """What the clock said last, and the time that was recorded for it."""
        self._has_ended = False
        self.gaps: list[str] = []
        """Sentences about answers that could not be recorded. With one, the history cannot pass."""

    def __len__(self) -> int:
        return len(self._operations)

    def __iter__(self) -> Iterator[Operation]:
        """Yield all operations as they began. Those that have no answer so far are unknown."""
        return iter(tuple(self._operations.values()))

    def begin(
        self, client: str, function: str, key: Hashable = "", argument: Any = None, *, server: str = ""
    ) -> Call:
        """Record that a client asks now. Raises HistoryFull."""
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
        """Record what happens in a ``with`` block. Raises HistoryFull.

        When the block ends, ``call.result`` is the answer. After an exception the outcome is unknown, and
        the exception goes on. If the block has finished the call itself, that counts.
        """
        call = self.begin(client, function, key, argument, server=server)
        try:
            yield call
        except BaseException:
            call.give_up()
            raise
        call.succeed(call.result)

    def _now(self, *, is_end: bool) -> float:
        """Return the time. If the clock stands still, a begin still comes after the ends before it.

        Virtual time does while a program computes, and equal times would count as concurrent.
        """
        if (instant := self._clock()) != self._instant:
            self._instant = self._latest = instant
        elif self._has_ended and not is_end:
            self._latest = math.nextafter(self._latest, math.inf)
        self._has_ended = is_end
        return self._latest

    def finish(self, number: int, outcome: Outcome, result: Any = None, server: str = "") -> None:
        """Record how an operation ended. Only the first end counts: a client does not wait any longer."""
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
