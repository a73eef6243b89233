"""Relays TCP connections from the container's address to sockets that only the container reaches.

    client --TCP--> relay_port   --> the same port at 127.0.0.1
    client --TLS--> relay_engine --> the unix socket of a node's Engine API

Docker publishes only ports at a container's own address, and Shoal listens only on loopback. Both relays pass
a half-close on: `docker run -i` ends its input with one, and then reads the output.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections.abc import Awaitable, Callable
from pathlib import Path

from shoal.cluster.record import ClusterError
from shoal.node.api.http import json_bytes
from shoal.suggestions import DEFAULT_CLUSTER, suggested

CHUNK_BYTES = 64 * 1024
CONNECTIONS_MAX = 256
"""For each port."""
HANDSHAKE_S = 10.0
LINGER_S = 2.0
"""How long a refused client may take to read the reason."""


class _Stream:
    """One connection."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer

    async def read(self) -> bytes:
        """Return the next bytes, or b"" at the end of the input."""
        return await self._reader.read(CHUNK_BYTES)

    async def write(self, data: bytes) -> None:
        self._writer.write(data)
        await self._writer.drain()

    async def write_eof(self) -> None:
        self._writer.write_eof()

    async def linger(self) -> None:
        """Discard input for a while. A close with unread input resets the connection, and loses output."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(LINGER_S):
                while await self.read():
                    pass

    def close(self) -> None:
        self._writer.close()


class _TlsStream:
    """The server's side of TLS on a stream. asyncio's own TLS has no half-close."""

    def __init__(self, raw: _Stream, context: ssl.SSLContext) -> None:
        self._raw = raw
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)

    async def handshake(self) -> None:
        """Raises SSLError for a client that the context refuses. The client gets the alert."""
        while True:
            try:
                return self._tls.do_handshake()
            except ssl.SSLWantReadError:
                pass
            finally:
                await self._flush()
            await self._fill()

    async def read(self) -> bytes:
        """Return the next bytes, or b"" after close_notify. Raises OSError if the client is gone."""
        while True:
            try:
                return self._tls.read(CHUNK_BYTES)
            except ssl.SSLZeroReturnError:
                return b""
            except ssl.SSLWantReadError:
                await self._fill()

    async def write(self, data: bytes) -> None:
        self._tls.write(data)
        await self._flush()

    async def write_eof(self) -> None:
        with contextlib.suppress(ssl.SSLError):  # it has sent close_notify, and waits for the client's
            self._tls.unwrap()
        await self._flush()
        await self._raw.write_eof()

    async def _fill(self) -> None:
        if not (data := await self._raw.read()):
            raise ConnectionResetError("the client is gone")
        self._incoming.write(data)

    async def _flush(self) -> None:
        if self._outgoing.pending:
            await self._raw.write(self._outgoing.read())


async def relay_port(address: str, port: int) -> asyncio.Server:
    """Relay a port of this address to the same port of 127.0.0.1. Raises OSError."""

    async def serve(client: _Stream) -> None:
        with contextlib.closing(_Stream(*await asyncio.open_connection("127.0.0.1", port))) as server:
            async with asyncio.TaskGroup() as group:
                group.create_task(_copy(client, server))
                group.create_task(_copy(server, client))

    return await _listen(address, port, serve)


async def relay_engine(
    address: str, port: int, context: ssl.SSLContext, find_socket: Callable[[], Path]
) -> asyncio.Server:
    """Relay the clients that ``context`` accepts to an Engine API. Raises OSError.

    ``find_socket`` is called for each connection, because clusters come and go. If it raises ClusterError,
    the client gets the message.
    """

    async def serve(raw: _Stream) -> None:
        client = _TlsStream(raw, context)
        try:
            async with asyncio.timeout(HANDSHAKE_S):
                await client.handshake()
            engine = await _connect(find_socket())
        except ssl.SSLError:
            pass  # the alert has told the client why
        except ClusterError as error:
            async with asyncio.timeout(HANDSHAKE_S):
                await client.read()  # Go's client complains of a response that comes before its request
            await client.write(_unavailable(str(error)))
            await client.write_eof()
        else:
            with contextlib.closing(engine):
                await _talk(raw, client, engine)
        await raw.linger()

    return await _listen(address, port, serve)


async def _connect(path: Path) -> _Stream:
    """Connect to an Engine API. Raises ClusterError."""
    try:
        return _Stream(*await asyncio.open_unix_connection(path))
    except OSError as error:
        status = suggested("status", DEFAULT_CLUSTER)
        raise ClusterError(f'{path.parent.name} does not answer ({error.strerror}): see "{status}"') from None


async def _talk(raw: _Stream, client: _TlsStream, engine: _Stream) -> None:
    """Copy both ways, until the engine has ended its output or the client is gone."""

    async def upload() -> None:
        with contextlib.suppress(BrokenPipeError):  # the engine reads no more, but its answer still counts
            await _copy(client, engine)
        while await raw.read():
            pass
        raise ConnectionResetError("the client is gone")

    async with asyncio.TaskGroup() as group:
        uploading = group.create_task(upload())
        await _copy(engine, client)
        uploading.cancel()


async def _copy(source: _Stream | _TlsStream, target: _Stream | _TlsStream) -> None:
    while data := await source.read():
        await target.write(data)
    await target.write_eof()


def _unavailable(message: str) -> bytes:
    """Return an error response of the Engine API."""
    body = json_bytes({"message": message})
    head = (
        "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
        f"Connection: close\r\nContent-Length: {len(body)}\r\n\r\n"
    )
    return head.encode() + body


async def _listen(address: str, port: int, serve: Callable[[_Stream], Awaitable[None]]) -> asyncio.Server:
    slots = asyncio.Semaphore(CONNECTIONS_MAX)

    async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(_Stream(reader, writer)) as client:
            if slots.locked():
                return
            try:
                async with slots:
                    await serve(client)
            except* OSError:
                pass  # one side has failed, and the other one sees its connection close

    return await asyncio.start_server(accept, address, port)
