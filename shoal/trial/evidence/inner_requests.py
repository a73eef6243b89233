"""Turns the requests that an application inside the tests has served into entries of the log of calls.

No packet carries them, so a plugin in the tests reports them. With them, that application's calls have
their requests, and are judged like those of a service.
"""

import itertools
import zlib
from collections.abc import Sequence
from dataclasses import dataclass, replace

from shoal.cluster.calls.entries import Call, Connection, is_work
from shoal.node.calls.http_meaning import describe_request, outcome_of_status
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence.tree import CallTree

_SENDER = "(test client)"
"""Stands for the container that sends an inner request. No request is made for another request there."""


@dataclass(frozen=True)
class ServedRequest:
    """An HTTP request, and the answer that a process of the tests has given. Times are seconds."""

    process: int
    method: str
    target: str
    began: float
    ended: float
    status: int
    """0 if the client has left, or the process has ended, without an answer."""
    size: int
    digest: int

    def shifted(self, by_s: float) -> ServedRequest:
        """Return the request with the times of another clock."""
        return replace(self, began=self.began + by_s, ended=self.ended + by_s)


def is_inner_request(call: Call) -> bool:
    """Return whether a call is a request of the tests to an application inside them."""
    return call.connection.caller_container == _SENDER


def are_side_by_side(requests: Sequence[ServedRequest]) -> bool:
    """Return whether several processes serve at once, so that a call's time does not show its request."""
    periods: dict[int, tuple[float, float]] = {}
    for request in sorted(requests, key=lambda request: request.began):
        began, ended = periods.get(request.process, (request.began, request.ended))
        periods[request.process] = began, max(ended, request.ended)
    return any(later[0] < period[1] for period, later in itertools.pairwise(periods.values()))


def as_calls(requests: Sequence[ServedRequest], tester: str, container: str) -> list[Call]:
    """Return a call for each request. The tests' own calls come from ``container`` of ``tester``."""
    connection = Connection(
        caller=tester,
        callee=tester,
        caller_container=_SENDER,
        callee_container=container,
        protocol=CallProtocol.HTTP1,
        is_accepted=True,
    )
    return [_as_call(request, connection) for request in requests]


def _as_call(request: ServedRequest, connection: Connection) -> Call:
    method, target = (text.encode(errors="replace") for text in (request.method, request.target))
    described = describe_request(method, target, {})
    call = Call(connection=connection, kind=described.kind, began=request.began, ended=request.ended)
    call.is_write = described.is_write
    # The body is unknown, so no write must pass for the verbatim repetition of another.
    call.request_digest = hash(request.began) if call.is_write else zlib.crc32(target)
    if not request.status:
        call.outcome, call.answered = "abandoned", request.ended  # else it would be served for ever
        return call
    call.outcome, call.status = outcome_of_status(request.status)
    call.answered, call.reply_size, call.reply_digest = request.ended, request.size, request.digest
    return call


def have_caused_calls(requests: Sequence[Call], calls: Sequence[Call]) -> bool:
    """Return whether the tests have called a service for an inner request. A mock server calls nobody."""
    tree = CallTree(sorted([*requests, *calls], key=lambda call: call.began))
    parents = (tree.awaiting_parent_of(call) for call in calls if is_work(call))
    return any(parent is not None and is_inner_request(parent) for parent in parents)


def without_inner_calls(of_tests: list[Call]) -> list[Call]:
    """Return the tests' requests among their calls: those that were not made for an inner request."""
    if not any(map(is_inner_request, of_tests)):
        return of_tests
    tree = CallTree(of_tests)
    return [call for call in of_tests if tree.parent_of(call) is None]
