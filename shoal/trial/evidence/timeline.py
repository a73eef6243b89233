"""Defines when each test of a run has run, as far as the test runner has told."""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal, NamedTuple


@dataclass(frozen=True)
class TimedTest:
    """A test. Its fixtures are set up before its body, and torn down after it."""

    name: str
    began: float
    body_began: float
    body_ended: float
    ended: float
    has_passed: bool

    @property
    def file(self) -> str:
        """The file that has the test."""
        return self.name.partition("::")[0]

    def shifted(self, by_s: float) -> TimedTest:
        """Return the test with the times of another clock."""
        times = "began", "body_began", "body_ended", "ended"
        return replace(self, **{name: getattr(self, name) + by_s for name in times})


class PhaseOfTest(NamedTuple):
    """One of the three parts of a test."""

    test: str
    part: Literal["set-up", "body", "tear-down"]


class RunnerSession(NamedTuple):
    """One run of the test runner."""

    began: float
    ended: float


@dataclass(frozen=True)
class Timeline:
    """The tests of one run, one after the other. It is empty if the runner has told nothing."""

    tests: Sequence[TimedTest] = ()
    sessions: Sequence[RunnerSession] = ()
    """A command can have several."""

    def is_in_session(self, at: float) -> bool:
        """Return whether the test runner was at work at a time."""
        return any(began <= at <= ended for began, ended in self.sessions)

    def test_at(self, at: float) -> TimedTest | None:
        """Return the test that was running at a time, with its fixtures."""
        position = bisect_right(self.tests, at, key=lambda test: test.began)
        return self.tests[position - 1] if position and at <= self.tests[position - 1].ended else None

    def phase_at(self, at: float) -> PhaseOfTest | None:
        """Return the test that was running at a time, and the part of it."""
        test = self.test_at(at)
        if test is None:
            return None
        if at < test.body_began:
            return PhaseOfTest(test.name, "set-up")
        if at > test.body_ended:
            return PhaseOfTest(test.name, "tear-down")
        return PhaseOfTest(test.name, "body")

    def test_in_body_at(self, at: float) -> TimedTest | None:
        """Return the test whose body was running at a time."""
        test = self.test_at(at)
        return test if test and test.body_began <= at <= test.body_ended else None
