"""Finds the connection or the listener for a TCP segment (RFC 9293 section 3.10).

Binding follows Linux with SO_REUSEADDR, which servers set: a port is in use while a socket listens on it, but
not while old connections on it are closing.
"""

import errno
import random
from collections import deque
from collections.abc import Callable, Iterator

from ..errors import os_error
from ..udptable import EPHEMERAL_PORTS, bindings_conflict, bound_address_matches
from .connection import Connection
from .controlblock import Address, FourTuple

CONNECTIONS_MAX = 16_384
INCREMENT_MAX = 32
"""The largest random step between consecutive ephemeral ports (RFC 6056 section 3.3.5)."""
BACKLOG_MAX = 4096
"""Linux's net.core.somaxconn."""


class Listener:
    """Listens on a port. New connections wait in ``queue`` until they are accepted."""

    def __init__(
        self, local: Address, backlog: int, notify: Callable[[], None], *, is_hidden: bool = False
    ) -> None:
        """Create a listener with an empty accept queue.

        With ``is_hidden``, the listener receives the connections to ``local``, but programs can still bind
        the same port. The embedded DNS server uses this.
        """
        self.local = local
        self.is_hidden = is_hidden
        self.backlog = max(1, min(backlog, BACKLOG_MAX))
        self.notify = notify
        self.queue: deque[Connection] = deque()
        self.pending: dict[Connection, None] = {}
        """Connections whose handshake is not complete."""

    @property
    def is_full(self) -> bool:
        """Whether the listen backlog is full, so that new connection attempts are dropped."""
        return len(self.queue) + len(self.pending) >= self.backlog


class TcpSocketTable:
    """Holds all connections and listeners of one stack."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._last_chosen: int | None = None
        self._connections: dict[tuple[Address, Address], Connection] = {}
        self._listeners: dict[int, list[Listener]] = {}
        self._bound: dict[Address, None] = {}
        """Addresses of sockets that are bound, but neither listening nor connected yet."""
        self.kernel_peer_ports: set[int] = set()
        """Ports that the kernel peer's programs listen on (see kernel_peer.py); binding them here fails."""
        self.changed: Callable[[], None] = lambda: None
        """Called when a listener is added or removed."""

    def __iter__(self) -> Iterator[Connection]:
        return iter(self._connections.values())

    def sorted_listeners(self) -> Iterator[Listener]:
        """All listeners, sorted by port."""
        for number in sorted(self._listeners):
            yield from self._listeners[number]

    def find_connection(self, local: Address, remote: Address) -> Connection | None:
        """Return the TCP connection with this local and remote (address, port), or None."""
        return self._connections.get((local, remote))

    def find_listener(self, local: Address) -> Listener | None:
        """Return the listener for a local address, preferring an exact match to a wildcard."""
        found = None
        for listener in self._listeners.get(local[1], ()):
            if listener.local[0] == local[0]:
                return listener
            if bound_address_matches(listener.local[0], local[0]):
                found = listener
        return found

    def add(self, connection: Connection) -> None:
        """Add a connection. Raises OSError ENFILE, or EADDRNOTAVAIL if it exists already."""
        ends = connection.block.ends
        if len(self._connections) >= CONNECTIONS_MAX:
            raise os_error(errno.ENFILE)
        if (ends.local, ends.remote) in self._connections:
            raise os_error(errno.EADDRNOTAVAIL)
        self._connections[ends.local, ends.remote] = connection

    def remove(self, connection: Connection) -> None:
        """Remove a connection. Idempotent."""
        ends = connection.block.ends
        if self._connections.get((ends.local, ends.remote)) is connection:
            del self._connections[ends.local, ends.remote]

    def reserve_port(self, local: Address) -> Address:
        """Reserve a port until ``release_bound_port``; port 0 picks a free one. Raises EADDRINUSE."""
        address, number = local
        if number == 0:
            number = self._pick_ephemeral_port(lambda port: not self._is_port_in_use(address, port))
        elif self._is_port_in_use(address, number) or number in self.kernel_peer_ports:
            raise os_error(errno.EADDRINUSE)
        self._bound[address, number] = None
        return address, number

    def release_bound_port(self, local: Address) -> None:
        """Release the port reserved for a bound socket, once the socket listens, connects or is closed."""
        self._bound.pop(local, None)

    def add_listener(self, listener: Listener) -> None:
        """Register a listening TCP socket. If its port is 0, assign it a free port.

        Raises OSError EADDRINUSE if the requested port is taken.
        """
        address, number = listener.local
        if number == 0:
            number = self._pick_ephemeral_port(lambda port: not self._is_port_in_use(address, port))
            listener.local = (address, number)
        elif self._is_port_in_use(address, number) or number in self.kernel_peer_ports:
            raise os_error(errno.EADDRINUSE)
        self._listeners.setdefault(number, []).append(listener)
        self.changed()

    def remove_listener(self, listener: Listener) -> None:
        """Remove a listener and free its port. Idempotent."""
        holders = self._listeners.get(listener.local[1], [])
        if listener in holders:
            holders.remove(listener)
            if not holders:
                del self._listeners[listener.local[1]]
            self.changed()

    def choose_four_tuple(self, source: bytes, remote: Address, source_port: int = 0) -> FourTuple:
        """Choose the local and remote (address, port) of a new outgoing connection.

        If ``source_port`` is 0, pick an ephemeral port. Raises OSError EADDRNOTAVAIL if none is free.
        """
        number = source_port or self._pick_ephemeral_port(
            lambda port: port not in self._listeners and ((source, port), remote) not in self._connections
        )
        return FourTuple((source, number), remote)

    def _is_port_in_use(self, address: bytes, number: int) -> bool:
        holders = [holder.local[0] for holder in self._listeners.get(number, ()) if not holder.is_hidden]
        if self._bound:
            holders += [bound for bound, port in self._bound if port == number]
        return any(bindings_conflict(address, holder) for holder in holders)

    def _pick_ephemeral_port(self, is_free: Callable[[int], bool]) -> int:
        """Pick a free ephemeral port.

        Recently used ports are avoided, because a peer may still remember the previous connection from them.
        """
        start = self._rng.randrange(len(EPHEMERAL_PORTS))
        if self._last_chosen is not None:
            start = self._last_chosen + 1 + start % INCREMENT_MAX
        for step in range(len(EPHEMERAL_PORTS)):
            number = EPHEMERAL_PORTS[(start + step) % len(EPHEMERAL_PORTS)]
            if is_free(number):
                self._last_chosen = EPHEMERAL_PORTS.index(number)
                return number
        raise os_error(errno.EADDRNOTAVAIL)
