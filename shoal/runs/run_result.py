"""Builds the Result of a run from the run's observations."""

from shoal.runs.checks.assertions import assertions_in_output
from shoal.runs.checks.observations import RunObservations
from shoal.runs.checks.started import describe_error_exits
from shoal.runs.observers.leaders import find_rival_leaders
from shoal.scenario.results.result import Result
from shoal.scenario.results.traffic_figures import RequestRate, TrafficEntry


def result_from_observations(evidence: RunObservations, world: str, seed: int) -> Result:
    """Build a run's Result from its observations.

    The caller adds the remaining fields, such as the outcomes, the workloads and the effects of faults.
    """
    return Result(
        title=evidence.scenario.title,
        world=world,
        seed=seed,
        lasted_s=evidence.now,
        steps=tuple(evidence.steps),
        samples=evidence.traffic.samples_so_far(),
        entries=tuple(
            TrafficEntry(
                name=spec.name,
                rate=evidence.traffic.rates.get(number, RequestRate()),
                starts_commands=spec.has_command_per_operation or evidence.traffic.uses_commands(number),
            )
            for number, spec in enumerate(evidence.scenario.traffic)
        ),
        rivals=find_rival_leaders(evidence.watches.answers, evidence.watches.sole_roles),
        errors=describe_error_exits(evidence.scenario, evidence.output),
        allowed=tuple(outcome.detail for outcome in evidence.automatic if outcome.state == "waived"),
        assertions=assertions_in_output(evidence.output),
        broken=tuple(evidence.invariants.broken),
        troubles=tuple(map(str, evidence.parties.slowdowns.periods)),
        moments=evidence.invariants.snapshots,
    )
