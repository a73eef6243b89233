"""What every ControlRpcTransport promises: gRPC between processes, and calls on the simulated transport."""

import asyncio
import random
import socket
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field

import pytest

from shoal.engines.simulator.transport import Transport
from shoal.node.chaos.control import RpcDroppedByFault
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.grpc.control import GrpcControlTransport
from shoal.node.interfaces import ControlRpcTransport, NodeCutOff, NodeUnreachable
from tests.support.addresses import free_port, some_address
from tests.support.rpc_nodes import serving
from tests.support.waiting import TIMEOUT_S

SHORT_S = 0.2


@dataclass
class Answers:
    """What a node says, and what it was told."""

    revision: int = 0
    told: list[tuple[str, int]] = field(default_factory=list)
    probes: list[str] = field(default_factory=list)
    refusal: NodeUnreachable | None = None
    goes_on: asyncio.Event = field(default_factory=asyncio.Event)
    """Set when the log may end."""

    def on_probe(self, sender: str) -> None:
        if self.refusal is not None:
            raise self.refusal
        self.probes.append(sender)

    def on_revision_announced(self, sender: str, revision: int) -> int:
        if self.refusal is not None:
            raise self.refusal
        self.told.append((sender, revision))
        return self.revision

    async def on_suspects(self, sender: str, suspects: tuple[str, ...]) -> tuple[str, ...]:
        if self.refusal is not None:
            raise self.refusal
        return suspects[1:]

    def on_log_request(self, sender: str, wanted: bytes) -> AsyncGenerator[bytes]:
        if self.refusal is not None:
            raise self.refusal
        return self._log(sender, wanted)

    async def _log(self, sender: str, wanted: bytes) -> AsyncGenerator[bytes]:
        yield sender.encode()
        yield wanted
        await self.goes_on.wait()
        yield b"the end"


@dataclass(frozen=True)
class Pair:
    """A node that asks, and one that answers at an address until it is stopped."""

    asking: ControlRpcTransport
    answering: ControlRpcTransport
    address: str
    stop: Callable[[], Awaitable[None]]


@asynccontextmanager
async def transport_pair() -> AsyncIterator[Pair]:
    """Two nodes on the simulated transport."""
    transport = Transport(SystemClock(), random.Random(1))

    async def stop() -> None:
        transport.detach_node("10.99.0.2")

    yield Pair(
        transport.control_interface_for("10.99.0.1"),
        transport.control_interface_for("10.99.0.2"),
        "10.99.0.2:2377",
        stop,
    )


@asynccontextmanager
async def grpc_pair() -> AsyncIterator[Pair]:
    """Two nodes that speak gRPC."""
    address = some_address()
    port = free_port(address, socket.SOCK_STREAM)
    asking, answering = GrpcControlTransport(SystemClock()), GrpcControlTransport(SystemClock())
    async with serving(address, port, answering) as server:
        yield Pair(asking, answering, f"{address}:{port}", lambda: server.stop(0))
        await asking.close()


@pytest.fixture(params=[transport_pair, grpc_pair], ids=["simulated", "grpc"])
async def pair(request: pytest.FixtureRequest) -> AsyncIterator[Pair]:
    """A pair of each kind."""
    opened: AbstractAsyncContextManager[Pair] = request.param()
    async with opened as made:
        yield made


async def test_a_probe_is_heard_and_measured(pair: Pair) -> None:
    answers = Answers()
    pair.answering.serve_control_calls(answers)
    round_trip_s = await pair.asking.measure_round_trip(pair.address, sender="node-1", timeout_s=TIMEOUT_S)
    assert 0 < round_trip_s < TIMEOUT_S
    assert set(answers.probes) == {"node-1"}


async def test_a_check_of_suspects_tells_a_fault_from_a_node_that_is_gone(pair: Pair) -> None:
    answers = Answers()
    pair.answering.serve_control_calls(answers)
    assert await pair.asking.check_suspects(pair.address, sender="node-1", suspects=("a", "b")) == ("b",)
    answers.refusal = NodeCutOff()
    with pytest.raises(NodeCutOff):
        await pair.asking.check_suspects(pair.address, sender="node-1", suspects=())
    await pair.stop()
    with pytest.raises(NodeUnreachable) as raised:
        await pair.asking.check_suspects(pair.address, sender="node-1", suspects=())
    assert raised.type is not NodeCutOff


async def test_an_announcement_is_answered_with_the_revision_of_the_others_view(pair: Pair) -> None:
    answers = Answers(revision=2**40)
    pair.answering.serve_control_calls(answers)
    answer = await pair.asking.announce_revision(
        pair.address, sender="node-1", revision=2**41, timeout_s=TIMEOUT_S
    )
    assert answer == 2**40
    assert answers.told == [("node-1", 2**41)]


async def test_many_calls_at_once(pair: Pair) -> None:
    answers = Answers()
    pair.answering.serve_control_calls(answers)
    calls = [
        pair.asking.announce_revision(pair.address, sender="node-1", revision=number, timeout_s=TIMEOUT_S)
        for number in range(50)
    ]
    await asyncio.gather(*calls)
    assert sorted(revision for _, revision in answers.told) == list(range(50))


async def test_a_node_that_does_not_answer_is_unreachable(pair: Pair) -> None:
    with pytest.raises(NodeUnreachable):
        await pair.asking.measure_round_trip(pair.address, sender="node-1", timeout_s=SHORT_S)


async def test_a_node_that_is_gone_is_unreachable(pair: Pair) -> None:
    pair.answering.serve_control_calls(Answers())
    await pair.asking.measure_round_trip(pair.address, sender="node-1", timeout_s=TIMEOUT_S)
    await pair.stop()
    with pytest.raises(NodeUnreachable):
        await pair.asking.measure_round_trip(pair.address, sender="node-1", timeout_s=SHORT_S)
    with pytest.raises(NodeUnreachable):
        await pair.asking.announce_revision(pair.address, sender="node-1", revision=1, timeout_s=SHORT_S)


@pytest.mark.parametrize("refusal", [NodeUnreachable("refused"), RpcDroppedByFault("swallowed")])
async def test_a_node_that_will_not_answer_is_unreachable(pair: Pair, refusal: NodeUnreachable) -> None:
    pair.answering.serve_control_calls(Answers(refusal=refusal))
    with pytest.raises(NodeUnreachable):
        await pair.asking.measure_round_trip(pair.address, sender="node-1", timeout_s=SHORT_S)
    with pytest.raises(NodeUnreachable):
        await pair.asking.announce_revision(pair.address, sender="node-1", revision=1, timeout_s=SHORT_S)


async def test_a_log_arrives_piece_by_piece_until_it_ends(pair: Pair) -> None:
    answers = Answers()
    pair.answering.serve_control_calls(answers)
    pieces = pair.asking.read_log(pair.address, sender="node-1", wanted=b"all", timeout_s=TIMEOUT_S)
    assert [await anext(pieces), await anext(pieces)] == [b"node-1", b"all"]
    answers.goes_on.set()
    assert [piece async for piece in pieces] == [b"the end"]


async def test_a_log_breaks_off_when_its_node_is_lost(pair: Pair) -> None:
    pair.answering.serve_control_calls(Answers())
    pieces = pair.asking.read_log(pair.address, sender="node-1", wanted=b"", timeout_s=TIMEOUT_S)
    assert await anext(pieces) == b"node-1"
    await pair.stop()
    with pytest.raises(NodeUnreachable):
        [piece async for piece in pieces]


async def test_a_log_needs_an_answer(pair: Pair) -> None:
    pair.answering.serve_control_calls(Answers(refusal=RpcDroppedByFault("swallowed")))
    with pytest.raises(NodeUnreachable):
        await anext(pair.asking.read_log(pair.address, sender="node-1", wanted=b"", timeout_s=SHORT_S))
