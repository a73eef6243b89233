"""Plays a scenario: deploys it, executes each step at its time, and finishes after the last fault ends.

A violated invariant ends the run at once, so that the report ends where the problem is. After a failed
expectation the run continues. A seed of the common recipe ends once its failure is certain (early_end.py).
"""

import asyncio
import math
from collections.abc import Callable

from msgspec.structs import replace

from shoal.docker.compose.replicas import unaffected_replica_notes
from shoal.docker.deployment.set_up import StartProject
from shoal.docker.deployment.tracker import is_restarting
from shoal.runs.background import is_background_step
from shoal.runs.checks.idle_faults import RANDOM_FAULTS_ACT
from shoal.runs.checks.invariants.invariant import SETTLE_S
from shoal.runs.checks.rules import check_output_rules
from shoal.runs.coverage import measure_coverage
from shoal.runs.delays import ScheduleDelayTracker, describe_blocking_step, describe_late_faults
from shoal.runs.deployment import DeploymentResult, deploy
from shoal.runs.early_end import EarlyEnd
from shoal.runs.file_collector import RunFileCollector
from shoal.runs.log import Emit, ignore_progress
from shoal.runs.recovery_meter import SwarmRecoveryTimer
from shoal.runs.results_without_timeline import result_of_failed_set_up, result_of_survey
from shoal.runs.run import Run
from shoal.runs.wait_step import mark_faults_that_hit_working_system
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.outcomes import RUN_IS_COMPLETE
from shoal.scenario.results.result import INTERRUPTED, Result
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.planned import planned_duration_of
from shoal.scenario.schema.roles import roles_of
from shoal.scenario.schema.step_keys import container_of, crash_point_of, node_of, source_of
from shoal.scenario.schema.targets import are_simultaneous
from shoal.scenario.schema.values import Seconds
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.scenario.validation.data_folders import has_data_folders
from shoal.scenario.validation.durability import watches_volumes
from shoal.system.machine import timeouts
from shoal.testbed.interface import Testbed, Unsupported

SLOW_MACHINE = "the machine was busy"
WAIT_GRACE_S = 2.0
PROGRESS_S = 0.5
FIRST_START_S = 1.0
"""How long the first start of a system takes, if no traffic shows when it works."""
ELECTION_S = 10.0
"""How long a random fault waits for its role: the fault before it may have removed the leader."""


class TimelinePlayer:
    """Plays a scenario once, executing each step of its timeline at the scheduled time.

    ``late`` is a callback that returns an extra delay for a step, in seconds.
    """

    def __init__(
        self,
        scenario: model.Scenario,
        testbed: Testbed,
        seed: int = 0,
        *,
        emit: Emit = ignore_progress,
        late: Callable[[model.AnyStep], float] = lambda _: 0.0,
        deployment: DeploymentResult | None = None,
    ) -> None:
        """Prepare to play a scenario. Pass ``deployment`` if its containers have already been started."""
        self._deployment = deployment
        self._scenario, self._testbed, self._late = scenario, testbed, late
        self._run = run = Run(scenario, testbed, seed, emit, deployment.docker if deployment else None)
        self.parties, self._files = run.parties, RunFileCollector(run)
        run.executor.commands.timeline_s = planned_duration_of(scenario)
        self._on_interrupt: Callable[[Result], None] | None = None
        self._on_progress: Callable[[float, int], None] | None = None
        self._meter = SwarmRecoveryTimer(scenario, testbed, run.faults, run.recovery, run.tasks)
        self._until = scenario.until if isinstance(scenario, ScenarioWithChangedFaults) else {}
        self._selection = ScenarioWithChangedFaults.from_scenario(scenario).selection
        self._early_end = EarlyEnd(run, ScenarioWithChangedFaults.from_scenario(scenario))
        self._lacks_fault = False
        """Whether the selection has left out a fault so far."""
        self._delays = ScheduleDelayTracker()
        self._why_late: dict[int, str] = {}
        self._left_out: list[int] = []
        """The steps of `chaos` whose turn came after its `until`."""
        self._shift_s = 0.0
        """How much later than their `at` the next steps are due."""
        self._stood_s = 0.0
        """For how long the timeline has stood still on purpose. `until` moves by this time."""

    def allow_local_commands(self) -> None:
        """Let steps run commands on the user's own machine."""
        self._run.executor.allow_local_commands()

    def call_on_interrupt(self, callback: Callable[[Result], None]) -> None:
        """Pass the result so far to ``callback`` if the run is cancelled."""
        self._on_interrupt = callback

    def call_on_progress(self, callback: Callable[[float, int], None]) -> None:
        """Regularly pass the run's time, and its number of requests and operations, to ``callback``."""
        self._on_progress = callback

    async def _report_progress(self) -> None:
        while self._on_progress is not None:
            self._on_progress(now := self._testbed.now(), self._run.traffic.count_operations())
            await self._testbed.sleep_until(now + max(PROGRESS_S, now / 100))

    async def play(self, until: float = math.inf, project: StartProject | None = None) -> Result:
        """Play the scenario to its end, or to time ``until``."""
        run, is_whole = self._run, False
        run.docker.watches_volumes = self._testbed.world == "live" and watches_volumes(self._scenario)
        try:
            deployment = self._deployment or await deploy(self._scenario, self._testbed, run.docker, project)
            if deployment.setup_began is not None:
                run.lifecycle.spared_files.installed_at = deployment.setup_began - self._testbed.now()
            self._testbed.start_scenario_clock()
            if ScenarioWithChangedFaults.from_scenario(self._scenario).surveys:
                return await result_of_survey(run, deployment)
            if deployment.problem:
                return await self._files.added_to(await result_of_failed_set_up(run, deployment))
            is_whole = await self._play_until(until)
        except asyncio.CancelledError:
            if self._on_interrupt is not None:
                await run.tasks.close()
                run.log.add_outcome(RUN_IS_COMPLETE.judged(INTERRUPTED))
                result = self._add_notes_to_result(await run.check_and_build_result(is_cut=True))
                self._on_interrupt(await self._files.added_to(result))
            raise
        finally:
            await run.tasks.close()
        # A rule can demand output that the programs have had no time to print.
        leave_out = check_output_rules if self._early_end.has_failed_program else None
        result = await run.check_and_build_result(is_cut=not is_whole, leave_out=leave_out)
        result = self._add_notes_to_result(result)
        recoveries, coverage = tuple(self._meter.recoveries), await measure_coverage(run, result)
        return await self._files.added_to(replace(result, recoveries=recoveries, coverage=coverage))

    def _add_notes_to_result(self, result: Result) -> Result:
        """Add notes to a result about steps that came late, were left out, or hit only some replicas."""
        timeline, steps = self._scenario.timeline, list(result.steps)
        for place, done in enumerate(steps):
            if reason := self._why_late.get(done.number):
                late_s = round(done.began - timeline[done.number].at, 6)
                steps[place] = replace(done, late_s=late_s, why_late=reason)
        notes = [
            *ScenarioWithChangedFaults.from_scenario(self._scenario).choices,
            *describe_late_faults(timeline, steps),
        ]
        if self._left_out:
            notes.append(self._describe_skipped_late_faults())
        played = [timeline[done.number] for done in steps]
        for step, note in zip(
            played, unaffected_replica_notes(played, self._run.docker.containers), strict=True
        ):
            if note and not model.is_fault(step):  # a fault has this note in its own line
                notes.append(f"{describe_step(step)}: {note}")
        return replace(
            result,
            steps=tuple(steps),
            faults=mark_faults_that_hit_working_system(result),
            notes=(*result.notes, *notes),
        )

    def _describe_skipped_late_faults(self) -> str:
        text = f"chaos left out {counted(len(self._left_out), 'fault')} that came too late for its `until`"
        reason = self._why_late.get(self._left_out[0])
        return f"{text}, because {reason}" if reason else text

    async def _play_until(self, until: float) -> bool:
        """Play until the end, a violated invariant, or time ``until``. Return whether the end was reached."""
        playing = asyncio.ensure_future(self._play_timeline())
        tasks: list[asyncio.Task[object]] = [playing, asyncio.ensure_future(self._run.is_broken.wait())]
        if until < math.inf:
            tasks.append(asyncio.ensure_future(self._testbed.sleep_until(until)))
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if playing.done():
                playing.result()
            return playing.done()
        finally:
            for task in tasks:
                task.cancel()
                await asyncio.wait([task])

    async def _play_timeline(self) -> None:
        run = self._run
        run.log.log_progress("the scenario begins")
        await run.start_observers_and_traffic()
        run.tasks.start(self._report_progress(), "progress")
        run.tasks.start(self._early_end.watch(), "early end")
        if self._scenario.installed or has_data_folders(self._scenario) or run.docker.watches_volumes:
            run.tasks.start(self._await_end_of_first_start(), "first start")
        await self._execute_steps()
        if self._left_out and not any(fault.step.id in self._until for fault in run.faults.faults.values()):
            reason = f"no random fault happened: {self._describe_skipped_late_faults()}"
            run.log.add_outcome(RANDOM_FAULTS_ACT.unchecked(reason))
        if not self._early_end.skips_the_rest:
            await self._testbed.sleep_until(
                max(self._scenario.lasts + self._shift_s, self._selection.lasts_s)
            )
        for fault in run.faults.active_faults():
            if model.fault_duration_of(fault.step) and not self._early_end.skips_the_rest:
                await run.faults.wait_until_ended(fault)
        run.log.log_progress("the timeline is over, and no fault is left")
        await run.end_faults_and_check()
        await _wait_for_all_tasks(self._meter.measuring)

    async def _await_end_of_first_start(self) -> None:
        traffic = self._run.traffic
        if self._scenario.traffic:
            successes = traffic.writes if traffic.workloads else traffic.answers
            await successes.wait_for_success(-math.inf)
        else:
            await self._testbed.sleep_until(FIRST_START_S)
        await self._end_first_start()

    async def _end_first_start(self) -> None:
        is_installed = bool(self._scenario.installed or self._selection.is_installed)
        try:
            await self._run.first_start.end(self._scenario, is_installed=is_installed)
        except Unsupported as error:
            self._run.log.add_outcome(RUN_IS_COMPLETE.unchecked(str(error)))

    async def _execute_steps(self) -> None:
        """Execute every step at its time, or as soon as the previous step is done."""
        concurrent_steps: list[asyncio.Task[None]] = []
        instant_checks: list[asyncio.Task[None]] = []
        timeline = self._scenario.timeline
        for numbers in _group_simultaneous_steps(timeline):
            steps = await self._prepare_simultaneous_steps(numbers)
            self._early_end.look_at_selection(numbers[0])
            if self._early_end.skips_the_rest:
                break
            if not steps:
                continue
            number = numbers[-1]
            if not isinstance(timeline[number], model.ExpectStep):
                await _wait_for_all_tasks(instant_checks)  # this step would change what they see
                instant_checks.clear()
                self._record_delay_cause(timeline[number], "an `expect` before it had not ended")
            steps = self._skip_or_shorten_late_faults(steps)
            step = steps.get(number)
            if step is not None and _runs_concurrently(step):  # such a step is alone in its group
                task = self._run.tasks.start(self._execute_step(number, step), f"step {number}")
                concurrent_steps.append(task)
                if isinstance(step, model.ExpectStep) and not step.within:
                    instant_checks.append(task)
                if is_background_step(step):
                    await asyncio.sleep(0)  # it begins before the next step
            elif steps:
                await self._files.before_steps(steps.values())
                for result in await self._run.execute_steps_simultaneously(steps):
                    self._meter.on_step_finished(result)
        await _wait_for_all_tasks(concurrent_steps)

    async def _prepare_simultaneous_steps(self, numbers: list[int]) -> dict[int, model.AnyStep]:
        """Wait until the simultaneous steps at the timeline indexes ``numbers`` are due.

        Return a mapping from index to step, without the steps that were skipped or have already been
        executed.
        """
        steps = {}
        for number in numbers:
            step = await self._prepare_step(number, self._scenario.timeline[number])
            if step is not None:
                steps[number] = step
        return steps

    async def _prepare_step(self, number: int, written: model.AnyStep) -> model.AnyStep | None:
        """Wait until a step is due, and return it with its roles replaced by container or node names.

        Steps that block the timeline, such as `wait`, are executed here. For those, and for skipped steps,
        return None.
        """
        run, now = self._run, self._testbed.now
        due = written.at + self._late(written)
        cause = describe_blocking_step(self._scenario.timeline[number - 1]) if number else SLOW_MACHINE
        self._delays.record_delay(max(now() - written.at, self._shift_s), cause)
        await self._testbed.sleep_until(due + self._shift_s)
        self._record_delay_cause(written, SLOW_MACHINE)
        if self._chaos_time_left_s(written) <= 0:
            return written  # it will be left out, so it waits for nothing
        began = now()
        is_needed = await run.lifecycle.tried_points.wait_for_turn(written)
        await self._wait_until_targets_are_up(written)
        if model.is_fault(written):
            await self._end_first_start()
            await self._early_end.wait_for_troubled_programs()
        self._shift_s += now() - began
        if not is_needed:
            return None
        self._record_delay_cause(written, "a container or host was not yet back from an earlier fault")
        step: model.AnyStep | None = written
        if isinstance(written, model.WaitStep):
            step = None
            await self._execute_step(number, self._limit_wait(written))
        elif roles := roles_of(written):
            step = await run.resolve_roles(number, written, ELECTION_S if written.id in self._until else 0.0)
            self._record_delay_cause(written, f"the timeline waited to learn who has {', '.join(roles)}")
        if isinstance(step, model.ExecStep) and step.blocks:
            await self._execute_step(number, step)
            step = None
        if written.id not in self._until:  # chaos does not move its own end
            self._stood_s += now() - began
        if step is not written:
            self._shift_s = now() - due  # slow steps before it count, too
        if step is None:
            self._meter.on_step_finished(run.log.steps[number][1])
        return step

    def _limit_wait(self, step: model.WaitStep) -> model.WaitStep:
        """Shorten a wait that may be for the effect of a fault which the selection has left out."""
        if step.optional or not self._lacks_fault:
            return step
        left_s = max(0.0, self._selection.lasts_s - self._testbed.now()) + WAIT_GRACE_S
        return replace(step, within=Seconds(min(step.within, left_s)), optional=True)

    def _record_delay_cause(self, step: model.AnyStep, cause: str) -> None:
        self._delays.record_delay(self._testbed.now() - step.at, cause)

    def _chaos_time_left_s(self, step: model.AnyStep) -> float:
        """Return the seconds until a random fault's `chaos` period ends; infinity for any other step."""
        return self._until.get(step.id, math.inf) + self._stood_s - self._testbed.now()

    def _skip_or_shorten_late_faults(self, steps: dict[int, model.AnyStep]) -> dict[int, model.AnyStep]:
        """Keep delayed random faults within their `chaos` period, and return the steps to execute.

        A fault that would begin after that period is dropped. A fault that would outlast it is shortened.
        """
        kept, reason = {}, self._delays.describe_delay_causes()
        for number, step in steps.items():
            if reason and self._until.get(step.id) != math.inf:  # the common recipe promises no times
                self._why_late[number] = reason
            left_s = round(self._chaos_time_left_s(step), 3)
            if model.is_fault(step) and (number not in self._selection or step.id in self._scenario.spare):
                self._lacks_fault = True
                self._meter.discard_skipped_fault_step(number)
            elif left_s <= 0:
                self._left_out.append(number)
                self._meter.discard_skipped_fault_step(number)
            elif reason and left_s < model.fault_duration_of(step):
                kept[number] = replace(step, lasts=Seconds(left_s))
            else:
                kept[number] = step
        return kept

    async def _wait_until_targets_are_up(self, step: model.AnyStep) -> None:
        """Wait until a step's targets run again after kills, pauses or restarts that should have ended.

        This keeps a slow restart on a busy machine from failing the step.
        """
        run = self._run
        used = container_of(step), source_of(step)
        names = [name for name in run.docker.containers if name in used]
        # A killed container must be started again before a random fault takes its host away.
        hosted = [
            name
            for name, placed in run.docker.containers.items()
            if placed.node == node_of(step) and step.id in self._until
        ]
        nodes = [node_of(step), *(run.docker.containers[name].node for name in names)]
        for fault in run.faults.active_faults():
            away = fault.step
            if fault.is_armed or crash_point_of(step):
                continue
            if isinstance(away, model.LifecycleStep) and (away.node or away.container) in (
                *nodes,
                *names,
                *hosted,
            ):
                # Other steps can be meant to meet a restart, and a command to meet another fault.
                restarts = isinstance(away, model.RestartStep) and isinstance(step, model.ExecStep)
                restarts &= not any(
                    model.fault_duration_of(other.step) for other in run.faults.active_faults()
                )
                if restarts or 0 < model.fault_duration_of(away) <= step.at - away.at:
                    await run.faults.wait_until_ended(fault)
        deadline = timeouts.Deadline(SETTLE_S)
        back = [node for node in run.docker.ended_nodes if not run.faults.is_node_unavailable(node)]
        for name in [name for name in names if run.docker.containers[name].node in back]:
            while await is_restarting(run.docker, name) and not deadline.is_over():
                await self._testbed.sleep_until(self._testbed.now() + timeouts.STEP_S)

    async def _execute_step(self, number: int, step: model.AnyStep) -> None:
        self._meter.on_step_finished(await self._run.execute_step(number, step))


def _group_simultaneous_steps(timeline: tuple[model.AnyStep, ...]) -> list[list[int]]:
    """Split the timeline into groups of step indexes that are executed together.

    Kills or pauses that are scheduled for the same instant share a group. Every other step has its own.
    """
    groups: list[list[int]] = []
    for number, step in enumerate(timeline):
        if groups and are_simultaneous(timeline[number - 1], step):
            groups[-1].append(number)
        else:
            groups.append([number])
    return groups


def _runs_concurrently(step: model.AnyStep) -> bool:
    """Return whether a step runs in the background, so that later steps do not wait for it."""
    if isinstance(step, model.ExecStep):
        return step.background or step.within > 0
    if isinstance(step, model.RestartStep):  # no other step may meet a container that does not exist
        return bool(step.container) and not step.new_container
    return isinstance(step, model.ExpectStep)


async def _wait_for_all_tasks(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        if not task.done():
            await asyncio.wait([task])
