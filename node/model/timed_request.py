"""The requests of a scenario's traffic, which a node sends from a container and times, and their results."""

from typing import Literal

import msgspec


class Schedule(msgspec.Struct, frozen=True, kw_only=True):
    """When the requests of a series are due, and how long each may take."""

    begins: float
    """When request number 0 is due."""
    every_s: float
    timeout_s: float
    open_max: int
    """How many requests may be under way. Further ones wait."""
    server_count: int = 1
    first_server: int = 0

    def due(self, number: int) -> float:
        """Return when a request is due."""
        return self.begins + number * self.every_s


class TimedRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A ping, a DNS query or an HTTP request to one server."""

    kind: Literal["ping", "resolve", "fetch"]
    to: str
    """A name or an address; for a fetch, a URL."""
    message: str = ""
    """The whole HTTP request. Without it, a fetch is a GET that follows redirects, like that of wget."""
    statuses: tuple[int, ...] = ()
    """The HTTP statuses with which ``message`` succeeds."""


class Series(msgspec.Struct, frozen=True, kw_only=True):
    """Asks a node to send requests on a schedule, whose times are those of its monotonic clock."""

    schedule: Schedule
    requests: tuple[TimedRequest, ...]
    """The request for each server."""
    first: int = 0
    """The number of the first request to send."""
    keeps_connections: bool = False
    tick_s: float = 0.0
    """The shortest time between two wake-ups. The requests that are due by then leave together."""


class EndOfSeries(msgspec.Struct, frozen=True):
    """Tells a node to send only the requests that are due before this time."""

    at: float


class RequestFailure(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Why a request has not succeeded."""

    kind: Literal["error", "status", "timeout", "paused", "skipped", "needs command"]
    text: str = ""
    """The first line of a response with a wrong status, or the words of an error. The ids of failures come
    from these words, so they are those of BusyBox."""


TIMED_OUT = RequestFailure("timeout")
PAUSED = RequestFailure("paused")
"""The client's container is paused."""
SKIPPED = RequestFailure("skipped")
"""Shoal was too far behind its schedule to send the request."""
NEEDS_COMMAND = RequestFailure("needs command")
"""The node cannot stand in for a program in the container, so the caller must run one."""


class TimedResult[Failure](msgspec.Struct, frozen=True, array_like=True, gc=False):
    """What became of a request."""

    number: int
    took_s: float
    """From when it was due."""
    wait_s: float
    """The part of ``took_s`` that was Shoal's own delay in sending."""
    server: int
    failure: Failure | None
