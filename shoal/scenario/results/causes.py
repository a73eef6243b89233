"""Names the fault that has caused a finding, if the evidence of its run shows that.

The last fault before a finding is often harmless, because a loss can be found long after it happened. So only
the faults in the time of harm are suspects. On virtual time, search/causes.py tests them with further runs.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

from msgspec import structs

from shoal.judge.verdict import Finding, Harm, Line
from shoal.scenario.results.fault_effects import FaultEffect, counted
from shoal.scenario.results.output_excerpt import finding_with_recent_output, unusual_output_after_faults
from shoal.scenario.results.result import Result
from shoal.scenario.results.workload_result import WorkloadResult

INSTANT_S = 0.001
DESTRUCTIVE_KINDS = ("kill", "restart", "damage")
"""The faults that can destroy data which was stored before they began."""


@dataclass(frozen=True, slots=True)
class Suspect:
    """One fault of a run, with its effect on each of its targets."""

    effects: tuple[FaultEffect, ...]

    @property
    def steps(self) -> tuple[int, ...]:
        """The positions of its steps in the timeline."""
        return tuple(effect.step for effect in self.effects)

    @property
    def began(self) -> float:
        """When it hit its first target."""
        return min(effect.at for effect in self.effects)

    @property
    def ended(self) -> float:
        """When it left its last target; infinity if it is still in force."""
        return max(math.inf if effect.ended is None else effect.ended for effect in self.effects)

    @property
    def is_destructive(self) -> bool:
        """Whether it can destroy data that was stored before it began."""
        return any(effect.kind in DESTRUCTIVE_KINDS for effect in self.effects)

    @property
    def has_hit_the_disk(self) -> bool:
        """Whether it has interrupted or undone a disk call, or damaged a file."""
        return any(effect.undone or effect.point or effect.kind == "damage" for effect in self.effects)

    def overlaps(self, harm: Harm) -> bool:
        """Return whether the fault was in force at some time of the harm."""
        return self.began <= harm.until and harm.since <= self.ended

    def __str__(self) -> str:
        return " and ".join(f'"{effect.what}" at {effect.at:z.1f} s' for effect in self.effects)


def suspects_of(result: Result) -> list[Suspect]:
    """Return the faults that have happened in a run, in the order of their steps."""
    by_id: dict[str, list[FaultEffect]] = {}
    for effect in sorted(result.faults, key=lambda effect: effect.step):
        if effect.ended_by != "refusal":
            by_id.setdefault(effect.id, []).append(effect)
    return [Suspect(tuple(effects)) for effects in by_id.values()]


def harm_of(finding: Finding) -> Harm:
    """Return the time of a finding's harm. If its check knows none, it spans its operations, or the run."""
    since = min((operation.begin for operation in finding.operations), default=0.0)
    return finding.harm or Harm(since, finding.at, seen_at=finding.at)


def describe_period(harm: Harm) -> str:
    """Say when the harm was done."""
    return f"The harm was done between {harm.since:z.1f} and {harm.until:z.1f} s"


def with_cause_from_evidence(result: Result, printed: Sequence[Line]) -> Result:
    """Add the time of harm to a run's first finding, with the fault if only one can have done it."""
    if not result.verdict.findings:
        return result
    finding, faults = result.verdict.findings[0], suspects_of(result)
    harm = harm_of(finding)
    suspects = [fault for fault in faults if fault.overlaps(harm)]
    if not (faults and harm.is_lasting):
        return with_cause(result, harm, None, "", printed)
    if len(suspects) == 1 and _can_explain(suspects[0], result, harm):
        remark = f"{describe_period(harm)}. The only fault in that time: {suspects[0]}"
        if not suspects[0].has_hit_the_disk:
            remark += ". One run cannot rule out a coincidence"
        return with_cause(result, harm, suspects[0], remark, printed)
    remark = f"{describe_period(harm)}, with {counted(len(suspects), 'fault')} in that time"
    if any(fault.ended < harm.since for fault in faults):  # such as a partition that has left two leaders
        remark += ". An earlier fault may have prepared it"
    return with_cause(result, harm, None, f"{remark}. This run does not show the cause", printed)


def _can_explain(fault: Suspect, result: Result, harm: Harm) -> bool:
    """Return whether more than its time speaks against a fault. A store can also lose data by itself."""
    if not (fault.is_destructive or any(effect.hits for effect in fault.effects)):
        return False
    if not result.verdict.findings[0].operations:  # an exit or an outage
        return fault.began <= harm.seen_at + INSTANT_S
    if fault.has_hit_the_disk:
        return True
    if harm.written_at is not None and fault.began <= harm.written_at + INSTANT_S:
        return True
    return fault.is_destructive and any(
        _lacks_last_write(workload, fault.began) for workload in result.workloads
    )


def _lacks_last_write(workload: WorkloadResult, at: float) -> bool:
    """Return whether the last write before a time is lost, or a write that overlaps it."""
    confirmed = (call for call in workload.operations if (call.kind, call.outcome) == ("write", "ok"))
    writes = [write for write in confirmed if write.ended <= at + INSTANT_S]
    last_began = max((write.began for write in writes), default=math.inf)
    return any(write.is_lost and write.ended >= last_began for write in writes)


def with_cause(
    result: Result, harm: Harm, cause: Suspect | None, remark: str, printed: Sequence[Line]
) -> Result:
    """Replace what a run's first finding says about its cause, and show the output from the time of harm."""
    old = result.verdict.findings[0]
    lines = [remark] if remark else []
    if cause is not None:
        lines += [f"  {effect.undone}" for effect in cause.effects if effect.undone]
    harm = replace(harm, steps=cause.steps if cause else (), remark="".join(f"\n{line}" for line in lines))
    sentence = old.sentence.removesuffix(harm_of(old).remark) + harm.remark
    new = replace(old, sentence=sentence, harm=harm)
    if new.harm_seen_at != old.harm_seen_at:
        new = finding_with_recent_output(new, printed)
    new_output = unusual_output_after_faults(printed, result.faults, harm)
    return structs.replace(with_first_finding(result, new), new_output=new_output)


def with_first_finding(result: Result, new: Finding) -> Result:
    """Return a failed run's result with a revised version of its first finding."""
    old, outcomes = result.verdict.findings[0], []
    for outcome in result.checks:
        findings = tuple(new if finding == old else finding for finding in outcome.verdict.findings)
        outcomes.append(structs.replace(outcome, verdict=replace(outcome.verdict, findings=findings)))
    return result.with_outcomes(outcomes)


def damaging_crash_of(result: Result) -> Suspect | None:
    """Return the crash that has caused a run's first finding, or else the last crash in its time of harm."""
    if not result.verdict.findings:
        return None
    harm = harm_of(result.verdict.findings[0])
    crashes = [fault for fault in suspects_of(result) if fault.is_destructive]
    guilty = [crash for crash in crashes if crash.steps == harm.steps]
    return next(reversed(guilty or [crash for crash in crashes if crash.overlaps(harm)]), None)
