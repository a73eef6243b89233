"""Exchanges frames with a packet socket through memory that the kernel shares (its packet_mmap.rst).

    receive slots    written by the kernel, read here, given back one by one
    send slots       written here; one system call sends all that wait for one interface

A slot begins with a header of the kernel (struct tpacket2_hdr), the first word of which says whose it is.
"""

from __future__ import annotations

import mmap
import socket
import struct
from collections.abc import Callable, Iterator
from contextlib import suppress

from .super_frames import NOTE_BYTES

SLOT_BYTES = 2048
"""Enough for the frames of most networks. Larger ones take the slow way, through the socket."""
RECEIVE_SLOTS = 2048
SEND_SLOTS = 512

_BLOCK_BYTES = 65_536
_SOL_PACKET = 263
_RECEIVE_RING, _STATISTICS, _COPY_LARGE, _VERSION, _SEND_RING = 5, 6, 7, 10, 13
_VERSION_2 = 1

# Bits of a slot's first word.
_FREE = 0
_READABLE, _IS_IN_SOCKET, _HAS_LOST = 1, 2, 4
_SEND, _IS_WRONG = 1, 4

_RECEIVED = struct.Struct("=IIIH22xI")
"""The first word, bytes on the wire, bytes in the slot, where they begin, and the interface's number."""
_TO_SEND = struct.Struct("=I26xH")
"""From the second word: bytes with the note, and the first field of the note that is not zero."""
_SEND_NOTE = 32
_SEND_FRAME = _SEND_NOTE + NOTE_BYTES
SENT_BYTES_MAX = SLOT_BYTES - _SEND_FRAME


class PacketRing:
    """The shared memory of one packet socket, which hands over virtio's note with each frame."""

    def __init__(self, packets: socket.socket, lost: Callable[[int], None]) -> None:
        """Takes some 30 ms in the kernel. ``lost`` is told how many frames found no free slot."""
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
        """Yield waiting frames: the interface's number, the note, the frame."""
        memory, words = self._memory, self._words
        for _ in range(most):
            begin = self._next_received * SLOT_BYTES
            if not words[begin >> 2] & _READABLE:
                return
            status, size, captured, start, interface = _RECEIVED.unpack_from(memory, begin)
            start += begin
            note, frame = memory[start - NOTE_BYTES : start], memory[start : start + captured]
            words[begin >> 2] = _FREE
            self._next_received = (self._next_received + 1) % RECEIVE_SLOTS
            if status & _HAS_LOST:
                self._lost(struct.unpack("=II", self._socket.getsockopt(_SOL_PACKET, _STATISTICS, 8))[1])
            if captured == size:
                yield interface, note, frame
            elif status & _IS_IN_SOCKET:
                whole = self._socket.recv(NOTE_BYTES + size)
                yield interface, whole[:NOTE_BYTES], whole[NOTE_BYTES:]
            else:
                self._lost(1)

    def write(self, frame: bytes) -> bool:
        """Put a frame into a slot; return False if it is too large, or no slot is free."""
        begin = (RECEIVE_SLOTS + self._next_sent) * SLOT_BYTES
        size = len(frame)
        if size > SENT_BYTES_MAX or self._words[begin >> 2] != _FREE:
            return False
        # The kernel copies as much as the note calls headers. It would use the rest where it is, for long.
        _TO_SEND.pack_into(self._memory, begin + 4, size + NOTE_BYTES, size)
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
        """Let go of the memory."""
        self._words.release()
        self._memory.close()
