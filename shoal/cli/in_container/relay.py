"""Forwards outside connections to a Shoal that runs inside a Docker container.

Docker publishes only ports on the container's own IP address, but Shoal listens only on loopback. So plain
TCP connections are forwarded to the same port of 127.0.0.1, and TLS connections for a node's Engine API to
that node's unix socket.

Half-closes are forwarded too: `docker run -i` half-closes to signal EOF on stdin, and then reads the output.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

from shoal.advice.suggestions import DEFAULT_CLUSTER, suggested_command
from shoal.cluster.record import ClusterError
from shoal.node.api.http import json_bytes
from shoal.node.edge.tls.transport import TlsTransport
from shoal.node.stack.relay import copy, relay

CHUNK_BYTES = 64 * 1024
CONNECTIONS_MAX = 256
"""The limit on concurrent connections, per port."""
HANDSHAKE_S = 10.0


class _RelayedSocketStream:
    """One side of a relayed connection: an asyncio reader and writer."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer

    async def read(self) -> bytes:
        """Return the next bytes, or b"" at EOF."""
        return await self._reader.read(CHUNK_BYTES)

    async def write(self, data: bytes) -> None:
        self._writer.write(data)
        await self._writer.drain()

    def finish(self) -> None:
        self._writer.write_eof()

    async def wait_closed(self) -> None:
        """Discard input until the connection is lost."""
        while await self.read():
            pass
        await self._writer.wait_closed()

    def close(self) -> None:
        self._writer.close()


async def start_port_relay(address: str, port: int) -> asyncio.Server:
    """Start a server that forwards TCP connections from ADDRESS:PORT to 127.0.0.1:PORT. Raises OSError."""
    slots = asyncio.Semaphore(CONNECTIONS_MAX)

    async def serve(client: _RelayedSocketStream) -> None:
        if not slots.locked():
            async with slots:
                with contextlib.closing(
                    _RelayedSocketStream(*await asyncio.open_connection("127.0.0.1", port))
                ) as server:
                    await relay(client, server)

    return await asyncio.start_server(partial(_handle_connection, serve), address, port)


async def start_engine_api_relay(
    address: str, port: int, context: ssl.SSLContext, find_socket: Callable[[], Path]
) -> asyncio.Server:
    """Start a TLS server that forwards each connection to the unix socket of a node's Engine API.

    ``find_socket`` returns the socket's path. It is called for each connection, because the cluster may have
    been stopped or replaced. If it raises ClusterError, the client gets an HTTP 503 response with the error's
    message. Raises OSError if the port cannot be opened.
    """
    connections: set[TlsTransport] = set()

    class Connection(TlsTransport):
        """A TLS connection that is aborted before its handshake if the port has too many connections.

        It also closes as soon as the client sends a TCP FIN.
        """

        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            super().connection_made(transport)
            connections.add(self)
            if len(connections) > CONNECTIONS_MAX:
                self.abort()

        def eof_received(self) -> bool:
            return False

        def connection_lost(self, exc: Exception | None) -> None:
            connections.discard(self)
            super().connection_lost(exc)

    async def serve(client: _RelayedSocketStream) -> None:
        try:
            engine = await _connect_to_engine(find_socket())
        except ClusterError as error:
            async with asyncio.timeout(HANDSHAKE_S):
                await client.read()  # Go's client rejects a response that comes before its request
            await client.write(_unavailable_response(str(error)))
        else:
            with contextlib.closing(engine):
                await _relay_both_ways(client, engine)

    def accept() -> asyncio.Protocol:
        return asyncio.StreamReaderProtocol(asyncio.StreamReader(), partial(_handle_connection, serve))

    loop = asyncio.get_running_loop()
    return await loop.create_server(partial(Connection, context, accept, HANDSHAKE_S), address, port)


async def _connect_to_engine(path: Path) -> _RelayedSocketStream:
    """Connect to an Engine API. Raises ClusterError."""
    try:
        return _RelayedSocketStream(*await asyncio.open_unix_connection(path))
    except OSError as error:
        status = suggested_command("status", DEFAULT_CLUSTER)
        raise ClusterError(f'{path.parent.name} does not answer ({error.strerror}): see "{status}"') from None


async def _relay_both_ways(client: _RelayedSocketStream, engine: _RelayedSocketStream) -> None:
    """Copy data between a client and the Engine API, until the API sends EOF or the client disconnects."""

    async def upload() -> None:
        with contextlib.suppress(BrokenPipeError):  # the engine stopped reading; still relay its response
            await copy(client, engine)
        await client.wait_closed()
        raise ConnectionResetError("the client is gone")

    async with asyncio.TaskGroup() as group:
        uploading = group.create_task(upload())
        await copy(engine, client)
        uploading.cancel()


def _unavailable_response(message: str) -> bytes:
    """Build a raw HTTP 503 response that carries ``message`` in the Engine API's JSON error format."""
    body = json_bytes({"message": message})
    head = (
        "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
        f"Connection: close\r\nContent-Length: {len(body)}\r\n\r\n"
    )
    return head.encode() + body


async def _handle_connection(
    serve: Callable[[_RelayedSocketStream], Awaitable[None]],
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
) -> None:
    with contextlib.closing(_RelayedSocketStream(reader, writer)) as client:
        try:
            await serve(client)
        except* OSError:
            pass  # one side has failed, and the other one sees its connection close
