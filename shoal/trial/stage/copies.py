"""Defines a running copy of the project, and what the experiments on all copies share."""

import math
import time
from collections import deque
from collections.abc import Awaitable, Callable, Collection, Iterable
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Literal, Protocol

from shoal.cluster.calls.entries import Connection, Link
from shoal.docker.compose.project import DeployableComposeProject
from shoal.trial.evidence.background import Periods
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.judge.recorder import ResultRecorder
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment
from shoal.trial.plan.schedule import Schedule
from shoal.trial.records import ExperimentRecord
from shoal.trial.stage.fault_free import pause_after, wait_until_tests_pass
from shoal.trial.stage.fresh_data import is_recovery_proven, renew_used_data, run_without_blaming_used_data
from shoal.trial.stage.repeats import Repeats
from shoal.trial.stage.selections import Selections
from shoal.trial.stage.stage import POLL_S, ExperimentsStopped, Stage
from shoal.trial.stage.turns import Turns

StartProject = Callable[[], AbstractAsyncContextManager[Stage]]
"""Returns a context manager that starts a fresh copy of the project. It can raise ExperimentsStopped."""
SLOWDOWN, GRACE_S = 3, 40.0
"""The tests are stopped after SLOWDOWN times their normal duration, plus GRACE_S."""
PUBLISH_S = 0.5
"""The name and the published ports of a container work at most this long after its start."""
HISTORY_MAX = 12
"""How many earlier experiments a saved scenario repeats: a pool may leak one connection in each."""


class Hosting(Protocol):
    """Provides the clusters on which the copies of a project run."""

    def start_first_copy(self) -> AbstractAsyncContextManager[Stage]:
        """Start the project with new containers and empty volumes. Raises ExperimentsStopped."""

    def reason_for_one_copy(self) -> str:
        """Say what two copies would share; "" if nothing."""

    def core_count(self) -> int:
        """Return how many cores the copies can use."""

    def used_cpu_s(self) -> float:
        """Return how long those cores have worked, since an arbitrary moment."""

    async def prepare_further_copies(self) -> None:
        """Take the snapshot of the user's folders on which their views rest. Raises ExperimentsStopped."""

    async def has_room(self) -> bool:
        """Watch the machine for a moment, and return whether it has the cores and memory for another copy."""

    def further_cluster(self) -> AbstractAsyncContextManager[StartProject]:
        """Provide a cluster for one more copy. Raises ExperimentsStopped."""


@dataclass(slots=True, kw_only=True)
class Shared:
    """The baseline, the results so far, and what experiments have learned that saves later ones time."""

    options: TryCommandOptions
    baseline: FaultFreeBaseline
    recorder: ResultRecorder
    schedule: Schedule
    repeats: Repeats
    selections: Selections
    turns: Turns
    say: Callable[[str], None]
    cpu_s_per_run: float = 0.0
    """The processor time that the whole machine has used for each run of the tests without a fault."""
    late_jobs: set[str] = field(default_factory=set)
    """The containers that still ran in the baseline, but have turned out to finish by themselves."""
    daemons: set[str] = field(default_factory=set)
    """The containers that have ended with exit code 0 in an experiment, but keep running without a fault."""
    reuses_connection: dict[Link, bool] = field(default_factory=dict)
    """Whether a caller has kept its connection after a timeout."""
    reports_errors: set[CallSite] = field(default_factory=set)
    """The calls whose broken connection makes their request fail, without a retry."""
    unmeasurable: set[Link] = field(default_factory=set)
    """The links on which nothing shows when the caller gives up."""
    waited_out: set[Experiment] = field(default_factory=set)
    """The experiments in which a service of a further copy was still waiting after `--outage`."""
    passed_stop_controls: dict[Experiment, ExperimentRecord] = field(default_factory=dict)
    """The records of stops whose control has passed in a view. For a mere warning, the repeat omits it."""
    redelivery_s: dict[str, float] = field(default_factory=dict)
    """How long after its kill each worker has got its job again."""
    without_redelivery: set[str] = field(default_factory=set)
    """The workers for whose job Shoal has waited in vain."""
    periods: Periods = field(default_factory=dict)
    """The periodic calls that any copy has seen."""
    clean_runs: int = 0
    """How often in a row the tests were seen to pass after a fresh start, without a fault."""
    leftover_failures: set[frozenset[object]] | None = None
    """The signatures with which the tests fail on the data of an interrupted run."""
    damage_failures: dict[frozenset[object], str] = field(default_factory=dict)
    """The signatures with which they fail on damaged data, each with the service that has damaged it."""

    @property
    def jobs(self) -> set[str]:
        """The containers that need not keep running."""
        return self.baseline.jobs | self.late_jobs

    def leave_to_first_copy(self, experiment: Experiment) -> None:
        """Have an experiment repeated in the real folders, and forget what would let that attempt skip it."""
        self.without_redelivery.discard(experiment.caller)
        if site := experiment.site:
            self.unmeasurable.discard(site.link)
            self.reports_errors.discard(site)
            self.reuses_connection.pop(site.link, None)
        self.schedule.leave_to_first_copy(experiment)


@dataclass(slots=True, kw_only=True)
class ProjectCopy:
    """One running copy of the project. ``running`` holds the context of ``stage``."""

    number: int
    shared: Shared
    start: StartProject
    running: AsyncExitStack
    stage: Stage
    history: deque[Experiment] = field(default_factory=lambda: deque(maxlen=HISTORY_MAX))
    """The latest experiments since the last fresh start."""
    waits: list[Callable[[], Awaitable[None]]] = field(default_factory=list)
    """The ends of the experiments whose held replies wait beside later experiments."""
    idle_connections: list[Connection] | None = None
    """The connections that have outlasted a long quiet period without a packet."""
    exits_seen_until: float = 0.0
    """Earlier exits belong to the start of the project, or are in the record of an experiment."""
    held_up_s: float = 0.0
    """For how long in all its tests have waited for other copies."""
    latest_record: ExperimentRecord | None = None
    """The record of the experiment that has begun last. Earlier experiments may still hold a reply."""
    passes: int = 0
    """How often its tests have passed."""
    condition: Literal["works", "unknown", "spoiled"] = "works"
    """If it is unknown, a run of the tests decides. A spoiled copy needs a fresh start."""

    @property
    def project(self) -> DeployableComposeProject:
        """The project, as it is placed on the hosts of this copy."""
        return self.stage.project

    def containers_of(self, services: Iterable[str]) -> tuple[str, ...]:
        """Return the containers of services."""
        return tuple(name for service in services for name in self.project.containers_of(service))

    def service_of(self, container: str) -> str:
        """Return the service of a container; "" for Shoal's own containers."""
        placed = self.stage.run.docker.containers.get(container)
        return placed.service if placed else ""

    def start_time_s(self, services: Iterable[str]) -> float:
        """Return a generous time for services to start: twice what they needed at first."""
        return 2 * max(
            (self.shared.baseline.start_s.get(name, 0.0) for name in self.containers_of(services)),
            default=0.0,
        )

    async def wait_for_turn(self) -> None:
        """Wait until the tests may run. A fault that lasts as long as a test run must begin only then."""
        began = self.stage.now()
        if self.shared.baseline.run_on_used_data and is_recovery_proven(self.stage):
            await renew_used_data(self.stage)
        await self.shared.turns.begin_run(self.number)
        self.held_up_s += self.stage.now() - began

    def alone(self) -> AbstractAsyncContextManager[None]:
        """Return a context in which no other copy runs tests, so that their load explains no failure."""
        return self.shared.turns.alone(self.number)

    async def run_tests(
        self, without: Collection[str] = (), extra_s: float = 0.0, only: tuple[str, ...] = ()
    ) -> UserTestsResult:
        """Run the tests once, or ``only`` some. Tests that skip themselves have not passed."""
        await self.wait_for_turn()
        run_once = partial(self._run_and_check_tests, without, extra_s, only)
        run = await run_without_blaming_used_data(self.stage, self.shared.baseline, run_once)
        if run.problem:
            run = await self._with_absences(run, without)
        self.passes += not run.problem
        self.stage.runs.append(run)
        is_local = any(step.local for step in self.shared.baseline.tests.values())
        if run.problem and is_local and not self.stage.has_view:
            began = time.time() - (self.stage.now() - run.began)
            self.shared.recorder.named_files.read_after_failure(run.output, began)
        if self.stage.has_view and not (
            run.problem or only or self.shared.baseline.usual.is_as_thorough(run)
        ):
            await self.stage.sleep(POLL_S)  # the log can be late
            return self.stage.with_calls(run)
        return run

    async def _run_and_check_tests(
        self, without: Collection[str], extra_s: float, only: tuple[str, ...]
    ) -> UserTestsResult:
        stage, baseline, usual = self.stage, self.shared.baseline, self.shared.baseline.usual
        limit_s = GRACE_S + SLOWDOWN * baseline.took_s + extra_s
        await self.wait_for_turn()
        try:
            if baseline.has_plugins:
                run = await stage.run_with_plugins(baseline.tests, limit_s, without, only)
            else:
                run = await stage.run_tests(baseline.tests, limit_s, without)
        finally:
            self.shared.turns.end_run(self.number)
        if run.problem:
            return run
        if only:
            have_passed = {test.name for test in run.timeline.tests if test.has_passed}.issuperset(only)
            return run if have_passed else replace(run, problem="not all selected tests have passed")
        if skipped := usual.skipped_tests(run):
            return replace(run, problem="tests have skipped themselves", failed_tests=skipped)
        if run.passed_tests is None and usual.has_given_up_early(run):
            await stage.sleep(POLL_S)  # the log can be late
            run = stage.with_calls(run)
            if usual.has_given_up_early(run):
                return replace(run, problem="they ended without their usual requests, as skipped tests do")
        return run

    async def _with_absences(self, run: UserTestsResult, away: Collection[str]) -> UserTestsResult:
        """Note whether a failed run has lacked a service that the tests call, or one in which they run."""
        testers, stage = self.stage.testers, self.stage
        attempts = (flow for flow in stage.calls.connections() if flow.opened >= run.began)
        is_refused = any(flow.caller in testers and not (flow.is_accepted or flow.used) for flow in attempts)
        fronts = self.containers_of(
            link.callee for link in self.shared.baseline.links if link.caller in testers
        )
        printed = await stage.run.testbed.read_container_output(with_lines=False)
        starts = {
            program.container: program.running_since
            for program in printed.programs
            if program.running_since is not None
        }
        starts |= dict.fromkeys(run.restarted_by_tests, -math.inf)
        is_down = any(name in away or starts.get(name, math.inf) > run.began - PUBLISH_S for name in fronts)
        needed = (name for name in stage.containers_with_tests if not self._was_only_prepared(name, run))
        was_cut_off = any(starts.get(name, math.inf) > run.began for name in needed)
        return replace(run, was_turned_away=is_refused or is_down or was_cut_off, was_cut_off=was_cut_off)

    def _was_only_prepared(self, container: str, run: UserTestsResult) -> bool:
        """Return whether a run has made just those commands in a container that precede its requests."""
        service = self.service_of(container)
        commands = [command for command in run.execs if command.service == service]
        has_gone_on = bool(commands) and any(request.began > commands[-1].ended for request in run.requests)
        return has_gone_on and len(commands) == self.shared.baseline.preparing_execs.get(service)

    async def wait_until_listening(self, services: Collection[str], limit_s: float = 0.0) -> bool:
        """Wait until services accept connections on their usual ports; False if they do not in time."""
        stage = self.stage
        deadline = stage.now() + max(limit_s or self.shared.options.settle_s, self.start_time_s(services))
        ports = {link.callee: link.ports[0] for link in self.shared.baseline.links if link.ports}
        failures = 0
        for container in self.containers_of(service for service in services if service in ports):
            while True:
                addresses = (await stage.addresses()).get(container)
                if addresses and await stage.is_listening(addresses[0], ports[self.service_of(container)]):
                    break
                if stage.now() >= deadline or container in await stage.exit_codes():
                    return False
                failures += 1
                await stage.sleep(pause_after(failures) / 2)
        return True

    async def finish_waits(self) -> None:
        """Let every experiment that still holds a reply come to its end."""
        while self.waits:
            await self.waits.pop(0)()

    async def still_works(self) -> bool:
        """Return whether the copy can serve another experiment without a fresh start."""
        if self.condition == "unknown":
            self.condition = "spoiled" if (await self.run_tests()).problem else "works"
        return self.condition == "works"

    async def make_ready(self) -> None:
        """Replace a spoiled copy with new containers and empty volumes. Raises ExperimentsStopped."""
        if await self.still_works():
            if self.shared.baseline.run_on_used_data:
                await renew_used_data(self.stage)
            return
        await self.finish_waits()
        await self.running.aclose()
        self.history.clear()
        self.condition, self.idle_connections = "works", None
        self.stage = await self.running.enter_async_context(self.start())
        try:
            await self.wait_for_first_pass(self.shared.say)
        except ExperimentsStopped as error:
            reason = f"after a fresh start, {error}. Bind mounts and external volumes keep their data"
            raise ExperimentsStopped(reason, error.output, error.logs) from None

    async def wait_for_first_pass(self, say: Callable[[str], None]) -> None:
        """Repeat the tests on a new stage until they pass. Raises ExperimentsStopped."""
        run_tests = partial(self.run_tests, extra_s=self.shared.options.start_limit_s)
        run = await wait_until_tests_pass(self.stage, run_tests, self.shared.options, say)
        is_as_thorough = self.shared.baseline.usual.is_as_thorough
        # A first pass may differ, because it meets empty stores.
        if self.stage.has_view and not (is_as_thorough(run) or is_as_thorough(await run_tests())):
            raise ExperimentsStopped(
                "the tests do less in a private view of your folders than in the real ones"
            )
        self.exits_seen_until = self.stage.now()
