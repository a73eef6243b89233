"""Faults do to a super-frame what they do to its segments, and leave it whole where they can."""

import math
from itertools import groupby

import pytest

from shoal.node.chaos.impairments.link import Bandwidth, Delay, MtuLimit
from shoal.node.chaos.impairments.selective import Corrupt, Duplicate, Loss, Reorder
from shoal.node.chaos.kinds import Kind
from shoal.node.chaos.senders import append_sender_trailer, split_sender_trailer
from shoal.node.wire import vxlan
from shoal.node.wire.super_frame import cut, segment_count
from tests.support.choice import one_in
from tests.support.fault_tables import OUTER, table_with, treat
from tests.support.super_frames import HEADERS, MSS, flat, on_a_wire, whole

FRAME = whole(39_500)


@pytest.mark.parametrize(
    "kind", one_in(4, [Loss(0.02), Corrupt(0.02), Duplicate(0.02), Reorder(0.02)]), ids=repr
)
def test_chance_hits_single_segments_at_its_rate(kind: Kind) -> None:
    table = table_with(kind)
    treated = [delivery for _ in range(500) for delivery in treat(table, FRAME)]
    hit = [part for part, it in treated if it.mode or it.flipped_bit or it.copies > 1 or it.delay_s]
    assert abs(len(hit) - 400) < 5 * math.sqrt(400)
    assert set(hit) <= set(on_a_wire(39_500))
    assert len(treated) <= 500 + 2 * len(hit), "what is spared stays together"
    assert sum(segment_count(part) for part, _ in treated) == 20_000
    assert [(counts.hits, counts.matched) for counts in table.fault_counts(1.0)] == [(len(hit), 20_000)]


def test_bursts_of_losses_are_counted_in_segments() -> None:
    table = table_with(Loss(0.05, burst=5))
    lost = [
        it.mode is not None
        for _ in range(1000)
        for part, it in treat(table, FRAME)
        for _ in range(segment_count(part))
    ]
    bursts = [len(list(run)) for is_lost, run in groupby(lost) if is_lost]
    assert sum(lost) / len(lost) == pytest.approx(0.05, rel=0.3)
    assert sum(bursts) / len(bursts) == pytest.approx(5, rel=0.25)


def test_a_delay_and_a_wide_mtu_leave_it_whole() -> None:
    table = table_with(Delay(0.5), MtuLimit(OUTER + HEADERS + MSS))
    assert [(part, it.mode, it.delay_s) for part, it in treat(table, FRAME)] == [(FRAME, None, 0.5)]
    assert [counts.hits for counts in table.fault_counts(1.0)] == [40, 0]


def test_a_narrow_mtu_lets_only_the_short_last_segment_pass() -> None:
    table = table_with(MtuLimit(OUTER + HEADERS + MSS - 1))
    assert [part for part, it in treat(table, FRAME) if it.mode is None] == FRAME.split_into_frames()[-1:]
    assert table.fault_counts(1.0)[0].hits == 39


@pytest.mark.parametrize("bits_per_s", [1e6, 1e8, 1e9])
@pytest.mark.parametrize("queue_bytes", [20_000, 1 << 20])
def test_bandwidth_counts_wire_bytes_and_adds_at_most_a_millisecond(
    bits_per_s: float, queue_bytes: int
) -> None:
    kind, frame = Bandwidth(bits_per_s, queue_bytes), whole(40_000)
    table, single = table_with(kind), table_with(kind)
    ours = [(segment, it.due) for part, it in treat(table, frame) if it.mode is None for segment in cut(part)]
    theirs = [
        (part, it.due)
        for segment in frame.split_into_frames()
        for part, it in treat(single, segment)
        if it.mode is None
    ]
    assert [segment for segment, _ in ours] == [segment for segment, _ in theirs]
    assert ours[-1][1] == pytest.approx(theirs[-1][1], abs=1e-9)
    assert all(-1e-9 < due - exact <= 0.001 for (_, due), (_, exact) in zip(ours, theirs, strict=True))


def test_each_segment_keeps_the_name_of_its_sender() -> None:
    datagram = vxlan.header(7) + whole()
    marked = append_sender_trailer(datagram, b"web")
    assert [split_sender_trailer(segment) for segment in cut(marked)] == [
        (segment, b"web") for segment in cut(datagram)
    ]
    assert flat([split_sender_trailer(marked)[0]]) == cut(datagram)
