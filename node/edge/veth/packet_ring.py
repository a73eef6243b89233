"""Exchanges frames with a packet socket through memory-mapped rings (Linux: networking/packet_mmap.rst).

    receive slots    written by the kernel, read here, given back one by one
    send slots       written here; one system call sends all that wait for one interface

A slot begins with a struct tpacket2_hdr, whose first word (tp_status) says who owns the slot.
"""

from __future__ import annotations

import mmap
import socket
import struct
from collections.abc import Callable, Iterator
from contextlib import suppress

from .super_frames import VIRTIO_HEADER_BYTES

SLOT_BYTES = 2048
"""Enough for the frames of most networks. Larger ones take the slow path, through the socket."""
RECEIVE_SLOTS = 2048
SEND_SLOTS = 512

_BLOCK_BYTES = 65_536
_SOL_PACKET = 263
_RECEIVE_RING, _STATISTICS, _COPY_LARGE, _VERSION, _SEND_RING = 5, 6, 7, 10, 13
_VERSION_2 = 1

# Bits of tp_status.
_FREE = 0
_READABLE, _IS_IN_SOCKET, _HAS_LOST = 1, 2, 4
_SEND, _IS_WRONG = 1, 4

_RECEIVED = struct.Struct("=IIIH22xI")
"""tp_status, length on the wire, length in the slot, offset of the frame, and the interface index."""
_TO_SEND = struct.Struct("=I26xH")
"""From the slot's second word on: tp_len, which includes the virtio header, and that header's hdr_len."""
_SEND_VIRTIO_HEADER = 32
_SEND_FRAME = _SEND_VIRTIO_HEADER + VIRTIO_HEADER_BYTES
SENT_BYTES_MAX = SLOT_BYTES - _SEND_FRAME


class PacketRing:
    """The receive and send rings of one packet socket. Each frame is preceded by a virtio-net header."""

    def __init__(self, packets: socket.socket, lost: Callable[[int], None]) -> None:
        """Map the rings, which takes some 30 ms. ``lost`` gets the number of frames dropped on receipt."""
        self._socket = packets
        self._lost = lost
        packets.setsockopt(_SOL_PACKET, _VERSION, _VERSION_2)
        packets.setsockopt(_SOL_PACKET, _COPY_LARGE, 1)
        for ring, slots in ((_RECEIVE_RING, RECEIVE_SLOTS), (_SEND_RING, SEND_SLOTS)):
            size = slots * SLOT_BYTES
            packets.setsockopt(
                _SOL_PACKET,
                ring,
                struct.pack("=IIII", _BLOCK_BYTES, size // _BLOCK_BYTES, SLOT_BYTES, slots),
            )
        self._memory = mmap.mmap(packets.fileno(), (RECEIVE_SLOTS + SEND_SLOTS) * SLOT_BYTES)
        self._words = memoryview(self._memory).cast("I")
        self._next_received = 0
        self._next_sent = 0
        self._waiting = 0

    def read(self, most: int) -> Iterator[tuple[int, bytes, bytes]]:
        """Yield up to ``most`` received frames, as (interface index, virtio header, frame)."""
        memory, words = self._memory, self._words
        for _ in range(most):
            begin = self._next_received * SLOT_BYTES
            if not words[begin >> 2] & _READABLE:
                return
            status, size, captured, start, interface = _RECEIVED.unpack_from(memory, begin)
            start += begin
            virtio_header, frame = (
                memory[start - VIRTIO_HEADER_BYTES : start],
                memory[start : start + captured],
            )
            words[begin >> 2] = _FREE
            self._next_received = (self._next_received + 1) % RECEIVE_SLOTS
            if status & _HAS_LOST:
                self._lost(struct.unpack("=II", self._socket.getsockopt(_SOL_PACKET, _STATISTICS, 8))[1])
            if captured == size:
                yield interface, virtio_header, frame
            elif status & _IS_IN_SOCKET:
                whole = self._socket.recv(VIRTIO_HEADER_BYTES + size)
                yield interface, whole[:VIRTIO_HEADER_BYTES], whole[VIRTIO_HEADER_BYTES:]
            else:
                self._lost(1)

    def write(self, frame: bytes) -> bool:
        """Put a frame into a slot; return False if it is too large, or no slot is free."""
        begin = (RECEIVE_SLOTS + self._next_sent) * SLOT_BYTES
        size = len(frame)
        if size > SENT_BYTES_MAX or self._words[begin >> 2] != _FREE:
            return False
        # The kernel copies only hdr_len bytes and keeps referring to the rest, so hdr_len covers the frame.
        _TO_SEND.pack_into(self._memory, begin + 4, size + VIRTIO_HEADER_BYTES, size)
        self._memory[begin + _SEND_FRAME : begin + _SEND_FRAME + size] = frame
        self._words[begin >> 2] = _SEND
        self._next_sent = (self._next_sent + 1) % SEND_SLOTS
        self._waiting += 1
        return True

    def send(self, interface: str) -> int:
        """Send all frames that were written through one interface; return how many the kernel refused."""
        waiting, self._waiting = self._waiting, 0
        with suppress(OSError):  # the slots tell which frames were not sent
            self._socket.sendto(b"", (interface, 0))
        for refused in range(waiting):
            last = (self._next_sent - 1) % SEND_SLOTS
            word = (RECEIVE_SLOTS + last) * SLOT_BYTES >> 2
            if not self._words[word] & (_SEND | _IS_WRONG):
                return refused
            self._words[word] = _FREE
            self._next_sent = last
        return waiting

    def close(self) -> None:
        """Unmap the rings."""
        self._words.release()
        self._memory.close()
