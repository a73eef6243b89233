"""Applies faults to a packet, or to each TCP segment of a super-frame, which it splits as little as possible.

Consecutive segments that the faults affect in the same way form a "run", which stays one frame. For example,
if segment 4 of ten is lost, segments 0-3 and 5-9 travel on as two frames.
"""

import random
from collections.abc import Sequence

from ..wire.super_frame import SuperFrame
from .applier import FaultApplier
from .effects import DELIVER, CombinedFaultEffect
from .faults import TrafficAttributes
from .impairments.packet_fault import Harm, Packet, PacketFault, SelectiveFault, TcpSegmentRange
from .kinds import OWN_PLANES, Mode

Applying = Sequence[tuple[FaultApplier, TrafficAttributes]]
"""The faults whose scope covers some traffic, each with the attributes by which it does."""
TreatedParts = list[tuple[bytes, CombinedFaultEffect]]
"""The parts of a frame in their order, each with what happens to it."""


def apply_faults_to_packet(
    applying: Applying, now: float, rng: random.Random, *, can_wait: bool = True
) -> CombinedFaultEffect:
    """Return the combined effect of faults on one packet, call or store operation; update their counters."""
    if not applying:
        return DELIVER
    return _combine_effects(_in_order(applying, now, rng), None, can_wait=can_wait)


def apply_faults_to_frame(
    applying: Applying, frame: bytes, now: float, rng: random.Random, flow: int = 0
) -> TreatedParts:
    """Apply faults to a frame of the connection with the hash ``flow``; return (part, effects) pairs."""
    if type(frame) is SuperFrame:
        return apply_faults_to_super_frame(applying, frame, now, rng, flow)
    return [(frame, _combine_effects(_in_order(applying, now, rng, flow), None))]


def apply_faults_to_super_frame(
    applying: Applying, frame: SuperFrame, now: float, rng: random.Random, flow: int = 0
) -> TreatedParts:
    """Apply faults to the TCP segments of a super-frame; return (part of the frame, effects) pairs.

    In ``applying``, the ``bytes`` of the traffic must be the length of the unsplit frame.
    """
    if not applying:
        return [(frame, DELIVER)]
    size, payload = frame.layout.segment, frame.layout.payload
    headers = applying[0][1].bytes - payload
    faults = _in_order(applying, now, rng, flow)
    hit = _select_segments(faults, frame.segments)
    treated, first = [], 0
    while first < frame.segments:
        count = 1
        if first not in hit:
            count = min(hit, default=frame.segments) - first
            for kind, packet in faults:
                count = kind.count_alike_segments(packet, count, headers + size)
        carried = min(count * size, payload - first * size)
        run = TcpSegmentRange(
            count, headers + min(size, carried), count * headers + carried, hit.pop(first, ())
        )
        part = frame if count == frame.segments else frame.slice_segments(first, count)
        treated.append((part, _combine_effects(faults, run)))
        first += count
    return treated


def _in_order(
    applying: Applying, now: float, rng: random.Random, flow: int = 0
) -> list[tuple[PacketFault, Packet]]:
    """Return the faults that act on packets, by their stage. Calls, watches and clocks apply their own."""
    faults = []
    for active, traffic in applying:
        if isinstance(kind := active.fault.kind, PacketFault):
            faults.append((kind, Packet(active, traffic, now, rng, flow)))
    if len(faults) > 1:
        faults.sort(key=lambda fault: fault[0].stage)
    return faults


def _select_segments(
    faults: Sequence[tuple[PacketFault, Packet]], segments: int
) -> dict[int, list[FaultApplier]]:
    """Return the selective faults that hit each segment, by its number. Spared segments are left out."""
    hit: dict[int, list[FaultApplier]] = {}
    lost: set[int] = set()  # later faults must not count them
    for kind, packet in faults:
        if isinstance(kind, SelectiveFault):
            for number in range(segments):
                if number not in lost and kind.selects(packet):
                    hit.setdefault(number, []).append(packet.active)
                    if kind.harm is Harm.DROPS:
                        lost.add(number)
    return hit


def _combine_effects(
    faults: Sequence[tuple[PacketFault, Packet]], run: TcpSegmentRange | None, *, can_wait: bool = True
) -> CombinedFaultEffect:
    if not faults:
        return DELIVER
    effect, changing = DELIVER, []
    is_own = faults[0][1].traffic.plane in OWN_PLANES
    packets = run.segments if run else 1
    for kind, packet in faults:
        active = packet.active
        counts = can_wait or kind.harm is not Harm.DELAYS
        if counts:
            active.matched += packets
            active.own_matched += is_own
        if effect.mode is Mode.DROP:
            continue
        packet.run = run
        before, effect = effect, kind.apply(effect, packet)
        if effect.mode is not before.mode:
            changing = [active]  # the other faults' effects on a lost packet do not count as hits
        elif counts and effect is not before and effect.mode is None:
            changing.append(active)
    for active in changing:
        active.hits += packets
        active.own_hits += is_own
    if effect.mode is None:
        return effect
    return CombinedFaultEffect(effect.mode, resets_receiver=effect.resets_receiver)
