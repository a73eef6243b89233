"""Applies a fault to one packet, call or operation; netem calls these effects impairments (tc-netem(8))."""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Sequence
from typing import NamedTuple, assert_never, get_args

import msgspec
from msgspec.structs import replace

from ..wire import ethernet, vlan
from . import kinds
from .call_kinds import CallFault
from .faults import Direction, Fault, TrafficAttributes
from .kinds import OWN_PLANES, Flows, Mode

ORDER = get_args(kinds.Kind)
_COUNT_THEMSELVES = kinds.StalledWatch, CallFault
LINKS_MAX = 4096
"""The most links for which one fault keeps state; the oldest is evicted."""
BURST_S = 0.001
"""Under a bandwidth limit, segments stay in one super-frame only if sending them takes at most this long."""
_ARP_FORMAT_BYTES = 6
"""The types and lengths of the addresses. A receiver drops an ARP packet in which they are wrong."""

LinkKey = tuple[str, str, tuple[str, ...]]
"""Plane, direction, and peer or containers: they identify one direction of one link."""


class CombinedFaultEffect(msgspec.Struct, frozen=True, gc=False):
    """The combined effect of all faults on one packet, call or operation."""

    mode: Mode | None = None
    """Whether it is dropped or rejected; None if it is delivered."""
    delay_s: float = 0.0
    copies: int = 1
    flipped_bit: int | None = None
    """The number of the bit to flip in the carried frame, modulo the number of bits that may be flipped."""
    due: float = 0.0
    """When the delay ends. Packets are ordered by this, because now + delay_s has rounding errors."""
    resets_receiver: bool = False
    """Whether a rejection at a container's port also resets the receiver's end of the connection."""

    def with_delivery_time(self, due: float, now: float) -> CombinedFaultEffect:
        """Return a copy of these fault effects in which the packet is delayed until the time ``due``."""
        return CombinedFaultEffect(self.mode, due - now, self.copies, self.flipped_bit, due)

    def apply_corruption(self, data: bytes, header_bytes: int = 0) -> bytes:
        """Return ``data`` with one bit flipped if a corruption fault has hit it; otherwise unchanged.

        The first ``header_bytes`` bytes, which precede the Ethernet frame, are never changed.
        """
        if self.flipped_bit is None or len(data) <= header_bytes:
            return data
        places = _corruptible_offsets(data[header_bytes:])
        bit = self.flipped_bit % (8 * len(places))
        corrupted = bytearray(data)
        corrupted[header_bytes + places[bit // 8]] ^= 1 << bit % 8
        return bytes(corrupted)


def _corruptible_offsets(frame: bytes) -> range:
    """Return the byte offsets in a frame that a corruption fault may damage. MAC addresses are spared.

    A real network card drops a damaged frame by its checksum, but Shoal's frames have none. So a bridge would
    learn a damaged source address, and cut off the container that really has that address. The addresses in
    ARP packets are spared too, because ARP has no checksum.
    """
    payload_at = ethernet.HEADER_BYTES
    if frame[payload_at - 2 : payload_at] == vlan.TYPE:
        payload_at += vlan.TAG_BYTES
    if len(frame) <= payload_at:
        return range(len(frame))
    if frame[payload_at - 2 : payload_at] == ethernet.ARP:
        return range(payload_at, len(frame))[:_ARP_FORMAT_BYTES]
    return range(payload_at, len(frame))


DELIVER = CombinedFaultEffect()


class TcpSegmentRange(NamedTuple):
    """A range of TCP segments within a super-frame, all of which the faults affect in the same way."""

    segments: int
    longest: int
    """The length of the longest segment, as an IP packet in bytes."""
    wire_bytes: int
    hit_by: Sequence[FaultApplier]
    """The random faults that have hit this run. A run that is hit has a single segment."""


class FaultApplier:
    """Applies one active fault to traffic, and holds the fault's counters and per-link state.

    ``matched`` counts the traffic in the fault's scope, and ``hits`` the traffic that the fault has affected.
    """

    def __init__(self, fault: Fault, number: int, sent_at: Callable[[float], float]) -> None:
        self._sent_at = sent_at
        self.fault = fault
        self.number = number
        self.tells_segments_apart = not isinstance(fault.kind, kinds.Delay | kinds.Partition)
        """Whether the fault can treat the segments of one super-frame differently."""
        self.hits = self.own_hits = 0
        self.matched = self.own_matched = 0
        self.unread = ""
        """Why a fault of calls could not read or hit some calls in its scope."""
        self.dropped_peers: set[str] = set()
        """The members that the node has stopped using because of this fault."""
        self._links: dict[LinkKey, float] = {}
        """Per-link state: when the last packet is due, or whether a loss burst is in progress."""

    def count_fault_hit(self, *, is_own: bool, times: int = 1) -> None:
        """Record that the fault has taken effect ``times`` more times.

        This is for effects that the caller applies itself, such as clock skew. ``is_own`` is True if the
        fault affected the node itself rather than one of its containers.
        """
        self.hits += times
        self.matched += times
        self.own_hits += is_own * times
        self.own_matched += is_own * times

    def choose_affected_segments(
        self, traffic: TrafficAttributes, segments: int, rng: random.Random
    ) -> list[int]:
        """Choose at random which TCP segments of a super-frame this fault affects; return their indexes."""
        match self.fault.kind:
            case kinds.Loss(rate, burst) if burst > 1:
                return [
                    number
                    for number in range(segments)
                    if self._decide_random_loss(rate, burst, traffic, rng)
                ]
            case kinds.Loss(rate) | kinds.Corrupt(rate) | kinds.Duplicate(rate) | kinds.Reorder(rate):
                draw = rng.random
                return [number for number in range(segments) if draw() < rate]
        return []

    def count_segments_with_same_effect(
        self, traffic: TrafficAttributes, segments: int, size: int, now: float
    ) -> int:
        """Return how many of a super-frame's next TCP segments this fault affects in the same way.

        The result is at most ``segments``. ``size`` is the length of a full segment in bytes.
        """
        match self.fault.kind:
            case kinds.MtuLimit(mtu) if size > mtu:
                return max(1, segments - 1)  # the last may be short enough
            case kinds.Bandwidth(bits_per_s, queue_bytes):
                room = queue_bytes - max(0.0, self._link_state(traffic) - now) * bits_per_s / 8
                if room < size:
                    return segments  # the queue is full for all of them
                return max(1, min(segments, int(min(room, BURST_S * bits_per_s / 8) // size)))
        return segments

    def add_fault_effect(
        self,
        treatment: CombinedFaultEffect,
        traffic: TrafficAttributes,
        now: float,
        rng: random.Random,
        run: TcpSegmentRange | None = None,
    ) -> CombinedFaultEffect:
        """Add this fault's effect on a packet or call to ``treatment``, the effects of earlier faults.

        Return the combined effects, or ``treatment`` itself if this fault does nothing to the traffic.
        """
        comes = max(now, treatment.due)  # after the delays of the faults before this one
        kind = self.fault.kind
        if isinstance(kind, kinds.Delay):  # it meets every frame, and a class pattern is slow
            wait = kind.delay_s + (rng.uniform(-kind.jitter_s, kind.jitter_s) if kind.jitter_s else 0.0)
            link = self._link_key(traffic)
            due = max(self._sent_at(now), treatment.due) + wait
            if wait > 0 and due <= now:  # overdue, but it must queue behind the packets before it
                due = math.nextafter(now, math.inf)
            due = max(due, self._links.get(link, 0.0))  # jitter must not reorder
            self._store_link_state(link, due)
            return treatment.with_delivery_time(due, now)
        match kind:
            case kinds.Partition(mode, flows):
                is_spared = traffic.is_error and mode is Mode.REJECT
                if (
                    not is_spared
                    and self._applies_to_connection(flows, traffic)
                    and self.next_blocking_time(now) <= now
                ):
                    return replace(treatment, mode=mode, resets_receiver=flows is not Flows.ALL)
            case kinds.MtuLimit(mtu):
                if (run.longest if run else traffic.bytes) > mtu:
                    return replace(treatment, mode=Mode.DROP)
            case kinds.Loss(rate, burst):
                if self in run.hit_by if run else self._decide_random_loss(rate, burst, traffic, rng):
                    return replace(treatment, mode=Mode.DROP)
            case kinds.Corrupt(rate):
                if self in run.hit_by if run else rng.random() < rate:
                    return replace(treatment, flipped_bit=rng.randrange(1 << 30))
            case kinds.Duplicate(rate):
                if self in run.hit_by if run else rng.random() < rate:
                    return replace(treatment, copies=2)
            case kinds.Bandwidth(bits_per_s, queue_bytes):
                wait = max(0.0, self._link_state(traffic) - comes)
                size = (run.wire_bytes if run else traffic.bytes) * treatment.copies
                if wait * bits_per_s / 8 + size > queue_bytes:
                    return replace(treatment, mode=Mode.DROP)
                leaves = comes + wait + size * 8 / bits_per_s
                self._store_link_state(self._link_key(traffic), leaves)
                return treatment.with_delivery_time(leaves, now)
            case kinds.Reorder(rate, hold_s):
                if self in run.hit_by if run else rng.random() < rate:
                    return treatment.with_delivery_time(comes + hold_s, now)
            case kinds.StalledWatch() | kinds.ClockSkew() | CallFault():
                pass  # watches, clocks and calls/ query the fault table themselves
            case unknown:
                assert_never(unknown)
        return treatment

    def _applies_to_connection(self, flows: Flows, traffic: TrafficAttributes) -> bool:
        tracked = traffic.tracked
        if flows is Flows.ALL or tracked is None:
            return flows is Flows.ALL
        if flows is Flows.PAYLOAD:
            return tracked.has_payload
        if flows is Flows.ESTABLISHED:
            return tracked.after_fault < self.number
        # A firewall that blocks calls in one direction lets the replies to the other side's calls pass.
        is_spared = tracked.is_reply and self.fault.scope.direction is not Direction.BOTH
        return tracked.after_fault >= self.number and not is_spared

    def _decide_random_loss(
        self, rate: float, burst: float, traffic: TrafficAttributes, rng: random.Random
    ) -> bool:
        if burst == 1:
            return rng.random() < rate
        # Gilbert (1960): a burst ends with probability 1/burst, and starts often enough to lose `rate`.
        bad = bool(self._link_state(traffic))
        leave = 1 / burst if bad else rate / ((1 - rate) * burst)
        bad = bad is not (rng.random() < leave)
        self._store_link_state(self._link_key(traffic), bad)
        return bad

    def _link_state(self, traffic: TrafficAttributes) -> float:
        return self._links.get(self._link_key(traffic), 0.0)

    def _store_link_state(self, link: LinkKey, state: float) -> None:
        if link not in self._links and len(self._links) >= LINKS_MAX:
            del self._links[next(iter(self._links))]
        self._links[link] = state

    def _link_key(self, traffic: TrafficAttributes) -> LinkKey:
        if not traffic.names:
            return traffic.plane, traffic.direction, (traffic.peer,)
        other = traffic.to[:1] if self.fault.scope.selects_containers_and_peers else ()
        return traffic.plane, traffic.direction, (traffic.node, traffic.names[0], *other)

    # -- flapping partitions ----------------------------------------------------------------------

    def next_fault_change_time(self, now: float) -> float:
        """Return the next time at which a flapping partition switches on or off; inf for other faults."""
        period_s = getattr(self.fault.kind, "period_s", 0.0)
        return self._next_period_start(now, period_s) if period_s else math.inf

    def next_blocking_time(self, now: float) -> float:
        """Return the next time at which this partition blocks traffic; ``now`` if it is blocking already.

        Return inf if the fault is not a partition.
        """
        if not isinstance(self.fault.kind, kinds.Partition):
            return math.inf
        period_s = self.fault.kind.period_s
        if not period_s or (now - self.fault.start) % (2 * period_s) < period_s:
            return now
        return self._next_period_start(now, 2 * period_s)

    def _next_period_start(self, now: float, period_s: float) -> float:
        return self.fault.start + (math.floor((now - self.fault.start) / period_s) + 1) * period_s


def apply_faults_in_order(
    applying: Sequence[tuple[FaultApplier, TrafficAttributes]],
    now: float,
    rng: random.Random,
    *,
    can_wait: bool = True,
    run: TcpSegmentRange | None = None,
) -> CombinedFaultEffect:
    """Return the combined effect of faults on one packet, call or store operation; update their counters.

    The faults apply in a fixed order of their kinds: drops before delays. If ``run`` is given, they apply to
    that group of consecutive segments of a super-frame.
    """
    if not applying:
        return DELIVER
    treatment, changing, is_own = DELIVER, [], applying[0][1].plane in OWN_PLANES
    packets = run.segments if run else 1
    for active, traffic in sorted(applying, key=_fault_sort_key) if len(applying) > 1 else applying:
        kind = active.fault.kind
        counts = not isinstance(kind, _COUNT_THEMSELVES) and (can_wait or not isinstance(kind, kinds.Delay))
        if counts:
            active.matched += packets
            active.own_matched += is_own
        if treatment.mode is Mode.DROP:
            continue
        before, treatment = treatment, active.add_fault_effect(treatment, traffic, now, rng, run)
        if treatment.mode is not before.mode:
            changing = [active]  # the other faults' effects on a lost packet do not count as hits
        elif counts and treatment is not before and treatment.mode is None:
            changing.append(active)
    for active in changing:
        active.hits += packets
        active.own_hits += is_own
    if treatment.mode is None:
        return treatment
    return CombinedFaultEffect(treatment.mode, resets_receiver=treatment.resets_receiver)


def _fault_sort_key(applying: tuple[FaultApplier, TrafficAttributes]) -> tuple[int, bool]:
    """Return the sort key for applying faults: by kind, with dropping partitions before rejecting ones."""
    kind = applying[0].fault.kind
    return ORDER.index(type(kind)), getattr(kind, "mode", None) is Mode.REJECT
