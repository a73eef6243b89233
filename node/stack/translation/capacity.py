"""Shares a NAT table fairly among its clients, and evicts connections to make room for new ones.

A client's limit is a multiple (SHARE) of the number of free entries, so no client can fill the table. When a
client reaches its limit, idle connections are evicted, but never an established TCP connection (Linux:
early_drop and gc_worker in net/netfilter/nf_conntrack_core.c).
"""

from collections.abc import Callable
from operator import attrgetter
from typing import Protocol

CONNECTIONS_MAX = 32_768
SHARE = 8
"""A lone client gets 29,128 connections, which is more than Linux has ephemeral ports."""
EVICTED_MAX = 2048
"""Connections evicted at a time. A sweep reads the whole table, so it must make room for many."""
SWEEP_PAUSE_S = 1.0
"""After a sweep has found no room for a client, the client causes no other for this long."""
MASQUERADE_PORTS = range(1024, 65_536)
"""As in Linux. There are more of them than connections, so no client can take them all."""
_FIRST_PORT = 32_768


class TranslationTableFull(Exception):
    """No entry or no port is free, so the packet cannot be translated."""


class Connection(Protocol):
    """The attributes of a NAT table entry that decide whether it can be evicted. Times are in seconds."""

    expiry: float

    @property
    def client_address(self) -> bytes:
        """The address that opened the connection."""

    @property
    def last_packet_at(self) -> float:
        """The time in seconds of the connection's most recent packet, in either direction."""

    @property
    def is_established(self) -> bool:
        """Whether this is a TCP connection that has been established, and is not closing yet."""


class NatTableQuota[Entry: Connection]:
    """Limits each client's share of a NAT table, and evicts connections to make room.

    The callback ``end`` evicts a connection: it must remove it from the table, and call this object's
    release_slot().
    """

    def __init__(self, end: Callable[[Entry], None]) -> None:
        self._end = end
        self._by_client: dict[bytes, dict[Entry, None]] = {}
        self._free = CONNECTIONS_MAX
        self._refused_from = 0
        """Until ``_paused_until``, a client with at least so many connections causes no sweep."""
        self._paused_until = 0.0

    def reserve_slot(self, connection: Entry, now: float) -> None:
        """Reserve a NAT table slot for a connection, evicting others if needed.

        Raises TranslationTableFull.
        """
        client = connection.client_address
        while (held := len(self._by_client.get(client, ()))) >= SHARE * self._free:
            if now < self._paused_until and held >= self._refused_from:
                raise TranslationTableFull
            evicted = self._connections_to_evict(held, now)
            if not evicted:
                self._refused_from, self._paused_until = held, now + SWEEP_PAUSE_S
            for old in evicted:
                self._end(old)
        self._by_client.setdefault(client, {})[connection] = None
        self._free -= 1

    def release_slot(self, connection: Entry) -> None:
        """Free a connection's slot in the NAT table. Does nothing if the connection has no slot."""
        held = self._by_client.get(connection.client_address, {})
        if connection in held:
            del held[connection]
            self._free += 1
            if not held:
                del self._by_client[connection.client_address]

    def _connections_to_evict(self, held_min: int, now: float) -> list[Entry]:
        """Choose the connections to evict from the NAT table.

        All expired connections are chosen. If that frees too little room, the longest-idle connections are
        added, but only from clients with at least ``held_min`` connections. Established TCP is spared.
        """
        expired, idle = [], []
        for held in self._by_client.values():
            for connection in held:
                if connection.expiry <= now:
                    expired.append(connection)
                elif len(held) >= held_min and not connection.is_established:
                    idle.append(connection)
        if len(expired) >= EVICTED_MAX:
            return expired
        idle.sort(key=attrgetter("last_packet_at"))
        older_half = idle[: (len(idle) + 1) // 2]  # the newest may still wait for their answers
        return expired + older_half[:EVICTED_MAX]


class SourcePortAllocator:
    """Picks the source ports of masqueraded connections."""

    def __init__(self) -> None:
        self._next = MASQUERADE_PORTS.index(_FIRST_PORT)

    def choose_free_port(self, wanted: int, is_free: Callable[[int], bool]) -> int:
        """Return ``wanted`` if it is free, else the next free port. Raises TranslationTableFull."""
        if is_free(wanted):
            return wanted
        for _ in MASQUERADE_PORTS:
            port = MASQUERADE_PORTS[self._next]
            self._next = (self._next + 1) % len(MASQUERADE_PORTS)
            if is_free(port):
                return port
        raise TranslationTableFull
