"""Replaces addresses and ports in packets, and adjusts their checksums (RFC 3022 section 4.1).

Checksums are updated incrementally (RFC 1624), so that a corrupt packet stays detectably corrupt.
"""

from msgspec.structs import replace

from ...wire import icmp, ip, ipv4, tcp, udp
from ...wire.checksum import checksum
from ...wire.ipv4 import Packet
from .flow import End

_CHECKSUM_AT = {ipv4.PROTOCOL_TCP: 16, ipv4.PROTOCOL_UDP: 6}
_COMPLEMENT = bytes(range(255, -1, -1))
_LENGTH_MIN = {ipv4.PROTOCOL_TCP: tcp.HEADER_BYTES, ipv4.PROTOCOL_UDP: udp.HEADER_BYTES}


def with_source(packet: Packet, end: End) -> Packet:
    """Return a copy of the packet with ``end`` as its source address and port."""
    payload = _rewrite_transport_header(packet.protocol, packet.payload, packet.source, end, port_at=0)
    return packet.copy_for_nat(end[0], packet.destination, payload, packet.ttl)


def with_destination(packet: Packet, end: End) -> Packet:
    """Return a copy of the packet with ``end`` as its destination address and port."""
    payload = _rewrite_transport_header(packet.protocol, packet.payload, packet.destination, end, port_at=2)
    return packet.copy_for_nat(packet.source, end[0], payload, packet.ttl)


def _rewrite_transport_header(
    protocol: int, payload: bytes, address: bytes, end: End, *, port_at: int
) -> bytes:
    new_port = end[1].to_bytes(2, "big")
    if protocol == ipv4.PROTOCOL_ICMP:
        offset, checksum_at, old, new = 4, 2, payload[4:6], new_port
        if len(address) != 4:  # only ICMPv6's checksum covers the addresses
            old, new = address + old, end[0] + new
    elif protocol in _CHECKSUM_AT and len(payload) >= _LENGTH_MIN[protocol]:
        offset, checksum_at = port_at, _CHECKSUM_AT[protocol]
        old, new = address + payload[offset : offset + 2], end[0] + new_port
    else:
        return payload
    changed = bytearray(payload[: checksum_at + 4])  # the rest may be 64 KB: copy it only once
    changed[offset : offset + 2] = new_port
    old_checksum = payload[checksum_at : checksum_at + 2]
    if protocol != ipv4.PROTOCOL_UDP or old_checksum != b"\0\0":  # a UDP checksum of 0 means "no checksum"
        new_checksum = adjust_checksum(old_checksum, old, new)
        # For UDP, 0 means "no checksum"; 0xFFFF is the same number.
        is_zero_udp = protocol == ipv4.PROTOCOL_UDP and new_checksum == b"\0\0"
        changed[checksum_at : checksum_at + 2] = b"\xff\xff" if is_zero_udp else new_checksum
    return b"".join((changed, memoryview(payload)[len(changed) :]))


def adjust_checksum(old_checksum: bytes, old: bytes, new: bytes) -> bytes:
    """Update an Internet checksum after the data ``old`` was replaced by ``new`` (RFC 1624 equation 3).

    The replaced data must start at an even offset.
    """
    return checksum((old_checksum + old).translate(_COMPLEMENT) + new).to_bytes(2, "big")


def rewrite_icmp_quoted_addresses(
    packet: Packet, *, source: End | None = None, destination: End | None = None
) -> Packet:
    """Rewrite the addresses and ports of the packet that an ICMP error quotes, and redo the checksums."""
    data = packet.payload
    head = ip.peek_ip_header(data[icmp.HEADER_BYTES :])
    assert head is not None, "only errors with a quoted flow are translated"
    inner, size = bytearray(data[icmp.HEADER_BYTES :]), len(head.source)
    source_at = 12 if size == 4 else 8
    # The transport checksum stays: truncated, it cannot be verified.
    for end, address_at, port_at in ((source, source_at, 0), (destination, source_at + size, 2)):
        if end is not None:
            inner[address_at : address_at + size] = end[0]
            offset = head.payload_at + (4 if head.protocol == ipv4.PROTOCOL_ICMP else port_at)
            inner[offset : offset + 2] = end[1].to_bytes(2, "big")
    if size == 4:
        inner[10:12] = b"\0\0"
        inner[10:12] = checksum(bytes(inner[: head.payload_at])).to_bytes(2, "big")
    body = data[4 : icmp.HEADER_BYTES] + inner
    return replace(packet, payload=icmp.emit(data[0], data[1], body, packet.source, packet.destination))


def rewrite_icmp_outer_addresses(packet: Packet, source: bytes, destination: bytes) -> Packet:
    """Return an ICMP error with new addresses in its own IP header. The packet it quotes is unchanged."""
    data = packet.payload
    if len(source) != 4:
        data = (
            data[:2]
            + adjust_checksum(data[2:4], packet.source + packet.destination, source + destination)
            + data[4:]
        )
    return packet.copy_for_nat(source, destination, data, packet.ttl)
