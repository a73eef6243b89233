"""The telemetry that a node publishes over MQTT (docs/reference/cluster/observing.md).

Each row below shows a topic, the type of its messages, and how they are published:

    shoal/CLUSTER/NODE/state          NodeState   retained; its last will sets "offline"
                      /recent         Recent      retained: the last events, for late subscribers
                      /events/KIND    TelemetryEvent   one for each event, as it happens
                      /metrics        NodeMetrics (node/model/metrics.py) every few seconds

A payload is one JSON object. Fields may be added to it; ``version`` increases if a field's meaning changes.
"""

from dataclasses import dataclass
from typing import Any, Literal

import msgspec

from .metrics import NodeMetrics, SwarmRole

ROOT = "shoal"
TEXT_LENGTH_MAX = 1_000
Value = str | int | float | bool | None


class NodeState(msgspec.Struct, frozen=True, kw_only=True):
    """A node's identity and its connection to the broker. Liveness is decided by etcd leases, not by this."""

    version: Literal[1] = 1
    node: str
    status: Literal["online", "offline"]
    at: str | None
    """RFC 3339; None in the last will, which the broker publishes when it loses the node."""
    role: SwarmRole
    underlay_address: str
    lan_address: str
    started: str
    """When the node's process started, RFC 3339."""
    containers: int = 0
    """The number of running containers."""
    revision: int = 0
    """The revision of its view of the swarm's store."""
    telemetry_lost: int = 0
    """Events that it could not publish since it was started."""


class TelemetryEvent(msgspec.Struct, frozen=True, kw_only=True):
    """One thing that happened on a node."""

    version: Literal[1] = 1
    node: str
    sequence: int
    """Increments by one from the node's start, so a gap shows how many events were lost."""
    at: str
    """RFC 3339."""
    kind: str
    """"container", "network", "member", "fault", "drop", "node", "plugin", ..."""
    action: str
    """"start", "connect", "joined", "injected", ..."""
    fields: dict[str, Value] = {}
    """Further attributes of the event."""


class Recent(msgspec.Struct, frozen=True, kw_only=True):
    """The last events of a node, the oldest first."""

    version: Literal[1] = 1
    node: str
    events: tuple[TelemetryEvent, ...] = ()


@dataclass(frozen=True, slots=True)
class MqttMessage:
    """A message to publish. The broker stores a retained message and delivers it to later subscribers."""

    topic: str
    payload: bytes
    retain: bool = False


PAYLOADS: dict[str, type[msgspec.Struct]] = {
    "state": NodeState,
    "recent": Recent,
    "events/+": TelemetryEvent,
    "metrics": NodeMetrics,
}
"""The payload type for each topic suffix after the node's name; "+" is MQTT's single-level wildcard."""


def topic(cluster: str, node: str, rest: str) -> str:
    """Return a node's MQTT topic. With "+" for a name, the result is a subscription filter."""
    return f"{ROOT}/{cluster}/{node}/{rest}"


def truncate_text(text: str) -> str:
    """Truncate an event's text to TEXT_LENGTH_MAX characters, so that it cannot flood a log or broker."""
    return text if len(text) <= TEXT_LENGTH_MAX else f"{text[:TEXT_LENGTH_MAX]}..."


def schema() -> dict[str, Any]:
    """Return the JSON schema of all payloads, by topic."""
    schemas, definitions = msgspec.json.schema_components(
        tuple(PAYLOADS.values()), ref_template="#/$defs/{name}"
    )
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "What hosts of Shoal publish over MQTT",
        "topics": {
            topic("+", "+", rest): payload_schema
            for rest, payload_schema in zip(PAYLOADS, schemas, strict=True)
        },
        "anyOf": list(schemas),
        "$defs": definitions,
    }
