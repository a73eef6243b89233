"""Makes a run undecided if its faults had no effect.

Each fault written in the timeline must affect something. Of those that `chaos` or Maelstrom's `--nemesis`
generates, one must.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.evidence import Evidence
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.schema.model import WRITE, WaitStep
from shoal.scenario.schema.variant import Variant

REASONS_MAX = 10
"""How many faults are given as reasons why a run is undecided."""


class Effect(Protocol):
    """What a fault of a scenario or of a Maelstrom run has done."""

    @property
    def what(self) -> str:
        """The description of the fault."""

    @property
    def matched(self) -> int | None:
        """How many things it has touched."""

    @property
    def idle(self) -> str:
        """Why it has touched nothing, if so."""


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
        if drawn or not variant.drawn:
            reasons += idle_random_faults(drawn, "chaos", "make `every` shorter, or `until` later").undecided
    if not run.is_cut and _has_never_worked(run, variant):
        reasons.append("no request has ever succeeded, so no fault met a working system: check `traffic`")
    return _undecided(reasons)


def _has_never_worked(run: Evidence, variant: Variant) -> bool:
    """Return whether faults were meant for a working system, but no request succeeded."""
    if run.traffic.workloads or any(rule.model for rule in variant.judge):
        return False  # histories have their own rule
    has_wait = any(isinstance(step, WaitStep) and step.until == WRITE for step in variant.timeline)
    needs_success = has_wait or (variant.has_recipe and bool(variant.traffic))
    return needs_success and not any(sample.ok for sample in run.traffic.samples)


def idle_random_faults(drawn: Sequence[Effect], source: str, remedy: str) -> Verdict:
    """Return "undecided" unless a random fault has touched something. ``remedy`` says how to draw one."""
    if not drawn:
        return _undecided([f"{source} drew no fault with this seed: {remedy}"])
    if any(fault.matched for fault in drawn):
        return Verdict()
    first = drawn[0]
    return _undecided([f'no fault of {source} touched anything; the first is "{first.what}": {first.idle}'])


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
