"""Super-frames: many TCP segments of one connection behind one set of headers (Linux: GSO).

A SuperFrame is a subclass of bytes that also stores its segment size. It consists of optional outer headers
(Ethernet, or VXLAN and Ethernet), the IP and TCP headers, the payload of all segments, and an optional
trailer. The IP header describes the whole frame. TCP checksums are computed only when segments are split off,
here or in segment_batches.py.

``header + super_frame`` and strip_outer_header() return a SuperFrame again. Other bytes operations return
plain bytes, which then fail the MTU check, so such a mistake shows up as a dropped frame.
"""

from typing import NamedTuple

from . import ethernet, ipv6, vlan
from .checksum import checksum
from .malformed import MalformedPacket

SEGMENTS_MAX = 2048
"""Enough for 64 KB at Linux's smallest MSS. It limits the work that one frame can cause."""
WIRE_BYTES_MAX = 4 << 20
"""Each segment repeats the trailer. This limits the memory that one frame can take."""
TCP, UDP = 6, 17
CHECKSUM_AT = {TCP: 16, UDP: 6}
"""The offset of the checksum in the transport header."""
TCP_FLAGS_AT = 13
CWR = 0x80
"""A TCP flag that only the first segment keeps (RFC 3168 section 6.1.2)."""
FIN_PSH = 0x09
"""The TCP flags that only the last segment keeps."""


class SuperFrameLayout(NamedTuple):
    """The sizes in bytes of a super-frame's IP header, transport header, payload, trailer and segments.

    Ethernet and VXLAN headers are not included, so adding or removing them keeps the layout valid.
    """

    protocol: int
    ip_header: int
    transport_header: int
    payload: int
    trailer: int
    segment: int
    """The payload of each segment but the last."""


class SuperFrame(bytes):
    """The bytes of a frame, packet or datagram that holds several segments behind one set of headers."""

    layout: SuperFrameLayout
    segments: int

    def __radd__(self, header: bytes) -> SuperFrame:
        return new_super_frame(b"".join((header, self)), self.layout)

    @property
    def payload_at(self) -> int:
        """The offset at which the payload begins, which is the total length of all headers."""
        return len(self) - self.layout.trailer - self.layout.payload

    @property
    def longest_segment_length(self) -> int:
        """The length in bytes of one full segment including its headers, as used for MTU checks."""
        return len(self) - self.layout.payload + self.layout.segment

    @property
    def wire_bytes(self) -> int:
        """The total size in bytes of the ordinary frames into which this super-frame would be split."""
        return (len(self) - self.layout.payload) * self.segments + self.layout.payload

    def with_data(self, data: bytes, trailer_bytes: int = 0) -> SuperFrame:
        """Wrap ``data``, a modified copy of this frame's bytes, as a SuperFrame with the same segments.

        Only the addresses, outer headers and trailer may have been modified.
        """
        layout = self.layout
        return new_super_frame(
            data, layout if trailer_bytes == layout.trailer else layout._replace(trailer=trailer_bytes)
        )

    def split_into_frames(self) -> list[bytes]:
        """Split the super-frame into one ordinary frame per segment, with headers and checksums."""
        return [self.slice_segments(number, 1) for number in range(self.segments)]

    def slice_segments(self, first: int, count: int) -> bytes:
        """Return ``count`` segments from index ``first`` on, as a SuperFrame or a single ordinary frame."""
        protocol, ip_bytes, transport_bytes, total, trailer, size = self.layout
        end = len(self) - trailer
        payload_at = end - total
        ip_at = payload_at - transport_bytes - ip_bytes
        begin = payload_at + first * size
        payload = self[begin : min(begin + count * size, end)]
        length = transport_bytes + len(payload)
        ip = ip_header_for_segments(self[ip_at : ip_at + ip_bytes], first, length)
        header = bytearray(self[ip_at + ip_bytes : payload_at])
        if protocol == TCP:
            header[4:8] = (int.from_bytes(header[4:8], "big") + first * size & 0xFFFFFFFF).to_bytes(4, "big")
            if first:
                header[TCP_FLAGS_AT] &= ~CWR
            if first + count < self.segments:
                header[TCP_FLAGS_AT] &= ~FIN_PSH
        else:
            header[4:6] = length.to_bytes(2, "big")
        is_one = len(payload) <= size
        if is_one:
            at = CHECKSUM_AT[protocol]
            header[at : at + 2] = b"\0\0"
            found = checksum(b"".join((pseudo_header(ip, protocol, length), header, payload)))
            # Zero means "no checksum" in UDP, so it uses the other zero of ones' complement (RFC 768).
            header[at : at + 2] = (found or (0xFFFF if protocol == UDP else 0)).to_bytes(2, "big")
        data = b"".join((self[:ip_at], ip, header, payload, self[end:]))
        return data if is_one else new_super_frame(data, self.layout._replace(payload=len(payload)))


def new_super_frame(data: bytes, layout: SuperFrameLayout) -> SuperFrame:
    """Return ``data`` as a super-frame. The caller has checked that the layout describes it."""
    made = SuperFrame(data)
    made.layout = layout
    made.segments = -(-layout.payload // layout.segment)
    return made


def segment_count(data: bytes) -> int:
    """Return the number of frames on the wire: the segment count of a super-frame, otherwise 1."""
    return data.segments if type(data) is SuperFrame else 1


def cut(data: bytes) -> list[bytes]:
    """Split a super-frame into a list of ordinary frames. For an ordinary frame, return ``[data]``."""
    return data.split_into_frames() if type(data) is SuperFrame else [data]


def first_segment(data: bytes) -> bytes:
    """Return the first segment of a super-frame. An ordinary frame is returned unchanged."""
    return data.slice_segments(0, 1) if type(data) is SuperFrame else data


def strip_outer_header(data: bytes, header_bytes: int) -> bytes:
    """Remove an outer header from a frame. A SuperFrame remains a SuperFrame."""
    return (
        new_super_frame(data[header_bytes:], data.layout) if type(data) is SuperFrame else data[header_bytes:]
    )


def parse(data: bytes, segment_bytes: int, protocol: int = TCP, ethernet_at: int = 0) -> bytes:
    """Validate an untrusted Ethernet frame, and return it as a super-frame with the given segment size.

    If the payload fits into one segment, return an ordinary frame. Raises MalformedPacket.
    """
    return super_frame_from_ip_packet(data, segment_bytes, protocol, _find_ip_header(data, ethernet_at))


def layout_of_frame(data: bytes, ethernet_at: int) -> SuperFrameLayout:
    """Return the layout of an ordinary frame with a TCP segment that has data. Raises MalformedPacket."""
    return _read_layout(data, None, TCP, _find_ip_header(data, ethernet_at))


def _find_ip_header(data: bytes, ethernet_at: int) -> int:
    type_at = ethernet_at + ethernet.HEADER_BYTES - 2
    if data[type_at : type_at + 2] in vlan.TYPES:
        type_at += vlan.count_tag_bytes(data, ethernet_at)
    version = int.from_bytes(data[type_at + 2 : type_at + 3], "big") >> 4
    if (data[type_at : type_at + 2], version) not in ((ethernet.IPV4, 4), (ethernet.IPV6, 6)):
        raise MalformedPacket("a super-frame does not carry IP")
    return type_at + 2


def super_frame_from_ip_packet(data: bytes, segment_bytes: int, protocol: int = TCP, ip_at: int = 0) -> bytes:
    """Return an IP packet as a super-frame with ``segment_bytes`` of payload per segment.

    If the payload fits into one segment, return an ordinary packet. Raises MalformedPacket.
    """
    made = new_super_frame(data, _read_layout(data, segment_bytes, protocol, ip_at))
    if made.wire_bytes > WIRE_BYTES_MAX:
        raise MalformedPacket(
            f"a super-frame of {made.segments} segments has {made.layout.trailer} bytes behind its packet"
        )
    return made if made.segments > 1 else made.slice_segments(0, 1)


def _read_layout(data: bytes, segment_bytes: int | None, protocol: int, ip_at: int) -> SuperFrameLayout:
    """Without ``segment_bytes``, the whole payload is one segment. Raises MalformedPacket."""
    ip = data[ip_at : ip_at + 20]
    if len(ip) == 20 and 0x45 <= ip[0] <= 0x4F and ip[9] == protocol and not (ip[6] & 0x3F or ip[7]):
        ip_bytes, total = (ip[0] & 0x0F) * 4, ip[2] << 8 | ip[3]
    elif len(ip) == 20 and ip[0] >> 4 == 6 and ip[6] == protocol:
        ip_bytes, total = ipv6.HEADER_BYTES, ipv6.HEADER_BYTES + (ip[4] << 8 | ip[5])
    else:
        raise MalformedPacket(f"a super-frame is not a whole IP packet of protocol {protocol}")
    transport = data[ip_at + ip_bytes : ip_at + ip_bytes + 20]
    if protocol == UDP:
        transport_bytes = 8
    elif len(transport) < 20 or (transport_bytes := (transport[12] >> 4) * 4) < 20:
        raise MalformedPacket("a super-frame has no whole TCP header")
    payload, trailer = total - ip_bytes - transport_bytes, len(data) - ip_at - total
    if segment_bytes is None:
        segment_bytes = payload
    if trailer < 0 or not 0 < payload <= segment_bytes * SEGMENTS_MAX:
        raise MalformedPacket(
            f"a super-frame of {len(data)} bytes has no {payload} in segments of {segment_bytes}"
        )
    return SuperFrameLayout(protocol, ip_bytes, transport_bytes, payload, trailer, segment_bytes)


def pseudo_header(ip_header: bytes, protocol: int, length: int) -> bytes:
    """Build the pseudo header for a TCP or UDP checksum from an IP header (RFC 9293 section 3.1)."""
    addresses = ip_header[8:] if ip_header[0] >> 4 == 6 else ip_header[12:20]
    return addresses + bytes((0, protocol, length >> 8, length & 0xFF))


def ip_header_for_segments(whole: bytes, first: int, payload_bytes: int) -> bytes:
    """Build the IP header for a slice of a super-frame that starts at segment index ``first``.

    ``whole`` is the super-frame's own IP header. Its length field is updated, and for IPv4 also its
    identification and checksum.
    """
    if whole[0] >> 4 == 6:
        return whole[:4] + payload_bytes.to_bytes(2, "big") + whole[6:]
    identification = (whole[4] << 8 | whole[5]) + first & 0xFFFF
    front = whole[:2] + ((len(whole) + payload_bytes) << 16 | identification).to_bytes(4, "big") + whole[6:10]
    return front + checksum(front + whole[12:]).to_bytes(2, "big") + whole[12:]
