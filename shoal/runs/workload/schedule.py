"""Keeps the `rate` of a workload: operations are due at fixed times, and wait for a free client.

A client that sends only after its last answer sends nothing during an outage, so its percentiles would miss
the outage (coordinated omission). Here, the schedule goes on, and each operation's wait is part of its time.
"""

import asyncio
import contextlib
import itertools
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from shoal.scenario.results.workload_result import UnsentOperation

TIMER_S = 0.001
"""An event loop's timers count milliseconds. An operation is due at the tick, or it would seem slower."""


class Turn(NamedTuple):
    """An operation that is due, and that a client has yet to choose and send."""

    due: float
    wait_s: float
    """How late Shoal was in offering it to a client."""


class Schedule:
    """Offers a turn every ``every_s``. One that no client takes within ``timeout_s`` goes to ``unsent``."""

    def __init__(
        self, every_s: float, timeout_s: float, now: Callable[[], float], unsent: list[UnsentOperation]
    ) -> None:
        self._every_s, self._timeout_s, self._now, self._unsent = every_s, timeout_s, now, unsent
        self._turns = asyncio.PriorityQueue[Turn]()
        self._has_client = asyncio.Event()

    @property
    def waiting(self) -> int:
        """How many turns wait for a client."""
        return self._turns.qsize()

    async def run(self, wait_until: Callable[[float], Awaitable[bool]]) -> None:
        """Offer turns from when the first client is ready, until ``wait_until`` returns False.

        The turns that still wait then keep their timeout, as the operations in flight do.
        """
        await self._has_client.wait()
        began = self._now()
        for number in itertools.count():
            if not await wait_until(due := began + number * self._every_s):
                break
            late_s = max(0.0, self._now() - due)
            rounding_s = min(late_s, TIMER_S)
            self._turns.put_nowait(Turn(due + rounding_s, late_s - rounding_s))
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._timeout_s):
                await self._turns.join()
        while not self._turns.empty():
            self._give_up(self._turns.get_nowait())
        self._turns.shutdown()

    async def take(self) -> Turn | None:
        """Wait for the oldest turn, and return it; None at the end. Call ``finish`` or ``put_back`` next."""
        self._has_client.set()
        while True:
            was_free = self._turns.empty()
            try:
                turn = await self._turns.get()
            except asyncio.QueueShutDown:
                return None
            if was_free:
                turn = Turn(turn.due, max(0.0, self._now() - turn.due))
            if self._now() < turn.due + self._timeout_s:
                return turn
            self._give_up(turn)

    def finish(self) -> None:
        """Note that a client has made the operation of its turn."""
        self._turns.task_done()

    def put_back(self, turn: Turn) -> None:
        """Leave a turn to another client. It keeps its time."""
        try:
            self._turns.put_nowait(turn)
        except asyncio.QueueShutDown:
            self._give_up(turn)
        else:
            self._turns.task_done()

    def _give_up(self, turn: Turn) -> None:
        ended = min(self._now(), turn.due + self._timeout_s)
        self._unsent.append(UnsentOperation(turn.due, ended, min(turn.wait_s, ended - turn.due)))
        self._turns.task_done()
