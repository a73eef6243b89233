"""Relays bytes between two connections, emulated or real, with half-close and back pressure."""

import asyncio

from ..interfaces import AbortableConnection, ProgramConnection
from ..tasks import start_task


async def copy(source: ProgramConnection, target: ProgramConnection) -> None:
    """Copy bytes in one direction; at EOF, half-close the target. Raises OSError."""
    while data := await source.read():
        await target.write(data)
    target.finish()


async def relay(first: ProgramConnection, second: ProgramConnection) -> None:
    """Copy bytes in both directions between two streams, until both have reached EOF.

    An OSError in either direction stops the copying, and is raised. The caller must close the streams.
    """
    there = start_task(copy(first, second), "relay", raises=(OSError,))
    back = start_task(copy(second, first), "relay", raises=(OSError,))
    try:
        await asyncio.gather(there, back)
    finally:
        there.cancel()
        back.cancel()


async def relay_and_close(first: AbortableConnection, second: AbortableConnection) -> None:
    """Copy bytes both ways between two streams until EOF, and close them. On an error, reset both."""
    try:
        await relay(first, second)
    except OSError:
        first.abort()
        second.abort()
    finally:
        first.close()
        second.close()
