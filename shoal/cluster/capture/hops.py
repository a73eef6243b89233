"""Defines a hop, which is one packet at one place, and the header fields that tell packets apart."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from shoal.node.datapath.drops import DropReason
from shoal.node.datapath.ipvlan import source_and_destination_ips
from shoal.node.model.address import format_mac
from shoal.node.model.capture import CapturePoint, DecisionKind, FlowDecision
from shoal.node.model.network import BALANCER_PREFIX, INGRESS_SANDBOX
from shoal.node.stack.translation.flow import Flow, peek_flow
from shoal.node.wire import arp, discovery, ethernet, icmp, ip, ipv4, tcp, vlan

HOST = "host"
"""The name of a host's own sandbox in captures."""
_HEADERS_BYTES = 256
_ECHO_REQUESTS = (icmp.ECHO_REQUEST, 128)
"""The types in ICMP and in ICMPv6."""
_OF_SPARE_COPIES = (DropReason.NOT_FOR_ME, DropReason.NO_FORWARDING_ENTRY, DropReason.MACVLAN_PARENT)
"""The reasons for which bystanders drop their copies of a flooded frame."""


class Role(Enum):
    """Says what a packet does in its connection."""

    OPENS = auto()
    """A SYN or an echo request."""
    ACCEPTS = auto()
    CARRIES = auto()
    ACKNOWLEDGES = auto()
    CLOSES = auto()
    RESETS = auto()
    REPORTS_ERROR = auto()
    ASKS_NEIGHBOR = auto()
    """A request of ARP or of neighbour discovery."""
    TELLS_NEIGHBOR = auto()
    OTHER = auto()


class PacketId(NamedTuple):
    """The header fields by which a receiver tells a packet from others. NAT changes only ``flow``."""

    flow: Flow
    """An ICMP error has the flow of an answer. Without a connection, the protocol and the ports are 0."""
    role: Role
    sequence: bytes = b""
    """TCP's sequence and acknowledgment number, a ping's sequence number, or UDP's length."""
    identification: bytes = b""
    """IPv4's identification and fragment offset."""


def identify(frame: bytes) -> PacketId:
    """Read the identifying fields of a frame, which may be truncated or malformed."""
    frame = vlan.without_tags(frame)
    data = frame[ethernet.HEADER_BYTES : _HEADERS_BYTES]
    if frame[12:14] == ethernet.ARP:
        role = Role.ASKS_NEIGHBOR if data[7:8] == bytes([arp.REQUEST]) else Role.TELLS_NEIGHBOR
        return PacketId(_between(*source_and_destination_ips(frame)), role)
    if (message := discovery.parse_frame(frame)) is not None:
        asks = isinstance(message, discovery.NeighborSolicitation)
        role = Role.ASKS_NEIGHBOR if asks else Role.TELLS_NEIGHBOR
        return PacketId(_between(*discovery.sender_and_target(frame)), role)
    identification = data[4:8] if frame[12:14] == ethernet.IPV4 else b""
    if (head := ip.peek_ip_header_in_frame(frame)) is None or (flow := peek_flow(data)) is None:
        return PacketId(_between(*source_and_destination_ips(frame)), Role.OTHER, b"", identification)
    return PacketId(flow, *_role_and_sequence(head, data[head.payload_at :]), identification)


def _between(source: bytes, destination: bytes) -> Flow:
    return Flow(0, (source, 0), (destination, 0))


def _role_and_sequence(head: ip.IpHeaderFields, payload: bytes) -> tuple[Role, bytes]:
    if head.protocol == ipv4.PROTOCOL_UDP:
        return Role.CARRIES, payload[4:6]
    if head.protocol == ipv4.PROTOCOL_TCP:
        return _tcp_role(head, payload) if len(payload) >= tcp.HEADER_BYTES else Role.OTHER, payload[4:12]
    if icmp.is_echo(payload, head.source):
        return Role.OPENS if payload[0] in _ECHO_REQUESTS else Role.ACCEPTS, payload[6:8]
    quoted = ip.peek_ip_header(payload[icmp.HEADER_BYTES :])
    assert quoted is not None, "an ICMP error has a flow only if it quotes a packet"
    return Role.REPORTS_ERROR, payload[icmp.HEADER_BYTES + quoted.payload_at :][6:8]


def _tcp_role(head: ip.IpHeaderFields, segment: bytes) -> Role:
    flags = segment[13]
    if flags & tcp.RST:
        return Role.RESETS
    if flags & tcp.SYN:
        return Role.ACCEPTS if flags & tcp.ACK else Role.OPENS
    if head.total_bytes - head.payload_at > 4 * (segment[12] >> 4):
        return Role.CARRIES
    return Role.CLOSES if flags & tcp.FIN else Role.ACKNOWLEDGES


@dataclass(slots=True, eq=False, repr=False)
class Hop:
    """One packet at one place. The hops of a packet form a tree, because a bridge can copy it."""

    node: str
    at_ns: int
    point: CapturePoint
    frame: bytes
    packet: PacketId
    length: int = 0
    """The length of the whole frame in bytes. The captured bytes may be fewer."""
    number: int = 0
    """Orders the hops of one node."""
    read_at: float = 0.0
    """When the reader got it, on the reader's clock."""
    verdict: str = ""
    """The drop reason, if it or one of its ``copies`` was dropped."""
    previous: Hop | None = None
    following: list[Hop] = field(default_factory=list)
    decision: FlowDecision | None = None
    """The record of the rewrite that has made this packet."""
    copies: int = 0
    """How many copies have left for other hosts."""
    siblings: list[Hop] = field(default_factory=list)
    """At a port: the first hops of its connection at this sandbox, in both directions."""
    relayed: Hop | None = None
    """At a SYN that docker-proxy has accepted: the SYN of the proxy's own connection."""
    is_relay: bool = False
    """Whether it is the ``relayed`` of another hop."""
    is_answered_by_bridge: bool = False
    has_lookalike: bool = False
    """Its sandbox has sent a packet with the same numbers and other addresses, without a record."""

    @property
    def is_between_hosts(self) -> bool:
        """Whether it is in a tunnel or on the LAN. Only the LAN's name has one word."""
        return self.point.outer is not None or " " not in self.point.interface

    @property
    def sandbox(self) -> str:
        """The container, balancer or host at whose port it is; "" between hosts."""
        return "" if self.is_between_hosts else self.point.interface.rpartition(" ")[0]

    @property
    def is_at_balancer(self) -> bool:
        """Whether it is at a port of a load balancer for swarm services."""
        return self.sandbox == INGRESS_SANDBOX or self.sandbox.startswith(BALANCER_PREFIX)

    @property
    def is_from_docker_proxy(self) -> bool:
        """Whether docker-proxy has made this packet.

        A host also relays its own calls to a service's port. That stands for DNAT: Docker has no proxy there.
        """
        if self.decision is None or self.decision.kind != DecisionKind.PROXY:
            return False
        return all(hop.sandbox != INGRESS_SANDBOX for hop in (*self.way_here(), *self.following))

    @property
    def is_at_addressee(self) -> bool:
        """Whether it is at the port that has the frame's destination address."""
        return self.point.port_mac == format_mac(self.frame[0:6])

    @property
    def has_ended(self) -> bool:
        """Whether the frame was delivered or dropped here, so that no further hop must follow."""
        return bool(self.verdict) or self.is_answered_by_bridge or self.point.stage in ("deliver", "answer")

    @property
    def loss(self) -> str:
        """The drop reason; "" if only a copy was dropped here, and the packet's path goes on."""
        return self.verdict if self.verdict and self.last() is self else ""

    @property
    def awaits_copies(self) -> bool:
        """Whether a copy has left for another host, and was not yet seen there."""
        return len(self.following) < self.copies

    @property
    def original_flow(self) -> Flow:
        """The packet's flow before this sandbox has rewritten it."""
        return (
            Flow.unpack(self.decision.before) if self.decision and self.decision.before else self.packet.flow
        )

    def way_here(self) -> list[Hop]:
        """Return the packet's hops from the first known one to this one."""
        way = [self]
        while (previous := way[-1].previous) is not None:
            way.append(previous)
        return way[::-1]

    def tree(self, *, in_one_network: bool = False) -> Iterator[Hop]:
        """Yield this hop, and all later hops of the packet and its copies."""
        waiting = [self]
        while waiting:
            yield (hop := waiting.pop())
            if not (in_one_network and hop.point.stage == "deliver"):
                waiting += reversed(hop.following)

    def last(self, *, in_one_network: bool = False) -> Hop:
        """Return the last hop of the packet. Of several copies, that for the addressee counts."""
        hop = self
        while len(hop.following) == 1 and not hop.verdict:
            if in_one_network and hop.point.stage == "deliver":
                return hop
            hop = hop.following[0]
        if not hop.following:
            return hop
        hops = [*hop.tree(in_one_network=in_one_network)]
        inside = set(hops)
        ends = [hop for hop in hops if hop.verdict or inside.isdisjoint(hop.following)]
        return ends[0] if len(ends) == 1 else max(ends, key=_progress)


def _progress(hop: Hop) -> tuple[int, bool, bool, int]:
    way = hop.way_here()
    has_arrived = hop.point.stage == "deliver" if hop.frame[0] & 1 else hop.is_at_addressee
    networks = sum(passed.point.stage == "transmit" for passed in way)
    return networks, has_arrived, hop.verdict not in _OF_SPARE_COPIES, len(way)
