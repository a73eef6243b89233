"""Switchboards and routers keep super-frames whole, and count and drop as they do for the segments."""

import random
from collections.abc import Callable

import pytest

from shoal.node.datapath.counters import Counters
from shoal.node.datapath.segment import Port, Segment
from shoal.node.datapath.switchboard import Switchboard
from shoal.node.datapath.vtep import Vtep
from shoal.node.model.address import parse_ipv4, parse_mac
from shoal.node.stack.stack import IpStack
from shoal.node.stack.translation.translator import NatTable
from shoal.node.wire import icmp, ipv4
from tests.support.super_frames import ONE, TWO, flat, on_a_wire, whole


def through_two_nodes(frames: list[bytes], case: str) -> tuple[list[bytes], object]:
    """Return what arrives, and all that the nodes have counted and observed."""
    arrived, hops = list[bytes](), []
    far = Switchboard(lambda *_: True, Counters())
    near = Switchboard(lambda channel, _, __, data: far.receive(channel, "a", data, 0.0) or True, Counters())
    ports = (
        Port("one", parse_mac(ONE), lambda *_: None),
        Port("two", parse_mac(TWO), lambda frame, _: arrived.append(frame)),
    )
    for board, port in zip((near, far), ports, strict=True):
        segment = Segment(
            "app", "app", Vtep(7, flood=case in ("flood", "vlan"), vlan_number=5 * (case == "vlan"))
        )
        if case == "vlan":
            trunk = Segment("lan", "lan", Vtep(7))
            trunk.vlans = {}
            board.add_segment(trunk)
        board.add_segment(segment)
        board.plug(segment, port)
        segment.vtep.add_peer("b")
        if case == "flood":
            segment.vtep.add_peer("c")
        elif case != "unknown":
            segment.vtep.static[parse_mac(TWO)] = "b"
        if case == "observed":
            board.observers.add(lambda _, point, frame: hops.append((point.stage, frame)))
    ports[0].mtu = 1051 if case == "narrow-sender" else 1052
    ports[1].mtu = 1051 if case == "narrow-receiver" else 1052
    ports[1].up = case != "down"
    for frame in frames:
        near.transmit(ports[0], frame, 0.0)
    assert near.counters.unaccounted_frame_count() == far.counters.unaccounted_frame_count() == 0
    return arrived, (near.counters, far.counters, hops)


@pytest.mark.parametrize(
    ("case", "frames"),
    {
        "plain": 1,
        "vlan": 1,
        "flood": 2,
        "observed": 10,
        "narrow-sender": 1,
        "narrow-receiver": 1,
        "unknown": 0,
        "down": 0,
    }.items(),
)
def test_switchboards_treat_it_as_its_segments(case: str, frames: int) -> None:
    (arrived, counted), (exact, counted_exactly) = (
        through_two_nodes(frames, case) for frames in ([whole()], on_a_wire())
    )
    assert len(arrived) == frames
    assert sorted(flat(arrived)) == sorted(exact)
    assert counted == counted_exactly


def through_a_router(frames: list[bytes], mtu: int, *, knows_neighbor: bool = True):
    """Return what a router with a published port sends on, what it sends back, and its drops."""
    counters, on, back = Counters(), list[bytes](), list[bytes]()
    stack = IpStack(random.Random(1), counters)
    stack.forwarding = True
    stack.rules.translator = NatTable(lambda *_: (parse_ipv4("10.0.2.9"), 8080), lambda _: False)

    def keep(kept: list[bytes]) -> Callable[[bytes, float], None]:
        return lambda frame, _: kept.append(frame)

    stack.add_interface("in", parse_mac(TWO), 1500, keep(back)).add_address("10.0.1.2/24")
    stack.add_interface("out", parse_mac(TWO), mtu, keep(on)).add_address("10.0.2.1/24")
    stack.resolution.neighbors.cache_mac_address("in", parse_ipv4("10.0.1.1"), parse_mac(ONE), 0.0)
    if knows_neighbor:
        stack.resolution.neighbors.cache_mac_address("out", parse_ipv4("10.0.2.9"), parse_mac(ONE), 0.0)
    for frame in frames:
        stack.receive_frame("in", frame, 0.0)
    for second in range(10):
        stack.run_due_timers(second)
    return [frame for frame in on if frame[12:14] == b"\x08\0"], back, counters.drops


@pytest.mark.parametrize(
    ("mtu", "ip", "knows_neighbor", "frames"),
    [
        (1052, {}, True, 1),
        (1051, {}, True, 0),
        (1051, {"flags": 0}, True, 20),
        (1500, {"ttl": 1}, True, 0),
        (1500, {}, False, 0),
    ],
    ids=["translated", "too-long", "fragmented", "ttl", "no-neighbor"],
)
def test_a_router_treats_it_as_its_segments(mtu: int, ip: dict, knows_neighbor: bool, frames: int) -> None:
    (on, back, drops), (exact, exact_back, exact_drops) = (
        through_a_router(frames, mtu, knows_neighbor=knows_neighbor)
        for frames in ([whole(10_000, **ip)], on_a_wire(10_000, **ip))
    )
    assert (len(on), flat(on), drops) == (frames, exact, exact_drops)
    errors, exact_errors = (
        [icmp.parse(ipv4.parse(frame[14:]).payload) for frame in sent if frame[12:14] == b"\x08\0"][:1]
        for sent in (back, exact_back)
    )
    assert errors == exact_errors
    assert bool(errors) is not bool(frames)
