"""The routing table of one stack, with longest-prefix match (RFC 1812 section 5.2.4.3)."""

import errno
from collections.abc import Container, Sequence
from dataclasses import dataclass

from ..model.address import parse_cidr, parse_ip
from .errors import os_error
from .interface import Interface, InterfaceAddress

ROUTES_MAX = 32_768


@dataclass(frozen=True, slots=True)
class Route:
    """An entry of a routing table. If ``gateway`` is None, the destination is directly reachable."""

    destination: bytes
    prefix: int
    gateway: bytes | None
    interface: str
    source: bytes | None = None
    """The preferred source address; None lets the interface choose."""
    protocol: str = "boot"
    """The route's origin: "kernel" for a connected route, "boot" for one that a user added."""
    metric: int = 0
    """The metric; the lowest wins among routes to one network. 0 means the default of the IP version."""

    @property
    def effective_metric(self) -> int:
        """The route's effective metric. An IPv6 route without a metric gets Linux's default, 256 or 1024."""
        if self.metric or len(self.destination) == 4:
            return self.metric
        return 256 if self.protocol == "kernel" else 1024


class RouteTable:
    """Holds the routes of one stack."""

    def __init__(self, interfaces: Container[str]) -> None:
        """Create an empty table. ``interfaces`` has the names of the stack's interfaces."""
        self._interfaces = interfaces
        self._by_prefix: dict[tuple[int, int], dict[int, list[Route]]] = {}
        """By the length of the address in bytes and of the prefix in bits, then by the network."""
        self._masks: dict[int, list[tuple[int, dict[int, list[Route]]]]] = {4: [], 16: []}
        """The same tables for each length of address, the longest prefix first."""
        self._by_interface: dict[str, list[Route]] = {}
        self._count = 0

    def add(self, destination: str, gateway: str | None, interface: str) -> None:
        """Add a route. ``destination`` is a subnet in CIDR notation, or "default".

        A default route gets the IP version of its gateway. Raises ValueError for a malformed address, and
        OSError as `ip route add` does: ENODEV, EEXIST, ENOSPC, or ENETUNREACH if the gateway is not directly
        reachable.
        """
        network, prefix = _parse_destination(destination, gateway)
        if interface not in self._interfaces:
            raise os_error(errno.ENODEV)
        next_hop = None if gateway is None else parse_ip(gateway)
        if next_hop is not None and len(next_hop) != len(network):
            raise ValueError(f"the gateway {gateway} is not of the address family of {destination}")
        if next_hop is not None and not self.on_link_interface(next_hop, interface):
            raise os_error(errno.ENETUNREACH)
        if self.routes_to_subnet(network, prefix):
            raise os_error(errno.EEXIST)
        self.insert(Route(network, prefix, next_hop, interface))

    def list_routes(self) -> tuple[Route, ...]:
        """All routes, sorted by destination as in `ip route`, IPv4 first."""
        rows = [route for table in self._by_prefix.values() for rows in table.values() for route in rows]
        return tuple(
            sorted(rows, key=lambda route: (len(route.destination), route.destination, route.prefix))
        )

    def find_route(self, destination: bytes) -> Route | None:
        """Return the route with the longest prefix that matches ``destination``; None if none matches."""
        number = int.from_bytes(destination, "big")
        for mask, table in self._masks[len(destination)]:
            rows = table.get(number & mask)
            if rows is not None:
                return rows[0]
        return None

    def insert(self, route: Route, *, is_first: bool = False) -> None:
        """Add a route. Raises OSError EEXIST or ENOSPC.

        Existing routes with the same destination and metric take precedence, unless ``is_first`` is set.
        """
        if route in self.routes_to_subnet(route.destination, route.prefix):
            raise os_error(errno.EEXIST)
        if self._count >= ROUTES_MAX:
            raise os_error(errno.ENOSPC)
        table = self._by_prefix.setdefault((len(route.destination), route.prefix), {})
        rows = table.setdefault(int.from_bytes(route.destination, "big"), [])
        rows.insert(0 if is_first else len(rows), route)
        rows.sort(key=lambda row: row.effective_metric)
        self._by_interface.setdefault(route.interface, []).append(route)
        self._count += 1
        self._rebuild_netmask_index()

    def delete(self, route: Route) -> None:
        """Remove a route, which must be in the table."""
        table = self._by_prefix[len(route.destination), route.prefix]
        number = int.from_bytes(route.destination, "big")
        table[number].remove(route)
        if not table[number]:
            del table[number]
        if not table:
            del self._by_prefix[len(route.destination), route.prefix]
        held = self._by_interface[route.interface]
        held.remove(route)
        if not held:
            del self._by_interface[route.interface]
        self._count -= 1
        self._rebuild_netmask_index()

    def routes_via_interface(self, interface: str) -> tuple[Route, ...]:
        """All routes through one interface."""
        return tuple(self._by_interface.get(interface, ()))

    def replace_connected_routes(self, interface: str, connected: Sequence[Route]) -> None:
        """Replace an interface's connected routes, and remove routes whose gateway is no longer on-link."""
        for route in self.routes_via_interface(interface):
            if route.protocol == "kernel" and route not in connected:
                self.delete(route)
        for route in connected:
            if route not in self.routes_to_subnet(route.destination, route.prefix):
                self.insert(route)
        for route in self.routes_via_interface(interface):
            if route.gateway is not None and not self.on_link_interface(route.gateway, interface):
                self.delete(route)

    def routes_to_subnet(self, network: bytes, prefix: int) -> Sequence[Route]:
        """Return the routes whose destination is exactly this subnet, the preferred route first."""
        return self._by_prefix.get((len(network), prefix), {}).get(int.from_bytes(network, "big"), [])

    def on_link_interface(self, address: bytes, interface: str = "") -> str:
        """Return the name of the interface that reaches ``address`` without a gateway; "" if none does.

        If ``interface`` is given, other interfaces are not considered.
        """
        number = int.from_bytes(address, "big")
        for mask, table in self._masks[len(address)]:
            for route in table.get(number & mask, ()):
                if route.gateway is None and interface in ("", route.interface):
                    return route.interface
        return ""

    def _rebuild_netmask_index(self) -> None:
        self._masks = {4: [], 16: []}
        for size, prefix in sorted(self._by_prefix, reverse=True):
            mask = (1 << prefix) - 1 << 8 * size - prefix
            self._masks[size].append((mask, self._by_prefix[size, prefix]))


def connected_routes(interface: Interface) -> tuple[Route, ...]:
    """Return the routes to the networks of an interface's addresses."""
    connected: dict[tuple[bytes, int], Route] = {}
    for own in interface.all_addresses:
        if own.prefix < 8 * len(own.address):
            route = Route(own.network_address, own.prefix, None, interface.name, own.address, "kernel")
            connected.setdefault((own.network_address, own.prefix), route)
    return tuple(connected.values())


def _parse_destination(text: str, gateway: str | None) -> tuple[bytes, int]:
    if text == "default":
        return bytes(16 if ":" in (gateway or "") else 4), 0
    network, prefix = parse_cidr(text)
    if InterfaceAddress(network, prefix).network_address != network:
        raise ValueError(f"{text} is not a network: it has host bits set")
    return network, prefix
