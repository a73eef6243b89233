"""Recognizes whether and how a caller retries a call that has failed."""

import itertools
from typing import NamedTuple

from shoal.cluster.calls.entries import Call, has_size_like, is_work, link_of, verb_of
from shoal.node.calls.kinds import matches_kind
from shoal.trial.evidence.answers import declined_requests
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.tree import CallTree
from shoal.trial.evidence.usual import UsualCalls

STORM_ATTEMPTS = 10
STORM_PAUSE_S, RECONNECT_STORM_PAUSE_S = 0.1, 0.02
"""Drivers reset their back-off when a connection succeeds, so they get a lower limit than HTTP clients."""
STORM_FACTOR = 5
"""A caller that polls must become this many times faster."""


class Retry(NamedTuple):
    """A call without a usable reply, and the call that repeats it."""

    first: Call
    second: Call


class Attempts(NamedTuple):
    """How often a caller has made one call, and the upper quartile of its pauses."""

    made: int
    pause_s: float | None


def repetitions_of(call: Call, tree: CallTree, usual: UsualCalls) -> list[Call]:
    """Return the later calls that repeat a call for the same request.

    A retry can carry a new key, so equal bytes are not required. It is then a call that the request
    does not make without a fault. An unread call is repeated by a call of its size on another connection.
    """
    parent = tree.parent_of(call)
    site = usual.site_of(call, parent)
    if site is not None and not site.is_awaited:
        parent = None
    siblings = [
        other
        for other in tree.calls
        if is_work(other)
        and link_of(other) == link_of(call)
        and other.connection.caller_container == call.connection.caller_container
        and _is_alike(call, other, usual)
        and (parent is None or tree.parent_of(other) is parent)
    ]
    later = [other for other in siblings if other.began > call.began]
    if verbatim := [other for other in later if other.request_digest == call.request_digest]:
        return verbatim
    if not call.kind:
        return later
    surplus = len(siblings) - (site.per_request if site else 1)
    return later[: max(0, surplus)]


def _is_alike(call: Call, other: Call, usual: UsualCalls) -> bool:
    if not call.kind:
        return other.connection is not call.connection and has_size_like(other, [call.request_size])
    if usual.kind_of(other) == usual.kind_of(call) or (
        matches_kind(call.kind, other.kind) and matches_kind(other.kind, call.kind)
    ):
        return True
    # A key can be part of the path.
    is_same_verb = verb_of(other.kind) == verb_of(call.kind)
    return (
        is_same_verb
        and "/" in call.kind
        and other.kind.count("/") == call.kind.count("/")
        and usual.key_of(other) not in usual.seen
    )


def find_retry(hit: Call, tree: CallTree, usual: UsualCalls) -> Retry | None:
    """Return the retry of a call, or else of a request that has failed because of the call."""
    for call in (hit, *tree.ancestors_of(hit)):
        if call is not hit and call.outcome == "ok":
            break
        for repetition in repetitions_of(call, tree, usual):
            if repetition.outcome in ("ok", "refused"):
                return Retry(call, repetition)
    return None


def has_definite_answer(retry: Retry, run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether the tests were told that the retried write has succeeded, or that it was refused.

    An application that reports trouble has made no claim about the write.
    """
    requests = run.requests_around(retry.second)
    requests = [request for request in requests if request is not retry.first and request.kind]
    if not requests:
        return retry.second.outcome == "ok"
    if any(map(usual.is_in_trouble, requests)):
        return False
    unusual = [request for request in requests if not usual.is_usual_answer(request)]
    if not unusual:
        return True
    if retry.first.lifetime_s:
        return False  # the retry has met its own lock, which expires
    if any(verb_of(call.kind) in call.traits.idempotent_verbs for call in (retry.first, *unusual)):
        return False  # a repetition may get another answer (RFC 9110 section 9.2.2)
    return any(request.outcome == "refused" for request in unusual)  # 200 in place of 201 says "done already"


def is_part_of_giving_up(retry: Retry, run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether the second of two writes of one kind belongs to a request that has given up.

    It may be a rollback. And if the request was refused for its failed call, the tests had to fail anyway.
    """
    first, second = retry
    if not first.kind:
        return False
    hits = [call for call in run.calls if call.fault and is_work(call)]
    is_declined = not set(declined_requests(run, usual)).isdisjoint(run.requests_around(second))
    if hits:
        has_given_up = find_retry(hits[0], run.tree, usual) is None
    else:  # a server that is down leaves no call
        has_given_up = is_declined and first.outcome == "ok"
    if first.request_digest != second.request_digest:
        return is_declined or has_given_up
    restores_value = first.repeat in ("same", "keyed") and any(
        first.began < call.began < second.began and call.request_digest != first.request_digest
        for call in run.calls
        if usual.key_of(call) == usual.key_of(first) and call.key_digest == first.key_digest
    )
    return (is_declined and has_given_up) or (restores_value and (is_declined or has_given_up))


def count_attempts(hit: Call, tree: CallTree, usual: UsualCalls) -> Attempts:
    """Count the attempts at a call that a fault makes fail each time."""
    attempts = [hit, *repetitions_of(hit, tree, usual)]
    site, parent = usual.site_of(hit), tree.parent_of(hit)
    is_given_up = site is not None and site.is_awaited and parent is not None and parent.outcome != "ok"
    if not is_given_up and "/" not in hit.kind:  # further calls of this kind may be further work
        attempts = [call for call in attempts if call.request_digest == hit.request_digest]
    pauses = [later.began - (call.ended or call.began) for call, later in itertools.pairwise(attempts)]
    # The median would hide a back-off around a driver that makes one immediate retry.
    return Attempts(len(attempts), max(0.0, sorted(pauses)[3 * len(pauses) // 4]) if pauses else None)


def is_retry_storm(attempts: Attempts, site: CallSite, run_s: float) -> bool:
    """Return whether attempts are many and hardly spaced. ``run_s`` is the usual duration of the tests."""
    if attempts.pause_s is None or attempts.made <= STORM_ATTEMPTS:
        return False
    if site.is_awaited and attempts.made <= STORM_ATTEMPTS * site.per_request:
        return False
    if not site.is_awaited and STORM_FACTOR * attempts.pause_s >= run_s / site.per_request:
        return False
    return attempts.pause_s < (STORM_PAUSE_S if site.traits.is_web else RECONNECT_STORM_PAUSE_S)


def fails_without_retry(faulted: FaultedRun, site: CallSite, usual: UsualCalls) -> bool:
    """Return whether a broken call has made its request fail, and the caller has not tried it again."""
    request = site.request_behind(faulted.hit, faulted.run.tree)
    if request is None or request.outcome != "failed":
        return False
    return not repetitions_of(faulted.hit, faulted.run.tree, usual)


def retry_with_claim(faulted: FaultedRun, usual: UsualCalls) -> Retry | None:
    """Return the retry of a write, if the application has afterwards told the tests a definite result."""
    retry = find_retry(faulted.hit, faulted.run.tree, usual) if faulted.hit.may_write else None
    return retry if retry is not None and has_definite_answer(retry, faulted.run, usual) else None
