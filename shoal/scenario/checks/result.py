"""Builds the Result of a run from the run's observations and its verdict."""

from __future__ import annotations

from shoal.judge.verdict import Verdict
from shoal.scenario.checks.assertions import assertions_in_output
from shoal.scenario.checks.evidence import RunObservations
from shoal.scenario.checks.started import describe_error_exits
from shoal.scenario.observers.leaders import find_rival_leaders
from shoal.scenario.results.result import Result


def result_from_observations(evidence: RunObservations, verdict: Verdict, world: str, seed: int) -> Result:
    """Build a run's Result from its observations and its verdict.

    The caller adds the remaining fields, such as the workloads and the effects of faults.
    """
    # What the judge finds at the end can be the cause of what failed during the run.
    findings = sorted(verdict.findings, key=lambda finding: finding.at)
    return Result(
        title=evidence.scenario.title,
        world=world,
        seed=seed,
        lasted_s=evidence.now,
        steps=tuple(evidence.steps),
        samples=tuple(evidence.traffic.samples),
        rivals=find_rival_leaders(evidence.watches.answers, evidence.watches.sole_roles),
        errors=describe_error_exits(evidence.scenario, evidence.output),
        assertions=assertions_in_output(evidence.output),
        broken=tuple(evidence.invariants.broken),
        verdict=Verdict(tuple(findings), verdict.undecided),
        troubles=tuple(map(str, evidence.parties.troubles)),
        moments=evidence.invariants.snapshots,
    )
