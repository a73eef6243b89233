"""Finds the tests that cause the call of a site, and that call again in a run of only those tests."""

from collections.abc import Iterator
from dataclasses import dataclass

from shoal.cluster.calls.entries import Call, is_work, link_of
from shoal.node.calls.kinds import matches_kind
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.timeline import PhaseOfTest
from shoal.trial.evidence.usual import UsualCalls

TIME_SHARE_MAX, SAVED_S_MIN = 0.7, 1.0
"""A selection must take at most this share of the time of all tests, and save at least this time."""
NAMES_BYTES_MAX = 16_000
"""The names go into a variable of the environment."""


@dataclass(frozen=True)
class CallPlace:
    """Where in the tests a call is made. It is the same whichever other tests run."""

    phase: PhaseOfTest | None
    """None outside of all tests."""
    earlier_calls: int
    """How many calls of its kind that phase has made before."""


@dataclass(frozen=True)
class Selection:
    """Tests that pass by themselves, and how many calls of a site's kind they make before the site's call."""

    tests: tuple[str, ...]
    skip: int
    place: CallPlace

    def is_target(self, hit: Call, site: CallSite, run: UserTestsResult) -> bool:
        """Return False if a fault has hit another call, because the set-up has made more or fewer calls."""
        return _place_of(hit, site, run) == self.place


def is_worth_selecting(took_s: float, whole: UserTestsResult) -> bool:
    """Return whether some tests are enough quicker than all tests."""
    whole_s = whole.ended - whole.began
    return took_s <= min(TIME_SHARE_MAX * whole_s, whole_s - SAVED_S_MIN)


def expected_s(tests: tuple[str, ...], whole: UserTestsResult) -> float:
    """Return how long the command takes at least if it runs only some tests."""
    others = (test for test in whole.timeline.tests if test.name not in tests)
    return whole.ended - whole.began - sum(test.ended - test.began for test in others)


def candidates(site: CallSite, whole: UserTestsResult) -> Iterator[tuple[str, ...]]:
    """Yield the test that causes a site's call, and then that test with those before it in its file."""
    calls = _calls_like(site, whole)
    if site.skip >= len(calls):
        return
    test = whole.timeline.test_at(calls[site.skip].began)
    if test is None or not test.has_passed:
        return
    alone = (test.name,)
    with_earlier = tuple(
        other.name
        for other in whole.timeline.tests
        if other.file == test.file and other.began <= test.began and other.has_passed
    )
    if _is_usable(alone, whole):
        yield alone
    if with_earlier != alone and _is_usable(with_earlier, whole):
        yield with_earlier


def _is_usable(tests: tuple[str, ...], whole: UserTestsResult) -> bool:
    names_bytes = sum(len(name) for name in tests)
    return names_bytes <= NAMES_BYTES_MAX and is_worth_selecting(expected_s(tests, whole), whole)


def select_for(site: CallSite, usual: UsualCalls, run: UserTestsResult) -> Selection | None:
    """Find a site's call in a passed run of some tests; None if its test has made other calls than usual."""
    whole = usual.runs[-1]
    target = _calls_like(site, whole)[site.skip]
    phase = whole.timeline.phase_at(target.began)
    usual_calls, calls = _calls_in_phase(site, whole, phase), _calls_in_phase(site, run, phase)
    if _causes(calls, run, usual) != _causes(usual_calls, whole, usual):
        return None
    call = calls[usual_calls.index(target)]
    skip = _calls_like(site, run).index(call)
    return Selection(run.only, skip, _place_of(call, site, run))


def _causes(calls: list[Call], run: UserTestsResult, usual: UsualCalls) -> list[list[str]]:
    """Return for each call the kinds of the calls that have led to it."""
    return [[usual.kind_of(cause) for cause in run.tree.ancestors_of(call)] for call in calls]


def _place_of(call: Call, site: CallSite, run: UserTestsResult) -> CallPlace:
    phase = run.timeline.phase_at(call.began)
    earlier = [other for other in _calls_in_phase(site, run, phase) if other.began < call.began]
    return CallPlace(phase, len(earlier))


def _calls_in_phase(site: CallSite, run: UserTestsResult, phase: PhaseOfTest | None) -> list[Call]:
    return [call for call in _calls_like(site, run) if run.timeline.phase_at(call.began) == phase]


def _calls_like(site: CallSite, run: UserTestsResult) -> list[Call]:
    """Return the calls that the `skip` of a site counts."""
    on_link = (call for call in run.calls if is_work(call) and link_of(call) == site.link)
    return [call for call in on_link if matches_kind(site.kind or "*", call.kind)]
