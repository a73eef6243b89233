"""Decides who is to blame for a finding: the user's system, Shoal, or the machine.

Only the user's system can fail a run of a user's program. A finding that Shoal or the machine may have caused
becomes a reason why the run is undecided.
"""

import dataclasses
import math
from collections.abc import Callable, Collection, Iterable, Sequence

from msgspec.structs import replace

from shoal.judge.by_model.replicas import STAY_APART
from shoal.judge.verdict import DiscountedFinding, Finding, Verdict, discount, discount_findings
from shoal.node.model.gaps import Gap, GapLog
from shoal.runs.observers.slowdowns import InfrastructureSlowdown, SlowdownLog
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.gaps import excuse
from shoal.scenario.results.outcomes import CheckOutcome
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.testbed.snapshot import SwarmSnapshot

RECENT_S = 15.0
"""For this long after a stall, late results may still be caused by the stall."""
SWARM = "end"
"""The subject of the finding that Shoal's swarm has not recovered."""
SWARM_PARTS = ("tables", "names", "containers")
"""The causes of that finding. They distinguish it from a finding about a container that is named "end"."""


def _may_explain_finding_at(trouble: InfrastructureSlowdown, at: float, *, is_history: bool) -> bool:
    """Return whether a stall of Shoal or the machine may have caused a finding at time ``at``.

    Set ``is_history`` if the finding is a consistency violation, such as a lost write. Mere slowness
    cannot cause that, so the stall then counts only if it was severe enough to act like an injected
    fault.
    """
    # Work that was slowed down is late by the trouble's length at most. A stall can set off more.
    after_s = min(RECENT_S, trouble.ended - trouble.began) if trouble.is_load else RECENT_S
    return trouble.began <= at and (trouble.is_fault or (at <= trouble.ended + after_s and not is_history))


def _has_starved_clients(
    trouble: InfrastructureSlowdown, workload: WorkloadResult, fault: FaultEffect
) -> bool:
    """Return whether a trouble spans a fault, and clients got no answer from the fault's start on.

    All calls count that begin before the trouble ends. An answer shows that the machine was fast enough.
    """
    fault_ended = workload.ended if fault.ended is None else min(fault.ended, workload.ended)
    if fault.at < trouble.began or trouble.ended < fault_ended:
        return False
    tried = (call for call in workload.operations if fault.at <= call.began <= trouble.ended)
    return {call.outcome for call in tried if call.phase == "run"} == {"unknown"}


class FailureCauseClassifier:
    """Decides whether a finding is due to the user's system, or may be due to Shoal or a slow machine.

    A finding that one of the ``slowdowns`` may explain makes the run undecided instead of failed.
    """

    def __init__(
        self,
        named_invariants: Collection[str],
        gaps: Callable[[], GapLog],
        *,
        tests_programs: bool,
    ) -> None:
        self.gaps = gaps
        """Returns the log of what Shoal has not done as it was asked."""
        self.slowdowns = SlowdownLog()
        self.tests_programs = tests_programs
        """Whether a user's program is under test. If not, Shoal's swarm is."""
        self.describe_lateness: Callable[[], str] = str
        """Says how late Shoal has delivered delayed packets; "" if it was on time."""
        self._named = named_invariants
        self._first_bug = math.inf
        self._has_not_recovered = False

    def record_ineffective_changes(self, snapshot: SwarmSnapshot) -> None:
        """Keep the ineffective changes of the nodes, because a node forgets them when it restarts."""
        for node in snapshot.nodes.values():
            for change in node.ineffective_changes:
                self.gaps().record(Gap("imitated", f"on {node.name}, {change}"))

    def slowdown_that_explains(self, at: float, *, is_history: bool) -> InfrastructureSlowdown | None:
        """Return the first slowdown that may have caused a finding at time ``at``."""
        for trouble in self.slowdowns.periods:
            if _may_explain_finding_at(trouble, at, is_history=is_history):
                return trouble
        return None

    def attribute_blame(self, verdict: Verdict, *, is_history: bool = False) -> Verdict:
        """Return the verdict with findings downgraded to undecided if Shoal or the machine may be at fault.

        Set ``is_history`` for findings that mere slowness cannot cause, such as a lost write.
        """
        bugs = (
            finding.at
            for finding in verdict.findings
            if self._is_bug_of_shoal(finding) and finding.kind != "recovery"
        )
        self._has_not_recovered |= any(
            finding.subject == SWARM and self._is_bug_of_shoal(finding) for finding in verdict.findings
        )
        self._first_bug = min((self._first_bug, *bugs))
        return discount_findings(verdict, lambda finding: self._discount(finding, is_history=is_history))

    def attribute_outcomes(
        self, outcomes: Iterable[CheckOutcome], *, is_history: bool = False
    ) -> list[CheckOutcome]:
        """Return the outcomes, with a violation made unchecked if Shoal or the machine may be at fault."""
        return [
            outcome.with_verdict(self.attribute_blame(outcome.verdict, is_history=is_history))
            for outcome in outcomes
        ]

    def attribute_workload_blame(
        self, result: WorkloadResult, faults: Sequence[FaultEffect]
    ) -> WorkloadResult:
        """Return a workload's result, made undecided if a failure of Shoal or the machine may explain it."""
        verdict = self.attribute_blame(result.verdict, is_history=True)
        if verdict.word != "undecided" and (reason := self._describe_starvation(result, faults)):
            doubt = f"{result.name}: {reason}"
            if not verdict.findings:
                return replace(result, verdict=Verdict(undecided=(doubt,)), sentence=f"not decided: {reason}")
            findings = (finding.with_doubts(doubt) for finding in verdict.findings)
            verdict = dataclasses.replace(verdict, findings=tuple(findings))
        if verdict.findings or not result.verdict.findings:
            return replace(result, verdict=verdict)
        basis = result.basis and replace(result.basis, is_excused=True)
        return replace(result, verdict=verdict, basis=basis, sentence=f"not decided: {verdict.undecided[0]}")

    def _describe_starvation(self, workload: WorkloadResult, faults: Sequence[FaultEffect]) -> str:
        """Say which fault went untested because a trouble starved the clients, or return "".

        Each fault of the timeline must be tested. Of the random faults, one is enough.
        """
        starved = [
            (fault, trouble)
            for fault in faults
            for trouble in self.slowdowns.periods
            if _has_starved_clients(trouble, workload, fault)
        ]
        starved_steps = {fault.step for fault, _ in starved}
        effective = (fault for fault in faults if fault.matched and fault.at < workload.ended)
        has_tested_random_fault = any(
            fault.is_drawn and fault.step not in starved_steps for fault in effective
        )
        for fault, trouble in starved:
            if not (fault.is_drawn and has_tested_random_fault):
                starvation = f'no operation that began during "{fault.what}" got an answer'
                return f"{starvation}, and {trouble}: {trouble.remedy}"
        return ""

    def _is_bug_of_shoal(self, finding: Finding) -> bool:
        if finding.kind == "invariant":
            return self.tests_programs and finding.subject not in self._named
        return self.tests_programs and (
            finding.kind == "crash" or (finding.kind == "recovery" and finding.cause in SWARM_PARTS)
        )

    def _discount(self, finding: Finding, *, is_history: bool) -> DiscountedFinding | None:
        """Return the finding as discounted if Shoal or the machine may have caused it; otherwise None."""
        if finding.is_unknown:
            return DiscountedFinding(finding, "", finding.sentence)
        # No delay excuses a crash or a broken invariant: their grace periods leave troubles out.
        is_certain = finding.is_certain or finding.kind in ("crash", "invariant")
        is_timeless = is_history and finding.kind != "recovery" and finding.cause != STAY_APART
        if not is_certain and (trouble := self.slowdown_that_explains(finding.at, is_history=is_timeless)):
            return discount(finding, f"{trouble}: {trouble.remedy}")
        if finding.cause == "throughput" and (lateness := self.describe_lateness()):
            return discount(finding, lateness)
        if excused := excuse(self.gaps(), finding):
            return excused
        if self._is_bug_of_shoal(finding):
            cause = "the trouble is Shoal's, not your system's; please report it"
            return DiscountedFinding(finding, cause, f"{cause}: {finding.sentence}")
        if self._has_not_recovered and finding.kind == "recovery":
            cause = "Shoal's swarm has not recovered"
        elif self._first_bug <= finding.at and finding.subject not in self._named:
            cause = f"Shoal itself went wrong at {self._first_bug:z.1f} s"
        else:
            return None
        return DiscountedFinding(finding, cause, f"{cause}, so this does not count: {finding.sentence}")
