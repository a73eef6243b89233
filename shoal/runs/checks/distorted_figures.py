"""Marks the figures of a live run that Shoal's lateness has changed, and excuses the limits on them."""

from fractions import Fraction

from msgspec.structs import replace

from shoal.judge.verdict import DiscountedFinding, Finding, discount, discount_findings
from shoal.runs.checks.observations import RunObservations
from shoal.scenario.results.own_delays import REMEDY, OwnDelays, Period
from shoal.scenario.results.result import Result
from shoal.scenario.results.traffic_figures import format_latency
from shoal.scenario.schema.planned import is_measuring_step
lazy from shoal.scenario.results.distortions import (
    distortions_of_steps,
    distortions_of_traffic,
    lateness_of_request_s,
    percentile_of,
)

TAIL_FACTOR = 10
"""How many times as much as a typical request a distortion may have cost the slowest ones."""


def with_distortions(result: Result, run: RunObservations, own: OwnDelays) -> Result:
    """Return a live run's result with its distortions, and without the findings that they may explain."""
    steps = zip(run.scenario.timeline, run.steps, strict=True)
    measuring = [Period(done.began, done.ended) for step, done in steps if is_measuring_step(step)]
    distortions = list(distortions_of_steps(measuring, own)) if measuring else []
    # The reason to discount a finding, by its subject and its cause.
    excuses: dict[tuple[str, str], str] = {}
    of_steps = distortions[0].sentence if distortions else ""
    sources = list(result.sources())
    if own.packets.is_late and not (measuring or sources):  # a command may have printed a time
        return replace(result, troubles=(*result.troubles, own.packets.describe_lateness()))
    request_count = sum(len(source.requests.at) for source in sources)
    for source in sources:
        spec = run.scenario.traffic[source.position]
        found = list(
            distortions_of_traffic(source, own, request_count, spec.client_count if spec.model else 0)
        )
        distortions += found
        for name, limit_s in spec.latency.items():
            measured_s = percentile_of(source.requests.took_s, Fraction(name.removeprefix("p")))
            if found and measured_s - TAIL_FACTOR * sum(each.typical_s for each in found) <= limit_s:
                excuses[spec.name, name] = found[0].sentence
            elif measured_s - lateness_of_request_s(own.packets, measured_s, request_count) <= limit_s:
                late = format_latency(own.packets.mean_late_s)
                excuses[spec.name, name] = f"Shoal has delivered delayed packets {late} late on average"

    def excuse(finding: Finding) -> DiscountedFinding | None:
        reason = of_steps if finding.cause == "throughput" else excuses.get((finding.subject, finding.cause))
        return discount(finding, f"{reason}: {REMEDY}") if reason else None

    result = replace(result, distortions=tuple(dict.fromkeys(each.sentence for each in distortions)))
    outcomes = list(result.checks)
    for place, outcome in enumerate(outcomes):
        if any(map(excuse, outcome.verdict.findings)):
            outcomes[place] = outcome.with_verdict(discount_findings(outcome.verdict, excuse))
    return result.with_outcomes(outcomes)
