"""Segments the kernel's GSO super-frames into the frames that a wire carries.

The kernel offloads work to the network hardware: it passes up to 64 KB of one TCP connection as one frame,
and leaves checksums unfinished. A virtio-net header before each frame says what is left to do
(OASIS virtio 1.2, section 5.1.6):

 0       1          2               4               6               8              10
+-------+----------+---------------+---------------+---------------+---------------+
| flags | gso_type | hdr_len       | gso_size      | csum_start    | csum_offset   |
+-------+----------+---------------+---------------+---------------+---------------+
"""

from __future__ import annotations

import struct
from collections.abc import Iterator

from ...wire.checksum import checksum
from ...wire.ethernet import HEADER_BYTES
from ...wire.malformed import Malformed
from ...wire.tcp import FIN, PSH

VIRTIO_HEADER_BYTES = 10
NOTHING_LEFT = bytes(VIRTIO_HEADER_BYTES)
"""The virtio header of a frame that needs neither segmentation nor a checksum."""

_VIRTIO_HEADER = struct.Struct("=BBHHHH")
_NEEDS_CHECKSUM = 1
_WHOLE, _TCP, _UDP = 0, 1, 5
_KIND_MASK = 0x7F
"""Masks out the ECN bit of gso_type, which only says that the first segment has CWR set."""


def cut(virtio_header: bytes, frame: bytes) -> Iterator[bytes]:
    """Yield the frames that a wire carries for one frame of the kernel. Raises Malformed."""
    flags, kind, _, size, start, place = _VIRTIO_HEADER.unpack(virtio_header)
    kind &= _KIND_MASK
    if kind == _WHOLE:
        yield _finish(frame, start, start + place) if flags & _NEEDS_CHECKSUM else frame
        return
    ip_end = HEADER_BYTES + (frame[HEADER_BYTES] & 0x0F) * 4
    if kind == _TCP:
        header_bytes = ip_end + (frame[ip_end + 12] >> 4) * 4
    elif kind == _UDP:
        header_bytes = ip_end + 8
    else:
        raise Malformed(f"nobody knows how to cut a super-frame of kind {kind}")
    if size == 0 or header_bytes >= len(frame):
        raise Malformed(f"a super-frame of {len(frame)} bytes has no segments of {size}")
    header = bytearray(frame[:header_bytes])
    for number, begin in enumerate(range(header_bytes, len(frame), size)):
        payload = frame[begin : begin + size]
        _number_packet(header, frame, number, ip_end, header_bytes + len(payload))
        if kind == _TCP:
            is_last = begin + size >= len(frame)
            _number_segment(header, frame, ip_end, begin - header_bytes, is_last=is_last)
            place = ip_end + 16
        else:
            header[ip_end + 4 : ip_end + 6] = (8 + len(payload)).to_bytes(2, "big")
            place = ip_end + 6
        protocol = header[23]
        length = header_bytes - ip_end + len(payload)
        header[place : place + 2] = b"\0\0"
        pseudo_header = header[26:34] + bytes((0, protocol)) + length.to_bytes(2, "big")
        total = checksum(b"".join((pseudo_header, header[ip_end:], payload)))
        header[place : place + 2] = (total or 0xFFFF).to_bytes(2, "big")
        yield bytes(header) + payload


def _finish(frame: bytes, start: int, place: int) -> bytes:
    """Complete the checksum at ``place``; it covers everything from ``start``."""
    if not start < place <= len(frame) - 2:
        raise Malformed(f"the checksum of a frame of {len(frame)} bytes cannot be at {place}")
    # Zero would mean "no checksum" in UDP. The other zero of ones' complement is right everywhere.
    total = checksum(frame[start:]) or 0xFFFF
    return b"".join((frame[:place], total.to_bytes(2, "big"), frame[place + 2 :]))


def _number_packet(header: bytearray, frame: bytes, number: int, ip_end: int, frame_bytes: int) -> None:
    """Give the IPv4 header of one segment its length, identification and checksum."""
    identification = int.from_bytes(frame[18:20], "big") + number & 0xFFFF
    header[16:18] = (frame_bytes - HEADER_BYTES).to_bytes(2, "big")
    header[18:20] = identification.to_bytes(2, "big")
    header[24:26] = b"\0\0"
    header[24:26] = checksum(bytes(header[HEADER_BYTES:ip_end])).to_bytes(2, "big")


def _number_segment(header: bytearray, frame: bytes, tcp: int, offset: int, *, is_last: bool) -> None:
    """Set the sequence number in one segment's TCP header; only the last segment keeps FIN and PSH."""
    sequence = int.from_bytes(frame[tcp + 4 : tcp + 8], "big") + offset & 0xFFFFFFFF
    header[tcp + 4 : tcp + 8] = sequence.to_bytes(4, "big")
    header[tcp + 13] = frame[tcp + 13] if is_last else frame[tcp + 13] & ~(FIN | PSH)
