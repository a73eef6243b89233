"""Sends telemetry to an MQTT broker; node/observe/telemetry.py decides what is sent.

Events wait in a bounded queue; when it is full, new events are dropped and counted. The node's metrics are
published periodically. Each message must be acknowledged before the next is sent.

While the broker is unreachable, a node loses nothing but telemetry. After a reconnect, the broker gets the
node's current state, and then the queued events. A message that the broker refuses is left out.
"""

import asyncio
import contextlib
import math
from collections import deque
from collections.abc import Callable

import aiomqtt

from shoal.system.machine import timeouts

from ...config import NodeConfig
from ...interfaces import Clock, Telemetry
from ...model.metrics import NodeMetrics
from ...model.telemetry import MqttMessage
from ...model.times import sortable_timestamp
from ...observe.telemetry import TelemetryReporter
from .mqtt_client import check_broker_reachable, client

QUEUE_MAX = 1_000
"""Events that wait for the broker; when the queue is full, new ones are lost."""
LOOK_S = 1.0
"""The longest time between a change of the node's state and the next snapshot."""
SOON_S = 0.1
"""Time between an event and the next snapshot, so that many events in a row cause only one."""
ANSWER_S = 2.0
"""How long the broker may take to acknowledge; after that the node connects again."""
PAUSE_FIRST_S = 0.1
PAUSE_MAX_S = 2.0
STEADY_S = 10.0
"""Only a connection that has lasted this long ends the backoff."""
START_S = 30.0
"""How long a cluster's own broker may take to start, before its absence is worth a warning."""
KEEPALIVE_S = 10
HOSTS_PER_TIMEOUT = 10
"""For so many hosts, the broker gets ANSWER_S once more: it runs after all of them."""
HOSTS_MAX_AT_FULL_PACE = 50
"""Beyond these, KEEPALIVE_S grows in the same way, so the broker reports a frozen host later."""
FAREWELL_S = 0.5
"""How long a stopping node still publishes waiting events, and how long it then waits for the broker."""
AT_LEAST_ONCE = 1
"""MQTT QoS 1. At most one message is in flight, so that a slow broker fills no buffer."""

Take = Callable[[], NodeMetrics | None]
"""Reads the node's metrics; returns None while a fault blocks telemetry."""


class MqttTelemetryPublisher:
    """Publishes a node's events and metrics to an MQTT broker.

    The attribute ``lost`` counts the events dropped because the queue was full, or the broker refused them.
    An event is written to ``log`` when the broker stays unreachable, is back, or refuses a message.
    """

    def __init__(self, config: NodeConfig, clock: Clock, log: Telemetry) -> None:
        self.lost = 0
        self._log = log
        self._away = False
        self._due_at = -math.inf
        """Until this time, a broker that has never answered is still starting."""
        self._has_answered = False
        """Whether the broker has acknowledged a message on the latest connection."""
        self._in_flight: MqttMessage | None = None
        self._broker = config.broker
        self._timeout_factor = 1 + len(config.neighbors) // HOSTS_PER_TIMEOUT
        is_large = len(config.neighbors) >= HOSTS_MAX_AT_FULL_PACE
        self._keepalive_s = KEEPALIVE_S * (self._timeout_factor if is_large else 1)
        self._name = f"{config.cluster}/{config.name}"
        self._clock = clock
        self.reporter = TelemetryReporter(config, sortable_timestamp(clock.wall()))
        self._queue: deque[MqttMessage] = deque()
        self._updated = asyncio.Event()
        self._end_at = self._look_at = math.inf

    def on_cluster_starting(self) -> None:
        """Note that the cluster will start its broker only when all nodes are ready."""
        self._due_at = math.inf

    def on_cluster_started(self) -> None:
        """Note that the cluster starts its broker now."""
        if self._due_at == math.inf:
            start_s = START_S * self._timeout_factor * timeouts.timeout_scale_factor()
            self._due_at = self._clock.now() + start_s

    def describe_problem(self) -> str:
        """Say why telemetry does not reach the broker; "" if it does."""
        if self._away:
            return f"the broker {self._broker} does not answer, so events are missing there"
        if refused := self.reporter.refusals.describe():
            return f"the broker {self._broker} refuses {refused}: raise its limit on the size of a packet"
        return ""

    def on_records_changed(self, _changes: object) -> None:
        """Take a snapshot soon, because the node's state may have changed."""
        if (soon := self._clock.now() + LOOK_S) < self._look_at:
            self._look_at = soon
            self._updated.set()

    def emit(self, event: str, **fields: object) -> None:
        message = self.reporter.event_message(event, fields, sortable_timestamp(self._clock.wall()))
        if len(self._queue) >= QUEUE_MAX:
            self.lost += 1
            return
        self._queue.append(message)
        self._updated.set()

    async def publish_until_stopped(self, take: Take) -> None:
        """Publish queued events, and the metrics that ``take()`` returns, until the publisher is stopped.

        Reconnects with backoff whenever the connection to the broker fails.
        """
        pause_s = PAUSE_FIRST_S
        while self._end_at == math.inf:
            self._in_flight, self._has_answered = None, False
            connected_at = math.inf
            try:
                await check_broker_reachable(self._broker, ANSWER_S)
                async with self._new_client() as broker, asyncio.TaskGroup() as connected:
                    connected_at = self._clock.now()
                    watching = connected.create_task(_raise_on_disconnect(broker))
                    await self._run_publish_loop(broker, take)
                    watching.cancel()
            except* (aiomqtt.MqttError, OSError, TimeoutError) as errors:
                if connected_at == math.inf:
                    self.reporter.refusals.forget()
                elif self._clock.now() - connected_at >= STEADY_S:
                    pause_s = PAUSE_FIRST_S
                if self._in_flight is not None:
                    self._on_closed_during(self._in_flight)
                elif pause_s >= PAUSE_MAX_S and not self._has_answered and self._clock.now() >= self._due_at:
                    self._log_broker_state(away=True, reason=errors.exceptions[0])
                await self._sleep_unless_stopped(pause_s)
                pause_s = min(2 * pause_s, PAUSE_MAX_S)

    def _on_closed_during(self, message: MqttMessage) -> None:
        if self.reporter.refusals.on_closed(message, self._clock.now()):
            self._log.emit(
                "broker.refused", broker=self._broker, topic=message.topic, bytes=len(message.payload)
            )

    async def flush_and_stop(self, running: asyncio.Task[None]) -> None:
        """Stop the publishing task ``running``, after giving it up to a second to send its last messages."""
        self._end_at = self._clock.now() + FAREWELL_S * timeouts.timeout_scale_factor()
        self._updated.set()
        await asyncio.wait([running], timeout=2 * FAREWELL_S * timeouts.timeout_scale_factor())
        running.cancel()
        await asyncio.wait([running], timeout=FAREWELL_S * timeouts.timeout_scale_factor())

    def _log_broker_state(self, *, away: bool, **fields: object) -> None:
        if away != self._away:
            self._away = away
            self._log.emit("broker.away" if away else "broker.back", broker=self._broker, **fields)

    # -- one connection ---------------------------------------------------------------------------

    def _new_client(self) -> aiomqtt.Client:
        """Create an MQTT client for this node.

        The client id is always the same, so the broker drops any stale connection of this node.
        """
        will = self.reporter.last_will_message()
        return client(
            self._broker,
            identifier=f"shoal/{self._name}",
            will=aiomqtt.Will(will.topic, will.payload, AT_LEAST_ONCE, will.retain),
            keepalive=self._keepalive_s,
            timeout=ANSWER_S * self._timeout_factor * timeouts.timeout_scale_factor(),
        )

    async def _run_publish_loop(self, client: aiomqtt.Client, take: Take) -> None:
        self.reporter.forget_published_state()
        self._look_at = self._clock.now()
        caught_up = True
        while True:
            if self._clock.now() >= self._look_at:
                self._look_at = self._clock.now() + LOOK_S
                if (snapshot := take()) is not None:
                    caught_up, now = not self._queue, self._clock.now()
                    messages = self.reporter.collect_due_messages(snapshot, now, caught_up=caught_up)
                    if caught_up:
                        self._look_at = self.reporter.metrics_due
                    for message in messages:
                        await self._publish(client, message)
            if self._queue and self._clock.now() < self._end_at:
                if not await self._publish(client, self._queue[0]):
                    self.lost += 1
                self._queue.popleft()
                wait_s = LOOK_S if self._queue else SOON_S if caught_up else 0.0
                self._look_at = min(self._look_at, self._clock.now() + wait_s)
            elif self._end_at < math.inf:
                await self._publish(
                    client, self.reporter.shutdown_state_message(sortable_timestamp(self._clock.wall()))
                )
                return
            else:
                await self._wait_for_update(self._look_at - self._clock.now())

    async def _publish(self, client: aiomqtt.Client, message: MqttMessage) -> bool:
        """Publish a message, and wait until the broker has it; False if it refuses such. Raises MqttError."""
        refusals = self.reporter.refusals
        if len(message.payload) >= refusals.refused_size(message.topic, self._clock.now()):
            return False
        self._in_flight = message  # it stays there only if the end of the connection cancels this task
        try:
            await client.publish(message.topic, message.payload, AT_LEAST_ONCE, message.retain)
        except aiomqtt.MqttError:
            self._in_flight = None  # a slow broker refuses nothing
            raise
        self._in_flight, self._has_answered, self._due_at = None, True, -math.inf
        refusals.on_acknowledged(message)
        self._log_broker_state(away=False)
        return True

    async def _wait_for_update(self, seconds: float) -> None:
        self._updated.clear()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._updated.wait()

    async def _sleep_unless_stopped(self, seconds: float) -> None:
        """Sleep for the given number of seconds, but return early if the node is stopping."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while self._end_at == math.inf:
                    self._updated.clear()
                    await self._updated.wait()


async def _raise_on_disconnect(client: aiomqtt.Client) -> None:
    """Wait until the connection to the broker breaks, and then raise MqttError."""
    async for _ in client.messages:
        pass
