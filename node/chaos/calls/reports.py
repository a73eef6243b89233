"""Defines what a node reports about connections. shoal/cluster/calls/call_log.py makes a log of it."""

from typing import Any, get_args

import msgspec

from ...calls.events import CallEvent, ReplyEnded
from ...model.call_protocols import CallProtocol

_EVENT_TYPES: tuple[Any, ...] = get_args(CallEvent.__value__)


class _Report(msgspec.Struct, frozen=True, tag=True, array_like=True, gc=False):
    connection: int
    """Counts the connections of a node since its start."""
    at: float
    """Seconds on a clock that no fault changes."""


class Opened(_Report, frozen=True):
    """The node has seen the first packet of a connection or a UDP flow."""

    callers: tuple[str, ...]
    """The names of the calling container; none if the caller is outside the cluster."""
    callees: tuple[str, ...]
    """The names of the container that has the called address."""
    caller_end: tuple[bytes, int]
    callee_end: tuple[bytes, int]


class MachineOpened(_Report, frozen=True):
    """A client on the real machine has connected to a host's port (node/keeper/relay_tap.py)."""

    called: tuple[bytes, int]
    """The host's LAN address, and the port on the real machine."""


class PortClosed(_Report, frozen=True):
    """A port of the real machine has closed, so that its clients are refused unseen."""

    port: int


class Identified(_Report, frozen=True):
    """The node has learned more about a connection."""

    callees: tuple[str, ...]
    protocol: CallProtocol
    is_accepted: bool


class Carried(_Report, frozen=True):
    """A packet has passed that caused no other report."""

    has_data: bool
    is_reply: bool = False


class Read(_Report, frozen=True):
    """The reader of the protocol has found an event."""

    type_number: int
    values: tuple[Any, ...]

    @classmethod
    def of_event(cls, connection: int, at: float, event: CallEvent) -> Read:
        """Wrap an event, which has no tag of its own."""
        return cls(connection, at, _EVENT_TYPES.index(type(event)), event)

    @property
    def event(self) -> CallEvent:
        """The wrapped event."""
        event: CallEvent = _EVENT_TYPES[self.type_number](*self.values)
        return event


class Hit(_Report, frozen=True):
    """A fault has chosen a call."""

    call: int
    fault: str


class Withheld(_Report, frozen=True):
    """The callee has answered a call, but a fault may keep that from the caller."""

    reply: ReplyEnded


class Closed(_Report, frozen=True):
    """One end sends no more data."""

    is_by_caller: bool


class Unread(_Report, frozen=True):
    """What has come from the callee since ``at`` has found the caller's socket closed."""


class Forgotten(_Report, frozen=True):
    """No further report about the connection follows."""


class Missed(_Report, frozen=True):
    """The node has lost track of a connection."""


type Report = (
    Opened
    | MachineOpened
    | PortClosed
    | Identified
    | Carried
    | Read
    | Hit
    | Withheld
    | Closed
    | Unread
    | Forgotten
    | Missed
)
