"""Parses IPv4 and IPv6 packets into one Packet class, whose address length tells the IP version."""

from typing import NamedTuple

from . import ethernet, ipv4, ipv6
from .ipv4 import Packet
from .malformed import MalformedPacket
from .super_frame import SuperFrame

ETHERTYPES = (ethernet.IPV4, ethernet.IPV6)


class IpHeaderFields(NamedTuple):
    """The header fields of an IP packet, which may be truncated. No checksum is verified."""

    source: bytes
    destination: bytes
    protocol: int
    ttl: int
    total_bytes: int
    payload_at: int
    is_first: bool
    """False for all fragments but the first."""
    ports: tuple[int, int] | None
    """Source and destination port of TCP or UDP. Later fragments have none."""


def fixed_header_length(address: bytes) -> int:
    """Return the length of the fixed IP header: 20 bytes if ``address`` is IPv4, 40 if it is IPv6."""
    return ipv4.HEADER_BYTES if len(address) == 4 else ipv6.HEADER_BYTES


def max_payload_length(address: bytes) -> int:
    """Return the maximum number of bytes after the fixed IP header. ``address`` selects IPv4 or IPv6."""
    return ipv4.PACKET_BYTES_MAX - (ipv4.HEADER_BYTES if len(address) == 4 else 0)


def ethertype(data: bytes) -> bytes:
    """Return the EtherType of the frame that carries a packet."""
    return ethernet.IPV6 if data[0] >> 4 == 6 else ethernet.IPV4


def parse(data: bytes) -> Packet:
    """Parse an IPv4 or IPv6 packet, according to its version field. Raises MalformedPacket."""
    return parse_ipv6(data) if data and data[0] >> 4 == 6 else ipv4.parse(data)


def parse_ipv6(data: bytes) -> Packet:
    """Parse an IPv6 packet, stripping padding. Raises MalformedPacket for a bad version, length or header."""
    headers, begin, end = ipv6.read(data)
    if end > len(data):
        raise MalformedPacket(f"an IPv6 packet says {end} bytes and has {len(data)}")
    return Packet(
        source=headers.source,
        destination=headers.destination,
        protocol=headers.protocol,
        payload=data[begin:end],
        ttl=headers.hop_limit,
        identification=headers.identification,
        dont_fragment=True,  # routers never fragment IPv6 (RFC 8200 section 5)
        more_fragments=headers.more_fragments,
        fragment_offset=headers.fragment_offset,
        type_of_service=headers.traffic_class,
        options=headers.options,
        segment_bytes=data.layout.segment if type(data) is SuperFrame else 0,
        flow_label=headers.flow_label,
    )


def parse_frame(frame: bytes) -> Packet | None:
    """Return the IP packet in an Ethernet frame; None if there is none, or it is malformed."""
    kind = frame[12:14]
    if kind not in ETHERTYPES:
        return None
    try:
        return (ipv4.parse if kind == ethernet.IPV4 else parse_ipv6)(frame[ethernet.HEADER_BYTES :])
    except MalformedPacket:
        return None


def peek_ip_header(data: bytes) -> IpHeaderFields | None:
    """Read the IP headers of a possibly truncated packet; None if the headers themselves are incomplete."""
    if len(data) < ipv4.HEADER_BYTES:
        return None
    if data[0] >> 4 == 4:
        source, destination, protocol, ttl = data[12:16], data[16:20], data[9], data[8]
        begin, end, is_first = (data[0] & 0x0F) * 4, data[2] << 8 | data[3], not (data[6] & 0x1F or data[7])
        if not ipv4.HEADER_BYTES <= begin <= len(data):
            return None
    else:
        try:
            headers, begin, end = ipv6.read(data)
        except MalformedPacket:
            return None
        source, destination, protocol, ttl = headers[:4]
        is_first = not headers.fragment_offset
    ports = None
    if is_first and protocol in (ipv4.PROTOCOL_TCP, ipv4.PROTOCOL_UDP) and len(data) >= begin + 4:
        ports = data[begin] << 8 | data[begin + 1], data[begin + 2] << 8 | data[begin + 3]
    return IpHeaderFields(source, destination, protocol, ttl, end, begin, is_first, ports)


def peek_ip_header_in_frame(frame: bytes) -> IpHeaderFields | None:
    """Read the IP headers in an Ethernet frame; None if it carries no complete IP header."""
    if frame[12:14] not in ETHERTYPES:
        return None
    return peek_ip_header(frame[ethernet.HEADER_BYTES : _PEEKED_BYTES])


_PEEKED_BYTES = 512
"""Enough bytes for the headers that peek_ip_header() reads. This avoids copying frames of up to 64 KB."""
