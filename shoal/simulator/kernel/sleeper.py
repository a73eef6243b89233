"""Suspends the task of a program until an event, or until a time."""

from __future__ import annotations

import asyncio

from shoal.node.interfaces import Clock, Timer


class Sleeper:
    """Waits on a clock. The timer outlives a wait: after an event, most programs wait for the same time."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._loop = asyncio.get_running_loop()  # once: each call makes the system call getpid
        self._woken: asyncio.Future[None] | None = None
        self._timer: Timer | None = None
        self._until: float | None = None

    def sleep(self, until: float | None) -> asyncio.Future[None]:
        """Return a future that is done at the next ``wake``, or at this time."""
        if until != self._until:
            self.close()
            self._until = until
            self._timer = None if until is None else self._clock.call_at(until, self._ring)
        self._woken = self._loop.create_future()
        return self._woken

    def wake(self) -> None:
        """End the current wait, if there is one."""
        if self._woken is not None and not self._woken.done():
            self._woken.set_result(None)

    def close(self) -> None:
        """Cancel the timer."""
        if self._timer is not None:
            self._timer.cancel()

    def _ring(self) -> None:
        self._timer = self._until = None
        self.wake()
