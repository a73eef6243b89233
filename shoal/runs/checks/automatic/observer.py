"""Records the facts of a run, and applies the automatic checks to them."""

import asyncio
import itertools
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from msgspec import structs

from shoal.docker.deployment.tracker import DockerClient
from shoal.judge.verdict import Finding, Verdict
from shoal.node.model.gaps import Gap
from shoal.runs.checks.automatic import disturbances
from shoal.runs.checks.automatic.crashes import check_no_crash, describe_abort, has_never_started
from shoal.runs.checks.automatic.disturbances import ApiRequest, PlayedStep
from shoal.runs.checks.automatic.facts import CLOCK_ERROR_S, Disturbance, ExpectedEnd, Facts, Stall
from shoal.runs.checks.automatic.probes import RecoveryProber
from shoal.runs.checks.automatic.programs import Successes, contacts_between_programs, programs_of_run
from shoal.runs.checks.automatic.watch_rules import check_never_falls
from shoal.runs.checks.automatic.wording import with_context, with_last_error
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.faults.record import FAULTS_MAX, FaultHistory
from shoal.runs.observers.watches import WatchRecorder
from shoal.runs.workload.clients import WorkloadRunner
from shoal.runs.workload.traffic import BackgroundTrafficRunner
from shoal.scenario.results.outcomes import SHOAL_IS_SOUND, CheckOutcome, verdict_of
from shoal.scenario.results.result import WatchAnswer
from shoal.scenario.results.samples import Samples
from shoal.scenario.schema import model
from shoal.scenario.schema.values import Seconds
from shoal.testbed.interface import Testbed
from shoal.testbed.transcript import ContainerOutput


class SeenEnd(NamedTuple):
    """A container that a script has found ended."""

    container: str
    at: float


class EndedCommand(NamedTuple):
    """A command that a script has run in a container."""

    step: model.ExecStep
    ended: float


@dataclass(slots=True)
class ScriptRecord:
    """What a script has done and seen outside of steps."""

    seen_ends: deque[SeenEnd] = field(default_factory=lambda: deque(maxlen=FAULTS_MAX))
    commands: deque[EndedCommand] = field(default_factory=lambda: deque(maxlen=FAULTS_MAX))
    requests: deque[ApiRequest] = field(default_factory=lambda: deque(maxlen=FAULTS_MAX))


@dataclass(slots=True, kw_only=True)
class ProgramObserver:
    """Applies the automatic checks to a run, if the run tests a program of the user."""

    testbed: Testbed
    docker: DockerClient
    faults: FaultHistory
    traffic: BackgroundTrafficRunner
    watches: WatchRecorder
    parties: FailureCauseClassifier
    say: Callable[[str], None]
    scenario: Callable[[], model.Scenario]
    steps: Callable[[], list[PlayedStep]]
    script: ScriptRecord = field(default_factory=ScriptRecord)
    _of_traffic: list[CheckOutcome] = field(default_factory=list)
    _of_last_end: list[CheckOutcome] = field(default_factory=list)

    async def finish_workload(self, workload: WorkloadRunner) -> Verdict:
        """Stop a workload mid-run, and return a verdict on whether its operations work after the faults."""
        prober = self.new_prober(self.scenario().settle_s)
        await prober.watch_containers(only_restarts=True)
        await workload.stop_and_do_final_reads(
            self.watches.describe_competing_leaders, self.say, self.is_intact
        )
        outcomes = await prober.try_workload(await self.read_facts(), workload)
        self._of_traffic += outcomes
        return verdict_of(self.parties.attribute_outcomes(outcomes))

    async def stop_traffic_and_watch_recovery(self, settle_s: float) -> None:
        """Stop the traffic, and give the system ``settle_s`` seconds to show that it has recovered."""
        prober, traffic = self.new_prober(settle_s), self.traffic
        workloads, requests = traffic.unfinished_workloads(), traffic.stop_requests()
        if self.parties.tests_programs:
            await prober.watch_containers(only_restarts=True)
        await traffic.stop_and_do_final_reads(
            self.watches.describe_competing_leaders, self.say, self.is_intact
        )
        if self.parties.tests_programs:
            if (requests or workloads) and _exit_count(facts := await self.read_facts()):
                await asyncio.gather(
                    *(prober.try_failing_requests(facts, traffic, *entry) for entry in requests.items()),
                    *(prober.try_failing_writes(facts, workload) for workload in workloads),
                )
            self._of_last_end = await prober.watch_containers()
        else:  # the swarm has its own check of recovery, but that cannot see a request that is wrong
            working = set(itertools.compress(traffic.samples.column("traffic"), traffic.samples.column("ok")))
            requests = {number: spec for number, spec in requests.items() if number not in working}
            if not requests:
                return
        facts = await self.read_facts()
        for outcomes in await asyncio.gather(
            *(prober.try_workload(facts, workload) for workload in workloads),
            *(prober.try_requests(facts, traffic, number, spec) for number, spec in requests.items()),
        ):
            self._of_traffic += outcomes
        of_watches = [
            await prober.compare_answers(facts, self.watches, name)
            for name, watch in self.watches.specs.items()
            if watch.same_at_end
        ]
        # The extra requests can have ended a program.
        if self.parties.tests_programs and _exit_count(await self.read_facts()) > _exit_count(facts):
            self._of_last_end = await prober.watch_containers()
        self._of_last_end += of_watches

    def outcomes(self, output: ContainerOutput) -> list[CheckOutcome]:
        """Return the outcomes so far. Those of the recovery exist only once the faults have ended."""
        if not self.parties.tests_programs:
            return self.parties.attribute_outcomes(self._of_traffic)
        facts = self._facts_from(output)
        of_exits = [check_no_crash(facts, program) for program in facts.programs.values()]
        outcomes = self.parties.attribute_outcomes([*of_exits, *self._of_last_end, *self._of_traffic])
        for name, watch in self.watches.specs.items():
            if watch.never_falls:
                outcomes += self.parties.attribute_outcomes(
                    [check_never_falls(facts, name, self.watches.answers)], is_history=True
                )
        return [*outcomes, *(SHOAL_IS_SOUND.unchecked(str(gap)) for gap in output.gaps if not gap.container)]

    def names_never_started(self, output: ContainerOutput) -> set[str]:
        """Return the containers and services that have never got beyond their start, unseen by the script."""
        if not any(process.failed_start for process in output.programs):
            return set()
        facts = self._facts_from(output)
        names = {
            program.name_in_keys for program in facts.programs.values() if has_never_started(facts, program)
        }
        return names - {name for name, _ in self.script.seen_ends}

    def add_context_to_replica_mismatch(self, finding: Finding, output: ContainerOutput) -> Finding:
        """Add the last logged error and the time of harm to a finding of the kind "replicas differ"."""
        if finding.kind != "replicas differ" or not finding.operations:
            return finding
        facts = self._facts_from(output)
        suspects = facts.programs_named(finding.operations[-1].client) or frozenset(facts.programs)
        sentence = with_last_error(facts, finding.sentence, suspects)
        if len(suspects) == 1 and not (facts.callers_of(suspects) or facts.calls_of[min(suspects)]):
            sentence += f". {min(suspects)} has never talked to another container: check its list of peers"
        return with_context(facts, replace(finding, sentence=sentence), suspects)

    async def is_intact(self, since: float) -> bool:
        """Return whether no fault has been in force, and no server has been down, since a time."""
        facts = await self.read_facts()
        if any(fault.may_last or fault.ended > since + CLOCK_ERROR_S for fault in facts.faults):
            return False
        for program in facts.programs.values():
            last = program.exits[-1] if program.exits else None
            has_finished = last and not (program.is_server or last.code or last.is_stopped)
            if last and not has_finished and (last.at > since or not program.is_running):
                return False
        return True

    def new_prober(self, settle_s: float) -> RecoveryProber:
        """Return a prober that gives the programs ``settle_s`` seconds from now."""
        return RecoveryProber(self.testbed, self.docker, self.read_facts, self.say, settle_s)

    async def read_facts(self) -> Facts:
        """Return what the run has recorded about the programs so far."""
        return self._facts_from(await self.testbed.read_container_output(with_lines=False))

    def _facts_from(self, output: ContainerOutput) -> Facts:
        if output.contacts_gap:  # a missing contact would turn an explained exit into a crash
            self.testbed.gaps().record(Gap("trouble", output.contacts_gap))
        for process in output.programs:
            if process.aborted:
                reason = describe_abort(process.container, process.aborted)
                self.testbed.gaps().record(Gap("lacking", reason, since=process.aborted_at - CLOCK_ERROR_S))
        played = sorted(self.steps(), key=lambda pair: pair[1].began)
        steps = [(step, done) for step, done in played if not (done.problem or done.is_skipped)]
        timeline = tuple(structs.replace(step, at=Seconds(done.began)) for step, done in steps)
        scenario = structs.replace(self.scenario(), timeline=timeline)
        seen_ends = [
            ExpectedEnd(name, at, "the script, which has seen its end", covers_error=True)
            for name, at in self.script.seen_ends
        ]
        facts = Facts(
            scenario=scenario,
            is_simulated=self.testbed.world == "simulated",
            now=self.testbed.now(),
            programs=programs_of_run(scenario, output, self.docker.containers, self._successes(steps)),
            contacts=contacts_between_programs(output),
            expected_ends=[*disturbances.ends_expected_by(steps), *seen_ends],
            stalls=[
                Stall(stall.began, stall.ended)
                for stall in self.parties.slowdowns.periods
                if not stall.is_load
            ],
            changed_role=self.traffic.stores.members_with_changed_role()
            | _changed_roles(self.watches.answers),
        )
        return self._with_disturbances(facts, steps)

    def _with_disturbances(self, facts: Facts, steps: list[PlayedStep]) -> Facts:
        self.faults.active_faults()  # ends those that have expired
        faults: list[Disturbance] = []
        for fault in self.faults.faults.values():
            if fault.why != "refusal" and not fault.is_armed:
                disturbance = disturbances.disturbance_of_fault(facts, fault)
                faults += [disturbance, *disturbances.disturbances_of_relays(facts, fault, disturbance)]
        facts = replace(facts, faults=tuple(faults))  # a stop that a fault has caused is no step's work
        faults += disturbances.disturbances_of_steps(facts, steps)
        for request in self.script.requests:
            faults += disturbances.disturbances_of_request(facts, request)
        commands = [
            disturbances.disturbance_of_command(facts, step, done.began, done.ended)
            for step, done in steps
            if isinstance(step, model.ExecStep | model.CommandStep)
        ]
        for command, ended in self.script.commands:
            commands.append(disturbances.disturbance_of_command(facts, command, command.at, ended))
        return replace(facts, faults=sorted(faults, key=lambda fault: fault.began), commands=commands)

    def _successes(self, steps: list[PlayedStep]) -> Iterator[Successes]:
        times: dict[tuple[str, str], list[float]] = {}
        specs = self.scenario().traffic
        for (number, server), moments in _times_of_answers(self.traffic.samples).items():
            spec = specs[number]
            if spec.kind == "fetch":  # the kernel answers a ping, whatever the program does
                times.setdefault((spec.source_containers[0], spec.targets[server]), []).extend(moments)
        for workload in self.traffic.workloads:
            for operation in workload.recording_so_far.operations:
                if operation.outcome == "ok":
                    times.setdefault(("", operation.route), []).append(operation.ended)
        for (source, target), moments in times.items():
            yield Successes(source, target, moments)
        for step, done in steps:
            if isinstance(step, model.ExpectStep) and step.fetches:
                yield Successes(step.source, step.fetches, [done.ended], is_regular=False)


def _times_of_answers(samples: Samples) -> dict[tuple[int, int], list[float]]:
    """Return when requests have succeeded, by their entry and server; at most about once a millisecond."""
    times: dict[tuple[int, int], list[float]] = {}
    column = samples.column
    columns = column("ok"), column("traffic"), column("server"), column("at"), column("took_s")
    for ok, number, server, at, took_s in zip(*columns, strict=True):
        if ok:
            moments = times.setdefault((number, server), [])
            if not moments or abs(at + took_s - moments[-1]) > 0.0009:
                moments.append(at + took_s)
    return times


def _changed_roles(answers: Iterable[WatchAnswer]) -> set[str]:
    """Return the containers whose last answer to a watch is another word than their first."""
    words: dict[tuple[str, str], list[str]] = {}
    for answer in answers:
        if answer.ok and answer.said.isalpha():
            words.setdefault((answer.watch, answer.container), []).append(answer.said)
    return {container for (_, container), said in words.items() if said[0] != said[-1]}


def _exit_count(facts: Facts) -> int:
    return sum(len(program.exits) for program in facts.programs.values())
