"""Computes the error rate and the latency percentiles of traffic, before, during and after each fault."""

import math
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from fractions import Fraction

import msgspec

from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.samples import Sample

LATE_S = 0.1
"""A request is late if it begins more than this after its time, and after the next one was due."""


class RequestStatistics(msgspec.Struct, frozen=True, kw_only=True):
    """The error rate and latency percentiles of a set of requests. Failed requests count in the latencies."""

    requests: int
    failed: int
    error_rate: float
    """From 0 to 1."""
    p50_s: float
    p95_s: float
    p99_s: float


class StatisticsAroundFault(msgspec.Struct, frozen=True, kw_only=True):
    """The error rates and latencies of the requests before, during and after one fault.

    The field ``before``, ``during`` or ``after`` is None if there was no request in that period.
    """

    step: int
    what: str
    at: float
    before: RequestStatistics | None
    """The requests between the previous fault and this fault that overlapped no fault."""
    during: RequestStatistics | None
    """The requests that were in flight at any moment of the fault."""
    after: RequestStatistics | None
    """The requests between this fault and the next fault that overlapped no fault."""


class RequestRate(msgspec.Struct, kw_only=True):
    """Counts how well the requests of one `traffic` entry have kept to `every`."""

    due: int = 0
    """How many requests `every` has asked for."""
    unsent: int = 0
    late: int = 0


class TrafficResult(msgspec.Struct, frozen=True, kw_only=True):
    """The error rate and latencies of one `traffic` entry, in total and around each fault."""

    traffic: int
    """Its position in `traffic`, from 0."""
    name: str
    total: RequestStatistics
    faults: tuple[StatisticsAroundFault, ...]
    rate: RequestRate = msgspec.field(default_factory=RequestRate)


def percentile(ordered: Sequence[float], percent: Fraction | int) -> float:
    """Return a percentile of the sorted values, using the nearest-rank method (no interpolation)."""
    return ordered[max(0, math.ceil(Fraction(percent) * len(ordered) / 100) - 1)]


def compute_request_statistics(samples: Sequence[Sample]) -> RequestStatistics | None:
    """Return the error rate and latency percentiles of these requests; None if there are no requests."""
    if not samples:
        return None
    times, failed = sorted(sample.took_s for sample in samples), sum(not sample.ok for sample in samples)
    return RequestStatistics(
        requests=len(samples),
        failed=failed,
        error_rate=failed / len(samples),
        p50_s=percentile(times, 50),
        p95_s=percentile(times, 95),
        p99_s=percentile(times, 99),
    )


def traffic_results(
    names: Sequence[str],
    samples: Sequence[Sample],
    faults: Sequence[FaultEffect],
    rates: Mapping[int, RequestRate],
) -> tuple[TrafficResult, ...]:
    """Return the error rate and latencies of each `traffic` entry that has sent requests.

    ``names`` has the name of every entry, in the order of the scenario.
    """
    done = [fault for fault in faults if fault.ended_by != "refusal"]
    results = []
    for number, name in enumerate(names):
        own = sorted((sample for sample in samples if sample.traffic == number), key=_request_start_time)
        if total := compute_request_statistics(own):
            around, rate = _statistics_around_faults(own, done), rates.get(number, RequestRate())
            results.append(TrafficResult(traffic=number, name=name, total=total, faults=around, rate=rate))
    return tuple(results)


def _statistics_around_faults(
    samples: Sequence[Sample], faults: Sequence[FaultEffect]
) -> tuple[StatisticsAroundFault, ...]:
    longest_s = max(sample.took_s for sample in samples)
    ends = [math.inf if fault.ended is None else fault.ended for fault in faults]
    during, disturbed = [], set[Sample]()
    for fault, end in zip(faults, ends, strict=True):
        met = [
            sample
            for sample in _samples_sent_between(samples, fault.at - longest_s, end)
            if sample.ended >= fault.at
        ]
        during.append(compute_request_statistics(met))
        disturbed.update(met)
    calm = [sample for sample in samples if sample not in disturbed]
    all_ends, all_starts = sorted([-math.inf, *ends]), sorted([*(fault.at for fault in faults), math.inf])
    results = []
    for fault, end, figures in zip(faults, ends, during, strict=True):
        previous_end = all_ends[bisect_left(all_ends, fault.at) - 1]
        next_start = all_starts[bisect_left(all_starts, math.nextafter(end, math.inf))]
        before, after = (
            _samples_sent_between(calm, previous_end, fault.at),
            _samples_sent_between(calm, end, next_start),
        )
        results.append(
            StatisticsAroundFault(
                step=fault.step,
                what=fault.what,
                at=fault.at,
                before=compute_request_statistics(before),
                during=figures,
                after=compute_request_statistics(after),
            )
        )
    return tuple(results)


def _samples_sent_between(samples: Sequence[Sample], since: float, until: float) -> Sequence[Sample]:
    return samples[
        bisect_left(samples, since, key=_request_start_time) : bisect_left(
            samples, until, key=_request_start_time
        )
    ]


def _request_start_time(sample: Sample) -> float:
    return sample.at


def format_latency(seconds: float) -> str:
    """Format a latency with three digits: "12.5 ms", "3.01 s"."""
    return f"{1000 * seconds:.3g} ms" if seconds < 0.9995 else f"{seconds:.3g} s"


def format_percentage(part: int, whole: int) -> str:
    """Format ``part / whole`` as a percentage, with enough digits to avoid rounding to 0% or 100%."""
    digits = 6 if 0.999 < part / whole < 1 else 3
    return f"{100 * part / whole:.{digits}g}%"
