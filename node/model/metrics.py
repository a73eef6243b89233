"""Defines the metrics of a node, which Prometheus and the MQTT topic `metrics` both show.

Counters count from the start of the node's process; times are in seconds, amounts in bytes.
"""

from __future__ import annotations

from typing import Literal

import msgspec

from .status import DropCount

LATENCY_BOUNDS_S = (0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5)
"""Upper bounds of the classes that durations are counted in; one more class takes what is longer."""


SwarmRole = Literal["manager", "worker", "alone"]
"""What a node is in its swarm at this moment; alone without one."""


class Latency(msgspec.Struct, frozen=True, kw_only=True):
    """How long one kind of request took, whether or not it was answered."""

    operation: str
    counts: tuple[int, ...]
    """By class of LATENCY_BOUNDS_S, each for itself; the last one is what took longer."""
    sum_s: float
    failures: int = 0
    """Those that ended with an error."""


class Frames(msgspec.Struct, frozen=True, kw_only=True):
    """What went through the node's switchboard (node/datapath/counters.py), and its bytes."""

    transmitted: int
    transmitted_bytes: int
    received: int
    received_bytes: int
    copies: int
    delivered: int
    encapsulated: int
    answered: int
    direct: int = 0
    """Of those transmitted: frames that went through the kernel, past the switchboard."""


class NodeMetrics(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the metrics of a node at one moment."""

    version: Literal[1] = 1
    node: str
    at: str
    """RFC 3339."""
    role: SwarmRole = "alone"
    frames: Frames
    drops: tuple[DropCount, ...] = ()
    containers: dict[str, int] = {}
    """How many are in each state: "running", "exited", ..."""
    tasks: dict[str, dict[str, int]] = {}
    """Service -> state -> how many of its tasks on this node."""
    revision: int = 0
    """Of the node's view of the swarm's store; 0 without a swarm."""
    revisions_behind: int = 0
    """How many its view is behind the newest revision that any member has announced."""
    store_connected: bool = False
    members: tuple[str, ...] = ()
    """Nodes whose leases stand, as this node knows."""
    faults: int = 0
    """In force here."""
    store: tuple[Latency, ...] = ()
    """Operations on the swarm's store."""
    calls: tuple[Latency, ...] = ()
    """Calls to other nodes."""
    underlay_overruns: int = 0
    """Datagrams that came faster than they were fetched."""
    telemetry_lost: int = 0
    """Lines and messages that nobody will hear."""
