"""Carries frames between the interfaces of real containers and the switchboard.

Each interface of a container is one end of a veth pair, whose outer end is in the keeper's network namespace.
There, packet sockets for IPv4, ARP and IPv6 receive from all outer ends. Each frame is passed on to the
switchboard port of its interface.

Most frames pass through memory-mapped rings (packet_ring.py).
The rings of IPv6 cost time and 13 MB, so they are mapped only when the first interface needs them.
TCP super-frames stay whole in both directions.
"""

import asyncio
import socket
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from ...datapath.attempts import is_probe
from ...datapath.drops import DropReason
from ...stack.interface import Interface, Transmit
from ...wire.malformed import MalformedPacket
from ...wire.super_frame import SuperFrame, segment_count
from ..sockets.send_batching import CLOSE_S
from .frame_time import CURRENT_FRAME
from .packet_ring import SENT_BYTES_MAX, PacketRing
from .virtio import NOTHING_LEFT, VIRTIO_HEADER_BYTES, complete_frame_offloads, prepend_virtio_header

READ_MAX = 128
"""Frames read in a row, before timers and other sockets get their turn."""
FRAME_BYTES_MAX = 1 << 17
HEAP_BLOCK_BYTES = 8 << 20


@dataclass(slots=True, eq=False)
class VethEnd:
    """The end of a container's veth pair that lies outside the container.

    The callback ``transmit`` is called with each frame that the container sends.
    """

    name: str
    number: int
    port: str
    """The name of its port on the switchboard."""
    network: str
    """The name of the container's network in the keeper."""
    interface: Interface
    """Holds the traffic counters, in which a super-frame counts as one frame."""
    transmit: Transmit


def _raise_malloc_trim_threshold() -> None:
    """Make glibc keep freed memory, so that each super-frame does not cause new page faults.

    Allocating and freeing one large block is enough: glibc then raises its trim threshold to twice that size
    (mallopt(3)).
    """
    bytes(HEAP_BLOCK_BYTES)


class VethFrameRelay:
    """Carries frames between the switchboard and the veth interfaces of all real containers of a node.

    The callback ``drop`` is called with the reason for each frame that is lost.
    """

    def __init__(
        self, sockets: Sequence[socket.socket], now: Callable[[], float], drop: Callable[[DropReason], None]
    ) -> None:
        """Start to read containers' frames from the keeper's packet sockets, in the running event loop."""
        ipv4, arp, long, *self._ipv6 = self._sockets = sockets
        self._ring = PacketRing(ipv4, long, self._count_overruns)
        self._rings = [self._ring]
        """The IPv4 rings, through which all frames are sent, and the IPv6 rings once an interface needs them.
        """
        _raise_malloc_trim_threshold()
        self._arp = arp
        self._now = now
        self._drop = drop
        self.ends: dict[int, VethEnd] = {}
        """The connected veth ends, by interface index."""
        self.destinations: dict[tuple[int, bytes], None] = {}
        """The set of (interface index, destination MAC address) seen in sent frames."""
        self.noticed: Callable[[], None] | None = None
        """Called when ends or destinations change. While it is None, destinations are not recorded."""
        self.numbers: dict[str, int] = {}
        self._waiting_for = ""
        """The interface whose frames are queued in the send ring."""
        self._last_s = 0.0
        self._is_closed = self._is_reading = False
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(ipv4.fileno(), self._read_ring)
        self._loop.add_reader(long.fileno(), self._read_ring)
        for packets in (arp, *self._ipv6):
            self._loop.add_reader(packets.fileno(), self._read_socket, packets)

    def start_relaying(self, end: VethEnd) -> VethPortLink:
        """Start to carry frames between a container's veth interface and its switchboard port."""
        if end.interface.link_local is not None and len(self._rings) == 1 and not self._is_closed:
            short, long = self._ipv6
            self._rings.append(PacketRing(short, long, self._count_overruns))
            for packets in self._ipv6:
                self._loop.add_reader(packets.fileno(), self._read_ring)
        self.ends[end.number] = end
        self.numbers[end.name] = end.number
        if self.noticed is not None:
            self.noticed()
        return VethPortLink(self, end)

    def stop_relaying(self, name: str) -> None:
        """Stop carrying frames from and to the interface with this name."""
        if name == self._waiting_for:
            self._send_queued_frames()
        del self.ends[self.numbers.pop(name)]
        if self.noticed is not None:
            self.noticed()

    def send_to_container(self, name: str, frame: bytes, now: float) -> None:
        """Send a frame to a container through the veth interface ``name``.

        During a burst, frames are queued and sent together by the event loop's next iteration.
        """
        is_large = len(frame) > SENT_BYTES_MAX or type(frame) is SuperFrame
        if name == self._waiting_for and not is_large and self._ring.write(frame):
            return
        is_busy = bool(self._waiting_for)
        self._send_queued_frames()
        if self._is_closed:
            self._count_refused_frames(segment_count(frame))
        elif is_large:
            self._send_large_frame(name, frame)
        elif not self._ring.write(frame):
            self._drop(DropReason.INTERFACE_REFUSED)
        else:
            is_alone = not is_busy and now - self._last_s > CLOSE_S
            self._waiting_for, self._last_s = name, now
            if is_alone:
                self._send_queued_frames()
                self._read_ring()  # a kernel answers pings and connections at once
                self._last_s = self._now()  # that takes long enough to make the next frame seem alone, too
            else:
                self._loop.call_soon(self._send_queued_frames)

    def _send_large_frame(self, name: str, frame: bytes) -> None:
        try:
            self._arp.sendmsg(prepend_virtio_header(frame), (), 0, (name, 0))
        except OSError:
            self._count_refused_frames(segment_count(frame))

    def _count_refused_frames(self, count: int) -> None:
        for _ in range(count):
            self._drop(DropReason.INTERFACE_REFUSED)

    def _send_queued_frames(self) -> None:
        if self._waiting_for:
            self._count_refused_frames(self._ring.send_queued_frames(self._waiting_for))
            self._waiting_for = ""

    def _read_ring(self) -> None:
        """Pass a batch of containers' frames from the receive rings to the switchboard.

        If more frames are waiting, the event loop calls this again.
        """
        if self._is_reading:  # on a slow processor, each answer to an answer would nest deeper
            return
        self._is_reading = True
        try:
            for ring in self._rings:
                self._read_frames(ring)
        finally:
            CURRENT_FRAME.timestamp = 0.0
            self._is_reading = False

    def _read_frames(self, ring: PacketRing) -> None:
        now, unix_now, ends, known = self._now(), time.time(), self.ends, self.destinations
        for number, virtio_header, frame, timestamp in ring.read(READ_MAX):
            CURRENT_FRAME.timestamp = timestamp
            if timestamp > unix_now:  # it may answer a frame of this batch, and must not be dated before it
                now, unix_now = self._now(), time.time()
            end = ends.get(number)
            if end is None:
                continue  # the interface is being made or removed
            sent = end.interface.sent
            sent.packets += 1
            sent.bytes += len(frame)
            # If Shoal's own ping opened the fast path, the node would miss the first real contact.
            if self.noticed is not None and (number, frame[:6]) not in known and not is_probe(frame):
                known[number, frame[:6]] = None
                self.noticed()
            if virtio_header == NOTHING_LEFT:
                end.transmit(frame, now)
            else:
                self._complete_offloads_and_transmit(end, virtio_header, frame, now)

    def _read_socket(self, packets: socket.socket) -> None:
        """Read one frame from a packet socket without a memory-mapped ring; pass it to the switchboard."""
        with suppress(BlockingIOError):
            data, source = packets.recvfrom(FRAME_BYTES_MAX)
            if end := self.ends.get(self.numbers.get(source[0], 0)):
                end.interface.sent.count_packet(len(data) - VIRTIO_HEADER_BYTES)
                self._complete_offloads_and_transmit(
                    end, data[:VIRTIO_HEADER_BYTES], data[VIRTIO_HEADER_BYTES:], self._now()
                )

    def _complete_offloads_and_transmit(
        self, end: VethEnd, virtio_header: bytes, frame: bytes, now: float
    ) -> None:
        """Finish a frame's offloaded checksum or segmentation, and transmit the resulting frames."""
        try:
            frames = complete_frame_offloads(virtio_header, frame)
        except MalformedPacket:
            self._drop(DropReason.MALFORMED_PACKET)
            return
        for finished in frames:
            end.transmit(finished, now)

    def _count_overruns(self, count: int) -> None:
        for _ in range(count):
            self._drop(DropReason.INTERFACE_OVERRUN)

    def close(self) -> None:
        """Close the sockets. Closing a packet socket is slow, so it is done in a thread."""
        self._is_closed = True
        self._waiting_for = ""
        for packets in self._sockets:
            self._loop.remove_reader(packets.fileno())
        for ring in self._rings:
            ring.close()
        for packets in self._sockets:
            self._loop.run_in_executor(None, packets.close)


class VethPortLink:
    """The link through which a switchboard port delivers frames to one interface of a real container."""

    def __init__(self, wires: VethFrameRelay, end: VethEnd) -> None:
        self._wires = wires
        self._name = end.name
        self._received = end.interface.received

    def send_to_container(self, frame: bytes, now: float) -> None:
        """Send a frame to the container."""
        received = self._received
        received.packets += 1
        received.bytes += len(frame)
        self._wires.send_to_container(self._name, frame, now)

    def close(self) -> None:
        """Stop relaying frames between the container's interface and its switchboard port."""
        self._wires.stop_relaying(self._name)
