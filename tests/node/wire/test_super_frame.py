"""A super-frame is cut into exactly the frames of a wire, and a false one is refused."""

import contextlib
import random

import pytest
from scapy.layers.inet import IPOption_NOP

from shoal.node.wire import ipv4, super_frame, vxlan
from shoal.node.wire.malformed import MalformedPacket
from shoal.node.wire.super_frame import SuperFrame
from tests.support.super_frames import HEADERS, MSS, flat, on_a_wire, whole


@pytest.mark.parametrize("size", [1001, 2000, 9500])
@pytest.mark.parametrize("ip", [{}, {"options": [IPOption_NOP()] * 4}], ids=["plain", "options"])
def test_its_segments_are_those_of_a_wire(size: int, ip: dict) -> None:
    frame, wire = whole(size, **ip), on_a_wire(size, **ip)
    assert frame.split_into_frames() == wire
    assert (frame.segments, frame.longest_segment_length, frame.wire_bytes) == (
        len(wire),
        len(wire[0]),
        sum(map(len, wire)),
    )


def test_parts_and_outer_headers_keep_the_segments() -> None:
    frame, wire, header = whole(), on_a_wire(), vxlan.header(7)
    assert flat([frame.slice_segments(0, 3), frame.slice_segments(3, 1), frame.slice_segments(4, 6)]) == wire
    assert super_frame.cut(header + frame) == [header + frame for frame in wire]
    packet = ipv4.parse(super_frame.strip_outer_header(frame, 14))
    assert [segment.emit() for segment in packet.split_into_segments()] == [segment[14:] for segment in wire]
    assert (packet.segment_count, packet.longest_segment_length) == (10, len(wire[0]) - 14)


@pytest.mark.parametrize(
    ("at", "value", "size"),
    [
        (0, 2, 0),
        (0, 2, 1),
        (12, 0x86, MSS),
        (14, 0x44, MSS),
        (16, 0xFF, MSS),
        (20, 0x20, MSS),
        (23, 17, MSS),
        (46, 0, MSS),
    ],
    ids=["no-size", "too-many", "ethertype", "ip-header", "length", "fragment", "protocol", "tcp-header"],
)
def test_a_false_one_is_refused(at: int, value: int, size: int) -> None:
    data = bytearray(whole())
    data[at] = value
    with pytest.raises(MalformedPacket):
        super_frame.parse(bytes(data), size)


def test_padding_cannot_make_it_huge() -> None:
    with pytest.raises(MalformedPacket):
        super_frame.parse(whole(2000) + bytes(60_000), 1)


def test_junk_is_refused_or_tells_the_truth_about_its_segments() -> None:
    rng, good = random.Random(2), whole(2500)
    for _ in range(3000):
        data = bytearray(good[: rng.choice([len(good), len(good), rng.randrange(1, 90)])])
        data[rng.randrange(min(HEADERS, len(data)))] = rng.randrange(256)
        with contextlib.suppress(MalformedPacket):
            made = super_frame.parse(bytes(data), rng.choice([500, 2499, 65_535]))
            if isinstance(made, SuperFrame):
                sizes = [len(frame) for frame in made.split_into_frames()]
                assert (max(sizes), sum(sizes)) == (made.longest_segment_length, made.wire_bytes)
