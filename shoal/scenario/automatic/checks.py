"""Runs the crash and recovery checks that every user program gets, and collects their findings.

After the faults have ended, it waits for containers to restart, lets the workloads do their final reads,
checks that containers stay up and that requests succeed again, and checks the answers of the watches.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from msgspec import structs

from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.automatic import disturbances, watch_rules
from shoal.scenario.automatic.comeback import ContainerRecoveryCheck
from shoal.scenario.automatic.crashes import judge_crashes
from shoal.scenario.automatic.facts import RecoveryCheckContext, hostname_of_traffic_target
from shoal.scenario.automatic.works_again import TrafficRecoveryCheck, describe_last_logged_error
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.faults.record import FAULTS_MAX, FaultHistory
from shoal.scenario.observers.parties import FailureCauseClassifier
from shoal.scenario.observers.watches import WatchRecorder
from shoal.scenario.results.result import StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.values import Seconds
from shoal.scenario.workload.clients import WorkloadRunner
from shoal.scenario.workload.traffic import BackgroundTrafficRunner
from shoal.scenario.worlds.testbed import Testbed
from shoal.scenario.worlds.transcript import EXITS_MAX, ContainerOutput

NOTES_MAX = 20


@dataclass(slots=True, kw_only=True)
class CrashAndRecoveryChecker:
    """The crash and recovery checks of a run. They apply only if a user's program is under test."""

    testbed: Testbed
    docker: DockerClient
    faults: FaultHistory
    traffic: BackgroundTrafficRunner
    watches: WatchRecorder
    parties: FailureCauseClassifier
    say: Callable[[str], None]
    scenario: Callable[[], model.Scenario]
    steps: Callable[[], list[tuple[model.AnyStep, StepResult]]]
    seen_exits: set[str] = field(default_factory=set)
    """The containers whose exit a script has observed. The automatic checks ignore these exits."""
    has_script_executed: bool = False
    _script_disturbances: deque[disturbances.DisruptiveAction] = field(
        default_factory=lambda: deque(maxlen=FAULTS_MAX)
    )
    _traffic_verdict: Verdict = field(default_factory=Verdict)
    _final_verdict: Verdict = field(default_factory=Verdict)
    _notes: list[str] = field(default_factory=list)

    def record_disruptive_action(self, disturbance: disturbances.DisruptiveAction) -> None:
        """Record a disruptive action, such as a `kill` command, that a script has done outside of a step."""
        self._script_disturbances.append(disturbance)

    async def finish_workload(self, workload: WorkloadRunner) -> Verdict:
        """Stop a workload mid-run, and return a verdict on whether its operations work after the faults."""
        await self._create_container_recovery_check().wait_for_containers(only_restarts=True)
        await workload.stop_and_do_final_reads(self.watches.describe_competing_leaders, self.say)
        verdict = await (await self._create_traffic_recovery_check()).check_workload(workload)
        self._traffic_verdict += verdict
        return verdict

    async def stop_traffic_and_check_recovery(self) -> Verdict:
        """Stop the traffic, check that the system has recovered, and return the traffic's verdict."""
        if not self.parties.tests_programs:
            return await self.traffic.stop_and_do_final_reads(
                self.watches.describe_competing_leaders, self.say
            )
        comeback, workloads = self._create_container_recovery_check(), self.traffic.unfinished_workloads()
        requests = self.traffic.stop_requests()
        await comeback.wait_for_containers(only_restarts=True)
        own = await self.traffic.stop_and_do_final_reads(self.watches.describe_competing_leaders, self.say)
        await comeback.wait_for_containers()
        again = await self._create_traffic_recovery_check()
        verdicts = await asyncio.gather(
            *map(again.check_workload, workloads),
            *(again.check_requests(self.traffic, number, spec) for number, spec in requests.items()),
        )
        self._traffic_verdict = sum(verdicts, self._traffic_verdict)
        self._final_verdict, self._notes = await comeback.verdict(self.parties)
        self._notes += again.notes
        for name, watch in self.watches.specs.items():
            if watch.same_at_end:
                verdict = await watch_rules.check_watch_answers_agree_at_end(
                    again.facts, name, self.watches, self.testbed
                )
                self._final_verdict += self.parties.attribute_blame(verdict)
        return own

    def verdict_and_notes(self, printed: ContainerOutput) -> tuple[Verdict, tuple[str, ...]]:
        """Return the verdict of the crash, recovery and watch checks so far, and notes for the summary.

        The notes list the exits and outages that the scenario allows. ``printed`` is the containers' output.
        """
        if not self.parties.tests_programs:
            return Verdict(), ()
        facts = self._check_context_from_output(printed)
        verdict, notes_by_name = judge_crashes(facts, self.parties)
        unseen = [str(gap) for gap in printed.gaps if not gap.container]
        unseen += [
            f"{program.container} has exited {EXITS_MAX:,} times, which is the limit: make the run shorter"
            for program in printed.programs
            if len(program.exits) >= EXITS_MAX
        ]
        for name, watch in self.watches.specs.items():
            if watch.never_falls:
                fallen = watch_rules.check_watch_never_decreases(facts, name, self.watches.answers)
                verdict += self.parties.attribute_blame(fallen, is_history=True)
        verdict += self._final_verdict + self._traffic_verdict + Verdict(undecided=tuple(unseen))
        failed = {finding.subject for finding in self._final_verdict.findings}
        notes = [note for name, note in notes_by_name if name not in failed]
        return verdict, (*self._notes, *notes)[:NOTES_MAX]

    def add_context_to_replica_mismatch(self, finding: Finding, printed: ContainerOutput) -> Finding:
        """Add the last logged error and the last fault to a finding of the kind "replicas differ"."""
        if finding.kind != "replicas differ" or not finding.operations:
            return finding
        facts, replica = self._check_context_from_output(printed), finding.operations[-1].client
        context = (
            *describe_last_logged_error(facts, [replica]),
            disturbances.describe_preceding_fault(facts.disturbances, finding.at),
        )
        return replace(finding, sentence=". ".join([finding.sentence, *context]))

    def _create_container_recovery_check(self) -> ContainerRecoveryCheck:
        return ContainerRecoveryCheck(
            self.testbed, self.docker, self._collect_check_context, self.say, self.scenario().settle_s
        )

    async def _create_traffic_recovery_check(self) -> TrafficRecoveryCheck:
        return TrafficRecoveryCheck(self.testbed, await self._collect_check_context(), self.parties, self.say)

    async def _collect_check_context(self) -> RecoveryCheckContext:
        return self._check_context_from_output(await self.testbed.read_container_output(with_lines=False))

    def _check_context_from_output(self, printed: ContainerOutput) -> RecoveryCheckContext:
        self.faults.active_faults()  # ends those that have expired
        steps = sorted(self.steps(), key=lambda pair: pair[1].began)
        disturbed = [
            *disturbances.disruptions_from_faults(self.faults.faults.values()),
            *disturbances.disruptions_from_steps(steps, printed.programs),
            *self._script_disturbances,
        ]
        disturbed = [
            change
            for change in disturbed
            if disturbances.did_disruption_take_effect(change, printed.programs)
        ]
        timeline = tuple(structs.replace(step, at=Seconds(done.began)) for step, done in steps)
        return RecoveryCheckContext(
            scenario=structs.replace(self.scenario(), timeline=timeline),
            is_simulated=self.testbed.world == "simulated",
            programs=printed.programs,
            containers=self.docker.containers,
            disturbances=sorted(disturbed, key=lambda disturbance: disturbance.began),
            troubles=self.parties.troubles,
            first_served=self._first_success_times(),
            seen_exits=self.seen_exits,
            has_script_executed=self.has_script_executed,
        )

    def _first_success_times(self) -> dict[str, float]:
        first: dict[str, float] = {}
        targets = [
            hostname_of_traffic_target(spec.to) if spec.kind == "fetch" else ""
            for spec in self.scenario().traffic
        ]
        for sample in self.traffic.samples:
            if sample.ok:
                first.setdefault(targets[sample.traffic], sample.at)
        for workload in self.traffic.workloads:
            for operation in workload.recording_so_far.operations:
                if operation.outcome == "ok":
                    first.setdefault(operation.container, operation.began)
        return first
