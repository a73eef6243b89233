"""Counts the confirmed writes before, during and after each fault. One that came too early tests nothing."""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from shoal.judge.verdict import Verdict
from shoal.scenario.models.base import confirmed_writes
from shoal.scenario.results.fault_effects import FaultEffect, counted
from shoal.scenario.results.workload_result import Risk, WorkloadResult


def with_risks(
    result: WorkloadResult, faults: Iterable[FaultEffect], ends: Sequence[float] | None = None
) -> WorkloadResult:
    """Add what each fault has put at risk. ``ends``: when writes were confirmed, if ``result`` lacks some.

    A pass becomes undecided if a written fault came too early, or all drawn faults did.
    """
    writes = confirmed_writes(result.operations)
    ends = sorted((one.ended for one in writes) if ends is None else ends)
    risks = {fault: _risk(fault, ends) for fault in faults if fault.matched}
    result = replace(result, risks=tuple(risks.values()))
    early = [
        fault for fault, risk in risks.items() if not (risk.before or (risk.during and not _wipes(fault)))
    ]
    if any(
        risk.before and _wipes(fault) for fault, risk in risks.items()
    ):  # so an early kill tests catching up
        early = [fault for fault in early if not risks[fault].during]
    if sum(fault.is_drawn for fault in early) < sum(fault.is_drawn for fault in risks):
        early = [fault for fault in early if not fault.is_drawn]
    if not early or result.verdict.word != "passed":
        return result
    first, more = early[0], f" and {counted(len(early) - 1, 'more fault')}" if early[1:] else ""
    reason = (
        f'"{first.what}" at {first.at:.1f} s{more} came before the first write was confirmed, at '
        f"{ends[0] if ends else result.ended:.1f} s: choose a later time, or let a `wait` come first"
    )
    return replace(
        result, sentence=f"not decided: {reason}", verdict=Verdict(undecided=(f"{result.name}: {reason}",))
    )


def _risk(fault: FaultEffect, ends: Sequence[float]) -> Risk:
    before = bisect_right(ends, fault.at)
    until_end = bisect_right(ends, math.inf if fault.ended is None else fault.ended)
    return Risk(step=fault.step, before=before, during=until_end - before, after=len(ends) - until_end)


def _wipes(fault: FaultEffect) -> bool:
    """Return whether a fault tests what a program still has when it starts again."""
    return fault.kind in ("kill", "restart") and fault.ended is not None
