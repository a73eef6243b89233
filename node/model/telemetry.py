"""What a node publishes for those who watch it from outside (docs/observing.md).

    shoal/CLUSTER/NODE/state          NodeState   retained; its will says "offline"
                      /recent         Recent      retained: the last events, for those who come late
                      /events/KIND    TelemetryEvent   one for each event, as it happens
                      /metrics        NodeMetrics (node/model/metrics.py) every few seconds

A payload is one JSON object. Fields may be added to it; ``version`` counts up when one changes its meaning.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

import msgspec

from .metrics import NodeMetrics, SwarmRole

ROOT = "shoal"
TEXT_LENGTH_MAX = 1_000
Value = str | int | float | bool | None


class NodeState(msgspec.Struct, frozen=True, kw_only=True):
    """Who a node is, and whether the broker has a connection to it; who lives, the leases in etcd know."""

    version: Literal[1] = 1
    node: str
    status: Literal["online", "offline"]
    at: str | None
    """RFC 3339; None where the broker speaks for a node that it has lost."""
    role: SwarmRole
    underlay_address: str
    lan_address: str
    started: str
    """Since when its process runs, RFC 3339."""
    containers: int = 0
    """Those that run."""
    revision: int = 0
    """Of its view of the swarm's store."""
    telemetry_lost: int = 0
    """Events that it could not publish since it was started."""


class TelemetryEvent(msgspec.Struct, frozen=True, kw_only=True):
    """One thing that happened on a node."""

    version: Literal[1] = 1
    node: str
    sequence: int
    """Counts up by one from the start of the node: a gap says how many were lost."""
    at: str
    """RFC 3339."""
    kind: str
    """"container", "network", "member", "fault", "drop", "node", "plugin", ..."""
    action: str
    """"start", "connect", "joined", "injected", ..."""
    fields: dict[str, Value] = {}
    """What else is known of it."""


class Recent(msgspec.Struct, frozen=True, kw_only=True):
    """The last events of a node, the oldest first."""

    version: Literal[1] = 1
    node: str
    events: tuple[TelemetryEvent, ...] = ()


@dataclass(frozen=True, slots=True)
class MqttMessage:
    """What is handed to a broker. A retained one is kept there, and given to whoever subscribes later."""

    topic: str
    payload: bytes
    retain: bool = False


PAYLOADS: dict[str, type[msgspec.Struct]] = {
    "state": NodeState,
    "recent": Recent,
    "events/+": TelemetryEvent,
    "metrics": NodeMetrics,
}
"""By what follows the node's name in a topic, with MQTT's wildcard for one level."""


def topic(cluster: str, node: str, rest: str) -> str:
    """Where a node publishes; with "+" for a name, what to subscribe to."""
    return f"{ROOT}/{cluster}/{node}/{rest}"


def cut(text: str) -> str:
    """Text of an event that floods neither a log nor a broker."""
    return text if len(text) <= TEXT_LENGTH_MAX else f"{text[:TEXT_LENGTH_MAX]}..."


def schema() -> dict[str, Any]:
    """The JSON schema of all payloads, by topic."""
    found, definitions = msgspec.json.schema_components(
        tuple(PAYLOADS.values()), ref_template="#/$defs/{name}"
    )
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "What nodes of Shoal publish over MQTT",
        "topics": {topic("+", "+", rest): one for rest, one in zip(PAYLOADS, found, strict=True)},
        "anyOf": list(found),
        "$defs": definitions,
    }
