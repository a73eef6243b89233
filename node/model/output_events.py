"""Events about the lifecycle and output of containers' main programs, which the judge consumes.

``container`` is the id of a container. ``at`` is in seconds, on a clock that no fault changes.
"""

import msgspec

CONTAINER_BYTES_MAX = 1 << 27
"""The maximum number of output bytes kept per container."""


class Named(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: a container was created or renamed. It precedes the container's other events."""

    container: str
    name: str
    service: str = ""
    """The name of its service, if it is a task."""
    service_id: str = ""
    project: str = ""
    """Its Compose project."""
    assertion_file: str = ""
    """Where its environment tells the Antithesis SDK to write."""


class Started(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: a container's main program has started. Its first output may precede this event."""

    container: str
    at: float


class Wrote(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: a container's main program wrote a chunk of output, which may begin or end mid-line."""

    container: str
    at: float
    stream: int
    data: bytes
    late_s: float = 0.0
    """The uncertainty of ``at``: the write happened at most this many seconds earlier."""


class Ended(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: a container's main program has exited."""

    container: str
    at: float
    exit_code: int
    is_stopped: bool = False
    """The engine has sent it a signal to end it."""
    is_out_of_memory: bool = False
    is_unhealthy: bool = False
    """It is a task of a service, and was stopped because its health check failed."""


class Healthy(msgspec.Struct, frozen=True, tag=True, array_like=True):
    """Event: a container has become healthy."""

    container: str


OutputEvent = Named | Started | Wrote | Ended | Healthy
