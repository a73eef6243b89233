"""Defines Run, which executes steps on a testbed, runs the checks, and builds the result.

Scenario timelines, scripts, tests and labs all drive a Run in the same way. They call
``start_observers_and_traffic``, then ``execute_step`` for each step, and then ``end_faults_and_check`` and
``check_and_build_result``.
"""

import asyncio
from collections.abc import Mapping
from functools import partial

from msgspec.structs import replace

from shoal.docker.compose.outages import ContainerOutageRecorder
from shoal.docker.deployment.tracker import DockerClient
from shoal.judge.verdict import Finding, Undecided
from shoal.node.tasks import TaskScope
from shoal.runs.background import BackgroundStepRunner
from shoal.runs.checks.automatic.observer import ProgramObserver
from shoal.runs.checks.convergence import SwarmRecoveryCheck
from shoal.runs.checks.durability import DurabilityDoubts
from shoal.runs.checks.expectations import count_drops
from shoal.runs.checks.invariants.catalogue import create_invariants
from shoal.runs.checks.invariants.invariant import SETTLE_S
from shoal.runs.checks.invariants.runner import INTERVAL_S, InvariantRunner
from shoal.runs.checks.observations import Check, RunObservations
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.checks.started import has_user_programs_under_test
from shoal.runs.checks.table import run_checks
from shoal.runs.checks.traffic_limits import with_extent_of_losses
from shoal.runs.faults.effects import SystemUnderTest
from shoal.runs.faults.first_start import FirstStart
from shoal.runs.faults.record import FaultHistory
from shoal.runs.finding_context import FindingContext
from shoal.runs.log import Emit, RunLog, ignore_progress
from shoal.runs.observers.service_history import ServiceHistory
from shoal.runs.observers.slowdowns import InfrastructureSlowdown
from shoal.runs.observers.stalls import StallDetector
from shoal.runs.observers.watches import LONGER, WatchRecorder
from shoal.runs.run_result import result_from_observations
from shoal.runs.script_hooks import ScriptActivityTracker
from shoal.runs.step_executor import StepExecutor, StepSkipped
from shoal.runs.step_results import (
    NOT_DONE,
    build_step_result,
    report_failed_undo,
    report_step_result,
    report_step_start,
    report_swarm_recovery,
)
from shoal.runs.true_times import TimeAuditor
from shoal.runs.wait_step import WaitStepExecutor
from shoal.runs.workload.pace import interval_of_bursts
from shoal.runs.workload.traffic import BackgroundTrafficRunner
from shoal.scenario.results.acceptance import with_accepted_failures
from shoal.scenario.results.causes import with_cause_from_evidence
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.outcomes import (
    RUN_IS_COMPLETE,
    SHOAL_IS_SOUND,
    STEP_SUCCEEDS,
    Claim,
)
from shoal.scenario.results.result import Result, StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.distance import longest_round_trip_s
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.roles import RoleNotResolved
from shoal.scenario.schema.step import with_default_id
from shoal.scenario.schema.step_keys import node_of, source_of
from shoal.scenario.schema.swarm_steps import RemoveNodeStep
from shoal.scenario.schema.values import Seconds
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.testbed.failure_facts import NO_FACTS, FailureFacts
from shoal.testbed.interface import StepFailed, Testbed


class Run:
    """One run of a scenario, script or lab: executes steps on a testbed, and computes the verdict.

    ``emit`` is called with the time and text of each progress line.
    """

    def __init__(
        self,
        scenario: model.Scenario,
        testbed: Testbed,
        seed: int = 0,
        emit: Emit = ignore_progress,
        docker: DockerClient | None = None,
    ) -> None:
        self.scenario, self.testbed, self.seed = scenario, testbed, seed
        self.parties = FailureCauseClassifier(
            scenario.invariants,
            testbed.gaps,
            tests_programs=has_user_programs_under_test(scenario),
        )
        self.invariants = self._new_invariant_runner()
        self.log: RunLog = RunLog(testbed.now, emit, self.invariants, self.parties)
        self.docker, self._services = docker or DockerClient(testbed), ServiceHistory(self.log.log_progress)
        self.tasks = TaskScope(self._on_task_crashed)
        self.background = BackgroundStepRunner(self.tasks, self.execute_step)
        self.faults = FaultHistory(testbed.now, self.docker.containers)
        self.watches = WatchRecorder(
            testbed, self.docker, self.log.log_progress, self.faults.is_node_unavailable
        )
        self.traffic = BackgroundTrafficRunner(
            testbed, self.docker, self.faults, self.tasks, partial(self.log.fail_run, "traffic")
        )
        self.watches.find_primary = self.traffic.stores.find_primary
        self.executor: StepExecutor = self._create_step_executor()
        self.lifecycle, self.lateness = self.executor.lifecycle, self.executor.lateness
        self._times = TimeAuditor(testbed, self.tasks, self.lateness)
        self.parties.describe_lateness = self.lateness.describe
        self.lifecycle.tried_points.spared = scenario.spare
        self.first_start = FirstStart(testbed, self.docker)
        self.recovery = SwarmRecoveryCheck(testbed, self.docker, lambda: self.parties.tests_programs)
        self._project = ContainerOutageRecorder(
            testbed, self.docker, self.log.log_progress, self.faults.is_node_unavailable
        )
        self.stalls = StallDetector(
            testbed, self.docker, self.faults, self.parties.slowdowns, self.log.log_progress, SETTLE_S
        )
        self.invariants.readers += self._services.record_snapshot, self.stalls.detect_expired_leases
        self.is_broken = asyncio.Event()
        """Set once an invariant is violated, a task of the run has crashed, or a seed has failed for good."""
        self.crash: BaseException | None = None
        self._tests_containers = False
        """Whether the user's containers are under test, and not only Shoal's swarm."""
        self.automatic: ProgramObserver = self._new_program_observer()
        self.durability = DurabilityDoubts(
            testbed, self.docker, self.traffic, self.lifecycle.spared_files, lambda: self.scenario
        )
        self.script = ScriptActivityTracker(self.log, self.automatic, self.fault_effects, self.durability)
        self._is_finished = False
        self._aims: dict[int, dict[str, str]] = {}
        self._has_recovered = False
        self._lease_s: float | None = None
        """The lease of the swarm's hosts; None if the run does not wait for them to recover."""

    def _new_invariant_runner(self) -> InvariantRunner:
        # While users' programs are under test, the swarm itself is only checked regularly.
        runner = InvariantRunner(
            (),
            self._on_invariant_violated,
            self.testbed.now,
            self.parties.slowdowns.has_any_since,
            each_change=lambda: not self.parties.tests_programs,
        )
        runner.packets.flight_s += longest_round_trip_s(self.testbed.topology)
        runner.readers.append(self.parties.record_ineffective_changes)
        return runner

    def _create_step_executor(self) -> StepExecutor:
        progress = WaitStepExecutor(
            self.testbed, self.traffic, self.watches, self.faults, lambda: self.scenario
        )
        not_returned = partial(report_failed_undo, self.log)
        return StepExecutor(self.testbed, self.docker, progress, self.faults, self.tasks, not_returned)

    def _new_program_observer(self) -> ProgramObserver:
        return ProgramObserver(
            testbed=self.testbed,
            docker=self.docker,
            faults=self.faults,
            traffic=self.traffic,
            watches=self.watches,
            parties=self.parties,
            say=self.log.log_progress,
            scenario=lambda: self.scenario,
            steps=self.log.steps_for_verdict,
        )

    async def start_observers_and_traffic(
        self,
        *,
        shares_cluster: bool = False,
        snapshot_every_s: float = INTERVAL_S,
        records_outages: bool = True,
    ) -> None:
        """Start observing the swarm, and start the scenario's traffic and watches.

        Set ``shares_cluster`` if the run uses an existing cluster that stays in use afterwards, as in a lab.
        The run then checks only the invariants that its scenario names, and does not wait for recovery.
        Without ``records_outages``, a Compose project is not polled, and the result lists no services.
        """
        scenario, testbed = self.scenario, self.testbed
        if shares_cluster:
            await self.docker.discover_containers()
        await self.lateness.start()
        first = await testbed.take_swarm_snapshot()
        self._services.record_snapshot(first)
        self.executor.expectations.drops_before = count_drops(first)
        # Hosts that form swarms of their own use other stores, which no snapshot shows.
        if scenario.invariants or (first.members and not shares_cluster):
            self.invariants.set_invariants(create_invariants(scenario.invariants))
            self.invariants.has_events = testbed.world == "simulated" and not shares_cluster
            if not shares_cluster:
                self._lease_s = first.lease_s
                testbed.register_observer(self.invariants, closely=True)
            checking = self.invariants.check_snapshots_periodically(
                testbed, self._should_throttle_snapshots, snapshot_every_s
            )
            self.tasks.start(checking, "invariants")
        if testbed.can_stall and not shares_cluster:  # others may pause the hosts of a shared cluster
            self.tasks.start(self.stalls.run(self.tasks), "stalls")
        self.scenario = replace(scenario, traffic=(), watch={}, judge=())
        await self.add_partial_scenario(scenario, records_outages=records_outages)

    def _should_throttle_snapshots(self) -> bool:
        """Return whether to take snapshots of the swarm's state less often than usual.

        This is the case if polling is expensive on the testbed, the scenario names no invariants, and no
        swarm service has been seen.
        """
        return self.testbed.avoids_polling and not (self.scenario.invariants or self._services.answers)

    async def add_partial_scenario(
        self, part: model.Scenario, *, is_scripted: bool = False, records_outages: bool = True
    ) -> None:
        """Add the traffic, watches, rules and Compose project of a partial scenario to the running run."""
        old, self._is_finished = self.scenario, False
        self.scenario = replace(
            old,
            compose=old.compose or part.compose,
            traffic=old.traffic + part.traffic,
            watch=old.watch | part.watch,
            judge=old.judge + part.judge,
            data=old.data | part.data,
        )
        self._tests_containers |= bool(part.compose or part.judge or part.traffic or part.watch)
        self.parties.tests_programs |= has_user_programs_under_test(part)
        if part.compose and records_outages:
            await self._project.start_polling(self.tasks)
        self._times.prepare_for(part)
        is_paced = self.testbed.has_virtual_time and not is_scripted
        for number, spec in enumerate(part.traffic, len(old.traffic)):
            settle = old.settle if spec.settle is None else spec.settle
            bursts_s = interval_of_bursts(spec, part, self.seed) if is_paced else None
            paced = replace(spec, settle=settle, every=Seconds(bursts_s) if bursts_s else spec.every)
            self.traffic.start(number, paced, self.seed, is_scripted=is_scripted, has_bursts=bool(bursts_s))
        for name, watch in part.watch.items():
            self.watches.start(name, watch, self.tasks)

    def on_membership_change(self) -> None:
        """Turn off the swarm's recovery and convergence checks, because a host leaves or joins a swarm."""
        self._lease_s, self.stalls.expects_members = None, False
        self.invariants.set_invariants([rule for rule in self.invariants.invariants if not rule.within_s])
        self.log.log_progress(
            "the members of the swarm change: recovery and agreement of hosts are not checked any more"
        )

    # -- steps ------------------------------------------------------------------------------------

    async def resolve_roles(
        self, number: int, step: model.AnyStep, within_s: float = 0.0
    ) -> model.AnyStep | None:
        """Replace each role in a step, such as `role=master`, by the name of its current container or host.

        Unless exactly one container has the role, record the step as skipped and return None.
        """
        began = self.testbed.now()
        try:
            aimed, self._aims[number] = await self.watches.resolve_roles(step, within_s)
        except RoleNotResolved as error:
            self.log.record_step(
                step, build_step_result(number, step, began, self.testbed.now(), skipped=str(error))
            )
            reason = f'"{describe_step(step)}" at {began:.1f} s was {NOT_DONE}{error}'
            self.log.add_outcome(Claim(STEP_SUCCEEDS, describe_step(step)).unchecked(reason), number)
            return None
        return aimed

    async def execute_step(self, number: int, step: model.AnyStep, *, names_step: bool = True) -> StepResult:
        """Execute a step, and record and return its result. Raises Unsupported.

        Roles in the step must already be replaced by names. With ``names_step``, a failure message begins
        with the description of the step.
        """
        step, began = with_default_id(step, number), self.testbed.now()
        if isinstance(step, PartitionStep):
            step = step.with_other_side(self.docker.containers)
        problem = said = skipped = ""
        facts = NO_FACTS
        self._has_recovered = self._is_finished = False
        self._tests_containers |= isinstance(step, model.ExecStep) or bool(source_of(step))
        only_step = model.Scenario(title="", timeline=(step,))
        self.durability.add_step(step)
        self._times.prepare_for(only_step)
        self.parties.tests_programs |= has_user_programs_under_test(only_step)
        report_step_start(self.log, step, self.faults.active_faults())
        try:
            said = await self.executor.execute_step(number, step, self.seed)
        except StepFailed as error:
            problem, said, facts = str(error), error.output, error.facts
        except Undecided as error:
            problem, facts = str(error), FailureFacts.of_error(error)
            self.parties.slowdowns.record(
                InfrastructureSlowdown(began, self.testbed.now(), "a watch did not answer in time", LONGER)
            )
        except StepSkipped as error:
            skipped = str(error)
        done = build_step_result(number, step, began, self.testbed.now(), skipped=skipped)
        done = replace(done, problem=problem, said=done.said or said, aimed=self._aims.pop(number, {}))
        self.log.record_step(step, done)
        removed = step.node if isinstance(step, RemoveNodeStep) and not (problem or step.fails) else ""
        if removed in self.docker.living:
            self.on_membership_change()
        report_step_result(self.log, step, done, facts, names_step=names_step)
        return done

    async def execute_steps_simultaneously(self, steps: Mapping[int, model.AnyStep]) -> list[StepResult]:
        """Execute several kills or pauses simultaneously, or a single step of any kind.

        None of the targeted nodes is restarted or resumed until all of them have gone down.
        """
        if len(steps) == 1:
            return [await self.execute_step(number, step) for number, step in steps.items()]
        async with self.lifecycle.halt_nodes_together(
            [node for step in steps.values() if (node := node_of(step))]
        ):
            return await asyncio.gather(*(self.execute_step(number, step) for number, step in steps.items()))

    # -- the end ----------------------------------------------------------------------------------

    async def wait_for_recovery(self) -> bool:
        """Wait for the swarm to recover, and fail the run if that exceeds the scenario's `recovery` time.

        Return True if the swarm recovered. Return False without waiting if a fault is still active, or if no
        step has run since the previous call.
        """
        is_disturbed = any(model.fault_duration_of(fault.step) for fault in self.faults.active_faults())
        if self._has_recovered or is_disturbed or self._lease_s is None:
            return False
        self._has_recovered = True
        # A dead host stays a member until its lease ends.
        lease_s = self._lease_s if len(self.docker.living) < len(self.testbed.node_names()) else 0.0
        times = await self.recovery.wait_for_recovery(lease_s + self.scenario.recovery)
        report_swarm_recovery(self.log, times, self.scenario.recovery)
        return times.everything is not None

    async def end_faults_and_check(self, settle_s: float | None = None) -> None:
        """End the faults and the traffic, and give the system ``settle_s``, or else `settle`, to recover."""
        await self.background.wait_for_all()
        if self._is_finished:
            return
        self._is_finished = True
        try:
            await self.executor.execute_heal_step(model.HealStep(at=Seconds()))
        except StepFailed as error:
            self.log.add_outcome(RUN_IS_COMPLETE.unchecked(f"the faults could not be ended: {error}"))
        has_recovered = await self.wait_for_recovery()
        await self.automatic.stop_traffic_and_watch_recovery(settle_s or self.scenario.settle_s)
        await self._project.stop_polling()
        # Beside a user's system, this line would read as if that had recovered.
        if has_recovered and not self.parties.tests_programs:
            self.log.log_progress("Shoal's emulated hosts are in sync")

    async def fault_effects(self) -> tuple[FaultEffect, ...]:
        """Return when each fault began and ended, and what it has affected so far."""
        subject = SystemUnderTest(
            containers=self._tests_containers or self.script.tests_containers,
            services=bool(self._services.answers),
        )
        effects = await self.executor.counter.effects_so_far(subject)
        drawn = self.scenario.drawn or () if isinstance(self.scenario, ScenarioWithChangedFaults) else ()
        return tuple(replace(effect, is_drawn=effect.id in drawn) for effect in effects)

    async def check_and_build_result(self, *, is_cut: bool = False, leave_out: Check | None = None) -> Result:
        """Run all checks except ``leave_out`` on the run so far, and return the run's result.

        Set ``is_cut`` if the run has stopped before its last step.
        """
        testbed, log = self.testbed, self.log
        if not is_cut:
            self.invariants.on_snapshot(await testbed.take_swarm_snapshot())
        await self.lateness.read_all()
        now, effects = testbed.now(), await self.fault_effects()
        done, output = log.steps_for_verdict(), await testbed.read_container_output()
        log.add_outcome(SHOAL_IS_SOUND.judged(testbed.collect_new_node_crashes()))
        evidence = RunObservations(
            spared=await self.durability.record_gaps(),
            scenario=replace(self.scenario, timeline=tuple(step for step, _ in done)),
            is_simulated=testbed.world == "simulated",
            now=now,
            is_cut=is_cut,
            steps=tuple(result for _, result in done),
            faults=self.script.faults_required_to_have_effect(effects),
            output=output,
            never_started=self.automatic.names_never_started(output),
            automatic=self.automatic.outcomes(output),
            unread=self.script.unhandled_workload_failures,
            parties=self.parties,
            docker=self.docker,
            traffic=self.traffic,
            watches=self.watches,
            invariants=self.invariants,
            expectations=self.executor.expectations,
        )
        checked = run_checks(evidence, leave_out)
        outcomes = log.all_outcomes([*checked.outcomes, *self.background.outcomes_of_unfinished_steps()])
        context = FindingContext(self.automatic, self.faults, self.first_start, output, log.outputs)
        outcomes = await context.added_to([with_extent_of_losses(outcome, evidence) for outcome in outcomes])
        result = result_from_observations(evidence, testbed.world, self.seed).with_outcomes(outcomes)
        result = replace(
            result,
            workloads=tuple(checked.histories),
            answers=(*self.watches.answers, *self._services.answers),
            services=tuple(self._project.services.values()),
            figures=dict(self.executor.commands.figures),
            faults=effects,
            story=tuple(log.story),
            delays=self.lateness.totals if self.lateness.totals.delivered else None,
        )
        result = self._times.audited(result, evidence)
        return with_cause_from_evidence(with_accepted_failures(result, self.scenario.accept), output.lines)

    def _on_invariant_violated(self, broken: Finding) -> None:
        text = f"{broken.subject} is broken: {broken.sentence}"
        self.log.fail_run("invariant", broken.subject, text, FailureFacts.of_finding(broken))
        self.is_broken.set()

    def _on_task_crashed(self, name: str, error: BaseException) -> None:
        self.log.fail_run("crash", name, f"{name} ended with {error!r}", FailureFacts.of_error(error))
        self.crash = error
        self.is_broken.set()
