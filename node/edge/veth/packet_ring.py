"""Exchanges frames with a packet socket through memory-mapped rings (Linux: networking/packet_mmap.rst).

Each row below shows a kind of slot in the rings and how it is used:

    receive slots    written by the kernel, read here, given back one by one
    send slots       written here; one system call sends all that wait for one interface

A slot begins with a struct tpacket2_hdr, whose first word (tp_status) says who owns the slot. The kernel
fills receive slots from any processor, so ARM needs barriers around that word. Send slots need none: the
kernel reads and copies them only within this thread's system call.

Long frames come through a second socket, whose ring has few but large slots. A socket's own queue is not
enough for a busy node: net.core.rmem_max may limit that to six super-frames.
"""

import mmap
import socket
import struct
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import cycle

from shoal.system.linux.memory_order import Barrier, memory_barrier

from .virtio import VIRTIO_HEADER_BYTES

SLOT_BYTES = 2048
"""Enough for the frames of most networks. Larger ones are sent through the socket."""
RECEIVE_SLOTS = 2048
SEND_SLOTS = 512
LONG_SLOT_BYTES = 69_632
LONG_SLOTS = 120
"""Nearly twice the largest send buffer of Linux's TCP (4 MB)."""

_BLOCK_BYTES, _LONG_BLOCK_BYTES = 65_536, 1 << 20
_SOL_PACKET = 263
_RECEIVE_RING, _STATISTICS, _VERSION, _SEND_RING = 5, 6, 10, 13
_VERSION_2 = 1

# Bits of tp_status.
_FREE = 0
_READABLE, _HAS_LOST = 1, 4
_SEND, _IS_WRONG = 1, 4

_RECEIVED = struct.Struct("=IIIH2xII12xI")
"""tp_status, length on the wire, length in the slot, offset of the frame, _TIME, and the interface index."""
_TIME = struct.Struct("=16xII")
"""tp_sec and tp_nsec: when the frame arrived."""
_TO_SEND = struct.Struct("=I26xH")
"""From the slot's second word on: tp_len, which includes the virtio header, and that header's hdr_len."""
_SEND_VIRTIO_HEADER = 32
_SEND_FRAME = _SEND_VIRTIO_HEADER + VIRTIO_HEADER_BYTES
SENT_BYTES_MAX = SLOT_BYTES - _SEND_FRAME

Arrival = tuple[int, bytes, bytes, float]
"""Interface index, virtio header, frame, and its timestamp in seconds since 1970."""


def take_drop_count(packets: socket.socket) -> int:
    """Return how many frames a packet socket has dropped since the last call."""
    dropped: int = struct.unpack("=II", packets.getsockopt(_SOL_PACKET, _STATISTICS, 8))[1]
    return dropped


class _ReceiveRing:
    """The memory-mapped receive ring of one packet socket. ``slots`` lists the offset of each frame slot."""

    def __init__(
        self, packets: socket.socket, memory: mmap.mmap, slots: list[int], lost: Callable[[int], None]
    ) -> None:
        self._socket = packets
        self.memory = memory
        self.words = memoryview(memory).cast("I")
        barrier = memory_barrier()
        self.status = _OrderedWords(self.words, barrier) if barrier else self.words
        self._slots = cycle(slots)
        self.begin = next(self._slots)
        """The offset of the slot to read next."""
        self._lost = lost

    def take_frame(self) -> Arrival | None:
        """Read the next frame from the ring, and return its slot to the kernel.

        A frame that was too long for its slot is counted as lost, and None is returned.
        """
        memory, begin = self.memory, self.begin
        status, size, captured, start, seconds, nanoseconds, interface = _RECEIVED.unpack_from(memory, begin)
        start += begin
        virtio_header = memory[start - VIRTIO_HEADER_BYTES : start]
        arrival = interface, virtio_header, memory[start : start + captured], seconds + nanoseconds * 1e-9
        self.status[begin >> 2] = _FREE
        self.begin = next(self._slots)
        if status & _HAS_LOST:
            self._lost(take_drop_count(self._socket))
        if captured == size:
            return arrival
        self._lost(1)
        return None

    def close(self) -> None:
        self.words.release()
        self.memory.close()


class _OrderedWords:
    """The status words of a ring, for a processor that reorders memory accesses."""

    def __init__(self, words: memoryview, barrier: Barrier) -> None:
        self._words, self._barrier = words, barrier

    def __getitem__(self, index: int) -> int:
        status = self._words[index]
        if status & _READABLE:
            self._barrier()  # or what is read next may be the slot's previous frame
        return status

    def __setitem__(self, index: int, status: int) -> None:
        self._barrier()  # or the kernel may overwrite a frame that is still being read
        self._words[index] = status


def _set_up_packet_mmap_ring(
    packets: socket.socket, ring: int, slots: int, slot_bytes: int, block_bytes: int
) -> list[int]:
    """Set up a receive or send ring (PACKET_MMAP) on a packet socket; return the offsets of its slots.

    The ring consists of blocks of ``block_bytes``, and each block holds a whole number of slots.
    """
    in_block = block_bytes // slot_bytes
    packets.setsockopt(
        _SOL_PACKET, ring, struct.pack("=IIII", block_bytes, slots // in_block, slot_bytes, slots)
    )
    return [slot // in_block * block_bytes + slot % in_block * slot_bytes for slot in range(slots)]


class PacketRing:
    """Receives and sends Ethernet frames through the memory-mapped rings of two packet sockets.

    One socket receives short frames, and the other long frames. A virtio-net header precedes each frame.
    """

    def __init__(self, packets: socket.socket, long: socket.socket, lost: Callable[[int], None]) -> None:
        """Set up memory-mapped ring buffers on two packet sockets, which takes about 40 ms.

        The socket ``packets`` carries short frames, and the socket ``long`` carries long frames. Whenever
        incoming frames are dropped, the ``lost`` callback is told how many.
        """
        self._socket = packets
        for packet_socket in (packets, long):
            packet_socket.setsockopt(_SOL_PACKET, _VERSION, _VERSION_2)
        slots = _set_up_packet_mmap_ring(packets, _RECEIVE_RING, RECEIVE_SLOTS, SLOT_BYTES, _BLOCK_BYTES)
        _set_up_packet_mmap_ring(packets, _SEND_RING, SEND_SLOTS, SLOT_BYTES, _BLOCK_BYTES)
        self._memory = mmap.mmap(packets.fileno(), (RECEIVE_SLOTS + SEND_SLOTS) * SLOT_BYTES)
        self._short = _ReceiveRing(packets, self._memory, slots, lost)
        self._words = self._short.words
        slots = _set_up_packet_mmap_ring(long, _RECEIVE_RING, LONG_SLOTS, LONG_SLOT_BYTES, _LONG_BLOCK_BYTES)
        size = (slots[-1] // _LONG_BLOCK_BYTES + 1) * _LONG_BLOCK_BYTES
        self._long = _ReceiveRing(long, mmap.mmap(long.fileno(), size), slots, lost)
        self._next_sent = 0
        self._waiting = 0

    def read(self, most: int) -> Iterator[Arrival]:
        """Yield the received frames in order of arrival, stopping after ``most`` frames."""
        short, long = self._short, self._long
        for _ in range(most):
            # After a frame is seen in one ring, look at the other: it may just have got an older one.
            has_short = short.status[short.begin >> 2] & _READABLE
            if long.status[long.begin >> 2] & _READABLE:
                has_short = short.status[short.begin >> 2] & _READABLE and (
                    _TIME.unpack_from(short.memory, short.begin) <= _TIME.unpack_from(long.memory, long.begin)
                )
            elif not has_short:
                return
            if (arrival := (short if has_short else long).take_frame()) is not None:
                yield arrival

    def write(self, frame: bytes) -> bool:
        """Queue a frame in the send ring; return False if the frame is too large, or the ring is full."""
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

    def send_queued_frames(self, interface: str) -> int:
        """Send all frames queued in the ring out of ``interface``; return how many the kernel refused."""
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
        self._short.close()
        self._long.close()
