"""Decides from the log of calls how long a client has waited, and whether it has seen a failure.

No timeout of Shoal's own makes a failure. A call counts when its client has its answer or has given up.
"""

from typing import Literal, NamedTuple

from shoal.cluster.calls.call_log import HALF_CLOSE_S, PROMPT_S
from shoal.cluster.calls.entries import ANSWERED, Call, Connection
from shoal.node.model.call_protocols import CallProtocol

REPORTED_S = 0.25
"""Within this time, the reports have arrived that can change an outcome, as of a reply that nobody reads."""
FIRST_RETRY_S = 3.5
"""A client that still tries to connect sends a SYN within this time, plus twice the time of its tries so far.

TCP doubles its pauses, beginning with a second. A report can be a second early, and the rest is a margin.
"""
UNTIMED = (CallProtocol.TLS, CallProtocol.UDP)
"""Their packets do not show where a call begins and ends."""
_HTTP = (CallProtocol.HTTP1, CallProtocol.HTTP2)


class ClientOutcome(NamedTuple):
    """A call as its client has seen it."""

    began: float
    """When the client wanted to send. If it has connected for this call, the start of its connect."""
    ended: float | None
    """None if a container has given up connecting, which sends no packet."""
    is_failure: bool
    what: str
    said: str


type ClientView = ClientOutcome | Literal["waiting", "no call"]


def view_of_call(call: Call, now: float) -> ClientView:
    """Return what the client of a call has seen by now."""
    connection = call.connection
    if call.is_push or call.is_blocking or call.prepares_next or connection.protocol in UNTIMED:
        return "no call"
    if call.ended is None or now < call.ended + REPORTED_S or _may_still_listen(call):
        return "no call" if connection.has_lost_track and call.outcome not in ANSWERED else "waiting"
    if call.outcome in ANSWERED and call.reply is not None and call.ended == call.began:
        return "no call"  # it asks for no reply
    if not call.kind and call.answered is None and connection.is_accepted:
        return "no call"  # data that cannot be read may need no reply
    began, what = call.began - call.connecting_s, call.kind or "data"
    if connection.unread_since is not None and call.ended >= connection.unread_since:
        left = min(call.ended, connection.closed or call.ended)
        return ClientOutcome(began, max(left, call.began), True, what, "the client gave up")
    if call.outcome in ANSWERED and call.reply is not None:
        is_http_error = call.outcome == "refused" and connection.protocol in _HTTP
        return ClientOutcome(began, call.ended, call.outcome == "failed" or is_http_error, what, call.status)
    if connection.has_lost_track:
        return "no call"
    said = "the client gave up" if call.outcome != "broken" else "the connection broke"
    return ClientOutcome(began, call.ended, True, what, said if connection.is_accepted else "no connection")


def _may_still_listen(call: Call) -> bool:
    """Whether the caller may only have closed its own direction, as `nc -N` does after its request."""
    connection = call.connection
    if call.outcome != "abandoned" or connection.is_forgotten or connection.unread_since is not None:
        return False
    return connection.closed is not None and connection.closed - call.began < HALF_CLOSE_S


def view_of_connect(connection: Connection, now: float) -> ClientView:
    """Return the failure of a connection that has ended before any call. Else its calls tell the outcome."""
    if connection.protocol is CallProtocol.UDP or connection.has_lost_track:
        return "no call"
    if connection.has_calls and (connection.protocol not in UNTIMED or connection.is_accepted):
        return "no call"
    failure = ClientOutcome(
        connection.opened, connection.closed, True, f"connect to port {connection.port}", "no connection"
    )
    if connection.closed is None:
        if connection.is_accepted:
            return "waiting" if now < connection.ready + PROMPT_S + REPORTED_S else "no call"
        tried_s = connection.last_packet - connection.opened
        has_given_up = now > connection.opened + 2 * tried_s + FIRST_RETRY_S
        return failure if has_given_up and not connection.is_from_machine else "waiting"
    if now < connection.closed + REPORTED_S:
        return "waiting"
    if connection.is_closed_by_callee:
        is_at_once = connection.closed <= connection.ready + PROMPT_S and connection.used is None
        return failure if is_at_once or not connection.is_accepted else "no call"
    if connection.is_from_machine and connection.closed < connection.opened + HALF_CLOSE_S:
        return "no call"  # a check of the port, as by `nc -z`, which succeeds at once
    if connection.unread_since is not None and connection.used is None:
        return failure._replace(ended=None)  # the answer to its SYN has come too late
    return "no call" if connection.is_accepted else failure
