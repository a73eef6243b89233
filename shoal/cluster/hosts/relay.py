"""Relays connections to a host's Engine API, into TLS and out of it.

Half-closes are relayed too: `docker run -i` half-closes to signal EOF on stdin, and then reads the output.
Inside TLS, close_notify is a half-close, and a TCP FIN says that the client is gone.
"""

import asyncio
import contextlib
import select
import socket
import ssl
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

from shoal.cluster.hosts import protocol
from shoal.cluster.record import ClusterError, NodeEntry, operator_certificates
from shoal.docker.api.client import NOT_RELAYED
from shoal.node.api.http import json_bytes
from shoal.node.edge.tls.transport import TlsTransport
from shoal.node.stack.relay import copy
from shoal.system.advice.suggestions import suggested_command
from shoal.system.machine import timeouts

CHUNK_BYTES = 64 * 1024
CONNECTIONS_MAX = 512
"""The limit on concurrent connections, per port."""
HANDSHAKE_S = 10.0
HANG_UP_POLL_S = 0.5
KEEPALIVE_S = 10
"""The pause before and between TCP keep-alive probes. Linux gives up after nine."""


class Stream:
    """One side of a relayed connection: an asyncio reader and writer."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer

    async def read(self) -> bytes:
        """Return the next bytes, or b"" at EOF."""
        return await self.reader.read(CHUNK_BYTES)

    async def write(self, data: bytes) -> None:
        """Send bytes, and wait while the buffer is full."""
        self.writer.write(data)
        await self.writer.drain()

    def finish(self) -> None:
        """Half-close the connection."""
        self.writer.write_eof()

    async def wait_closed(self) -> None:
        """Discard input until the connection is lost."""
        while await self.read():
            pass
        # After EOF, asyncio watches the socket no more.
        while not self.writer.is_closing():
            hang_up = select.poll()
            hang_up.register(self.writer.get_extra_info("socket"), select.POLLHUP)
            if hang_up.poll(0):
                return
            await asyncio.sleep(HANG_UP_POLL_S)

    def detect_dead_peer(self) -> None:
        """Make a TCP connection end if the other machine vanishes."""
        connected = self.writer.get_extra_info("socket")
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_S)
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_S)

    def close(self) -> None:
        """Close the connection."""
        self.writer.close()


Serve = Callable[[Stream], Awaitable[None]]


async def handle_connection(serve: Serve, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Serve a new connection of an asyncio server, and close it."""
    # If one side fails, the other one sees its connection close.
    with contextlib.closing(Stream(reader, writer)) as client, contextlib.suppress(OSError):
        await serve(client)


def tls_protocol_factory(context: ssl.SSLContext, serve: Serve) -> Callable[[], asyncio.Protocol]:
    """Return the protocol factory of a TLS server with at most CONNECTIONS_MAX connections."""
    connections: set[TlsTransport] = set()

    class Connection(TlsTransport):
        """A TLS connection that counts against the limit, and closes when the client sends a TCP FIN."""

        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            super().connection_made(transport)
            transport.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connections.add(self)
            if len(connections) > CONNECTIONS_MAX:
                self.abort()

        def eof_received(self) -> bool:
            return False

        def connection_lost(self, exc: Exception | None) -> None:
            connections.discard(self)
            super().connection_lost(exc)

    def accept() -> asyncio.Protocol:
        return asyncio.StreamReaderProtocol(asyncio.StreamReader(), partial(handle_connection, serve))

    return partial(Connection, context, accept, HANDSHAKE_S)


async def connect_to_operator_port(entry: NodeEntry, *, for_calls: bool) -> Stream:
    """Connect to a host on another machine, and check that it is the right host. Raises OSError."""
    loop = asyncio.get_running_loop()
    context = protocol.client_context(operator_certificates(entry.config), for_calls=for_calls)
    connected: asyncio.Future[Stream] = loop.create_future()

    class Connection(TlsTransport):
        """A TLS connection that reports a failed handshake."""

        def connection_lost(self, exc: Exception | None) -> None:
            super().connection_lost(exc)
            if not connected.done():
                connected.set_exception(
                    self.error or exc or ConnectionResetError("it has closed the connection")
                )

    def on_handshake(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if not connected.done():
            connected.set_result(Stream(reader, writer))

    accept = partial(asyncio.StreamReaderProtocol, asyncio.StreamReader(), on_handshake)
    with contextlib.ExitStack() as on_error:
        on_error.callback(connected.cancel)
        transport, _ = await loop.create_connection(
            partial(Connection, context, accept), *protocol.split_address(entry.operator_address)
        )
        on_error.callback(transport.abort)
        stream = await connected
        protocol.check_node_name(stream.writer.get_extra_info("ssl_object"), entry.config.name)
        stream.detect_dead_peer()
        on_error.pop_all()
    return stream


async def connect_to_engine(path: Path, node: str) -> Stream:
    """Connect to the Engine API of a node of this machine. Raises ClusterError."""
    try:
        return Stream(*await asyncio.open_unix_connection(path))
    except OSError as error:
        raise ClusterError(
            f'{node} does not answer ({error.strerror}): see "{suggested_command("status")}"'
        ) from None


async def relay_engine_api(client: Stream, connect: Callable[[], Awaitable[Stream]]) -> None:
    """Copy data between a client and an Engine API, until the API sends EOF or the client disconnects.

    If ``connect`` raises ClusterError, the client gets its message in an HTTP 503 response.
    """
    try:
        engine = await connect()
    except ClusterError as error:
        await refuse(client, str(error), "503 Service Unavailable")
        return

    async def upload() -> None:
        with contextlib.suppress(BrokenPipeError):  # the engine stopped reading; still relay its response
            await copy(client, engine)
        await client.wait_closed()
        raise ConnectionResetError("the client is gone")

    with contextlib.closing(engine):
        async with asyncio.TaskGroup() as group:
            uploading = group.create_task(upload())
            await copy(engine, client)
            uploading.cancel()


async def refuse(client: Stream, message: str, status: str) -> None:
    """Answer a client's request with an error in the Engine API's format."""
    body = json_bytes({"message": message})
    head = (
        f"HTTP/1.1 {status}\r\nContent-Type: application/json\r\n{NOT_RELAYED}: 1\r\n"
        f"Connection: close\r\nContent-Length: {len(body)}\r\n\r\n"
    )
    async with timeouts.timeout(HANDSHAKE_S):
        await client.read()  # Go's client rejects a response that comes before its request
    await client.write(head.encode() + body)
