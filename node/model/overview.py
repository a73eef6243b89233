"""Describes a node as the live page shows it. One answer has all, so that it costs the node little."""

from __future__ import annotations

import msgspec


class ContainerOverview(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a container."""

    name: str
    image: str
    status: str
    """As `docker ps` says it; "unhealthy" for one that runs and fails its health check."""
    is_simulated: bool
    service: str = ""
    addresses: dict[str, str] = {}
    """By the name of the network."""


class NetworkOverview(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a network."""

    driver: str
    subnet: str = ""
    vni: int = 0


class HostOverview(msgspec.Struct, frozen=True, kw_only=True):
    """Holds what changes seldom."""

    role: str = ""
    """ "manager" or "worker"; "" without a swarm."""
    address: str = ""
    """On the hosts' LAN."""
    has_store: bool = True
    is_behind: bool = False
    """Another node has announced a change of the store that this one has not seen."""
    silent_peers: tuple[str, ...] = ()
    """The members that do not answer its probes."""
    containers: tuple[ContainerOverview, ...] = ()
    """The oldest first."""
    networks: dict[str, NetworkOverview] = {}
    services: dict[str, int | None] = {}
    """How many replicas each wants; None for other modes."""


class Overview(msgspec.Struct, frozen=True, kw_only=True):
    """Holds that, and the counters."""

    host: HostOverview
    sent: dict[str, int] = {}
    """Packets that its running containers have sent, by network; for "lan", those of the host."""
    drops: tuple[tuple[str, str, int], ...] = ()
    """Segment, reason and count."""
