"""Builds the TCP resets and ICMP errors that a rejecting partition sends, like iptables' REJECT."""

from ..wire import ethernet, icmp, ip, ipv4, tcp, vlan
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import first_segment


def refusal(frame: bytes, *, only_tcp: bool = False) -> bytes | None:
    """Build the error reply with which a firewall would reject ``frame``; None if no reply is allowed.

    An open TCP connection ignores ICMP errors, so it gets a reset. Other traffic gets "port unreachable".
    """
    if vlan.count_tag_bytes(frame):
        tags, untagged = vlan.split(first_segment(frame))
        answer = refusal(untagged, only_tcp=only_tcp)
        return None if answer is None else vlan.insert(answer, tags)
    if len(frame) < ethernet.HEADER_BYTES or frame[0] & 1 or frame[12:14] not in ip.ETHERTYPES:
        return None
    try:
        packet = ip.parse(first_segment(frame)[ethernet.HEADER_BYTES :])
        is_tcp = packet.protocol == ipv4.PROTOCOL_TCP and not packet.is_fragment
        segment = tcp.parse(packet.payload, packet.source, packet.destination) if is_tcp else None
    except MalformedPacket:
        return None
    return None if only_tcp and segment is None else build_rejection(frame, packet, segment)


def is_reset_or_icmp_error(frame: bytes) -> bool:
    """Return whether a frame carries a reset or an ICMP error."""
    frame = vlan.without_tags(frame)
    head = ip.peek_ip_header_in_frame(frame)
    if head is None or not head.is_first:
        return False
    begin = ethernet.HEADER_BYTES + head.payload_at
    header = frame[begin : begin + 14]
    if head.protocol == ipv4.PROTOCOL_TCP:
        return len(header) == 14 and bool(header[13] & tcp.RST)
    return head.protocol == ipv4.PROTOCOL_ICMP and icmp.is_error(header, head.source)


def build_reset_for_receiver(frame: bytes) -> bytes | None:
    """Build a TCP reset to deliver to the receiver of ``frame`` instead of that frame.

    Return None if the frame is a SYN, or is not valid TCP.
    """
    tags, frame = vlan.split(first_segment(frame))
    try:
        packet = ip.parse(frame[ethernet.HEADER_BYTES :])
        segment = tcp.parse(packet.payload, packet.source, packet.destination)
    except MalformedPacket:
        return None
    if segment.flags & tcp.SYN:
        return None
    reset = tcp.Segment(segment.source_port, segment.destination_port, segment.sequence, 0, tcp.RST, 0)
    payload = reset.emit(packet.source, packet.destination)
    answer = ipv4.Packet(packet.source, packet.destination, ipv4.PROTOCOL_TCP, payload)
    return vlan.insert(frame[:14], tags) + answer.emit()


def build_rejection(frame: bytes, packet: ipv4.Packet, segment: tcp.Segment | None) -> bytes | None:
    """Return the reset or ICMP error for a parsed frame; None if no error may be sent."""
    if _must_not_get_error_reply(packet, segment):
        return None
    if segment is not None and segment.flags & tcp.ACK:  # RFC 9293 section 3.5.2
        reset = tcp.Segment(
            segment.destination_port, segment.source_port, segment.acknowledgment, 0, tcp.RST, 0
        )
        protocol, payload = ipv4.PROTOCOL_TCP, reset.emit(packet.destination, packet.source)
    else:
        data = first_segment(frame)[ethernet.HEADER_BYTES :]
        error = icmp.Error(icmp.UNREACHABLE, icmp.PORT_UNREACHABLE, data)
        protocol, payload = ipv4.PROTOCOL_ICMP, error.emit(packet.destination, packet.source)
    answer = ipv4.Packet(packet.destination, packet.source, protocol, payload)
    return frame[6:12] + frame[0:6] + frame[12:14] + answer.emit()


def _must_not_get_error_reply(packet: ipv4.Packet, segment: tcp.Segment | None) -> bool:
    """Return whether a packet must not be answered with an error (RFC 1122 section 3.2.2).

    This holds for TCP resets, ICMP messages other than echo requests, and fragments after the first.
    """
    if segment is not None:
        return bool(segment.flags & tcp.RST)
    is_answer = packet.protocol == ipv4.PROTOCOL_ICMP and not icmp.is_echo_request(
        packet.payload, packet.source
    )
    return is_answer or packet.fragment_offset > 0
