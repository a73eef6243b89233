"""The ICMP layer of an emulated IP stack (RFC 792, RFC 4443).

It answers echo requests, and delivers echo replies to ping sockets. It passes a received error to the
protocol that sent the offending packet, and sends errors where RFC 1122 allows them.
"""

import errno
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Protocol

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..model.address import format_ip
from ..wire import discovery, icmp, ip, ipv4
from ..wire.ipv4 import Packet
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import first_segment
from .echo import EchoError, EchoReply, EchoRequest, PingSocketBinding, PingSocketTable
from .errors import os_error
from .interface import LocalAddressSet
from .output import IpPacketSender
from .rate_limit import IcmpRateLimiter

_QUOTED_PAYLOAD_MIN_BYTES = 8


@dataclass(frozen=True, slots=True)
class QuotedPacket:
    """The beginning of the packet that an ICMP error is about."""

    source: bytes
    destination: bytes
    protocol: int
    total_bytes: int
    payload: bytes
    """At least 8 bytes."""


class IpProtocolHandler(Protocol):
    """The interface through which the IP layer passes packets and ICMP errors to TCP, UDP or ICMP."""

    def receive_packet(self, packet: Packet, now: float) -> None:
        """Process a complete (reassembled) packet addressed to this stack."""

    def receive_icmp_error(
        self, quotation: QuotedPacket, error: icmp.Error, source: bytes, now: float
    ) -> None:
        """Process an ICMP error from ``source`` about a packet that this protocol sent."""


@dataclass(eq=False, repr=False)
class IcmpLayer:
    """The ICMP layer of one stack."""

    _output: IpPacketSender
    _own: LocalAddressSet
    _uppers: Mapping[int, IpProtocolHandler]
    """The protocols that receive errors, by protocol number."""
    _echo: PingSocketTable
    _counters: Counters
    _limit: IcmpRateLimiter = field(init=False, default_factory=IcmpRateLimiter)

    def receive_packet(self, packet: Packet, now: float) -> None:
        """Process an ICMP message."""
        try:
            message = icmp.parse(packet.payload, packet.source, packet.destination)
        except MalformedPacket:
            self._counters.record_drop(DropReason.MALFORMED_PACKET)
            return
        if isinstance(message, icmp.Echo):
            if message.request:
                self._answer_echo_request(packet, message, now)
            else:
                self._deliver_echo_reply(packet, message, now)
        elif isinstance(message, icmp.Error):
            self._receive_error(packet, message, now)
        else:
            self._counters.record_drop(DropReason.UNKNOWN_PROTOCOL)

    def send_echo_request(self, binding: PingSocketBinding, request: EchoRequest, now: float) -> None:
        """Send an echo request. Raises OSError ENETUNREACH, EMSGSIZE, EINVAL."""
        if not 1 <= request.ttl <= 255:
            raise os_error(errno.EINVAL)
        path = self._output.resolve_route_to(request.destination)
        message = icmp.Echo(True, binding.identifier, request.sequence & 0xFFFF, request.payload)
        packet = Packet(
            path.source,
            request.destination,
            ipv4.PROTOCOL_ICMP,
            message.emit(path.source, request.destination),
            ttl=request.ttl,
            identification=self._output.next_packet_id(),
            dont_fragment=request.dont_fragment,
        )
        self._output.send_packet(packet, path, now)

    def send_error(
        self, packet: Packet, kind: int, code: int, now: float, mtu: int = 0, is_limited: bool = True
    ) -> None:
        """Send an ICMP error about a packet to its sender, unless RFC 1122 or the rate limit forbids it."""
        if not self._may_send_error(packet):
            return
        is_own = self._own.is_local(packet.source)
        is_path_report = (kind, code) == (icmp.UNREACHABLE, icmp.FRAGMENTATION_NEEDED)
        is_limited = is_limited and not is_own and not is_path_report
        if is_limited and not self._limit.try_acquire(packet.source, now):
            return
        addressed = packet.destination if self._own.is_local(packet.destination) else None
        self._send_message(
            packet.source, addressed, icmp.Error(kind, code, first_segment(packet.emit()), mtu), now
        )

    def receive_icmp_error(
        self, quotation: QuotedPacket, error: icmp.Error, source: bytes, now: float
    ) -> None:
        """Deliver an ICMP error about an echo request to the ping socket that sent the request."""
        if not icmp.is_echo_request(quotation.payload, quotation.source):
            self._counters.record_drop(DropReason.NO_CONNECTION)
            return
        identifier = int.from_bytes(quotation.payload[4:6], "big")
        sequence = int.from_bytes(quotation.payload[6:8], "big")
        is_path_report = (error.kind, error.code) == (icmp.UNREACHABLE, icmp.FRAGMENTATION_NEEDED)
        mtu = error.mtu if is_path_report else None
        self._deliver_to_ping_socket(
            identifier, EchoError(format_ip(source), error.kind, error.code, sequence, mtu, now)
        )

    def _answer_echo_request(self, packet: Packet, request: icmp.Echo, now: float) -> None:
        is_to_all_nodes = packet.destination == discovery.ALL_NODES  # IPv6's usual way to find neighbours
        if self._own.is_group(packet.destination) and not is_to_all_nodes:
            # Ignore broadcast pings: the replies could flood the network (RFC 1122 section 3.2.2.6).
            self._counters.record_drop(DropReason.NO_LISTENER)
            return
        reply = icmp.Echo(False, request.identifier, request.sequence, request.payload)
        self._send_message(packet.source, None if is_to_all_nodes else packet.destination, reply, now)

    def _deliver_echo_reply(self, packet: Packet, reply: icmp.Echo, now: float) -> None:
        event = EchoReply(format_ip(packet.source), reply.sequence, packet.ttl, reply.payload, now)
        self._deliver_to_ping_socket(reply.identifier, event)

    def _deliver_to_ping_socket(self, identifier: int, event: EchoReply | EchoError) -> None:
        binding = self._echo.find_ping_socket(identifier)
        if binding is None:
            self._counters.record_drop(DropReason.NO_CONNECTION)
        elif not binding.enqueue_reply(event):
            self._counters.record_drop(DropReason.SOCKET_QUEUE_FULL)

    def _receive_error(self, packet: Packet, error: icmp.Error, now: float) -> None:
        quotation = _parse_quoted_packet(error.quoted, len(packet.source))
        if quotation is None:
            self._counters.record_drop(DropReason.MALFORMED_PACKET)
            return
        if not self._own.is_local(quotation.source):
            self._counters.record_drop(DropReason.MARTIAN)  # this stack has never sent such a packet
            return
        if error.kind == icmp.UNREACHABLE and error.code == icmp.FRAGMENTATION_NEEDED:
            self._output.path_mtu.record_reported_mtu(
                quotation.destination, error.mtu, quotation.total_bytes, now
            )
        upper = self._uppers.get(quotation.protocol)
        if upper is None:
            self._counters.record_drop(DropReason.UNKNOWN_PROTOCOL)
            return
        upper.receive_icmp_error(quotation, error, packet.source, now)

    def _send_message(
        self, destination: bytes, source: bytes | None, message: icmp.Echo | icmp.Error, now: float
    ) -> None:
        try:
            path = self._output.resolve_route_to(destination, source)
        except OSError:
            self._counters.record_drop(DropReason.NO_ROUTE)
            return
        identification = self._output.next_packet_id()
        data = message.emit(path.source, destination)
        packet = Packet(path.source, destination, ipv4.PROTOCOL_ICMP, data, identification=identification)
        self._output.send_packet(packet, path, now)

    def _may_send_error(self, packet: Packet) -> bool:
        """Whether RFC 1122 section 3.2.2 allows an ICMP error about this packet.

        It forbids errors about errors, non-first fragments, and broadcasts or multicasts. Packets with a
        non-unicast source were already dropped as martians.
        """
        is_error = packet.protocol == ipv4.PROTOCOL_ICMP and not icmp.is_query(packet.payload, packet.source)
        return not is_error and packet.fragment_offset == 0 and not self._own.is_group(packet.destination)


def _parse_quoted_packet(quoted: bytes, address_bytes: int) -> QuotedPacket | None:
    """Parse the start of the offending packet that an ICMP error carries; return None if it is invalid.

    The IP length field is not checked, because an ICMP error may carry only part of the packet.
    """
    head = ip.peek_ip_header(quoted)
    if (
        head is None
        or len(head.source) != address_bytes
        or len(quoted) < head.payload_at + _QUOTED_PAYLOAD_MIN_BYTES
    ):
        return None
    return QuotedPacket(
        head.source, head.destination, head.protocol, head.total_bytes, quoted[head.payload_at :]
    )
