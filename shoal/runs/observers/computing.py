"""Starts the measuring of the programs' CPU time on virtual time, in the runs that need it."""

from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.model import AnyStep, ExecStep, Scenario
from shoal.testbed.computing import MeasuresComputing
from shoal.testbed.interface import Testbed


def measure_computing_for(part: Scenario, testbed: Testbed) -> None:
    """Let a testbed on virtual time measure the programs' CPU time, if the scenario limits a latency."""
    limits_s = list(filter(None, map(timeout_of_step_s, part.timeline)))
    for spec in filter(asks_programs, part.traffic):
        limits_s += spec.latency.values()
        if spec.may_lose is not None:
            limits_s.append(spec.timeout_s)
    if limits_s and isinstance(testbed, MeasuresComputing):
        testbed.measure_computing(min(limits_s))


def asks_programs(spec: ScenarioTraffic) -> bool:
    """Return whether programs answer the requests. Shoal itself answers pings and DNS queries."""
    return bool(spec.model) or spec.kind == "fetch"


def timeout_of_step_s(step: AnyStep) -> float | None:
    """Return the `timeout` that a step must keep; None if it has none, or may try again."""
    if isinstance(step, ExecStep) and not (step.may_fail or step.within):
        return step.timeout
    return None
