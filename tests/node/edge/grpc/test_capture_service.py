"""Captures at a node over gRPC: several at once, filters, and readers that do not keep up."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack

import pytest

from shoal.node.chaos.changes import FaultChange
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.datapath.segment import Port, Segment
from shoal.node.edge.grpc.inspection import OBSERVERS_MAX
from shoal.node.errors import InvalidParameter, NotFound, Unavailable
from shoal.node.interfaces import Channel
from shoal.node.model.capture import CapturedFrames, CaptureFilter
from shoal.node.observe.captures import BATCH_FRAMES, FRAMES_WAITING_MAX, PASSIVE_WAITING_MAX, TAKEN_MIN
from shoal.node.wire import ethernet, icmp, ipv4
from tests.support.rpc_nodes import Bench
from tests.support.waiting import TIMEOUT_S, until

Answers = AsyncIterator[tuple[CapturedFrames, tuple[FaultChange, ...]]]
ONE, TWO, NOBODY = b"\x02\x42\x0a\0\1\2", b"\x02\x42\x0a\0\1\3", b"\x02\x42\x0a\0\1\4"

HAIRPIN = [("one eth0", "drop", "hairpin")]


def ping(to: bytes, payload: bytes = b"hello") -> bytes:
    """From ONE, an echo request of 10.0.1.2 to 10.0.1.3."""
    echo = icmp.Echo(True, 1, 1, payload).emit()
    packet = ipv4.Packet(b"\x0a\0\1\2", b"\x0a\0\1\3", ipv4.PROTOCOL_ICMP, echo)
    return ethernet.emit(to, ONE, ethernet.TYPE_IPV4, packet.emit())


@pytest.fixture
def port(bench: Bench) -> Port:
    """The first of two ports of a bridge at the served node."""
    board, segment = bench.shown.switchboard, Segment("mine", "mine")
    board.add_segment(segment)
    ports = [Port(f"{name}/eth0", mac, lambda *_: None) for name, mac in (("one", ONE), ("two", TWO))]
    for each in ports:
        board.plug(segment, each)
    return ports[0]


def seen(caught: CapturedFrames) -> list[tuple[str, str, str]]:
    """Interface, stage and verdict of each frame."""
    points = [caught.points[number] for number in caught.where]
    return [(point.interface, point.stage, point.verdict) for point in points]


async def frames(answers: Answers) -> CapturedFrames:
    """The next answer that has any."""
    async for caught, _ in answers:
        if caught.where:
            return caught
    raise AssertionError("the node has ended the capture")


async def test_every_interface_is_told_first_and_then_every_frame_at_every_place(
    bench: Bench, port: Port
) -> None:
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(CaptureFilter()) as answers:
        first, _ = await anext(answers)
        assert [interface.name for interface in first.interfaces] == ["one eth0", "two eth0"]
        assert first.interfaces[0].description == "eth0 of one in network mine"
        bench.shown.switchboard.transmit(port, ping(TWO), 1.5)
        caught = await frames(answers)
        assert seen(caught) == [("one eth0", "transmit", ""), ("two eth0", "deliver", "")]
        assert (caught.again, caught.frames) == ([False, True], [ping(TWO)])
        assert caught.at == [1.5, 1.5]


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        (CaptureFilter(drops_only=True), [("one eth0", "drop", "hairpin")]),
        (
            CaptureFilter(expression="icmp and host 10.0.1.3", drops_only=True),
            [("one eth0", "drop", "hairpin")],
        ),
    ],
)
async def test_a_filter_is_judged_at_the_node(
    bench: Bench, port: Port, wanted: CaptureFilter, expected: list[tuple[str, str, str]]
) -> None:
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(wanted) as answers:
        bench.shown.switchboard.transmit(port, ping(TWO), 1.0)
        bench.shown.switchboard.transmit(port, ping(ONE), 2.0)
        assert seen(await frames(answers)) == expected


@pytest.mark.parametrize(
    ("wanted", "error"),
    [
        (CaptureFilter(expression="port"), InvalidParameter),
        (CaptureFilter(expression="host nobody"), InvalidParameter),
        (CaptureFilter(container="nobody"), NotFound),
        (CaptureFilter(network="nowhere"), NotFound),
    ],
)
async def test_a_filter_that_makes_no_sense_is_refused(
    bench: Bench, wanted: CaptureFilter, error: type[Exception]
) -> None:
    with pytest.raises(error):
        async with bench.client.capture_packets(wanted):
            pass
    assert bench.shown.switchboard.observers.emit is None


async def test_frames_are_cut_where_the_caller_wants(bench: Bench, port: Port) -> None:
    async with (
        asyncio.timeout(TIMEOUT_S),
        bench.client.capture_packets(CaptureFilter(frame_bytes_max=20)) as answers,
    ):
        bench.shown.switchboard.transmit(port, ping(TWO), 1.0)
        caught = await frames(answers)
        assert caught.frames == [ping(TWO)[:20]]
        assert caught.lengths == [len(ping(TWO))]


async def test_as_many_captures_as_may_be_hear_the_same_and_cost_nothing_afterwards(
    bench: Bench, port: Port
) -> None:
    async with asyncio.timeout(TIMEOUT_S), AsyncExitStack() as stack:
        captures = [
            await stack.enter_async_context(bench.client.capture_packets(CaptureFilter()))
            for _ in range(OBSERVERS_MAX)
        ]
        with pytest.raises(Unavailable, match="end one first"):
            async with bench.client.capture_packets(CaptureFilter()):
                pass
        bench.shown.switchboard.transmit(port, ping(TWO), 1.0)
        for answers in captures:
            assert len((await frames(answers)).where) == 2
    await until(lambda: bench.shown.switchboard.observers.emit is None)


@pytest.mark.long
async def test_what_a_reader_is_too_slow_for_is_left_out_and_counted(bench: Bench, port: Port) -> None:
    sent, large = 0, ping(TWO, bytes(1000))
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(CaptureFilter()) as answers:
        for _ in range(10):
            for _ in range(FRAMES_WAITING_MAX // 4):
                bench.shown.switchboard.transmit(port, large, 1.0)
                sent += 2
            await asyncio.sleep(0.01)  # the service sends as much as the connection takes
        came, left_out = 0, 0
        while came + left_out < sent:
            caught, _ = await anext(answers)
            came, left_out = came + len(caught.where), sum(caught.left_out.values())
        assert left_out > 0
        assert came + left_out == sent
        assert set(caught.left_out) == {"one eth0", "two eth0"}


async def test_empty_datagrams_from_anywhere_end_no_capture(bench: Bench) -> None:
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(CaptureFilter()) as answers:
        for _ in range(2 * TAKEN_MIN):
            bench.shown.switchboard.receive(Channel.DATA, "127.0.0.9", b"", 1.0)
        caught = await frames(answers)
        assert seen(caught) == 2 * TAKEN_MIN * [("tunnel", "drop", "malformed_vxlan")]


async def test_faults_are_told_when_they_begin_and_when_they_end(bench: Bench) -> None:
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(CaptureFilter()) as answers:
        fault = FaultInjectionRequest(Partition(), Scope(("node-2",)), 60.0)
        identity, *_ = await bench.client.inject_fault(fault)
        told = [(change.seen.fault.id, change.is_over) for change in await changes(answers)]
        assert told == [(identity, False)]
        await bench.client.end_faults([identity])
        told = [(change.seen.fault.id, change.is_over) for change in await changes(answers)]
        assert told == [(identity, True)]


async def changes(answers: Answers) -> tuple[FaultChange, ...]:
    """The next news of faults."""
    async for _, updates in answers:
        if updates:
            return updates
    raise AssertionError("the node has ended the capture")


async def test_a_capture_begins_only_when_no_frame_can_bypass_it(bench: Bench) -> None:
    bench.faults.is_bypassed = True
    asyncio.get_running_loop().call_later(0.1, setattr, bench.faults, "is_bypassed", False)
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(CaptureFilter()):
        assert not bench.faults.is_bypassed


@pytest.mark.long
async def test_a_capture_is_refused_if_the_fast_path_stays_late(bench: Bench) -> None:
    bench.faults.is_bypassed = True
    with pytest.raises(Unavailable, match="still forwards packets past this capture"):
        async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(CaptureFilter()):
            pass
    await until(lambda: bench.shown.switchboard.observers.emit is None)


async def test_a_busy_network_leaves_room_for_the_others(bench: Bench, port: Port) -> None:
    board, quiet = bench.shown.switchboard, Segment("quiet", "quiet")
    board.add_segment(quiet)
    board.plug(quiet, other := Port("three/eth0", ONE, lambda *_: None))
    wanted = CaptureFilter(passive=True, with_decisions=True)
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(wanted) as answers:
        for _ in range(2):
            for sender in [port] * PASSIVE_WAITING_MAX + [other]:
                board.transmit(sender, ping(TWO), 1.0)
            caught = await frames(answers)
            assert {point.segment for point in caught.points} == {"mine", "quiet"}
            assert caught.overflowed == ("mine",)


async def test_a_long_batch_is_sent_before_the_buffer_overflows(bench: Bench, port: Port) -> None:
    wanted = CaptureFilter(passive=True, batch_s=3600)
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(wanted) as answers:
        await anext(answers)  # it names the interfaces
        for _ in range(BATCH_FRAMES // 2):  # each is sent and delivered
            bench.shown.switchboard.transmit(port, ping(TWO), 1.0)
            await asyncio.sleep(0.001)
        caught = await frames(answers)
    assert len(caught.where) == BATCH_FRAMES
    assert not caught.left_out
