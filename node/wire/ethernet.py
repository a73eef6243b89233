"""Ethernet II frames (IEEE 802.3): two hardware addresses, a type, a payload.

 0              6             12        14
+--------------+--------------+---------+----------
| destination  | source       | type    | payload ...
+--------------+--------------+---------+----------
"""

from dataclasses import dataclass

from .malformed import MalformedPacket

HEADER_BYTES = 14
TYPE_IPV4 = 0x0800
TYPE_ARP = 0x0806
TYPE_IPV6 = 0x86DD

IPV4 = b"\x08\x00"
IPV6 = b"\x86\xdd"
ARP = b"\x08\x06"
"""EtherTypes in wire format, for comparing without decoding."""


def ethertype(frame: bytes) -> int:
    """Return the frame's EtherType."""
    return frame[12] << 8 | frame[13]


def emit(destination: bytes, source: bytes, ethertype: int, payload: bytes) -> bytes:
    """Serialize an Ethernet frame. As inside VXLAN, it has no padding and no trailing checksum (FCS)."""
    return destination + source + ethertype.to_bytes(2, "big") + payload


@dataclass(frozen=True, slots=True)
class Frame:
    """A parsed Ethernet frame. Addresses are six bytes."""

    destination: bytes
    source: bytes
    ethertype: int
    payload: bytes

    def emit(self) -> bytes:
        """Serialize the frame."""
        return emit(self.destination, self.source, self.ethertype, self.payload)


def parse(data: bytes) -> Frame:
    """Parse an Ethernet frame. Raises MalformedPacket if it is shorter than a header."""
    if len(data) < HEADER_BYTES:
        raise MalformedPacket(f"an Ethernet frame of {len(data)} bytes is too short for its header")
    return Frame(data[0:6], data[6:12], data[12] << 8 | data[13], data[HEADER_BYTES:])
