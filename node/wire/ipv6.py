"""Parses and serializes the headers of IPv6 packets (RFC 8200).

 0       1                       4               6       7       8
+---+-------+-------------------+---------------+-------+-------+
|ver| class | flow label        | payload length| next  | hops  |
+---+-------+-------------------+---------------+-------+-------+
| source, 16 bytes              | destination, 16 bytes         |
+-------------------------------+-------------------------------+
| hop-by-hop options ...        | fragment header ...           | payload ...

Hop-by-hop options are carried but not interpreted. Parsing stops at any extension header that the diagram
does not show, and that header's number is reported as the payload's protocol.
"""

import struct
from typing import NamedTuple

from .malformed import MalformedPacket

ADDRESS_BYTES = 16
HEADER_BYTES = 40
FRAGMENT_HEADER_BYTES = 8
OPTIONS_BYTES_MAX = 256
"""Every fragment repeats the options, so they must leave it room. Real ones have 8 bytes."""
MTU_MIN_BYTES = 1280
HOP_BY_HOP, FRAGMENT, ICMP = 0, 44, 58

_HEADER = struct.Struct("!IHBB16s16s")
_FRAGMENT = struct.Struct("!BxHI")
_SWAPPED = {1: ICMP, ICMP: 1}


class Ipv6HeaderFields(NamedTuple):
    """The fields of an IPv6 packet's fixed header, hop-by-hop options and fragment header.

    ``protocol`` uses IPv4's numbers, so ICMPv6 is 1 instead of 58.
    """

    source: bytes
    destination: bytes
    protocol: int
    hop_limit: int
    traffic_class: int
    flow_label: int
    options: bytes
    """The whole hop-by-hop header, or nothing."""
    identification: int
    fragment_offset: int
    """The fragment's offset in bytes."""
    more_fragments: bool

    def emit(self, payload: bytes) -> bytes:
        """Serialize a packet with these headers."""
        following, extensions = swap_icmp_and_icmpv6_protocol(self.protocol), b""
        if self.more_fragments or self.fragment_offset:
            position = self.fragment_offset | self.more_fragments
            following, extensions = FRAGMENT, _FRAGMENT.pack(following, position, self.identification)
        if self.options:
            following, extensions = HOP_BY_HOP, bytes((following,)) + self.options[1:] + extensions
        first = 6 << 28 | self.traffic_class << 20 | self.flow_label
        length = len(extensions) + len(payload)
        fixed = _HEADER.pack(first, length, following, self.hop_limit, self.source, self.destination)
        return b"".join((fixed, extensions, payload))


def swap_icmp_and_icmpv6_protocol(protocol: int) -> int:
    """Swap the protocol numbers of ICMP (1) and ICMPv6 (58); return any other number unchanged."""
    return _SWAPPED.get(protocol, protocol)


def read(data: bytes) -> tuple[Ipv6HeaderFields, int, int]:
    """Parse an IPv6 packet's headers; return them with the start and end offset of the payload.

    The end offset exceeds ``len(data)`` if the packet is truncated, as inside an ICMP error. Raises
    MalformedPacket.
    """
    if len(data) < HEADER_BYTES:
        raise MalformedPacket(f"an IPv6 packet of {len(data)} bytes is too short for its header")
    first, length, following, hop_limit, source, destination = _HEADER.unpack_from(data)
    if first >> 28 != 6:
        raise MalformedPacket(f"an IPv6 packet says that its version is {first >> 28}")
    at, end = HEADER_BYTES, HEADER_BYTES + length
    options, position, identification = b"", 0, 0
    if following == HOP_BY_HOP:
        size = 8 + 8 * int.from_bytes(data[at + 1 : at + 2], "big")
        if size > OPTIONS_BYTES_MAX or at + size > min(end, len(data)):
            raise MalformedPacket(f"an IPv6 packet has no room for {size} bytes of hop-by-hop options")
        options, following, at = data[at : at + size], data[at], at + size
    if following == FRAGMENT:
        if at + FRAGMENT_HEADER_BYTES > min(end, len(data)):
            raise MalformedPacket("an IPv6 packet is too short for its fragment header")
        following, position, identification = _FRAGMENT.unpack_from(data, at)
        at += FRAGMENT_HEADER_BYTES
    if following in (HOP_BY_HOP, FRAGMENT):
        raise MalformedPacket(f"an IPv6 packet has the extension header {following} twice, or out of order")
    headers = Ipv6HeaderFields(
        source,
        destination,
        swap_icmp_and_icmpv6_protocol(following),
        hop_limit,
        first >> 20 & 0xFF,
        first & 0xFFFFF,
        options,
        identification,
        position & 0xFFF8,
        bool(position & 1),
    )
    return headers, at, end
