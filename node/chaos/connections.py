"""Tracks connections, so that a partition can cut only new connections, or only established ones.

A TCP connection begins with its SYN. TCP is tracked only while such a partition is active, because an
untracked connection must be older than the partition. Other flows begin with their first packet, and end
after IDLE_S idle seconds. They are tracked at all times; edge/fast_path/recent_flows.py reports the flows
that the kernel has forwarded.

As in Linux's conntrack, a packet opens a connection only if no fault drops the packet. A connection's start
is recorded as the sequence number of the latest fault, and not as a time, because on virtual time a packet
and a fault can occur at the same instant.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from struct import Struct
from typing import NamedTuple

from ..wire import ethernet, icmp, ip, ipv4, tcp, vlan

IDLE_S = 120
"""Linux's nf_conntrack_udp_timeout_stream."""
CONNECTIONS_MAX = 32_768
"""The most connections in each table, TCP and non-TCP. A full table evicts the half that was idle longest."""

_PORTS = Struct("!HH").pack
_HEADERS_BYTES = 512
_PLAIN_IPV4 = ethernet.IPV4 + b"\x45"
"""The EtherType and the first byte of an IPv4 header without options."""


class FlowId(NamedTuple):
    """Identifies one direction of a connection by its protocol, addresses and ports.

    For a ping, both ports are the ICMP echo identifier. For other protocols without ports, both are 0.
    """

    protocol: int
    source: bytes
    destination: bytes
    source_port: int = 0
    destination_port: int = 0

    def connection_tracking_keys(self) -> tuple[bytes, bytes]:
        """Return this flow's two keys in the connection-tracking table: forward and reverse.

        The key of a UDP flow has the layout of the packet headers, so it can be sliced out of a packet.
        """
        protocol = b"" if self.protocol == ipv4.PROTOCOL_UDP else bytes([self.protocol])
        return (
            self.source + self.destination + _PORTS(self.source_port, self.destination_port) + protocol,
            self.destination + self.source + _PORTS(self.destination_port, self.source_port) + protocol,
        )


class PacketConntrackState(NamedTuple):
    """Information about a packet's connection, which faults use to tell new from established traffic."""

    after_fault: int
    """The connection is new for the faults up to this sequence number, and established for later ones."""
    is_reply: bool = False
    """Whether the packet goes to the end that has opened the connection."""
    has_payload: bool = False
    """Whether the packet is a TCP segment with data."""
    opens: FlowId | None = None
    """The packet's flow, if this is the first packet of a connection."""


@dataclass(slots=True)
class _ConnectionEntry:
    after_fault: int
    opening_key: bytes
    used_at: float


class ConnectionTracker:
    """The connection-tracking table with which a node's faults tell new connections from established ones.

    The methods take ``now`` in seconds of the unskewed clock.
    """

    def __init__(self) -> None:
        self.are_selected = False
        """Whether a fault in force selects flows."""
        self.newest_fault = 0
        """The sequence number of the newest fault that selects flows."""
        self._complete_until = 0
        """The sequence number of the last flow-selecting fault for which all earlier flows are known."""
        self._has_fast_path = False
        self._tcp: dict[bytes, _ConnectionEntry] = {}
        self._others: dict[bytes, _ConnectionEntry] = {}
        self._swept_at = 0.0

    def on_fault_started(self, number: int) -> None:
        """Record that a fault has started, so that connections opened from now on count as new for it.

        ``number`` is the fault's sequence number.
        """
        self.are_selected, self.newest_fault = True, number
        if not self._has_fast_path:
            self._complete_until = number

    # -- packets ----------------------------------------------------------------------------------

    def track_datagram(self, datagram: bytes, now: float) -> None:
        """Create or refresh the connection-tracking entry for a VXLAN datagram that no fault has dropped.

        This runs for nearly every packet, so it must be fast.
        """
        if datagram[20:23] == _PLAIN_IPV4 and len(datagram) >= 46:
            protocol = datagram[31]
            if protocol == ipv4.PROTOCOL_TCP and not self.are_selected:
                return
            entry = None
            if protocol == ipv4.PROTOCOL_UDP:
                entry = self._others.get(datagram[34:46])
            elif protocol == ipv4.PROTOCOL_ICMP and datagram[42] in (icmp.ECHO_REQUEST, icmp.ECHO_REPLY):
                identifier = datagram[46:48]
                entry = self._others.get(datagram[34:42] + identifier + identifier + datagram[31:32])
            if entry is not None and now - entry.used_at < IDLE_S:
                entry.used_at = now
                return
        self.record_new_connection(self.tracking_state_of_frame(datagram[8:_HEADERS_BYTES], now), now)

    def tracking_state_of_frame(self, frame: bytes, now: float) -> PacketConntrackState | None:
        """Return the connection-tracking state of a frame.

        Return None if the frame belongs to no connection, like ARP, an ICMP error or a later fragment.
        """
        frame = vlan.without_tags(frame)
        head = ip.peek_ip_header_in_frame(frame)
        if head is None or not head.is_first:
            return None
        begin = ethernet.HEADER_BYTES + head.payload_at
        return self._look_up_connection(
            head, frame[begin : begin + 20], head.total_bytes - head.payload_at, now
        )

    def tracking_state_of_packet(self, packet: ipv4.Packet, now: float) -> PacketConntrackState | None:
        """Return the connection-tracking state of an unfragmented IP packet or a first fragment.

        Return None if the packet belongs to no tracked connection.
        """
        return self._look_up_connection(packet, packet.payload[:20], len(packet.payload), now)

    def _look_up_connection(
        self, packet: ip.IpHeaderFields | ipv4.Packet, header: bytes, size: int, now: float
    ) -> PacketConntrackState | None:
        """Return the connection-tracking state of a packet, and mark its connection as used.

        ``header`` is the beginning of the IP payload, and ``size`` is the payload's whole length in bytes.
        """
        is_tcp = packet.protocol == ipv4.PROTOCOL_TCP
        if is_tcp and (not self.are_selected or len(header) < 20):
            return None
        flow = _flow_id(packet, header)
        if flow is None:
            return None
        key, _ = flow.connection_tracking_keys()
        has_payload = is_tcp and size > 4 * (header[12] >> 4)
        if is_tcp and header[13] & (tcp.SYN | tcp.ACK) == tcp.SYN:
            return PacketConntrackState(self.newest_fault, has_payload=has_payload, opens=flow)
        entry = self._tcp.get(key) if is_tcp else self._unexpired_entry(key, now)
        if entry is not None:
            entry.used_at = now
            return PacketConntrackState(entry.after_fault, key != entry.opening_key, has_payload)
        return (
            PacketConntrackState(0, has_payload=has_payload)
            if is_tcp
            else PacketConntrackState(self._complete_until, opens=flow)
        )

    def _unexpired_entry(self, key: bytes, now: float) -> _ConnectionEntry | None:
        entry = self._others.get(key)
        return entry if entry is not None and now - entry.used_at < IDLE_S else None

    def record_new_connection(self, tracked: PacketConntrackState | None, now: float) -> None:
        """Start to track a connection, if the packet that ``tracked`` describes opens a new one.

        Call this only after the packet has passed all faults without being dropped.
        """
        if tracked is None or tracked.opens is None:
            return
        if now - self._swept_at >= IDLE_S:
            self._swept_at = now
            self._others = {key: one for key, one in self._others.items() if now - one.used_at < IDLE_S}
        table = self._tcp if tracked.opens.protocol == ipv4.PROTOCOL_TCP else self._others
        if len(table) >= 2 * CONNECTIONS_MAX:  # each connection has two keys
            for key in sorted(table, key=lambda key: table[key].used_at)[:CONNECTIONS_MAX]:
                del table[key]
        there, back = tracked.opens.connection_tracking_keys()
        table[there] = table[back] = _ConnectionEntry(tracked.after_fault, there, now)

    # -- the fast path ----------------------------------------------------------------------------

    def set_fast_path(self, *, is_present: bool) -> None:
        """Record whether the kernel's fast path is in use. Flows on the fast path bypass this tracker.

        While it is in use, a fault that has just started treats all flows as established, until
        add_fast_path_flows() reports which flows already existed.
        """
        self._has_fast_path = is_present
        self._complete_until = self.newest_fault

    @property
    def are_fast_path_flows_imported(self) -> bool:
        """Whether the flows on the kernel's fast path have been imported since the latest fault started."""
        return self._complete_until == self.newest_fault

    def add_fast_path_flows(
        self, flows: Iterable[tuple[FlowId, float]], before_fault: int, now: float
    ) -> None:
        """Import flows from the kernel's fast path, so that a new fault treats them as established.

        ``before_fault`` is that fault's sequence number. ``flows`` pairs each flow with its idle time in
        seconds.
        """
        for flow, idle_s in flows:
            entry = self._unexpired_entry(flow.connection_tracking_keys()[0], now)
            if entry is None:
                self.record_new_connection(
                    PacketConntrackState(self._complete_until, opens=flow), now - idle_s
                )
            else:
                entry.used_at = max(entry.used_at, now - idle_s)
        self._complete_until = before_fault


def _flow_id(packet: ip.IpHeaderFields | ipv4.Packet, header: bytes) -> FlowId | None:
    ports = 0, 0
    if packet.protocol in (ipv4.PROTOCOL_TCP, ipv4.PROTOCOL_UDP):
        ports = int.from_bytes(header[0:2], "big"), int.from_bytes(header[2:4], "big")
    elif packet.protocol == ipv4.PROTOCOL_ICMP:
        if not icmp.is_echo(header, packet.source):
            return None
        identifier = int.from_bytes(header[4:6], "big")
        ports = identifier, identifier
    return FlowId(packet.protocol, packet.source, packet.destination, *ports)
