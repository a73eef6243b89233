"""Carries frames between the interfaces of real containers and the switchboard.

Each interface of a container is one end of a veth pair, whose outer end is in the keeper's network namespace.
There, packet sockets for IPv4, ARP, IPv6 and all other frames (other_frames.py) receive from all outer ends.
Each frame is passed on to the switchboard port of its interface.

A few frames pass through the queues of those sockets (frame_queue.py). When they become many, the relay makes
memory-mapped rings (packet_ring.py), and keeps them.
TCP super-frames stay whole in both directions, unless they have a VLAN tag.
"""

import asyncio
import socket
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from shoal.system.linux.links import set_link_state

from ...datapath.attempts import is_probe
from ...datapath.drops import DropReason
from ...keeper.interfaces import ARP
from ...stack.interface import Interface, Transmit
from ...wire import vlan
from ...wire.malformed import MalformedPacket
from ...wire.super_frame import SuperFrame, cut, segment_count
from ..sockets.send_batching import CLOSE_S
from .frame_queue import FrameQueue, GrowingQueue
from .frame_time import CURRENT_FRAME
from .other_frames import UNKNOWN_SENDER, OtherFrames
from .packet_ring import SENT_BYTES_MAX, Arrival, PacketRing
from .virtio import NOTHING_LEFT, complete_frame_offloads, prepend_virtio_header

READ_MAX = 128
"""Frames read in a row, before timers and other sockets get their turn."""
_ARP = ARP.to_bytes(2)
BULK_BYTES = 4 << 20
"""A container that has just sent this much on the fast path can fill a queue at once when it leaves it."""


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


def _is_contact(frame: bytes) -> bool:
    """Return whether a frame may open the fast path to its destination.

    If ARP or Shoal's own ping did that, the node would miss the first real contact.
    """
    return frame[12:14] != _ARP and not is_probe(frame)


class VethFrameRelay:
    """Carries frames between the switchboard and the veth interfaces of all real containers of a node.

    The callback ``drop`` is called with the reason for each frame that is lost.
    """

    def __init__(
        self,
        sockets: Sequence[socket.socket],
        now: Callable[[], float],
        drop: Callable[[DropReason], None],
        *,
        saves_memory: bool = False,
    ) -> None:
        """Start to read containers' frames from the keeper's packet sockets, in the running event loop.

        Where the kernel grants only short queues, a sudden burst overruns them before the rings are ready.
        There the rings are made beforehand, unless the relay ``saves_memory``. Raises OSError.
        """
        self._sockets = sockets
        self.numbers: dict[str, int] = {}
        self._arp = FrameQueue(sockets[0], self.numbers, self._count_overruns)
        self._ipv4 = GrowingQueue([*sockets[1:4]], self.numbers, self._count_overruns)
        self._ipv6 = GrowingQueue([*sockets[4:7]], self.numbers, self._count_overruns)
        self._others = OtherFrames(sockets[7], self.numbers, self._count_overruns)
        self._makes_rings_early = not (saves_memory or self._ipv4.holds_as_much_as_rings)
        self._rings: list[PacketRing] = []
        self._send_ring: PacketRing | None = None
        """The rings of IPv4, through which frames of all protocols are sent."""
        self._replaced: list[GrowingQueue] = []
        """The queues that may have frames from before their rings."""
        self._now = now
        self._drop = drop
        self.ends: dict[int, VethEnd] = {}
        """The connected veth ends, by interface index."""
        self.destinations: dict[tuple[int, bytes], None] = {}
        """The set of (interface index, destination MAC address) seen in sent frames."""
        self.on_arp: Callable[[str], None] = lambda network: None
        """Called with the network namespace of a container that has sent ARP."""
        self.noticed: Callable[[], None] | None = None
        """Called when ends or destinations change. While it is None, destinations are not recorded."""
        self._waiting_for = ""
        """The interface whose frames are queued in the send ring."""
        self._last_s = 0.0
        self._is_closed = self._is_reading = False
        self._loop = asyncio.get_running_loop()
        for queue in (self._arp, self._ipv4, self._ipv6, self._others):
            self._loop.add_reader(queue.socket.fileno(), self._read_queue, queue)
        self._make_rings_if_early(self._ipv4)

    def _make_rings_if_early(self, queue: GrowingQueue) -> None:
        if self._makes_rings_early and not queue.wants_rings and not self._is_closed:
            queue.wants_rings = True
            self._use_rings(queue, queue.make_rings())

    def note_fast_path_traffic(self, end: VethEnd, sent_bytes: int) -> None:
        """Get ready for a container's traffic, if it has just sent many bytes past the switchboard."""
        if sent_bytes >= BULK_BYTES:
            self._start_making_rings(self._ipv4)
            if end.interface.link_local is not None:
                self._start_making_rings(self._ipv6)

    def _start_making_rings(self, queue: GrowingQueue) -> None:
        """Make the rings of a queue in a thread, while the queue carries on."""
        if not queue.wants_rings and not self._is_closed:
            queue.wants_rings = True
            making = self._loop.run_in_executor(None, queue.make_rings)
            making.add_done_callback(partial(self._on_rings_made, queue))

    def _on_rings_made(self, queue: GrowingQueue, making: asyncio.Future[PacketRing]) -> None:
        with suppress(OSError):  # the kernel lacks the memory: the queue stays, and its overruns are counted
            ring = making.result()
            if self._is_closed:
                ring.close()
            else:
                self._use_rings(queue, ring)

    def _use_rings(self, queue: GrowingQueue, ring: PacketRing) -> None:
        queue.hand_over()
        self._replaced.append(queue)
        self._rings.append(ring)
        if queue is self._ipv4:
            self._send_ring = ring
        for packets in (queue.short, queue.long):
            self._loop.add_reader(packets.fileno(), self._read_ring)

    def start_relaying(self, end: VethEnd) -> VethPortLink:
        """Start to carry frames between a container's veth interface and its switchboard port."""
        if end.interface.link_local is not None:
            self._make_rings_if_early(self._ipv6)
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

    def set_carrier(self, name: str, *, has_carrier: bool) -> None:
        """Set the outer end ``name`` up or down, which gives or takes its container's carrier."""
        self._send_queued_frames()
        with suppress(OSError):  # the container has deleted its interface, or the keeper has ended
            set_link_state(self._sockets[0], name, is_up=has_carrier)

    def send_to_container(self, name: str, frame: bytes, now: float) -> None:
        """Send a frame to a container through the veth interface ``name``.

        During a burst, frames are queued and sent together by the event loop's next iteration.
        """
        if frame[12:14] in vlan.TYPES:
            self._send_tagged(name, frame)
            return
        ring = self._send_ring
        if ring is None:
            self._send_without_ring(name, frame, now)
            return
        is_large = len(frame) > SENT_BYTES_MAX or type(frame) is SuperFrame
        if name == self._waiting_for and not is_large and ring.write(frame):
            return
        is_busy = bool(self._waiting_for)
        self._send_queued_frames()
        if is_large:
            self._send_through_socket(name, frame)
        elif not ring.write(frame):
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

    def _send_tagged(self, name: str, frame: bytes) -> None:
        self._send_queued_frames()
        for segment in cut(frame):
            try:
                self._others.send_tagged(self._arp.socket, name, segment)
            except OSError:
                self._drop(DropReason.INTERFACE_REFUSED)

    def _send_without_ring(self, name: str, frame: bytes, now: float) -> None:
        if self._is_closed:
            self._count_refused_frames(segment_count(frame))
            return
        self._send_through_socket(name, frame)
        # On a large network, ARP's broadcasts alone would make every node busy.
        if frame[12:14] != _ARP and self._ipv4.is_busy_with(frame, now):
            self._start_making_rings(self._ipv4)

    def _send_through_socket(self, name: str, frame: bytes) -> None:
        try:
            self._arp.socket.sendmsg(prepend_virtio_header(frame), (), 0, (name, 0))
        except OSError:
            self._count_refused_frames(segment_count(frame))

    def _count_refused_frames(self, count: int) -> None:
        for _ in range(count):
            self._drop(DropReason.INTERFACE_REFUSED)

    def _send_queued_frames(self) -> None:
        if self._waiting_for and self._send_ring is not None:
            self._count_refused_frames(self._send_ring.send_queued_frames(self._waiting_for))
            self._waiting_for = ""

    def _read_ring(self) -> None:
        """Pass a batch of containers' frames from the receive rings to the switchboard.

        If more frames are waiting, the event loop calls this again.
        """
        if self._is_reading:  # on a slow processor, each answer to an answer would nest deeper
            return
        self._is_reading = True
        try:
            if self._replaced:
                self._drain_replaced_queues()
            for ring in self._rings:
                self._pass_on(ring.read(READ_MAX))
        finally:
            CURRENT_FRAME.timestamp = 0.0
            self._is_reading = False

    def _drain_replaced_queues(self) -> None:
        """Pass on the frames that are older than the rings, which keeps the order."""
        for queue in self._replaced:
            self._pass_on(queue.read(sys.maxsize))
        self._replaced.clear()

    def _read_queue(self, queue: FrameQueue) -> None:
        """Pass a batch of frames from a socket's queue to the switchboard."""
        self._is_reading = True
        try:
            self._pass_on(self._count_towards_rings(queue))
        finally:
            CURRENT_FRAME.timestamp = 0.0
            self._is_reading = False

    def _count_towards_rings(self, queue: FrameQueue) -> Iterable[Arrival]:
        now = self._now()
        for arrival in queue.read(READ_MAX):
            if isinstance(queue, GrowingQueue) and queue.is_busy_with(arrival[2], now):
                self._start_making_rings(queue)
            if queue is self._arp and (end := self.ends.get(arrival[0])) is not None:
                self.on_arp(end.network)
            yield arrival

    def _pass_on(self, arrivals: Iterable[Arrival]) -> None:
        now, unix_now, ends, known = self._now(), time.time(), self.ends, self.destinations
        for number, virtio_header, frame, timestamp in arrivals:
            CURRENT_FRAME.timestamp = timestamp
            if timestamp > unix_now:  # it may answer a frame of this batch, and must not be dated before it
                now, unix_now = self._now(), time.time()
            end = ends.get(number)
            if end is None:
                if number == UNKNOWN_SENDER:
                    self._drop(DropReason.UNKNOWN_PROTOCOL)
                continue  # otherwise, the interface is being made or removed
            sent = end.interface.sent
            sent.packets += 1
            sent.bytes += len(frame)
            if self.noticed is not None and (number, frame[:6]) not in known and _is_contact(frame):
                known[number, frame[:6]] = None
                self.noticed()
            if virtio_header == NOTHING_LEFT:
                end.transmit(frame, now)
            else:
                self._complete_offloads_and_transmit(end, virtio_header, frame, now)

    def _complete_offloads_and_transmit(
        self, end: VethEnd, virtio_header: bytes, frame: bytes, now: float
    ) -> None:
        """Finish a frame's offloaded checksum or segmentation, and transmit the resulting frames."""
        try:
            frames = complete_frame_offloads(virtio_header, frame)
        except MalformedPacket:
            self._drop(DropReason.MALFORMED_PACKET)
            return
        if frame[12:14] in vlan.TYPES:
            frames = [segment for whole in frames for segment in cut(whole)]
        for finished in frames:
            end.transmit(finished, now)

    def _count_overruns(self, count: int) -> None:
        for _ in range(count):
            self._drop(DropReason.INTERFACE_OVERRUN)

    def close(self) -> None:
        """Close the sockets. Closing a packet socket is slow, so it is done in a thread."""
        self._is_closed = True
        self._waiting_for, self._send_ring = "", None
        for packets in self._sockets:
            self._loop.remove_reader(packets.fileno())
        for ring in self._rings:
            ring.close()
        for queue in (self._arp, self._ipv4, self._ipv6, self._others):
            self._loop.run_in_executor(None, queue.socket.close)
        for queue in (self._ipv4, self._ipv6):
            self._loop.run_in_executor(None, queue.close_ring_sockets)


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

    def set_carrier(self, *, has_carrier: bool) -> None:
        """Give the container's interface its carrier, or take it away."""
        self._wires.set_carrier(self._name, has_carrier=has_carrier)

    def close(self) -> None:
        """Stop relaying frames between the container's interface and its switchboard port."""
        self._wires.stop_relaying(self._name)
