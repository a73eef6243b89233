"""Applies faults to each TCP segment of a super-frame, while splitting the frame as little as possible.

Consecutive segments that the faults affect in the same way form a "run", which stays one frame. For example,
if segment 4 of ten is lost, segments 0-3 and 5-9 travel on as two frames.
"""

from __future__ import annotations

import random
from collections.abc import Sequence

from ..wire.super_frame import SuperFrame
from .faults import TrafficAttributes
from .impairments import (
    DELIVER,
    CombinedFaultEffect,
    FaultApplier,
    TcpSegmentRange,
    apply_faults_in_order,
)

TreatedParts = list[tuple[bytes, CombinedFaultEffect]]
"""The parts of a frame in their order, each with what happens to it."""


def apply_faults_to_super_frame(
    applying: Sequence[tuple[FaultApplier, TrafficAttributes]],
    frame: SuperFrame,
    now: float,
    rng: random.Random,
) -> TreatedParts:
    """Apply faults to the TCP segments of a super-frame; return (part of the frame, effects) pairs.

    The frame is split only where neighbouring segments are affected differently. ``applying`` pairs each
    fault with the frame's traffic attributes, whose ``bytes`` must be the length of the unsplit frame.
    """
    if not applying:
        return [(frame, DELIVER)]
    size, payload = frame.layout.segment, frame.layout.payload
    headers = applying[0][1].bytes - payload
    hit: dict[int, list[FaultApplier]] = {}
    per_segment = [(active, traffic) for active, traffic in applying if active.tells_segments_apart]
    for active, traffic in per_segment:
        for number in active.choose_affected_segments(traffic, frame.segments, rng):
            hit.setdefault(number, []).append(active)
    treated, first = [], 0
    while first < frame.segments:
        count = 1
        if first not in hit:
            count = min(hit, default=frame.segments) - first
            for active, traffic in per_segment:
                count = active.count_segments_with_same_effect(traffic, count, headers + size, now)
        carried = min(count * size, payload - first * size)
        run = TcpSegmentRange(
            count, headers + min(size, carried), count * headers + carried, hit.pop(first, ())
        )
        part = frame if count == frame.segments else frame.slice_segments(first, count)
        treated.append((part, apply_faults_in_order(applying, now, rng, run=run)))
        first += count
    return treated
