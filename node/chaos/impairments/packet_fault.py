"""Defines the base classes of the faults that act on packets."""

import random
from abc import abstractmethod
from collections.abc import Sequence
from enum import Flag, IntEnum, auto
from typing import NamedTuple

import msgspec

from ..applier import FaultApplier
from ..effects import CombinedFaultEffect
from ..faults import TrafficAttributes
from ..kinds import Kind


class Stage(IntEnum):
    """The order in which faults apply: a lost packet is not delayed, and a delay follows a queue."""

    CUT = auto()
    REJECT = auto()
    SIZE_LIMIT = auto()
    LOSS = auto()
    DAMAGE = auto()
    COPY = auto()
    QUEUE = auto()
    DELAY = auto()
    REORDER = auto()


class Harm(Flag):
    """What a fault can do to a packet."""

    DROPS = auto()
    DAMAGES = auto()
    COPIES = auto()
    DELAYS = auto()


class TcpSegmentRange(NamedTuple):
    """A range of TCP segments within a super-frame, all of which the faults affect in the same way."""

    segments: int
    longest: int
    """The length of the longest segment, as an IP packet in bytes."""
    wire_bytes: int
    hit_by: Sequence[FaultApplier]
    """The selective faults that have hit this range. A range that is hit has a single segment."""


class Packet(msgspec.Struct, gc=False):
    """A packet as it meets one fault. On planes without frames, it stands for a request or a response."""

    active: FaultApplier
    traffic: TrafficAttributes
    now: float
    rng: random.Random
    flow: int = 0
    """The hash of its connection; 0 if that is unknown, or if no fault needs it."""
    run: TcpSegmentRange | None = None
    """The segments that it stands for, if it is a part of a super-frame."""

    @property
    def size(self) -> int:
        """The length of the IP packet in bytes; for several segments, that of the longest."""
        return self.run.longest if self.run else self.traffic.bytes

    @property
    def wire_bytes(self) -> int:
        """The length of the IP packet in bytes; for several segments, their sum."""
        return self.run.wire_bytes if self.run else self.traffic.bytes

    @property
    def link_state(self) -> float:
        """A number that the fault remembers for this direction of this link. It begins at 0."""
        return self.active.link_state(self.traffic)

    @link_state.setter
    def link_state(self, state: float) -> None:
        self.active.store_link_state(self.traffic, state)


class PacketFault(Kind):
    """A fault that acts on each packet. Each TCP segment of a super-frame counts as a packet."""

    @property
    @abstractmethod
    def stage(self) -> Stage:
        """Its place among the faults that meet the same packet."""

    @property
    @abstractmethod
    def harm(self) -> Harm:
        """What it can do to a packet. The checks' excuses and the blame of `shoal trace` follow from it."""

    @property
    def breaks_connections(self) -> bool:
        return bool(self.harm & (Harm.DROPS | Harm.DAMAGES))

    @abstractmethod
    def apply(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        """Add to ``effect``, that of the earlier faults. Return ``effect`` itself to spare the packet."""

    def count_alike_segments(self, packet: Packet, segments: int, size: int) -> int:
        """Return how many of a super-frame's next ``segments`` one call of ``apply`` may treat together.

        ``size`` is the length of a full segment in bytes. 1 is always right, and more is faster.
        """
        return 1


class SelectiveFault(PacketFault):
    """A fault that selects single packets, by chance or by counting, and spares the others."""

    @abstractmethod
    def selects(self, packet: Packet) -> bool:
        """Return whether to hit the next packet. This is asked once for each packet or TCP segment, in order.

        A super-frame is not yet split then, so a fault that needs ``packet.size`` is a plain PacketFault.
        """

    @abstractmethod
    def hit(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        """Return a copy of ``effect`` with what happens to a selected packet."""

    def apply(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        is_selected = packet.active in packet.run.hit_by if packet.run else self.selects(packet)
        return self.hit(effect, packet) if is_selected else effect

    def count_alike_segments(self, packet: Packet, segments: int, size: int) -> int:
        return segments  # runs.py has already set the selected segments apart
