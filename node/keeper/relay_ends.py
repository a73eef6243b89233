"""The ports of the relay (relay.py), and the two sockets of each of its connections."""

import contextlib
import os
import select
import socket
import struct
from dataclasses import dataclass, field

from .machine_loopback import RELAY_MARK
from .netns_switch import CURRENT
from .relay_tap import TappedConnection

_RESET_ON_CLOSE = struct.pack("ii", 1, 0)
_LAN_SEGMENT_BYTES = 1460

Pipe = tuple[int, int]


@dataclass(eq=False, slots=True)
class RelayedPort:
    """A port of the real machine, and the address on the LAN to which it leads."""

    target: tuple[str, int]
    hides_resets: bool
    is_on_loopback: bool = False
    """Whether its server is a real program with `--network host`, which the relay reaches at 127.0.0.1."""
    listeners: list[socket.socket] = field(default_factory=list)
    servers: dict[End, None] = field(default_factory=dict)
    """The LAN's end of each connection, the oldest first."""


class End:
    """One of the two sockets of a relayed connection, with the data that was read from it."""

    __slots__ = (
        "events",
        "fd",
        "has_ended",
        "is_bulk",
        "is_connected",
        "is_passed_on",
        "peer",
        "pipe",
        "piped",
        "port",
        "socket",
        "tapped",
        "unsent",
    )

    def __init__(self, opened: socket.socket, port: RelayedPort, *, is_connected: bool) -> None:
        self.socket, self.fd, self.port = opened, opened.fileno(), port
        self.is_connected = is_connected
        self.peer = self
        self.events = select.EPOLLIN
        self.is_bulk = self.has_ended = False
        self.is_passed_on = False
        """Whether the peer has been shut down for writing, because this end has ended."""
        self.unsent = b""
        self.pipe: Pipe | None = None
        self.piped = 0
        """The bytes that wait in ``pipe``."""
        self.tapped: TappedConnection | None = None
        """Records both ends, while calls are followed."""


class HostLoopbackSockets:
    """Opens sockets in the network namespace of `--network host`, whose descriptor it owns."""

    def __init__(self, namespace: int) -> None:
        self._namespace, self._home = namespace, os.open(CURRENT, os.O_RDONLY)

    def open_socket(self) -> socket.socket:
        """Return a TCP socket for the rules of machine_loopback.py. Raises OSError."""
        os.setns(self._namespace, os.CLONE_NEWNET)
        try:
            opened = open_socket()
        finally:
            os.setns(self._home, os.CLONE_NEWNET)
        opened.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, RELAY_MARK)
        # A fault can move the connection to the LAN, where it must have the segments of any other.
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, _LAN_SEGMENT_BYTES)
        return opened

    def close(self) -> None:
        """Let go of the namespace."""
        os.close(self._namespace)
        os.close(self._home)


def open_socket() -> socket.socket:
    """Return a TCP socket that never blocks. Raises OSError."""
    return socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)


def has_connected(end: End) -> bool:
    """Return whether an end's handshake is over, and remember it."""
    if not end.is_connected:
        with contextlib.suppress(OSError):
            end.socket.getpeername()
            end.is_connected = True
    return end.is_connected


def reset(opened: socket.socket) -> None:
    """Close a socket with a reset."""
    with contextlib.suppress(OSError):
        opened.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
    opened.close()
