"""Keeps the open calls of one connection, and reports each of their events once and in order."""

from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from typing import NamedTuple

from ..model.call_protocols import CallProtocol, Repeat, ReplyClass
from .events import (
    CallEvent,
    Cancelled,
    Pushed,
    ReplyBegan,
    ReplyEnded,
    RequestBegan,
    RequestEnded,
    RequestGrew,
)
from .kinds import MAX_KIND_LENGTH
from .numbers import Numbers
from .stream import ByteStream, Content, Reading, Unreadable

MAX_OPEN_CALLS = 16384


class Request(NamedTuple):
    """What `RequestBegan` says about a call."""

    kind: str
    is_write: bool = False
    is_blocking: bool = False
    is_setup: bool = False
    is_effect_unknown: bool = False
    key_digest: int = 0
    lifetime_s: float = 0.0
    repeat: Repeat = ""


class Outcome(NamedTuple):
    """What `ReplyEnded` says about a call."""

    reply_class: ReplyClass
    status: str = ""


OK = Outcome("ok")
BROKEN_OFF = Outcome("failed")
LOGIN = Request("CONNECT", is_setup=True)


@dataclass(slots=True)
class Call:
    """A request and its reply, as far as they have been read."""

    number: int
    is_write: bool
    repeat: Repeat
    request: Content
    reply: Content = field(default_factory=Content)
    has_request_ended: bool = False
    has_reply_begun: bool = False
    retry_key: int = 0
    numbers: Numbers = field(default_factory=Numbers)
    is_reply_empty: bool = False
    reply_values: int | None = None
    """None if the whole reply counts as its values."""


class Conversation:
    """Collects events. Only the caller's `Cancelled` can follow a call's `ReplyEnded`."""

    def __init__(self) -> None:
        self.open_calls: dict[int, Call] = {}
        self._events: list[CallEvent] = []
        self._count = 0

    def take_events(self) -> list[CallEvent]:
        events, self._events = self._events, []
        return events

    def begin_request(self, request: Request, content: Content | None = None) -> Call:
        if len(self.open_calls) >= MAX_OPEN_CALLS:
            raise Unreadable("too many calls wait for a reply")
        self._count += 1
        call = Call(self._count, request.is_write, request.repeat, content or Content())
        self.open_calls[self._count] = call
        self._events.append(RequestBegan(call.number, request.kind[:MAX_KIND_LENGTH], *request[1:]))
        return call

    def add_whole_request(self, request: Request, content: Content | None = None) -> Call:
        call = self.begin_request(request, content)
        self.end_request(call)
        return call

    def grow_request(self, call: Call, data: bytes) -> None:
        if not call.has_request_ended:
            call.request.add(data)
            self._events.append(RequestGrew(call.number, call.request.size, call.request.digest))

    def end_request(self, call: Call) -> None:
        if not call.has_request_ended and call.number in self.open_calls:
            call.has_request_ended = True
            self._events.append(
                RequestEnded(
                    call.number,
                    call.request.size,
                    call.request.digest,
                    call.retry_key,
                    *call.numbers,
                )
            )

    def begin_reply(self, call: Call) -> None:
        if not call.has_reply_begun and call.number in self.open_calls:
            call.has_reply_begun = True
            self._events.append(ReplyBegan(call.number))

    def end_reply(self, call: Call, outcome: Outcome = OK) -> None:
        """End a call. A reply that comes early also ends the request."""
        self.end_request(call)
        self.begin_reply(call)
        if self.open_calls.pop(call.number, None):
            reply = call.reply
            values = reply.digest if call.reply_values is None else call.reply_values
            self._events.append(
                ReplyEnded(call.number, *outcome, reply.size, reply.digest, call.is_reply_empty, values)
            )

    def cancel(self, call: Call, *, is_by_caller: bool) -> None:
        if self.open_calls.pop(call.number, None):
            self._events.append(Cancelled(call.number, is_by_caller))

    def cancel_answered(self, call: Call) -> None:
        self._events.append(Cancelled(call.number, is_by_caller=True))

    def push(self, content: Content) -> None:
        self._events.append(Pushed(content.size, content.digest))


class Parser(ABC):
    """Parses one protocol. Its two generators run until one of them raises `Unreadable`."""

    protocol: CallProtocol

    def __init__(self, calls: Conversation) -> None:
        self._calls = calls

    @abstractmethod
    def read_requests(self, stream: ByteStream) -> Reading[None]:
        """Read all that the caller sends."""

    @abstractmethod
    def read_replies(self, stream: ByteStream) -> Reading[None]:
        """Read all that the callee sends."""

    def outcome_at_close(self) -> Outcome:
        """Return the outcome of a reply that is under way when the callee closes."""
        return BROKEN_OFF
