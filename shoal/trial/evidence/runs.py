"""Defines a run of the user's tests."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from shoal.cluster.calls.entries import Call, encloses
from shoal.trial.evidence.timeline import Timeline
from shoal.trial.evidence.tree import CallTree


class ExecPeriod(NamedTuple):
    """When the tests have run a command in a service. It has no end if they have not got its exit code."""

    service: str
    began: float
    ended: float


@dataclass(frozen=True, eq=False)
class UserTestsResult:
    """The result of running the user's test suite once. Times are seconds on the testbed's clock."""

    began: float
    ended: float
    problem: str = ""
    """Why the run has not passed, or "" if it has."""
    failed_tests: tuple[str, ...] = ()
    passed_tests: frozenset[str] | None = None
    """The tests that have passed, if the runner has written a JUnit file."""
    output: str = ""
    doubt: str = ""
    """The trouble of Shoal or of the machine that keeps the run from being evidence."""
    was_paused: bool = False
    """Whether Shoal has paused the tests, which by itself can make them fail."""
    was_turned_away: bool = False
    """Whether a failed run could not connect to a service that it calls, which leaves no call."""
    was_cut_off: bool = False
    """Whether the container in which a failed run takes place was down, or has ended meanwhile."""
    first_stop_at: float = math.inf
    """When the tests have first stopped a service themselves."""
    restarted_by_tests: frozenset[str] = frozenset()
    """The containers that they have stopped, unless a fault may have done so, too."""
    only: tuple[str, ...] = ()
    """The tests that the run was limited to; none for the whole command."""
    timeline: Timeline = field(default_factory=Timeline)
    execs: Sequence[ExecPeriod] = ()
    calls: Sequence[Call] = ()
    """All calls that began during the run, in order."""
    requests: Sequence[Call] = ()
    """The calls that the tests themselves have made."""

    @cached_property
    def tree(self) -> CallTree:
        """The calls, each related to the request for which it was made."""
        return CallTree(self.calls)

    def hits_of(self, fault: str) -> list[Call]:
        """Return the calls that the fault with this id has hit."""
        return [call for call in self.calls if call.fault == fault]

    def may_have_read(self, writes: Sequence[Call]) -> bool:
        """Return whether the last request is a read that can have seen one of these writes."""
        last = self.requests[-1]
        inner = [call for call in self.calls if self.tree.parent_of(call) is last]
        looked = max(call.ended or call.began for call in inner or [last])
        return not last.may_write and any(write.began <= looked for write in writes)

    def requests_around(self, call: Call) -> list[Call]:
        """Return the tests' requests that were open when another call began."""
        return [request for request in self.requests if request is not call and encloses(request, call)]


class FaultedRun(NamedTuple):
    """A run of the tests, the id of the fault that it had, and the first call that the fault has hit."""

    run: UserTestsResult
    fault: str
    hit: Call


def describe_failure(run: UserTestsResult) -> str:
    """Name what has failed in a run: "test_add failed", or else "the tests failed"."""
    if not run.failed_tests:
        return "the tests failed"
    more = f" and {len(run.failed_tests) - 1} more" if run.failed_tests[1:] else ""
    return f"{run.failed_tests[0]}{more} failed"
