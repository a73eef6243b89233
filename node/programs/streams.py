"""Byte streams of programs: pipes of limited size, and the writers for standard output and error."""

import asyncio
from collections.abc import Callable

from .pausing import yield_to_event_loop

PIPE_BYTES_MAX = 65_536
"""The size of a pipe, as on Linux (pipe(7)); writers wait when it is full."""
TURN_BYTES = 2_048
"""A reader yields to the event loop after this many bytes; each read counts 32 extra bytes."""

DRAINS_BETWEEN_TURNS = 32
"""A writer yields to the event loop after this many calls of drain()."""


class BrokenPipe(Exception):
    """The reader has closed the pipe."""


class Pipe:
    """An in-memory pipe that carries bytes from one writer to one reader, like a Unix pipe."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._ended = False
        self._ended_once = False
        self._abandoned = False
        self._changed: asyncio.Event | None = None
        """Set by the next change; None if no task waits for one."""
        self._since_turn = 0

    def write_nowait(self, data: bytes) -> None:
        """Write bytes to the pipe without blocking, even if it is full.

        To avoid getting too far ahead of the reader, the caller should await drain() afterwards.
        """
        if not self._ended and not self._abandoned:
            self._buffer += data
            self._wake_waiters()

    def close_write_end(self) -> None:
        """Close the writing end."""
        self._ended = True
        self._wake_waiters()

    def signal_eof_once(self) -> None:
        """Make a single read return EOF while the pipe stays open, as ^D does on a terminal."""
        self._ended_once = True
        self._wake_waiters()

    def close_read_end(self) -> None:
        """Close the reading end."""
        self._abandoned = True
        self._buffer.clear()
        self._wake_waiters()

    async def drain(self) -> None:
        """Wait until there is room. Raises BrokenPipe if the reader has closed the pipe."""
        while len(self._buffer) >= PIPE_BYTES_MAX and not self._abandoned:
            await self._wait_for_change()
        if self._abandoned:
            raise BrokenPipe

    async def read(self, count: int = PIPE_BYTES_MAX) -> bytes:
        """Read at least one byte and at most ``count``; b"" at EOF."""
        while not self._buffer and not self._at_end:
            await self._wait_for_change()
        if not self._buffer:
            self._ended_once = False
        data = bytes(self._buffer[:count])
        del self._buffer[:count]
        self._wake_waiters()
        self._since_turn += len(data) + 32
        if self._since_turn > TURN_BYTES:
            self._since_turn = 0
            await yield_to_event_loop()
        return data

    async def read_line(self) -> bytes:
        """Read one line, including its newline. The last line may lack a newline; at EOF, return b""."""
        while (index := self._buffer.find(b"\n")) < 0 and not self._at_end:
            if len(self._buffer) >= PIPE_BYTES_MAX:
                return await self.read(PIPE_BYTES_MAX)
            await self._wait_for_change()
        return await self.read(index + 1) if index >= 0 else await self.read()

    @property
    def _at_end(self) -> bool:
        return self._ended or self._ended_once

    def _wake_waiters(self) -> None:
        if self._changed is not None:
            self._changed.set()
            self._changed = None

    async def _wait_for_change(self) -> None:
        if self._changed is None:
            self._changed = asyncio.Event()
        await self._changed.wait()


class ProgramOutputStream:
    """A program's output stream: passes what it writes to a console, a pipe, a file or /dev/null."""

    def __init__(self, take: Callable[[bytes], None], drain: Callable[[], object] | None = None) -> None:
        self._take = take
        self._drain = drain
        self._drains = 0

    def write(self, data: bytes | str) -> None:
        """Write without blocking; text is encoded as UTF-8."""
        self._take(data.encode() if isinstance(data, str) else data)

    async def drain(self) -> None:
        """Wait until the pipe or console behind this stream can take more output. Raises BrokenPipe."""
        self._drains += 1
        if self._drains % DRAINS_BETWEEN_TURNS == 0:
            await yield_to_event_loop()
        if self._drain is not None:
            waiting = self._drain()
            if asyncio.iscoroutine(waiting):
                await waiting
