"""Load-balances connections over the tasks of services, by NAT (Linux: net/netfilter/ipvs).

A packet from a client to a service's virtual IP becomes a packet from the balancer to a task, and replies are
translated back. The first packet of a connection picks the task. The NAT table has an entry for each
direction, keyed by the five-tuple. Packets are rewritten as raw bytes, because parsing and serializing them
takes five times as long.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from msgspec.structs import replace

from ...datapath.observers import DecisionObserver
from ...model.capture import DecisionKind, FlowDecision
from ...wire import ipv4, tcp, udp
from ...wire.ipv4 import Packet
from . import rewrite
from .back_ends import BalancerBackendPool
from .capacity import NatTableQuota, SourcePortAllocator, TranslationTableFull
from .flow import End, Flow, flow_in_icmp_error
from .lifetimes import ESTABLISHED, OPENING, UDP, ConntrackState, conntrack_state_after_packet
from .offloads import MACHINE_PORTS, OFFLOADED_IDLE_S, OffloadedConnections

_PLAIN_HEADER = 0x45
"""Version 4, and a header without options."""
_FRAGMENT_BITS = 0x3FFF
_CHECKSUM_AT = {ipv4.PROTOCOL_TCP: 36, ipv4.PROTOCOL_UDP: 26}
"""The offset of the transport checksum from the packet's first byte."""
_BYTES_MIN = {
    ipv4.PROTOCOL_TCP: ipv4.HEADER_BYTES + tcp.HEADER_BYTES,
    ipv4.PROTOCOL_UDP: ipv4.HEADER_BYTES + udp.HEADER_BYTES,
}
_TCP_FLAGS_AT = 33
_FIN_SYN_RST = 0x07

Key = bytes
"""Protocol, source, destination, source port and destination port."""


class NoBackendAvailable(Exception):
    """The service has no task that accepts new connections."""


@dataclass(slots=True, eq=False)
class TrackedConnection:
    """The balancer's state for one connection between a client and a task."""

    original: Flow
    """From the client to the service, as the client knows it."""
    reply: Flow
    """From the task to the balancer."""
    back_ends: BalancerBackendPool
    lifetime: ConntrackState
    expiry: float = 0.0
    packets: int = 0
    choices: int = 0
    """The number of tasks among which its task was chosen."""

    @property
    def client_address(self) -> bytes:
        """The address that opened the connection."""
        return self.original.source[0]

    @property
    def last_packet_at(self) -> float:
        """The time in seconds of the connection's most recent packet, in either direction."""
        return self.expiry - self.lifetime.seconds

    @property
    def is_established(self) -> bool:
        """Whether this is a TCP connection in the established state."""
        return self.lifetime is ESTABLISHED


@dataclass(slots=True, eq=False)
class BalancerNatEntry:
    """A NAT entry: the new addresses and ports for one direction of a load-balanced connection."""

    conversation: TrackedConnection
    is_from_client: bool
    translated: Flow
    """The new source and destination."""
    ends: bytes
    """The new addresses and ports, in wire format."""
    header_change: int
    """The incremental change to the IP header's sum, including the TTL decrement."""
    payload_change: int


class Balancer:
    """The load balancer of one network: its services and its connection table."""

    def __init__(self, observers: Sequence[DecisionObserver] = ()) -> None:
        self._observers = observers
        self.own = bytes(4)
        """The balancer's address in the network; tasks see it as the source of all clients."""
        self.virtual: dict[bytes, BalancerBackendPool] = {}
        """Services by virtual address. All their ports lead to the same port of a task."""
        self.published: dict[tuple[int, int], tuple[BalancerBackendPool, int]] = {}
        """Services by protocol and published port, with the port of their tasks."""
        self.offloads: OffloadedConnections[TrackedConnection] = OffloadedConnections()
        self.machine_address = b""
        """The address from which the real machine's connections come, if the fast path may open them."""
        self.on_unknown_reply: Callable[[int], None] | None = None
        """May adopt a connection of the real machine from a port for which an unknown packet has come."""
        self._rows: dict[Key, BalancerNatEntry] = {}
        self._capacity = NatTableQuota(self._remove_connection)
        self._ports = SourcePortAllocator()

    def translate_packet(self, packet: bytes, now: float) -> bytes | None:
        """Rewrite a packet to or from a service (NAT); return None if it belongs to no service.

        The packet must be unfragmented IPv4 without options or padding. Raises NoBackendAvailable or
        TranslationTableFull.
        """
        protocol = packet[9]
        if len(packet) < _BYTES_MIN.get(protocol, 1 << 16):
            return None
        row = self._rows.get(packet[9:10] + packet[12:24])
        if self.on_unknown_reply is not None and (row is None or row.conversation.expiry <= now):
            row = self._adopt_if_reply(packet, self.on_unknown_reply)
        if row is None or row.conversation.expiry <= now or _is_syn_for_unavailable_task(packet, row):
            row = self._track_new_connection(packet, now)
            if row is None:
                return None
            if self._observers:
                self._record_rewrite(row, is_new=True)
        elif self._observers:
            self._record_rewrite(row)
        conversation = row.conversation
        if protocol == ipv4.PROTOCOL_TCP:
            flags = packet[_TCP_FLAGS_AT]
            if flags & _FIN_SYN_RST or conversation.lifetime is OPENING:
                conversation.lifetime = conntrack_state_after_packet(
                    conversation.lifetime, flags, row.is_from_client
                )
                self.offloads.remove(conversation)
            elif conversation.lifetime is ESTABLISHED:
                self.offloads.count_packet(conversation)
        conversation.expiry = now + conversation.lifetime.seconds
        return _rewrite_packet(packet, row)

    def _record_rewrite(self, row: BalancerNatEntry, *, is_new: bool = False) -> None:
        connection = row.conversation
        decision = FlowDecision(
            kind=DecisionKind.BALANCER,
            before=(connection.original if row.is_from_client else connection.reply).packed,
            after=row.translated.packed,
            is_reply=not row.is_from_client,
            service=connection.back_ends.service,
            tasks=connection.choices,
            is_new=is_new,
        )
        for observer in self._observers:
            observer(decision)

    def translate_icmp_error(self, packet: Packet) -> Packet | None:
        """Apply NAT to an ICMP error about a load-balanced connection, and return the rewritten packet.

        Return None if the error concerns no connection that the balancer knows.
        """
        quoted = flow_in_icmp_error(packet)
        row = None if quoted is None else self._rows.get(quoted.reversed.packed)
        if row is None:
            return None
        if self._observers:
            self._record_rewrite(row)
        source, destination = row.translated.source, row.translated.destination
        icmp_error = rewrite.rewrite_icmp_quoted_addresses(packet, source=destination, destination=source)
        return replace(icmp_error, source=source[0], destination=destination[0], ttl=packet.ttl - 1)

    def original_flow(self, leaving: Flow) -> Flow:
        """Return the addresses and ports that an outgoing flow had before the balancer rewrote them."""
        row = self._rows.get(leaving.reversed.packed)
        return leaving if row is None else row.translated.reversed

    def unexpired_connections(self, now: float) -> list[TrackedConnection]:
        """Return the connections that have not expired, oldest first."""
        return [
            row.conversation
            for row in self._rows.values()
            if row.is_from_client and row.conversation.expiry > now
        ]

    def remove_connections_to_task(self, back_ends: BalancerBackendPool, task: bytes) -> None:
        """Remove the tracked connections to a task that is gone, so that no more packets are sent to it."""
        for connection in [row.conversation for row in self._rows.values() if row.is_from_client]:
            if connection.back_ends is back_ends and connection.reply.source[0] == task:
                self._remove_connection(connection)

    # -- offloading -------------------------------------------------------------------------------

    def extend_connection_timeout(self, conversation: TrackedConnection, idle_s: float, now: float) -> None:
        """Keep a connection from expiring while its packets bypass the balancer on the kernel's fast path.

        ``idle_s`` is the number of seconds since the kernel last saw a packet. A connection that has been
        idle for too long is taken off the fast path.
        """
        conversation.expiry = max(conversation.expiry, now - idle_s + ESTABLISHED.seconds)
        if conversation.last_packet_at < now - OFFLOADED_IDLE_S:
            self.offloads.remove(conversation)

    def _adopt_if_reply(self, packet: bytes, adopt: Callable[[int], None]) -> BalancerNatEntry | None:
        port = int.from_bytes(packet[22:24], "big")
        if packet[9] == ipv4.PROTOCOL_TCP and packet[16:20] == self.own and port in MACHINE_PORTS:
            adopt(port)
        return self._rows.get(packet[9:10] + packet[12:24])

    def adopt_connection(self, original: Flow, task: bytes, last_packet_at: float) -> None:
        """Add a TCP connection to a published port that the fast path has opened, unless its task is gone."""
        back_ends, port = self.published[original.protocol, original.destination[1]]
        reply = Flow(original.protocol, (task, port), (self.own, original.source[1]))
        for flow in original, reply:
            if (outdated := self._rows.get(flow.packed)) is not None:
                self._remove_connection(outdated.conversation)
        if task in dict(back_ends.list_backend_states()):
            expiry = last_packet_at + ESTABLISHED.seconds
            connection = TrackedConnection(original, reply, back_ends, ESTABLISHED, expiry)
            connection.choices = back_ends.choices
            with suppress(TranslationTableFull):  # its packets get a reset
                self._add_connection(connection, last_packet_at)

    # -- the table --------------------------------------------------------------------------------

    def _track_new_connection(self, packet: bytes, now: float) -> BalancerNatEntry | None:
        """Choose a service's task for the connection that ``packet`` opens, and create its NAT entries.

        Return None if the packet is not addressed to a service, or is a TCP segment without SYN.
        """
        protocol = packet[9]
        client = packet[12:16], int.from_bytes(packet[20:22], "big")
        called = packet[16:20], int.from_bytes(packet[22:24], "big")
        back_ends, port = self.virtual.get(called[0]), called[1]
        if back_ends is None:
            back_ends, port = self.published.get((protocol, called[1]), (None, 0))
        if back_ends is None:
            return None
        if protocol == ipv4.PROTOCOL_TCP and not packet[_TCP_FLAGS_AT] & tcp.SYN:
            return None  # its connection has expired or was removed: the caller resets it
        address = back_ends.choose_next_task()
        if address is None:
            raise NoBackendAvailable
        task = address, port
        original = Flow(protocol, client, called)
        if (old := self._rows.get(original.packed)) is not None:
            self._remove_connection(old.conversation)
        reply = Flow(protocol, task, (self.own, self._choose_source_port(protocol, client, task)))
        lifetime = UDP if protocol == ipv4.PROTOCOL_UDP else OPENING
        conversation = TrackedConnection(original, reply, back_ends, lifetime, choices=back_ends.choices)
        return self._add_connection(conversation, now)

    def _add_connection(self, conversation: TrackedConnection, now: float) -> BalancerNatEntry:
        original, reply = conversation.original, conversation.reply
        self._capacity.reserve_slot(conversation, now)
        row = self._rows[original.packed] = _make_nat_entry(conversation, original, reply.reversed)
        self._rows[reply.packed] = _make_nat_entry(conversation, reply, original.reversed)
        return row

    def _choose_source_port(self, protocol: int, client: End, task: End) -> int:
        """Choose the source port for the balancer's connection to a task.

        The client's source port is kept if it is free. Raises TranslationTableFull.
        """
        is_other = protocol == ipv4.PROTOCOL_TCP and self.machine_address not in (b"", client[0])

        def is_free(port: int) -> bool:
            if is_other and port in MACHINE_PORTS:
                return False
            return Flow(protocol, task, (self.own, port)).packed not in self._rows

        return self._ports.choose_free_port(client[1], is_free)

    def _remove_connection(self, conversation: TrackedConnection) -> None:
        self.offloads.remove(conversation)
        self._capacity.release_slot(conversation)
        for flow in (conversation.original, conversation.reply):
            self._rows.pop(flow.packed, None)


def is_unfragmented_without_options(packet: bytes) -> bool:
    """Whether an IPv4 packet is unfragmented and has no options or padding, as the balancer requires."""
    return (
        len(packet) >= ipv4.HEADER_BYTES
        and packet[0] == _PLAIN_HEADER
        and not int.from_bytes(packet[6:8], "big") & _FRAGMENT_BITS
        and int.from_bytes(packet[2:4], "big") == len(packet)
    )


def _is_syn_for_unavailable_task(packet: bytes, row: BalancerNatEntry) -> bool:
    """Whether a SYN reuses the ports of a tracked connection whose task accepts no new connections.

    The balancer must then choose another task, as Linux does with Docker's setting expire_nodest_conn
    (ip_vs_core.c). The result is always False for UDP.
    """
    return (
        packet[9] == ipv4.PROTOCOL_TCP
        and packet[_TCP_FLAGS_AT] & (tcp.SYN | tcp.ACK) == tcp.SYN
        and row.is_from_client
        and not row.conversation.back_ends.takes_new(row.conversation.reply.source[0])
    )


def _make_nat_entry(conversation: TrackedConnection, flow: Flow, translated: Flow) -> BalancerNatEntry:
    old, new = flow.packed[1:], translated.packed[1:]
    return BalancerNatEntry(
        conversation,
        is_from_client=flow is conversation.original,
        translated=translated,
        ends=new,
        header_change=int.from_bytes(new[:8], "big") - int.from_bytes(old[:8], "big") - 0x0100,
        payload_change=int.from_bytes(new, "big") - int.from_bytes(old, "big"),
    )


def _rewrite_packet(packet: bytes, row: BalancerNatEntry) -> bytes:
    """Rewrite addresses and ports, decrement the TTL, and adjust the checksums (RFC 1624)."""
    checksum_at = _CHECKSUM_AT[packet[9]]
    old_checksum = packet[checksum_at : checksum_at + 2]
    if old_checksum == b"\0\0" and packet[9] == ipv4.PROTOCOL_UDP:
        new_checksum = old_checksum  # a UDP checksum of 0 means "no checksum"
    else:
        new_checksum = _adjust_checksum(old_checksum, row.payload_change)
        if new_checksum == b"\0\0" and packet[9] == ipv4.PROTOCOL_UDP:
            new_checksum = b"\xff\xff"
    return b"".join(
        (
            packet[:8],
            bytes((packet[8] - 1, packet[9])),
            _adjust_checksum(packet[10:12], row.header_change),
            row.ends,
            packet[24:checksum_at],
            new_checksum,
            memoryview(packet)[checksum_at + 2 :],
        )
    )


def _adjust_checksum(checksum: bytes, change: int) -> bytes:
    """Add ``change`` to a ones' complement checksum, which is arithmetic modulo 65535 (wire/checksum.py)."""
    total = (0xFFFF - int.from_bytes(checksum, "big") + change) % 0xFFFF
    return (0xFFFF - total if total else 0).to_bytes(2, "big")
