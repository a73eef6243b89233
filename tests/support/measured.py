"""Makes results from requests whose truth is known."""

from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.result import Result
from shoal.scenario.results.samples import Sample, Samples
from shoal.scenario.results.traffic_figures import TrafficEntry


def fault(at, ended=None, kind="kill", step=0, **fields):
    return FaultEffect(
        step=step,
        what=f"{kind} it",
        kind=kind,
        at=at,
        ended=ended,
        unit="container",
        matched=1,
        hits=1,
        **fields,
    )


def request(at, took_s, ok=True, traffic=0, **fields):
    return Sample(traffic=traffic, at=round(at, 9), took_s=round(took_s, 9), ok=ok, **fields)


def result_of(samples, faults=(), names=("fetch",), world="live", seed=0, **fields):
    return Result(
        title="A run",
        world=world,
        seed=seed,
        samples=Samples.of(samples),
        entries=tuple(TrafficEntry(name=name) for name in names),
        faults=tuple(faults),
        **fields,
    )
