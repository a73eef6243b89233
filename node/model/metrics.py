"""Defines the metrics of a node, which Prometheus and the MQTT topic `metrics` both show.

Counters count from the start of the node's process; times are in seconds, amounts in bytes.
"""

from typing import Literal

import msgspec

from .delays import DelayTotals, LinkTraffic
from .status import DropCount

LATENCY_BOUNDS_S = (0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5)
"""Upper bounds of the latency histogram's buckets; one more bucket counts longer durations."""


SwarmRole = Literal["manager", "worker", "alone"]
"""A node's current role in its swarm; "alone" if it is in none."""


class Latency(msgspec.Struct, frozen=True, kw_only=True):
    """The latency histogram of one kind of request, including the requests that failed."""

    operation: str
    counts: tuple[int, ...]
    """One count per bucket of LATENCY_BOUNDS_S, not cumulative; the last is the overflow bucket."""
    sum_s: float
    failures: int = 0
    """The number of requests that failed."""


class Frames(msgspec.Struct, frozen=True, kw_only=True):
    """Frame and byte counters of the node's switchboard (node/datapath/counters.py)."""

    transmitted: int
    transmitted_bytes: int
    received: int
    received_bytes: int
    copies: int
    delivered: int
    encapsulated: int
    answered: int
    direct: int = 0
    """How many of the transmitted frames took the kernel fast path, bypassing the switchboard."""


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
    """The number of containers in each state: "running", "exited", ..."""
    tasks: dict[str, dict[str, int]] = {}
    """Service -> task state -> number of tasks on this node."""
    revision: int = 0
    """The revision of the node's view of the swarm's store; 0 without a swarm."""
    revisions_behind: int = 0
    """How far that view lags behind the newest revision that any member has announced."""
    store_connected: bool = False
    members: tuple[str, ...] = ()
    """The nodes that hold a live lease, according to this node."""
    faults: int = 0
    """The number of faults active on this node."""
    store: tuple[Latency, ...] = ()
    """Latencies of operations on the swarm's store."""
    calls: tuple[Latency, ...] = ()
    """Latencies of RPCs to other nodes."""
    underlay_overruns: int = 0
    """Underlay datagrams dropped because they arrived faster than the node read them."""
    telemetry_lost: int = 0
    """Log lines and MQTT messages that were dropped."""
    links: tuple[LinkTraffic, ...] = ()
    """What the node has put on the links between sites."""
    delays: DelayTotals = DelayTotals()
    """The packets that faults and links have delayed, and how late they were delivered."""
