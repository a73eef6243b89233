"""The sockets of a container's name server: it serves 127.0.0.11, and asks other servers from there.

As with the engine, port 53 stays free for the container: its packets to 127.0.0.11:53 are redirected.
"""

from __future__ import annotations

from typing import Protocol

from .namespace import Namespace
from .sockets import Answer, Socket, TextAddress, UdpServer, UdpSocket
from .streams import TcpListener, connect

ADDRESS = "127.0.0.11"
PORT = 53
BACKLOG = 128


class ByteStream(Protocol):
    """A connection that carries bytes."""

    async def read(self, bytes_max: int) -> bytes:
        """Wait for data and return it; empty at the end. Raises OSError."""

    async def write(self, data: bytes) -> None:
        """Send data. Raises OSError."""

    def close(self) -> None:
        """Close it; what was written still arrives."""

    def abort(self) -> None:
        """Reset it."""


class NameSockets(Protocol):
    """See the module."""

    def serve(self, answer: Answer) -> None:
        """Answer each query that comes as a datagram, at once or later by ``send``."""

    def send(self, data: bytes, client: TextAddress) -> None:
        """Send a late answer."""

    async def accept(self) -> ByteStream:
        """Wait for a client that asks over TCP. Raises OSError when the sandbox is closed."""

    async def ask(self, server: str, query: bytes) -> bytes:
        """Ask another server by a datagram, and wait for its answer. Raises OSError."""

    async def connect(self, server: str) -> ByteStream:
        """Connect to another server. Raises OSError."""


class SimulatedNameSockets:
    """These sockets on a simulated stack. See NameSockets."""

    def __init__(self, namespace: Namespace, owned: dict[Socket, None]) -> None:
        self._namespace = namespace
        self._owned = owned

    def serve(self, answer: Answer) -> None:
        """See NameSockets. Raises OSError EADDRINUSE, EMFILE."""
        at = ADDRESS, PORT
        self._datagrams = UdpServer(self._namespace, self._owned, at, answer, is_hidden=True)
        self._listener = TcpListener(self._namespace, self._owned, at, BACKLOG, is_hidden=True)

    def send(self, data: bytes, client: TextAddress) -> None:
        """See NameSockets."""
        self._datagrams.send(data, client)

    async def accept(self) -> ByteStream:
        """See NameSockets."""
        return await self._listener.accept()

    async def ask(self, server: str, query: bytes) -> bytes:
        """See NameSockets."""
        socket = UdpSocket(self._namespace, self._owned, None)
        try:
            socket.connect(server, PORT)
            socket.send(query)
            while True:
                data, _ = await socket.receive()
                if data[:2] == query[:2]:
                    return data
        finally:
            socket.close()

    async def connect(self, server: str) -> ByteStream:
        """See NameSockets."""
        return await connect(self._namespace, self._owned, (server, PORT), "")
