"""Receives the frames of one protocol: from a socket's own queue at first, and from rings once they are many.

Rings take 13 MiB of the kernel's memory, whereas a queue takes only what its frames need. But a socket loses
frames, uncounted, while it gets a ring. So the keeper opens three sockets in one fanout group (packet(7)),
whose program gives each frame to exactly one of them:

    queue    gets all frames until the rings are ready
    short    gets a ring, and then the frames that fit its slots
    long     gets a ring, and then the others

The kernel replaces that program atomically, so the change neither loses nor repeats a frame.
"""

import errno
import socket
import struct
import threading
from collections.abc import Callable, Iterator

from ...keeper.interfaces import QUEUE_BYTES, steer_to_rings
from .packet_ring import SLOT_BYTES, Arrival, PacketRing, take_drop_count
from .virtio import VIRTIO_HEADER_BYTES

FRAME_BYTES_MAX = 1 << 17
BUSY_BYTES = 256 << 10
"""Rings pay once the frames of one second would fill this much of them: 128 short frames, or 4 long ones."""
_TIMESTAMP = struct.Struct("@ll")
_ANCILLARY_BYTES = 128

type Ancillary = list[tuple[int, int, bytes]]
"""The control messages that come with a frame. The first is its timestamp."""


class FrameQueue:
    """The receive queue of a packet socket. The callback ``lost`` is told how many frames it has dropped."""

    def __init__(self, packets: socket.socket, numbers: dict[str, int], lost: Callable[[int], None]) -> None:
        """``numbers`` has the index of each interface, by name."""
        self.socket = packets
        self._numbers = numbers
        self._lost = lost

    @property
    def holds_as_much_as_rings(self) -> bool:
        """Whether net.core.rmem_max has granted the whole buffer. Before Linux 6.18, its default does not."""
        return self.socket.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) >= QUEUE_BYTES

    def read(self, most: int) -> Iterator[Arrival]:
        """Yield the received frames in order of arrival, stopping after ``most`` frames."""
        for _ in range(most):
            try:
                data, ancillary, _, source = self.socket.recvmsg(FRAME_BYTES_MAX, _ANCILLARY_BYTES)
            except BlockingIOError:
                break
            except OSError as error:
                if error.errno != errno.EINVAL:
                    raise
                self._lost(1)  # no virtio header can describe it
                continue
            seconds, nanoseconds = _TIMESTAMP.unpack(ancillary[0][2])
            virtio_header, frame = data[:VIRTIO_HEADER_BYTES], data[VIRTIO_HEADER_BYTES:]
            yield *self._complete(source[0], virtio_header, frame, ancillary), seconds + nanoseconds * 1e-9
        self._lost(take_drop_count(self.socket))

    def _complete(
        self, interface: str, virtio_header: bytes, frame: bytes, ancillary: Ancillary
    ) -> tuple[int, bytes, bytes]:
        """Return the index of a received frame's interface, its virtio header, and the whole frame."""
        return self._numbers.get(interface, 0), virtio_header, frame


class GrowingQueue(FrameQueue):
    """The queue of a fanout group, which rings can replace."""

    def __init__(
        self, group: list[socket.socket], numbers: dict[str, int], lost: Callable[[int], None]
    ) -> None:
        queue, self.short, self.long = group
        super().__init__(queue, numbers, lost)
        self.wants_rings = False
        self._ring_sockets_lock = threading.Lock()
        self._second_ends_at = 0.0
        self._bytes_in_second = 0

    def is_busy_with(self, frame: bytes, now: float) -> bool:
        """Count a frame that has passed without a ring, and return whether rings would pay."""
        if now >= self._second_ends_at:
            self._second_ends_at, self._bytes_in_second = now + 1, 0
        self._bytes_in_second += max(len(frame), SLOT_BYTES)
        return self._bytes_in_second >= BUSY_BYTES

    def make_rings(self) -> PacketRing:
        """Give the other two sockets their rings, which get no frame yet. Takes 40 ms. Raises OSError."""
        with self._ring_sockets_lock:
            return PacketRing(self.short, self.long, self._lost)

    def close_ring_sockets(self) -> None:
        """Close the other two sockets, once no thread is making their rings."""
        with self._ring_sockets_lock:
            self.short.close()
            self.long.close()

    def hand_over(self) -> None:
        """Send all further frames to the rings. Those that the queue still has are older. Raises OSError."""
        steer_to_rings(self.socket)
