"""Neighbour discovery (RFC 4861): the ICMPv6 messages with which IPv6 does the work of ARP.

 0       1       2               4               8              24      25      26
+-------+-------+---------------+---------------+--------------+-------+-------+------------+
| 135   | 0     | checksum      | 0             | target       | 1     | 1     | sender's MAC   solicitation
| 136   | 0     | checksum      | R S O, 0      | target       | 2     | 1     | target's MAC   advertisement
+-------+-------+---------------+---------------+--------------+-------+-------+------------+
"""

from dataclasses import dataclass

from ..model.address import ZERO_IPV6
from . import ethernet, icmp, ip, ipv4
from .ipv4 import Packet
from .malformed import MalformedPacket

SOLICITATION, ADVERTISEMENT = 135, 136
NOT_ANSWERED = {
    130: "multicast listener query",
    131: "multicast listener report",
    132: "multicast listener done",
    133: "router solicitation",
    134: "router advertisement",
    143: "multicast listener report",
}
"""The other ICMPv6 types that configure a link. Kernels send them unasked, and the stack ignores them."""
ALL_NODES = b"\xff\x02" + bytes(13) + b"\x01"
HOP_LIMIT = 255
"""Proves that no router has forwarded the message."""

_SOLICITED_NODES = b"\xff\x02" + bytes(9) + b"\x01\xff"
_ROUTER, _SOLICITED, _OVERRIDE = 0x80, 0x40, 0x20
_SOURCE_MAC, _TARGET_MAC = 1, 2
_OPTIONS_AT = 24


@dataclass(frozen=True, slots=True)
class NeighborSolicitation:
    """An IPv6 neighbour solicitation, which asks for the MAC address of ``target``.

    With the source address ``::``, it checks whether ``target`` is already in use (RFC 4862).
    """

    source: bytes
    destination: bytes
    target: bytes
    mac: bytes | None
    """The sender's MAC address, if the message has that option."""

    def emit(self) -> bytes:
        """Serialize the whole IPv6 packet."""
        return _serialize_discovery_packet(self, SOLICITATION, 0, _SOURCE_MAC)


@dataclass(frozen=True, slots=True)
class NeighborAdvertisement:
    """An IPv6 neighbour advertisement, which says that the address ``target`` belongs to ``mac``.

    The reply to a unicast solicitation may leave the MAC address out.
    """

    source: bytes
    destination: bytes
    target: bytes
    mac: bytes | None
    is_solicited: bool = False
    overrides: bool = True
    """Whether it replaces a MAC address that is already known."""
    is_router: bool = False

    def emit(self) -> bytes:
        """Serialize the whole IPv6 packet."""
        flags = 0
        if self.is_router:
            flags |= _ROUTER
        if self.is_solicited:
            flags |= _SOLICITED
        if self.overrides:
            flags |= _OVERRIDE
        return _serialize_discovery_packet(self, ADVERTISEMENT, flags, _TARGET_MAC)


def _serialize_discovery_packet(
    message: NeighborSolicitation | NeighborAdvertisement, kind: int, flags: int, option: int
) -> bytes:
    body = message.target + (b"" if message.mac is None else bytes((option, 1)) + message.mac)
    data = icmp.emit(kind, 0, bytes((flags, 0, 0, 0)) + body, message.source, message.destination)
    return Packet(message.source, message.destination, ipv4.PROTOCOL_ICMP, data, HOP_LIMIT).emit()


def solicited_node_address(target: bytes) -> bytes:
    """Return the multicast address for neighbour solicitations about ``target`` (RFC 4291 section 2.7.1)."""
    return _SOLICITED_NODES + target[13:]


def multicast_mac(group: bytes) -> bytes:
    """Return the MAC address of an IPv6 multicast group (RFC 2464 section 7)."""
    return b"\x33\x33" + group[12:]


def parse(packet: Packet) -> NeighborSolicitation | NeighborAdvertisement | None:
    """Parse the IPv6 neighbour solicitation or advertisement in a packet; None for any other packet.

    Raises MalformedPacket if the message fails the checks of RFC 4861 section 7.1.
    """
    data, source, destination = packet.payload, packet.source, packet.destination
    is_icmp = packet.protocol == ipv4.PROTOCOL_ICMP and len(source) == 16 and not packet.fragment_offset
    if not is_icmp or not data or data[0] not in (SOLICITATION, ADVERTISEMENT):
        return None
    if len(data) < _OPTIONS_AT or data[1] or packet.ttl != HOP_LIMIT or packet.more_fragments:
        raise MalformedPacket("a neighbour discovery message is incomplete, or has a wrong code or hop limit")
    icmp.verify(data, source, destination)
    target = data[8:_OPTIONS_AT]
    if target[0] == 0xFF:
        raise MalformedPacket("a neighbour discovery message is about a multicast address")
    if data[0] == SOLICITATION:
        mac = _parse_mac_option(data, _SOURCE_MAC)
        if source == ZERO_IPV6 and (mac is not None or not destination.startswith(_SOLICITED_NODES)):
            raise MalformedPacket(
                "a neighbour solicitation from :: has a MAC address, or a wrong destination"
            )
        return NeighborSolicitation(source, destination, target, mac)
    is_solicited, overrides, is_router = (bool(data[4] & bit) for bit in (_SOLICITED, _OVERRIDE, _ROUTER))
    if is_solicited and destination[0] == 0xFF:
        raise MalformedPacket("a solicited neighbour advertisement goes to a multicast address")
    mac = _parse_mac_option(data, _TARGET_MAC)
    return NeighborAdvertisement(source, destination, target, mac, is_solicited, overrides, is_router)


def _parse_mac_option(data: bytes, wanted: int) -> bytes | None:
    """Return the MAC address in a neighbour discovery message's option of type ``wanted``, or None.

    Raises MalformedPacket if any option has a bad length.
    """
    at, found = _OPTIONS_AT, None
    while at < len(data):
        size = 8 * int.from_bytes(data[at + 1 : at + 2], "big")
        if not size or at + size > len(data) or (data[at] == wanted and size != 8):
            raise MalformedPacket("a neighbour discovery option has a wrong length")
        if data[at] == wanted:
            found = data[at + 2 : at + 8]
        at += size
    return found


def parse_frame(frame: bytes) -> NeighborSolicitation | NeighborAdvertisement | None:
    """Return the discovery message in an Ethernet frame; None if there is none, or it is malformed."""
    if _icmpv6_type(frame) not in (SOLICITATION, ADVERTISEMENT) or (packet := ip.parse_frame(frame)) is None:
        return None
    try:
        return parse(packet)
    except MalformedPacket:
        return None


def sender_and_target(frame: bytes) -> tuple[bytes, bytes]:
    """Return the sender's and the target's IPv6 address in a neighbour discovery frame, as for ARP.

    For a solicitation, these are the requester and the requested address. For an advertisement, they are the
    advertised address and the recipient. Both are empty for any other frame.
    """
    message = parse_frame(frame)
    if isinstance(message, NeighborSolicitation):
        return message.source, message.target
    return (b"", b"") if message is None else (message.target, message.destination)


def is_ipv6_discovery_frame(frame: bytes) -> bool:
    """Whether a frame carries IPv6 neighbour discovery, router discovery or multicast listener discovery."""
    kind = _icmpv6_type(frame)
    return kind in (SOLICITATION, ADVERTISEMENT) or kind in NOT_ANSWERED


def is_unsolicited_discovery_frame(frame: bytes) -> bool:
    """Whether a frame is an IPv6 housekeeping message that needs no answer, like a gratuitous ARP.

    These are duplicate address checks, multicast neighbour advertisements, and router and multicast listener
    messages.
    """
    kind = _icmpv6_type(frame)
    if kind == SOLICITATION:
        return frame[22:38] == ZERO_IPV6
    return kind in NOT_ANSWERED or (kind == ADVERTISEMENT and bool(frame[0] & 1))


def _icmpv6_type(frame: bytes) -> int | None:
    """Return the type of the ICMPv6 message in a frame; None if it has none."""
    head = ip.peek_ip_header_in_frame(frame) if frame[12:14] == ethernet.IPV6 else None
    if head is None or len(head.source) != 16 or head.protocol != ipv4.PROTOCOL_ICMP or not head.is_first:
        return None
    at = ethernet.HEADER_BYTES + head.payload_at
    return frame[at] if at < len(frame) else None
