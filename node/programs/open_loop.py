"""Starts requests on a schedule, whether or not earlier ones have ended, and times each from when it was due.

A client that waits for each answer sends little while its server hangs, and so measures mostly the good
times. That is called coordinated omission. A node runs this loop with sockets, and a scenario with commands.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Iterable
from typing import Protocol

from ..model.timed_request import PAUSED, SKIPPED, TIMED_OUT, RequestFailure, Schedule, TimedResult
from ..tasks import TaskScope

BURST_MAX = 8
"""How many overdue requests start in one turn of the event loop, which also forwards the node's packets."""
BEHIND_S_MAX = 10.0
"""Shoal skips a request for which it is this late, so that a backlog of its own making has an end."""
ROUNDING_S = 1e-9


class Timekeeper(Protocol):
    """The clock of a schedule."""

    def now(self) -> float:
        """Return the time in seconds."""

    async def sleep_until(self, at: float) -> None:
        """Wait until now() reaches ``at``. Other work gets a turn even if it already has."""


class OpenLoop[Failure]:
    """Sends one series of requests. After a failure, the following ones go to the next server."""

    def __init__(
        self,
        schedule: Schedule,
        clock: Timekeeper,
        send: Callable[[int, float], Awaitable[Failure | None]],
        report: Callable[[TimedResult[Failure | RequestFailure]], None],
        *,
        is_limit_own: bool = False,
    ) -> None:
        """``send(server, timeout_s)`` makes one request, and returns None if it succeeds.

        ``is_limit_own`` says that the limit of open requests is a shortcoming of Shoal, and no trait of the
        client. A wait for room is then Shoal's delay, and does not use up the timeout.
        """
        self._schedule, self._clock, self._send, self._report = schedule, clock, send, report
        self._is_limit_own = is_limit_own
        self._turn = schedule.first_server
        """Counts the changes of the server. Of the requests that fail together, only one changes it."""
        self._open = 0
        self._one_has_ended = asyncio.Event()
        self._room_since = self._next_due = -math.inf
        self._until = math.inf
        self._starter: asyncio.Task[None] | None = None

    async def run(self, numbers: Iterable[int], tasks: TaskScope) -> None:
        """Send these requests of the schedule. Return after ``end_at``, once the last one has ended."""
        self._starter = tasks.start(self._start_requests(numbers, tasks), "schedule of requests")
        await asyncio.wait([self._starter])
        await self._wait_for_fewer_than(1)

    def end_at(self, at: float) -> None:
        """Start no request that is due at this time or later."""
        self._until = at - ROUNDING_S
        if self._starter is not None and self._next_due >= self._until:
            self._starter.cancel()

    async def _wait_for_fewer_than(self, count: int) -> None:
        while self._open >= count:
            self._one_has_ended.clear()
            await self._one_has_ended.wait()

    async def _start_requests(self, numbers: Iterable[int], tasks: TaskScope) -> None:
        schedule, burst, now = self._schedule, 0, -math.inf
        for number in numbers:
            self._next_due = due = schedule.due(number)
            if due >= self._until:
                return
            if due > now:  # or else it is overdue, and the clock need not be read
                now = self._clock.now()
            if due > now or burst >= BURST_MAX:
                await self._clock.sleep_until(due)
                burst = 0
            # Waiting requests need no queue: the open ones are older, and so reach their timeouts first.
            if self._open >= schedule.open_max:
                await self._wait_for_fewer_than(schedule.open_max)
            self._open, burst = self._open + 1, burst + 1
            tasks.start(self._send_and_report(number, due), "request", is_eager=True)

    async def _send_and_report(self, number: int, due: float) -> None:
        schedule, turn = self._schedule, self._turn
        server, could_begin = turn % schedule.server_count, max(due, self._room_since)
        wait_s = max(0.0, self._clock.now() - could_begin)
        left_s = schedule.timeout_s - (could_begin - due)
        failure: Failure | RequestFailure | None
        try:
            if wait_s > BEHIND_S_MAX:
                failure = SKIPPED
            elif left_s <= 0:
                failure = TIMED_OUT
            else:
                failure = await self._send(server, left_s)
                if failure is not None and failure is not PAUSED and turn == self._turn:
                    self._turn += 1
        finally:
            self._open -= 1
            self._one_has_ended.set()
        ended = self._clock.now()
        if self._open == schedule.open_max - 1 and not self._is_limit_own:
            # Without Shoal's delay, an answer would have made room earlier. The next request inherits it.
            self._room_since = ended - wait_s if failure is None else ended
        self._report(TimedResult(number, max(0.0, ended - due), wait_s, server, failure))
