"""Records for swarm nodes: the persistent NodeRecord, and the Member that exists while a node is alive."""

from typing import Literal

import msgspec

from .host_resources import HostResources

Role = Literal["manager", "worker"]


class NodeRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The stored record of a swarm node. It remains while the node is down."""

    id: str
    """25 base-36 digits."""
    name: str
    role: Role
    created: str
    lan_address: str
    """Its address on the LAN, "192.168.65.2"."""
    public_key: bytes = b""
    """The X25519 key with which other nodes encrypt secrets for this node."""
    port: int = 2377
    """The port on which a manager accepts join requests."""
    availability: str = "active"
    labels: dict[str, str] = {}
    resources: HostResources = HostResources()
    operator_address: str = ""
    """The host:port at which the `shoal` command reaches the host, also to restart it."""
    open_engine_address: str = ""
    """The host:port of its Engine API, if the node has no certificates."""


class FormerNode(msgspec.Struct, frozen=True, kw_only=True):
    """The record of a node that has left the swarm, and whose name another node now uses."""

    id: str
    record: NodeRecord


class NodeSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of a node that `docker node update` can change (moby: api/types/swarm/node.go).

    An update replaces all fields at once.
    """

    role: Role
    availability: str
    labels: dict[str, str]


class Member(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The liveness record of a node. Its key in the store exists as long as the node renews its lease."""

    id: str
    name: str
    lan_address: str
    underlay_address: str
    """The address of its sockets on the real machine, "127.0.0.2"."""
    control_address: str
    """The address of its gRPC server, such as "127.0.0.2:2377"."""
    started: str
    """When the node started, RFC 3339. It changes with every restart."""
    data_port: int = 4789
    cable_port: int = 8472
    engine_version: str = "28.2.2"
