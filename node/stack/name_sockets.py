"""The sockets with which a container's embedded DNS server listens and queries upstream servers.

The server receives the packets sent to 127.0.0.11:53 without occupying the port. So, as in Docker, programs
in the container can still bind port 53.
"""

from typing import Protocol

from .namespace import EmulatedNetworkNamespace
from .sockets import Answer, Socket, TextAddress, UdpServer, UdpSocket
from .streams import TcpListener, connect

ADDRESS = "127.0.0.11"
PORT = 53
BACKLOG = 128


class ByteStream(Protocol):
    """A connection that carries bytes."""

    async def read(self, bytes_max: int) -> bytes:
        """Wait for data and return it; empty at EOF. Raises OSError."""

    async def write(self, data: bytes) -> None:
        """Send data. Raises OSError."""

    def close(self) -> None:
        """Close the connection gracefully; written data is still delivered."""

    def abort(self) -> None:
        """Reset the connection."""


class DnsServerSockets(Protocol):
    """The UDP and TCP sockets that the embedded DNS server uses inside a container's network namespace."""

    def set_query_handler(self, answer: Answer) -> None:
        """Start serving DNS, and call ``answer`` for each UDP query.

        The callback returns the response, or None if it will send a response later or not at all.
        """

    def send_udp_response(self, data: bytes, client: TextAddress) -> None:
        """Send a deferred response to a UDP client."""

    async def accept_tcp_client(self) -> ByteStream:
        """Accept a TCP client. Raises OSError when the sandbox is closed."""

    async def query_upstream_server(self, server: str, query: bytes) -> bytes:
        """Send a query to an upstream server over UDP, and return its response. Raises OSError."""

    async def connect_to_upstream_server(self, server: str) -> ByteStream:
        """Open a TCP connection to an upstream server. Raises OSError."""


class SimulatedDnsServerSockets:
    """The sockets of a container's embedded DNS server, on an emulated IP stack."""

    def __init__(self, namespace: EmulatedNetworkNamespace, owned: dict[Socket, None]) -> None:
        self._namespace = namespace
        self._owned = owned

    def set_query_handler(self, answer: Answer) -> None:
        """Start listening for DNS on UDP and TCP, and call ``answer`` for each UDP query.

        Raises OSError EADDRINUSE or EMFILE.
        """
        at = ADDRESS, PORT
        self._datagrams = UdpServer(self._namespace, self._owned, at, answer, is_hidden=True)
        self._listener = TcpListener(self._namespace, self._owned, at, BACKLOG, is_hidden=True)

    def send_udp_response(self, data: bytes, client: TextAddress) -> None:
        self._datagrams.send_deferred_response(data, client)

    async def accept_tcp_client(self) -> ByteStream:
        return await self._listener.accept()

    async def query_upstream_server(self, server: str, query: bytes) -> bytes:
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

    async def connect_to_upstream_server(self, server: str) -> ByteStream:
        return await connect(self._namespace, self._owned, (server, PORT), "")
