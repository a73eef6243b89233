"""Defines Trial, through which a procedure acts on a copy of the project, and fills its record."""

import asyncio
import math
from collections.abc import AsyncIterator, Awaitable, Collection, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field, replace
from typing import Any

from shoal.cluster.calls.entries import Call, Link, has_size_like, link_of
from shoal.scenario.schema import model
from shoal.trial.evidence.answers import declined_requests, last_attempts
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.jobs import Message, messages_of
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.selection import Selection
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.findings import TryFinding
from shoal.trial.judge.conclusions import Case
from shoal.trial.judge.ids import finding_id
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.records import ExperimentRecord, Observation, Period
from shoal.trial.result import TESTS
from shoal.trial.stage.copies import ProjectCopy, Shared
from shoal.trial.stage.fault_free import PAUSE_S
from shoal.trial.stage.stage import UNTIL_HEALED, Inconclusive, Stage

HANG_S = 6.0
"""A short fault ends if the tests take this much longer than they do without a fault."""
RUNS_MAX = 3
"""How often the tests run for a fault to meet its call. Behind a balancer, one run may not use the link."""
JOB_POLL_S = 0.02
"""Short, because the fault must come before the job is over."""
EARLIER_JOBS_S = 300.0
"""A record also has the calls of this time before it, because earlier jobs can be done again."""
UNTOUCHED = "the fault touched nothing: add a test that causes this call in each run"


class NotMade(Exception):
    """An experiment has not met its target, for the given reason. Without a reason, it was needless."""


class CopyReplaced(Inconclusive):
    """A control has needed a fresh start in the middle of an experiment, which must begin again."""


class NeedsAllTests(Exception):
    """Selected tests cannot show that a fault does no harm. The experiment has no fault left."""


@contextmanager
def confirming(seen: str) -> Iterator[None]:
    """Keep harm that has been seen from becoming a mere gap, if its control or second try misses the call."""
    try:
        yield
    except NotMade as reason:
        raise Inconclusive(f"{seen}, but {reason}") from None


@asynccontextmanager
async def in_background[Value](work: Awaitable[Value]) -> AsyncIterator[asyncio.Future[Value]]:
    """Run work during the `with` body, and then wait for its end, so that tests can clean up their data."""
    task = asyncio.ensure_future(work)
    try:
        yield task
        await task
    finally:
        task.cancel()
        await asyncio.wait([task])


@dataclass(slots=True)
class Trial:
    """One execution of an experiment, on a copy whose tests pass. Times are on the stage's clock."""

    copy: ProjectCopy
    record: ExperimentRecord
    selection: Selection | None = None
    """The tests that run in place of all. Then a procedure can raise NeedsAllTests."""
    began: float = 0.0
    healed: float = 0.0
    listening: float = 0.0
    """When the restarted targets accepted connections again."""
    restarted: set[str] = field(default_factory=set)
    """The services that the experiment has restarted besides its targets."""
    old_addresses: dict[str, list[str]] = field(default_factory=dict)
    faulted: FaultedRun | None = None
    """The latest run in which a fault has hit a single call."""
    is_waiting: bool = False
    """Whether the record is still incomplete, because a held reply waits."""
    has_unexamined_harm: bool = False
    """Whether the procedure has ended at the first sign of harm, which only the first copy can confirm."""
    avoided: Sequence[TryFinding] = ()
    """The accepted findings that the experiment tries not to set off, so that it shows what they hide."""
    steps: dict[str, model.AnyStep] = field(default_factory=dict)
    """The injected faults by id."""
    _runs_by_stage: dict[Stage, list[UserTestsResult]] = field(default_factory=dict)
    _periods: dict[Stage, Period] = field(default_factory=dict)
    _runs_before: int = 0
    _passes_before_failure: int | None = None

    @property
    def stage(self) -> Stage:
        """The running project."""
        return self.copy.stage

    @property
    def shared(self) -> Shared:
        """What the experiments on all copies share."""
        return self.copy.shared

    @property
    def baseline(self) -> FaultFreeBaseline:
        """The application's behaviour without a fault."""
        return self.shared.baseline

    @property
    def options(self) -> TryCommandOptions:
        """The options of the command."""
        return self.shared.options

    @property
    def usual(self) -> UsualCalls:
        """The calls without a fault."""
        return self.baseline.usual

    @property
    def experiment(self) -> Experiment:
        """The experiment that is made."""
        return self.record.experiment

    @property
    def case(self) -> Case:
        """The record so far, as the judge gets it. A procedure asks the judge which controls it needs."""
        known = {found.id: found for found in self.shared.recorder.result.findings}
        return Case(self.record, self.baseline, self.options, known)

    @property
    def site(self) -> CallSite:
        """The calls that the experiment aims at."""
        assert self.experiment.site is not None
        return self.experiment.site

    @property
    def runs_since_begin(self) -> list[UserTestsResult]:
        """The runs since the project was last known to work. Earlier runs can have another stage's times."""
        return self.record.runs[self._runs_before :]

    @property
    def current_period(self) -> Period | None:
        """The part of the record from the containers that are running now, as of its latest update."""
        return self._periods.get(self.stage)

    @property
    def has_failure_lasted(self) -> bool:
        """Whether the tests have failed in this trial, and have not passed on its copy since."""
        return self._passes_before_failure == self.copy.passes

    def note(self, observation: Observation) -> None:
        """Add an observation to the record."""
        self.record.observations.append(observation)

    def known(
        self, kind: str, service: str, callee: str = "", call: str = "", place: Sequence[str] = ()
    ) -> TryFinding | None:
        """Return the finding with this cause, if an earlier experiment has shown it."""
        return self.shared.recorder.known(finding_id(kind, service, callee, call, place))

    def is_reported(self, kind: str, link: Link) -> bool:
        """Return whether a link has a finding that the user has not accepted. Only that saves work."""
        known = self.known(kind, *link)
        return known is not None and not known.is_accepted

    def update_periods(self) -> None:
        """Put into the record all runs and calls that have followed the experiment's runs until now."""
        is_latest = self.copy.latest_record is self.record
        for stage, own in self._runs_by_stage.items():
            is_current, earlier = stage is self.stage, self._periods.get(stage)
            if earlier is not None and earlier.is_over and not is_current:
                continue
            runs = {run.began: run for run in (*stage.runs, *own) if run.began >= own[0].began}
            # The log can be late, so the calls of the runs are read again.
            runs = {began: stage.with_calls(runs[began]) for began in sorted(runs)}
            self._periods[stage] = Period(
                runs=list(runs.values()),
                own_runs=[runs[run.began] for run in own],
                calls=stage.calls.calls_between(own[0].began - EARLIER_JOBS_S),
                until=stage.now() if is_current else max(earlier.until if earlier else 0.0, own[-1].ended),
                is_over=is_latest and (not is_current or self.copy.condition == "spoiled"),
            )
        self.record.periods = list(self._periods.values())

    def start_over(self) -> None:
        """Forget the runs of an attempt that a control has cut off."""
        self.record.runs.clear()
        self._runs_by_stage, self._periods, self.old_addresses = {}, {}, {}

    def scope_of(self, site: CallSite) -> dict[str, Any]:
        """Return the keys of a fault step that select the calls of a site."""
        callees = self.copy.containers_of([site.link.callee])
        skip = self.selection.skip if self.selection else site.skip
        scope = {"request": site.kind or "*", "skip": skip, **UNTIL_HEALED}
        if site.link.caller == TESTS:
            return {"containers": callees, "outside": True, **scope}
        return {"containers": self.copy.containers_of([site.link.caller]), "to": callees, **scope}

    async def begin(self) -> None:
        """Make sure that the project works, before the experiment or before its control."""
        await self.copy.make_ready()
        self.copy.latest_record = self.record
        self._runs_before, self.faulted = len(self.record.runs), None
        self.began = self.healed = self.listening = self.stage.now()

    async def inject(self, step: model.AnyStep) -> str:
        """Begin a fault, and return its id."""
        began = self.stage.now()
        if isinstance(step, model.LifecycleStep) and not self.old_addresses:
            self.old_addresses = await self.stage.addresses()
        fault = await self.stage.execute_step(step)
        self.steps[fault] = step
        self.record.fault_names[fault] = str(type(step).__struct_config__.tag)
        self.healed = self.stage.now()
        self.record.own_s += self.healed - began
        return fault

    async def heal(self, *faults: str) -> None:
        """End faults."""
        began = self.stage.now()
        await self.stage.heal(*faults)
        self.healed = self.stage.now()
        self.record.own_s += self.healed - began

    async def restart(self, containers: Collection[str]) -> None:
        """Start containers anew, and record that this was Shoal's work."""
        self.record.restarts += await self.stage.restart(containers)
        self.restarted.update(map(self.copy.service_of, containers))

    async def moved_services(self) -> set[str]:
        """Return the services whose addresses have changed since the first kill or restart."""
        addresses = await self.stage.addresses() if self.old_addresses else {}
        return {
            self.copy.service_of(name)
            for name, old in self.old_addresses.items()
            if addresses.get(name) != old
        }

    async def run_tests(
        self, without: Sequence[str] = (), extra_s: float = 0.0, *, is_paused: bool = False
    ) -> UserTestsResult:
        """Run the tests once, and record the run. ``is_paused`` says that Shoal is going to pause them."""
        only = self.selection.tests if self.selection else ()
        run = replace(await self.copy.run_tests(without, extra_s, only), was_paused=is_paused)
        self.record.runs.append(run)
        self._runs_by_stage.setdefault(self.stage, []).append(run)
        if run.problem:
            self._passes_before_failure = self.copy.passes
        return run

    async def run_with_call_fault(self, step: model.AnyStep, limit_s: float = HANG_S) -> FaultedRun:
        """Run the tests under a fault of the site's calls, and end the fault."""
        for _ in range(RUNS_MAX):
            await self.copy.wait_for_turn()
            fault = "" if self.site.is_in_job else await self.inject(step)
            async with in_background(self.run_tests(extra_s=limit_s)) as testing:
                fault = fault or await self._inject_after_job_is_taken(step)
                await asyncio.wait([testing], timeout=self.baseline.took_s + limit_s)
                if self.site.is_late:
                    await self.stage.sleep(PAUSE_S)
                await self.heal(fault)
            run = self.stage.with_calls(testing.result(), self.healed if self.site.is_late else 0.0)
            hits = run.hits_of(fault)
            if self.selection and not (self.selection.tests or run.problem):
                self.selection = None  # all tests have passed, so earlier selections have left nothing
            if self.selection and not (hits and self._has_reported_error(self.selection, run, hits[0])):
                raise NeedsAllTests  # any test may notice what the application has made of the fault
            if hits and self._is_inner_site and not self._serves_usual_request(hits[0], run):
                raise NotMade("the tests make their calls in another order in each run")
            if hits and (self._is_at_site(hits[0]) or (run.problem and not self.site.is_in_job)):
                self.faulted = FaultedRun(run, fault, hits[0])
                return self.faulted
            if run.problem and not (self.site.is_in_job and await self._has_worker_caught_up()):
                break
        raise self.missed_call()

    async def _has_worker_caught_up(self) -> bool:
        """Return whether the tests pass again after a fault has missed its job, and has hit a poll.

        That happens if the worker was busy with the job of an earlier experiment.
        """
        await self.stage.sleep(self.options.settle_s)
        return not (await self.run_tests()).problem

    @property
    def _is_inner_site(self) -> bool:
        """Whether the site's calls are made for a request to an application inside the tests."""
        return bool(self.site.parent) and self.site.link.caller in self.baseline.testers

    def _serves_usual_request(self, hit: Call, run: UserTestsResult) -> bool:
        """Return False if a fault has hit a fixture or another request. They all share the site's link."""
        request = run.tree.parent_of(hit)
        if request is None:  # tests that end during a request do not report it
            return bool(run.problem) and all(other.began <= hit.began for other in run.requests)
        return self.usual.kind_of(request) == self.site.parent

    def _has_reported_error(self, selection: Selection, run: UserTestsResult, hit: Call) -> bool:
        """Return whether a fault has hit the site's call, and the selected tests have failed on an error."""
        errors = list(filter(self.usual.is_in_trouble, last_attempts(run, self.usual)))
        has_error = bool(errors)
        if self._is_inner_site:  # other requests may fail on what an earlier selection has left
            has_error = run.tree.parent_of(hit) in (*errors, *declined_requests(run, self.usual))
        return bool(run.problem) and has_error and selection.is_target(hit, self.site, run)

    async def _inject_after_job_is_taken(self, step: model.AnyStep) -> str:
        """Begin a fault late, because it would otherwise keep the worker from finding its job."""
        worker, began = self.site.link.caller, self.stage.now()

        def has_job() -> bool:
            return any(
                message.mark in self.baseline.marks[worker] for message in self.messages_of(worker, began)
            )

        await self.stage.wait_until(has_job, self.baseline.took_s + HANG_S, JOB_POLL_S)
        return await self.inject(step)

    def _is_at_site(self, hit: Call) -> bool:
        """Return False if the fault has hit a poll, or a heartbeat has shifted the count of unread calls."""
        if self.site.is_in_job:
            return not self.baseline.is_routine(hit)
        is_cut_short = self.experiment.method in (Method.LOSE_ONCE, Method.FIRST_RECONNECTION)
        return bool(self.site.kind) or is_cut_short or has_size_like(hit, [self.site.size])

    def missed_call(self) -> Exception:
        """Return the error for a fault that has met no call. Background work and caches vary by nature."""
        last = self.record.runs[-1]
        if self.site.is_awaited and (last.problem or self.site.link not in map(link_of, last.calls)):
            return Inconclusive(UNTOUCHED)
        if self.site.is_in_job and last.problem:
            return Inconclusive(UNTOUCHED)
        return NotMade("the call did not come again")

    def messages_of(self, service: str, since: float) -> list[Message]:
        """Return the messages of a service since a time. A reply can belong to a call of any age."""
        return messages_of(service, self.stage.calls.calls_between(-math.inf), since, math.inf)
