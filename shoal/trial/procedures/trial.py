"""Defines Trial, through which a procedure acts on a copy of the project, and fills its record."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncIterator, Awaitable, Collection, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field, replace
from typing import Any, TypeVar

from shoal.scenario.schema import model
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.calls import Call, has_size_like, link_of
from shoal.trial.evidence.jobs import Message, messages_of
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.findings import TryFinding
from shoal.trial.judge.conclusions import Case
from shoal.trial.judge.kinds import finding_id
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.records import ExperimentRecord, Observation
from shoal.trial.result import TESTS
from shoal.trial.stage.copies import ProjectCopy, Shared
from shoal.trial.stage.stage import UNTIL_HEALED, Inconclusive, Stage

HANG_S = 6.0
"""A short fault ends if the tests take this much longer than they do without a fault."""
RUNS_MAX = 3
"""How often the tests run for a fault to meet its call. Behind a balancer, one run may not use the link."""
UNTOUCHED = "the fault touched nothing: add a test that causes this call in each run"
Value = TypeVar("Value")


class NotMade(Exception):
    """An experiment has not met its target, for the given reason. Without a reason, it was needless."""


@contextmanager
def confirming(seen: str) -> Iterator[None]:
    """Keep harm that has been seen from becoming a mere gap, if its control or second try misses the call."""
    try:
        yield
    except NotMade as reason:
        raise Inconclusive(f"{seen}, but {reason}") from None


@asynccontextmanager
async def in_background(work: Awaitable[Value]) -> AsyncIterator[asyncio.Future[Value]]:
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
        return Case(self.record, self.baseline, self.options, tuple(self.shared.recorder.reproductions))

    @property
    def site(self) -> CallSite:
        """The calls that the experiment aims at."""
        return self.case.site

    @property
    def runs_since_begin(self) -> list[UserTestsResult]:
        """The runs since the project was last known to work. Earlier runs can have another stage's times."""
        return self.record.runs[self._runs_before :]

    @property
    def has_failure_lasted(self) -> bool:
        """Whether the tests have failed in this trial, and have not passed on its copy since."""
        return self._passes_before_failure == self.copy.passes

    def note(self, observation: Observation) -> None:
        """Add an observation to the record."""
        self.record.observations.append(observation)

    def known(self, kind: str, service: str, callee: str = "", call: str = "") -> TryFinding | None:
        """Return the finding with this cause, if an earlier experiment has shown it."""
        return self.shared.recorder.known(finding_id(kind, service, callee, call))

    def scope_of(self, site: CallSite) -> dict[str, Any]:
        """Return the keys of a fault step that select the calls of a site."""
        callees = self.copy.containers_of([site.link.callee])
        scope = {"request": site.kind or "*", "skip": site.skip, **UNTIL_HEALED}
        if site.link.caller == TESTS:
            return {"containers": callees, "outside": True, **scope}
        return {"containers": self.copy.containers_of([site.link.caller]), "to": callees, **scope}

    async def begin(self) -> None:
        """Make sure that the project works, before the experiment or before its control."""
        await self.copy.make_ready()
        self._runs_before, self.faulted = len(self.record.runs), None
        self.began = self.healed = self.listening = self.stage.now()

    async def inject(self, step: model.AnyStep) -> str:
        """Begin a fault, and return its id."""
        began = self.stage.now()
        if isinstance(step, model.LifecycleStep) and not self.old_addresses:
            self.old_addresses = await self.stage.addresses()
        fault = await self.stage.execute_step(step)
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

    async def run_tests(
        self, without: Sequence[str] = (), extra_s: float = 0.0, *, is_paused: bool = False
    ) -> UserTestsResult:
        """Run the tests once, and record the run. ``is_paused`` says that Shoal is going to pause them."""
        run = replace(await self.copy.run_tests(without, extra_s), was_paused=is_paused)
        self.record.runs.append(run)
        if run.problem:
            self._passes_before_failure = self.copy.passes
        return run

    async def run_with_call_fault(self, step: model.AnyStep, limit_s: float = HANG_S) -> FaultedRun:
        """Run the tests under a fault of the site's calls, and end the fault."""
        for _ in range(RUNS_MAX):
            await self.copy.wait_for_turn()
            fault = await self.inject(step)
            async with in_background(self.run_tests(extra_s=limit_s)) as testing:
                await asyncio.wait([testing], timeout=self.baseline.took_s + limit_s)
                await self.heal(fault)
            run = self.stage.with_calls(testing.result())
            hits = run.hits_of(fault)
            if hits and (run.problem or self._is_at_site(hits[0])):
                self.faulted = FaultedRun(run, fault, hits[0])
                return self.faulted
            if run.problem:
                break
        raise self.missed_call()

    def _is_at_site(self, hit: Call) -> bool:
        """Return False if a heartbeat or a login has shifted the count of calls that cannot be read."""
        is_cut_short = self.experiment.method is Method.LOSE_ONCE
        return bool(self.site.kind) or is_cut_short or has_size_like(hit, [self.site.size])

    def missed_call(self) -> Exception:
        """Return the error for a fault that has met no call. Background work and caches vary by nature."""
        last = self.record.runs[-1]
        if self.site.is_awaited and (last.problem or self.site.link not in map(link_of, last.calls)):
            return Inconclusive(UNTOUCHED)
        return NotMade("the call did not come again")

    def messages_of(self, service: str, since: float) -> list[Message]:
        """Return the messages of a service since a time. A reply can belong to a call of any age."""
        return messages_of(service, self.stage.calls.calls_between(-math.inf), since, math.inf)
