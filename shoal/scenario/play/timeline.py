"""Plays a scenario: hands each step of its timeline to a Run, at its time.

    set up --> begin --> step, step, step ... --> the last fault ends --> finish

A violated invariant ends the run at once, so that the report ends where the problem is. After a failed
expectation the run continues.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable

from msgspec.structs import replace

from shoal import timeouts
from shoal.judge.verdict import Verdict
from shoal.scenario.docker.client import is_restarting
from shoal.scenario.docker.set_up import StartProject, run_setup, set_up
from shoal.scenario.invariants.invariant import SETTLE_S
from shoal.scenario.observers.recovery_meter import RecoveryMeter
from shoal.scenario.play.log import Emit, ignore
from shoal.scenario.play.run import Run, at_one_instant
from shoal.scenario.results.result import SET_UP, Result
from shoal.scenario.schema import model
from shoal.scenario.schema.roles import roles_of
from shoal.scenario.schema.targets import are_at_once
from shoal.scenario.schema.variant import Variant
from shoal.scenario.worlds.testbed import Testbed

ELECTION_S = 10.0
"""How long a random fault waits for its role: the fault before it may have removed the leader."""


class Timeline:
    """Plays one scenario once. ``late`` returns the delay, in seconds, to add to a step's time."""

    def __init__(
        self,
        scenario: model.Scenario,
        testbed: Testbed,
        seed: int = 0,
        *,
        emit: Emit = ignore,
        late: Callable[[model.AnyStep], float] = lambda _: 0.0,
    ) -> None:
        self._scenario, self._testbed, self._late = scenario, testbed, late
        self._run = run = Run(scenario, testbed, seed, emit)
        self.parties = run.parties
        self.on_interrupt: Callable[[Result], None] | None = None
        """Gets the result so far if the run is cancelled."""
        self._meter = RecoveryMeter(scenario, testbed, run.faults, run.recovery, run.tasks)

    async def play(self, until: float = math.inf, project: StartProject | None = None) -> Result:
        """Play the scenario to its end, or to time ``until``."""
        run, is_whole = self._run, False
        try:
            problem = await set_up(self._scenario, self._testbed, run.docker, project)
            if not problem:
                await run.recovery.spread()
                problem = await run_setup(self._scenario, run.docker)
            self._testbed.begin()
            if problem:
                run.stalls.look_at_load()
                run.log.fail("step", SET_UP, problem)
            else:
                is_whole = await self._play_until(until)
        except asyncio.CancelledError:
            if self.on_interrupt is not None:
                await run.tasks.close()
                run.log.add(Verdict(undecided=("the run was interrupted",)))
                self.on_interrupt(await run.result(is_cut=True))
            raise
        finally:
            await run.tasks.close()
        return replace(await run.result(is_cut=not is_whole), recoveries=tuple(self._meter.recoveries))

    async def _play_until(self, until: float) -> bool:
        """Return whether the timeline was played to its end."""
        ends = [self._play(), self._run.is_broken.wait()]
        ends += [self._testbed.sleep_until(until)] if until < math.inf else []
        playing, *_ = tasks = [asyncio.ensure_future(end) for end in ends]
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if playing.done():
                playing.result()
            return playing.done()
        finally:
            for task in tasks:
                task.cancel()
                await asyncio.wait([task])

    async def _play(self) -> None:
        run = self._run
        run.log.say("the scenario begins")
        await run.begin()
        await self._testbed.sleep_until(self._scenario.lasts + await self._steps())
        for fault in run.faults.in_force():
            if model.duration_of(fault.step):
                await run.faults.wait(fault)
        run.log.say("the timeline is over, and no fault is left")
        await run.finish()
        await _all_done(self._meter.measuring)

    async def _steps(self) -> float:
        """Execute every step at its time. Return the seconds for which waits have held the timeline up.

        Steps with `within` run concurrently with the later ones.
        """
        run, scenario = self._run, self._scenario
        running: list[asyncio.Task[None]] = []
        expected_now: list[asyncio.Task[None]] = []
        together: dict[int, model.AnyStep] = {}
        shift_s, drawn = 0.0, scenario.drawn or () if isinstance(scenario, Variant) else ()
        for number, written in enumerate(scenario.timeline):
            due = written.at + self._late(written)
            await self._testbed.sleep_until(due + shift_s)
            shift_s += await self._until_back(written)
            step: model.AnyStep | None = written
            if isinstance(written, model.WaitStep):
                step = None
                await self._do(number, written)
            elif roles_of(written):
                step = await run.aim(number, written, ELECTION_S if written.id in drawn else 0.0)
            if step is not written:
                shift_s = self._testbed.now() - due  # slow steps before it count, too
            if step is None:
                self._meter.step_over(run.log.steps[number][1])
            else:
                together[number] = step
            if not together or any(
                are_at_once(written, one) for one in scenario.timeline[number + 1 : number + 2]
            ):
                continue
            step = [*together.values()][-1]
            if not isinstance(step, model.ExpectStep):
                await _all_done(expected_now)  # this step would change what they see
                expected_now.clear()
            if _runs_beside(step):
                running.append(run.tasks.start(self._do(number, step), f"step {number}"))
                expected_now += running[-1:] if isinstance(step, model.ExpectStep) and not step.within else ()
            else:
                for done in await at_one_instant(run, together):
                    self._meter.step_over(done)
            together = {}
        await _all_done(running)
        return shift_s

    async def _until_back(self, step: model.AnyStep) -> float:
        """Wait for the containers of a step that should be back by its time. Return the seconds waited.

        How long a kill or a restart takes to undo depends on the machine, and must fail no step.
        """
        run, began = self._run, self._testbed.now()
        used = getattr(step, "container", ""), getattr(step, "source", "")
        names = [name for name in run.docker.containers if name in used]
        nodes = [getattr(step, "node", ""), *(run.docker.containers[name].node for name in names)]
        for fault in run.faults.in_force():
            away = fault.step
            if isinstance(away, model.LifecycleStep) and (away.node or away.container) in (*nodes, *names):
                # Other steps can be meant to meet a restart, and a command to meet another fault.
                restarts = isinstance(away, model.RestartStep) and isinstance(step, model.ExecStep)
                restarts &= not any(model.duration_of(one.step) for one in run.faults.in_force())
                if restarts or 0 < model.duration_of(away) <= step.at - away.at:
                    await run.faults.wait(fault)
        deadline = timeouts.Deadline(SETTLE_S)
        back = [node for node in run.docker.ended_nodes if not run.faults.is_away(node)]
        for name in [name for name in names if run.docker.containers[name].node in back]:
            while await is_restarting(run.docker, name) and not deadline.is_over():
                await self._testbed.sleep_until(self._testbed.now() + timeouts.STEP_S)
        return self._testbed.now() - began

    async def _do(self, number: int, step: model.AnyStep) -> None:
        self._meter.step_over(await self._run.do(number, step))


def _runs_beside(step: model.AnyStep) -> bool:
    """Return whether a step runs in the background, so that later steps do not wait for it."""
    if isinstance(step, model.ExecStep):
        return step.within > 0
    return isinstance(step, model.ExpectStep) or (
        isinstance(step, model.RestartStep) and bool(step.container)
    )


async def _all_done(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        if not task.done():
            await asyncio.wait([task])
