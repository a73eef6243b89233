"""Decides what a node publishes: topic, payload, and whether the broker keeps it. It sends nothing.

tell ---> happened --> events/KIND
snapshot ---> look --> state, recent      when they have changed
                  '--> metrics            every METRICS_S
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Mapping

import msgspec

from ..config import NodeConfig
from ..model.metrics import NodeMetrics
from ..model.telemetry import MqttMessage, NodeState, Recent, TelemetryEvent, Value, cut, topic

METRICS_S = 5.0
RECENT_MAX = 50
"""Events that are kept for those who come late."""
EXACT_MAX = 2**53
"""Whole numbers up to here are the same in every reader of JSON (RFC 8259 section 6)."""

_NOT_A_KIND = re.compile(r"[^a-z0-9_]")


class TelemetryReporter:
    """Turns events and metrics into messages for an MQTT broker.

    ``started`` is when the node's process was, RFC 3339.
    """

    def __init__(self, config: NodeConfig, started: str) -> None:
        self._cluster = config.cluster
        self._started = started
        self.set_identity(config)
        self._sequence = 0
        self._recent: deque[TelemetryEvent] = deque(maxlen=RECENT_MAX)
        self.forget()

    def set_identity(self, config: NodeConfig) -> None:
        """Who the node is, as far as it knows: one that joins learns its role while it starts."""
        self._identity = NodeState(
            node=config.name,
            status="offline",
            at=None,
            role=("manager" if config.role == "manager" else "worker") if config.store else "alone",
            underlay_address=config.underlay_address,
            lan_address=config.lan_address.partition("/")[0],
            started=self._started,
        )

    def forget(self) -> None:
        """Whatever the broker had, it may have lost: the next look says everything anew."""
        self._state: NodeState | None = None
        self._published = -1
        """The sequence number up to which ``recent`` was published."""
        self._metrics_due = 0.0

    def event_message(self, event: str, fields: Mapping[str, object], at: str) -> MqttMessage:
        """An event, as Telemetry is told it: "container.start"."""
        kind, dot, action = event.partition(".")
        if not dot:
            kind, action = "node", event
        self._sequence += 1
        record = TelemetryEvent(
            node=self._identity.node,
            sequence=self._sequence,
            at=at,
            kind=_NOT_A_KIND.sub("_", kind) or "node",
            action=_plain_text(action),
            fields={_plain_text(name): _plain(value) for name, value in fields.items()},
        )
        self._recent.append(record)
        return self._message(f"events/{record.kind}", record)

    def look(self, snapshot: NodeMetrics, now: float, *, caught_up: bool = True) -> list[MqttMessage]:
        """What a snapshot makes worth publishing; ``now`` in seconds of any clock that runs evenly.

        ``caught_up``: all events were published. Before that, ``recent`` would overtake them.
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
            recent = Recent(node=self._identity.node, events=tuple(self._recent))
            messages.append(self._message("recent", recent, retain=True))
        if now >= self._metrics_due:
            self._metrics_due = now + METRICS_S
            messages.append(self._message("metrics", snapshot))
        return messages

    def will(self) -> MqttMessage:
        """What the broker says for the node when it has lost it."""
        return self._state_message(self._identity)

    def final_state(self, at: str) -> MqttMessage:
        """What the node says itself when it ends in order."""
        return self._state_message(msgspec.structs.replace(self._identity, at=at))

    def _state_message(self, state: NodeState) -> MqttMessage:
        return self._message("state", state, retain=True)

    def _message(self, rest: str, payload: msgspec.Struct, *, retain: bool = False) -> MqttMessage:
        where = topic(self._cluster, self._identity.node, rest)
        return MqttMessage(where, msgspec.json.encode(payload), retain)


def _plain(value: object) -> Value:
    """Numbers as they are, all else as text that is not too long."""
    if value is None or isinstance(value, bool | float):
        return value
    if isinstance(value, int) and abs(value) <= EXACT_MAX:
        return value
    return _plain_text(str(value))


def _plain_text(text: str) -> str:
    """Text that UTF-8 can carry."""
    return cut(text).encode(errors="replace").decode()
