"""Reads from the answers to the tests' requests whether the application has admitted its trouble."""

from __future__ import annotations

from http import HTTPStatus

from shoal.trial.evidence.calls import SIZE_BYTES, Call
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.usual import UsualCalls

SLOWER_S = 0.5
"""Tests may object to a request only because it has taken this much longer than their longest usual one."""


def has_met_error(run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether a request of the tests has got an error or no answer, so that they had to fail."""
    if run.was_turned_away or not run.requests or any(map(usual.is_in_trouble, run.requests)):
        return True
    if any(request.answered is not None and request.answered > run.ended for request in run.requests):
        return True  # Shoal may have hidden from the service that the tests gave up
    if all(request.kind for request in run.requests):
        return False
    # Only its size shows whether an unread answer is an error. Wrong data can change the size, too,
    # so it counts only for the requests that a fault has hit.
    hits = [call for call in run.calls if call.fault]
    hit_requests = [request for hit in hits for request in run.requests_around(hit) if not request.kind]
    return not hits or not all(_has_usual_size(request, usual) for request in hit_requests)


def declined_requests(run: UserTestsResult, usual: UsualCalls) -> list[Call]:
    """Return the requests with an unusual status, such as 409, that claim no result.

    A read that is refused although all its calls have worked does claim a result: that the data is not there.
    """

    def claims_result(request: Call) -> bool:
        inner = [call for call in run.calls if call is not request and run.tree.root_of(call) is request]
        has_worked = bool(inner) and not any(call.fault or usual.is_in_trouble(call) for call in inner)
        return (
            has_worked and not request.is_write and request.status != str(HTTPStatus.TOO_MANY_REQUESTS.value)
        )

    unusual = (request for request in run.requests if not usual.is_usual_answer(request))
    return [request for request in unusual if not claims_result(request)]


def has_slow_request(run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether a request has taken much longer than any does without a fault."""

    def longest_s(one: UserTestsResult) -> float:
        return max(((request.ended or one.ended) - request.began for request in one.requests), default=0.0)

    return longest_s(run) > max(map(longest_s, usual.runs)) + SLOWER_S


def _has_usual_size(request: Call, usual: UsualCalls) -> bool:
    alike = (other for run in usual.runs for other in run.requests if other.callee == request.callee)
    return any(abs(other.reply_size - request.reply_size) <= SIZE_BYTES for other in alike)
