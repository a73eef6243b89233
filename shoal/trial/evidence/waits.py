"""Measures how long a caller waits for a reply or a connection, and what it does with a late reply."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from shoal.cluster.calls.entries import Call, Connection, is_work, served_until
from shoal.trial.evidence.retries import repetitions_of
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.tree import CallTree
from shoal.trial.evidence.usual import UsualCalls

REACTION_S = 0.25
"""What a service does this soon after an event is taken as its reaction to the event."""
RESUME_S = 1.0
"""A caller that was waiting goes on within this time once it gets its reply."""
AT_ONCE_S = 0.05
"""A request that is answered this soon after an attempt to connect has not waited for the attempt."""


class WaitEnd(NamedTuple):
    """After how many seconds a caller has stopped waiting."""

    waited_s: float
    is_own_timeout: bool
    """False if the caller may only have followed its own caller, which had just given up."""


def end_of_wait(held: Call, site: CallSite, tree: CallTree, usual: UsualCalls) -> WaitEnd | None:
    """Return when the caller gave up on a held reply; None if nothing shows that it has.

    It gives up by closing the connection, by answering its own caller, or by repeating the call.
    """
    ancestors = tree.ancestors_of(held) if site.is_awaited else []
    signs = [held.ended]
    if ancestors:
        signs.append(ancestors[0].answered)
        next_request = _next_request_at(held.caller, held.began, tree)
        for repetition in repetitions_of(held, tree, usual):
            is_parallel = repetition.began < held.began + REACTION_S
            is_verbatim = bool(held.kind) and repetition.request_digest == held.request_digest
            if is_verbatim and not is_parallel and repetition.began < next_request:
                signs.append(repetition.began)
    ended = min((at for at in signs if at is not None), default=None)
    if ended is None:
        return None
    is_following = _follows_departure(ancestors[0] if ancestors else None, ended)
    return WaitEnd(max(0.0, ended - held.began), not (is_following or held.outcome == "broken"))


def _next_request_at(service: str, since: float, tree: CallTree) -> float:
    return next(
        (call.began for call in tree.calls if call.callee == service and call.began > since), math.inf
    )


def request_awaiting(attempt: Connection, tree: CallTree) -> Call | None:
    """Return the request that a container was serving when it began to connect, and went on serving."""
    for call in reversed(tree.calls):
        is_inbound = call.connection.callee_container == attempt.caller_container and is_work(call)
        if is_inbound and call.began <= attempt.opened < served_until(call) - AT_ONCE_S:
            return call
    return None


def end_of_connecting(
    attempt: Connection, tree: CallTree, connections: Sequence[Connection]
) -> WaitEnd | None:
    """Return when a caller gave up on a connection that gets no answer; None if nothing shows that it has.

    Closing such a socket sends no packet. The caller answers its own caller, or makes another attempt.
    """
    request = request_awaiting(attempt, tree)
    next_request = _next_request_at(attempt.caller, attempt.opened, tree)
    signs = [
        other.opened
        for other in connections
        if (other.caller_container, other.callee) == (attempt.caller_container, attempt.callee)
        if max(attempt.last_packet, attempt.opened + AT_ONCE_S) < other.opened < next_request
    ]
    if request is not None and request.answered is not None:
        signs.append(request.answered)
    if not signs:
        return None if attempt.closed is None else WaitEnd(attempt.closed - attempt.opened, False)
    return WaitEnd(min(signs) - attempt.opened, not _follows_departure(request, min(signs)))


def _follows_departure(request: Call | None, at: float) -> bool:
    """Return whether the caller of a request had only just given up on it at a time."""
    if request is None or request.outcome != "abandoned" or request.ended is None:
        return False
    return 0 <= at - request.ended <= REACTION_S


def was_still_waiting(held: Call, released: float, tree: CallTree) -> bool:
    """Return whether a caller that has shown no sign of giving up was really waiting until ``released``.

    In most protocols, an open call occupies its connection or stream. Other clients can give up without a
    trace, so they must react to the reply.
    """
    if held.traits.open_call_shows_waiting:
        return True
    parent = tree.parent_of(held)
    if parent is not None and parent.answered is not None:
        return parent.answered >= released
    if not held.traits.is_readable:
        return False
    later = [
        call.began for call in tree.calls if call.connection is held.connection and call.began > held.began
    ]
    reaction = min(later, default=held.connection.closed)
    return reaction is not None and released <= reaction <= released + RESUME_S


def call_answered_without_its_reply(run: UserTestsResult, late: Call, usual: UsualCalls) -> Call | None:
    """Return a call whose request succeeded at once, before the call's own reply, if the tests failed.

    The call must follow ``late`` on the same connection.
    """
    if not run.problem or any(map(usual.is_in_trouble, run.requests)):
        return None
    for call in run.calls:
        if call.connection is not late.connection or call is late:
            continue
        site, parent = usual.site_of(call), run.tree.parent_of(call)
        if site is None or not site.is_awaited or parent is None or parent.answered is None:
            continue
        is_without_reply = call.ended is None or call.ended > parent.answered
        if is_without_reply and parent.outcome == "ok" and parent.answered < call.began + REACTION_S:
            return call
    return None
