"""Reads from the answers to the tests' requests whether the application has admitted its trouble.

An error that the application admits is an expected result of a fault, and excuses the tests. It must be the
error that made them fail, though: one that they have retried successfully would hide wrong data.
"""

from collections import Counter
from collections.abc import Sequence

from shoal.cluster.calls.entries import SIZE_BYTES, Call, Link, link_of
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.usual import UsualCalls

SLOWER_S = 0.5
"""Tests may object to a request only because it has taken this much longer than their longest usual one."""
TRY_LATER = ("408", "423", "425", "429")
"""The HTTP statuses that refuse a request only for the moment."""
ABSENT = ("404", "410")
"""The HTTP statuses that claim that data is not there."""


def has_met_error(run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether a request of the tests has got an error or no answer, so that they had to fail.

    An error does not count if the tests have repeated the request, and have then got an answer.
    """
    return _has_plain_error(run, usual) or _may_have_unread_error(run, usual)


def has_unreadable_outcome(run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether only answers that Shoal cannot read would tell an error from wrong data."""
    return not _has_plain_error(run, usual) and _may_have_unread_error(run, usual)


def _has_plain_error(run: UserTestsResult, usual: UsualCalls) -> bool:
    requests = last_attempts(run, usual)
    if run.was_cut_off or not requests or any(map(usual.is_in_trouble, requests)):
        return True
    if run.was_turned_away and not _has_made_all_requests(requests, usual):
        return True
    # Shoal may have hidden from the service that the tests gave up.
    return any(request.answered is not None and request.answered > run.ended for request in requests)


def _may_have_unread_error(run: UserTestsResult, usual: UsualCalls) -> bool:
    if all(request.kind for request in last_attempts(run, usual)):
        return False
    # Only its size shows whether an unread answer is an error. Wrong data can change the size, too,
    # so it counts only for the requests that a fault has hit.
    hits = [call for call in run.calls if call.fault]
    hit_requests = [request for hit in hits for request in run.requests_around(hit) if not request.kind]
    return not hits or not all(_has_usual_size(request, usual) for request in hit_requests)


def last_attempts(run: UserTestsResult, usual: UsualCalls) -> list[Call]:
    """Return the requests of a run, without those that the tests have repeated after an unusual answer."""
    return [
        request
        for position, request in enumerate(run.requests)
        if usual.is_usual_answer(request) or not _is_repeated(position, run, usual)
    ]


def declined_requests(run: UserTestsResult, usual: UsualCalls) -> list[Call]:
    """Return the requests whose unusual status, such as 409, stands for trouble and not for a result."""
    # A fault of a whole service hits no single call, and can have touched any request.
    hit_requests = {run.tree.root_of(call) for call in run.calls if call.fault} or set(run.requests)
    unusual = (
        request
        for request in last_attempts(run, usual)
        if not usual.is_usual_answer(request)
        or (request in hit_requests and _is_newly_refused(request, run, usual))
    )
    return [request for request in unusual if _is_declined(request, run, usual)]


def _is_newly_refused(request: Call, run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether a request has got a refusal that is usual only for other requests of its kind."""
    if request.outcome != "refused":
        return False
    test = run.timeline.test_at(request.began)

    def requests_like_it(one: UserTestsResult) -> list[Call]:
        alike = [other for other in one.requests if usual.key_of(other) == usual.key_of(request)]
        tests = (one.timeline.test_at(other.began) for other in alike)
        pairs = zip(alike, tests, strict=True)
        return [other for other, its_test in pairs if not test or (its_test and its_test.name == test.name)]

    position = requests_like_it(run).index(request)
    at_position = [requests_like_it(one)[position : position + 1] for one in usual.runs]
    return all(found and found[0].status != request.status for found in at_position)


def has_slow_request(run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether a request has taken much longer than any does without a fault."""

    def longest_s(one: UserTestsResult) -> float:
        requests = last_attempts(one, usual)
        return max(((request.ended or one.ended) - request.began for request in requests), default=0.0)

    return longest_s(run) > max(map(longest_s, usual.runs)) + SLOWER_S


def _is_declined(request: Call, run: UserTestsResult, usual: UsualCalls) -> bool:
    if request.status in TRY_LATER or request.fault:
        return True
    inner = [call for call in run.calls if call is not request and run.tree.root_of(call) is request]
    if any(call.fault or usual.is_in_trouble(call) for call in inner):
        return request.is_write or request.status not in ABSENT
    follows_hit = any(call.fault and call.began < request.began for call in run.calls)
    if request.is_write:  # it may have met a lock that expires, or what an earlier run has left
        return not follows_hit or any(call.lifetime_s for call in inner)
    # A server that is down leaves no call. A fault of single calls does, so it has not touched this request.
    needs_calls = any(
        site.is_awaited and (site.link.caller, site.parent) == (request.callee, usual.kind_of(request))
        for site in usual.sites
    )
    return needs_calls and not (inner or follows_hit)


def _is_repeated(position: int, run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether a later request is another attempt at a request, and not that of another test."""
    request = run.requests[position]
    key, later = usual.key_of(request), run.requests[position + 1 :]
    if not (request.kind and any(usual.key_of(other) == key for other in later)):
        return False
    alike = [other for other in run.requests if usual.key_of(other) == key]
    usually = [[other for other in one.requests if usual.key_of(other) == key] for one in usual.runs]
    if any(_identity(other) == _identity(request) for other in later):
        equal = [other for other in alike if _identity(other) == _identity(request)]
        return _has_surplus(equal, request, max(map(_count_equal, usually)), usual)
    # The repetition of a write can carry a new key.
    return request.is_write and _has_surplus(alike, request, max(map(len, usually)), usual)


def _has_surplus(attempts: Sequence[Call], request: Call, usual_count: int, usual: UsualCalls) -> bool:
    """Return whether as many attempts as usual have been answered, even without a request."""
    return sum(other is not request and not usual.is_in_trouble(other) for other in attempts) >= usual_count


def _count_equal(requests: Sequence[Call]) -> int:
    """Return how often tests make the very same request. Polls before the final status count as none."""
    statuses = {_identity(request): request.status for request in requests}
    final = (request for request in requests if request.status == statuses[_identity(request)])
    return max(Counter(map(_identity, final)).values(), default=1)


def _identity(request: Call) -> tuple[Link, str, int]:
    return link_of(request), request.kind, request.request_digest


def _has_made_all_requests(requests: Sequence[Call], usual: UsualCalls) -> bool:
    """Return whether tests that could not connect must have tried again, because no request is missing."""

    def count(calls: Sequence[Call]) -> Counter[tuple[str, Link, str]]:
        distinct = {_identity(call): call for call in calls}.values()
        return Counter(
            [("all", *usual.key_of(call)) for call in calls]
            + [("distinct", *usual.key_of(call)) for call in distinct]
        )

    made = count(requests)
    return all(call.kind for call in requests) and any(made >= count(run.requests) for run in usual.runs)


def _has_usual_size(request: Call, usual: UsualCalls) -> bool:
    alike = (other for run in usual.runs for other in run.requests if other.callee == request.callee)
    return any(abs(other.reply_size - request.reply_size) <= SIZE_BYTES for other in alike)
