"""The gRPC port under strangers, junk and its limits; and the connections to others."""

import asyncio
import contextlib
import random

import grpc
import pytest
from google.protobuf.message import DecodeError
from hypothesis import given
from hypothesis import strategies as st

from shoal.node.chaos.control import RpcDroppedByFault
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.grpc.channels import CHANNELS_MAX, GrpcChannelPool
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.edge.grpc.control import GrpcControlTransport
from shoal.node.edge.grpc.messages import injection
from shoal.node.errors import InvalidParameter, Unavailable
from shoal.node.interfaces import NodeUnreachable
from shoal.node.rpc.v1 import chaos_pb2, chaos_pb2_grpc
from tests.contract.test_control import Answers
from tests.support.rpc_nodes import Bench, serving
from tests.support.waiting import TIMEOUT_S

# -- strangers on the port ------------------------------------------------------------------------


async def still_answers(bench: Bench) -> None:
    bench.control.serve_control_calls(Answers())
    assert await bench.control.measure_round_trip(bench.address, sender="node-2", timeout_s=5.0) > 0


@pytest.mark.parametrize(
    "junk",
    [
        b"",
        b"\x00" * 100_000,
        b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\xff" * 70_000,
        random.Random(1).randbytes(200_000),
    ],
    ids=["nothing", "zeros", "http1", "broken-http2", "noise"],
)
async def test_junk_on_the_port_hurts_nobody(bench: Bench, junk: bytes) -> None:
    host, _, port = bench.address.partition(":")
    async with asyncio.timeout(TIMEOUT_S):
        _, writer = await asyncio.open_connection(host, int(port))
        try:
            writer.write(junk)
            await still_answers(bench)
            if len(junk) > 100:
                await writer.drain()
        except ConnectionError:
            pass  # the server would hear no more of it
        finally:
            writer.close()
    await still_answers(bench)


async def test_an_oversized_request_is_refused(bench: Bench) -> None:
    async with grpc.aio.insecure_channel(bench.address) as channel:
        with pytest.raises(grpc.aio.AioRpcError) as refusal:
            await chaos_pb2_grpc.ChaosServiceStub(channel).Heal(
                chaos_pb2.HealRequest(fault_ids=["x" * 100_000]), timeout=5
            )
    assert refusal.value.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
    await still_answers(bench)


@given(st.binary(max_size=200))
def test_no_bytes_of_a_request_make_an_unknown_error(noise: bytes) -> None:
    """Whatever parses as a request is answered or refused by name; the rest never reaches us."""
    with contextlib.suppress(DecodeError, InvalidParameter):
        injection(chaos_pb2.InjectRequest.FromString(noise))


@pytest.mark.parametrize("sender", ["", "x" * 64])
async def test_a_sender_without_a_proper_name_is_refused(bench: Bench, sender: str) -> None:
    answers = Answers()
    bench.control.serve_control_calls(answers)
    with pytest.raises(NodeUnreachable, match="invalid argument"):
        await bench.control.measure_round_trip(bench.address, sender=sender, timeout_s=5.0)
    assert answers.probes == []


async def test_a_taken_port_is_named(bench: Bench) -> None:
    host, _, port = bench.address.partition(":")
    with pytest.raises(Unavailable, match=f"TCP port {port} of {host} is in use: stop what uses it"):
        async with serving(host, int(port), GrpcControlTransport(SystemClock())):
            pass


@pytest.mark.parametrize(
    ("refusal", "waits"), [(RpcDroppedByFault("swallowed"), True), (NodeUnreachable("refused"), False)]
)
async def test_a_swallowed_call_takes_all_its_callers_time_and_a_refused_one_none(
    bench: Bench, refusal: NodeUnreachable, waits: bool
) -> None:
    await still_answers(bench)  # connected already
    bench.control.serve_control_calls(Answers(refusal=refusal))
    began = bench.control.clock.now()
    with pytest.raises(NodeUnreachable):
        await bench.control.measure_round_trip(bench.address, sender="node-2", timeout_s=0.4)
    assert (bench.control.clock.now() - began >= 0.39) is waits


# -- connections ----------------------------------------------------------------------------------


async def test_a_node_that_comes_back_is_found_again(bench: Bench) -> None:
    bench.control.serve_control_calls(Answers())
    await still_answers(bench)
    await bench.server.stop(0)
    with pytest.raises(NodeUnreachable):
        await bench.control.measure_round_trip(bench.address, sender="node-2", timeout_s=0.2)
    await bench.server.start()
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            try:
                await bench.control.measure_round_trip(bench.address, sender="node-2", timeout_s=0.5)
                return
            except NodeUnreachable:
                await asyncio.sleep(0.05)


@pytest.mark.slow
@pytest.mark.long
async def test_a_busy_node_has_seconds_to_accept_a_connection(bench: Bench) -> None:
    relayed = asyncio.Event()

    async def copy(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(ConnectionError):
            while data := await reader.read(65536):
                writer.write(data)

    async def relay_late(caller_reader, caller_writer):
        await asyncio.sleep(1.5)
        node_reader, node_writer = await asyncio.open_connection(*bench.address.split(":"))
        await asyncio.gather(copy(caller_reader, node_writer), copy(node_reader, caller_writer))
        relayed.set()

    async with await asyncio.start_server(relay_late, "127.0.0.1") as relay:
        port = relay.sockets[0].getsockname()[1]
        async with NodeClient(f"127.0.0.1:{port}", timeout_s=TIMEOUT_S) as client:
            assert await client.list_active_faults() == ()
        await asyncio.wait_for(relayed.wait(), TIMEOUT_S)


async def test_connections_are_bounded_and_idle_ones_closed() -> None:
    now = 0.0

    class Clock(SystemClock):
        def now(self) -> float:
            return now

    channels = GrpcChannelPool(Clock())
    for number in range(CHANNELS_MAX + 20):
        async with channels.borrow_channel(f"127.0.0.1:{number + 1}"):
            pass
    assert len(channels) == CHANNELS_MAX
    now = 61.0
    async with channels.borrow_channel("127.0.0.1:1"):
        pass
    assert len(channels) == 1
    await channels.close()
