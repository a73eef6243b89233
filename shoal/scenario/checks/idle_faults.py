"""Makes a run undecided if its faults had no effect.

Each fault written in the timeline must affect something. Of those that `chaos` generates, one must.
"""

from __future__ import annotations

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.evidence import Evidence
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.schema.variant import Variant

REASONS_MAX = 10
"""How many faults are given as reasons why a run is undecided."""


def idle_faults(run: Evidence) -> Verdict:
    """Return a reason for each written fault that has affected nothing, and one if no drawn fault has."""
    variant = run.scenario if isinstance(run.scenario, Variant) else Variant.of(run.scenario)
    reasons = [
        f'"{one.what}" at {one.at:.1f} s touched nothing: {one.idle}'
        for one in run.faults
        if one.idle and (one.is_over or not run.is_cut)
        if not (one.is_drawn or one.unreached or one.id in variant.cut_short)
    ]
    if not run.is_cut and variant.drawn is not None and not variant.is_fork:
        drawn = [one for one in run.faults if one.is_drawn]
        if not variant.drawn:
            reasons.append("chaos drew no fault with this seed: make `every` shorter, or `until` later")
        elif drawn and not any(one.matched for one in drawn):
            reasons.append(
                f'no fault of chaos touched anything; the first is "{drawn[0].what}": {drawn[0].idle}'
            )
    return _undecided(reasons)


def unreached_faults(run: Evidence) -> Verdict:
    """Return a reason for each fault that cannot act in this world, and for those whose effect is unknown."""
    reasons = [f'"{one.what}" cannot act here: {one.unreached}' for one in run.faults if one.unreached]
    if dropped := sum(one.dropped_before for one in run.faults):
        reasons.append(
            f"the counts of the first {counted(dropped, 'fault')} were dropped, because a run keeps only "
            f"{len(run.faults):,}: split it into shorter runs"
        )
    return _undecided([*dict.fromkeys(reasons)])


def _undecided(reasons: list[str]) -> Verdict:
    if len(reasons) > REASONS_MAX:
        reasons[REASONS_MAX:] = [f"the same holds for {counted(len(reasons) - REASONS_MAX, 'more fault')}"]
    return Verdict(undecided=tuple(reasons))
