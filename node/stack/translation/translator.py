"""A host's NAT: DNAT for published ports, masquerading for outgoing connections (RFC 3022).

A packet's destination is rewritten before routing, and its source after routing and filtering, as in Linux's
hooks prerouting and postrouting (net/netfilter/nf_nat_core.c). The NAT table has an entry for each direction
of a connection, so replies are translated back.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ...datapath.observers import DecisionObserver
from ...model.capture import DecisionKind, FlowDecision
from ...wire import ipv4
from ...wire.ipv4 import Packet
from ...wire.tcp import FIN, RST, SYN
from ..interface import LOOPBACK
from . import rewrite
from .capacity import NatTableQuota, SourcePortAllocator, TranslationTableFull
from .flow import End, Flow, flow_in_icmp_error, flow_of, owning_flow
from .offloads import MACHINE_PORTS, OFFLOADED_IDLE_S, OffloadedConnections

ICMP_S = 30.0
UDP_S = 120.0
"""Linux's nf_conntrack_udp_timeout_stream."""
TCP_S = 432_000.0
"""Linux's nf_conntrack_tcp_timeout_established: five days."""
TCP_ENDING_S = 120.0
"""After FIN or RST: Linux's nf_conntrack_tcp_timeout_fin_wait."""
TCP_UNANSWERED_S = 120.0
"""Linux's nf_conntrack_tcp_timeout_syn_sent."""

IsTaken = Callable[[Flow], bool]
"""Whether a socket of the host already receives packets of this flow."""
FindPublished = Callable[[int, End, str], End | None]
"""Takes protocol, destination and incoming interface; returns the container that serves the port, or None."""


@dataclass(slots=True, eq=False)
class NatFlowEntry:
    """A NAT table entry: the new source or destination for the packets of one direction of a connection."""

    flow: Flow
    source: End | None = None
    destination: End | None = None
    expiry: float = 0.0
    is_ending: bool = False
    """TCP only: one side has sent FIN or RST."""
    other: NatFlowEntry | None = None
    is_answer: bool = False
    """This is the reply direction."""
    has_packets: bool = False
    """A packet has been seen in this direction."""
    last_packet_at: float = 0.0
    is_established: bool = False
    """TCP only: both sides have sent packets, and neither a FIN or RST."""
    packets: int = 0

    @property
    def client_address(self) -> bytes:
        """The flow's source address. In a client-to-server entry, this is who opened the connection."""
        return self.flow.source[0]


@dataclass(frozen=True, slots=True)
class PacketAfterDnat:
    """A packet after DNAT, with the table entry of its flow."""

    packet: Packet
    row: NatFlowEntry | None = None
    is_known: bool = False
    """The packet belongs to a connection that the rules have allowed before."""


class NatTable:
    """The connection tracking and NAT table of a host.

    The callback ``find_published`` returns the container address and port behind a published port, if any.
    """

    def __init__(
        self,
        find_published: FindPublished,
        is_taken: IsTaken,
        observers: Sequence[DecisionObserver] = (),
        may_offload: Callable[[NatFlowEntry], bool] = lambda row: False,
    ) -> None:
        self.offloads = OffloadedConnections(may_offload)
        self.on_unknown_reply: Callable[[int], None] = lambda port: None
        """May add a connection of the real machine from this port, when a packet for the port is unknown."""
        self.on_proxied: Callable[[NatFlowEntry], None] = lambda row: None
        """Called by add_proxied_connection()."""
        self._observers = observers
        self._find_published = find_published
        self._is_taken = is_taken
        self.on_removed: Callable[[NatFlowEntry], None] = lambda row: None
        self._rows: dict[Flow, NatFlowEntry] = {}
        self._capacity = NatTableQuota(self.remove_connection)
        self._ports: defaultdict[tuple[int, bytes], SourcePortAllocator] = defaultdict(SourcePortAllocator)

    def __len__(self) -> int:
        """How many entries the table has."""
        return len(self._rows)

    def translate_destination(self, packet: Packet, interface: str, now: float) -> PacketAfterDnat:
        """Translate the destination of an incoming packet, before routing. Raises TranslationTableFull."""
        if (quoted := flow_in_icmp_error(packet)) is not None:
            return self._translate_icmp_error(packet, quoted, now)
        flow = flow_of(packet)
        if flow is None:
            return PacketAfterDnat(packet)
        row = self.find_or_take_over(flow, now)
        if row is not None:
            is_new = not (row.has_packets or row.is_answer)  # add_proxied_connection() has made it
            _refresh_timeout(row, packet, now)
            if flow.protocol == ipv4.PROTOCOL_TCP and row.other is not None:
                first = row.other if row.is_answer else row
                (self.offloads.count_packet if row.is_established else self.offloads.remove)(first)
            if self._observers:
                self.record_rewrite(row, is_local=interface == LOOPBACK, is_new=is_new)
            if row.destination is not None:
                packet = rewrite.with_destination(packet, row.destination)
            return PacketAfterDnat(packet, row, is_known=True)
        served = self._find_published(flow.protocol, flow.destination, interface)
        if served is None:
            return PacketAfterDnat(packet)
        answer = Flow(flow.protocol, served, flow.source)
        row = self._add_connection(
            NatFlowEntry(flow, destination=served), NatFlowEntry(answer, source=flow.destination), now
        )
        _refresh_timeout(row, packet, now)
        self.record_rewrite(row, is_local=interface == LOOPBACK, is_new=True)
        return PacketAfterDnat(rewrite.with_destination(packet, served), row)

    def find_or_take_over(self, flow: Flow, now: float) -> NatFlowEntry | None:
        """Return the entry of an incoming flow, which may be a reply on a connection of the fast path."""
        row = self.find_entry(flow, now)
        if row is None and flow.protocol == ipv4.PROTOCOL_TCP and flow.destination[1] in MACHINE_PORTS:
            self.on_unknown_reply(flow.destination[1])
            return self.find_entry(flow, now)
        return row

    def record_rewrite(self, row: NatFlowEntry, *, is_local: bool = False, is_new: bool = False) -> None:
        """Tell the observers that ``row`` translates a packet. Call it before the packet is sent on.

        ``is_local`` says that the host has sent the packet, and ``is_new`` that the row was made for it.
        """
        if not self._observers or row.other is None or row.other.flow.reversed == row.flow:
            return
        opening = row.other if row.is_answer else row
        decision = FlowDecision(
            kind=DecisionKind.DNAT if opening.destination else DecisionKind.MASQUERADE,
            before=row.flow.packed,
            after=row.other.flow.reversed.packed,
            is_reply=row.is_answer,
            is_local=is_local,
            is_new=is_new,
        )
        for observer in self._observers:
            observer(decision)

    def apply_source_nat(
        self, arrived: PacketAfterDnat, packet: Packet, snat_address: bytes | None, now: float
    ) -> Packet:
        """Apply source NAT to an outgoing packet, and return the result. Raises TranslationTableFull.

        A known connection follows its table entry. A new connection is masqueraded behind ``snat_address``,
        or keeps its source if that is None.
        """
        row, about = arrived.row, flow_in_icmp_error(packet)
        if row is None and about is None:
            row = (
                self._track_without_nat(packet, now)
                if snat_address is None
                else self._track_masqueraded_flow(packet, snat_address, now)
            )
        if row is None or row.source is None:
            return packet
        if about is None:
            return rewrite.with_source(packet, row.source)
        # Restore the quoted packet, so that its sender recognizes it. The error's source may need SNAT too.
        icmp_error = rewrite.rewrite_icmp_quoted_addresses(packet, destination=row.source)
        return (
            rewrite.rewrite_icmp_outer_addresses(icmp_error, row.source[0], icmp_error.destination)
            if icmp_error.source == row.flow.source[0]
            else icmp_error
        )

    def sender_of(self, packet: Packet) -> bytes:
        """Return the source address that an outgoing packet had before SNAT."""
        row = self._rows.get(flow.reversed) if (flow := flow_of(packet)) else None
        return row.destination[0] if row and row.destination else packet.source

    def original_flow(self, leaving: Flow) -> Flow:
        """Return the addresses and ports that an outgoing flow had before NAT rewrote them."""
        row = self._rows.get(leaving.reversed)
        return leaving if row is None or row.other is None else row.other.flow

    def entry_of(self, packet: Packet, *, of_reply: bool = False) -> NatFlowEntry | None:
        """Return the entry that would translate a packet, or a reply to it. This changes nothing."""
        flow = owning_flow(packet)
        return None if flow is None else self._rows.get(flow.reversed if of_reply else flow)

    def destination_after_dnat(self, packet: Packet, interface: str) -> bytes:
        """Return the address to which an incoming packet would go. This changes nothing."""
        served = None
        if (row := self.entry_of(packet)) is not None:
            served = row.destination
        elif (flow := flow_of(packet)) is not None:
            served = self._find_published(flow.protocol, flow.destination, interface)
        return packet.destination if served is None else served[0]

    def adopt_connection(self, first: Flow, reply: Flow, now: float) -> NatFlowEntry:
        """Add a connection that a kernel translates, and return its entry. Raises TranslationTableFull."""
        entries = []
        for flow, leaving in (first, reply.reversed), (reply, first.reversed):
            if (outdated := self._rows.get(flow)) is not None:
                self.remove_connection(outdated)
            # The identifier of a ping stands for both ports, so only the address tells which end has changed.
            compared = slice(1 if flow.protocol == ipv4.PROTOCOL_ICMP else 2)
            entry = NatFlowEntry(flow, expiry=now + UDP_S, has_packets=flow is first, last_packet_at=now)
            if leaving.source[compared] != flow.source[compared]:
                entry.source = leaving.source
            if leaving.destination[compared] != flow.destination[compared]:
                entry.destination = leaving.destination
            entries.append(entry)
        return self._add_connection(entries[0], entries[1], now)

    def add_proxied_connection(self, first: Flow, onward: Flow, now: float, *, is_established: bool) -> None:
        """Have a connection go on as ``onward``, or from another free port. Raises TranslationTableFull."""
        if (outdated := self._rows.get(first)) is not None:
            self.remove_connection(outdated)
        address = onward.source[0]
        reply = onward.reply_flow_after_snat((address, self._choose_source_port(onward, address)))
        row = self.adopt_connection(first, reply, now)
        for entry in filter(None, (row, row.other)):
            entry.has_packets = is_established
        self.on_proxied(row)

    def extend_connection_timeout(self, row: NatFlowEntry, idle_s: float, now: float) -> None:
        """Keep an offloaded connection from expiring. Its last packet in the kernel was ``idle_s`` ago."""
        for entry in filter(None, (row, row.other)):
            entry.last_packet_at = max(entry.last_packet_at, now - idle_s)
            entry.expiry = entry.last_packet_at + TCP_S
        if row.last_packet_at < now - OFFLOADED_IDLE_S:
            self.offloads.remove(row)

    def unexpired_connections(self, now: float) -> list[NatFlowEntry]:
        """Return the client-to-server NAT entry of each unexpired connection, oldest first."""
        return [row for row in self._rows.values() if not row.is_answer and row.expiry > now]

    def remove_connection(self, row: NatFlowEntry) -> None:
        """Remove a connection's entries; its next packet is treated as new."""
        for gone in (row, row.other):
            if gone is None:
                continue
            self._capacity.release_slot(gone)
            self.offloads.remove(gone)
            if self._rows.get(gone.flow) is gone:
                del self._rows[gone.flow]
                self.on_removed(gone)

    def remove_entries_for_address(self, address: bytes) -> None:
        """Remove every NAT entry whose original or translated source or destination is ``address``."""
        for row in list(self._rows.values()):
            ends = (row.flow.source, row.flow.destination, row.source, row.destination)
            if any(end is not None and end[0] == address for end in ends):
                self.remove_connection(row)

    def _translate_icmp_error(self, packet: Packet, quoted: Flow, now: float) -> PacketAfterDnat:
        """Translate an ICMP error according to the connection of the packet that it quotes."""
        row = self.find_entry(quoted.reversed, now)
        if row is None:
            return PacketAfterDnat(packet)
        self.record_rewrite(row)
        if row.destination is not None:
            packet = rewrite.rewrite_icmp_quoted_addresses(packet, source=row.destination)
            packet = rewrite.rewrite_icmp_outer_addresses(packet, packet.source, row.destination[0])
        return PacketAfterDnat(packet, row, is_known=True)

    def _track_without_nat(self, packet: Packet, now: float) -> NatFlowEntry | None:
        """Add table entries for a connection that needs no NAT, so that its replies also pass unchanged."""
        flow = flow_of(packet)
        if flow is None or flow.reversed in self._rows:
            return None
        row = self._add_connection(NatFlowEntry(flow), NatFlowEntry(flow.reversed), now)
        _refresh_timeout(row, packet, now)
        return row

    def _track_masqueraded_flow(self, packet: Packet, host: bytes, now: float) -> NatFlowEntry | None:
        """Track a new masqueraded connection, keeping its source port if that is free."""
        flow = flow_of(packet)
        if flow is None:
            return None
        port = self._choose_source_port(flow, host)
        answer = flow.reply_flow_after_snat((host, port))
        row = self._add_connection(
            NatFlowEntry(flow, source=(host, port)), NatFlowEntry(answer, destination=flow.source), now
        )
        _refresh_timeout(row, packet, now)
        self.record_rewrite(row, is_new=True)
        return row

    def _choose_source_port(self, flow: Flow, host: bytes) -> int:
        def is_free(port: int) -> bool:
            answer = flow.reply_flow_after_snat((host, port))
            return answer not in self._rows and not self._is_taken(answer)

        return self._ports[flow.protocol, host].choose_free_port(flow.source[1], is_free)

    # -- the table --------------------------------------------------------------------------------

    def find_entry(self, flow: Flow, now: float) -> NatFlowEntry | None:
        """Return the entry of a flow, unless it has expired."""
        row = self._rows.get(flow)
        if row is not None and row.expiry <= now:
            self.remove_connection(row)
            return None
        return row

    def _add_connection(self, row: NatFlowEntry, answer: NatFlowEntry, now: float) -> NatFlowEntry:
        if (clashing := self.find_entry(answer.flow, now)) is not None:
            if not clashing.is_ending:
                raise TranslationTableFull
            self.remove_connection(clashing)
        self._capacity.reserve_slot(row, now)
        row.other, answer.other = answer, row
        answer.is_answer = True
        self._rows[row.flow] = row
        self._rows[answer.flow] = answer
        return row


def _refresh_timeout(row: NatFlowEntry, packet: Packet, now: float) -> None:
    """Update a connection's state and expiry time after a packet, in both of its NAT entries."""
    other = row.other
    assert other is not None, "the table has both directions"
    row.has_packets = True
    lifetime = UDP_S
    if packet.protocol == ipv4.PROTOCOL_ICMP:
        lifetime = ICMP_S
    elif packet.protocol == ipv4.PROTOCOL_TCP:
        flags = packet.payload[13] if len(packet.payload) > 13 else 0
        row.is_ending = bool(flags & (FIN | RST)) or (row.is_ending and not flags & SYN)
        other.is_ending = row.is_ending
        row.is_established = other.is_established = other.has_packets and not row.is_ending
        if row.is_established:
            lifetime = TCP_S
        elif row.is_ending:
            lifetime = TCP_ENDING_S
        else:
            lifetime = TCP_UNANSWERED_S
    row.last_packet_at = other.last_packet_at = now
    row.expiry = other.expiry = now + lifetime
