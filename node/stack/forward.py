"""Forwards packets between the networks of a host (RFC 1812 section 5.2).

TTL left? --> route? --> fits, or may be cut up? --> allowed by the host's rules? --> on its way
    |            |                 |                         |
time exceeded   net unreachable   fragmentation needed      dropped without a word

The translator works before and after: it changes destinations before routing, and sources after it.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from ..datapath.counters import Counters
from ..datapath.drops import Drop
from ..wire import icmp
from ..wire.ipv4 import Packet
from .arp import AddressResolution
from .fragments import split
from .icmp import Icmp
from .interface import Interface
from .routes import RouteTable
from .translation.relays import Relays
from .translation.translator import ArrivedPacket, TranslationTableFull, Translator


@dataclass(frozen=True, slots=True)
class ForwardedPacket:
    """What the rules of a host judge: a packet, its incoming and its outgoing interface."""

    packet: Packet
    in_interface: str
    out_interface: str
    is_known: bool = False
    """The packet belongs to a connection that the rules have allowed before."""
    is_published: bool = False
    """The packet came to a published port, and goes on to the container behind it."""


@dataclass(frozen=True, slots=True)
class Rejection:
    """Why a packet may not come in, and whether the sender gets an ICMP error (as with iptables' REJECT)."""

    drop: Drop
    sends_icmp: bool
    code: int = icmp.PORT_UNREACHABLE


Filter = Callable[[ForwardedPacket], Drop | None]
"""The reason for which a packet is dropped; None lets it pass."""
ChooseSnatAddress = Callable[[ForwardedPacket], bytes | None]
"""The own address that replaces the source of a new connection; None leaves the source."""


Admit = Callable[[Packet, float], Rejection | None]
"""Whether a packet may come in at this time; None lets it pass."""


@dataclass(slots=True)
class Rules:
    """The rules of a host for packets that pass through it. The default lets all pass unchanged."""

    admit: Admit | None = None
    judge: Filter | None = None
    snat_address: ChooseSnatAddress | None = None
    translator: Translator | None = None
    relays: Relays = field(default_factory=Relays)


class Forwarder:
    """The router in one stack."""

    def __init__(
        self,
        interfaces: dict[str, Interface],
        routes: RouteTable,
        resolution: AddressResolution,
        icmp_part: Icmp,
        counters: Counters,
    ) -> None:
        self._interfaces = interfaces
        self._routes = routes
        self._resolution = resolution
        self._icmp = icmp_part
        self._counters = counters

    def forward(self, arrived: ArrivedPacket, came_in: Interface, rules: Rules, now: float) -> None:
        """Send a packet on towards its destination, if the rules allow it."""
        packet = arrived.packet
        if packet.ttl <= 1:
            self._counters.drop(Drop.TTL_EXCEEDED)
            self._icmp.refuse(packet, icmp.TIME_EXCEEDED, icmp.TTL_EXPIRED, now)
            return
        route = self._routes.find(packet.destination)
        if route is None:
            self._counters.drop(Drop.NO_ROUTE)
            self._icmp.refuse(packet, icmp.UNREACHABLE, icmp.NET_UNREACHABLE, now)
            return
        leaving = self._interfaces[route.interface]
        if packet.dont_fragment and packet.total_bytes > leaving.mtu:
            self._counters.drop(Drop.NEEDS_FRAGMENTATION)
            self._icmp.refuse(packet, icmp.UNREACHABLE, icmp.FRAGMENTATION_NEEDED, now, mtu=leaving.mtu)
            return
        is_published = arrived.row is not None and not arrived.is_known
        crossing = ForwardedPacket(packet, came_in.name, leaving.name, arrived.is_known, is_published)
        reason = None if rules.judge is None else rules.judge(crossing)
        if reason is None:
            try:
                packet = _translated(arrived, crossing, rules, now)
            except TranslationTableFull:
                reason = Drop.TRANSLATION_FULL
        if reason is not None:
            self._counters.drop(reason)
            return
        next_hop = route.gateway or packet.destination
        packet = packet.translated(packet.source, packet.destination, packet.payload, packet.ttl - 1)
        for piece in split(packet, leaving.mtu):
            self._resolution.send(leaving, next_hop, piece.emit(), now)


def _translated(arrived: ArrivedPacket, crossing: ForwardedPacket, rules: Rules, now: float) -> Packet:
    if rules.translator is None:
        return crossing.packet
    snat_address = (
        None if rules.snat_address is None or arrived.row is not None else rules.snat_address(crossing)
    )
    return rules.translator.leave(arrived, crossing.packet, snat_address, now)
