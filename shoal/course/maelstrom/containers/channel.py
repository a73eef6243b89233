"""Connects Shoal to the sidecar (carrier.py) in a container, by a Unix socket that faults do not affect."""

import asyncio
import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from shoal.course.maelstrom.containers import carrier
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.system.machine import timeouts

CONTENT_BYTES_MAX = 2 << 20
"""The largest payload of one report from a carrier."""


class SidecarControlSocket:
    """Shoal's end of the Unix socket to the sidecar (carrier.py) that relays a container's messages.

    Each start of a container needs a new instance. ``on_report`` is called with the kind and payload of each
    report from the sidecar, and with ENDED and an empty payload if the connection breaks.
    """

    def __init__(self, folder: Path, on_report: Callable[[bytes, bytes], None]) -> None:
        """Set up the connection to a container's sidecar, without listening yet.

        ``folder`` is mounted into the container. It will hold the socket and the sidecar's script,
        carrier.py.
        """
        self._folder = folder
        self._on_report = on_report
        self._server: asyncio.Server | None = None
        self._writer: asyncio.StreamWriter | None = None
        self._started: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    async def prepare_and_listen(self) -> None:
        """Create the folder, copy carrier.py into it, and listen on the socket."""
        self._folder.mkdir(exist_ok=True)
        shutil.copy(carrier.__file__, self._folder)
        path = self._folder / carrier.JUDGE
        path.unlink(missing_ok=True)
        self._server = await asyncio.start_unix_server(self._read_sidecar_messages, path)

    async def wait_until_started(self, timeout_s: float) -> None:
        """Wait until the program runs and the clients can reach it. Raises StartError, TimeoutError."""
        async with timeouts.timeout(timeout_s):
            await self._started

    def write(self, line: bytes) -> None:
        """Pass a message to the container's sidecar, which sends it over the container network."""
        assert self._writer is not None, "the carrier has started"
        self._writer.write(line)

    def close(self) -> None:
        """Close the socket, and stop calling ``on_report``."""
        self._on_report = lambda kind, content: None
        if self._server is not None:
            self._server.close()
        if self._writer is not None:
            self._writer.close()

    async def _read_sidecar_messages(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        if self._writer is not None:  # the carrier connects first; later connections are the program's
            return writer.close()
        self._writer = writer
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                kind, length = carrier.HEADER.unpack(await reader.readexactly(carrier.HEADER.size))
                if length > CONTENT_BYTES_MAX:
                    break
                self._handle_report(kind, await reader.readexactly(length))
        return self._on_report(carrier.ENDED, b"")

    def _handle_report(self, kind: bytes, content: bytes) -> None:
        if self._started.done():
            self._on_report(kind, content)
        elif kind == carrier.STARTED:
            self._started.set_result(None)
        elif kind == carrier.NOT_STARTED:
            reason = content.decode(errors="replace")
            self._started.set_exception(
                StartError(
                    f"{reason}. It sees /usr and /opt of this machine, and the program's folder as /app"
                )
            )
        else:
            self._on_report(kind, content)
