"""Runs the MQTT broker of a cluster (amqtt) in its own process.

`python -m shoal.cluster.live.broker ADDRESS` serves until SIGTERM. ADDRESS is host:port, or the path of a
unix socket that only its owner can open. The broker keeps nothing on disk. It runs at low priority, because
it only carries telemetry.
"""

import asyncio
import logging
import os
import signal
import subprocess
import sys
from pathlib import Path

lazy from amqtt.adapters import StreamReaderAdapter, StreamWriterAdapter
lazy from amqtt.broker import Broker
lazy from amqtt.session import Session

from shoal.cluster.processes import identify_process
from shoal.cluster.record import Cluster
from shoal.node.edge.sockets import unix_socket

NICENESS = 10
"""The broker's niceness, relative to that of the nodes and etcd (nice(1))."""
PRIVATE_PACKAGES = Path(__file__).parents[3] / "shoal.libs"
"""Where the build puts amqtt and what it imports (setup.py).

As a requirement, amqtt would replace the user's websockets and other packages with the versions that it pins.
"""


class BrokerProcess:
    """Runs a cluster's MQTT broker as a child process of the supervisor, and records the broker's PID."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Start the broker, unless it is running. Do not wait until it is ready."""
        if self._process is not None and self._process.poll() is None:
            return
        with (self._cluster.directory / "broker.log").open("ab") as log:
            self._process = subprocess.Popen(  # noqa: S603 - our own module, and an address of our own
                [sys.executable, "-P", "-m", "shoal.cluster.live.broker", self._cluster.mqtt_broker_address],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        self._cluster.broker_process = identify_process(self._process.pid)

    def has_ended(self) -> bool:
        """Return whether the broker was started, and has exited since."""
        return self._process is not None and self._process.poll() is not None

    def kill(self) -> None:
        """Kill the MQTT broker's process. A clean shutdown is unnecessary, as it stores nothing on disk."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()


async def serve(address: str) -> None:
    """Serve at host:port, or on a socket, until SIGTERM."""

    class AnonymousBroker(Broker):  # type: ignore[misc]  # amqtt has no types
        """An amqtt broker without logins. It sends a client retained messages only for its own subscriptions.

        Plain amqtt also sends those that match the subscriptions of other clients.
        """

        async def _authenticate(self, session: Session, _listener: object) -> bool:
            # Only the owner can open the socket, and a TCP port is the user's explicit choice.
            # amqtt's plugin for this would import a compiled package, for the hashes of passwords.
            session.is_anonymous = True
            return True

        async def _publish_retained_messages_for_subscription(
            self, subscription: tuple[str, int], session: Session
        ) -> None:
            if any(subscriber is session for subscriber, _ in self.subscriptions.get(subscription[0], ())):
                await super()._publish_retained_messages_for_subscription(subscription, session)

    class SocketWriter(StreamWriterAdapter):  # type: ignore[misc]
        """Fakes a peer address for clients of the unix socket, because amqtt needs one."""

        def get_peer_info(self) -> tuple[str, int]:
            return address, 0

    async def handle_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await broker.external_connected(StreamReaderAdapter(reader), SocketWriter(writer), "default")

    is_socket = address.startswith("/")
    listener = {"type": "external" if is_socket else "tcp", "bind": address}
    broker = AnonymousBroker({"listeners": {"default": listener}, "plugins": {}})
    await broker.start()
    if is_socket:
        await asyncio.start_unix_server(handle_connection, sock=unix_socket.listen(Path(address)))
    ended = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, ended.set)
    await ended.wait()


def _should_log(record: logging.LogRecord) -> bool:
    """Filter out log records about clients that connect and send nothing: those are liveness probes."""
    return "No data from" not in record.getMessage()


def main() -> None:
    """Run the broker at low priority: python -m shoal.cluster.live.broker ADDRESS"""
    os.nice(NICENESS)
    sys.path.insert(0, str(PRIVATE_PACKAGES))
    logging.basicConfig(level=logging.ERROR, format="%(asctime)s %(message)s")
    logging.getLogger("amqtt.broker").addFilter(_should_log)
    asyncio.run(serve(sys.argv[1]))


if __name__ == "__main__":
    main()
