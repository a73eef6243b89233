"""ARP packets for IPv4 over Ethernet (RFC 826).

 0        2        4    5    6          8            14          18           24          28
+--------+--------+----+----+----------+------------+-----------+------------+-----------+
| 1      | 0x0800 | 6  | 4  | 1 request| sender's   | sender's  | target's   | target's  |
|        |        |    |    | 2 reply  | MAC        | IPv4      | MAC        | IPv4      |
+--------+--------+----+----+----------+------------+-----------+------------+-----------+
"""

from dataclasses import dataclass

from ..model.address import ZERO_MAC
from .malformed import MalformedPacket

PACKET_BYTES = 28
REQUEST = 1
REPLY = 2

_ETHERNET_IPV4 = b"\x00\x01\x08\x00\x06\x04"


@dataclass(frozen=True, slots=True)
class ArpPacket:
    """One ARP packet. Hardware addresses are six bytes, protocol addresses four."""

    operation: int
    sender_mac: bytes
    sender_ip: bytes
    target_mac: bytes
    target_ip: bytes

    def emit(self) -> bytes:
        """Serialize the packet to 28 bytes."""
        return b"".join(
            (
                _ETHERNET_IPV4,
                self.operation.to_bytes(2, "big"),
                self.sender_mac,
                self.sender_ip,
                self.target_mac,
                self.target_ip,
            )
        )


def request(sender_mac: bytes, sender_ip: bytes, target_ip: bytes) -> ArpPacket:
    """Return the request "who has ``target_ip``?"."""
    return ArpPacket(REQUEST, sender_mac, sender_ip, ZERO_MAC, target_ip)


def reply(to: ArpPacket, mac: bytes) -> ArpPacket:
    """Build the reply to the ARP request ``to``, saying that the requested IP address belongs to ``mac``."""
    return ArpPacket(REPLY, mac, to.target_ip, to.sender_mac, to.sender_ip)


def is_gratuitous_arp(data: bytes) -> bool:
    """Whether a packet is a gratuitous ARP: sender and target address are equal (RFC 5227 section 3)."""
    return len(data) >= PACKET_BYTES and data[14:18] == data[24:28]


def parse(data: bytes) -> ArpPacket:
    """Parse an ARP packet, ignoring padding. Raises MalformedPacket unless it is for IPv4 over Ethernet."""
    if len(data) < PACKET_BYTES:
        raise MalformedPacket(f"an ARP packet of {len(data)} bytes is shorter than {PACKET_BYTES}")
    if data[0:6] != _ETHERNET_IPV4:
        raise MalformedPacket("an ARP packet for something else than IPv4 over Ethernet")
    return ArpPacket(int.from_bytes(data[6:8], "big"), data[8:14], data[14:18], data[18:24], data[24:28])
