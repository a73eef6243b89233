"""Cuts a super-frame into a batch of VXLAN datagrams, and joins such a batch into super-frames again.

A batch is what the kernel takes with UDP_SEGMENT, and gives with UDP_GRO: datagrams of one size, back to
back, of which the last may be shorter. Each has whole headers and checksums, so any VXLAN peer can read it.
NumPy computes the fields of all segments at once. It is optional and slow to import, so only nodes that have
it, and have peers on other machines, import this module.

Datagrams are joined only if cutting the result gives the same bytes again. So joining cannot repair a
checksum that a fault has damaged, or hide a segment that is missing, repeated or out of order.
"""

import struct
from typing import Any

import numpy as np
from numpy.typing import NDArray

from . import super_frame, vxlan
from .malformed import MalformedPacket
from .super_frame import CHECKSUM_AT, CWR, FIN_PSH, TCP, TCP_FLAGS_AT, SuperFrame, SuperFrameLayout

SEGMENTS_MIN = 4
"""Fewer segments are faster one by one."""
DATAGRAM_BYTES_MIN = 512
"""Shorter datagrams of equal size are small requests, and no bulk transfer."""
MISMATCHES_MAX = 3
"""After so many failed attempts to join, the rest of a batch stays single. This limits the work."""
PACKET_BYTES_MAX = 65_535 - 18
"""With Ethernet's header and a VLAN tag, a joined packet must stay below the gso_max_size of a veth."""
BATCH_BYTES_MAX = 1 << 17
SHAPES_MAX = 256
"""The most shapes of batches whose arrays are kept."""

_ACK, _ACK_PSH = b"\x10", b"\x18"
_IDENTIFICATION_AT, _IP_CHECKSUM_AT, _SEQUENCE_AT = 4, 10, 4
_MODULUS = 0xFFFF
"""Checksums are sums modulo this number (checksum.py)."""
_WORD = struct.Struct("!H")


class _BatchWriter:
    """Writes batches of one shape into a buffer. Each of its arrays is one field of all datagrams.

    Making the arrays takes longer than using them, so a writer serves many super-frames.
    """

    def __init__(self, buffer: memoryview, layout: SuperFrameLayout, payload_at: int, count: int) -> None:
        self._buffer, self._payload_at = buffer, payload_at
        self._size = size = payload_at + layout.segment + layout.trailer
        self._tcp_at = tcp_at = payload_at - layout.transport_header
        self._ip_at = ip_at = tcp_at - layout.ip_header
        rows: NDArray[np.uint8] = np.ndarray((count, size), np.uint8, buffer)
        end = payload_at + layout.segment
        even_end = end - layout.segment % 2

        def field(offset: int, kind: str) -> NDArray[Any]:
            return np.ndarray((count,), kind, buffer, offset, (size,))

        self._headers, self._full_payloads, self._trailers = (
            rows[:, :payload_at],
            rows[:-1, payload_at:end],
            rows[:, end:],
        )
        self._sequences = field(tcp_at + _SEQUENCE_AT, ">u4")
        self._sequence_steps = np.arange(count, dtype=np.uint32) * layout.segment
        self._identifications = field(ip_at + _IDENTIFICATION_AT, ">u2")
        self._identification_steps = np.arange(count, dtype=np.uint16)
        # A checksum can be computed in either byte order (RFC 1071 section 2), and this one is faster.
        self._words, self._odd_bytes = rows[:, ip_at:even_end].view("<u2"), rows[:, end - 1]
        self._first_words = np.array([0, layout.ip_header // 2])
        distance = layout.ip_header - _IP_CHECKSUM_AT + CHECKSUM_AT[TCP]
        self._checksums: NDArray[np.uint16] = np.ndarray(
            (count, 2), "<u2", buffer, ip_at + _IP_CHECKSUM_AT, (size, distance)
        )
        """The columns are IPv4's and TCP's."""

    def write(self, frame: SuperFrame) -> memoryview:
        """Write the segments of a super-frame, and return their part of the buffer."""
        layout, payload_at, buffer = frame.layout, self._payload_at, self._buffer
        is_ipv4 = frame[self._ip_at] >> 4 == 4
        last_at, last_bytes = (frame.segments - 1) * self._size, layout.payload - self._full_payloads.size
        trailer_at = payload_at + layout.payload

        headers = self._unfinished_headers(frame, layout.segment, is_ipv4)
        headers[self._tcp_at + TCP_FLAGS_AT] &= ~FIN_PSH
        self._headers[...] = np.frombuffer(headers, np.uint8)
        self._full_payloads[...] = np.ndarray(self._full_payloads.shape, np.uint8, frame, payload_at)
        last = (
            self._unfinished_headers(frame, last_bytes, is_ipv4) + frame[trailer_at - last_bytes : trailer_at]
        )
        buffer[last_at : last_at + self._size] = last.ljust(self._size, b"\0")  # zeros change no checksum

        self._sequences += self._sequence_steps
        if is_ipv4:
            self._identifications += self._identification_steps
        sums = np.add.reduceat(self._words, self._first_words, axis=1, dtype=np.int32)
        if layout.segment % 2:
            sums[:, 1] += self._odd_bytes
        checksums = (0 - sums) % _MODULUS  # NumPy negates with AVX-512, which lowers the clock of some CPUs
        if is_ipv4:
            self._checksums[...] = checksums
        else:
            self._checksums[:, 1] = checksums[:, 1]

        end = last_at + len(last) + layout.trailer
        if layout.trailer:
            self._trailers[...] = np.frombuffer(frame, np.uint8, offset=trailer_at)
            buffer[end - layout.trailer : end] = frame[trailer_at:]
        return buffer[:end]

    def _unfinished_headers(self, frame: SuperFrame, payload_bytes: int, is_ipv4: bool) -> bytearray:
        """Return the headers for a segment, with the sum of the pseudo header in place of TCP's checksum."""
        ip_at, tcp_at, headers = self._ip_at, self._tcp_at, bytearray(frame[: self._payload_at])
        tcp_bytes = self._payload_at - tcp_at + payload_bytes
        if is_ipv4:
            _WORD.pack_into(headers, ip_at + 2, tcp_at - ip_at + tcp_bytes)
            _WORD.pack_into(headers, ip_at + _IP_CHECKSUM_AT, 0)
            addresses = frame[ip_at + 12 : ip_at + 20]
        else:
            _WORD.pack_into(headers, ip_at + 4, tcp_bytes)
            addresses = frame[ip_at + 8 : tcp_at]
        pseudo_sum = (int.from_bytes(addresses, "big") + TCP + tcp_bytes) % _MODULUS
        _WORD.pack_into(headers, tcp_at + CHECKSUM_AT[TCP], pseudo_sum)
        return headers


class BatchCodec:
    """Cuts and joins batches in one buffer, which stays in the processor's cache."""

    def __init__(self) -> None:
        self._buffer = memoryview(bytearray(BATCH_BYTES_MAX))
        self._writers: dict[tuple[int, ...], _BatchWriter] = {}

    def cut(self, frame: SuperFrame) -> memoryview:
        """Return the segments of a super-frame, back to back. The next cut() or join() overwrites them."""
        protocol, ip_bytes, tcp_bytes, _, trailer, segment = frame.layout
        payload_at, count = frame.payload_at, frame.segments
        if (
            protocol != TCP
            or frame[payload_at - tcp_bytes + TCP_FLAGS_AT] & CWR
            or not SEGMENTS_MIN <= count <= BATCH_BYTES_MAX // (payload_at + segment + trailer)
        ):
            return memoryview(b"".join(frame.split_into_frames()))
        shape = payload_at, ip_bytes, tcp_bytes, segment, trailer, count
        if (writer := self._writers.get(shape)) is None:
            if len(self._writers) >= SHAPES_MAX:
                self._writers.clear()
            writer = self._writers[shape] = _BatchWriter(self._buffer, frame.layout, payload_at, count)
        return writer.write(frame)

    def join(self, batch: bytes, size: int) -> list[bytes]:
        """Return the datagrams of ``size`` bytes in a batch, with runs of TCP segments as super-frames."""
        datagrams: list[bytes] = []
        mismatches = 0
        while size >= DATAGRAM_BYTES_MIN and len(batch) > (SEGMENTS_MIN - 1) * size:
            if mismatches == MISMATCHES_MAX or (layout := _layout_of_segment(batch[:size])) is None:
                break
            joined, count = batch[:size], 1
            if (candidate := _join_unchecked(batch, size, layout)) is not None:
                count = max(1, _count_equal_datagrams(self.cut(candidate), batch, size))
                if count > 1:
                    joined = candidate if count == candidate.segments else candidate.slice_segments(0, count)
            if joined is not candidate:
                mismatches += 1
            datagrams.append(joined)
            batch = batch[count * size :]
        return datagrams + [batch[begin : begin + size] for begin in range(0, len(batch), size)]


def _layout_of_segment(datagram: bytes) -> SuperFrameLayout | None:
    try:
        return super_frame.layout_of_frame(datagram, vxlan.HEADER_BYTES)
    except MalformedPacket:  # it is no TCP segment with data
        return None


def _join_unchecked(batch: bytes, size: int, layout: SuperFrameLayout) -> SuperFrame | None:
    """Put the payloads up to the first push behind the first datagram's headers; None if there is only one.

    ``layout`` describes the first datagram. Nothing checks yet that the others belong to it.
    """
    payload_at = size - layout.trailer - layout.segment
    tcp_at = payload_at - layout.transport_header
    ip_at, flags_at = tcp_at - layout.ip_header, tcp_at + TCP_FLAGS_AT
    fitting, spare_bytes = divmod(PACKET_BYTES_MAX - (payload_at - ip_at), layout.segment)
    if len(batch) <= (fitting + 1) * size - layout.segment + spare_bytes:  # a short last segment fits too
        fitting += 1
    flags = batch[flags_at : fitting * size : size]
    count = len(flags) - len(flags.lstrip(_ACK))
    if flags[count : count + 1] == _ACK_PSH:
        count += 1
    if count < 2:
        return None
    last = batch[(count - 1) * size : count * size]
    last_payload = last[payload_at : max(0, len(last) - layout.trailer)]
    payloads: NDArray[np.uint8] = np.ndarray(
        (count - 1, layout.segment), np.uint8, batch, payload_at, (size, 1)
    )
    layout = layout._replace(payload=payloads.size + len(last_payload))
    headers = bytearray(batch[:payload_at])
    headers[ip_at:tcp_at] = super_frame.ip_header_for_segments(
        batch[ip_at:tcp_at], 0, layout.transport_header + layout.payload
    )
    headers[flags_at] = flags[count - 1]
    data = b"".join((headers, payloads.copy().data, last_payload, batch[size - layout.trailer : size]))
    return super_frame.new_super_frame(data, layout)


def _count_equal_datagrams(expected: memoryview, batch: bytes, size: int) -> int:
    """Return how many datagrams at the beginning of two batches are equal."""
    if batch.startswith(expected):
        return -(-len(expected) // size)
    differences = np.frombuffer(expected, np.uint8) != np.frombuffer(batch, np.uint8, len(expected))
    return int(differences.argmax(axis=0)) // size
