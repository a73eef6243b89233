"""Runs the automatic checks of one run, and keeps what they have found.

faults end --> containers restart --> final reads --> traffic works again --> containers stay up --> watches
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from msgspec import structs

from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.automatic import disturbances, watch_rules
from shoal.scenario.automatic.comeback import Comeback
from shoal.scenario.automatic.crashes import crashes
from shoal.scenario.automatic.facts import Facts, host_of
from shoal.scenario.automatic.works_again import WorksAgain, logged_errors
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.faults.record import FAULTS_MAX, FaultRecord
from shoal.scenario.observers.parties import Parties
from shoal.scenario.observers.watches import WatchRecorder
from shoal.scenario.results.result import StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.values import Seconds
from shoal.scenario.workload.clients import Workload
from shoal.scenario.workload.traffic import Traffic
from shoal.scenario.worlds.testbed import Testbed
from shoal.scenario.worlds.transcript import EXITS_MAX, Printed

NOTES_MAX = 20


@dataclass(slots=True, kw_only=True)
class AutomaticChecks:
    """The checks of one run. They do nothing unless a program of the user is under test."""

    testbed: Testbed
    docker: DockerClient
    faults: FaultRecord
    traffic: Traffic
    watches: WatchRecorder
    parties: Parties
    say: Callable[[str], None]
    scenario: Callable[[], model.Scenario]
    steps: Callable[[], list[tuple[model.AnyStep, StepResult]]]
    seen_exits: set[str] = field(default_factory=set)
    """The containers whose exit a script has seen, and judges itself."""
    has_script_executed: bool = False
    _by_script: deque[disturbances.Disturbance] = field(default_factory=lambda: deque(maxlen=FAULTS_MAX))
    _of_traffic: Verdict = field(default_factory=Verdict)
    _of_end: Verdict = field(default_factory=Verdict)
    _notes: list[str] = field(default_factory=list)

    def add(self, disturbance: disturbances.Disturbance) -> None:
        """Learn of a disturbance that is no step of the run."""
        self._by_script.append(disturbance)

    async def finish_workload(self, workload: Workload) -> Verdict:
        """Finish one workload while the run goes on. Return whether it works again."""
        await self._comeback().wait(only_restarts=True)
        await workload.finish(self.watches.unsettled, self.say)
        verdict = await (await self._works_again()).of_workload(workload)
        self._of_traffic += verdict
        return verdict

    async def finish(self) -> Verdict:
        """Finish the traffic and return its own verdict. Then check that the system has recovered."""
        if not self.parties.tests_programs:
            return await self.traffic.finish(self.watches.unsettled, self.say)
        comeback, workloads = self._comeback(), self.traffic.unfinished()
        requests = self.traffic.stop_requests()
        await comeback.wait(only_restarts=True)
        own = await self.traffic.finish(self.watches.unsettled, self.say)
        await comeback.wait()
        again = await self._works_again()
        verdicts = await asyncio.gather(
            *map(again.of_workload, workloads),
            *(again.of_requests(self.traffic, number, spec) for number, spec in requests.items()),
        )
        self._of_traffic = sum(verdicts, self._of_traffic)
        self._of_end, self._notes = await comeback.verdict(self.parties)
        self._notes += again.notes
        for name, watch in self.watches.specs.items():
            if watch.same_at_end:
                verdict = await watch_rules.same_at_end(again.facts, name, self.watches, self.testbed)
                self._of_end += self.parties.attributed(verdict)
        return own

    def found(self, printed: Printed) -> tuple[Verdict, tuple[str, ...]]:
        """Return the verdict so far, and notes on the exits and outages that are allowed."""
        if not self.parties.tests_programs:
            return Verdict(), ()
        facts = self._facts(printed)
        verdict, notes_by_name = crashes(facts, self.parties)
        unseen = [str(gap) for gap in printed.gaps if not gap.container]
        unseen += [
            f"{program.container} has exited {EXITS_MAX:,} times, which is the limit: make the run shorter"
            for program in printed.programs
            if len(program.exits) >= EXITS_MAX
        ]
        for name, watch in self.watches.specs.items():
            if watch.never_falls:
                fallen = watch_rules.never_falls(facts, name, self.watches.answers)
                verdict += self.parties.attributed(fallen, is_history=True)
        verdict += self._of_end + self._of_traffic + Verdict(undecided=tuple(unseen))
        failed = {finding.subject for finding in self._of_end.findings}
        notes = [note for name, note in notes_by_name if name not in failed]
        return verdict, (*self._notes, *notes)[:NOTES_MAX]

    def with_context(self, finding: Finding, printed: Printed) -> Finding:
        """Add the last error and the last fault to the judge's finding about a replica."""
        if finding.kind != "replicas differ" or not finding.operations:
            return finding
        facts, replica = self._facts(printed), finding.operations[-1].client
        context = *logged_errors(facts, [replica]), disturbances.fault_before(facts.disturbances, finding.at)
        return replace(finding, sentence=". ".join([finding.sentence, *context]))

    def _comeback(self) -> Comeback:
        return Comeback(self.testbed, self.docker, self._read_facts, self.say, self.scenario().settle_s)

    async def _works_again(self) -> WorksAgain:
        return WorksAgain(self.testbed, await self._read_facts(), self.parties, self.say)

    async def _read_facts(self) -> Facts:
        return self._facts(await self.testbed.output(with_lines=False))

    def _facts(self, printed: Printed) -> Facts:
        self.faults.in_force()  # ends those that have expired
        steps = sorted(self.steps(), key=lambda pair: pair[1].began)
        disturbed = [
            *disturbances.of_faults(self.faults.faults.values()),
            *disturbances.of_steps(steps, printed.programs),
            *self._by_script,
        ]
        disturbed = [change for change in disturbed if disturbances.has_acted(change, printed.programs)]
        timeline = tuple(structs.replace(step, at=Seconds(done.began)) for step, done in steps)
        return Facts(
            scenario=structs.replace(self.scenario(), timeline=timeline),
            is_simulated=self.testbed.world == "simulated",
            programs=printed.programs,
            containers=self.docker.containers,
            disturbances=sorted(disturbed, key=lambda disturbance: disturbance.began),
            troubles=self.parties.troubles,
            first_served=self._first_served(),
            seen_exits=self.seen_exits,
            has_script_executed=self.has_script_executed,
        )

    def _first_served(self) -> dict[str, float]:
        first: dict[str, float] = {}
        targets = [host_of(spec.to) if spec.kind == "fetch" else "" for spec in self.scenario().traffic]
        for sample in self.traffic.samples:
            if sample.ok:
                first.setdefault(targets[sample.traffic], sample.at)
        for workload in self.traffic.workloads:
            for operation in workload.recording.operations:
                if operation.outcome == "ok":
                    first.setdefault(operation.container, operation.began)
        return first
