"""Attaches to a stream of a live node, such as that of a `docker exec`, through the node's unix socket."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import cast

from shoal.docker.api import containers, execs
from shoal.docker.api.call import Call
from shoal.docker.api.errors import CommandNotStarted
from shoal.testbed.channel import ExecStreams

START = (
    "POST {} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n"
    "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{{}}"
)


async def start_exec(socket_path: Path, identity: str) -> ExecStreams:
    """Start the exec with the id ``identity``; return a channel to its stdin and output.

    Raises CommandNotStarted.
    """
    return await _attach(socket_path, execs.start(identity).path)


async def open_requests(socket_path: Path, container: str) -> ExecStreams:
    """Return a channel for requests that the node sends from a container. Raises CommandNotStarted."""
    return await _attach(socket_path, f"{containers.path_of(container)}/shoal-requests")


async def follow(socket_path: Path, call: Call[None], on_data: Callable[[], None]) -> None:
    """Send a call whose response is a stream, and report each piece of it until it ends. Raises OSError."""
    reader, writer = await asyncio.open_unix_connection(socket_path)
    try:
        writer.write(
            f"{call.method} {call.path} HTTP/1.1\r\nHost: docker\r\nConnection: close\r\n\r\n".encode()
        )
        while await reader.read(1 << 16):
            on_data()
    finally:
        writer.close()


async def _attach(socket_path: Path, path: str) -> ExecStreams:
    try:
        transport, stream = await asyncio.get_running_loop().create_unix_connection(
            _ExecStreamProtocol, str(socket_path)
        )
    except OSError as error:
        raise CommandNotStarted(f"its host does not answer: {error}") from None
    try:
        transport.write(START.format(path).encode())
        await stream.has_answered.wait()
        if (status := stream.head.partition(b"\r\n")[0]).split()[1:2] != [b"101"]:
            raise CommandNotStarted(
                f"its host has not started it: {status.decode(errors='replace') or 'no answer'}"
            )
    except BaseException:
        transport.abort()
        raise
    return stream.channel


class _ExecStreamProtocol(asyncio.Protocol):
    def __init__(self) -> None:
        self.head, self.has_answered = b"", asyncio.Event()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        self.channel = ExecStreams(self._write_data_or_eof, self._transport.abort)

    def _write_data_or_eof(self, data: bytes) -> None:
        try:
            if self._transport.is_closing():
                return
            if data:
                self._transport.write(data)
            else:
                self._transport.write_eof()
        except OSError:
            self._transport.abort()

    def data_received(self, data: bytes) -> None:
        if not self.has_answered.is_set():
            self.head, is_whole, data = (self.head + data).partition(b"\r\n\r\n")
            if is_whole:
                self.has_answered.set()
        self.channel.demultiplex_output(data)

    def connection_lost(self, exc: Exception | None) -> None:
        self.has_answered.set()
        self.channel.mark_ended()
