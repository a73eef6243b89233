"""Plays the steps of a timeline, each at its time, and records their results.

While a `wait` step waits or a role is looked up, the timeline stands still: all later times shift. Faults
that have begun still end after their own duration.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import NamedTuple

from shoal.judge.verdict import Verdict
from shoal.node.tasks import TaskScope
from shoal.scenario.observers.expectations import Expectations
from shoal.scenario.observers.recovery_meter import RecoveryMeter
from shoal.scenario.observers.watches import WatchRecorder
from shoal.scenario.play.step_executor import NOT_DONE, StepExecutor, StepFailed
from shoal.scenario.results.result import Line, StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe
from shoal.scenario.schema.planned import last_end
from shoal.scenario.schema.roles import NotAimed, roles_of
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.variant import drawn_steps
from shoal.scenario.worlds.testbed import Testbed

ELECTION_S = 10.0
"""How long a random fault waits for its role: the fault before it may have removed the leader."""


class Reporter(NamedTuple):
    """Where a timeline sends its progress, its failed steps (description, message) and other verdicts."""

    say: Callable[[str], None]
    fail: Callable[[str, str], None]
    add: Callable[[Verdict], None]


class Timeline:
    """The steps of one run."""

    def __init__(
        self,
        scenario: model.Scenario,
        testbed: Testbed,
        executor: StepExecutor,
        watches: WatchRecorder,
        meter: RecoveryMeter,
        reporter: Reporter,
    ) -> None:
        self._scenario, self._testbed, self._executor = scenario, testbed, executor
        self._watches, self._meter, self._reporter = watches, meter, reporter
        self.steps: dict[int, StepResult] = {}
        self.outputs: list[Line] = []
        """What failed commands printed."""
        self._aims: dict[int, dict[str, str]] = {}

    async def run(
        self, expectations: Expectations, tasks: TaskScope, late: Callable[[model.AnyStep], float]
    ) -> None:
        """Execute every step at its time. Steps with `within` run concurrently with the later ones."""
        expected: list[asyncio.Task[None]] = []
        expected_now: list[asyncio.Task[None]] = []
        shift_s, drawn = 0.0, drawn_steps(self._scenario)
        for number, written in enumerate(self._scenario.timeline):
            due = written.at + late(written)
            await self._testbed.sleep_until(due + shift_s)
            step: model.AnyStep | None = written
            if isinstance(written, model.WaitStep) or roles_of(written):
                step = await self._look_up(number, written, ELECTION_S if number in drawn else 0.0)
                shift_s = self._testbed.now() - due  # slow steps before it count, too
            if step is None:
                continue
            if isinstance(step, model.ExpectStep):
                task = tasks.start(self._expect(expectations, number, step), f"step {number}")
                expected.append(task)
                if not step.within:
                    expected_now.append(task)
                continue
            await all_done(expected_now)  # the next step would change what they see
            expected_now.clear()
            if _takes_long(step):
                expected.append(tasks.start(self._act(number, step), f"step {number}"))
            else:
                await self._act(number, step)
        await all_done(expected)
        await self._testbed.sleep_until(
            max(self._scenario.lasts, last_end(self._scenario.timeline)) + shift_s
        )

    async def _look_up(self, number: int, step: model.AnyStep, within_s: float) -> model.AnyStep | None:
        """Wait for a role, or look up those of a step. Return the step that is left to do, if any."""
        began = self._testbed.now()
        if isinstance(step, model.WaitStep):
            self._reporter.say(describe(step))
            self._record(number, step, began, await self._watches.wait(step), "")
            return None
        try:
            step, self._aims[number] = await self._watches.aim(step, within_s)
        except NotAimed as error:
            self._record(number, step, began, "", f"{NOT_DONE}{error}")
            self._meter.step_skipped(number)
            self._reporter.add(
                Verdict(undecided=(f'"{describe(step)}" at {began:.1f} s was {NOT_DONE}{error}',))
            )
            return None
        return step

    async def _expect(self, expectations: Expectations, number: int, step: model.ExpectStep) -> None:
        began = self._testbed.now()
        problem = await expectations.check(step)
        self._record(number, step, began, problem, "")

    async def _act(self, number: int, step: model.AnyStep) -> None:
        began = self._testbed.now()
        self._reporter.say(describe(step))
        problem = said = ""
        try:
            said = await self._executor.do(number, step)
        except StepFailed as error:
            problem, said = str(error), error.output
            who, at = getattr(step, "container", ""), self._testbed.now()
            self.outputs += [Line(at=at, who=who, what=line) for line in said.splitlines()]
        if said and isinstance(step, FaultStep | model.LifecycleStep):
            self._reporter.say(said)  # what the fault does not reach, or why a drawn step was not done
        self._record(number, step, began, problem, said)
        if not (isinstance(step, model.LifecycleStep) and (problem or said)):  # else it has disturbed nothing
            self._meter.step_done(number, step, began)

    def _record(self, number: int, step: model.AnyStep, began: float, problem: str, said: str) -> None:
        what = describe(step)
        self.steps[number] = StepResult(
            number=number,
            kind=str(type(step).__struct_config__.tag),
            what=what,
            began=began,
            ended=self._testbed.now(),
            problem=problem,
            said=said,
            aimed=self._aims.get(number, {}),
            subject=step.subject if isinstance(step, model.LifecycleStep) else "",
        )
        if problem:
            self._reporter.fail(what, f"{what}: {problem}")
        elif isinstance(step, model.ExpectStep | model.WaitStep) and not said:
            self._reporter.say(f"{what}: ok")


def _takes_long(step: model.AnyStep) -> bool:
    """Return whether a step runs in the background, so that later steps do not wait for it."""
    if isinstance(step, model.ExecStep):
        return step.within > 0
    return isinstance(step, model.RestartStep) and bool(step.container)


async def all_done(tasks: list[asyncio.Task[None]]) -> None:
    """Wait until these tasks have ended."""
    for task in tasks:
        if not task.done():
            await asyncio.wait([task])
