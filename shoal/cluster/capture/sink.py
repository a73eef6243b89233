"""Writes a capture to a file, or to a pipe whose reader may be slow or exit."""

import asyncio
import os
import stat

TIMEOUT_S = 2.0
"""At the end of the capture, wait this long for a slow reader."""


class CaptureOutputWriter:
    """Writes a packet capture to a file or pipe without blocking the event loop.

    ``written`` is the number of bytes written so far. If ``replaces`` is true, a regular file is truncated
    before the first write. Writing to a pipe raises BrokenPipeError if the reader has closed it, or if the
    reader stalls while the capture is shutting down.
    """

    def __init__(self, descriptor: int, *, replaces: bool = False) -> None:
        self.written = 0
        self.ending = asyncio.Event()
        """Set it to end the capture."""
        self._descriptor = descriptor
        self._replaces = replaces and stat.S_ISREG(os.fstat(descriptor).st_mode)
        self._was_blocking = os.get_blocking(descriptor)
        os.set_blocking(descriptor, False)

    async def write(self, data: bytes) -> None:
        """Write all data, as fast as the reader takes it."""
        if self._replaces:
            os.ftruncate(self._descriptor, 0)
            self._replaces = False
        rest = memoryview(data)
        while rest:
            try:
                count = os.write(self._descriptor, rest)
            except BlockingIOError:
                await self._wait_until_writable()
            else:
                self.written += count
                rest = rest[count:]

    def close(self) -> None:
        """Restore the descriptor's blocking mode. The caller still has to close it."""
        os.set_blocking(self._descriptor, self._was_blocking)

    async def _wait_until_writable(self) -> None:
        """Wait until the descriptor is writable."""
        loop = asyncio.get_running_loop()
        ready = asyncio.Event()
        loop.add_writer(self._descriptor, ready.set)
        waits = [
            asyncio.ensure_future(ready.wait()),
            asyncio.ensure_future(self._wait_for_shutdown_grace_period()),
        ]
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        finally:
            loop.remove_writer(self._descriptor)
            for wait in waits:
                wait.cancel()
        if not ready.is_set():
            raise BrokenPipeError("the reader is too slow")

    async def _wait_for_shutdown_grace_period(self) -> None:
        await self.ending.wait()
        await asyncio.sleep(TIMEOUT_S)
