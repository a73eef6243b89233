"""A real MQTT broker for a test: the one that clusters bring along, or Debian's mosquitto."""

import asyncio
import os
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path

import aiomqtt

from shoal.node.edge.telemetry.mqtt_client import check_broker_reachable, client
from tests.support.addresses import free_port, some_address
from tests.support.waiting import TIMEOUT_S

KINDS = ("amqtt", "mosquitto")


@dataclass
class RealBroker:
    """One broker, started and ended as often as one likes; it keeps nothing between its lives."""

    kind: str
    directory: Path
    host: str = field(default_factory=some_address)
    port: int = 0
    process: subprocess.Popen[bytes] | None = None

    def __post_init__(self) -> None:
        self.port = self.port or free_port(self.host, socket.SOCK_STREAM)

    @property
    def address(self) -> str:
        """As the setting `broker` has it: clusters have theirs on a socket."""
        return str(self.directory / "mqtt.sock") if self.kind == "amqtt" else f"{self.host}:{self.port}"

    def _command(self) -> list[str]:
        if self.kind == "amqtt":
            return [sys.executable, "-m", "shoal.cluster.live.broker", self.address]
        file = self.directory / "mosquitto.conf"
        file.write_text(f"listener {self.port} {self.host}\nallow_anonymous true\n")
        binary = shutil.which("mosquitto", path=f"{os.environ['PATH']}:/usr/sbin")
        assert binary is not None, "the command mosquitto is missing: install the package mosquitto"
        return [binary, "-c", str(file)]

    def launch(self) -> None:
        """Start it without waiting."""
        with (self.directory / f"{self.kind}.log").open("ab") as log:
            self.process = subprocess.Popen(self._command(), stdout=log, stderr=log)

    async def start(self) -> None:
        """Return when it listens."""
        self.launch()
        assert self.process is not None
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                try:
                    await check_broker_reachable(self.address, TIMEOUT_S)
                except OSError:
                    assert self.process.poll() is None, f"{self.kind} has ended"
                    await asyncio.sleep(0.01)
                else:
                    return

    def kill(self) -> None:
        """End it as a crash would."""
        if self.process is not None:
            self.process.send_signal(signal.SIGCONT)
            self.process.kill()
            self.process.wait()
            self.process = None


@asynccontextmanager
async def running_broker(kind: str, directory: Path) -> AsyncIterator[RealBroker]:
    """A broker that listens; gone afterwards, whatever the test did to it."""
    broker = RealBroker(kind, directory)
    try:
        await broker.start()
        yield broker
    finally:
        broker.kill()


@asynccontextmanager
async def subscribed(address: str, *topics: str) -> AsyncIterator[aiomqtt.Client]:
    """A client that hears these topics."""
    async with client(address) as connected:
        for topic in topics:
            await connected.subscribe(topic, 1)
        yield connected


async def first(subscriber: aiomqtt.Client, suffix: str, words: bytes = b"") -> bytes:
    """The payload of the next message whose topic ends so, and that holds these bytes."""
    async with asyncio.timeout(TIMEOUT_S):
        async for message in subscriber.messages:
            assert isinstance(message.payload, bytes)
            if message.topic.value.endswith(suffix) and words in message.payload:
                return message.payload
    raise AssertionError("the subscription has ended")
