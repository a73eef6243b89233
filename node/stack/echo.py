"""The ICMP echo identifiers of one stack, and the replies that wait for their programs (RFC 792)."""

from __future__ import annotations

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
    """A request to send. ``destination`` is four bytes, ``sequence`` counts modulo 65536."""

    destination: bytes
    sequence: int
    payload: bytes
    ttl: int
    dont_fragment: bool


@dataclass(frozen=True, slots=True)
class EchoReply:
    """A reply: its sender, its request, its TTL, and the monotonic time in seconds when it arrived."""

    source: str
    sequence: int
    ttl: int
    payload: bytes
    at: float


@dataclass(frozen=True, slots=True)
class EchoError:
    """A request was not delivered: a router, the destination or the stack itself reports it.

    ``kind`` and ``code`` are the ICMP type and code (RFC 792); ``mtu`` comes with
    "fragmentation needed", 0 if the router did not tell.
    """

    source: str
    kind: int
    code: int
    sequence: int
    mtu: int | None
    at: float


@dataclass(slots=True, eq=False)
class EchoBinding:
    """One program's identifier and inbox."""

    identifier: int
    notify: Callable[[], None]
    inbox: deque[EchoReply | EchoError] = field(default_factory=deque)

    def put(self, event: EchoReply | EchoError) -> bool:
        """Add a reply or an error; return False if the inbox is full."""
        if len(self.inbox) >= INBOX_MAX:
            return False
        self.inbox.append(event)
        self.notify()
        return True


class EchoTable:
    """Holds all echo bindings of one stack, by identifier."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self._bindings: dict[int, EchoBinding] = {}

    def open(self, notify: Callable[[], None]) -> EchoBinding:
        """Choose a free identifier at random. Raises OSError ENFILE."""
        if len(self._bindings) >= IDENTIFIERS_MAX:
            raise os_error(errno.ENFILE)
        while (identifier := self._rng.randrange(0x10000)) in self._bindings:
            pass
        binding = self._bindings[identifier] = EchoBinding(identifier, notify)
        return binding

    def release(self, binding: EchoBinding) -> None:
        """Free the identifier; harmless if it is free already."""
        if self._bindings.get(binding.identifier) is binding:
            del self._bindings[binding.identifier]

    def find(self, identifier: int) -> EchoBinding | None:
        """Return the binding of an identifier."""
        return self._bindings.get(identifier)
