"""Describes the status of a node, its tables and drop counters, and what checkers compare with other nodes.

Times called ``..._ago_s`` and ``age_s`` are seconds before the answer was made. So they are also
correct for a reader whose clock shows another time.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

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
    """Probes without an answer, in a row."""


class OpenPort(msgspec.Struct, frozen=True, kw_only=True):
    """Describes an address at which programs of the real machine reach a container or service."""

    container: str
    """The name of the container, or of the service."""
    protocol: str
    address: str
    """An address of the real machine."""
    number: int


class NodeStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the status of a node. Without a swarm, ``revision`` and the fields of the store are zero."""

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
    """The newest revision that any member said it had committed."""
    store_connected: bool = False
    store_since_ago_s: float = 0.0
    """How long the store has been connected or disconnected."""
    store_reason: str = ""
    """Why the store is disconnected."""
    members: tuple[MemberStatus, ...] = ()
    containers: int = 0
    containers_running: int = 0
    now: float = 0.0
    """The time of this answer, in seconds of the node's monotonic clock."""
    open_ports: tuple[OpenPort, ...] = ()
    """The best address of each port comes first."""
    memory_bytes: int = 0
    """Resident memory of the node's process. Memory that it shares with other processes counts in part."""


class ForwardingRow(msgspec.Struct, frozen=True, kw_only=True):
    """Says where a segment sends frames for a hardware address."""

    mac: str
    port: str
    vtep: str = ""
    """The peer's underlay address, if it is reached through the tunnel."""
    age_s: float | None = None
    """Seconds since it was last seen as a source; None for an entry that does not age."""


class NeighborRow(msgspec.Struct, frozen=True, kw_only=True):
    """Describes an address for which a segment answers ARP."""

    address: str
    mac: str
    vtep: str = ""


class PortRow(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a port of a segment."""

    name: str
    mac: str
    mtu: int


class BackEndRow(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a task to which the balancer of a network sends connections."""

    service: str
    called: str
    """The service's address, "10.0.1.2", or its published port, "8080/tcp"."""
    task: str
    """The task's address."""
    takes_new: bool
    """False for a task that is to stop."""
    connections: int


class SegmentTables(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the tables that one segment uses to forward frames."""

    segment: str
    vni: int | None = None
    forwarding: tuple[ForwardingRow, ...] = ()
    neighbors: tuple[NeighborRow, ...] = ()
    ports: tuple[PortRow, ...] = ()
    back_ends: tuple[BackEndRow, ...] = ()
    """What the network's balancer on this node does."""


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
    """Holds the names, containers, endpoints and ports of a node, all read at the same moment."""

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
    records: tuple[StoredItem, ...] = ()
    """The records of the node's own store."""
