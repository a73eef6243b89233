"""Limits the time of many tasks with one timer, which costs far less than an asyncio.timeout for each."""

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable
from typing import Any

from ..interfaces import Clock, Timer


class SharedTimeout:
    """A timeout for tasks whose deadlines come in the order in which they begin.

    A deadline that is out of order expires with the one before it.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._deadlines = OrderedDict[asyncio.Task[Any], float]()
        self._timer: Timer | None = None

    async def limit[Result](self, work: Awaitable[Result], timeout_s: float) -> Result:
        """Return the result of ``work``, or cancel it and raise TimeoutError."""
        task = asyncio.current_task()
        assert task is not None, "a coroutine runs in a task"
        self._deadlines[task] = deadline = self._clock.now() + timeout_s
        if self._timer is None:
            self._timer = self._clock.call_at(deadline, self._expire)
        try:
            return await work
        except asyncio.CancelledError:
            if task in self._deadlines or task.uncancel():  # somebody else has cancelled it
                raise
            raise TimeoutError from None
        finally:
            self._deadlines.pop(task, None)

    def close(self) -> None:
        """Stop the timer."""
        if self._timer is not None:
            self._timer.cancel()

    def _expire(self) -> None:
        self._timer, now = None, self._clock.now()
        while self._deadlines:
            task, deadline = next(iter(self._deadlines.items()))
            if deadline > now:
                self._timer = self._clock.call_at(deadline, self._expire)
                return
            del self._deadlines[task]
            task.cancel()
