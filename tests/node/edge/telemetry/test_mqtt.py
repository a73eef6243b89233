"""Telemetry and its broker: what is retained, and what becomes of it when either of the two goes away."""

import asyncio
import signal
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

import msgspec
import pytest

from shoal.node.config import NodeConfig
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.telemetry import mqtt
from shoal.node.edge.telemetry.mqtt import QUEUE_MAX, MqttTelemetryPublisher
from shoal.node.model.metrics import NodeMetrics
from shoal.node.model.telemetry import NodeState, Recent, TelemetryEvent
from tests.support.real_broker import KINDS, RealBroker, first, subscribed
from tests.support.rpc_nodes import Told
from tests.support.snapshots import FRAMES, snapshot
from tests.support.waiting import TIMEOUT_S, until

pytestmark = pytest.mark.slow


@dataclass
class Bench:
    """A node's telemetry that runs, and its broker."""

    broker: RealBroker
    telemetry: MqttTelemetryPublisher
    running: asyncio.Task[None]
    log: Told

    def take(self) -> NodeMetrics:
        return snapshot(containers={"running": 2}, revision=7, telemetry_lost=self.telemetry.lost)


@pytest.fixture(params=KINDS)
async def bench(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Bench]:
    """Telemetry that looks for a broker which is not there yet."""
    if request.param == "mosquitto":
        request.getfixturevalue("mosquitto")
    broker = RealBroker(request.param, tmp_path)
    config, log = NodeConfig(name="node-1", directory=tmp_path, broker=broker.address), Told()
    telemetry = MqttTelemetryPublisher(config, SystemClock(), log)
    made = Bench(
        broker, telemetry, asyncio.create_task(telemetry.publish_until_stopped(lambda: made.take())), log
    )
    yield made
    await telemetry.flush_and_stop(made.running)
    assert made.running.done()
    broker.kill()


async def state(bench: Bench, words: bytes = b"") -> NodeState:
    """What somebody who comes now hears of the node, as soon as it holds these words."""
    async with subscribed(bench.broker.address, "shoal/default/node-1/state") as reader:
        return msgspec.json.decode(await first(reader, "/state", words), type=NodeState)


@pytest.mark.long
async def test_a_node_hears_of_a_broker_that_comes_later_and_says_how_it_stands(bench: Bench) -> None:
    bench.telemetry.emit("container.start", name="early")
    await bench.broker.start()
    standing = await state(bench)
    assert (standing.status, standing.containers, standing.revision) == ("online", 2, 7)
    async with subscribed(bench.broker.address, "shoal/#") as reader:
        recent = msgspec.json.decode(await first(reader, "/recent"), type=Recent)
        assert [(event.kind, event.action, event.fields) for event in recent.events] == [
            ("container", "start", {"name": "early"})
        ]
        metrics = msgspec.json.decode(await first(reader, "/metrics"), type=NodeMetrics)
        assert metrics.frames == FRAMES


async def test_whoever_comes_right_after_an_event_hears_of_it(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(mqtt, "LOOK_S", 600.0)  # nothing but the event itself makes it news
    await bench.broker.start()
    await state(bench)
    bench.telemetry.emit("container.start", name="just-now")
    async with subscribed(bench.broker.address, "shoal/+/+/recent") as reader:
        await first(reader, "/recent", b"just-now")


@pytest.mark.long
async def test_a_broker_that_lost_everything_is_told_anew(bench: Bench) -> None:
    await bench.broker.start()
    assert (await state(bench)).revision == 7
    bench.broker.kill()
    bench.telemetry.emit("network.create", name="meanwhile")
    await bench.broker.start()
    assert (await state(bench)).revision == 7
    async with subscribed(bench.broker.address, "shoal/+/+/recent") as reader:
        await first(reader, "/recent", b"meanwhile")


@pytest.mark.long
async def test_a_broker_that_stays_away_is_in_the_log_once_and_so_is_its_return(bench: Bench) -> None:
    await until(lambda: bool(bench.log.events))
    await bench.broker.start()
    await until(lambda: len(bench.log.events) > 1)
    assert [event for event, _ in bench.log.events] == ["broker.away", "broker.back"]
    assert bench.log.events[0][1]["broker"] == bench.broker.address


@pytest.mark.long
async def test_events_wait_for_the_broker_and_those_beyond_the_bound_are_counted(bench: Bench) -> None:
    for number in range(QUEUE_MAX + 5):
        bench.telemetry.emit("flood.drop", number=number)
    assert bench.telemetry.lost == 5
    async with asyncio.timeout(TIMEOUT_S):
        await bench.broker.start()
        assert (await state(bench, b'"telemetry_lost":5')).telemetry_lost == 5


@pytest.mark.long
async def test_a_broker_that_freezes_holds_nobody_up_and_hears_the_rest_when_it_thaws(bench: Bench) -> None:
    await bench.broker.start()
    await state(bench)
    assert bench.broker.process is not None
    async with subscribed(bench.broker.address, "shoal/+/+/events/+") as reader:
        bench.broker.process.send_signal(signal.SIGSTOP)
        began = asyncio.get_running_loop().time()
        for number in range(100):
            bench.telemetry.emit("container.start", number=number)
            await asyncio.sleep(0)
        assert asyncio.get_running_loop().time() - began < 0.5
        await asyncio.sleep(mqtt.ANSWER_S + 0.5)  # until the node has given it up
        bench.broker.process.send_signal(signal.SIGCONT)
        heard: set[int] = set()
        while len(heard) < 100:
            event = msgspec.json.decode(await first(reader, "/events/container"), type=TelemetryEvent)
            heard.add(event.sequence)
    assert heard == set(range(1, 101))


async def test_a_node_that_ends_in_order_says_so_itself(bench: Bench) -> None:
    await bench.broker.start()
    await state(bench)
    bench.telemetry.emit("node.stopping")
    await bench.telemetry.flush_and_stop(bench.running)
    ended = await state(bench)
    assert (ended.status, ended.at is not None) == ("offline", True)
