"""Adds the preceding errors, faults and container output to the findings of a run."""

import itertools
from collections.abc import Sequence
from dataclasses import dataclass, replace

from shoal.judge.verdict import Finding, Line
from shoal.runs.checks.automatic.observer import ProgramObserver
from shoal.runs.disk_context import append_disk_fault_remarks
from shoal.runs.faults.first_start import FirstStart
from shoal.runs.faults.record import FaultHistory
from shoal.scenario.results.outcomes import CheckOutcome, Claim
from shoal.scenario.results.output_excerpt import finding_with_recent_output
from shoal.testbed.transcript import ContainerOutput


@dataclass(frozen=True, slots=True)
class FindingContext:
    """What a run knows about the time before its findings."""

    programs: ProgramObserver
    faults: FaultHistory
    first_start: FirstStart
    output: ContainerOutput
    output_of_commands: Sequence[Line]

    async def added_to(self, outcomes: list[CheckOutcome]) -> list[CheckOutcome]:
        """Return the outcomes with this context in each of their findings."""
        if any(outcome.verdict.findings for outcome in outcomes):
            await self.first_start.find_untouched_files()
        return [self._in_outcome(outcome) if outcome.verdict.findings else outcome for outcome in outcomes]

    def _in_outcome(self, outcome: CheckOutcome) -> CheckOutcome:
        findings = tuple(map(self._in_finding, outcome.verdict.findings))
        return Claim(outcome.check, outcome.subject).judged(replace(outcome.verdict, findings=findings))

    def _in_finding(self, finding: Finding) -> Finding:
        finding = self.programs.add_context_to_replica_mismatch(finding, self.output)
        finding = append_disk_fault_remarks(finding, self.faults.faults.values(), self.first_start)
        return finding_with_recent_output(
            finding, itertools.chain(self.output.lines, self.output_of_commands)
        )
