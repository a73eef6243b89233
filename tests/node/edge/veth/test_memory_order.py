"""The packet ring on a processor that reorders memory accesses. Only real hardware would reorder them."""

import mmap
import socket
import struct

import pytest

from shoal.node.edge.veth import packet_ring
from shoal.system.linux.memory_order import memory_barrier

FRAME_AT = 100


def test_only_x86_does_without_a_barrier(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("platform.machine", lambda: "x86_64")
    assert memory_barrier() is None
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    barrier = memory_barrier()
    assert barrier is not None
    barrier()
    barrier()


def test_a_frame_is_read_between_two_barriers(monkeypatch: pytest.MonkeyPatch) -> None:
    memory = mmap.mmap(-1, packet_ring.SLOT_BYTES)
    struct.pack_into("=IIIH", memory, 0, 1, 5, 5, FRAME_AT)
    contents = [b"frame", b"later"]

    def barrier() -> None:
        """Make the frame visible only for as long as ARM promises."""
        assert memory[0] == 1, "the slot is not yet given back"
        memory[FRAME_AT : FRAME_AT + 5] = contents.pop(0)

    monkeypatch.setattr(packet_ring, "memory_barrier", lambda: barrier)
    ring = object.__new__(packet_ring.PacketRing)
    with socket.socket() as unused:
        ring._short = packet_ring._ReceiveRing(unused, memory, [0], print)
        ring._long = packet_ring._ReceiveRing(unused, mmap.mmap(-1, 64), [0], print)
        assert [frame for _, _, frame, _ in ring.read(2)] == [b"frame"]
    assert (contents, memory[0]) == ([], 0)
    ring.close()
