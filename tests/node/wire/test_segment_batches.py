"""Cutting and joining many segments at once changes no byte on the wire."""

import random

import pytest
from scapy.layers.inet import IP, TCP
from scapy.layers.inet6 import IPv6
from scapy.layers.l2 import Dot1Q, Ether

from shoal.node.wire import super_frame, vxlan
from shoal.node.wire.segment_batches import BatchCodec
from tests.support.choice import one_in
from tests.support.super_frames import ONE, TWO, flat, on_a_wire, whole

VXLAN = vxlan.header(4097)
CODEC = BatchCodec()


def draw(rng, flags=("A", "AP")):
    """Return a super-frame whose sequence number and identification may wrap around."""
    size = rng.choice([536, 537, 1397, 1398, 8948])
    length = rng.randint(4 * size, min(65_000, 64 * size))
    payload = rng.choice([rng.randbytes(length), bytes(length), b"\xff" * length])
    link = rng.choice([Ether(src=ONE, dst=TWO), Ether(src=ONE, dst=TWO) / Dot1Q(vlan=10)])
    ip = rng.choice([IP(src="10.0.1.1", dst="10.0.1.2", id=0xFFFF - rng.randrange(60)), IPv6(src="fd00::1")])
    options = rng.choice([[], [("Timestamp", (rng.getrandbits(32), 2))]])
    tcp = TCP(seq=2**32 - 1 - rng.randrange(2 * length), flags=rng.choice(flags), options=options)
    return VXLAN + super_frame.parse(bytes(link / ip / tcp / payload) + rng.choice([b"", b"web"]), size)


def test_a_batch_has_the_segments_that_scapy_makes():
    assert CODEC.cut(whole()) == b"".join(on_a_wire())
    assert CODEC.cut(whole().slice_segments(1, 9)) == b"".join(on_a_wire()[1:])


@pytest.mark.parametrize("seed", range(40))
def test_a_super_frame_arrives_whole(seed):
    frame = draw(random.Random(seed))
    batch = bytes(CODEC.cut(frame))
    assert batch == b"".join(frame.split_into_frames())
    (joined,) = CODEC.join(batch, frame.longest_segment_length)
    assert joined.split_into_frames() == frame.split_into_frames()


def damage(rng, datagrams):
    at = rng.randrange(len(datagrams) - 1)
    match rng.choice(["header", "header", "payload", "loss", "duplicate", "reorder", "junk", "short"]):
        case "header" | "payload" as part:
            at = rng.choice([0, at, -1])
            changed = bytearray(datagrams[at])
            changed[rng.randrange(min(len(changed), 80 if part == "header" else 9000))] ^= 1 << rng.randrange(
                8
            )
            datagrams[at] = bytes(changed)
        case "loss":
            del datagrams[at]
        case "duplicate":
            datagrams.insert(at, datagrams[at])
        case "reorder":
            datagrams.insert(0, datagrams.pop(at))
        case "junk":
            datagrams[at] = rng.randbytes(len(datagrams[at]))
        case "short":
            datagrams[-1] = datagrams[-1][: rng.randint(1, 110)]


@pytest.mark.parametrize("seed", one_in(3, range(40)))
def test_joining_hides_no_damage(seed):
    rng = random.Random(seed)
    segments = draw(rng, ("A", "AP", "AP", "APF", "AC", "AU")).split_into_frames()
    for _ in range(25):
        datagrams = list(segments)
        for _ in range(rng.randint(1, 2)):
            damage(rng, datagrams)
        assert flat(CODEC.join(b"".join(datagrams), len(segments[0]))) == datagrams


def test_the_segments_on_both_sides_of_a_loss_are_joined():
    datagrams = [VXLAN + frame for frame in on_a_wire(20_000)[1:-1]]
    del datagrams[7]
    assert [frame.segments for frame in CODEC.join(b"".join(datagrams), len(datagrams[0]))] == [7, 10]
