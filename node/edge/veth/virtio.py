"""Reads and writes the virtio-net header, with which the kernel offloads work to the network hardware.

The kernel passes up to 64 KB of one TCP connection as one frame, and leaves checksums unfinished. The header
before each frame says what is left to do (OASIS virtio 1.2, section 5.1.6):

 0       1          2               4               6               8              10
+-------+----------+---------------+---------------+---------------+---------------+
| flags | gso_type | hdr_len       | gso_size      | csum_start    | csum_offset   |
+-------+----------+---------------+---------------+---------------+---------------+
"""

import struct

from ...wire import super_frame
from ...wire.checksum import checksum
from ...wire.malformed import MalformedPacket
from ...wire.super_frame import CHECKSUM_AT, CWR, TCP, TCP_FLAGS_AT, UDP, SuperFrame

VIRTIO_HEADER_BYTES = 10
NOTHING_LEFT = bytes(VIRTIO_HEADER_BYTES)
"""The virtio header of a frame that needs neither segmentation nor a checksum."""

_VIRTIO_HEADER = struct.Struct("=BBHHHH")
_NEEDS_CHECKSUM = 1
_GSO_NONE, _GSO_TCP, _GSO_TCP_IPV6, _GSO_UDP = 0, 1, 4, 5
_GSO_ECN = 0x80
"""A bit of gso_type which only says that the first segment has CWR set."""


def complete_frame_offloads(virtio_header: bytes, frame: bytes) -> list[bytes]:
    """Finish a frame's offloaded checksum or UDP segmentation, and return the resulting frames.

    A TCP super-frame stays whole. Raises MalformedPacket.
    """
    flags, kind, _, size, start, place = _VIRTIO_HEADER.unpack(virtio_header)
    kind &= ~_GSO_ECN
    if kind == _GSO_NONE:
        return [_complete_checksum(frame, start, start + place) if flags & _NEEDS_CHECKSUM else frame]
    if kind in (_GSO_TCP, _GSO_TCP_IPV6):
        return [super_frame.parse(frame, size)]
    if kind == _GSO_UDP:
        return super_frame.cut(super_frame.parse(frame, size, UDP))
    raise MalformedPacket(f"nobody knows how to cut a super-frame of kind {kind}")


def shift_offsets(virtio_header: bytes, inserted_bytes: int) -> bytes:
    """Return the header of a frame into which bytes were inserted, before its IP header."""
    flags, kind, header_bytes, size, start, place = _VIRTIO_HEADER.unpack(virtio_header)
    start += inserted_bytes if flags & _NEEDS_CHECKSUM else 0
    return _VIRTIO_HEADER.pack(flags, kind, header_bytes, size, start, place)


def prepend_virtio_header(frame: bytes) -> tuple[bytes | memoryview, ...]:
    """Return the buffers with which to send a frame on a packet socket: a virtio header, then the frame."""
    if type(frame) is not SuperFrame:
        return NOTHING_LEFT, frame
    layout, payload_at = frame.layout, frame.payload_at
    tcp_at = payload_at - layout.transport_header
    kind = _GSO_TCP_IPV6 if frame[tcp_at - layout.ip_header] >> 4 == 6 else _GSO_TCP
    kind |= _GSO_ECN if frame[tcp_at + TCP_FLAGS_AT] & CWR else 0
    header = _VIRTIO_HEADER.pack(_NEEDS_CHECKSUM, kind, payload_at, layout.segment, tcp_at, CHECKSUM_AT[TCP])
    # A container that routes the frame on finishes the checksum, from the sum of the pseudo header.
    ip_header, length = frame[tcp_at - layout.ip_header : tcp_at], layout.transport_header + layout.payload
    begun = checksum(super_frame.pseudo_header(ip_header, TCP, length)) ^ 0xFFFF
    place = tcp_at + CHECKSUM_AT[TCP]
    rest = memoryview(frame)[place + 2 : payload_at + layout.payload]
    return header, frame[:place], begun.to_bytes(2, "big"), rest


def _complete_checksum(frame: bytes, start: int, place: int) -> bytes:
    """Return the frame with its Internet checksum filled in at the byte offset ``place``.

    The checksum covers the bytes from the offset ``start`` to the end.
    """
    if not start < place <= len(frame) - 2:
        raise MalformedPacket(f"the checksum of a frame of {len(frame)} bytes cannot be at {place}")
    # Zero would mean "no checksum" in UDP. The other zero of ones' complement is right everywhere.
    total = checksum(frame[start:]) or 0xFFFF
    return b"".join((frame[:place], total.to_bytes(2, "big"), frame[place + 2 :]))
