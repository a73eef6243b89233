"""A node's state as the live page shows it, bundled in one response to keep polling cheap."""

import msgspec

from ..topology import Topology
from .delays import DelayTotals
from .flows import FlowCounts


class ContainerOverview(msgspec.Struct, frozen=True, kw_only=True):
    """A container as the live page shows it."""

    name: str
    image: str
    status: str
    """The status as in `docker ps`; "unhealthy" if it is running but failing its health check."""
    is_simulated: bool
    service: str = ""
    addresses: dict[str, str] = {}
    """Network name -> the container's address; the IPv4 one if it has both."""
    addresses6: dict[str, str] = {}
    """Network name -> its IPv6 address."""


class NetworkOverview(msgspec.Struct, frozen=True, kw_only=True):
    """A network as the live page shows it."""

    driver: str
    subnet: str = ""
    vni: int = 0
    is_encrypted: bool = False


class PortOverview(msgspec.Struct, frozen=True, kw_only=True):
    """A published port as the live page shows it."""

    number: int
    owner: str
    """The service or the container behind it."""
    target: int
    """The port of that container."""


class HostOverview(msgspec.Struct, frozen=True, kw_only=True):
    """An emulated host as the live page shows it: its swarm role, containers, networks and services.

    Fast-changing data, such as the host's drop counters, is kept separately.
    """

    role: str = ""
    """ "manager" or "worker"; "" without a swarm."""
    address: str = ""
    """The host's LAN address."""
    address6: str = ""
    has_store: bool = True
    is_behind: bool = False
    """Another node has announced a change of the store that this one has not seen."""
    silent_peers: tuple[str, ...] = ()
    """The members that do not answer its probes."""
    containers: tuple[ContainerOverview, ...] = ()
    """Sorted by age, the oldest first."""
    networks: dict[str, NetworkOverview] = {}
    services: dict[str, int | None] = {}
    """Service -> desired number of replicas; None if the service is not replicated."""
    virtual_addresses: dict[str, str] = {}
    """Address -> its service."""
    ports: tuple[PortOverview, ...] = ()


class FailedLookup(msgspec.Struct, frozen=True, array_like=True):
    """A name for which a container got no address."""

    container: str
    name: str
    reason: str
    number: int
    """Counts the node's failed lookups, so that a reader can tell a repetition."""


class Overview(msgspec.Struct, frozen=True, kw_only=True):
    """A node's complete overview: the host's state, and its packet and drop counters."""

    host: HostOverview
    sent: dict[str, int] = {}
    """Network -> packets sent by the running containers; "lan" counts the host's own packets."""
    drops: tuple[tuple[str, str, int], ...] = ()
    """Segment, reason and count."""
    peers: tuple[str, ...] = ()
    """The other members to whose containers it sends."""
    failed_lookups: tuple[FailedLookup, ...] = ()
    topology: Topology | None = None
    recent_delays: DelayTotals = DelayTotals()
    flows: FlowCounts | None = None
    """None unless the reader has asked for them."""
