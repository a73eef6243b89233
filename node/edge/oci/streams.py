"""Connects a real program's standard streams with its console."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from typing import Literal

from ...runtime.console import Console

READ_BYTES_MAX = 65_536
PIPE_BYTES_MAX = 1_048_576
"""The most that a pipe can hold (pipe(7), pipe-max-size)."""


async def copy_output(opened: int, stream: Literal[1, 2], console: Console) -> None:
    """Copy a program's output from the descriptor ``opened`` to its console, until EOF.

    Copying pauses while an attached client reads too slowly, which eventually blocks the program's writes.
    """
    try:
        while await _copy_while_readers_keep_up(opened, stream, console):
            await console.wait_for_slow_readers()
    except asyncio.CancelledError:
        drain_pipe(opened, stream, console)
        raise
    finally:
        console.pipes.pop(opened, None)
        os.close(opened)


async def _copy_while_readers_keep_up(opened: int, stream: Literal[1, 2], console: Console) -> bool:
    """Return True when a client lags, and False at EOF.

    The descriptor stays registered with the loop, which saves two system calls for each chunk.
    """
    loop = asyncio.get_running_loop()
    has_more: asyncio.Future[bool] = loop.create_future()

    def copy_chunk() -> None:
        if has_more.done():
            return
        try:
            if _copy_output_chunk(opened, stream, console) == 0:
                has_more.set_result(False)
            elif console.has_slow_readers:
                has_more.set_result(True)
        except Exception as error:  # noqa: BLE001 - the waiting task raises it
            has_more.set_exception(error)

    loop.add_reader(opened, copy_chunk)
    try:
        return await has_more
    finally:
        loop.remove_reader(opened)


def drain_pipe(opened: int, stream: Literal[1, 2], console: Console) -> None:
    """Copy any unread output from a program's pipe to its console, even if attached clients are lagging."""
    left = PIPE_BYTES_MAX  # a program that still runs could write without end
    while left > 0 and (size := _copy_output_chunk(opened, stream, console)):
        left -= size


def _copy_output_chunk(opened: int, stream: Literal[1, 2], console: Console) -> int | None:
    """Copy one chunk of a program's output from the file descriptor ``opened`` to its console.

    Returns the number of bytes copied, 0 at EOF, or None if no data is available yet.
    """
    try:
        data = os.read(opened, READ_BYTES_MAX)
    except BlockingIOError:
        return None
    except OSError:
        return 0  # the last program has closed the terminal
    if data:
        console.write(stream, data)
    return len(data)


async def read_pipe_chunks(opened: int) -> AsyncIterator[bytes]:
    """Yield chunks from a non-blocking pipe until EOF."""
    loop = asyncio.get_running_loop()
    while True:
        await _wait_until_ready(opened, loop.add_reader, loop.remove_reader)
        try:
            data = os.read(opened, READ_BYTES_MAX)
        except BlockingIOError:
            continue
        if not data:
            return
        yield data


async def write_input(opened: int, data: bytes) -> None:
    """Write all data to a non-blocking pipe or pty, waiting while it is full. Raises OSError if closed."""
    loop = asyncio.get_running_loop()
    while data:
        try:
            data = data[os.write(opened, data) :]
        except BlockingIOError:
            await _wait_until_ready(opened, loop.add_writer, loop.remove_writer)


async def _wait_until_ready(
    opened: int, add: Callable[[int, Callable[[], None]], None], remove: Callable[[int], bool]
) -> None:
    future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    add(opened, lambda: future.done() or future.set_result(None))  # type: ignore[arg-type, func-returns-value]
    try:
        await future
    finally:
        remove(opened)
