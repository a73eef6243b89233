"""The TCP layer of one stack: finds the connection for each segment, sends segments, and runs the timers.

A SYN for a listening port creates a connection. Any other segment without a connection is answered with RST.
"""

import errno
import heapq
import random
from collections.abc import Callable

from ...datapath.counters import Counters
from ...datapath.drops import DropReason
from ...wire import icmp, ip, ipv4, tcp
from ...wire.ipv4 import Packet
from ...wire.malformed import MalformedPacket
from ...wire.tcp import ACK, RST, SYN, Segment
from ..errors import MessageTooLong, os_error
from ..icmp import QuotedPacket
from ..interface import LocalAddressSet
from ..output import IpPacketSender
from ..udptable import is_wildcard
from . import arrival
from .connection import Connection
from .controlblock import Address, FourTuple, unwrap_sequence
from .state import State
from .table import Listener, TcpSocketTable

_ERRORS = {
    icmp.NET_UNREACHABLE: errno.ENETUNREACH,
    icmp.PROTOCOL_UNREACHABLE: errno.ENOPROTOOPT,
    icmp.PORT_UNREACHABLE: errno.ECONNREFUSED,
}
"""The errno of connect() by ICMP "unreachable" code; EHOSTUNREACH for the rest (Linux: icmp_err_convert)."""


class TcpLayer:
    """The TCP layer of one stack."""

    def __init__(
        self, output: IpPacketSender, own: LocalAddressSet, rng: random.Random, counters: Counters
    ) -> None:
        self.table = TcpSocketTable(rng)
        self.sends_super_frames = False
        """Whether new connections send super-frames.

        It is off in simulations, because it changes how faults draw random numbers.
        """
        self._output = output
        self._own = own
        self._rng = rng
        self._counters = counters
        self._handshakes: dict[Connection, Listener] = {}
        self._timers: list[tuple[float, int, Connection]] = []
        self._turn = 0

    # -- user calls -------------------------------------------------------------------------------

    def listen(
        self, local: Address, backlog: int, notify: Callable[[], None], *, is_hidden: bool = False
    ) -> Listener:
        """Listen on a local address, or on a wildcard. Raises OSError EADDRINUSE, EADDRNOTAVAIL."""
        if not is_wildcard(local[0]) and not self._own.is_local(local[0]):
            raise os_error(errno.EADDRNOTAVAIL)
        listener = Listener(local, backlog, notify, is_hidden=is_hidden)
        self.table.add_listener(listener)
        return listener

    def stop_listening(self, listener: Listener, now: float) -> None:
        """Stop listening, and reset the connections that were not yet accepted."""
        self.table.remove_listener(listener)
        for connection in (*listener.pending, *listener.queue):
            self._handshakes.pop(connection, None)
            connection.abort()
            self.send_pending_segments(connection, now)
        listener.pending.clear()
        listener.queue.clear()

    def reserve_port(self, local: Address) -> Address:
        """Reserve a port; 0 picks a free one. Raises OSError EADDRINUSE, EADDRNOTAVAIL."""
        if not is_wildcard(local[0]) and not self._own.is_local(local[0]):
            raise os_error(errno.EADDRNOTAVAIL)
        return self.table.reserve_port(local)

    def connect(self, remote: Address, source: Address, notify: Callable[[], None], now: float) -> Connection:
        """Send a SYN to ``remote``, and return the new TCP connection.

        ``source`` is the local (address, port). A wildcard address or a port of 0 lets the stack choose.
        Raises OSError ENETUNREACH, EADDRNOTAVAIL, ENFILE or ECONNREFUSED.
        """
        if remote[1] == 0 or self._own.is_group(remote[0]):
            raise os_error(errno.ECONNREFUSED if remote[1] == 0 else errno.ENETUNREACH)
        path = self._output.resolve_route_to(remote[0], None if is_wildcard(source[0]) else source[0])
        connection = self._new_connection(
            self.table.choose_four_tuple(path.source, remote, source[1]), notify, now
        )
        connection.send_initial_syn(now)
        self.send_pending_segments(connection, now)
        return connection

    def send_pending_segments(self, connection: Connection, now: float) -> None:
        """Send the segments that a TCP connection has queued, and schedule its next timer.

        Call this after every operation on the connection, such as a read or write.
        """
        if connection.is_flushing:
            return  # re-entrant call: the outer call's loop also sends the new segments
        connection.is_flushing = True
        try:
            outbox = connection.block.outbox
            while outbox:
                self._send_connection_segment(connection, outbox.popleft(), now)
        finally:
            connection.is_flushing = False
        if connection.state is State.CLOSED:
            self.table.remove(connection)
        deadline = connection.next_timer_deadline
        if deadline is not None and (connection.scheduled is None or deadline < connection.scheduled):
            connection.scheduled = deadline
            self._turn += 1
            heapq.heappush(self._timers, (deadline, self._turn, connection))

    # -- incoming packets and timers --------------------------------------------------------------

    def receive_packet(self, packet: Packet, now: float) -> None:
        """Deliver a segment to its connection or listener; if there is none, answer with RST."""
        is_single = not packet.segment_bytes
        try:
            segment = tcp.parse(packet.payload, packet.source, packet.destination, with_checksum=is_single)
        except MalformedPacket:
            self._counters.record_drop(DropReason.MALFORMED_PACKET, packet.segment_count)
            return
        if self._own.is_group(packet.destination):
            self._counters.record_drop(DropReason.MARTIAN, packet.segment_count)
            return
        local, remote = (packet.destination, segment.destination_port), (packet.source, segment.source_port)
        connection = self.table.find_connection(local, remote)
        if not is_single:
            if connection is not None and arrival.receive_super_frame(connection, segment, now):
                self.send_pending_segments(connection, now)
            else:
                for wire_packet in packet.split_into_segments():
                    self.receive_packet(wire_packet, now)
            return
        if connection is not None and segment.flags & SYN and _may_reopen_from_time_wait(connection, segment):
            connection.enter_closed_state(0)
            self.table.remove(connection)
            connection = None
        if connection is None:
            self._receive_without_connection(FourTuple(local, remote), segment, now)
            return
        arrival.receive(connection, segment, now)
        self._finish_handshake(connection)
        self.send_pending_segments(connection, now)

    def receive_icmp_error(
        self, quotation: QuotedPacket, error: icmp.Error, source: bytes, now: float
    ) -> None:
        """Handle an ICMP error about a segment that was sent."""
        local = (quotation.source, int.from_bytes(quotation.payload[0:2], "big"))
        remote = (quotation.destination, int.from_bytes(quotation.payload[2:4], "big"))
        connection = self.table.find_connection(local, remote)
        if connection is None or not _quotes_sent_sequence_number(connection, quotation.payload):
            self._counters.record_drop(DropReason.NO_CONNECTION)
        elif error.kind == icmp.UNREACHABLE and error.code == icmp.FRAGMENTATION_NEEDED:
            mtu = self._output.path_mtu.mtu_to(quotation.destination, quotation.total_bytes, now)
            connection.lower_path_mss(_mss_for_mtu(mtu, local[0]), now)
            self.send_pending_segments(connection, now)
        elif error.kind == icmp.UNREACHABLE:
            connection.receive_icmp_error(_ERRORS.get(error.code, errno.EHOSTUNREACH))
            self.send_pending_segments(connection, now)

    @property
    def wake_at(self) -> float | None:
        """The time in seconds of the earliest timer of any TCP connection; None if no timer is running."""
        return self._timers[0][0] if self._timers else None

    def run_due_timers(self, now: float) -> None:
        """Run the timers that are due."""
        timers = self._timers
        while timers and timers[0][0] <= now:
            deadline, _, connection = heapq.heappop(timers)
            if connection.scheduled == deadline:
                connection.scheduled = None
                connection.run_due_timers(now)
                self._finish_handshake(connection)
                self.send_pending_segments(connection, now)

    # -- passive open -----------------------------------------------------------------------------

    def is_new_connection_syn(self, packet: Packet) -> bool:
        """Whether a packet is a SYN for a new connection. Raises MalformedPacket."""
        if len(packet.payload) < 14 or packet.payload[13] & (SYN | ACK | RST) != SYN:
            return False
        segment = tcp.parse(packet.payload, packet.source, packet.destination)
        known = self.table.find_connection(
            (packet.destination, segment.destination_port), (packet.source, segment.source_port)
        )
        return known is None or known.state is State.TIME_WAIT

    def accept_without_listener(self, request: Packet, now: float) -> Connection:
        """Accept a SYN without a listener, as a transparent proxy does. Raises OSError."""
        segment = tcp.parse(request.payload, request.source, request.destination)
        ends = FourTuple(
            (request.destination, segment.destination_port), (request.source, segment.source_port)
        )
        if (old := self.table.find_connection(ends.local, ends.remote)) is not None:
            old.enter_closed_state(0)
            self.table.remove(old)
        connection = self._new_connection(ends, lambda: None, now)
        connection.answer_syn(segment, now)
        self.send_pending_segments(connection, now)
        return connection

    def _receive_without_connection(self, ends: FourTuple, segment: Segment, now: float) -> None:
        """Process a segment that belongs to no connection."""
        listener = self.table.find_listener(ends.local)
        is_opening = segment.flags & (SYN | ACK | RST) == SYN
        if listener is None or not is_opening:
            self._counters.record_drop(DropReason.NO_LISTENER if is_opening else DropReason.NO_CONNECTION)
            if not segment.flags & RST:
                self._send_segment_in_ip_packet(ends, arrival.build_reset_reply(segment), now)
            return
        if listener.is_full:
            self._counters.record_drop(DropReason.BACKLOG_FULL)  # the client will try again
            return
        try:
            connection = self._new_connection(ends, lambda: None, now)
        except OSError:
            self._counters.record_drop(DropReason.BACKLOG_FULL)
            return
        self._handshakes[connection] = listener
        listener.pending[connection] = None
        connection.answer_syn(segment, now)
        self.send_pending_segments(connection, now)

    def _finish_handshake(self, connection: Connection) -> None:
        """Move an incoming connection to its listener's accept queue if its handshake has succeeded.

        If the handshake has failed, the listener forgets the connection.
        """
        if connection not in self._handshakes or connection.state is State.SYN_RECEIVED:
            return
        listener = self._handshakes.pop(connection)
        del listener.pending[connection]
        if connection.state is not State.CLOSED:
            listener.queue.append(connection)
            listener.notify()

    def _new_connection(self, ends: FourTuple, notify: Callable[[], None], now: float) -> Connection:
        path = self._output.resolve_route_to(ends.remote[0], ends.local[0])
        mtu = self._output.path_mtu.mtu_to(ends.remote[0], path.interface.mtu, now)
        first = self._rng.getrandbits(32)
        connection = Connection(ends, first, _mss_for_mtu(mtu, ends.local[0]), notify)
        connection.block.sending.sends_super_frames = self.sends_super_frames
        self.table.add(connection)
        return connection

    # -- out --------------------------------------------------------------------------------------

    def _send_connection_segment(self, connection: Connection, segment: Segment, now: float) -> None:
        sending = connection.block.sending
        is_many = sending.sends_super_frames and len(segment.payload) > sending.mss
        try:
            self._send_segment_in_ip_packet(
                connection.block.ends, segment, now, sending.mss if is_many else 0
            )
        except MessageTooLong as error:
            connection.lower_path_mss(_mss_for_mtu(error.mtu, connection.block.ends.local[0]), now)

    def _send_segment_in_ip_packet(
        self, ends: FourTuple, segment: Segment, now: float, segment_bytes: int = 0
    ) -> None:
        """Wrap a TCP segment in an IP packet, and send it. Raises MessageTooLong.

        If ``segment_bytes`` is not 0, the packet is a super-frame whose segments each carry that many payload
        bytes.
        """
        source, destination = ends.local[0], ends.remote[0]
        output = self._output
        try:
            path = output.resolve_route_to(destination, source)
        except OSError:
            self._counters.record_drop(
                DropReason.NO_ROUTE, -(-len(segment.payload) // segment_bytes) if segment_bytes else 1
            )
            return
        packet = Packet(
            source,
            destination,
            ipv4.PROTOCOL_TCP,
            segment.emit(source, destination, with_checksum=not segment_bytes),
            identification=output.next_packet_id(),
            dont_fragment=True,
            segment_bytes=segment_bytes,
        )
        output.send_packet(packet, path, now)


def _mss_for_mtu(mtu: int, address: bytes) -> int:
    """Return the maximum TCP segment size for an MTU (RFC 9293 section 3.7.1).

    ``address`` only tells whether the headers are IPv4 or IPv6.
    """
    return min(mtu, ipv4.PACKET_BYTES_MAX) - ip.fixed_header_length(address) - tcp.HEADER_BYTES


def _may_reopen_from_time_wait(connection: Connection, segment: Segment) -> bool:
    """Whether a SYN may reopen a connection in TIME_WAIT, because its sequence number is higher.

    See RFC 1122 section 4.2.2.13.
    """
    if connection.state is not State.TIME_WAIT or segment.flags & (SYN | ACK | RST) != SYN:
        return False
    expected = connection.block.receiving.next
    return unwrap_sequence(segment.sequence, expected) > expected


def _quotes_sent_sequence_number(connection: Connection, quoted: bytes) -> bool:
    """Whether an ICMP error quotes a sequence number we sent; others may be forged (RFC 5927 section 4)."""
    block = connection.block
    sequence = unwrap_sequence(int.from_bytes(quoted[4:8], "big"), block.sending.unacknowledged)
    return block.first <= sequence < max(block.sending.highest, block.first + 1)


def reject_with_tcp_reset(layer: TcpLayer, packet: Packet, now: float) -> bool:
    """Answer a packet that the firewall has rejected with a TCP reset; return whether one was sent.

    Only segments of an already open TCP connection to a local address get a reset.
    """
    if packet.protocol != ipv4.PROTOCOL_TCP or not layer._own.is_local(packet.destination):
        return False
    try:
        segment = tcp.parse(packet.payload, packet.source, packet.destination, with_checksum=False)
    except MalformedPacket:
        return False
    if segment.flags & (ACK | RST) != ACK:
        return False
    local, remote = (packet.destination, segment.destination_port), (packet.source, segment.source_port)
    layer._send_segment_in_ip_packet(FourTuple(local, remote), arrival.build_reset_reply(segment), now)
    return True
