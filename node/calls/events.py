"""Defines what the reader of a protocol reports, and the interface of such readers."""

from typing import NamedTuple, Protocol

from ..model.call_protocols import CallProtocol, Repeat, ReplyClass


class RequestBegan(NamedTuple):
    """The kind of a request is known. The callee cannot execute it without the bytes that were just fed."""

    number: int
    """Counts the calls of one connection."""
    kind: str
    """What equal calls share, without the user's data: "POST /orders/*", "RPUSH", "INSERT notes"."""
    is_write: bool = False
    """Whether the call may change data for good, even if its connection breaks right afterwards."""
    is_blocking: bool = False
    """Whether the protocol lets the call wait for an event, as BRPOP does."""
    is_setup: bool = False
    """Whether the call only prepares or checks its connection, as AUTH, PING and BEGIN do."""
    is_effect_unknown: bool = False
    """Whether the call counts as a write only because it may be one, as `SELECT book(1)` does."""
    key_digest: int = 0
    """A checksum of the first key of a Redis command; 0 if it is unknown."""
    lifetime_s: float = 0.0
    """The relative expiry that a Redis command gives its key; 0 if it gives none."""
    repeat: Repeat = ""
    """What it does if it is executed again. A statement in a transaction has it too, and its commit not."""


class RequestGrew(NamedTuple):
    """More bytes of an opaque request have been sent. Its size and checksum are those of all bytes so far."""

    number: int
    size: int
    digest: int


class RequestEnded(NamedTuple):
    """The last byte of a request has been sent."""

    number: int
    size: int
    """The bytes of the request's content, without headers."""
    digest: int
    """A checksum of the request's target and content, which is equal for a verbatim retry."""
    retry_key: int = 0
    """A checksum of what lets the callee recognize a retry, such as an idempotency key; 0 without one."""
    key_numbers: tuple[int, ...] = ()
    other_numbers: tuple[int, ...] | None = None
    """The two fields of a write's `Numbers`."""


class ReplyBegan(NamedTuple):
    """The bytes that were just fed are the first that tell the caller the result of a call."""

    number: int


class ReplyEnded(NamedTuple):
    """The last byte of a reply has been received."""

    number: int
    reply_class: ReplyClass
    status: str
    """The protocol's code, such as "503", "UNAVAILABLE", "READONLY" or "23505"; "" if it has none."""
    size: int
    digest: int
    is_empty: bool = False
    """Whether it reports nothing: no changed row, no new member, or no number other than 0."""
    values: int = 0
    """A checksum of the counts and ids that it reports; 0 if it has none."""


class Cancelled(NamedTuple):
    """One end has given up a call, and keeps the connection."""

    number: int
    is_by_caller: bool


class Pushed(NamedTuple):
    """The callee has sent a message that answers no request."""

    size: int
    digest: int


type CallEvent = RequestBegan | RequestEnded | ReplyBegan | ReplyEnded | Cancelled | Pushed | RequestGrew
"""Reports name a type by its position here, so a new type goes at the end."""


class CallReader(Protocol):
    """Reads one connection. It gets each byte once and in order, in pieces of any size."""

    @property
    def protocol(self) -> CallProtocol:
        """The protocol, as far as it is known."""

    def feed_from_caller(self, data: bytes, *, is_after_pause: bool = False) -> list[CallEvent]:
        """Read bytes from the end that has opened the connection. A pause separates opaque requests."""

    def feed_from_callee(self, data: bytes) -> list[CallEvent]:
        """Read bytes from the end that has accepted the connection."""

    def end_of_callee(self) -> list[CallEvent]:
        """Read the callee's FIN, which ends a reply that has no length."""
