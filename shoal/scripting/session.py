"""Runs a script's synchronous calls on an async testbed, one at a time. Each call blocks until it is done."""

from __future__ import annotations

import asyncio
import json
import sys
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from shoal.judge.verdict import Finding, Undecided, Verdict
from shoal.node.errors import NodeError
from shoal.node.tasks import TaskScope
from shoal.scenario.checks.idle_faults import idle_text, unreached
from shoal.scenario.checks.started import failed_starts
from shoal.scenario.docker.client import DockerClient, error_message, ok
from shoal.scenario.faults.counter import Subject
from shoal.scenario.files.load import explain_error, explain_step, span, with_folders
from shoal.scenario.invariants.catalogue import create_invariants
from shoal.scenario.observers.invariant_runner import InvariantRunner
from shoal.scenario.observers.watches import WatchRecorder
from shoal.scenario.play.step_executor import StepExecutor, StepFailed
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe
from shoal.scenario.schema.model import AnyStep
from shoal.scenario.schema.roles import NotAimed, roles_of, wrong_aims
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.problems import all_programs, is_python, live_only, nodes_of
from shoal.scenario.workload.traffic import Traffic
from shoal.scenario.worlds.testbed import Testbed, Unsupported
from shoal.scripting.logs import LogLine, Logs, log_lines
from shoal.simulator.kernel.runtime import require_jails

__tracebackhide__ = True
"""pytest shows the line of the test that failed, not the lines of this module."""
Value = TypeVar("Value")
POLL_S = 0.1
"""The polling interval while a script waits for a condition."""
SPREAD_S, SPREAD_POLL_S = 1.0, 0.005
"""Timeout and polling interval while waiting for the other hosts to learn of a new network."""
PROPAGATION_S = 0.25
"""After this time, hosts without faults know where a new container is (shoal/simulator/latencies.py)."""
MOMENT_S = 1e-9
"""Less than the difference between the times of two lines."""
ACTIONS_MAX = 1000
"""How many of a script's latest actions are kept for a failure report."""


class Refused(Exception):
    """A host refused a request. The text is the Docker engine's own."""


class Session:
    """Runs steps, requests and coroutines on a testbed. ``actions`` logs the latest ones as text."""

    def __init__(self, testbed: Testbed, runner: asyncio.Runner, python: str = sys.executable) -> None:
        """``python`` is the interpreter of simulated containers."""
        self.testbed = testbed
        self._python = python
        self.docker = DockerClient(testbed)
        self.actions: deque[LogLine] = deque(maxlen=ACTIONS_MAX)
        self._runner = runner
        self._steps = 0
        self._refused: set[int] = set()
        """The numbers of the steps for which the script got Refused."""
        self.has_killed = False
        """Whether Container.kill or restart has succeeded. These are not listed as faults."""
        self.known_at = 0.0
        """The time by which the other hosts know the newest container."""
        self.logs = Logs(lambda: self.wait_for(testbed.output(others=True)))
        self.unchecked: set[str] = set()
        """Containers with the user's own programs, except those that the script has seen exit."""
        self._crashed: BaseException | None = None
        self._crashes = Verdict()
        self._refusals: list[Finding] = []
        """Scheduled restarts and resumes that failed in the background. The next call raises Refused."""
        self._is_closed = False
        self.tasks = TaskScope(self._remember)
        self._living = dict.fromkeys(testbed.nodes())
        """The running hosts. StepExecutor keeps this up to date."""
        self._executor = StepExecutor(testbed, self.docker, self._living, self.tasks, self._not_returned)
        self.watches = WatchRecorder(testbed, self.docker, self.note)
        self.traffic = Traffic(testbed, self.docker, self.tasks, lambda *_: None)
        """It has the workloads that the script has not finished yet."""

    def wait_for(self, work: Awaitable[Value], *, ignores_crashes: bool = False) -> Value:
        """Run a coroutine and return its result. Raises RuntimeError in async code, and after ``close``.

        It also raises the errors of background tasks, unless ``ignores_crashes`` is set.
        """

        async def finish() -> Value:
            return await work

        try:
            check_no_loop()
            if self._is_closed:
                raise RuntimeError("this swarm has ended: use it inside its with block")
        except RuntimeError:
            if asyncio.iscoroutine(work):
                work.close()  # or Python warns that nobody awaited it
            raise
        value = self._runner.run(finish())
        if ignores_crashes:
            return value
        if self._crashed is not None:
            raise self._crashed
        if self._refusals:
            raise Refused(self._refusals.pop(0).sentence)
        return value

    def sleep(self, seconds: float) -> None:
        """Let time pass."""
        self.wait_for(self.testbed.sleep_until(self.testbed.now() + seconds))

    def poll(self, look: Callable[[], Value | None], timeout_s: float, problem: str) -> Value:
        """Poll ``look`` until it returns a value other than None. Raises TimeoutError with ``problem``."""
        deadline = self.testbed.now() + timeout_s
        while (answer := look()) is None:
            if self.testbed.now() >= deadline:
                raise TimeoutError(f"{problem} after {timeout_s:g} s")
            self.sleep(POLL_S)
        return answer

    def note(self, text: str, *, is_step: bool = False) -> None:
        """Log an action of the script. A step sorts before the output that it causes at the same instant."""
        at = round(self.testbed.now(), 6) - (MOMENT_S if is_step else 0.0)
        self.actions.append(LogLine(max(at, self.actions[-1].at) if self.actions else at, "", text))

    def journal(self) -> list[LogLine]:
        """Return the containers' output, the script's actions and notes on lost output, sorted by time."""
        printed = self.wait_for(self.testbed.output(others=True), ignores_crashes=True)
        gaps = (LogLine(self.testbed.now(), "", str(gap)) for gap in printed.gaps)
        return sorted([*log_lines(printed.lines), *self.actions, *gaps], key=lambda line: line.at)

    async def faults(self) -> tuple[FaultEffect, ...]:
        """Return what each fault has affected so far."""
        subject = Subject(containers=bool(self.docker.containers), services=False)
        return await self._executor.faults.effects(subject)

    def check(self) -> tuple[Verdict, tuple[str, ...], bool]:
        """Check what the script does not assert: crashes, invariants, failed programs and idle faults.

        Returns the verdict without idle faults, a message for each of those, and whether any fault has acted.
        """
        look = partial(self.wait_for, ignores_crashes=True)
        broken: list[Finding] = []
        snapshot = look(self.testbed.snapshot())
        if snapshot.members:  # hosts that have formed swarms of their own use other stores
            InvariantRunner(create_invariants(), broken.append, self.testbed.now).snapshot(snapshot)
        programs = look(self.testbed.output()).programs if self.unchecked else ()
        self._crashes += self.testbed.take_crashes()
        faults = look(self.faults())
        undecided = (*failed_starts(programs, self.unchecked), *unreached(faults))
        undecided += tuple(
            f"the workload {one.spec.name} is not judged: call its finish()" for one in self.traffic.workloads
        )
        idle = (one for one in faults if one.idle and not one.unreached and one.step not in self._refused)
        return (
            self._crashes + Verdict((*self._refusals, *broken), undecided),
            tuple(map(idle_text, idle)),
            self.has_killed or any(one.matched for one in faults),
        )

    # -- steps and requests -----------------------------------------------------------------------

    def do(self, action: str, options: dict[str, Any]) -> str:
        """Run a scenario step. ``options`` are its fields.

        Raises Refused and ValueError; Undecided unless each role has one holder; TimeoutError for `wait`.
        """
        try:
            step = _step(action, options)
            for reason in wrong_aims(step, self.watches.specs):
                raise ValueError(reason)
            if isinstance(step, model.WaitStep):
                if problem := self.wait_for(self.watches.wait(step)):
                    raise TimeoutError(f"{describe(step)}: {problem}")
                return ""
            step = self._checked(self.wait_for(self.watches.aim(step))[0] if roles_of(step) else step)
        except NotAimed as error:
            raise Undecided(f"{action} was not done: {error}") from None
        except NodeError as error:
            raise Refused(str(error)) from None
        self._steps += 1
        try:
            self.note(describe(step), is_step=True)
            if name := _started_by(step):
                self.logs.starts(name)
            said = self.wait_for(self._executor.do(self._steps, step))
        except (StepFailed, Unsupported, NodeError) as problem:
            self._refused.add(self._steps)
            raise Refused(str(problem)) from None
        if isinstance(step, model.RunStep) and step.container.files:
            self.unchecked.add(step.name)
        return said

    def _checked(self, step: AnyStep) -> AnyStep:
        """Validate a step against the current state, and return it with absolute folder paths."""
        if isinstance(step, model.ExpectStep):
            raise ValueError(
                "expect works only in scenario files: in a script, use for example ping and wait_until"
            )
        check_hosts([name for _, name in nodes_of(step)], self.testbed.nodes())
        alone = model.Scenario(title="", timeline=(step,))
        for _, reason in live_only(alone, "use shoal.live()") if self.testbed.world == "simulated" else ():
            raise Refused(reason)
        for _, program in all_programs(alone):
            if not Path(program.files).is_dir():
                raise ValueError(f'there is no folder "{program.files}" in {Path.cwd()}')
            if self.testbed.world == "simulated" and is_python(program):
                require_jails(self._python)
        if (
            isinstance(step, model.KillStep | model.PauseStep | model.RestartStep)
            and step.node
            and step.node not in self._living
        ):
            raise Refused(f"{step.node} does not run: start it first")
        return with_folders(alone, Path.cwd()).timeline[0]

    def request(self, host: str, method: str, path: str, body: object = None) -> Any:
        """Send a request to a host's Engine API. Return the decoded JSON body, or None. Raises Refused."""
        check_hosts([host], self.testbed.nodes())
        outcome = self.wait_for(self.testbed.request(host, method, path, body))
        if not ok(outcome):
            raise Refused(error_message(outcome))
        return json.loads(outcome.text) if outcome.text.strip() else None

    async def spread(self, network: str) -> None:
        """Wait until all running hosts know a network. Give up after SPREAD_S: some may be cut off."""
        with suppress(TimeoutError):
            async with asyncio.timeout(SPREAD_S):
                for host in tuple(self._living):
                    while not await self.docker.knows_network(host, network):
                        await self.testbed.sleep_until(self.testbed.now() + SPREAD_POLL_S)

    def heal(self) -> None:
        """End all faults and pauses now."""

        self.note("heal everything")
        self.wait_for(self._executor.end_all())

    # -- its end ----------------------------------------------------------------------------------

    def _remember(self, name: str, error: BaseException) -> None:
        self._crashed = error
        finding = Finding("crash", f"{name} ended with {error!r}", self.testbed.now(), subject=name)
        self._crashes += Verdict((finding,))

    def _not_returned(self, step: model.LifecycleStep, text: str) -> None:
        self._refusals.append(Finding("step", text, self.testbed.now(), subject=describe(step)))

    async def close(self) -> None:
        """Cancel the background tasks, and reject further calls."""
        self._is_closed = True
        await self.tasks.close()


def check_no_loop() -> None:
    """Raise RuntimeError in asynchronous code: all calls of a swarm block, and would stop its event loop."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return
    raise RuntimeError(
        "a swarm does not work inside async functions or notebooks, because its calls block: write a plain "
        "function with def and, if you need it there, call it with await asyncio.to_thread(function)"
    )


def check_hosts(names: Sequence[str], hosts: Sequence[str]) -> None:
    """Raise ValueError if one of the names is not the name of a host."""
    for name in names:
        if name not in hosts:
            raise ValueError(f'there is no host "{name}": this swarm has {", ".join(hosts)}')


def _started_by(step: AnyStep) -> str:
    """Return the container that a step starts, or ""."""
    if isinstance(step, model.RunStep):
        return step.name
    return step.container if isinstance(step, model.StartStep | model.RestartStep) else ""


def _step(action: str, options: dict[str, Any]) -> AnyStep:
    """Build a step from its fields. Raises ValueError, which names fields as the Python API does."""
    fields = {"do": action, "at": 0.0, **options}
    try:
        step: AnyStep = msgspec.convert(fields, AnyStep, dec_hook=_seconds)
    except msgspec.ValidationError as error:
        reason = explain_step(error, fields).replace('"for"', '"seconds"')  # `for` is a keyword of Python
        raise ValueError(f"{action}: {reason}") from None
    return step


def scenario_part(call: str, fields: dict[str, Any]) -> model.Scenario:
    """Build a scenario that has only these keys, from the arguments of ``call``. Raises ValueError."""
    plain = {"title": "", **fields}
    try:
        return msgspec.convert(plain, model.Scenario, dec_hook=_seconds)
    except msgspec.ValidationError as error:
        raise ValueError(f"{call}: {explain_error(error, plain)}") from None


def _seconds(_kind: type[Any], value: object) -> Seconds:
    """Decode a duration: a number of seconds, or text with a unit as in scenario files, such as "20ms"."""
    return Seconds(value) if isinstance(value, int | float) else span(value)
