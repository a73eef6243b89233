"""Suspends the asyncio task that serves a simulated program until an event arrives or a deadline passes."""

import asyncio

from shoal.node.interfaces import Clock, Timer


class InterruptibleSleeper:
    """Lets a task sleep until it is woken or a deadline passes.

    The timer is reused between sleeps, since after an event most programs wait for the same deadline again.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._loop = asyncio.get_running_loop()  # once: each call makes the system call getpid
        self._woken: asyncio.Future[None] | None = None
        self._timer: Timer | None = None
        self._until: float | None = None
        self._lead_s = 0.0
        """How far the clock was ahead of the loop's when the timer was set."""

    def sleep_until(self, until: float | None) -> asyncio.Future[None]:
        """Return a future that completes at the virtual time ``until``, or earlier if `wake` is called.

        If ``until`` is None, there is no deadline.
        """
        # A timer keeps the rate at which it was set, so a skewed clock needs a new one for each wait.
        lead_s = 0.0 if until is None else self._clock.now() - self._loop.time()
        if until != self._until or lead_s != self._lead_s:
            self.close()
            self._until, self._lead_s = until, lead_s
            self._timer = None if until is None else self._clock.call_at(until, self._on_deadline)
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

    def _on_deadline(self) -> None:
        self._timer = self._until = None
        self.wake()
