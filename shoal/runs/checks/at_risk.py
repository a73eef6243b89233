"""Counts the confirmed writes before, during and after each fault, to find faults that risked nothing."""

import math
from bisect import bisect_right
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from shoal.judge.verdict import Verdict
from shoal.node.model.gaps import Gap
from shoal.scenario.results.fault_effects import FaultEffect, counted
from shoal.scenario.results.gaps import doubts_from
from shoal.scenario.results.workload_result import WorkloadResult, WriteCountsAroundFault
from shoal.scenario.workload_models.base import confirmed_writes


def with_write_counts_around_faults(
    result: WorkloadResult, faults: Iterable[FaultEffect], ends: Sequence[float] | None = None
) -> WorkloadResult:
    """Add to a workload's result how many writes were confirmed before, during and after each fault.

    A fault before the first confirmed write cannot lose data. So a pass becomes undecided if any hand-written
    fault, or every random fault, came that early. ``ends`` gives the confirmation times of all writes, in
    case ``result`` holds only part of the history.
    """
    if ends is None:
        ends = [write.ended for write in confirmed_writes(result.operations)]
    ends = sorted(ends)
    risks = {fault: _count_writes_around_fault(fault, ends) for fault in faults if fault.matched}
    result = replace(result, risks=tuple(risks.values()))
    early_faults = _faults_before_first_write(risks)
    if not early_faults or result.verdict.word != "passed":
        return result
    first, *others = early_faults
    more = f" and {counted(len(others), 'more fault')}" if others else ""
    first_write_at = ends[0] if ends else result.ended
    reason = (
        f'"{first.what}" at {first.at:.1f} s{more} came before the first write was confirmed, at '
        f"{first_write_at:.1f} s: choose a later time, or let a `wait` come first"
    )
    return replace(
        result, sentence=f"not decided: {reason}", verdict=Verdict(undecided=(f"{result.name}: {reason}",))
    )


def with_spared_files(result: WorkloadResult, spared: Sequence[Gap]) -> WorkloadResult:
    """Make a workload that has passed undecided if its power failures could not reach some files."""
    if not spared or result.verdict.word != "passed":
        return result
    return replace(result, sentence=f"not decided: {spared[0]}", verdict=doubts_from(spared))


def _faults_before_first_write(risks: dict[FaultEffect, WriteCountsAroundFault]) -> list[FaultEffect]:
    """Return the faults that came too early to put a confirmed write at risk."""
    was_durability_tested = any(
        risk.before and _fault_tests_durability(fault) for fault, risk in risks.items()
    )
    premature = []
    has_useful_random_fault = False
    for fault, risk in risks.items():
        # Once another kill has tested durability, an early kill is useful too: it tests catching up.
        if _fault_tests_durability(fault) and not was_durability_tested:
            writes_at_risk = risk.before
        else:
            writes_at_risk = risk.before + risk.during
        if not writes_at_risk:
            premature.append(fault)
        elif fault.is_drawn:
            has_useful_random_fault = True
    if has_useful_random_fault:
        return [fault for fault in premature if not fault.is_drawn]
    return premature


def _count_writes_around_fault(fault: FaultEffect, ends: Sequence[float]) -> WriteCountsAroundFault:
    before = bisect_right(ends, fault.at)
    until_end = bisect_right(ends, math.inf if fault.ended is None else fault.ended)
    return WriteCountsAroundFault(
        step=fault.step, before=before, during=until_end - before, after=len(ends) - until_end
    )


def _fault_tests_durability(fault: FaultEffect) -> bool:
    """Return whether a fault restarts a program, and so tests which of its data survive."""
    return fault.kind in ("kill", "restart") and fault.ended is not None
