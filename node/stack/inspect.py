"""Snapshots of a network namespace, for `ip addr`, `ip route`, `ip neigh` and `ss`."""

from dataclasses import dataclass, replace

from ..model.address import BROADCAST_MAC, format_ip, format_mac, is_link_local
from .interface import Interface, InterfaceAddress, TrafficCounter
from .routes import Route
from .stack import IpStack


@dataclass(frozen=True, slots=True)
class AddressSnapshot:
    """An interface's IP address, as `ip addr` shows it. ``broadcast`` is "" without a broadcast address."""

    cidr: str
    broadcast: str
    scope: str


@dataclass(frozen=True, slots=True)
class TrafficCounterSnapshot:
    """A snapshot of an interface's counters for either sent or received traffic.

    ``bytes`` includes Ethernet headers, except on the loopback interface.
    """

    packets: int
    bytes: int
    dropped: int


@dataclass(frozen=True, slots=True)
class InterfaceSnapshot:
    """A snapshot of a network interface, as `ip addr` shows it.

    ``peer_index`` is the index of the other end of a veth pair (7 in ``eth0@if7``), or 0. ``parent_link`` is
    the parent of a VLAN interface (eth0 in ``eth0.10@eth0``), or empty.
    """

    index: int
    name: str
    flags: tuple[str, ...]
    mtu: int
    state: str
    link: str
    """The link type: "ether" or "loopback"."""
    mac: str
    broadcast_mac: str
    peer_index: int
    parent_link: str
    addresses: tuple[AddressSnapshot, ...]
    received: TrafficCounterSnapshot
    sent: TrafficCounterSnapshot

    @property
    def has_carrier(self) -> bool:
        """Whether its link is up."""
        return "LOWER_UP" in self.flags

    def without_carrier(self) -> InterfaceSnapshot:
        """Return the interface as it is shown while its link is down."""
        flags = (flag for flag in self.flags if flag != "LOWER_UP")
        return replace(self, flags=("NO-CARRIER", *flags), state="DOWN")


@dataclass(frozen=True, slots=True)
class RouteSnapshot:
    """A snapshot of a route, as `ip route` shows it. Empty fields are not shown."""

    destination: str
    """The destination network, such as "10.0.1.0/24", or "default"."""
    gateway: str
    interface: str
    protocol: str
    """The route's origin: "kernel", or "boot", which `ip route` does not show."""
    scope: str
    """The route's scope: "link", or "global", which `ip route` does not show."""
    source: str
    version: int = 4
    """The IP version: 4 or 6."""
    metric: int = 0


@dataclass(frozen=True, slots=True)
class NeighborSnapshot:
    """An entry of the ARP or IPv6 neighbour cache, as `ip neigh` shows it. ``mac`` is empty if unknown."""

    address: str
    interface: str
    mac: str
    state: str


@dataclass(frozen=True, slots=True)
class NetworkNamespaceSnapshot:
    """Interfaces, routes and neighbours of a namespace at one moment."""

    interfaces: tuple[InterfaceSnapshot, ...]
    routes: tuple[RouteSnapshot, ...]
    neighbors: tuple[NeighborSnapshot, ...]


def inspect(stack: IpStack, now: float) -> NetworkNamespaceSnapshot:
    """Return a snapshot of a stack's interfaces, routes and neighbours."""
    return NetworkNamespaceSnapshot(
        tuple(_interface_snapshot(interface) for interface in stack.interfaces.values()),
        tuple(_route_snapshot(route) for route in stack.routes.list_routes()),
        tuple(
            NeighborSnapshot(
                format_ip(row.address),
                row.interface,
                "" if row.mac is None else format_mac(row.mac),
                row.state.value,
            )
            for row in stack.resolution.neighbors.list_neighbors(now)
        ),
    )


def _interface_snapshot(interface: Interface) -> InterfaceSnapshot:
    is_loopback = interface.transmit is None
    flags = ["LOOPBACK"] if is_loopback else ["BROADCAST", "MULTICAST"]
    if interface.no_arp:
        flags.append("NOARP")
    snapshot = InterfaceSnapshot(
        index=interface.index,
        name=interface.name,
        flags=(*flags, "UP", "LOWER_UP"),
        mtu=interface.mtu,
        state="UNKNOWN" if is_loopback else "UP",
        link="loopback" if is_loopback else "ether",
        mac=format_mac(interface.mac),
        broadcast_mac=format_mac(interface.mac if is_loopback else BROADCAST_MAC),
        peer_index=interface.peer_index,
        parent_link=interface.parent_link,
        addresses=tuple(_address_snapshot(address, is_loopback) for address in interface.all_addresses),
        received=_traffic_counter_snapshot(interface.received),
        sent=_traffic_counter_snapshot(interface.sent),
    )
    return snapshot if interface.has_carrier else snapshot.without_carrier()


def _address_snapshot(own: InterfaceAddress, is_loopback: bool) -> AddressSnapshot:
    cidr = f"{format_ip(own.address)}/{own.prefix}"
    if is_loopback:
        return AddressSnapshot(cidr, "", "host")
    broadcast = "" if own.broadcast_address is None else format_ip(own.broadcast_address)
    return AddressSnapshot(cidr, broadcast, "link" if is_link_local(own.address) else "global")


def _traffic_counter_snapshot(traffic: TrafficCounter) -> TrafficCounterSnapshot:
    return TrafficCounterSnapshot(traffic.packets, traffic.bytes, traffic.dropped)


def _route_snapshot(route: Route) -> RouteSnapshot:
    return RouteSnapshot(
        destination=f"{format_ip(route.destination)}/{route.prefix}" if route.prefix else "default",
        gateway="" if route.gateway is None else format_ip(route.gateway),
        interface=route.interface,
        protocol=route.protocol,
        scope="link" if route.gateway is None else "global",
        source="" if route.source is None else format_ip(route.source),
        version=4 if len(route.destination) == 4 else 6,
        metric=route.effective_metric,
    )
