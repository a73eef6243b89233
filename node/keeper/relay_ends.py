"""The ports of the relay (relay.py), and the two sockets of each of its connections."""

import contextlib
import select
import socket
import struct
from dataclasses import dataclass, field

from .relay_tap import TappedConnection

_RESET_ON_CLOSE = struct.pack("ii", 1, 0)

Pipe = tuple[int, int]


@dataclass(eq=False, slots=True)
class RelayedPort:
    """A port of the real machine, and the address on the LAN to which it leads."""

    target: tuple[str, int]
    hides_resets: bool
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
