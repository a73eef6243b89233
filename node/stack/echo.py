"""Ping sockets of one stack: their ICMP echo identifiers and receive queues (RFC 792)."""

import errno
import random
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from .errors import os_error

IDENTIFIERS_MAX = 1024
INBOX_MAX = 256


@dataclass(frozen=True, slots=True)
class EchoRequest:
    """An ICMP echo request (ping) to send. ``destination`` is an IP address; ``sequence`` wraps at 65536."""

    destination: bytes
    sequence: int
    payload: bytes
    ttl: int
    dont_fragment: bool


@dataclass(frozen=True, slots=True)
class EchoReply:
    """An echo reply. ``at`` is the monotonic time of its arrival, in seconds."""

    source: str
    sequence: int
    ttl: int
    payload: bytes
    at: float


@dataclass(frozen=True, slots=True)
class EchoError:
    """An ICMP error about an echo request, from a router, the destination or the local stack.

    ``kind`` and ``code`` are the ICMP type and code (RFC 792), also for IPv6; ``mtu`` comes with
    "fragmentation needed", and is 0 if the router did not report one.
    """

    source: str
    kind: int
    code: int
    sequence: int
    mtu: int | None
    at: float


@dataclass(slots=True, eq=False)
class PingSocketBinding:
    """The echo identifier and receive queue of one ping socket."""

    identifier: int
    notify: Callable[[], None]
    inbox: deque[EchoReply | EchoError] = field(default_factory=deque)

    def enqueue_reply(self, event: EchoReply | EchoError) -> bool:
        """Queue an echo reply or ICMP error for the ping socket; return False if its queue is full."""
        if len(self.inbox) >= INBOX_MAX:
            return False
        self.inbox.append(event)
        self.notify()
        return True


class PingSocketTable:
    """The open ping sockets of one IP stack, by ICMP echo identifier."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._bindings: dict[int, PingSocketBinding] = {}

    def register_ping_socket(self, notify: Callable[[], None]) -> PingSocketBinding:
        """Register a ping socket under a random, unused ICMP echo identifier. Raises OSError ENFILE."""
        if len(self._bindings) >= IDENTIFIERS_MAX:
            raise os_error(errno.ENFILE)
        while (identifier := self._rng.randrange(0x10000)) in self._bindings:
            pass
        binding = self._bindings[identifier] = PingSocketBinding(identifier, notify)
        return binding

    def unbind_socket(self, binding: PingSocketBinding) -> None:
        """Unregister a ping socket, and free its ICMP echo identifier. Idempotent."""
        if self._bindings.get(binding.identifier) is binding:
            del self._bindings[binding.identifier]

    def find_ping_socket(self, identifier: int) -> PingSocketBinding | None:
        """Return the state of the ping socket that uses this ICMP echo identifier, or None."""
        return self._bindings.get(identifier)
