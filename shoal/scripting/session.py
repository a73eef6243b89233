"""Executes a Python script's calls to Swarm and Container as scenario steps, blocking until each is done."""

import asyncio
import itertools
import random
import sys
import warnings
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from typing import Any

from shoal.docker import api
from shoal.docker.api import recognition
from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose.replicas import replicas_of
from shoal.docker.deployment.commands import NO_RESULT
from shoal.engines.python_warning import ScriptWarner
from shoal.engines.simulator.kernel.runtime import require_jail_support
from shoal.judge.verdict import Undecided, Verdict
from shoal.node.errors import NodeError
from shoal.node.model.gaps import Gap
from shoal.node.runtime import catalogue
from shoal.runs.background import is_background_step
from shoal.runs.run import Run
from shoal.scenario.files.paths import with_absolute_folders
from shoal.scenario.results.result import StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.declared import all_programs, is_python
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.distance import longest_round_trip_s
from shoal.scenario.schema.model import AnyStep
from shoal.scenario.schema.replicas import expand_replicas_in_step
from shoal.scenario.schema.roles import roles_of, step_role_problems
from shoal.scenario.schema.site_members import site_names, steps_for_hosts, takes_sites
from shoal.scenario.schema.targets import are_simultaneous, has_several_targets, split_by_target
from shoal.scenario.validation.faults import step_problems
from shoal.scenario.validation.needs import EngineFeature, simulator_problems, unmet_engine_requirements
from shoal.scenario.validation.problems import expectation_problems, nodes_named_in_step
from shoal.scripting.arguments import build_step
from shoal.scripting.logs import LogLine, ScriptLogReader, log_lines
from shoal.system.machine import timeouts
from shoal.testbed.failure_facts import NO_FACTS, FailureFacts
from shoal.testbed.interface import Testbed, Unsupported
from shoal.testbed.response import Response
from shoal.testbed.transcript import ContainerOutput

__tracebackhide__ = True
"""pytest shows the line of the test that failed, not the lines of this module."""
POLL_S = 0.1
"""The polling interval while a script waits for a condition."""
SPREAD_S, SPREAD_POLL_S = 1.0, 0.005
"""Timeout and polling interval while waiting for the other hosts to learn of a new network."""
PROPAGATION_S = 0.25
"""After this time, hosts without faults know where a new container is (simulator/latencies.py)."""
MOMENT_S = 1e-9
"""A time offset that is smaller than the resolution of log timestamps."""
ACTIONS_MAX = 1000
"""How many of a script's latest actions are kept for a failure report."""


class Refused(Exception):
    """A host refused a request, or a step could not be done. The text says why."""


class ScriptSession:
    """Connects a script's blocking calls to the asynchronous run that executes them as scenario steps.

    ``actions`` is a log of the script's most recent actions, for failure reports.
    """

    def __init__(self, scenario: model.Scenario, testbed: Testbed, seed: int, runner: asyncio.Runner) -> None:
        self.testbed = testbed
        self.run = Run(scenario, testbed, seed, lambda _, text: self.note(text, is_step=True))
        self.docker = self.run.docker
        self.actions: deque[LogLine] = deque(maxlen=ACTIONS_MAX)
        self.known_at = 0.0
        """The time by which the other hosts know the newest container."""
        self.logs = ScriptLogReader(self._output)
        self.runner, self.python_warner = runner, ScriptWarner(scenario.settings)
        self.has_wrong_history = False
        """Whether a workload has failed. If so, a slow machine does not excuse a failing `assert`."""
        self._steps, self._calls = itertools.count(1), itertools.count(-1, -1)
        self._left_at = 0.0
        """When the script's last call returned. A live run observes nothing between calls."""

    def wait_for[Value](self, work: Awaitable[Value], *, ignores_crashes: bool = False) -> Value:
        """Run a coroutine on the swarm's event loop, and return its result.

        Raises RuntimeError if called from async code, or after the swarm has ended. It also raises the errors
        of background tasks, unless ``ignores_crashes`` is set.
        """

        async def finish() -> Value:
            return await work

        try:
            check_no_running_event_loop()
            if self.run.tasks.is_closed:
                raise RuntimeError("this swarm has ended: use it inside its with block")
        except RuntimeError:
            if asyncio.iscoroutine(work):
                work.close()  # or Python warns that nobody awaited it
            raise
        self.run.stalls.record_time_away(self.testbed.now() - self._left_at)
        try:
            value = self.runner.run(finish())
        finally:
            self._left_at = self.testbed.now()
        if ignores_crashes:
            return value
        if self.run.crash is not None:
            raise self.run.crash
        if failure := self.run.script.pop_deferred_step_failure():
            raise self.as_undecided_if_environment_at_fault(
                Refused(failure.sentence), FailureFacts.of_finding(failure)
            )
        return value

    def sleep(self, seconds: float) -> None:
        """Let the swarm run for ``seconds``, in virtual time if it is simulated."""
        self.wait_for(self.testbed.sleep_until(self.testbed.now() + seconds))

    def record_new_container(self) -> None:
        """Set ``known_at``, because a container has just started."""
        self.known_at = self.testbed.now() + PROPAGATION_S + longest_round_trip_s(self.testbed.topology)

    def poll[Value](self, look: Callable[[], Value | None], timeout_s: float, problem: str) -> Value:
        """Call ``look`` repeatedly until it returns a value other than None, and return that value.

        After ``timeout_s`` seconds, raise a TimeoutError whose message begins with ``problem``.
        """
        deadline = self.testbed.now() + timeout_s
        while (answer := look()) is None:
            if self.testbed.now() >= deadline:
                raise self.as_undecided_if_environment_at_fault(
                    TimeoutError(f"{problem} after {timeout_s:g} s")
                )
            self.sleep(POLL_S)
        return answer

    def note(self, text: str, *, is_step: bool = False) -> None:
        """Add an action of the user's script to the log that failure reports show.

        Set ``is_step`` if the action is a scenario step. Its timestamp is then moved slightly back, so that
        the step is listed before any container output that it causes.
        """
        at = round(self.testbed.now(), 6) - (MOMENT_S if is_step else 0.0)
        self.actions.append(LogLine(max(at, self.actions[-1].at) if self.actions else at, "", text))

    def _output(self, after: int) -> ContainerOutput:
        self.run.script.mark_script_tests_containers()
        return self.wait_for(self.testbed.read_container_output(others=True, after=after))

    def merged_log(self) -> list[LogLine]:
        """Return the containers' output, the script's actions and notes on lost output, sorted by time."""
        printed = self.wait_for(self.testbed.read_container_output(others=True), ignores_crashes=True)
        gaps = (LogLine(self.testbed.now(), "", str(gap)) for gap in printed.gaps)
        return sorted([*log_lines(printed.lines), *self.actions, *gaps], key=lambda line: line.at)

    def verdict(self) -> Verdict:
        """Return the verdict of the run so far."""
        self.wait_for(self.run.wait_for_recovery(), ignores_crashes=True)
        return self.wait_for(self.run.check_and_build_result(), ignores_crashes=True).verdict

    def read_lateness(self) -> tuple[str, ...]:
        """Return a note if Shoal has so far delivered delayed packets noticeably late."""
        self.wait_for(self.run.lateness.read_all(), ignores_crashes=True)
        return self.run.lateness.notes

    # -- steps and requests -----------------------------------------------------------------------

    def do(self, action: str, options: dict[str, Any]) -> str:
        """Build the scenario step ``action`` with the fields ``options``, run it, and return its output.

        Raises ValueError for an invalid step. A step that fails raises Refused, Undecided, TimeoutError or
        AssertionError.
        """
        built, replicas = build_step(action, options), replicas_of(self.docker.containers)
        steps = [each for step in self._for_hosts(built) for each in expand_replicas_in_step(step, replicas)]
        step = steps[0]
        if model.is_local_exec_step(step):
            raise ValueError("exec: local is for scenario files; a script can use subprocess.run")
        raise_first_validation_error(action, (reason for _, reason in step_problems(step)))
        if has_several_targets(step):
            rng = random.Random(f"{self.run.seed}/targets/{next(self._calls)}")
            return self._play_multi_target_steps(split_by_target(step, self.testbed.node_names(), rng))
        if role_problem := next(step_role_problems(step, self.run.watches.specs), None):
            raise ValueError(role_problem)
        if isinstance(step, model.ExpectStep):
            raise_first_validation_error(action, (reason for _, reason in expectation_problems(step)))
        return "".join(self.play(step, is_listed=not isinstance(step, model.WaitStep)) for step in steps)

    def _for_hosts(self, step: AnyStep) -> list[AnyStep]:
        try:
            return steps_for_hosts(step, self.testbed.topology)
        except NodeError as error:
            raise ValueError(str(error)) from None

    def play(self, step: AnyStep, *, is_listed: bool = True) -> str:
        """Run a scenario step, and return its output.

        With ``is_listed=False``, the step is left out of ``Swarm.faults`` and of the numbering for default
        step ids.

        A failed `wait` step raises TimeoutError, a failed `expect` raises AssertionError, and other failures
        raise Refused. A role that does not match exactly one container raises Undecided. The script may catch
        these errors, so they do not count in the run's verdict.
        """
        run = self.run

        async def execute(number: int, step: AnyStep) -> tuple[StepResult, FailureFacts]:
            await run.execute_step(number, step)
            return _take_step_result(run, number)

        step = _resolve_roles(self, step, next(self._calls)) if roles_of(step) else step
        try:
            step = self._validate_step(step)
            if is_background_step(step):
                self.wait_for(run.background.start(next(self._steps), step))
                return ""
            if name := _container_started_by(step):
                self.logs.record_container_start(name)
            done, facts = self.wait_for(execute(next(self._steps if is_listed else self._calls), step))
        except (Unsupported, NodeError) as error:
            raise Refused(str(error)) from None
        if done.problem and isinstance(step, model.WaitStep | model.ExpectStep):
            kind = TimeoutError if isinstance(step, model.WaitStep) else AssertionError
            raise self.as_undecided_if_environment_at_fault(kind(f"{done.what}: {done.problem}"), facts)
        if done.problem:
            raise self.as_undecided_if_environment_at_fault(Refused(_error_with_output(done)), facts)
        return done.said

    def _play_multi_target_steps(self, steps: list[AnyStep]) -> str:
        """Run the steps of one action that has several targets, and return their output.

        Kills and pauses hit all targets at the same instant; other steps run in sequence. Raises Refused if a
        step fails, and Undecided if a role cannot be resolved.
        """
        if not (steps[1:] and are_simultaneous(*steps[:2])):
            return "".join(map(self.play, steps))
        checked = [self._validate_step(_resolve_roles(self, step, next(self._calls))) for step in steps]

        async def execute() -> list[tuple[StepResult, FailureFacts]]:
            done = await self.run.execute_steps_simultaneously({next(self._steps): step for step in checked})
            return [_take_step_result(self.run, result.number) for result in done]

        for result, facts in self.wait_for(execute()):
            if result.problem:
                raise self.as_undecided_if_environment_at_fault(Refused(result.problem), facts)
        return ""

    def as_undecided_if_environment_at_fault(
        self, error: Exception, facts: FailureFacts = NO_FACTS
    ) -> Exception:
        """Return ``error``, or an Undecided in its place if Shoal or the machine may have caused it.

        If ``error`` is a Refused, TimeoutError or AssertionError, the replacement also inherits from that
        type.
        """
        # An AssertionError comes here again when it ends the script, so it has to keep its facts.
        facts = vars(error).setdefault("_shoal_facts", facts)
        failed = Verdict((facts.as_finding("step", str(error), self.testbed.now()),))
        reasons = self.run.parties.attribute_blame(failed, is_history=self.has_wrong_history).undecided
        if isinstance(error, Undecided) or not reasons:
            return error
        kinds = (type(error),) if isinstance(error, Refused | TimeoutError | AssertionError) else ()
        both: type[Undecided] = type("Undecided", (Undecided, *kinds), {})
        return both(reasons[0])

    def _validate_step(self, step: AnyStep) -> AnyStep:
        """Validate a step against the current state, and return it with absolute folder paths."""
        sites = site_names(self.testbed.topology) if takes_sites(step) else ()
        check_hosts_exist(
            [name for _, name in nodes_named_in_step(step)], (*self.testbed.node_names(), *sites)
        )
        alone = model.Scenario(title="", timeline=(step,))
        if self.testbed.world == "simulated":
            _check_simulator_supports_step(self, alone)
        for _, program in all_programs(alone):
            if not Path(program.files).is_dir():
                raise ValueError(f'there is no folder "{program.files}" in {Path.cwd()}')
            if self.testbed.world == "simulated" and is_python(program):
                require_jail_support(self.run.scenario.settings.get("python") or sys.executable)
        if (
            isinstance(step, model.KillStep | model.PauseStep | model.RestartStep)
            and step.node
            and step.node not in self.docker.living
        ):
            raise Refused(f"{step.node} does not run: start it first")
        self.python_warner.look_at(alone := with_absolute_folders(alone, Path.cwd()))
        return alone.timeline[0]

    def send[Result](self, host: str, call: api.Call[Result]) -> Result:
        """Send a call to a host, and return its result. Raises Refused, also if there was nothing to do."""
        check_hosts_exist([host], self.testbed.node_names())
        if (method := call.method.upper()) not in ("GET", "HEAD"):
            if not recognition.concerns_storage(call.path):
                self.run.script.record_api_request(method, call.path, call.body)
            if recognition.changes_membership(method, call.path):
                self.run.on_membership_change()

        async def ask() -> Response | EngineApiError:
            try:
                return await self.testbed.request(host, call.method, call.path, call.body)
            except EngineApiError as error:
                return error

        answer = self.wait_for(ask())
        if isinstance(answer, EngineApiError):
            raise Refused(str(answer))
        if not HTTPStatus(answer.status).is_success:
            raise Refused(str(EngineApiError.of_response(answer)))
        return call.decode(answer.body)

    async def wait_for_network(self, network: str) -> None:
        """Wait until all running hosts have learned of a new network.

        Give up silently after a short timeout, because a fault may have cut some hosts off.
        """
        with suppress(TimeoutError):
            async with timeouts.timeout(SPREAD_S + longest_round_trip_s(self.testbed.topology)):
                for host in tuple(self.docker.living):
                    while not await self.docker.is_network_visible_on_node(host, network):
                        await self.testbed.sleep_until(self.testbed.now() + SPREAD_POLL_S)


def raise_first_validation_error(call: str, reasons: Iterable[str]) -> None:
    """Raise ValueError with the first of the validation errors ``reasons``, if there are any.

    The message begins with ``call``, the name of the method or action that the script used.
    """
    if reason := next(iter(reasons), None):
        raise ValueError(f"{call}: {reason}")


def _check_simulator_supports_step(session: ScriptSession, alone: model.Scenario) -> None:
    """Raise Refused if the simulator does not support the single step of the scenario ``alone``.

    Record a gap if the simulator will run a stub program instead of the step's real image.
    """
    instead = "use shoal.live(), or pytest --shoal-live"
    if problem := next(simulator_problems(alone, instead), None):
        _, reason = problem
        raise Refused(reason)
    for need in unmet_engine_requirements(alone, "simulator"):
        if need.feature is EngineFeature.IMAGE and isinstance(step := alone.timeline[0], model.RunStep):
            missing = catalogue.describe_missing_image(
                step.container.image, f"a simulation cannot pull it, {NO_RESULT}: {instead}"
            )
            facts = FailureFacts("no image", is_unknown=True)
            raise session.as_undecided_if_environment_at_fault(Refused(missing), facts)
        if need.feature in (EngineFeature.IMAGE, EngineFeature.VERSION):
            session.note(need.reason)
            session.testbed.gaps().record(Gap("imitated", need.reason, f"leave out the tag, or {instead}"))


def warn_without_raising(text: str) -> None:
    """Warn of something that is no mistake of the script, such as packets that came late.

    The warning never becomes an exception, even with `-W error`.
    """
    with warnings.catch_warnings(action="always"):
        warnings.warn(text, stacklevel=1)


def _take_step_result(run: Run, number: int) -> tuple[StepResult, FailureFacts]:
    """Return a step's result and the facts about its failure, which then no longer counts for the run."""
    facts = run.log.failure_facts(number)
    return run.script.get_step_result_and_clear_failure(number), facts


def _resolve_roles(session: ScriptSession, step: AnyStep, number: int) -> AnyStep:
    """Return the step with each role, such as "role=master", replaced by the name of its current holder.

    Raises Undecided if a role cannot be resolved.
    """
    if (aimed := session.wait_for(session.run.resolve_roles(number, step), ignores_crashes=True)) is None:
        raise Undecided(
            f"{describe_step(step)} was {session.run.script.get_step_result_and_clear_failure(number).said}"
        )
    return aimed


def check_no_running_event_loop() -> None:
    """Raise RuntimeError if an asyncio event loop is running, which Swarm's blocking calls would stall."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return
    raise RuntimeError(
        "a swarm does not work inside async functions or notebooks, because its calls block: write a plain "
        "function with def and, if you need it there, call it with await asyncio.to_thread(function)"
    )


def check_hosts_exist(names: Sequence[str], hosts: Sequence[str]) -> None:
    """Raise ValueError if one of the names is not the name of a host."""
    for name in names:
        if name not in hosts:
            raise ValueError(f'there is no host "{name}": this swarm has {", ".join(hosts)}')


def _error_with_output(done: StepResult) -> str:
    """Return a failed step's error message, followed by its output unless the message contains that."""
    output = done.said.strip()
    return done.problem if output in done.problem else f"{done.problem}\n{output}"


def _container_started_by(step: AnyStep) -> str:
    """Return the container that a step starts, or ""."""
    if isinstance(step, model.RunStep):
        return step.name
    return step.container if isinstance(step, model.StartStep | model.RestartStep) else ""
