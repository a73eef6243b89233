"""Lets a cleanup run to its end, whatever signal comes."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from typing import TypeVar

from shoal.cluster.processes import ignore_interrupts

Outcome = TypeVar("Outcome")


async def uninterrupted(cleanup: Coroutine[None, None, Outcome]) -> Outcome:
    """Await a cleanup, and discard each Ctrl-C and cancellation that comes meanwhile."""
    with ignore_interrupts():
        task = asyncio.create_task(cleanup)
        while not task.done():
            with suppress(asyncio.CancelledError):  # from a signal that was already pending
                await asyncio.shield(task)
        return task.result()
