"""Forwards packets between the networks of a host (RFC 1812 section 5.2).

A packet is answered with an ICMP error if it has no route, if its TTL expires, or if it exceeds the MTU and
may not be fragmented. A packet that the firewall forbids is dropped silently. NAT rewrites the destination
before routing, and the source after routing.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..model.address import is_link_local
from ..wire import icmp
from ..wire.ipv4 import Packet
from .fragments import split
from .icmp import IcmpLayer
from .interface import Interface
from .resolution import MacAddressResolver
from .routes import RouteTable
from .translation.capacity import TranslationTableFull
from .translation.relays import ProxiedFlowTable
from .translation.translator import NatTable, PacketAfterDnat


@dataclass(frozen=True, slots=True)
class ForwardedPacket:
    """The input of the host's firewall rules: a packet with its incoming and outgoing interface."""

    packet: Packet
    in_interface: str
    out_interface: str
    is_known: bool = False
    """The packet belongs to a connection that the rules have allowed before."""
    is_published: bool = False
    """The packet came to a published port, and goes on to the container behind it."""


@dataclass(frozen=True, slots=True)
class PacketRejection:
    """Why a packet is refused, and whether the sender gets an ICMP error (as with iptables' REJECT)."""

    drop: DropReason
    sends_icmp: bool
    code: int = icmp.PORT_UNREACHABLE


Filter = Callable[[ForwardedPacket], DropReason | None]
"""Returns the reason to drop a forwarded packet, or None to accept it."""
ChooseSnatAddress = Callable[[ForwardedPacket], bytes | None]
"""Returns the local address to masquerade a new connection as, or None to keep its source."""


Admit = Callable[[Packet, float], PacketRejection | None]
"""Takes an incoming packet and the time; returns a PacketRejection, or None to accept it."""


@dataclass(slots=True)
class FirewallHooks:
    """The firewall and NAT rules of an emulated host. With no rules set, all packets pass unchanged."""

    admit: Admit | None = None
    judge: Filter | None = None
    snat_address: ChooseSnatAddress | None = None
    translator: NatTable | None = None
    relays: ProxiedFlowTable = field(default_factory=ProxiedFlowTable)


@dataclass(eq=False, repr=False)
class IpForwarder:
    """Routes packets between the interfaces of one stack."""

    _interfaces: dict[str, Interface]
    _routes: RouteTable
    _resolution: MacAddressResolver
    _icmp: IcmpLayer
    _counters: Counters

    def forward_packet(
        self, arrived: PacketAfterDnat, came_in: Interface, rules: FirewallHooks, now: float
    ) -> None:
        """Forward a packet towards its destination, if the firewall allows it, and apply source NAT."""
        packet = arrived.packet
        if len(packet.source) != 4 and (is_link_local(packet.source) or is_link_local(packet.destination)):
            # It must stay on its link (RFC 4291 section 2.5.6).
            self._counters.record_drop(DropReason.MARTIAN, packet.segment_count)
            return
        route = self._routes.find_route(packet.destination)
        if route is None:
            self._counters.record_drop(DropReason.NO_ROUTE, packet.segment_count)
            self._icmp.send_error(packet, icmp.UNREACHABLE, icmp.NET_UNREACHABLE, now)
            return
        if packet.ttl <= 1:
            self._counters.record_drop(DropReason.TTL_EXCEEDED, packet.segment_count)
            self._icmp.send_error(packet, icmp.TIME_EXCEEDED, icmp.TTL_EXPIRED, now)
            return
        leaving = self._interfaces[route.interface]
        if packet.dont_fragment and packet.longest_segment_length > leaving.mtu:
            self._counters.record_drop(DropReason.NEEDS_FRAGMENTATION, packet.segment_count)
            self._icmp.send_error(packet, icmp.UNREACHABLE, icmp.FRAGMENTATION_NEEDED, now, mtu=leaving.mtu)
            return
        is_published = arrived.row is not None and not arrived.is_known
        crossing = ForwardedPacket(packet, came_in.name, leaving.name, arrived.is_known, is_published)
        reason = None if rules.judge is None else rules.judge(crossing)
        if reason is None:
            try:
                packet = _apply_source_nat(arrived, crossing, rules, now)
            except TranslationTableFull:
                reason = DropReason.TRANSLATION_FULL
        if reason is not None:
            self._counters.record_drop(reason, packet.segment_count)
            return
        next_hop = route.gateway or packet.destination
        packet = packet.copy_for_nat(packet.source, packet.destination, packet.payload, packet.ttl - 1)
        for piece in split(packet, leaving.mtu):
            self._resolution.send_to_neighbor(leaving, next_hop, piece.emit(), now)


def _apply_source_nat(
    arrived: PacketAfterDnat, crossing: ForwardedPacket, rules: FirewallHooks, now: float
) -> Packet:
    if rules.translator is None:
        return crossing.packet
    snat_address = (
        None if rules.snat_address is None or arrived.row is not None else rules.snat_address(crossing)
    )
    return rules.translator.apply_source_nat(arrived, crossing.packet, snat_address, now)
