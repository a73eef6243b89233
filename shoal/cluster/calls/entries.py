"""Defines the entries of the log of calls. Times are seconds on the testbed's clock.

The log shows what the caller has seen, so it includes the effects of faults. An entry is updated in place.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from shoal.node.calls.events import ReplyEnded
from shoal.node.calls.protocols import traits_of
from shoal.node.calls.traits import ProtocolTraits
from shoal.node.model.call_protocols import CallProtocol, Repeat, ReplyClass

type CallOutcome = ReplyClass | Literal["pending", "abandoned", "broken"]
"""With "abandoned", the caller has closed the connection or cancelled the call before any reply. With
"broken", the callee or a fault has done so."""
ANSWERED = ("ok", "refused", "failed")
"""The outcomes of calls that have got a reply."""
SIZE_SHARE, SIZE_BYTES = 0.05, 4
"""Equal messages can differ this much in size, because they hold ids and times."""


class Link(NamedTuple):
    """A caller, and the service that it calls."""

    caller: str
    callee: str


@dataclass(slots=True, eq=False, kw_only=True)
class Connection:
    """A TCP connection, an attempt to open one, or a UDP flow."""

    caller: str
    """The calling service, or the name that stands for all callers outside the cluster."""
    callee: str
    """The called service; "" if no container has ever had the address."""
    caller_container: str = ""
    callee_container: str = ""
    address: bytes = b""
    """The called address, and ``port`` the called port."""
    port: int = 0
    caller_port: int = 0
    protocol: CallProtocol = CallProtocol.UNKNOWN
    opened: float = 0.0
    is_accepted: bool = False
    used: float | None = None
    """When it last carried data."""
    last_packet: float = 0.0
    """When it last carried any packet, such as a keepalive. This can be up to a second too early."""
    closed: float | None = None
    """When either end first sent a FIN or a reset, or the caller's container ended."""
    is_closed_by_callee: bool = False
    """Whether the callee was the first end to close."""
    is_from_machine: bool = False
    """Whether it is seen at the socket of a client on this machine. Then the callee is unknown."""
    has_calls: bool = False
    ready: float = 0.0
    """When the caller was last free to send: the end of its connect, or the callee's latest data."""
    unread_since: float | None = None
    """From when on the callee's packets have found the caller's socket closed."""
    is_forgotten: bool = False
    """Whether no further report about it can come."""
    has_lost_track: bool = False
    """Whether reports about it are missing, so that its open calls have no known outcome."""


@dataclass(slots=True, eq=False, kw_only=True)
class Call:
    """A request and its reply, or a message that the callee has pushed.

    On a connection that cannot be read, a call is the caller's data up to the callee's next data, and its
    kind is "". node/calls/events.py explains the fields that come from the protocol.
    """

    connection: Connection
    kind: str
    began: float
    connecting_s: float = 0.0
    """If the caller has connected for this call: for how long before ``began``, including its login."""
    prepares_next: bool = False
    """Whether it is such a login, and so a part of the next call's ``connecting_s``."""
    is_write: bool = False
    is_blocking: bool = False
    is_setup: bool = False
    is_push: bool = False
    is_effect_unknown: bool = False
    key_digest: int = 0
    lifetime_s: float = 0.0
    repeat: Repeat = ""
    retry_key: int = 0
    key_numbers: Sequence[int] = ()
    other_numbers: Sequence[int] | None = None
    outcome: CallOutcome = "pending"
    ended: float | None = None
    """When the outcome stopped being "pending"."""
    answered: float | None = None
    """When a reply began to reach the caller, even if the caller had abandoned the call by then."""
    status: str = ""
    request_size: int = 0
    request_digest: int = 0
    reply_size: int = 0
    reply_digest: int = 0
    reply: ReplyEnded | None = None
    """What the callee has answered, even if a fault has kept that from the caller."""
    fault: str = ""
    """The id of the fault step that has hit this call."""

    @property
    def caller(self) -> str:
        """The calling service."""
        return self.connection.caller

    @property
    def callee(self) -> str:
        """The called service."""
        return self.connection.callee

    @property
    def traits(self) -> ProtocolTraits:
        """What the call's protocol can do."""
        return traits_of(self.connection.protocol)

    @property
    def may_write(self) -> bool:
        """Whether the call is a write, or a request that cannot be read."""
        return self.is_write or not (self.kind or self.is_push)


def link_of(entry: Call | Connection) -> Link:
    """Return the link of a call or a connection."""
    return Link(entry.caller, entry.callee)


def is_work(call: Call) -> bool:
    """Return whether a call is a request of the application, and not a login, a ping or a pushed message."""
    return not (call.is_setup or call.is_push)


def is_troubled(call: Call) -> bool:
    """Return whether the callee has failed to serve a call, as opposed to serving or refusing it."""
    if call.is_blocking and call.outcome in ("pending", "abandoned"):
        return False
    return call.outcome not in ("ok", "refused")


def served_until(call: Call) -> float:
    """Return until when the callee has worked on a call. It can go on after the caller has given up."""
    end = call.answered if call.outcome == "abandoned" else call.ended
    return math.inf if end is None else end


def encloses(outer: Call, inner: Call) -> bool:
    """Return whether ``inner`` began while ``outer`` was being served."""
    return outer.began <= inner.began < served_until(outer)


def verb_of(kind: str) -> str:
    """Return the first word of a kind of call, such as POST."""
    return kind.partition(" ")[0]


def verb_and_table(call: Call) -> list[str]:
    """Return ["INSERT", "orders"] for "COMMIT of INSERT orders", and nothing if a kind names no table."""
    words = call.kind.split()
    return words[-2:] if call.traits.kinds_name_tables and len(words) > 1 else []


def is_same_statement(call: Call, other: Call) -> bool:
    """Return whether two calls do the same to the same table, be it in a transaction or not."""
    return bool(verb_and_table(call)) and verb_and_table(call) == verb_and_table(other)


def has_size_like(call: Call, sizes: Iterable[int]) -> bool:
    """Return whether a request has about one of these sizes, which is all that shows of an unread call."""
    return any(abs(call.request_size - size) <= SIZE_BYTES + SIZE_SHARE * size for size in sizes)
