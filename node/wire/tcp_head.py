"""Reads the TCP header of a frame that may be truncated, or a super-frame."""

import struct
from typing import NamedTuple

from . import ethernet, ip, ipv4, tcp
from .checksum import checksum
from .malformed import MalformedPacket
from .super_frame import SuperFrame

type End = tuple[bytes, int]
"""An IP address and a port."""


class TcpHeaderFields(NamedTuple):
    """The addresses, ports, sequence numbers and flags of a TCP segment.

    ``data`` is the payload, which is incomplete if the frame was truncated.
    """

    source: End
    destination: End
    sequence: int
    acknowledgment: int
    flags: int
    data: bytes
    size: int
    """The length of the whole payload in bytes."""
    window: int
    options: bytes

    @property
    def window_scale(self) -> int | None:
        """The window scale option of a SYN; None if it is missing or malformed."""
        try:
            return tcp.parse_options(self.options)[1]
        except MalformedPacket:
            return None


def peek_tcp_header(frame: bytes) -> TcpHeaderFields | None:
    """Read the TCP header and payload of a possibly truncated frame; None if it has no whole TCP header."""
    head = ip.peek_ip_header_in_frame(frame)
    if head is None or head.protocol != ipv4.PROTOCOL_TCP or head.ports is None:
        return None
    segment = frame[ethernet.HEADER_BYTES + head.payload_at : ethernet.HEADER_BYTES + head.total_bytes]
    if len(segment) < tcp.HEADER_BYTES:
        return None
    sequence, acknowledgment, offset, flags, window = struct.unpack_from("!IIBBH", segment, 4)
    source, destination = (head.source, head.ports[0]), (head.destination, head.ports[1])
    data_at = 4 * (offset >> 4)
    size = head.total_bytes - head.payload_at - data_at
    options, data = segment[tcp.HEADER_BYTES : data_at], segment[data_at:]
    return TcpHeaderFields(source, destination, sequence, acknowledgment, flags, data, size, window, options)


def has_valid_checksum(frame: bytes) -> bool:
    """Return whether the checksum of a TCP frame is right. A super-frame has none, and counts as valid."""
    if type(frame) is SuperFrame:
        return True
    if (head := ip.peek_ip_header_in_frame(frame)) is None:
        return False
    segment = frame[ethernet.HEADER_BYTES + head.payload_at : ethernet.HEADER_BYTES + head.total_bytes]
    return checksum(tcp.pseudo_header(head.source, head.destination, len(segment)) + segment) == 0
