"""Records for a node's status, forwarding tables and drop counters, and the state that invariants check.

Fields named ``..._ago_s`` and ``age_s`` are seconds before the response was built, so they are correct even
if the reader's clock is skewed.
"""

from collections.abc import Mapping
from typing import Literal

import msgspec

from .delays import DelayTotals, LinkTraffic
from .network import EndpointRecord


class MemberStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Describes another member of the swarm, as this node sees it."""

    name: str
    lan_address: str
    underlay_address: str
    control_address: str
    round_trip_s: float | None = None
    """The round-trip time of the last probe; None if there was no answer, or no probe yet."""
    answered_ago_s: float | None = None
    failures: int = 0
    """The number of consecutive unanswered probes."""


class OpenPort(msgspec.Struct, frozen=True, kw_only=True):
    """An address on the real machine that is forwarded to a container or service."""

    container: str
    """The name of the container, or of the service."""
    protocol: str
    address: str
    """An address of the real machine."""
    number: int


class FastPathStatus(msgspec.Struct, frozen=True):
    """Whether the kernel can carry the traffic of a node's containers."""

    state: Literal["on", "limited", "unused", "off", "unsupported", "stalled", "lost"]
    """The meanings are in docs/reference/cluster/what-is-real.md."""
    reason: str = ""


class NodeStatus(msgspec.Struct, frozen=True, kw_only=True):
    """A node's status report: its identity, connection to the store, peers, containers and open ports.

    If the node is in no swarm, ``revision`` and the ``store_...`` fields keep their empty defaults.
    """

    name: str
    id: str
    role: str
    started: str
    """RFC 3339."""
    revision: int = 0
    """The revision of its view of the swarm's store."""
    revision_ago_s: float = 0.0
    """How long ago its view reached this revision."""
    newest_announced: int = 0
    """The newest committed revision that any member has announced."""
    store_connected: bool = False
    store_since_ago_s: float = 0.0
    """How long the store has been connected or disconnected."""
    store_reason: str = ""
    """Why the store is disconnected."""
    members: tuple[MemberStatus, ...] = ()
    containers: int = 0
    containers_running: int = 0
    now: float = 0.0
    """The time of this response, in seconds of the node's monotonic clock."""
    open_ports: tuple[OpenPort, ...] = ()
    """For each port, the preferred address comes first."""
    memory_bytes: int = 0
    """Resident memory of the node's process. Memory that it shares with other processes counts in part."""
    ineffective_changes: tuple[str, ...] = ()
    """The changes to the host network since the node's start that do not work as on Docker."""
    fast_path: str = ""
    """FastPathStatus.state; "" from a simulated node."""
    fast_path_reason: str = ""
    broker_problem: str = ""
    """Why its telemetry does not reach the MQTT broker."""
    site: str = ""
    """Empty in a cluster without sites."""
    links: tuple[LinkTraffic, ...] = ()
    delays: DelayTotals = DelayTotals()
    """Since the node's start."""
    recent_delays: DelayTotals = DelayTotals()
    """In the last minute."""
    faults: int = 0
    """The number of its faults, with the partitions of other hosts, and without hidden ones."""


class ForwardingRow(msgspec.Struct, frozen=True, kw_only=True):
    """An entry of a segment's forwarding database: the port or VTEP for a MAC address."""

    mac: str
    port: str
    vtep: str = ""
    """The peer's underlay address, if it is reached through the tunnel."""
    age_s: float | None = None
    """Seconds since it was last seen as a source; None for an entry that does not age."""


class NeighborRow(msgspec.Struct, frozen=True, kw_only=True):
    """An entry of a network's proxy ARP table: an IP address, its MAC address and its tunnel endpoint."""

    address: str
    mac: str
    vtep: str = ""


class PortRow(msgspec.Struct, frozen=True, kw_only=True):
    """A bridge port in a listing of a network's forwarding tables: its name, MAC address and MTU."""

    name: str
    mac: str
    mtu: int
    addresses: tuple[str, ...] = ()
    """For an ipvlan container: the IP addresses by which the parent finds it."""


class BackEndRow(msgspec.Struct, frozen=True, kw_only=True):
    """A load balancer's back end: a task to which it sends a service's connections."""

    service: str
    called: str
    """The service's address, "10.0.1.2", or its published port, "8080/tcp"."""
    task: str
    """The task's address."""
    takes_new: bool
    """Whether it accepts new connections; False for a task that is being stopped."""
    connections: int


class SegmentTables(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the tables that one segment uses to forward frames."""

    segment: str
    vni: int | None = None
    forwarding: tuple[ForwardingRow, ...] = ()
    neighbors: tuple[NeighborRow, ...] = ()
    ports: tuple[PortRow, ...] = ()
    back_ends: tuple[BackEndRow, ...] = ()
    """The back ends of this node's load balancer for the network."""


class DropCount(msgspec.Struct, frozen=True, kw_only=True):
    """Counts the frames or datagrams that were dropped for one reason."""

    name: str
    segment: str = ""
    """Empty for drops outside any segment."""
    count: int


class StoredItem(msgspec.Struct, frozen=True, kw_only=True):
    """Holds one key of a store, its stored value, and the revision of its last change."""

    key: str
    value: bytes
    revision: int


class CheckerState(msgspec.Struct, frozen=True, kw_only=True):
    """A consistent snapshot of a node's DNS names, containers, endpoints and ports, for invariant checks."""

    revision: int = 0
    """The revision of the node's view of the swarm's store; 0 without a swarm."""
    store_connected: bool = False
    zones: Mapping[str, Mapping[str, tuple[str, ...]]] = {}
    """Network id -> name -> addresses, as the node's name servers answer."""
    running: tuple[str, ...] = ()
    """Ids of the running containers."""
    endpoints: tuple[EndpointRecord, ...] = ()
    """Endpoints of its running containers, and the node's own endpoint in the ingress network."""
    taken: tuple[tuple[str, int], ...] = ()
    """Host ports in use: protocol and number."""
    published: tuple[tuple[str, int], ...] = ()
    """Host ports that its running containers publish."""
    unaccounted: int = 0
    """Frames that were neither delivered nor counted as dropped: always 0 (node/datapath/counters.py)."""
    back_ends: Mapping[str, Mapping[str, tuple[str, ...]]] = {}
    """Network id -> service -> addresses of its tasks, as the node's balancers know them."""
    unreachable: tuple[str, ...] = ()
    """The members whose names, tasks and tunnels the node does not use."""
    records: tuple[StoredItem, ...] = ()
    """The records of the node's own store."""
    ineffective_changes: tuple[str, ...] = ()
    """The changes to the host network since the node's start that do not work as on Docker."""
