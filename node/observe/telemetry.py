"""Builds the MQTT messages that a node publishes: topic, payload and retain flag. It does no I/O.

Each event goes to the topic events/KIND. The retained topics `state` and `recent` (the latest events) are
published when they change, and `metrics` every five seconds.
"""

import math
import re
from collections import deque
from collections.abc import Mapping

import msgspec

from ..config import NodeConfig
from ..model.metrics import NodeMetrics
from ..model.telemetry import MqttMessage, NodeState, Recent, TelemetryEvent, Value, topic, truncate_text
from .refused_messages import RefusedMessages

HOSTS_PER_INTERVAL = 50
"""The hosts of a larger cluster publish their metrics less often, so that the broker gets no more."""
METRICS_S = 5.0
RECENT_MAX = 50
"""The most events in the retained ``recent`` message, for late subscribers."""
EXACT_MAX = 2**53
"""Integers up to this size are exact in every JSON parser (RFC 8259 section 6)."""

_NOT_A_KIND = re.compile(r"[^a-z0-9_]")


class TelemetryReporter:
    """Turns events and metrics into messages for an MQTT broker.

    ``started`` is the start time of the node's process, in RFC 3339.
    """

    def __init__(self, config: NodeConfig, started: str) -> None:
        self._cluster = config.cluster
        self._metrics_s = METRICS_S * (1 + len(config.neighbors) // HOSTS_PER_INTERVAL)
        self._started = started
        self.set_node_identity(config)
        self._sequence = 0
        self.refusals = RefusedMessages()
        self._recent: deque[TelemetryEvent] = deque(maxlen=RECENT_MAX)
        self.forget_published_state()

    def set_node_identity(self, config: NodeConfig) -> None:
        """Set the node name, role and addresses that the MQTT state messages report.

        This is a separate step because a node that joins a swarm learns its role only during startup.
        """
        self._identity = NodeState(
            node=config.name,
            status="offline",
            at=None,
            role=("manager" if config.role == "manager" else "worker") if config.store else "alone",
            underlay_address=config.underlay_address,
            lan_address=config.lan_address.partition("/")[0],
            started=self._started,
        )

    def forget_published_state(self) -> None:
        """Forget what was published to the MQTT broker, so that state, events and metrics are sent again."""
        self._state: NodeState | None = None
        self._published = -1
        """The sequence number up to which ``recent`` was published."""
        self.metrics_due = 0.0

    def event_message(self, event: str, fields: Mapping[str, object], at: str) -> MqttMessage:
        """Build the MQTT message for an event such as "container.start".

        The event is also added to the list of recent events, which is published for late subscribers.
        """
        kind, dot, action = event.partition(".")
        if not dot:
            kind, action = "node", event
        self._sequence += 1
        record = TelemetryEvent(
            node=self._identity.node,
            sequence=self._sequence,
            at=at,
            kind=_NOT_A_KIND.sub("_", kind) or "node",
            action=_json_safe_text(action),
            fields={_json_safe_text(name): _json_safe_value(value) for name, value in fields.items()},
        )
        self._recent.append(record)
        return self._build_mqtt_message(f"events/{record.kind}", record)

    def collect_due_messages(
        self, snapshot: NodeMetrics, now: float, *, caught_up: bool = True
    ) -> list[MqttMessage]:
        """Return the MQTT messages to publish now: changed node state, recent events and periodic metrics.

        ``now`` is in monotonic seconds. Pass ``caught_up=False`` while individual events are still waiting to
        be published. The list of recent events is then held back, so that it does not arrive before them.
        """
        messages = []
        self._identity = msgspec.structs.replace(self._identity, role=snapshot.role)
        state = msgspec.structs.replace(
            self._identity,
            status="online",
            containers=snapshot.containers.get("running", 0) + snapshot.containers.get("paused", 0),
            revision=snapshot.revision,
            telemetry_lost=snapshot.telemetry_lost,
        )
        if state != self._state:
            self._state = state
            messages.append(self._state_message(msgspec.structs.replace(state, at=snapshot.at)))
        if caught_up and self._sequence != self._published:
            self._published = self._sequence
            recent = Recent(node=self._identity.node, events=self._recent_events_that_fit(now))
            messages.append(self._build_mqtt_message("recent", recent, retain=True))
        if now >= self.metrics_due:
            self.metrics_due = now + self._metrics_s
            messages.append(self._build_mqtt_message("metrics", snapshot))
        return messages

    def _recent_events_that_fit(self, now: float) -> tuple[TelemetryEvent, ...]:
        """Return the recent events. If the broker has refused the list, the newest fill half its size."""
        room = self.refusals.refused_size(topic(self._cluster, self._identity.node, "recent"), now) / 2
        if room == math.inf:
            return tuple(self._recent)
        kept = []
        for event in reversed(self._recent):
            if (size := len(msgspec.json.encode(event))) <= room:
                kept.append(event)
                room -= size
        return tuple(reversed(kept))

    def last_will_message(self) -> MqttMessage:
        """Return the MQTT last will: the "offline" state that the broker publishes if it loses the node."""
        return self._state_message(self._identity)

    def shutdown_state_message(self, at: str) -> MqttMessage:
        """Return the "offline" state that the node publishes itself on a clean shutdown."""
        return self._state_message(msgspec.structs.replace(self._identity, at=at))

    def _state_message(self, state: NodeState) -> MqttMessage:
        return self._build_mqtt_message("state", state, retain=True)

    def _build_mqtt_message(self, rest: str, payload: msgspec.Struct, *, retain: bool = False) -> MqttMessage:
        where = topic(self._cluster, self._identity.node, rest)
        return MqttMessage(where, msgspec.json.encode(payload), retain)


def _json_safe_value(value: object) -> Value:
    """Make a value JSON-safe: keep None, booleans, floats and integers up to 2**53.

    Any other value is converted to text, which is truncated if it is long.
    """
    if value is None or isinstance(value, bool | float):
        return value
    if isinstance(value, int) and abs(value) <= EXACT_MAX:
        return value
    return _json_safe_text(str(value))


def _json_safe_text(text: str) -> str:
    """Truncate text, and replace characters that UTF-8 cannot encode."""
    return truncate_text(text).encode(errors="replace").decode()
