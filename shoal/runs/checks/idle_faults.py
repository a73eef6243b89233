"""Makes a run undecided if its faults had no effect.

Each fault written in the timeline must affect something. Of the random faults that `chaos` or Maelstrom's
`--nemesis` generates, at least one must affect something.
"""

from collections.abc import Iterator, Sequence
from typing import Protocol

from shoal.judge.verdict import Verdict
from shoal.runs.checks.observations import RunObservations
from shoal.scenario.results.fault_effects import FaultEffect, counted
from shoal.scenario.results.outcomes import HAS_EFFECT, CheckOutcome, Claim
from shoal.scenario.schema.model import WRITE, WaitStep
from shoal.scenario.schema.variant import ScenarioWithChangedFaults

REASONS_MAX = 10
"""How many faults are given as reasons why a run is undecided."""
RANDOM_FAULTS_ACT = Claim(HAS_EFFECT, "the random faults")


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


def check_faults_had_effect(run: RunObservations) -> Iterator[CheckOutcome]:
    """Yield an outcome for each fault of the timeline, and one outcome for all random faults together."""
    variant = ScenarioWithChangedFaults.from_scenario(run.scenario)
    idle_count = 0
    for fault in run.faults:
        if fault.is_drawn or fault.unreached or (run.is_cut and not fault.is_over):
            continue
        claim = _claim_about(fault)
        if not fault.idle:
            yield claim.held(str(fault))
        elif fault.id in variant.cut_short:
            yield claim.waived("the fork", f"{claim.subject} was ended before it touched anything")
        else:
            idle_count += 1
            if idle_count <= REASONS_MAX:
                yield claim.unchecked(f"{claim.subject} touched nothing: {fault.idle}")
    if idle_count > REASONS_MAX:
        more = counted(idle_count - REASONS_MAX, "more fault")
        yield Claim(HAS_EFFECT, more).unchecked(f"the same holds for {more}")
    if run.is_cut:
        return
    if variant.drawn is not None and not variant.is_fork:
        drawn = [fault for fault in run.faults if fault.is_drawn]
        if drawn or not variant.drawn:
            remedy = "make `every` shorter, or `until` later"
            yield RANDOM_FAULTS_ACT.judged(check_random_faults_had_effect(drawn, "chaos", remedy))
    if _has_no_successful_request(run, variant):
        yield Claim(HAS_EFFECT, "all faults").unchecked(
            "no request has ever succeeded, so no fault met a working system: check `traffic`"
        )


def _claim_about(fault: FaultEffect) -> Claim:
    return Claim(HAS_EFFECT, f'"{fault.what}" at {fault.at:.1f} s')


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
        return Verdict(undecided=(f"{source} generated no fault with this seed: {remedy}",))
    if any(fault.matched for fault in drawn):
        return Verdict()
    first = drawn[0]
    reason = f'no fault of {source} touched anything; the first is "{first.what}": {first.idle}'
    return Verdict(undecided=(reason,))


def check_unsupported_faults(run: RunObservations) -> Iterator[CheckOutcome]:
    """Yield the outcomes of the faults that the engine could not apply, or whose effect is unknown."""
    for fault in run.faults:
        if fault.unreached:
            yield _claim_about(fault).unchecked(f'"{fault.what}" cannot act here: {fault.unreached}')
    if dropped := sum(fault.dropped_before for fault in run.faults):
        first = f"the first {counted(dropped, 'fault')}"
        yield Claim(HAS_EFFECT, first).unchecked(
            f"the counts of {first} were dropped, because a run keeps only "
            f"{len(run.faults):,}: split it into shorter runs"
        )
