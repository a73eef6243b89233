"""Reads the TCP header of a frame that may be truncated, or a super-frame. No checksum is verified."""

from __future__ import annotations

import struct
from typing import NamedTuple, TypeAlias

from . import ethernet, ip, ipv4, tcp

End: TypeAlias = tuple[bytes, int]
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


def peek_tcp_header(frame: bytes) -> TcpHeaderFields | None:
    """Read the TCP header and payload of a possibly truncated frame; None if it has no whole TCP header."""
    head = ip.peek_ip_header_in_frame(frame)
    if head is None or head.protocol != ipv4.PROTOCOL_TCP or head.ports is None:
        return None
    segment = frame[ethernet.HEADER_BYTES + head.payload_at : ethernet.HEADER_BYTES + head.total_bytes]
    if len(segment) < tcp.HEADER_BYTES:
        return None
    sequence, acknowledgment, offset, flags = struct.unpack_from("!IIBB", segment, 4)
    source, destination = (head.source, head.ports[0]), (head.destination, head.ports[1])
    data_at = 4 * (offset >> 4)
    size = head.total_bytes - head.payload_at - data_at
    return TcpHeaderFields(source, destination, sequence, acknowledgment, flags, segment[data_at:], size)
