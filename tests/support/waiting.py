"""Waiting for a condition in real time, where nothing tells when it has come true."""

import asyncio
import contextlib
import signal
import time
from collections.abc import Callable, Iterator

TIMEOUT_S = 60.0
"""For every wait in real time. It guards against a hang, so it leaves room for a busy machine."""


async def until(condition: Callable[[], bool]) -> None:
    """Return as soon as the condition holds. Raises TimeoutError."""
    async with asyncio.timeout(TIMEOUT_S):
        while not condition():
            await asyncio.sleep(0.005)


def wait_until(condition: Callable[[], bool], *, why: str = "it does not come true") -> None:
    """The same for tests of processes, without an event loop."""
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, f"{why} within {TIMEOUT_S:g} s"
        time.sleep(0.05)


@contextlib.contextmanager
def outside_time_limit() -> Iterator[None]:
    """Stop the timer of pytest-timeout. Filling the cache can take longer than a test may."""
    remaining_s, _ = signal.setitimer(signal.ITIMER_REAL, 0)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, remaining_s)
