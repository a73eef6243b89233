"""What a node tells about itself over gRPC: state, tables, and drops."""

import asyncio
import socket

import pytest

from shoal.kvstore.errors import StoreUnavailable
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.edge.grpc.messages import protobuf_to_struct, struct_to_protobuf
from shoal.node.errors import NotFound
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.capture import CaptureFilter
from shoal.node.model.status import (
    BackEndRow,
    CheckerState,
    DropCount,
    ForwardingRow,
    MemberStatus,
    NeighborRow,
    NodeStatus,
    PortRow,
    SegmentTables,
)
from shoal.node.rpc.v1 import inspection_pb2 as rpc
from tests.support.addresses import free_port, some_address
from tests.support.rpc_nodes import STATUS, Bench
from tests.support.waiting import TIMEOUT_S

TABLES = SegmentTables(
    segment="web",
    vni=4097,
    forwarding=(
        ForwardingRow(mac="02:42:0a:00:01:03", port="tunnel", vtep="127.0.0.3"),
        ForwardingRow(mac="02:42:0a:00:01:02", port="c1", age_s=1.5),
    ),
    neighbors=(NeighborRow(address="10.0.1.3", mac="02:42:0a:00:01:03", vtep="127.0.0.3"),),
    ports=(PortRow(name="c1", mac="02:42:0a:00:01:02", mtu=1450),),
    back_ends=(BackEndRow(service="db", called="10.0.1.9", task="10.0.1.3", takes_new=True, connections=2),),
)


async def test_a_node_tells_how_it_stands_with_the_memory_of_its_process(bench: Bench) -> None:
    member = MemberStatus(
        name="node-2",
        lan_address="192.168.65.3",
        underlay_address="127.0.0.3",
        control_address="127.0.0.3:2377",
        round_trip_s=0.0,
        failures=3,
    )
    bench.shown.node_status = NodeStatus(
        name="node-1",
        id="y" * 25,
        role="worker",
        started="t",
        revision=2**40,
        store_connected=True,
        members=(member,),
    )
    status = await bench.client.fetch_status()
    assert status.members == (member,), "a round trip of 0 is not the same as none"
    assert (status.id, status.role, status.revision, status.store_connected) == (
        "y" * 25,
        "worker",
        2**40,
        True,
    )
    assert 1_000_000 < status.memory_bytes < 10**10


async def test_tables_are_told_whole_or_by_segment(bench: Bench) -> None:
    plain = SegmentTables(segment="lan")
    bench.shown.segments = (TABLES, plain)
    assert await bench.client.forwarding_tables() == (TABLES, plain)
    assert await bench.client.forwarding_tables("lan") == (plain,)
    with pytest.raises(NotFound, match="segment nowhere not found"):
        await bench.client.forwarding_tables("nowhere")


@pytest.mark.slow
@pytest.mark.long
async def test_tables_of_many_thousand_rows_arrive(bench: Bench) -> None:
    rows = tuple(
        ForwardingRow(mac="02:42:0a:00:01:03", port="tunnel", vtep="127.0.0.3") for _ in range(150_000)
    )
    bench.shown.segments = (SegmentTables(segment="web", forwarding=rows),)
    (tables,) = await bench.client.forwarding_tables()
    assert len(tables.forwarding) == len(rows)


async def test_drops_are_told(bench: Bench) -> None:
    bench.shown.counted = (
        DropCount(name="underlay_fault", count=2**40),
        DropCount(name="no_port", segment="web", count=1),
    )
    assert await bench.client.fetch_drop_counts() == bench.shown.counted
    bench.shown.overrun = 7
    assert (await bench.client.fetch_drop_counts())[-1] == DropCount(name="underlay_overrun", count=7)


async def test_whoever_captures_hears_when_the_node_goes(bench: Bench) -> None:
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(CaptureFilter()) as answers:
        await bench.server.stop(0)
        with pytest.raises(NodeUnreachable):
            async for _ in answers:
                pass


async def test_a_capture_speaks_up_also_when_nothing_moves(bench: Bench) -> None:
    async with asyncio.timeout(TIMEOUT_S), bench.client.capture_packets(CaptureFilter()) as answers:
        assert [(await anext(answers))[0].frames for _ in range(3)] == [[], [], []]


async def test_a_node_that_is_not_there_is_unreachable() -> None:
    address = some_address()
    async with NodeClient(f"{address}:{free_port(address, socket.SOCK_STREAM)}", timeout_s=0.5) as client:
        with pytest.raises(NodeUnreachable, match=f"no host answers at {address}"):
            await client.fetch_status()
        with pytest.raises(NodeUnreachable):
            async with client.capture_packets(CaptureFilter()):
                pass


def test_status_of_a_test_is_what_it_says() -> None:
    assert protobuf_to_struct(NodeStatus, struct_to_protobuf(rpc.StatusResponse, STATUS)) == STATUS


async def test_checker_state_is_returned_and_an_unreadable_store_raises_unreachable(bench: Bench) -> None:
    bench.shown.shown_state = CheckerState(
        back_ends={"n1": {"db": ("10.0.1.3",)}},
        revision=7,
        zones={"n": {"web": ("10.0.1.2",)}},
        taken=(("tcp", 80),),
    )
    assert await bench.client.checker_state() == bench.shown.shown_state
    bench.shown.unreadable = StoreUnavailable("state.db is locked")
    with pytest.raises(NodeUnreachable, match=r"state\.db is locked"):
        await bench.client.checker_state()
