"""Subscribes to the events that nodes publish over MQTT (docs/reference/cluster/observing.md).

The recent events that the broker retains for each node come first, sorted by time. Live events follow,
including the starts and stops of nodes. Duplicates are dropped.
"""

import asyncio
import secrets
import time
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from contextlib import asynccontextmanager

import aiomqtt
import msgspec

from shoal.cluster.record import Cluster, ClusterError
from shoal.node.edge.telemetry.mqtt import AT_LEAST_ONCE
from shoal.node.edge.telemetry.mqtt_client import check_broker_reachable, client
from shoal.node.model.telemetry import NodeState, Recent, TelemetryEvent, topic
from shoal.node.model.times import sortable_timestamp
from shoal.node.settings import EXPECTED, invalid_value_message
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

START_S = 5.0
"""The timeout for connecting to a broker that may still be starting."""
RETAINED_S = 3.0
"""The timeout for retained messages. It allows for nodes that have only just connected to the broker."""
POLL_S = 0.05
SEEN_MAX = 10_000
"""How many events to remember for deduplication. Nodes republish their last 50."""


async def stream_events(
    broker: str, cluster: Cluster | None, *, follow: bool, warn: Callable[[str], None]
) -> AsyncGenerator[TelemetryEvent]:
    """Yield the nodes' recent events from an MQTT broker, sorted by time. Raises ClusterError.

    If ``follow`` is true, continue to yield new events as they arrive. If ``cluster`` is None, include the
    events of all clusters that use the broker. ``warn`` is called for the first message that cannot be
    decoded.
    """
    if not EXPECTED["broker"].holds(broker):
        raise ClusterError(f"--broker: {invalid_value_message('broker', str, broker)}")
    living = {entry.config.name for entry in cluster.nodes if entry.is_alive} if cluster else set()
    async with connect_to_broker(broker) as subscriber:
        topic_name = (cluster.topic_name or cluster.name) if cluster else "+"
        subscription = _ClusterEventSubscription(subscriber, topic_name, warn)
        for event in await subscription.fetch_recent_events(living):
            yield event
        if not follow:
            return
        async for message in subscriber.messages:
            for event in subscription.decode_new_events(message):
                yield event


@asynccontextmanager
async def connect_to_broker(broker: str) -> AsyncIterator[aiomqtt.Client]:
    """Wait for the MQTT broker to come up, and yield a connected client.

    Raises ClusterError if the broker does not come up, or if the connection breaks.
    """
    await _wait_for_broker(broker)
    try:
        async with client(broker) as connection:
            yield connection
    except aiomqtt.MqttError as error:
        raise ClusterError(f"the connection to the MQTT broker at {broker} is broken: {error}") from None


async def _wait_for_broker(broker: str) -> None:
    """Wait until the broker listens. Raises ClusterError."""
    deadline = timeouts.Deadline(START_S)
    while True:
        try:
            await check_broker_reachable(broker, START_S)
        except (OSError, TimeoutError) as error:
            if deadline.is_over():
                raise ClusterError(f"no MQTT broker answers at {broker}: {error}") from None
            await asyncio.sleep(POLL_S)
        else:
            return


class _ClusterEventSubscription:
    """Subscribes to the events of a cluster, and drops duplicates."""

    def __init__(self, client: aiomqtt.Client, cluster: str, warn: Callable[[str], None]) -> None:
        self._client = client
        self._cluster = cluster
        self._warn = warn
        self._has_warned = False
        self._seen: dict[tuple[str, str, int], None] = {}
        """The node, time and sequence number of each event seen, oldest first."""
        self._status: dict[str, str] = {}
        self._silent: set[str] = set()
        """Nodes whose recent events have not arrived yet."""

    async def fetch_recent_events(self, living: set[str]) -> list[TelemetryEvent]:
        """Subscribe to the cluster's MQTT topics, and return the nodes' recent events, sorted by time.

        This waits, up to a timeout, until the recent events of every node named in ``living`` have arrived.
        """
        self._silent = set(living)
        marked = False
        mark = f"shoal-reader/{secrets.token_hex(8)}"
        for rest in ("state", "recent", "events/+"):
            await self._client.subscribe(topic(self._cluster, "+", rest), AT_LEAST_ONCE)
        await self._client.subscribe(mark)
        await self._client.publish(mark)  # a sentinel: it arrives after all retained messages
        events: list[TelemetryEvent] = []
        try:
            async with timeouts.timeout(RETAINED_S):
                async for message in self._client.messages:
                    marked = marked or message.topic.value == mark
                    events.extend(self.decode_new_events(message))
                    if marked and not self._silent:
                        break
        except TimeoutError:
            pass  # a node is cut off, or we may not publish: use what has arrived
        return sorted(events, key=lambda event: (event.at, event.node, event.sequence))

    def decode_new_events(self, message: aiomqtt.Message) -> list[TelemetryEvent]:
        """Return the events in an MQTT message that have not been seen before; [] if it cannot be decoded."""
        _, _, _, kind, *_ = *message.topic.value.split("/"), "", "", ""
        assert isinstance(message.payload, bytes)
        try:
            match kind:
                case "state":
                    return self._status_change_events(
                        msgspec.json.decode(message.payload, type=prepared(NodeState))
                    )
                case "recent":
                    recent = msgspec.json.decode(message.payload, type=prepared(Recent))
                    self._silent.discard(recent.node)
                    return self._drop_duplicates(recent.events)
                case "events":
                    return self._drop_duplicates(
                        (msgspec.json.decode(message.payload, type=prepared(TelemetryEvent)),)
                    )
        except (msgspec.MsgspecError, RecursionError) as error:
            if message.payload and not self._has_warned:  # an empty payload deletes a retained message
                self._has_warned = True
                self._warn(
                    "Skipping messages that this Shoal cannot read. If a newer one sends them, upgrade. "
                    f"The first is on {message.topic.value!r}: {error}"
                )
        return []

    def _drop_duplicates(self, events: tuple[TelemetryEvent, ...]) -> list[TelemetryEvent]:
        new = {(event.node, event.at, event.sequence): event for event in events}
        new = {mark: event for mark, event in new.items() if mark not in self._seen}
        self._seen.update(dict.fromkeys(new))
        while len(self._seen) > SEEN_MAX:
            del self._seen[next(iter(self._seen))]
        return list(new.values())

    def _status_change_events(self, state: NodeState) -> list[TelemetryEvent]:
        """Return a list with an "online" or "offline" event if a node's status has changed; else []."""
        before, self._status[state.node] = self._status.get(state.node), state.status
        if before in (None, state.status):
            return []
        at = state.at or sortable_timestamp(time.time())
        return [TelemetryEvent(node=state.node, sequence=0, at=at, kind="node", action=state.status)]
