"""Describes the events of `docker events`."""

import msgspec


class EngineEvent(msgspec.Struct, frozen=True, kw_only=True):
    """An event as `docker events` reports it, such as a container's start (moby: api/types/events)."""

    kind: str
    """"container", "network", "image", "node", ..."""
    action: str
    """"create", "start", "die", "exec_create: sh -c ls", ..."""
    actor: str
    """The object's id."""
    attributes: dict[str, str] = {}
    """The object's name, and other properties."""
    scope: str = "local"
    time_ns: int
    """Nanoseconds since 1970 UTC."""
