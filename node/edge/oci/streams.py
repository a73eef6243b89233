"""Connects a real program's standard streams with its console."""

import asyncio
import os
import time
from collections.abc import AsyncIterator, Callable
from typing import Literal

from ...keeper.clocks import kernel_supports_clock_faults
from ...runtime.console import Console

READ_BYTES_MAX = 65_536
PIPE_BYTES_MAX = 1_048_576
"""The most that a pipe can hold (pipe(7), pipe-max-size)."""
FLOOD_CHUNKS, FLOOD_S = 100, 0.1
"""So many chunks within this time are a flood, such as the access log of a server under load."""
PORTION_S = 0.005
"""How often a flood is read. It must be shorter than the tick by which output_journal.py bounds the delay."""
PORTION_BYTES_MAX = 32_768
"""Half of a pipe. A program that writes more between two reads might have to wait for room."""

type _Stop = Literal["end", "slow reader", "flood"]


class _FloodDetector:
    """Notices when a program writes very often, but so little that a portion fits into its pipe."""

    def __init__(self) -> None:
        self._since, self._chunks, self._bytes = time.monotonic(), 0, 0

    def count_chunk(self, size: int) -> bool:
        """Count a chunk that was read, and return whether it completes a flood."""
        self._chunks += 1
        self._bytes += size
        if self._chunks < FLOOD_CHUNKS:
            return False
        now = time.monotonic()
        took_s, total = now - self._since, self._bytes
        self._since, self._chunks, self._bytes = now, 0, 0
        return took_s < FLOOD_S and total * PORTION_S < PORTION_BYTES_MAX * took_s


async def copy_output(opened: int, stream: Literal[1, 2], console: Console) -> None:
    """Copy a program's output from the descriptor ``opened`` to its console, until EOF.

    Copying pauses while an attached client reads too slowly, which eventually blocks the program's writes.
    """
    try:
        while (stop := await _copy_each_chunk(opened, stream, console)) != "end":
            if stop == "flood":
                await _copy_in_portions(opened, stream, console)
            await console.wait_for_slow_readers()
    except asyncio.CancelledError:
        drain_pipe(opened, stream, console)
        raise
    finally:
        console.pipes.pop(opened, None)
        os.close(opened)


async def _copy_each_chunk(opened: int, stream: Literal[1, 2], console: Console) -> _Stop:
    """Copy output as soon as it is written. Return why that cannot go on.

    The descriptor stays registered with the loop, which saves two system calls for each chunk.
    """
    loop = asyncio.get_running_loop()
    stop: asyncio.Future[_Stop] = loop.create_future()
    flood = _FloodDetector()

    def copy_chunk() -> None:
        if stop.done():
            return
        try:
            if (size := _copy_output_chunk(opened, stream, console)) == 0:
                stop.set_result("end")
            elif console.has_slow_readers:
                stop.set_result("slow reader")
            elif size and flood.count_chunk(size) and _may_wait(opened, console):
                stop.set_result("flood")
        except Exception as error:  # noqa: BLE001 - the waiting task raises it
            stop.set_exception(error)

    loop.add_reader(opened, copy_chunk)
    try:
        return await stop
    finally:
        loop.remove_reader(opened)


def _may_wait(opened: int, console: Console) -> bool:
    """Return whether output may stay unread for PORTION_S.

    A client may be waiting for it, a terminal holds little, and the guest kernel times each line exactly.
    """
    return not (console.has_readers or os.isatty(opened) or kernel_supports_clock_faults())


async def _copy_in_portions(opened: int, stream: Literal[1, 2], console: Console) -> None:
    """Copy a flood of small writes at intervals, while it lasts. A wake-up for each costs too much."""
    while not console.has_readers:
        await asyncio.sleep(PORTION_S)
        size = _copy_output_chunk(opened, stream, console)
        if not size or size > PORTION_BYTES_MAX:
            return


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
