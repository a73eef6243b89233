"""Implements Clock with the machine's clocks and the timers of the event loop."""

import asyncio
import time
from collections.abc import Callable

from ..interfaces import Timer
from .alarm import wake_loop_at


class SystemClock:
    """Reads the machine's clocks. now() is also the time of the event loop's timers (CLOCK_MONOTONIC)."""

    def now(self) -> float:
        """Return monotonic seconds."""
        return time.monotonic()

    def wall(self) -> float:
        """Return seconds since 1970 UTC."""
        return time.time()

    async def sleep(self, seconds: float) -> None:
        """Wait for ``seconds`` of real time."""
        await asyncio.sleep(seconds)

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Call ``callback`` when now() reaches ``when``; this needs a running event loop."""
        loop = asyncio.get_running_loop()
        wake_loop_at(loop, when)
        return loop.call_at(when, callback)
