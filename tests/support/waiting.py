"""Waiting for a condition in real time, where nothing tells when it has come true."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

TIMEOUT_S = 10.0
PROCESS_TIMEOUT_S = 30.0
"""Where the machine may be busy starting others."""


async def until(condition: Callable[[], bool], timeout_s: float = TIMEOUT_S) -> None:
    """Return as soon as the condition holds. Raises TimeoutError."""
    async with asyncio.timeout(timeout_s):
        while not condition():
            await asyncio.sleep(0.001)


def wait_until(
    condition: Callable[[], bool],
    timeout_s: float = PROCESS_TIMEOUT_S,
    why: str = "it does not come true",
) -> float:
    """The same for tests of processes, without an event loop: after how many seconds it held."""
    begun = time.monotonic()
    while not condition():
        assert time.monotonic() - begun < timeout_s, f"{why} within {timeout_s:g} s"
        time.sleep(0.05)
    return time.monotonic() - begun
