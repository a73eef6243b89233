"""Allocates host ports for published container ports (moby: libnetwork/portallocator).

A range yields the next free port after the last one allocated. Addresses are compared as strings: a port on
0.0.0.0 does not exclude the same port on 127.0.0.1 here; the host's IP stack rejects that later. A port on
all IPv4 addresses is taken on all IPv6 addresses too, but not the other way round.
"""

from __future__ import annotations

from ..errors import Failed
from ..model.network import ANY_IPV4, ANY_IPV6, PortRequest

_EVERYWHERE = (ANY_IPV4, ANY_IPV6)

DYNAMIC = (32_768, 60_999)
"""Linux's net.ipv4.ip_local_port_range."""


class PortAllocator:
    """Allocates and releases host ports for all networks of a node."""

    def __init__(self) -> None:
        self._taken: dict[tuple[str, str, int], None] = {}
        self._last: dict[tuple[str, str, int, int], int] = {}

    @property
    def taken(self) -> tuple[tuple[str, str, int], ...]:
        """Address, protocol and number of all taken ports."""
        return tuple(self._taken)

    def take(self, request: PortRequest) -> int:
        """Allocate a free port in the request's range. Raises Failed if there is none."""
        address, protocol = request.host_address, request.protocol
        first, last = (request.first, request.last) if request.first else DYNAMIC
        if first == last:
            if holder := self._holder(address, protocol, first):
                raise Failed(f"Bind for {holder}:{first} failed: port is already allocated")
            self._taken[address, protocol, first] = None
            return first
        cursor = (address, protocol, first, last)
        size = last - first + 1
        begin = self._last.get(cursor, first - 1) + 1 - first
        for step in range(size):
            port = first + (begin + step) % size
            if not self._holder(address, protocol, port):
                self._taken[address, protocol, port] = None
                self._last[cursor] = port
                return port
        raise Failed("all ports are allocated")

    def _holder(self, address: str, protocol: str, port: int) -> str:
        """Return the address on which a port is already allocated, or "" if it is free."""
        if (address, protocol, port) in self._taken:
            return address
        if address in _EVERYWHERE and any((other, protocol, port) in self._taken for other in _EVERYWHERE):
            return ANY_IPV6
        return ""

    def release(self, address: str, protocol: str, port: int) -> None:
        """Release a port that was taken."""
        del self._taken[address, protocol, port]
