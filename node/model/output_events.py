"""Describes what the main programs of containers do and print, for whoever judges them.

``container`` is the id of a container. ``at`` is in seconds, on a clock that no fault changes.
"""

from __future__ import annotations

import msgspec

CONTAINER_BYTES_MAX = 1 << 27
"""How much output of one container is kept."""


class Named(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """A container is new, or has another name. This comes before its other events."""

    container: str
    name: str
    service: str = ""
    """The name of its service, if it is a task."""
    service_id: str = ""
    project: str = ""
    """Its Compose project."""


class Started(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Its main program runs. The first output can come before this."""

    container: str
    at: float


class Wrote(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """A piece of output. It can begin and end within a line."""

    container: str
    at: float
    stream: int
    data: bytes
    late_s: float = 0.0
    """At most so long before ``at``, the program wrote it."""


class Ended(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Its main program has ended."""

    container: str
    at: float
    exit_code: int


OutputEvent = Named | Started | Wrote | Ended
