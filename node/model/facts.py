"""Describes a node and its swarm for `docker info`, `docker version` and `docker node`."""

import msgspec

from .join_token import JoinTokens
from .member import Member, NodeRecord
from .swarm import SwarmSpec
from .times import NEVER

ENGINE_VERSION = "28.2.2"
"""The Docker Engine release whose behaviour is emulated."""
SYSTEM = "linux"
"""The operating system of every node."""
API_VERSION = (1, 50)
API_VERSION_MIN = (1, 24)


class StaticNodeInfo(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the properties of a node that do not change while it runs."""

    id: str
    """The id of the engine, a UUID as text. The swarm gives the node another id."""
    name: str
    cpus: int
    memory_bytes: int
    kernel: str
    """The kernel's release, such as "6.1.0-18-amd64"."""
    operating_system: str
    """The full name, such as "Debian GNU/Linux 12 (bookworm)"."""
    architecture: str
    """The kernel's name for it, such as "x86_64"."""
    directory: str
    """The directory with the node's own files."""
    network_drivers: tuple[str, ...]
    generic_resources: tuple[str, ...] = ()
    """The generic resources that the node offers, such as "ssd=3" or "gpu=UUID1"."""
    labels: tuple[str, ...] = ()
    """The engine's labels, each as "key=value"."""
    address_pools: tuple[tuple[str, int], ...] = ()
    """Base and subnet size of each pool for local networks, if the node's settings name them."""
    runtimes: tuple[str, ...] = ("simulated",)
    """The names of the container runtimes, the default first."""
    limits: tuple[str, ...] = ()
    """The supported resource limits: "memory", "cpu", "cpuset", "pids"."""
    security_options: tuple[str, ...] = ()
    """The isolation features in use, such as "name=userns"."""
    warnings: tuple[str, ...] = ()
    """Warning messages about problems that the user should fix."""


class SwarmMembershipInfo(msgspec.Struct, frozen=True, kw_only=True):
    """A node's swarm membership, as `docker info` shows it.

    If the node is in no swarm, ``state`` is "inactive" and the other fields are empty.
    """

    state: str = "inactive"
    """"inactive", "pending", "active", "error" or "locked"."""
    error: str = ""
    """The error message if ``state`` is "error"."""
    node_id: str = ""
    node_address: str = ""
    """The node's LAN address."""
    manager: bool = False
    managers: tuple[tuple[str, str], ...] = ()
    """Node id and "address:port" of every manager."""
    nodes: int = 0
    cluster_id: str = ""
    created: str = NEVER
    updated: str = NEVER
    spec: SwarmSpec = SwarmSpec()
    authority: str = ""
    """The swarm's CA certificate (PEM)."""
    address_pools: tuple[str, ...] = ("10.0.0.0/8",)
    """The pools for overlay networks."""
    subnet_size: int = 24
    """The prefix length of each subnet."""
    data_port: int = 4789
    """UDP port of VXLAN."""
    join_tokens: JoinTokens | None = None
    """The swarm's join tokens; None on a worker."""
    version: int = 0
    """The revision of the last change of the swarm's own record."""


class SwarmNodeWithStatus(msgspec.Struct, frozen=True, kw_only=True):
    """A manager's view of a swarm node: its stored record, and whether it is alive and is the leader."""

    record: NodeRecord
    member: Member | None
    """None if the node is down."""
    leader: bool = False
    version: int = 0
    """The revision of the last change of the node's record."""
