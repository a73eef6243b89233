"""What every Telemetry promises: telling costs nothing, never fails, and is heard in order."""

import asyncio
import math
import shlex
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import msgspec
import pytest

from shoal.engines.simulator.event_log import EventLog
from shoal.node.config import NodeConfig
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.telemetry.event_log import TelemetryEventLogger
from shoal.node.edge.telemetry.log_output import LogLineWriter
from shoal.node.edge.telemetry.mqtt import MqttTelemetryPublisher
from shoal.node.interfaces import Telemetry
from shoal.node.model.telemetry import TelemetryEvent
from tests.support.real_broker import running_broker, subscribed
from tests.support.rpc_nodes import Told
from tests.support.waiting import TIMEOUT_S

Heard = list[tuple[str, dict[str, str]]]


@dataclass(frozen=True)
class Bench:
    """A Telemetry, and somebody who hears so many events of it."""

    telemetry: Telemetry
    hear: Callable[[int], Awaitable[Heard]]


@asynccontextmanager
async def log_bench(directory: Path) -> AsyncIterator[Bench]:
    log = TelemetryEventLogger("node-1", LogLineWriter(directory / "node.log"), SystemClock())

    async def hear(count: int) -> Heard:
        lines = [shlex.split(line) for line in (directory / "node.log").read_text().splitlines()]
        assert len(lines) == count
        return [(event, dict(_pair(word) for word in words)) for _, _, event, _, *words in lines]

    yield Bench(log, hear)
    log.close()


def _pair(word: str) -> tuple[str, str]:
    name, _, value = word.partition("=")
    return name, value


@asynccontextmanager
async def story_bench(directory: Path) -> AsyncIterator[Bench]:
    story = EventLog(lambda: 0.0)

    async def hear(count: int) -> Heard:
        assert len(story.events) == count
        return [(event.event, {name: str(value) for name, value in event.fields}) for event in story.events]

    yield Bench(story.telemetry_for_node("node-1"), hear)


@asynccontextmanager
async def mqtt_bench(kind: str, directory: Path) -> AsyncIterator[Bench]:
    async with running_broker(kind, directory) as broker:
        config = NodeConfig(name="node-1", directory=directory, broker=broker.address)
        telemetry = MqttTelemetryPublisher(config, SystemClock(), Told())
        running = asyncio.create_task(telemetry.publish_until_stopped(lambda: None))
        async with subscribed(broker.address, "shoal/default/node-1/events/+") as reader:

            async def hear(count: int) -> Heard:
                heard: Heard = []
                async with asyncio.timeout(TIMEOUT_S):
                    while len(heard) < count:
                        message = await anext(reader.messages)
                        assert isinstance(message.payload, bytes)
                        event = msgspec.json.decode(message.payload, type=TelemetryEvent)
                        fields = {name: str(value) for name, value in event.fields.items()}
                        heard.append((f"{event.kind}.{event.action}", fields))
                return heard

            yield Bench(telemetry, hear)
        await telemetry.flush_and_stop(running)


@pytest.fixture(params=["log", "story", "amqtt", "mosquitto"])
async def bench(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Bench]:
    """Every kind of Telemetry."""
    if request.param == "mosquitto":
        request.getfixturevalue("mosquitto")
    benches = {"log": log_bench, "story": story_bench}
    opened = benches.get(request.param, lambda path: mqtt_bench(request.param, path))
    async with opened(tmp_path) as made:
        yield made


async def test_what_is_told_is_heard_in_order_and_with_its_fields(bench: Bench) -> None:
    bench.telemetry.emit("member.joined", revision=7)
    for number in range(20):
        bench.telemetry.emit("container.start", name=f"c{number}", after_s=0.5, number=number)
    heard = await bench.hear(21)
    assert heard[0] == ("member.joined", {"revision": "7"})
    assert heard[1:] == [
        ("container.start", {"name": f"c{number}", "after_s": "0.5", "number": str(number)})
        for number in range(20)
    ]


async def test_whatever_is_told_is_no_error(bench: Bench) -> None:
    strange = ("\ud800", "\x00", "x" * 100_000, math.nan, 2**200, None, b"\xff", OSError("no"), ["a"])
    for value in strange:
        bench.telemetry.emit("odd.value", value=value)
    bench.telemetry.emit("after.all", value="heard")
    assert (await bench.hear(len(strange) + 1))[-1] == ("after.all", {"value": "heard"})


@pytest.mark.long
async def test_telling_takes_no_time_however_much_it_is(bench: Bench) -> None:
    began = time.process_time()
    for number in range(5_000):
        bench.telemetry.emit("flood.drop", number=number)
    assert (time.process_time() - began) / 5_000 < 0.0005
