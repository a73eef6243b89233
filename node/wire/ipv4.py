"""IPv4 packets (RFC 791), and the Packet class that IPv6 uses too. Options are carried but not interpreted.

 0       1       2               4               6               8
+---+---+-------+---------------+---------------+-----+---------+
|ver|len| TOS   | total length  | identification|flags| fragment|
+---+---+-------+---------------+---------------+-----+---------+
| TTL   | proto.| checksum      | source                        |
+-------+-------+---------------+-------------------------------+
| destination                   | options ...  | payload ...
+-------------------------------+--------------+---------------
"""

import struct

import msgspec
from msgspec.structs import replace

from . import ipv6, super_frame
from .checksum import checksum
from .malformed import MalformedPacket
from .super_frame import SuperFrame

HEADER_BYTES = 20
PACKET_BYTES_MAX = 65535
PROTOCOL_ICMP = 1
PROTOCOL_TCP = 6
PROTOCOL_UDP = 17
TTL_DEFAULT = 64

DONT_FRAGMENT = 0x4000
MORE_FRAGMENTS = 0x2000
_OFFSET_MASK = 0x1FFF

_HEADER = struct.Struct("!BBHHHBBH4s4s")


class Packet(msgspec.Struct, frozen=True, gc=False):
    """A parsed IPv4 or IPv6 packet; ``fragment_offset`` is in bytes.

    An IPv6 packet has 16-byte addresses, and uses the IPv4 fields so that one code path handles both
    versions: the hop limit is ``ttl``, the hop-by-hop header is ``options``, and ICMPv6 is PROTOCOL_ICMP.
    """

    source: bytes
    destination: bytes
    protocol: int
    payload: bytes
    ttl: int = TTL_DEFAULT
    identification: int = 0
    dont_fragment: bool = False
    more_fragments: bool = False
    fragment_offset: int = 0
    type_of_service: int = 0
    options: bytes = b""
    """The raw options, padded to a multiple of 32 bits."""
    segment_bytes: int = 0
    """For a TCP super-frame, the payload of each segment (super_frame.py); otherwise 0."""
    flow_label: int = 0
    """The IPv6 flow label; unused in IPv4."""

    @property
    def is_fragment(self) -> bool:
        """Whether the packet is a fragment of a larger one."""
        return self.more_fragments or self.fragment_offset > 0

    @property
    def total_bytes(self) -> int:
        """The length of the serialized packet in bytes, including its headers."""
        if len(self.source) == 4:
            return HEADER_BYTES + len(self.options) + len(self.payload)
        headers = ipv6.HEADER_BYTES
        if self.is_fragment:
            headers += ipv6.FRAGMENT_HEADER_BYTES
        return headers + len(self.options) + len(self.payload)

    @property
    def segment_count(self) -> int:
        """The number of packets on the wire: the segment count of a super-frame, otherwise 1."""
        return -(-self._tcp_payload_bytes // self.segment_bytes) if self.segment_bytes else 1

    @property
    def longest_segment_length(self) -> int:
        """The packet's length for MTU checks. For a super-frame, it is the length of the longest segment."""
        return self.total_bytes - (self._tcp_payload_bytes - self.segment_bytes if self.segment_bytes else 0)

    @property
    def _tcp_payload_bytes(self) -> int:
        return len(self.payload) - (self.payload[12] >> 4) * 4

    def split_into_segments(self) -> list[Packet]:
        """Split a super-frame into one packet per TCP segment. An ordinary packet gives a list of one."""
        if not self.segment_bytes:
            return [self]
        pieces = super_frame.cut(self.emit())
        if len(self.source) == 4:
            return [parse(piece) for piece in pieces]
        return [replace(self, payload=piece[ipv6.HEADER_BYTES :], segment_bytes=0) for piece in pieces]

    def copy_for_nat(self, source: bytes, destination: bytes, payload: bytes, ttl: int) -> Packet:
        """Return a copy with new addresses, payload and TTL, for NAT.

        It is faster than msgspec's replace().
        """
        return Packet(
            source,
            destination,
            self.protocol,
            payload,
            ttl,
            self.identification,
            self.dont_fragment,
            self.more_fragments,
            self.fragment_offset,
            self.type_of_service,
            self.options,
            self.segment_bytes,
            self.flow_label,
        )

    def emit(self) -> bytes:
        """Serialize the packet, with its header checksum."""
        if len(self.source) != 4:
            return self._serialize_as_ipv6()
        flags = (DONT_FRAGMENT if self.dont_fragment else 0) | (MORE_FRAGMENTS if self.more_fragments else 0)
        words = (HEADER_BYTES + len(self.options)) // 4
        header = (
            _HEADER.pack(
                0x40 | words,
                self.type_of_service,
                words * 4 + len(self.payload),
                self.identification,
                flags | self.fragment_offset >> 3,
                self.ttl,
                self.protocol,
                0,
                self.source,
                self.destination,
            )
            + self.options
        )
        data = b"".join((header[:10], checksum(header).to_bytes(2, "big"), header[12:], self.payload))
        return (
            super_frame.super_frame_from_ip_packet(data, self.segment_bytes) if self.segment_bytes else data
        )

    def _serialize_as_ipv6(self) -> bytes:
        data = ipv6.Ipv6HeaderFields(
            self.source,
            self.destination,
            self.protocol,
            self.ttl,
            self.type_of_service,
            self.flow_label,
            self.options,
            self.identification,
            self.fragment_offset,
            self.more_fragments,
        ).emit(self.payload)
        return (
            super_frame.super_frame_from_ip_packet(data, self.segment_bytes) if self.segment_bytes else data
        )


def parse(data: bytes) -> Packet:
    """Parse a packet, stripping padding.

    Raises MalformedPacket for a bad version, length or header checksum.
    """
    if len(data) < HEADER_BYTES:
        raise MalformedPacket(f"an IPv4 packet of {len(data)} bytes is too short for its header")
    first, service, total, identification, fragment, ttl, protocol, _, source, target = _HEADER.unpack_from(
        data
    )
    header_bytes = (first & 0x0F) * 4
    if first >> 4 != 4:
        raise MalformedPacket(f"an IPv4 packet says that its version is {first >> 4}")
    if not HEADER_BYTES <= header_bytes <= total <= len(data):
        raise MalformedPacket(
            f"an IPv4 packet's lengths disagree: header {header_bytes}, {total} of {len(data)} bytes"
        )
    if checksum(data[:header_bytes]) != 0:
        raise MalformedPacket("an IPv4 packet's header checksum is wrong")
    return Packet(
        source=source,
        destination=target,
        protocol=protocol,
        payload=data[header_bytes:total],
        ttl=ttl,
        identification=identification,
        dont_fragment=bool(fragment & DONT_FRAGMENT),
        more_fragments=bool(fragment & MORE_FRAGMENTS),
        fragment_offset=(fragment & _OFFSET_MASK) << 3,
        type_of_service=service,
        options=data[HEADER_BYTES:header_bytes],
        segment_bytes=data.layout.segment if type(data) is SuperFrame else 0,
    )
