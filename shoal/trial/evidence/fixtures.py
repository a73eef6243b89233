"""Tells the calls with which tests prepare or check data from those of an application inside the tests."""

from collections.abc import Collection, Sequence

from shoal.cluster.calls.entries import Call
from shoal.trial.evidence.runs import UserTestsResult


def find_fronts(runs: Sequence[UserTestsResult], callers: Collection[str]) -> set[str]:
    """Return the services that the tests use as an application: those that they call, and that call others.

    ``callers`` have called another service at any time. A broker that talks to its peers is no front.
    """

    def passing_on(run: UserTestsResult) -> set[str]:
        return {call.caller for call in run.calls if run.tree.parent_of(call)}

    of_web = {request.callee for run in runs for request in run.requests if request.traits.is_web}
    called = {request.callee for run in runs for request in run.requests}
    return (of_web & set(callers)) | called.intersection(*map(passing_on, runs))


def fixture_calls(run: UserTestsResult, fronts: Collection[str]) -> set[Call]:
    """Return the tests' direct calls to stores that are no part of the application.

    Only the body of a test that calls no front runs the application. Without a timeline, a run is one test.
    """
    timeline = run.timeline
    to_fronts = [request for request in run.requests if request.callee in fronts]
    end_to_end = {timeline.test_in_body_at(request.began) for request in to_fronts}

    def is_fixture(request: Call) -> bool:
        if not timeline.is_in_session(request.began):
            return bool(to_fronts or timeline.tests)
        test = timeline.test_in_body_at(request.began)
        return test is None or test in end_to_end

    return {request for request in run.requests if request.callee not in fronts and is_fixture(request)}
