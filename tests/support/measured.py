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


def open_loop(answer, rate=100, lasts=10.0):
    """Return requests at a fixed rate. ``answer`` maps the time of sending to (took_s, ok)."""
    return [request(at, *answer(at)) for at in (number / rate for number in range(round(rate * lasts)))]


def closed_loop(answer, clients=1, pause_s=0.005, lasts=10.0):
    """Return the requests of clients that each wait for their answer."""
    samples = []
    for client in range(clients):
        at = client * pause_s / clients
        while at < lasts:
            samples.append(request(at, *answer(at)))
            at = samples[-1].ended + pause_s
    return samples
