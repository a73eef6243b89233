"""Sends the IP packets that a stack originates: chooses route, source address and next hop.

A packet to one of the stack's own addresses goes through loopback, or to a container if it is for a published
port. A packet that exceeds the MTU is fragmented, or fails with EMSGSIZE if it has the Don't Fragment flag.
"""

import errno
import random
from collections.abc import Callable
from dataclasses import dataclass

from ..model.address import LOOPBACK_IPV6, is_link_local
from ..wire import ip, ipv4, ipv6
from ..wire.ipv4 import Packet
from .errors import MessageTooLong, os_error
from .fragments import split
from .interface import LOOPBACK, Interface, LocalAddressSet, Loopback, is_loopback
from .resolution import MacAddressResolver
from .routes import RouteTable

PATH_MTU_S = 600.0
"""How long a path MTU is remembered (RFC 1191 section 6.3): the path may allow more by then."""
DESTINATIONS_MAX = 1024
MTU_MIN_BYTES = 552
"""Linux's net.ipv4.route.min_pmtu: a smaller value is more likely an attack than a link."""

_PLATEAUS_BYTES = (32_000, 17_914, 8_166, 4_352, 2_002, 1_492, 1_006, 508)
"""Common MTUs, for routers that do not report theirs (RFC 1191 section 7)."""
_LOCALHOST = bytes((127, 0, 0, 1))
_LINK_MULTICAST = b"\xff\x02"


@dataclass(frozen=True, slots=True)
class Path:
    """The result of a route lookup: outgoing interface, next hop and source address."""

    interface: Interface
    next_hop: bytes
    source: bytes


@dataclass(eq=False, repr=False)
class IpPacketSender:
    """Sends all packets of one stack, except those that it forwards."""

    _interfaces: dict[str, Interface]
    _own: LocalAddressSet
    _routes: RouteTable
    _resolution: MacAddressResolver
    _loopback: Loopback
    _rng: random.Random

    def __post_init__(self) -> None:
        self.path_mtu = PathMtuCache()
        self.zones = LinkLocalInterfaceCache()
        self._identification = self._rng.randrange(0x10000)
        self.redirect: Callable[[Packet, float], Packet | None] = lambda packet, now: packet
        """DNAT hook for packets to a local address. Returns the packet to route, or None if it dropped it."""
        self.unroutable: Callable[[Packet], None] = lambda packet: None
        """Called for a packet that is dropped because ``redirect`` gave it a destination without a route."""
        self.divert: Callable[[Packet], bool] | None = None
        """Gets each packet for another host first, and returns True if it has sent the packet."""

    def resolve_route_to(self, destination: bytes, source: bytes | None = None) -> Path:
        """Return the interface, next hop and source address for packets to ``destination``.

        ``source`` is the address to which the sender is bound, if any. Raises OSError: ENETUNREACH without a
        route, EINVAL for a loopback source with a remote destination, and EAFNOSUPPORT if IPv4 and IPv6 are
        mixed.
        """
        if source is not None and len(source) != len(destination):
            raise os_error(errno.EAFNOSUPPORT)
        if self._own.is_local(destination):
            nearest = _LOCALHOST if destination[0] == 127 and len(destination) == 4 else destination
            return Path(self._interfaces[LOOPBACK], destination, source or nearest)
        if len(destination) != 4 and (is_link_local(destination) or destination[:2] == _LINK_MULTICAST):
            return self._path_to_link_local_address(destination, source)
        route = self._routes.find_route(destination)
        if route is None or not any(destination) or destination == LOOPBACK_IPV6:
            raise os_error(errno.ENETUNREACH)
        interface = self._interfaces[route.interface]
        next_hop = route.gateway or destination
        if self._own.is_group(destination):
            next_hop = destination  # a broadcast goes to the link, not to the router
        if source is not None and is_loopback(source):
            raise os_error(errno.EINVAL)
        source = (
            source
            or route.source
            or interface.source_address_for(destination if is_link_local(next_hop) else next_hop)
        )
        if source is None:
            raise os_error(errno.ENETUNREACH)
        return Path(interface, next_hop, source)

    def _path_to_link_local_address(self, destination: bytes, source: bytes | None) -> Path:
        """Choose the outgoing interface and source address for an IPv6 link-local destination.

        Prefer the interface on which the destination was last seen, and otherwise the first one with IPv6.
        """
        for interface in (
            self._interfaces.get(self.zones.interface_of(destination)),
            *self._interfaces.values(),
        ):
            if interface is not None and interface.link_local is not None:
                return Path(interface, destination, source or interface.link_local.address)
        raise os_error(errno.ENETUNREACH)

    def next_packet_id(self) -> int:
        """Return the next value for the IPv4 Identification field, which reassembly relies on (RFC 6864)."""
        self._identification = (self._identification + 1) & 0xFFFF
        return self._identification

    def send_packet(self, packet: Packet, path: Path, now: float) -> None:
        """Send a packet, in fragments if necessary and allowed. Raises MessageTooLong."""
        if path.interface.transmit is None:
            redirected = self.redirect(packet, now)
            if redirected is None:
                return
            if redirected.destination != packet.destination:
                try:
                    packet, path = redirected, self.resolve_route_to(redirected.destination, packet.source)
                except OSError:  # the sender may be a timer, and has chosen another destination
                    self.unroutable(packet)
                    return
        mtu = path.interface.mtu
        if packet.dont_fragment or len(packet.source) != 4:
            mtu = self.path_mtu.mtu_to(packet.destination, mtu, now)
        size = packet.longest_segment_length
        is_too_long = size - ip.fixed_header_length(packet.source) > ip.max_payload_length(packet.source)
        if is_too_long or (size > mtu and packet.dont_fragment):
            raise MessageTooLong(min(mtu, ipv4.PACKET_BYTES_MAX))
        pieces = [packet] if size <= mtu else split(packet, mtu)
        for piece in pieces:
            if path.interface.transmit is None:
                self._loopback.enqueue_and_deliver(piece.emit(), now)
            elif self.divert is None or not self.divert(piece):
                self._resolution.send_to_neighbor(path.interface, path.next_hop, piece.emit(), now)


class LinkLocalInterfaceCache:
    """Remembers on which interface each IPv6 link-local address was last seen.

    Routes cannot tell, because every interface has the same link-local subnet, fe80::/64.
    """

    def __init__(self) -> None:
        self._interfaces: dict[bytes, str] = {}

    def record_source_interface(self, source: bytes, interface: str) -> None:
        """Remember on which interface a packet arrived, if its source is an IPv6 link-local address."""
        if is_link_local(source):
            self._interfaces.pop(source, None)
            if len(self._interfaces) >= DESTINATIONS_MAX:
                del self._interfaces[next(iter(self._interfaces))]
            self._interfaces[source] = interface

    def interface_of(self, address: bytes) -> str:
        """Return the interface on which a link-local address was last seen; "" if it was never seen."""
        return self._interfaces.get(address, "")


class PathMtuCache:
    """Holds the destinations of one stack whose path MTU is smaller than the link's (RFC 1191)."""

    def __init__(self) -> None:
        self._narrow: dict[bytes, tuple[int, float]] = {}

    def mtu_to(self, destination: bytes, link_mtu: int, now: float) -> int:
        """Return the path MTU in bytes to a destination, at most ``link_mtu``."""
        known = self._narrow.get(destination)
        if known is None:
            return link_mtu
        mtu, expiry = known
        if now >= expiry:
            del self._narrow[destination]
            return link_mtu
        return min(mtu, link_mtu)

    def record_reported_mtu(self, destination: bytes, reported: int, refused_bytes: int, now: float) -> int:
        """Store the path MTU that an ICMP "fragmentation needed" error reports, and return it.

        If the router reported no MTU (``reported`` is 0), estimate it from ``refused_bytes``, the size of the
        packet that was too big.
        """
        if reported == 0:
            reported = next((mtu for mtu in _PLATEAUS_BYTES if mtu < refused_bytes), MTU_MIN_BYTES)
        mtu = max(reported, MTU_MIN_BYTES if len(destination) == 4 else ipv6.MTU_MIN_BYTES)
        self._narrow.pop(destination, None)
        if len(self._narrow) >= DESTINATIONS_MAX:
            del self._narrow[next(iter(self._narrow))]
        self._narrow[destination] = (mtu, now + PATH_MTU_S)
        return mtu
