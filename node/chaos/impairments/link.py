"""Defines the faults that change the properties of a link: its latency, bandwidth and MTU."""

from dataclasses import dataclass

from msgspec.structs import replace

from ...errors import InvalidParameter
from ..durations import check_delay, span
from ..effects import CombinedFaultEffect
from ..kinds import FRAME_PLANES, TRAFFIC_PLANES, KernelEffect, Mode
from .packet_fault import Harm, Packet, PacketFault, Stage

BITS_PER_S_MIN = 1_000.0
BITS_PER_S_MAX = 100_000_000_000.0
QUEUE_BYTES_MAX = 64 << 20
MTU_MIN = 68
MTU_MAX = 65_535
BURST_S = 0.001
"""Under a bandwidth limit, segments stay in one super-frame only if sending them takes at most this long."""
KERNEL_DELAY_S_MAX = 1.0
"""A frame that waits in the kernel meets no fault that begins meanwhile, so longer delays stay outside."""


def leaving_time(
    arrives: float, empty_at: float, size: int, bits_per_s: float, queue_bytes: int
) -> float | None:
    """Return when a packet has passed a queue that is empty at ``empty_at``; None if it finds no room."""
    wait = max(0.0, empty_at - arrives)
    if wait * bits_per_s / 8 + size > queue_bytes:
        return None
    return arrives + wait + size * 8 / bits_per_s


@dataclass(frozen=True)
class Delay(PacketFault):
    """Delays traffic by ``delay_s``, plus or minus up to ``jitter_s``, and keeps each connection in order."""

    planes = TRAFFIC_PLANES
    stage = Stage.DELAY
    harm = Harm.DELAYS

    delay_s: float
    jitter_s: float = 0.0

    def __post_init__(self) -> None:
        check_delay("a delay", self.delay_s)
        if not 0 <= self.jitter_s <= self.delay_s:
            raise InvalidParameter(f"jitter is 0 to the delay ({self.delay_s:g} s), not {self.jitter_s:g} s")

    def describe(self) -> str:
        """Describe the delay for users, such as "traffic is delayed by 50ms"."""
        jitter = f" +/- {span(self.jitter_s)}" if self.jitter_s else ""
        return f"traffic is delayed by {span(self.delay_s)}{jitter}"

    @property
    def ordered_delay_s(self) -> float:
        return self.delay_s + self.jitter_s if self.jitter_s else 0.0

    @property
    def kernel_effect(self) -> KernelEffect | None:
        if self.jitter_s or self.delay_s > KERNEL_DELAY_S_MAX:
            return None
        return KernelEffect(delay_s=self.delay_s)

    def apply(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        sent_at = packet.active.sent_at(packet.now)
        start = max(sent_at, effect.due)
        if self.jitter_s:
            connection = packet.active.jitter_of(packet.traffic, packet.flow)
            due = connection.draw_due_time(start, self.delay_s, self.jitter_s, packet.rng)
        else:
            due = packet.link_state = max(start + self.delay_s, packet.link_state)
        # Not from now: an overdue packet still needs a delay, to queue behind the packets before it.
        return effect.with_delivery_time(due, sent_at)

    def count_alike_segments(self, packet: Packet, segments: int, size: int) -> int:
        return segments


@dataclass(frozen=True)
class Bandwidth(PacketFault):
    """A fault that limits the bandwidth to each peer to ``bits_per_s``.

    Excess packets wait in a queue of ``queue_bytes`` bytes, and are dropped when that queue is full.
    """

    planes = FRAME_PLANES
    stage = Stage.QUEUE
    harm = Harm.DELAYS | Harm.DROPS

    bits_per_s: float
    queue_bytes: int = 256 << 10

    def __post_init__(self) -> None:
        if not BITS_PER_S_MIN <= self.bits_per_s <= BITS_PER_S_MAX:
            raise InvalidParameter(
                f"a bandwidth is {BITS_PER_S_MIN:.0f} to {BITS_PER_S_MAX:.0f} bit/s, not {self.bits_per_s:g}"
            )
        if not 0 < self.queue_bytes <= QUEUE_BYTES_MAX:
            raise InvalidParameter(f"a queue holds 1 to {QUEUE_BYTES_MAX} bytes, not {self.queue_bytes}")

    def describe(self) -> str:
        """Describe the bandwidth limit and its queue size for users."""
        return f"traffic is limited to {self.bits_per_s / 1e6:g} Mbit/s (queue of {self.queue_bytes} bytes)"

    @property
    def kernel_effect(self) -> KernelEffect:
        return KernelEffect(bits_per_s=self.bits_per_s, queue_bytes=self.queue_bytes)

    def apply(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        arrives, size = max(packet.now, effect.due), packet.wire_bytes * effect.copies
        leaves = leaving_time(arrives, packet.link_state, size, self.bits_per_s, self._room_for(packet))
        if leaves is None:
            return replace(effect, mode=Mode.DROP)
        packet.link_state = leaves
        return effect.with_delivery_time(leaves, packet.now)

    def count_alike_segments(self, packet: Packet, segments: int, size: int) -> int:
        room = self._room_for(packet) - max(0.0, packet.link_state - packet.now) * self.bits_per_s / 8
        if room < size:
            return segments  # the queue is full for all of them
        return max(1, min(segments, int(min(room, BURST_S * self.bits_per_s / 8) // size)))

    def _room_for(self, packet: Packet) -> int:
        """Return the queue's size, plus what has left the queue while the node was late with the packet."""
        return self.queue_bytes + int(packet.active.lag_s * self.bits_per_s / 8)


@dataclass(frozen=True)
class MtuLimit(PacketFault):
    """A fault that silently drops IP packets longer than ``mtu`` bytes, like an MTU black hole."""

    planes = FRAME_PLANES
    stage = Stage.SIZE_LIMIT
    harm = Harm.DROPS

    mtu: int

    def __post_init__(self) -> None:
        if not MTU_MIN <= self.mtu <= MTU_MAX:
            raise InvalidParameter(f"an MTU is {MTU_MIN} to {MTU_MAX} bytes, not {self.mtu}")

    def describe(self) -> str:
        """Describe for users above which size packets are dropped."""
        return f"packets longer than {self.mtu} bytes are dropped"

    def apply(self, effect: CombinedFaultEffect, packet: Packet) -> CombinedFaultEffect:
        return replace(effect, mode=Mode.DROP) if packet.size > self.mtu else effect

    def count_alike_segments(self, packet: Packet, segments: int, size: int) -> int:
        if size <= self.mtu:
            return segments
        return max(1, segments - 1)  # the last may be short enough
