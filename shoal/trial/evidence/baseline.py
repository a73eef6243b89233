"""Defines what is known about an application from its runs without a fault."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from shoal.cluster.calls.entries import Call, Link
from shoal.scenario.schema import model
from shoal.trial.evidence.background import find_fetches
from shoal.trial.evidence.expected_writes import WriteCounter
from shoal.trial.evidence.jobs import Mark, Message
from shoal.trial.evidence.preparation import count_preparing_execs
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.result import TESTS, CallGraphEdge

type Tests = Mapping[str, model.ExecStep]
"""The test commands by name. The user's own test command has the empty name."""


@dataclass(frozen=True, kw_only=True)
class FaultFreeBaseline:
    """The application's normal behaviour, measured by running the user's tests without any fault."""

    tests: Tests
    usual: UsualCalls
    took_s: float
    """The duration of the longest test run."""
    links: tuple[CallGraphEdge, ...]
    start_s: dict[str, float] = field(default_factory=dict)
    """For each container, the time from its start until the tests passed."""
    connects_after_s: dict[Link, float] = field(default_factory=dict)
    """For each link that a caller uses as it starts, the time from that start to the first call."""
    log_forms: set[str] = field(default_factory=set)
    jobs: set[str] = field(default_factory=set)
    """The containers that have ended."""
    unhealthy: set[str] = field(default_factory=set)
    """The containers that have a health check, and have not passed it."""
    marks: dict[str, Counter[Mark]] = field(default_factory=dict)
    """For each service that works in the background, the marks of its jobs in one run."""
    idle: dict[str, list[Message]] = field(default_factory=dict)
    """The messages of those services while no tests run."""
    workers: tuple[str, ...] = ()
    """The services that take jobs while the tests run, and serve at most reads such as a health check."""
    calls: Sequence[Call] = ()
    """The calls of the usual runs, and of the time between and after them."""
    sessions: set[Link] = field(default_factory=set)
    """The links whose open connections may have a state."""
    testers: tuple[str, ...] = (TESTS,)
    """The callers that stand for the tests."""
    has_plugins: bool = False
    """Whether the tests run with Shoal's plugins."""
    services_with_tests: frozenset[str] = frozenset()
    """What `Stage.services_with_tests` held after these runs."""
    unreached: frozenset[str] = frozenset()
    """The running services that get neither a request nor a job because of the tests."""
    run_on_used_data: UserTestsResult | None = None
    """How the tests fail without a fault, if they pass only on fresh data."""

    @cached_property
    def stores_of_tests(self) -> list[str]:
        """The services that an application inside the tests calls.

        Tests that reach every service, and speak only HTTP, are plain clients.
        """
        own = [
            site
            for site in self.usual.sites
            if site.link.caller in self.testers and site.link.callee not in self.usual.fronts
            if not site.is_fixture
        ]
        is_plain = all(site.traits.is_web and not site.parent for site in own)
        has_application = "" in self.tests and (self.unreached or not is_plain)
        return sorted({site.link.callee for site in own}) if has_application else []

    @cached_property
    def preparing_execs(self) -> dict[str, int]:
        """After how many commands the tests can do without each service in which they only prepare."""
        return count_preparing_execs(self.usual.runs[-1])

    @cached_property
    def is_application_inside_tests(self) -> bool:
        """Whether all of the application ends with the tests, because no service calls another."""
        return bool(self.stores_of_tests) and all(link.caller in self.testers for link in self.links)

    @cached_property
    def fetches(self) -> list[CallSite]:
        """The calls with which services take their jobs from a queue."""
        return [
            site
            for worker, marks in self.marks.items()
            for site in find_fetches(worker, marks, self.idle[worker], self.calls, self.usual)
        ]

    @cached_property
    def sites_only_for_jobs(self) -> list[CallSite]:
        """The calls of workers to the servers that neither a request nor an idle worker needs."""
        polled = {message.mark.callee for worker in self.workers for message in self.idle[worker]}
        polled |= {site.link.callee for site in self.fetches}
        shared = {
            site.link.callee
            for site in self.usual.sites
            if site.is_blocking or site.link.caller not in self.workers
        }
        return [
            site
            for site in self.usual.sites
            if site.link.caller in self.workers and site.link.callee not in polled | shared
        ]

    @cached_property
    def writes(self) -> WriteCounter:
        """The writes that the tests cause in requests and in jobs."""
        of_jobs = {site for worker in self.idle for site in self.writes_of_job(worker) if not site.parent}
        sites = [
            site
            for site in self.usual.sites
            if site.is_write and not site.is_blocking and site.link.caller not in self.testers
            if site in of_jobs or site.serves_write or (site.parent and not site.kind)
        ]
        return WriteCounter(self.usual, sites, self.calls, self.is_routine)

    def is_routine(self, call: Call) -> bool:
        """Return whether a service also makes a call of this kind and size while no tests run."""
        return Mark(call.callee, call.kind, False, call.request_size) in self._idle_marks

    def writes_of_job(self, worker: str) -> list[CallSite]:
        """Return the writes that a worker makes for a job, in their order."""
        routine = {(message.mark.callee, message.mark.kind) for message in self.idle[worker]}
        of_jobs = {(mark.callee, mark.kind) for mark in self.marks[worker] if not mark.is_received}
        return [
            site
            for site in self.usual.sites
            if site.link.caller == worker and site.is_write and not site.is_blocking
            if (site.link.callee, site.kind) not in routine - of_jobs
        ]

    def reads_of_job(self, worker: str) -> list[CallSite]:
        """Return the reads that a worker makes for a job, with a kind that it also uses to look for jobs."""
        routine = {(message.mark.callee, message.mark.kind) for message in self.idle[worker]}
        of_jobs = {(mark.callee, mark.kind) for mark in self.marks[worker] if not mark.is_received}
        return [
            replace(site, skip=0, is_in_job=True)
            for site in self.usual.sites
            if site.link.caller == worker and site.kind and not (site.is_write or site.is_blocking)
            if (site.link.callee, site.kind) in routine & of_jobs
        ]

    @cached_property
    def _idle_marks(self) -> set[Mark]:
        return {message.mark for messages in self.idle.values() for message in messages}
