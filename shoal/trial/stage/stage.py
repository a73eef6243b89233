"""Lets `shoal try` run the user's tests and inject faults in a running Compose project."""

import asyncio
import itertools
import random
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager, AsyncExitStack, asynccontextmanager
from dataclasses import replace
from typing import Any, NamedTuple, Protocol

from msgspec import structs

from shoal.cluster.calls.call_log import CallLog
from shoal.cluster.calls.entries import is_work
from shoal.docker.api.containers import Container
from shoal.docker.compose.names import CLIENT
from shoal.docker.compose.project import DeployableComposeProject
from shoal.judge.verdict import Finding, Verdict
from shoal.node.chaos.faults import FAULT_S_MAX
from shoal.node.model.ids import OUTSIDE_VALUE, OUTSIDE_VARIABLE
from shoal.runs.run import Run
from shoal.scenario.results.failed_tests import NAMES_MAX, failed_tests
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.targets import split_by_target
from shoal.scenario.schema.values import Seconds
from shoal.trial.evidence.baseline import Tests
from shoal.trial.evidence.inner_requests import (
    ServedRequest,
    as_calls,
    have_caused_calls,
    without_inner_calls,
)
from shoal.trial.evidence.runs import ExecPeriod, UserTestsResult
from shoal.trial.options import TryCommandOptions
from shoal.trial.records import OwnRestart
from shoal.trial.result import TESTS
from shoal.trial.stage.junit_files import JUnitFiles
from shoal.trial.stage.plugins.link import PluginLink
from shoal.trial.stage.runner_report import RunnerReport

UNTIL_HEALED: dict[str, Any] = {"at": Seconds(), "lasts": Seconds(FAULT_S_MAX)}
"""The times of a fault that begins now, and that only `heal` ends."""
LOG_DELAY_S = 0.08
"""The time that a call takes to appear in the log."""
POLL_S = 0.25
PASSES_MAX = 1000
RUNS_MAX = 200
_fault_numbers = itertools.count()
"""Counts for all stages, because one record can span several."""
LOG_IS_CUT = "there were too many calls to log them all: use fewer tests"


class TestsPlace(NamedTuple):
    """Where tests on this machine run: the command that takes them there, and the path of their `/`."""

    prefix: tuple[str, ...] = ()
    root: str = "/"


REAL_FOLDERS = TestsPlace()


class TestsEngine(Protocol):
    """The Docker engine through which tests on this machine reach the project."""

    @property
    def prefix(self) -> tuple[str, ...]:
        """The words before the tests' command that keep it from the user's own servers."""

    @property
    def containers_with_tests(self) -> set[str]:
        """The containers in which the tests have run a command."""

    async def serve_run[Value](self, run: Awaitable[Value]) -> Value:
        """Wait for one run of the tests, and then end the containers and commands that it has left."""

    async def finish_run(self, run: UserTestsResult) -> UserTestsResult:
        """Start the services that this latest run has left stopped, and return the run with its stops."""

    def making_all_stops(self) -> AbstractContextManager[Callable[[], bool]]:
        """Return a context in which the tests' stops of the whole project happen at once.

        Its value tells whether there has been one.
        """

    def execs_of_latest_run(self, origin: float) -> list[ExecPeriod]:
        """Return the tests' commands in services, in seconds since ``origin`` on the event loop's clock."""

    def holding_tests_after(self, counts: Mapping[str, int]) -> AbstractContextManager[Callable[[], bool]]:
        """Return a context in which the next run stops after so many commands in each service.

        Its value tells whether the tests have got there.
        """

    async def set_paused(self, *, is_paused: bool) -> None:
        """Stop or continue the tests that run in containers."""

    def set_faulted(self, *, has_fault: bool) -> None:
        """Note that the containers get a fault, or that they are new."""

    def fix_project(self) -> None:
        """From now on, refuse requests that would need another project."""


class ExperimentsStopped(Exception):
    """The experiments cannot continue. ``output`` is from the tests, and ``logs`` from the containers."""

    def __init__(self, reason: str, output: str = "", logs: str = "") -> None:
        super().__init__(reason)
        self.output, self.logs = output, logs


class Inconclusive(Exception):
    """An experiment has decided nothing, but it may do so from a fresh start."""


class Stage:
    """A running Compose project in which `shoal try` injects faults and runs the user's tests."""

    def __init__(
        self,
        run: Run,
        calls: CallLog,
        project: DeployableComposeProject,
        options: TryCommandOptions,
        place: TestsPlace = REAL_FOLDERS,
    ) -> None:
        self.run, self.calls, self.project, self._options = run, calls, project, options
        run.durability.declare_no_check()  # the loss of a host tests only the connections to it
        self.now = run.testbed.now
        self.passes = 0
        """How often the tests have passed."""
        self.passed_at: deque[float] = deque(maxlen=PASSES_MAX)
        """When the latest of those runs began."""
        self.runs: deque[UserTestsResult] = deque(maxlen=RUNS_MAX)
        """The latest runs of the tests since the baseline."""
        self.experiments: list[str] = []
        """The names of the experiments that have got their result here."""
        self.is_doubted = False
        """Whether an experiment has already been put down to trouble of Shoal or of the machine."""
        self.testers = (TESTS, *project.idle)
        """The callers that stand for the tests."""
        self.services_with_tests = {options.tester} - {""}
        """The services in whose containers the tests run, so that the tests end and pause with them."""
        self._numbers = itertools.count()
        self.junit: JUnitFiles | None = None
        self.plugins: PluginLink | None = None
        self._has_inner_application = False
        """Whether the tests were seen to call a service for a request that they serve themselves."""
        self.engine: TestsEngine | None = None
        self.renew: Callable[[], Awaitable[None]] | None = None
        """Replaces all containers and volumes of the project. It can raise ExperimentsStopped."""
        self.renewed_at: deque[float] = deque(maxlen=RUNS_MAX)
        self.has_used_data = False
        """Whether the tests have run since the volumes were empty."""
        self._place = place
        self.has_view = place != REAL_FOLDERS
        """Whether the tests run in a private view of the user's folders, where no failure is a verdict."""

    @property
    def containers_with_tests(self) -> tuple[str, ...]:
        """The containers in which the tests run. Of several replicas, `--in` takes the first."""
        if self.engine:
            return tuple(sorted(self.engine.containers_with_tests))
        replicas = map(self.project.containers_of, sorted(self.services_with_tests))
        return tuple(name for names in replicas for name in itertools.islice(names, 1))

    async def sleep(self, seconds: float) -> None:
        """Sleep for this many seconds on the testbed's clock."""
        await self.run.testbed.sleep_until(self.now() + seconds)

    async def wait_until(
        self, condition: Callable[[], object], limit_s: float, poll_s: float = POLL_S
    ) -> bool:
        """Wait until a condition is true, and return False if it is not after ``limit_s`` seconds."""
        deadline = self.now() + limit_s
        while not condition():
            if self.now() >= deadline:
                return False
            await self.sleep(poll_s)
        return True

    async def execute_step(self, step: model.AnyStep) -> str:
        """Execute a step on all its targets at once, and return its id. Raises Inconclusive if it fails."""
        if self.engine:
            self.engine.set_faulted(has_fault=True)
        step = structs.replace(step, id=f"try-{next(_fault_numbers)}")
        steps = split_by_target(step, self.run.testbed.node_names(), random.Random(0))
        numbered = {next(self._numbers): single for single in steps}
        for done in await self.run.execute_steps_simultaneously(numbered):
            if done.problem:
                raise Inconclusive(
                    f'Shoal could not do "{describe_step(numbered[done.number])}": {done.problem}'
                )
        return step.id

    async def heal(self, *faults: str) -> None:
        """End the faults with these ids."""
        await self.execute_step(model.HealStep(at=Seconds(), ids=faults))

    async def restart(self, containers: Collection[str]) -> list[OwnRestart]:
        """Kill those of the containers that run, and start them all."""
        down = await self.exit_codes()
        restarts = [OwnRestart(name, self.now(), was_down=name in down) for name in containers]
        if running := tuple(name for name in containers if name not in down):
            await self.heal(await self.execute_step(model.KillStep(containers=running, **UNTIL_HEALED)))
        for name in containers:
            if name in down:
                await self.execute_step(model.StartStep(at=Seconds(), container=name))
        return restarts

    @asynccontextmanager
    async def tests_paused(self, tests: model.ExecStep) -> AsyncIterator[None]:
        """Keep the running tests from doing anything during the `with` body."""
        async with AsyncExitStack() as paused:
            if tests.local:
                self.run.executor.commands.local_commands.set_paused(is_paused=True)
                paused.callback(self.run.executor.commands.local_commands.set_paused, is_paused=False)
            if self.engine:
                await self.engine.set_paused(is_paused=True)
                paused.push_async_callback(self.engine.set_paused, is_paused=False)
            elif containers := self.containers_with_tests:
                fault = await self.execute_step(model.PauseStep(containers=containers, **UNTIL_HEALED))
                paused.push_async_callback(self.heal, fault)
            yield

    def doubt_at(self, at: float, failure: Verdict | None = None) -> str:
        """Name the trouble of Shoal or of the machine that may explain a failure at a time; "" if none."""
        if failure is None or not failure.findings:
            failure = Verdict((Finding("step", "", at),))
        verdict = self.run.parties.attribute_blame(failure)
        if verdict.findings:
            return ""
        return verdict.discounted[0].cause or verdict.discounted[0].reason

    async def _prepare_tests(self, tests: model.ExecStep) -> None:
        if self.junit is None:
            guard = self.engine.prefix if self.engine else ()
            self.run.executor.commands.local_commands.prefix = *guard, *self._place.prefix
            if not tests.local and self._options.tester not in self.project.idle:
                self.run.executor.commands.variables[OUTSIDE_VARIABLE] = OUTSIDE_VALUE
            self.junit = JUnitFiles(self.run.docker, tests, self._options.test_report)
            try:
                await self.junit.start(self._place.root)
            except ValueError as error:
                raise ExperimentsStopped(str(error)) from None

    async def run_tests(self, tests: Tests, limit_s: float, without: Collection[str] = ()) -> UserTestsResult:
        """Run the user's test commands concurrently, each with a timeout of ``limit_s`` seconds.

        Commands that run in a container listed in ``without`` are skipped, unless that would skip all.
        """
        if "" in tests:
            await self._prepare_tests(tests[""])
        began, timeout = self.now(), Seconds(round(limit_s))
        steps = {name: step for name, step in tests.items() if step.container not in without} or tests
        running = asyncio.gather(
            *(
                self.run.execute_step(next(self._numbers), structs.replace(step, timeout=timeout))
                for step in steps.values()
            )
        )
        results = await (self.engine.serve_run(running) if self.engine else running)
        ended, self.has_used_data = self.now(), True
        if self.engine:
            self.services_with_tests |= {
                self.run.docker.containers[name].service for name in self.containers_with_tests
            }
        failed = {name: done for name, done in zip(steps, results, strict=True) if done.problem}
        output = "\n".join(done.said.rstrip() for done in failed.values() or results)
        problem = next((done.problem for done in failed.values()), "")
        names = tuple(failed_tests(output) if "" in failed else failed)
        report = await self._read_report(has_failed=bool(failed))
        if report is not None and report.failed:
            names, problem = report.failed[:NAMES_MAX], problem or "their JUnit file lists a failure"
        elif report is not None and not report.passed:
            problem = problem or "their JUnit file lists no test that has passed"
        if not problem:
            self.passes += 1
            self.passed_at.append(began)
        await self.sleep(LOG_DELAY_S)
        failure = sum((self.run.log.pop_step_failures(done.number) for done in failed.values()), Verdict())
        result = UserTestsResult(
            began,
            ended,
            problem=problem,
            failed_tests=names,
            passed_tests=None if report is None else frozenset(report.passed),
            output=output,
            execs=self.engine.execs_of_latest_run(self._origin()) if self.engine else (),
            doubt=self.doubt_at(ended, failure) if self.calls.is_complete_since(began) else LOG_IS_CUT,
        )
        result = self.with_calls(result)
        return await self.engine.finish_run(result) if self.engine else result

    async def run_with_plugins(
        self, tests: Tests, limit_s: float, without: Collection[str] = (), only: tuple[str, ...] = ()
    ) -> UserTestsResult:
        """Run all tests, or ``only`` some. Learn when each one runs, and which requests stay inside them."""
        if self.plugins is None or "" not in tests:
            return await self.run_tests(tests, limit_s, without)
        docker, variables = self.run.docker, self.run.executor.commands.variables
        await self.plugins.begin_run(docker, self.containers_with_tests, only)
        variables.update(added := await self.plugins.variables_of_command(docker, tests[""].container))
        try:
            run = await self.run_tests(tests, limit_s, without)
        finally:
            for name in added:
                del variables[name]
        report = await self.plugins.end_run(docker, self._origin(), has_passed=not (run.problem or only))
        self._log_inner_requests(report.requests, run)
        return self.with_calls(replace(run, only=only, timeline=report.timeline))

    def _origin(self) -> float:
        """Return the stage's time 0 on the event loop's clock, which is the machine's monotonic clock."""
        return asyncio.get_running_loop().time() - self.now()

    def _log_inner_requests(self, served: Sequence[ServedRequest], run: UserTestsResult) -> None:
        tester = next(iter(self.project.idle), TESTS)
        container = "" if tester == TESTS else next(iter(self.project.containers_of(tester)))
        requests = as_calls(served, tester, container)
        self._has_inner_application |= bool(requests) and have_caused_calls(requests, run.requests)
        if self._has_inner_application:
            for request in requests:
                self.calls.add_call(request)

    def with_calls(self, run: UserTestsResult, until: float = 0.0) -> UserTestsResult:
        """Return a run with the calls that the log has for it now, and with those ``until`` a later time."""
        calls = self.calls.calls_between(run.began, max(run.ended, until))
        of_tests = [call for call in calls if is_work(call) and call.caller in self.testers]
        return replace(run, calls=calls, requests=without_inner_calls(of_tests))

    async def _read_report(self, *, has_failed: bool) -> RunnerReport | None:
        try:
            return await self.junit.read_new() if self.junit else None
        except ValueError as error:
            if has_failed:  # a runner that was stopped leaves half a file
                return None
            raise ExperimentsStopped(str(error)) from None

    async def is_listening(self, address: str, port: int) -> bool:
        """Return whether a TCP port accepts connections."""
        command = "nc", "-w", "1", address, str(port), "-e", "true"
        return (await self.run.docker.execute(CLIENT, command, is_own=True)).code == 0

    async def inspect_containers(self) -> dict[str, Container]:
        """Return the `docker inspect` data of the Compose containers by name, skipping unreachable ones."""
        docker = self.run.docker
        names = [name for name, placed in docker.containers.items() if placed.service]
        answers = await asyncio.gather(*map(docker.try_inspect, names))
        return {name: shown for name, shown in zip(names, answers, strict=True) if shown}

    async def addresses(self) -> dict[str, list[str]]:
        """Return the IPv4 addresses of each container."""
        return {
            name: [port.address for port in shown.network_settings.networks.values() if port.address]
            for name, shown in (await self.inspect_containers()).items()
        }

    async def exit_codes(self, *, with_restarting: bool = False) -> dict[str, int]:
        """Return the exit code of each container that has ended, and that no restart policy will start.

        ``with_restarting`` adds those that wait for their restart.
        """
        ended = ("exited", "restarting") if with_restarting else ("exited",)
        states = {name: shown.state for name, shown in (await self.inspect_containers()).items()}
        return {name: state.exit_code for name, state in states.items() if state.status in ended}
