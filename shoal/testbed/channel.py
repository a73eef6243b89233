"""Gives access to the stdin, stdout and stderr of a long-running command, as `docker exec -i` does."""

import asyncio
from collections.abc import Callable

from shoal.node.api.frames import pop_complete_frames
from shoal.node.model.output import STDOUT

STDOUT_MAX = 1 << 26
"""The channel is closed when more than this many bytes of stdout are unread."""
STDERR_MAX = 4096
"""How many bytes at the end of stderr are kept."""


class ExecStreams:
    """The stdin, stdout and stderr of a command that is running in a container.

    Output is buffered until it is read. Call ``send(data)`` to write to stdin, and ``send(b"")`` to close it.
    """

    def __init__(self, send: Callable[[bytes], None], hang_up: Callable[[], object]) -> None:
        self.send, self.hang_up = send, hang_up
        self.stdout, self.stderr = bytearray(), bytearray()
        self.has_ended = self._is_late = False
        self._frames = bytearray()
        self._waiting: asyncio.Future[None] | None = None

    def demultiplex_output(self, data: bytes) -> None:
        """Split the next bytes of Docker's multiplexed output stream into the stdout and stderr buffers."""
        self._frames += data
        for stream, piece in pop_complete_frames(self._frames):
            if stream == STDOUT:
                self.stdout.extend(piece)
            else:
                self.stderr.extend(piece)
        del self.stderr[:-STDERR_MAX]
        if len(self.stdout) > STDOUT_MAX:
            self.hang_up()
        self._wake_reader()

    def mark_ended(self) -> None:
        """Record that the command has exited or its connection has closed, and wake a waiting reader."""
        self.has_ended = True
        self._wake_reader()

    def _on_read_timeout(self) -> None:
        self._is_late = True
        self._wake_reader()

    def _wake_reader(self) -> None:
        if self._waiting is not None and not self._waiting.done():
            self._waiting.set_result(None)

    async def read_until(self, end: bytes, timeout_s: float) -> bytes | None:
        """Consume and return stdout up to and including ``end``. Return None if it does not come in time."""
        searched, timer, self._is_late = 0, None, False
        try:
            while (place := self.stdout.find(end, searched)) < 0:
                if self.has_ended or self._is_late:
                    return None
                loop = asyncio.get_running_loop()
                timer = timer or loop.call_later(timeout_s, self._on_read_timeout)
                searched, self._waiting = max(0, len(self.stdout) - len(end)), loop.create_future()
                await self._waiting
        finally:
            if timer is not None:
                timer.cancel()
        taken = bytes(self.stdout[: place + len(end)])
        del self.stdout[: place + len(end)]
        return taken
