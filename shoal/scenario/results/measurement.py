"""Computes the figures of each entry of `traffic`: in all, and before, during and after each fault."""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
from msgspec.structs import replace

from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.recovery import Recovery, recoveries
from shoal.scenario.results.requests import Flags, Requests, column_of
from shoal.scenario.results.samples import Samples
from shoal.scenario.results.traffic_figures import (
    RequestStatistics,
    StatisticsAroundFault,
    TrafficEntry,
    TrafficResult,
)
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.results.workload_samples import samples_of_workload

EVENT_S = 1.0
"""A fault without a duration lasts until the clients are served again, but at least this long."""


class Source(NamedTuple):
    """An entry of `traffic` that has sent requests. ``samples`` can have those of other entries, too."""

    position: int
    entry: TrafficEntry
    samples: Samples
    requests: Requests


def sources_of(
    entries: Sequence[TrafficEntry], samples: Samples, workloads: Sequence[WorkloadResult]
) -> Iterator[Source]:
    """Yield each entry of `traffic` that has sent requests, whether it is a workload or not."""
    by_position = {workload.traffic: workload for workload in workloads}
    for position, entry in enumerate(entries):
        own, stopped, name = samples, -math.inf, entry.name
        if workload := by_position.get(position):
            own, stopped, name = samples_of_workload(workload), workload.ended, workload.name
        if requests := Requests.of(own, position, stopped):
            yield Source(position, replace(entry, name=name), own, requests)


def measure(source: Source, faults: Sequence[FaultEffect], timing: str) -> TrafficResult:
    """Return all figures of one entry of `traffic`."""
    requests = source.requests
    total = requests.statistics(slice(None), -math.inf, math.inf)
    assert total is not None
    around = tuple(_around_faults(requests, [fault for fault in faults if fault.ended_by != "refusal"]))
    worst = _worst_recovery(around)
    return TrafficResult(
        traffic=source.position,
        name=source.entry.name,
        timing=source.entry.timing_in(timing),
        total=total,
        recovery_s=worst.after_s,
        recovery_state=worst.state,
        faults=around,
        rate=source.entry.rate,
        failed_by_status=_count_failures(source),
        without_success_s=_longest_without_success(requests),
        ends_with_failure=not requests.ok[-1],
    )


def _worst_recovery(faults: Sequence[StatisticsAroundFault]) -> Recovery:
    if any(fault.recovery_state == "not recovered" for fault in faults):
        return Recovery("not recovered")
    seen = [
        Recovery(fault.recovery_state, fault.recovery_s) for fault in faults if fault.recovery_s is not None
    ]
    unseen = Recovery("no requests" if faults else "no fault")
    return max(seen, key=lambda recovery: recovery.after_s or 0.0, default=unseen)


def _around_faults(requests: Requests, faults: Sequence[FaultEffect]) -> Iterator[StatisticsAroundFault]:
    if not faults:
        return
    recovered = recoveries(requests, faults)
    all_starts = sorted([*(fault.at for fault in faults), math.inf])
    ends = [
        _end_of(fault, recovery, all_starts[bisect_right(all_starts, fault.at + EVENT_S)])
        for fault, recovery in zip(faults, recovered, strict=True)
    ]
    all_ends = sorted([-math.inf, *ends])
    is_calm = np.ones(len(requests.at), np.bool_)
    during = []
    for fault, end in zip(faults, ends, strict=True):
        met = requests.in_flight(fault.at, end)
        during.append(requests.statistics(met, fault.at, end))
        is_calm[met] = False
    for fault, end, figures, recovery in zip(faults, ends, during, recovered, strict=True):
        previous_end = all_ends[bisect_left(all_ends, fault.at) - 1]
        next_start = all_starts[bisect_left(all_starts, math.nextafter(end, math.inf))]
        yield StatisticsAroundFault(
            step=fault.step,
            what=fault.what,
            at=fault.at,
            before=_calm_statistics(requests, is_calm, previous_end, fault.at),
            during=figures,
            after=_calm_statistics(requests, is_calm, end, next_start),
            recovery_s=recovery.after_s,
            recovery_state=recovery.state,
        )


def _end_of(fault: FaultEffect, recovery: Recovery, next_start: float) -> float:
    """Return when the period "during" ends."""
    is_kill_for_good = fault.kind == "kill" and fault.ended is None
    is_instant = fault.ended is not None and fault.ended - fault.at < EVENT_S
    if not (is_kill_for_good or (is_instant and fault.kind in ("restart", "damage", "command"))):
        return math.inf if fault.ended is None else fault.ended
    if recovery.state == "not recovered":
        return next_start
    return fault.at + max(EVENT_S, recovery.after_s or 0.0)


def _calm_statistics(
    requests: Requests, is_calm: Flags, since: float, until: float
) -> RequestStatistics | None:
    first, last = requests.first_sent_from(since), requests.first_sent_from(until)
    calm = first + np.flatnonzero(is_calm[first:last])
    if len(calm):  # an overlapping fault can cover either end, and its answers must not count for the rate
        if calm[0] > first:
            since = float(requests.at[calm[0]])
        if calm[-1] + 1 < last and requests.ended[calm[-1] + 1] < until:
            until = float(requests.at[calm[-1] + 1])
    return requests.statistics(calm, since, until)


def _count_failures(source: Source) -> tuple[tuple[int, int], ...]:
    samples = source.samples
    is_counted = (column_of(samples, "traffic") == source.position) & ~column_of(samples, "ok")
    counts: dict[int, int] = {}
    for number, count in enumerate(np.bincount(column_of(samples, "failure")[is_counted]).tolist()):
        if count:
            status = samples.failures[number].status
            counts[status] = counts.get(status, 0) + count
    return tuple(sorted(counts.items(), reverse=True))


def _longest_without_success(requests: Requests) -> float:
    """Return the longest time from sending a request that failed until sending the next that succeeded."""
    changes = np.flatnonzero(np.diff(requests.ok, prepend=True, append=True))
    first_failures, next_successes = changes[::2], np.minimum(changes[1::2], len(requests.at) - 1)
    return round(float((requests.at[next_successes] - requests.at[first_failures]).max(initial=0.0)), 9)
