"""Allocates host ports for published container ports (moby: libnetwork/portallocator).

A range yields the next free port after the last one allocated. Addresses are compared as strings: a port on
0.0.0.0 does not exclude the same port on 127.0.0.1 here; the host's IP stack rejects that later.
"""

from collections.abc import Sequence

from ..errors import Failed
from ..model.choices import Keep
from ..model.network import PortPublishRequest

DYNAMIC = (32_768, 60_999)
"""Linux's net.ipv4.ip_local_port_range."""


class PortAllocator:
    """Allocates and releases host ports for all networks of a node."""

    def __init__(self) -> None:
        self._taken: dict[tuple[str, str, int], None] = {}
        self._last: dict[tuple[str, str, int, int], int] = {}

    @property
    def allocated_ports(self) -> tuple[tuple[str, str, int], ...]:
        """The allocated host ports, as (address, protocol, port number) tuples."""
        return tuple(self._taken)

    def allocate_port(
        self, request: PortPublishRequest, addresses: Sequence[str], keep: Keep[int] = lambda port, _: port
    ) -> int:
        """Allocate a host port from the requested range, and return its number.

        The port must be free on each of ``addresses``. Raises Failed if there is no such port.
        """
        protocol = request.protocol
        first, last = (request.first, request.last) if request.first else DYNAMIC
        cursor = (addresses[0], protocol, first, last)
        size = last - first + 1
        begin = self._last.get(cursor, first - 1) + 1 - first

        def addresses_using_port(port: int) -> list[str]:
            return [address for address in addresses if (address, protocol, port) in self._taken]

        candidates = (first + (begin + step) % size for step in range(size))
        port = next((candidate for candidate in candidates if not addresses_using_port(candidate)), 0)
        if not port and size == 1:
            raise Failed(
                f"Bind for {addresses_using_port(first)[0]}:{first} failed: port is already allocated"
            )
        if not port:
            raise Failed("all ports are allocated")
        if size > 1:
            port = self._last[cursor] = keep(port, lambda candidate: not addresses_using_port(candidate))
        self._taken.update({(address, protocol, port): None for address in addresses})
        return port

    def release(self, address: str, protocol: str, port: int) -> None:
        """Release a port that was taken."""
        del self._taken[address, protocol, port]
