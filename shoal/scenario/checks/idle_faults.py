"""Makes a run undecided if its faults had no effect.

Each fault written in the timeline must affect something. Of those that `chaos` generates, one must.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from shoal.judge.verdict import Verdict
from shoal.scenario.results.fault_effects import FaultEffect, counted
from shoal.scenario.schema.model import AnyStep, Scenario
from shoal.scenario.schema.roles import roles_of
from shoal.scenario.schema.variant import Variant

REASONS_MAX = 10
"""How many faults are given as reasons why a run is undecided."""


def fault_verdict(scenario: Scenario, effects: Sequence[FaultEffect], *, is_whole: bool) -> Verdict:
    """Return the reasons why faults leave a run undecided. ``is_whole``: the timeline ran to its end."""
    variant = scenario if isinstance(scenario, Variant) else None
    reasons = unreached(effects)
    reasons += [
        idle_text(one)
        for one in effects
        if one.idle and one.is_over and not one.is_drawn and not one.unreached
        if variant is None or not variant.is_cut_short(scenario.timeline[one.step])
    ]
    if is_whole and variant is not None and variant.drawn is not None and not variant.is_fork:
        reasons += _idle_chaos([effect for effect in effects if effect.is_drawn], variant.drawn)
    if len(reasons) > REASONS_MAX:
        reasons[REASONS_MAX:] = [f"the same holds for {counted(len(reasons) - REASONS_MAX, 'more fault')}"]
    return Verdict(undecided=tuple(reasons))


def unreached(effects: Sequence[FaultEffect]) -> list[str]:
    """Return a reason for each fault that cannot act in this world, and for those whose effect is unknown."""
    reasons = [f'"{one.what}" cannot act here: {one.unreached}' for one in effects if one.unreached]
    if dropped := sum(one.dropped_before for one in effects):
        reasons.append(
            f"the counts of the first {counted(dropped, 'fault')} were dropped, because a run keeps only "
            f"{len(effects):,}: split it into shorter runs"
        )
    return [*dict.fromkeys(reasons)]


def idle_text(effect: FaultEffect) -> str:
    """Return the message for a fault that affected nothing, with a hint."""
    return f'"{effect.what}" at {effect.at:.1f} s touched nothing: {effect.idle}'


def _idle_chaos(drawn: Sequence[FaultEffect], steps: Sequence[AnyStep]) -> Iterator[str]:
    if not drawn and any(map(roles_of, steps)):
        return  # each of them is undecided already, because it found no holder
    if not drawn:
        yield "chaos drew no fault with this seed: make `every` shorter, or `until` later"
    elif not any(effect.matched for effect in drawn):
        yield f'no fault of chaos touched anything; the first is "{drawn[0].what}": {drawn[0].idle}'
