"""A broker that closes connections gets no storm, and what it refuses holds up nothing else."""

import asyncio
import contextlib
import itertools

import msgspec
import pytest

from shoal.cli.commands.status import describe_broker_problems
from shoal.node.config import NodeConfig
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.telemetry import mqtt
from shoal.node.model.telemetry import Recent
from tests.support.rpc_nodes import Told
from tests.support.snapshots import snapshot
from tests.support.waiting import until

pytestmark = pytest.mark.slow
CONNECT, PUBLISH = 1, 3


class Broker:
    """Just enough of MQTT 3.1.1. It closes the connection at a message that is too large."""

    def __init__(self, size_max):
        self.size_max, self.connected_at, self.payloads = size_max, [], {}

    async def serve(self, reader, writer):
        with contextlib.suppress(asyncio.IncompleteReadError, OSError), contextlib.closing(writer):
            while True:
                kind, size = (await reader.readexactly(1))[0] >> 4, 0
                for shift in itertools.count(0, 7):
                    size |= ((byte := (await reader.readexactly(1))[0]) & 127) << shift
                    if byte < 128:
                        break
                body = await reader.readexactly(size)
                if kind == CONNECT:
                    self.connected_at.append(asyncio.get_running_loop().time())
                    writer.write(b"\x20\x02\0\0")
                elif kind != PUBLISH or size > self.size_max:
                    return
                else:
                    end = 2 + int.from_bytes(body[:2])
                    self.payloads[body[2:end].decode().rpartition("/")[2]] = body[end + 2 :]
                    writer.write(b"\x40\x02" + body[end : end + 2])


@contextlib.asynccontextmanager
async def publishing(folder):
    config, log = NodeConfig(name="node-1", directory=folder, broker=str(folder / "broker")), Told()
    publisher = mqtt.MqttTelemetryPublisher(config, SystemClock(), log)
    running = asyncio.create_task(publisher.publish_until_stopped(snapshot))
    try:
        yield publisher, log
    finally:
        await publisher.flush_and_stop(running)


async def test_later_events_pass_a_refused_one_and_the_refusal_is_shown(tmp_path, monkeypatch):
    monkeypatch.setattr(mqtt, "PAUSE_FIRST_S", 0.01)
    broker = Broker(1000)
    server = await asyncio.start_unix_server(broker.serve, tmp_path / "broker")
    async with server, publishing(tmp_path) as (publisher, log):
        for number in range(20):
            publisher.emit("container.start", name="x" * 1000 if number % 5 == 0 else "small")
        publisher.emit("network.create", name="last-one")
        await until(lambda: b"last-one" in broker.payloads.get("recent", b""))
        assert b"last-one" in broker.payloads["network"]
        assert len(msgspec.json.decode(broker.payloads["recent"], type=Recent).events) > 1
        assert publisher.lost == 4
        assert len(broker.connected_at) <= 8
        assert [(event, fields["topic"].rpartition("/")[2]) for event, fields in log.events] == [
            ("broker.refused", "container"),
            ("broker.refused", "recent"),
        ]
        status = {"nodes": [{"name": "node-1", "broker_problem": publisher.describe_problem()}]}
        (warning,) = describe_broker_problems(status)
        assert "refuses shoal/default/node-1/events/container" in warning


async def test_the_pauses_grow_although_the_broker_accepts_each_connection(tmp_path, monkeypatch):
    monkeypatch.setattr(mqtt, "PAUSE_FIRST_S", 0.02)
    broker = Broker(0)
    async with await asyncio.start_unix_server(broker.serve, tmp_path / "broker"), publishing(tmp_path):
        await until(lambda: len(broker.connected_at) >= 5)
    assert broker.connected_at[4] - broker.connected_at[3] >= 0.15


async def test_a_broker_that_the_cluster_has_yet_to_start_is_not_missed(tmp_path, monkeypatch):
    for name in "PAUSE_FIRST_S", "PAUSE_MAX_S", "START_S":
        monkeypatch.setattr(mqtt, name, 0.01)
    async with publishing(tmp_path) as (publisher, log):
        publisher.on_cluster_starting()
        await asyncio.sleep(0.2)
        assert (log.events, publisher.describe_problem()) == ([], "")
        publisher.on_cluster_started()
        await until(lambda: bool(log.events))
        assert log.events[0][0] == "broker.away"
        assert "does not answer" in publisher.describe_problem()
