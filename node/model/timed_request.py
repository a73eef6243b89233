"""A request of a scenario's traffic, which a node sends from a container and times, and its result."""

from typing import Literal

import msgspec


class TimedRequest(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A ping, a DNS query or an HTTP request."""

    id: int = 0
    kind: Literal["ping", "resolve", "fetch"]
    to: str
    """A name or an address; for a fetch, a URL."""
    timeout_s: float
    message: str = ""
    """The whole HTTP request. Without it, a fetch is a GET that follows redirects, like that of wget."""


class TimedResult(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What became of a TimedRequest."""

    id: int = 0
    began: float = 0.0
    """The time on the node's monotonic clock."""
    took_s: float = 0.0
    error: str = ""
    """Why it has failed. The ids of failures come from these words, so they are those of BusyBox."""
    is_timeout: bool = False
    status_line: str = ""
    """The first line of the HTTP response, if one came."""
    needs_command: Literal["", "now", "always"] = ""
    """Set if the node cannot stand in for a program in the container, so that the caller must run one."""
