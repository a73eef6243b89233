"""What a client needs of its container in order to look up names, to connect and to ping.

A stub has the emulated sockets below. A real container has the kernel's (node/edge/netns/client_sockets.py).
"""

from collections.abc import Callable
from contextlib import closing
from typing import Protocol

from ..interfaces import ProgramConnection
from . import streams
from .echo import EchoReply
from .namespace import EmulatedNetworkNamespace
from .sockets import BOTH, PingSocket, Socket, TextAddress, UdpSocket
from .stack import IpStack

PING_PAYLOAD = bytes(56)
"""As long as that of the program ping."""


class NoSocket(Exception):
    """A socket or a file of the container could not be opened. That says nothing about the network."""


class DatagramSocket(Protocol):
    """A UDP socket that is not connected."""

    def send(self, data: bytes, to: TextAddress, /) -> object:
        """Send a datagram. Raises OSError."""

    async def receive(self) -> tuple[bytes, TextAddress]:
        """Wait for a datagram, and return it with its sender. Raises OSError."""

    def close(self) -> None:
        """Close the socket."""


class ClientConnection(ProgramConnection, Protocol):
    """A TCP connection of a client."""

    @property
    def is_readable(self) -> bool:
        """Whether data, the end of the stream or an error has arrived."""


class ClientSockets(Protocol):
    """Opens sockets in a container, and reads its files in /etc. Each method may raise NoSocket."""

    @property
    def stack(self) -> IpStack:
        """The container's interfaces and routes."""

    def read_file(self, path: str) -> str:
        """Return the text of /etc/hosts or /etc/resolv.conf."""

    async def prepare(self) -> None:
        """Do in advance what would delay the first request."""

    async def open_udp(self, *, has_ipv6: bool) -> DatagramSocket:
        """Open a UDP socket for IPv4, and with ``has_ipv6`` for both versions. Raises OSError."""

    async def connect(self, address: str, port: int) -> ClientConnection:
        """Open a TCP connection. Raises OSError."""

    async def ping(self, address: str) -> None:
        """Send an echo request, and wait for its reply. Raises OSError if it cannot be sent."""

    def close(self) -> None:
        """Release what was prepared."""


class EmulatedClientSockets:
    """Implements ClientSockets with the emulated network stack."""

    def __init__(
        self, namespace: EmulatedNetworkNamespace, owned: dict[Socket, None], read_file: Callable[[str], str]
    ) -> None:
        self._namespace, self._owned, self._read_file = namespace, owned, read_file

    @property
    def stack(self) -> IpStack:
        return self._namespace.stack

    def read_file(self, path: str) -> str:
        return self._read_file(path)

    async def prepare(self) -> None:
        """Do nothing: an emulated socket opens at once."""

    async def open_udp(self, *, has_ipv6: bool) -> DatagramSocket:
        opened = UdpSocket(self._namespace, self._owned, None)
        try:
            opened.bind(BOTH, 0)
        except OSError:
            opened.close()
            raise
        return opened

    async def connect(self, address: str, port: int) -> ClientConnection:
        return await streams.connect(self._namespace, self._owned, (address, port), "", 0)

    async def ping(self, address: str) -> None:
        with closing(PingSocket(self._namespace, self._owned)) as opened:
            opened.send(address, 0, PING_PAYLOAD)
            while not isinstance(await opened.receive(), EchoReply):
                pass

    def close(self) -> None:
        """Do nothing: nothing was prepared."""
