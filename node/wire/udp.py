"""UDP datagrams (RFC 768): two ports, a length, a checksum over them and a pseudo header.

 0               2               4               6               8
+---------------+---------------+---------------+---------------+---------
| source port   | dest. port    | length        | checksum      | payload ...
+---------------+---------------+---------------+---------------+---------
"""

from dataclasses import dataclass

from .checksum import checksum
from .ipv4 import PROTOCOL_UDP
from .malformed import MalformedPacket

HEADER_BYTES = 8


@dataclass(frozen=True, slots=True)
class Datagram:
    """A parsed UDP datagram."""

    source_port: int
    destination_port: int
    payload: bytes

    def emit(self, source: bytes, destination: bytes) -> bytes:
        """Serialize the datagram. The IP addresses go into the checksum's pseudo header."""
        length = HEADER_BYTES + len(self.payload)
        head = b"".join(
            (
                self.source_port.to_bytes(2, "big"),
                self.destination_port.to_bytes(2, "big"),
                length.to_bytes(2, "big"),
            )
        )
        total = checksum(_pseudo_header(source, destination, length) + head + b"\0\0" + self.payload)
        # 0 would say "no checksum"; 0xFFFF is the same number in ones' complement.
        return b"".join((head, (total or 0xFFFF).to_bytes(2, "big"), self.payload))


def _pseudo_header(source: bytes, destination: bytes, length: int) -> bytes:
    return source + destination + bytes((0, PROTOCOL_UDP)) + length.to_bytes(2, "big")


def parse(data: bytes, source: bytes, destination: bytes) -> Datagram:
    """Parse a UDP datagram. Raises MalformedPacket for a bad length or checksum.

    A checksum of 0 means "not computed", which is accepted only over IPv4.
    """
    if len(data) < HEADER_BYTES:
        raise MalformedPacket(f"a UDP datagram of {len(data)} bytes is too short for its header")
    length = int.from_bytes(data[4:6], "big")
    if not HEADER_BYTES <= length <= len(data):
        raise MalformedPacket(f"a UDP datagram says {length} bytes and has {len(data)}")
    data = data[:length]
    if data[6:8] == b"\0\0":
        if len(source) != 4:
            raise MalformedPacket("a UDP datagram over IPv6 has no checksum")  # RFC 8200 section 8.1
    elif checksum(_pseudo_header(source, destination, length) + data) != 0:
        raise MalformedPacket("a UDP datagram's checksum is wrong")
    return Datagram(int.from_bytes(data[0:2], "big"), int.from_bytes(data[2:4], "big"), data[HEADER_BYTES:])
