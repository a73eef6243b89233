"""Defines what a survey has found in a running Compose project."""

import msgspec

from shoal.node.model.gaps import Gap


class FoundStore(msgspec.Struct, frozen=True, kw_only=True):
    """One cluster, or one single server. All names are those of containers."""

    system: str
    members: tuple[str, ...]
    """The servers that hold its data."""
    routers: tuple[str, ...] = ()
    """The servers that take all requests of a sharded MongoDB."""
    coordinators: tuple[str, ...] = ()
    """The containers without data that take part in a failover, with the routers and proxies."""
    peers: tuple[str, ...] = ()
    """The unknown programs that talk with several members. They may take part in a failover too."""
    has_unkept_data: bool = False
    """Whether a member keeps data that a new container would not have."""
    proxies: dict[str, int] = {}
    """The port of each proxy that leads to the primary."""
    data: dict[str, tuple[str, ...]] = {}
    """By Compose service: the folders for the scenario's `data`."""
    failover_s: float = 0.0
    """After how long the system takes a primary for dead; 0 if it has not said."""
    problem: str = ""
    """Why the ready client cannot use the store; "" if it has written to it."""


class Survey(msgspec.Struct, frozen=True, kw_only=True):
    """The stores of a project, and what else runs in it."""

    stores: tuple[FoundStore, ...] = ()
    others: tuple[str, ...] = ()
    """The containers that belong to no store."""
    never_restarted: tuple[str, ...] = ()
    """The Compose services of the stores that have no restart policy."""
    gaps: tuple[Gap, ...] = ()
    """What a search of the stores would leave out, so that it cannot pass."""
