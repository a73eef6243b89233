"""Finds the limits on latency that a run on virtual time cannot judge without the programs' CPU time.

These are `latency`, the `timeout` of traffic with `may_lose`, and the `timeout` of a command. `within` and
`recovery` are no such limits: they give a system's timers and retries their time.
"""

import math
from collections.abc import Iterator
from fractions import Fraction

from shoal.runs.checks.observations import RunObservations
from shoal.runs.checks.traffic_limits import allowed_failures
from shoal.runs.observers.computing import asks_programs, timeout_of_step_s
from shoal.scenario.results.outcomes import KEEPS_LIMITS, STEP_SUCCEEDS, Claim
from shoal.scenario.results.result import Result
from shoal.scenario.results.samples import Sample, Samples
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.testbed.computing import MeasuresComputing, TimeLimit
from shoal.testbed.interface import Testbed


def with_doubts_from_computing(result: Result, run: RunObservations, testbed: Testbed) -> Result:
    """Return the result, in which each limit is undecided that the programs' computing could break."""
    if not (limits := [*_time_limits(run)]):
        return result
    assert isinstance(testbed, MeasuresComputing), "each engine on virtual time does"
    return result.with_outcomes([*result.checks, *testbed.doubts_from_computing(limits)])


def _time_limits(run: RunObservations) -> Iterator[TimeLimit]:
    for traffic in run.traffic.finished:
        if asks_programs(traffic.spec):
            limits = _limits_of_traffic(traffic.spec, Samples.of(traffic.samples))
            yield from (limit for limit in limits if limit.spare >= 0)
    for step, done in zip(run.scenario.timeline, run.steps, strict=True):
        if (limit_s := timeout_of_step_s(step)) and not (done.problem or done.is_skipped):
            command = Sample(traffic=0, at=done.began, took_s=done.ended - done.began, ok=True)
            yield TimeLimit(
                claim=Claim(STEP_SUCCEEDS, done.what),
                figure="its time",
                key="its `timeout`",
                limit_s=float(limit_s),
                in_time=Samples.of([command]),
            )


def _limits_of_traffic(spec: ScenarioTraffic, samples: Samples) -> Iterator[TimeLimit]:
    """Yield the limits of an entry of `traffic`. One that is broken already has a negative ``spare``."""
    claim = Claim(KEEPS_LIMITS, spec.name)
    for name, limit_s in spec.latency.items():
        in_time = samples.where(took_s <= limit_s for took_s in samples.column("took_s"))
        allowed = math.floor((100 - Fraction(name.removeprefix("p"))) * len(samples) / 100)
        spare = allowed - (len(samples) - len(in_time))
        yield TimeLimit(
            claim=claim, figure=name, key="the limit", limit_s=float(limit_s), in_time=in_time, spare=spare
        )
    if spec.may_lose is not None:
        yield TimeLimit(
            claim=claim,
            figure="the time of more requests than `may_lose` allows",
            key="their `timeout`",
            limit_s=float(spec.timeout_s),
            in_time=samples.where(sample.ok and sample.took_s <= spec.timeout_s for sample in samples),
            spare=int(allowed_failures(spec.may_lose, len(samples))) - len(samples.failed()),
        )
