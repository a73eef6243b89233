"""Makes a run undecided if its faults had no effect.

Each fault written in the timeline must affect something. Of the random faults that `chaos` or Maelstrom's
`--nemesis` generates, at least one must affect something.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.evidence import RunObservations
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.schema.model import WRITE, WaitStep
from shoal.scenario.schema.variant import ScenarioWithChangedFaults

REASONS_MAX = 10
"""How many faults are given as reasons why a run is undecided."""


class FaultEffectProtocol(Protocol):
    """The interface for reading whether a fault affected anything, in a scenario or a Maelstrom run."""

    @property
    def what(self) -> str:
        """The description of the fault."""

    @property
    def matched(self) -> int | None:
        """How many packets, calls or other units were in the fault's scope."""

    @property
    def idle(self) -> str:
        """The reason why the fault affected nothing, or "" if it had an effect."""


def check_faults_had_effect(run: RunObservations) -> Verdict:
    """Return an undecided verdict if a fault of the timeline had no effect, or if no random fault had any."""
    variant = (
        run.scenario
        if isinstance(run.scenario, ScenarioWithChangedFaults)
        else ScenarioWithChangedFaults.from_scenario(run.scenario)
    )
    reasons = [
        f'"{fault.what}" at {fault.at:.1f} s touched nothing: {fault.idle}'
        for fault in run.faults
        if fault.idle and (fault.is_over or not run.is_cut)
        if not (fault.is_drawn or fault.unreached or fault.id in variant.cut_short)
    ]
    if not run.is_cut and variant.drawn is not None and not variant.is_fork:
        drawn = [fault for fault in run.faults if fault.is_drawn]
        if drawn or not variant.drawn:
            reasons += check_random_faults_had_effect(
                drawn, "chaos", "make `every` shorter, or `until` later"
            ).undecided
    if not run.is_cut and _has_no_successful_request(run, variant):
        reasons.append("no request has ever succeeded, so no fault met a working system: check `traffic`")
    return _undecided_verdict(reasons)


def _has_no_successful_request(run: RunObservations, variant: ScenarioWithChangedFaults) -> bool:
    """Return whether the scenario's faults were meant to follow a successful request, but none succeeded."""
    if run.traffic.workloads or any(rule.model for rule in variant.judge):
        return False  # histories have their own rule
    has_wait = any(isinstance(step, WaitStep) and step.until == WRITE for step in variant.timeline)
    needs_success = has_wait or (variant.uses_common_recipe and bool(variant.traffic))
    return needs_success and not any(sample.ok for sample in run.traffic.samples)


def check_random_faults_had_effect(drawn: Sequence[FaultEffectProtocol], source: str, remedy: str) -> Verdict:
    """Return an undecided verdict unless at least one of the random faults ``drawn`` had an effect.

    ``source`` names the generator of the faults in the message. ``remedy`` is advice for the user, which is
    shown if no fault was generated at all.
    """
    if not drawn:
        return _undecided_verdict([f"{source} drew no fault with this seed: {remedy}"])
    if any(fault.matched for fault in drawn):
        return Verdict()
    first = drawn[0]
    return _undecided_verdict(
        [f'no fault of {source} touched anything; the first is "{first.what}": {first.idle}']
    )


def check_unsupported_faults(run: RunObservations) -> Verdict:
    """Return an undecided verdict if the engine could not apply a fault, or a fault's effect is unknown."""
    reasons = [
        f'"{fault.what}" cannot act here: {fault.unreached}' for fault in run.faults if fault.unreached
    ]
    if dropped := sum(fault.dropped_before for fault in run.faults):
        reasons.append(
            f"the counts of the first {counted(dropped, 'fault')} were dropped, because a run keeps only "
            f"{len(run.faults):,}: split it into shorter runs"
        )
    return _undecided_verdict([*dict.fromkeys(reasons)])


def _undecided_verdict(reasons: list[str]) -> Verdict:
    if len(reasons) > REASONS_MAX:
        reasons[REASONS_MAX:] = [f"the same holds for {counted(len(reasons) - REASONS_MAX, 'more fault')}"]
    return Verdict(undecided=tuple(reasons))
