"""Frame counters of a node. Tests and invariants verify this conservation equation:

    transmitted + received + copies + passed_in + dropped_in_kernel
        =  delivered + encapsulated + answered + dropped on the way + held + passed_out

Every frame either goes on or is counted under exactly one reason. Frames that a stack drops after
delivery, or a fault after sending, are counted too, but they are not part of the equation.

A super-frame counts as the frames and bytes that a wire would carry for it.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from ..interfaces import Channel
from ..model.status import DropCount
from ..wire.super_frame import segment_count
from .drops import SWITCHBOARD_DROPS, DropReason
from .hop import ObservationPoint
from .observers import FrameObserverRegistry
from .segment import Segment
from .tunnels import Outer

PLAIN: Outer = ("", 0, Channel.DATA, 0)


class LossListener(Protocol):
    """Learns which packets are dropped. Unlike an observer, it keeps all traffic on the fast path."""

    def record_lost_frame(self, frame: bytes, count: int) -> None:
        """Note a frame that is dropped within the node, and stands for ``count`` packets."""

    def record_lost_in_transit(self, packet: bytes, peer: str = "", is_outgoing: bool = True) -> None:
        """Note a datagram or a frame that a link drops, or that a fault drops to or from ``peer``."""


@dataclass(slots=True)
class Counters:
    """Counts the frames that one node sends, receives, delivers and drops.

    ``drops`` is keyed by (name of the network segment, reason). The name is "" for drops outside a segment.
    """

    transmitted: int = 0
    """Frames that the sandboxes of this node sent."""
    transmitted_bytes: int = 0
    received: int = 0
    """Datagrams from other nodes."""
    received_bytes: int = 0
    copies: int = 0
    """Frames created here: the extra copies of a flood, proxy ARP replies, and duplicates from faults."""
    delivered: int = 0
    encapsulated: int = 0
    answered: int = 0
    """ARP requests that the segment answered itself."""
    passed_out: int = 0
    """Frames that real containers sent on the fast path. The kernel counts up to 64 KB as one."""
    passed_in: int = 0
    """Frames received on the fast path. Both are included in ``transmitted`` and ``delivered``."""
    dropped_in_kernel: int = 0
    """The drops "on the way" that the fast path has made. Their frames are already in ``passed_out``."""
    held: int = 0
    """Frames that a container fault is currently delaying."""
    drops: dict[tuple[str, DropReason], int] = field(default_factory=dict)
    first_drop_listeners: list[Callable[[DropReason, str], None]] = field(
        default_factory=list, repr=False, compare=False
    )
    """Called with the reason and the segment when a reason is counted on a segment for the first time."""
    on_drop: Callable[[], None] | None = field(default=None, repr=False, compare=False)
    """Called once, at the next drop."""
    observers: FrameObserverRegistry = field(default_factory=FrameObserverRegistry, repr=False, compare=False)
    """The observers that see every hop of these frames."""
    loss_listener: LossListener | None = field(default=None, repr=False, compare=False)

    def count_fast_path_frames(self, sent: int, sent_bytes: int, received: int) -> None:
        """Count frames that bypassed the switchboard on the kernel's fast path."""
        self.transmitted += sent
        self.transmitted_bytes += sent_bytes
        self.passed_out += sent
        self.delivered += received
        self.passed_in += received

    def count_fast_path_drops(self, name: DropReason, packets: int) -> None:
        """Count packets that were dropped on the kernel's fast path."""
        if packets:
            self.count_segment_drops(name, "", packets)
            if name in SWITCHBOARD_DROPS:
                self.dropped_in_kernel += packets

    def record_drop(self, name: DropReason, frames: int = 1) -> None:
        """Count frames that a sandbox's network stack or an injected fault has dropped.

        ``name`` is the reason for the drop. Observers such as packet captures are notified too.
        """
        self.count_segment_drops(name, "", frames)
        self.observers.report_current_frame_dropped(name)

    def drop_frame(
        self,
        name: DropReason,
        segment: Segment | None,
        port: str,
        frame: bytes,
        now: float,
        outer: Outer = PLAIN,
    ) -> None:
        """Count a frame that the switchboard drops, and notify the observers."""
        name_of_segment = segment.name if segment is not None else ""
        self.count_segment_drops(name, name_of_segment, segment_count(frame))
        if self.loss_listener is not None and name is not DropReason.UNDERLAY_REFUSED:  # a fault reports that
            self.loss_listener.record_lost_frame(frame, segment_count(frame))
        if self.observers.emit is not None:
            point = ObservationPoint("drop", name_of_segment, port, *outer, name)
            self.observers.report_switchboard_drop(now, point, frame)

    def report_lost_in_transit(self, packet: bytes, peer: str = "", is_outgoing: bool = True) -> None:
        """Tell the loss listener of a drop that is counted elsewhere."""
        if self.loss_listener is not None:
            self.loss_listener.record_lost_in_transit(packet, peer, is_outgoing)

    def count_fault_drop(self) -> None:
        """Count a frame that was sent to another node, but dropped by a fault before it left this node."""
        self.record_drop(DropReason.UNDERLAY_FAULT)

    def count_incoming_fault_drop(
        self, channel: Channel, network: str, source: str, datagram: bytes, now: float
    ) -> None:
        """Count a datagram from the node at ``source`` that a fault drops on arrival."""
        self.count_segment_drops(DropReason.UNDERLAY_FAULT, "", segment_count(datagram))
        self.observers.report_incoming_fault_drop(channel, network, source, datagram, now)

    def count_segment_drops(self, name: DropReason, segment: str = "", frames: int = 1) -> None:
        """Count dropped frames under their drop reason (``name``) and their network segment.

        Leave ``segment`` empty if the frames were dropped outside any segment.
        """
        key = (segment, name)
        if key not in self.drops:
            self.drops[key] = 0
            for listener in self.first_drop_listeners:
                listener(name, segment)
        self.drops[key] += frames
        if self.on_drop is not None:
            on_drop, self.on_drop = self.on_drop, None
            on_drop()

    def list_drop_counts(self) -> tuple[DropCount, ...]:
        """Return all drop counters, sorted by segment and reason."""
        return tuple(
            DropCount(name=drop.value, segment=segment, count=count)
            for (segment, drop), count in sorted(self.drops.items())
        )

    def total_dropped(self, name: DropReason) -> int:
        """Return how many frames were dropped for this reason, in all segments."""
        return sum(count for (_, drop), count in self.drops.items() if drop is name)

    def unaccounted_frame_count(self) -> int:
        """Return how many frames the counters fail to account for. Anything but 0 indicates a bug."""
        dropped = sum(count for (_, drop), count in self.drops.items() if drop in SWITCHBOARD_DROPS)
        done = self.delivered + self.encapsulated + self.answered + dropped + self.held + self.passed_out
        begun = self.transmitted + self.received + self.copies + self.passed_in + self.dropped_in_kernel
        return abs(begun - done)
