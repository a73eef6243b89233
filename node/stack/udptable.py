"""The UDP ports of one stack, and the datagrams that wait to be read (RFC 768).

Binding follows Linux (net/ipv4/udp.c, inet_connection_sock.c) without SO_REUSEADDR and SO_REUSEPORT; errors
are OSErrors with the errno that a program would see.
"""

import errno
import random
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from .errors import os_error

EPHEMERAL_PORTS = range(32_768, 61_000)
"""Linux's net.ipv4.ip_local_port_range."""
BINDINGS_MAX = 16_384
"""Well above what the docker-proxy of one busy port holds."""
INBOX_MAX_DATAGRAMS = 256
INBOX_MAX_BYTES = 212_992
"""Linux's net.core.rmem_default."""

ANY = bytes(4)
ANY_OF_BOTH = b""
"""The wildcard of a dual-stack socket. Sixteen zeros stand for IPv6 alone, as with IPV6_V6ONLY."""

Address = tuple[bytes, int]
"""IP address and UDP port."""


def is_wildcard(bound: bytes) -> bool:
    """Whether a socket's bound address is a wildcard: 0.0.0.0, ::, or the dual-stack wildcard."""
    return not any(bound)


def bound_address_matches(bound: bytes, address: bytes) -> bool:
    """Whether a socket's bound IP address equals ``address``, or is a wildcard that includes it."""
    return bound in (address, ANY_OF_BOTH, bytes(len(address)))


def bindings_conflict(first: bytes, second: bytes) -> bool:
    """Whether two bound IP addresses overlap, so that their sockets cannot use the same port."""
    return bound_address_matches(first, second) or bound_address_matches(second, first)


@dataclass(slots=True, eq=False)
class UdpBinding:
    """The stack's state for one UDP socket: its local address, its peer and its receive queue."""

    notify: Callable[[], None]
    """Called when there is something new to read."""
    local: Address = (ANY, 0)
    """Port 0 means that it is not bound yet."""
    remote: Address | None = None
    """The only address that it exchanges datagrams with, if connected."""
    inbox: deque[tuple[bytes, Address, bytes]] = field(default_factory=deque)
    asked: bytes = b""
    """The own address to which the datagram taken last was sent (IP_PKTINFO); empty for a broadcast."""
    inbox_bytes: int = 0
    is_hidden: bool = False
    """Whether programs may bind the port too; they get no datagrams for this exact address."""
    error: int = 0
    """The errno of an error that a router or the remote end has reported; 0 for none."""

    def enqueue_datagram(self, data: bytes, sender: Address, asked: bytes = b"") -> bool:
        """Queue a received datagram for the socket's reader; return False if the queue is full."""
        if len(self.inbox) >= INBOX_MAX_DATAGRAMS or self.inbox_bytes + len(data) > INBOX_MAX_BYTES:
            return False
        self.inbox.append((data, sender, asked))
        self.inbox_bytes += len(data)
        self.notify()
        return True

    def pop_datagram(self) -> tuple[bytes, Address] | None:
        """Remove and return the oldest received datagram with its sender; None if the queue is empty.

        If an ICMP error is pending, clear it and raise it as an OSError instead.
        """
        if self.error:
            number, self.error = self.error, 0
            raise os_error(number)
        if not self.inbox:
            return None
        data, sender, self.asked = self.inbox.popleft()
        self.inbox_bytes -= len(data)
        return data, sender

    def set_pending_error(self, number: int) -> None:
        """Record the errno of an ICMP error about a sent datagram, and wake the reader."""
        self.error = number
        self.notify()

    def matches_datagram(self, local: bytes, sender: Address) -> bool:
        """Whether a datagram from ``sender`` to the address ``local`` matches this binding."""
        return bound_address_matches(self.local[0], local) and self.remote in (None, sender)


class UdpSocketTable:
    """Holds all UDP bindings of one stack, by port."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._bindings: dict[int, list[UdpBinding]] = {}
        self._count = 0

    def bind(self, binding: UdpBinding, local: Address) -> None:
        """Bind a UDP socket to the (address, port) ``local``. If the port is 0, pick a random free port.

        Raises OSError EADDRINUSE, EINVAL or ENFILE.
        """
        address, number = local
        if binding.local[1]:
            raise os_error(errno.EINVAL)
        if self._count >= BINDINGS_MAX:
            raise os_error(errno.ENFILE)
        if number == 0:
            number = self._pick_ephemeral_port(address)
        elif self._is_port_in_use(address, number):
            raise os_error(errno.EADDRINUSE)
        binding.local = (address, number)
        holders = self._bindings.setdefault(number, [])
        holders.insert(0 if binding.is_hidden else len(holders), binding)
        self._count += 1

    def release_port(self, binding: UdpBinding) -> None:
        """Free the binding's port; does nothing if it is not bound."""
        holders = self._bindings.get(binding.local[1], [])
        if binding in holders:
            holders.remove(binding)
            self._count -= 1
            if not holders:
                del self._bindings[binding.local[1]]

    def find_receiving_socket(self, local: Address, sender: Address) -> UdpBinding | None:
        """Return the UDP socket that receives a datagram from ``sender`` to ``local``, or None.

        The embedded DNS server's socket takes precedence over a program's socket on the same port.
        """
        for binding in self._bindings.get(local[1], ()):
            if binding.matches_datagram(local[0], sender):
                return binding
        return None

    def find_all(self, local: Address, sender: Address) -> list[UdpBinding]:
        """Return all UDP sockets that receive a broadcast datagram from ``sender`` to ``local``."""
        return [b for b in self._bindings.get(local[1], ()) if b.matches_datagram(local[0], sender)]

    def _is_port_in_use(self, address: bytes, number: int) -> bool:
        holders = [holder for holder in self._bindings.get(number, ()) if not holder.is_hidden]
        return any(bindings_conflict(address, holder.local[0]) for holder in holders)

    def _pick_ephemeral_port(self, address: bytes) -> int:
        start = self._rng.randrange(len(EPHEMERAL_PORTS))
        for step in range(len(EPHEMERAL_PORTS)):
            number = EPHEMERAL_PORTS[(start + step) % len(EPHEMERAL_PORTS)]
            if not self._is_port_in_use(address, number):
                return number
        raise os_error(errno.EADDRINUSE)
