"""TCP segments (RFC 9293 section 3.1): ports, sequence numbers, flags, a window, options, payload.

 0               2               4                               8
+---------------+---------------+-------------------------------+
| source port   | dest. port    | sequence number               |
+---------------+-+-------------+-------------------------------+
| acknowledgment number         |len| flags | window            |
+---------------+---------------+---------------+---------------+
| checksum      | urgent        | options ...   | payload ...
+---------------+---------------+---------------+---------------
"""

import struct

import msgspec

from .checksum import checksum
from .ipv4 import PROTOCOL_TCP
from .malformed import MalformedPacket

HEADER_BYTES = 20
FIN, SYN, RST, PSH, ACK, URG = 1, 2, 4, 8, 16, 32
WINDOW_SCALE_MAX = 14
"""RFC 7323 section 2.3: a larger shift counts as this one."""

_HEADER = struct.Struct("!HHIIHHHH")
_END, _NOTHING, _MSS, _WINDOW_SCALE = 0, 1, 2, 3
_FLAGS_MASK = 0x3F


class Segment(msgspec.Struct, frozen=True, gc=False):
    """A parsed TCP segment. Sequence numbers are those on the wire, modulo 2**32."""

    source_port: int
    destination_port: int
    sequence: int
    acknowledgment: int
    flags: int
    window: int
    """The raw window field, not scaled."""
    payload: bytes = b""
    mss: int | None = None
    """The MSS option in bytes (RFC 9293 section 3.7.1); on SYN only."""
    window_scale: int | None = None
    """The window scale option, a shift count (RFC 7323); on SYN only."""

    def emit(self, source: bytes, destination: bytes, *, with_checksum: bool = True) -> bytes:
        """Serialize the segment. The IP addresses go into the checksum's pseudo header.

        Pass ``with_checksum=False`` for a super-frame, whose checksums are computed when it is split into
        segments.
        """
        options = b""
        if self.mss is not None:
            options += bytes((_MSS, 4)) + self.mss.to_bytes(2, "big")
        if self.window_scale is not None:
            options += bytes((_NOTHING, _WINDOW_SCALE, 3, self.window_scale))
        header_bytes = HEADER_BYTES + len(options)
        header = (
            _HEADER.pack(
                self.source_port,
                self.destination_port,
                self.sequence,
                self.acknowledgment,
                header_bytes << 10 | self.flags,
                self.window,
                0,
                0,
            )
            + options
        )
        if not with_checksum:
            return header + self.payload
        length = header_bytes + len(self.payload)
        total = checksum(b"".join((pseudo_header(source, destination, length), header, self.payload)))
        return b"".join((header[:16], total.to_bytes(2, "big"), header[18:], self.payload))


def pseudo_header(source: bytes, destination: bytes, length: int) -> bytes:
    """Return the fields of the IP header that a segment's checksum covers."""
    return source + destination + bytes((0, PROTOCOL_TCP)) + length.to_bytes(2, "big")


def parse(data: bytes, source: bytes, destination: bytes, *, with_checksum: bool = True) -> Segment:
    """Parse a segment, skipping unknown options.

    Raises MalformedPacket for a bad length, option or checksum.
    """
    if len(data) < HEADER_BYTES:
        raise MalformedPacket(f"a TCP segment of {len(data)} bytes is too short for its header")
    fields = _HEADER.unpack_from(data)
    header_bytes = fields[4] >> 12 << 2
    if not HEADER_BYTES <= header_bytes <= len(data):
        raise MalformedPacket(f"a TCP segment of {len(data)} bytes says that its header has {header_bytes}")
    if with_checksum and checksum(pseudo_header(source, destination, len(data)) + data) != 0:
        raise MalformedPacket("a TCP segment's checksum is wrong")
    mss = scale = None
    if header_bytes > HEADER_BYTES:
        mss, scale = parse_options(data[HEADER_BYTES:header_bytes])
    return Segment(
        fields[0],
        fields[1],
        fields[2],
        fields[3],
        fields[4] & _FLAGS_MASK,
        fields[5],
        data[header_bytes:],
        mss,
        scale,
    )


def parse_options(data: bytes) -> tuple[int | None, int | None]:
    """Parse TCP options into (maximum segment size, window scale). A missing option is None."""
    mss = scale = None
    offset = 0
    while offset < len(data) and data[offset] != _END:
        kind = data[offset]
        if kind == _NOTHING:
            offset += 1
            continue
        length = data[offset + 1] if offset + 1 < len(data) else 0
        if length < 2 or offset + length > len(data):
            raise MalformedPacket("a TCP option does not fit its header")
        value = data[offset + 2 : offset + length]
        if kind == _MSS and length == 4:
            mss = int.from_bytes(value, "big")
        elif kind == _WINDOW_SCALE and length == 3:
            scale = min(value[0], WINDOW_SCALE_MAX)
        offset += length
    return mss, scale


def flag_names(flags: int) -> str:
    """Format TCP flags for display, such as "SYN,ACK"."""
    names = (("SYN", SYN), ("FIN", FIN), ("RST", RST), ("PSH", PSH), ("ACK", ACK), ("URG", URG))
    return ",".join(name for name, bit in names if flags & bit)
