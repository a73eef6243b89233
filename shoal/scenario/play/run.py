"""Plays a scenario on a testbed, and records the result.

    set up --> begin --> step, step, step ... --> heal all --> recovered within `recovery`?
                 |          each at its time                              |
                 '-- traffic, invariants: all the time ---------------------'

The runner uses only the testbed (testbed.py), so it works in both worlds. A violated invariant ends the run
at once, so that the report ends where the problem is. After a failed expectation the run continues.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable

from shoal.judge.verdict import Finding, ScenarioKind, Verdict
from shoal.node.tasks import TaskScope
from shoal.scenario.checks.idle_faults import fault_verdict
from shoal.scenario.checks.output_excerpt import with_printed
from shoal.scenario.checks.rules import judged
from shoal.scenario.checks.started import ended_with_errors, never_started
from shoal.scenario.compose.outages import ProjectHistory
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.docker.set_up import StartProject, set_up
from shoal.scenario.faults.counter import subject_of
from shoal.scenario.invariants.catalogue import create_invariants
from shoal.scenario.observers.expectations import Expectations, dropped
from shoal.scenario.observers.invariant_runner import InvariantRunner
from shoal.scenario.observers.leaders import rivals
from shoal.scenario.observers.recovery import Recovery
from shoal.scenario.observers.recovery_meter import RecoveryMeter
from shoal.scenario.observers.service_history import ServiceHistory
from shoal.scenario.observers.watches import WatchRecorder
from shoal.scenario.play.step_executor import NOT_DONE, StepExecutor
from shoal.scenario.play.timeline import Reporter, Timeline, all_done
from shoal.scenario.results.result import SET_UP, Line, Result
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe
from shoal.scenario.schema.roles import roles_of
from shoal.scenario.schema.variant import drawn_steps
from shoal.scenario.workload.traffic import Traffic
from shoal.scenario.worlds.testbed import Testbed

Emit = Callable[[float, str], None]


def ignore(at: float, what: str) -> None:
    """Do nothing: the default for ``emit``."""


class ScenarioRunner:
    """Plays one scenario once.

    ``emit`` is called with the time and text of each progress line. ``late`` returns the delay, in seconds,
    to add to a step's time.
    """

    def __init__(
        self,
        scenario: model.Scenario,
        testbed: Testbed,
        *,
        emit: Emit = ignore,
        late: Callable[[model.AnyStep], float] = lambda _: 0.0,
    ) -> None:
        self._scenario = scenario
        self._testbed = testbed
        self._services = ServiceHistory(self._say)
        invariants = create_invariants(scenario.invariants)
        self._invariants = InvariantRunner(invariants, self._broke, testbed.now, self._services.look)
        self._emit = emit
        self._late = late
        self._living: dict[str, None] = dict.fromkeys(testbed.nodes())
        self._docker = DockerClient(testbed)
        self._recovery = Recovery(testbed, self._docker, self._living)
        self._tasks = TaskScope(self._crashed)
        self._traffic = Traffic(testbed, self._docker, self._tasks, self._lost)
        self._executor = StepExecutor(testbed, self._docker, self._living, self._tasks, self._not_returned)
        self._meter = RecoveryMeter(scenario, testbed, self._recovery, self._tasks)
        self._watches = WatchRecorder(testbed, self._docker, self._say)
        self._project = ProjectHistory(testbed, self._docker, self._say)
        reporter = Reporter(self._say, lambda what, text: self._fail("step", what, text), self._add)
        self._timeline = Timeline(scenario, testbed, self._executor, self._watches, self._meter, reporter)
        self._verdict = Verdict()
        self._story: list[Line] = []
        self._has_played_all = False
        self._has_begun = asyncio.Event()
        self._over = asyncio.Event()
        """Set to end the run early: after a violated invariant, a crash, or at ``until``."""

    async def play(
        self, seed: int = 0, until: float = math.inf, project: StartProject | None = None
    ) -> Result:
        """Play the scenario to its end, or to time ``until``."""
        playing = asyncio.ensure_future(self._play(project, seed))
        over = asyncio.ensure_future(self._over.wait())
        if until < math.inf:
            self._tasks.start(self._end_at(until), "end")
        try:
            await asyncio.wait([playing, over], return_when=asyncio.FIRST_COMPLETED)
            if playing.done():
                playing.result()
        finally:
            for task in (playing, over):
                task.cancel()
                await asyncio.wait([task])
            await self._tasks.close()
        lasted_s = self._testbed.now()
        faults = await self._executor.faults.effects(subject_of(self._scenario), drawn_steps(self._scenario))
        self._add(fault_verdict(self._scenario, faults, is_whole=self._has_played_all))
        output = await self._testbed.output()
        self._add(self._testbed.take_crashes())
        if not self._over.is_set():  # else later steps have started nothing
            self._add(never_started(self._scenario, output))
            self._add(self._watches.verdict())
        workloads = [one.result() for one in self._traffic.workloads]
        self._add(sum((one.verdict for one in workloads), Verdict()))
        is_simulated = self._testbed.world == "simulated"
        self._add(judged(self._scenario.judge, output, lasted_s, simulated=is_simulated, histories=workloads))
        roles = (role for step in self._scenario.timeline for role in roles_of(step))
        printed = [*output.lines, *self._timeline.outputs]
        # What the judge finds at the end can be the cause of what failed during the run.
        in_order = sorted(self._verdict.findings, key=lambda finding: finding.at)
        findings = tuple(with_printed(finding, printed) for finding in in_order)
        return Result(
            title=self._scenario.title,
            world=self._testbed.world,
            seed=seed,
            lasted_s=lasted_s,
            steps=tuple(step for _, step in sorted(self._timeline.steps.items())),
            samples=tuple(self._traffic.samples),
            workloads=tuple(workloads),
            rivals=rivals(self._watches.answers, roles),
            answers=(*self._watches.answers, *self._services.answers),
            services=tuple(self._project.services.values()),
            faults=faults,
            errors=ended_with_errors(self._scenario, output),
            recoveries=tuple(self._meter.recoveries),
            broken=tuple(self._invariants.broken),
            verdict=Verdict(findings, self._verdict.undecided),
            story=tuple(self._story),
            moments=self._invariants.snapshots,
        )

    async def _end_at(self, until: float) -> None:
        await self._has_begun.wait()
        await self._testbed.sleep_until(until)
        self._over.set()

    async def _play(self, project: StartProject | None, seed: int) -> None:
        scenario, testbed = self._scenario, self._testbed
        problem = await set_up(scenario, testbed, self._docker, project)
        testbed.begin()
        self._has_begun.set()
        if problem:
            self._fail("step", SET_UP, problem)
            return
        self._say("the scenario begins")
        first = await testbed.snapshot()
        self._services.look(first)
        await self._project.begin(self._tasks)
        expectations = Expectations(testbed, self._docker, self._living, dropped(first))
        if self._invariants.invariants:
            # With a judge, users' programs are under test: the swarm itself is only checked regularly.
            is_judged = scenario.judge or any(one.model for one in scenario.traffic)
            testbed.watch(self._invariants, closely=True, each_change=not is_judged)
            self._tasks.start(self._invariants.run_regularly(testbed), "invariants")
        for number, spec in enumerate(scenario.traffic):
            self._traffic.start(number, spec, seed)
        for name, watch in scenario.watch.items():
            self._watches.start(name, watch, self._tasks)
        await self._timeline.run(expectations, self._tasks, self._late)
        self._has_played_all = True
        self._add(expectations.verdict())
        await self._end()

    # -- the end ----------------------------------------------------------------------------------

    async def _end(self) -> None:
        """End all faults, and fail the run unless the swarm recovers within `recovery`."""
        await self._executor.end_all()
        self._say("the timeline is over, and no fault is left")
        recovery_times = await self._recovery.wait(self._testbed.now() + self._scenario.recovery)
        await all_done(self._meter.measuring)
        self._add(await self._traffic.finish(self._watches.unsettled))
        missing = await self._project.end()
        for name, text in missing.items():
            self._fail("recovery", name, text)
        if recovery_times.everything is None:
            late = f"Shoal's swarm has not recovered {self._scenario.recovery:g} s after the last fault"
            self._fail("recovery", "end", f"{late}: {recovery_times.reason}")
        elif not missing:
            self._say("Shoal's swarm has recovered")
        self._invariants.snapshot(await self._testbed.snapshot())
        checked = self._invariants.verdict(self._scenario.invariants, is_live=self._testbed.world == "live")
        self._add(Verdict(undecided=checked.undecided))  # violations were added when they showed

    def _say(self, what: str) -> None:
        at = self._testbed.now()
        self._story.append(Line(at=at, who="scenario", what=what))
        self._emit(at, what)

    def _add(self, verdict: Verdict) -> None:
        """Add the verdict of one part of the run to the verdict of the whole."""
        for finding in verdict.findings:
            self._say(f"FAILED: {finding.sentence}")
        for reason in verdict.undecided:
            self._say(f"UNDECIDED: {reason}")
        self._verdict += verdict

    def _fail(self, kind: ScenarioKind, name: str, text: str) -> None:
        at = self._testbed.now()
        packets, exchanges = self._invariants.packets.lines(), self._invariants.exchanges.lines()
        self._add(Verdict((Finding(kind, text, at, subject=name, packets=packets, exchanges=exchanges),)))

    def _not_returned(self, step: model.LifecycleStep, text: str) -> None:
        if step.optional:
            self._say(f"{NOT_DONE}{text}")
        else:
            self._fail("step", describe(step), f"{describe(step)}: {text}")

    def _lost(self, what: str, text: str) -> None:
        self._fail("traffic", what, f"{what}: {text}")

    def _broke(self, broken: Finding) -> None:
        self._fail("invariant", broken.subject, f"{broken.subject} is broken: {broken.sentence}")
        self._over.set()

    def _crashed(self, name: str, error: BaseException) -> None:
        self._fail("crash", name, f"{name} ended with {error!r}")
        self._over.set()
