"""Decides from the facts of a live run whether Shoal's own lateness, or other work, has changed its figures.

A figure has changed if it is off by over 5 %, and by more than an idle machine needs to wake a process.
This module imports NumPy, so import it lazily.
"""

import math
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from shoal.node.model.delays import NOTICEABLE_FRACTION, NOTICEABLE_S, DelayTotals
from shoal.scenario.results.measurement import Source
from shoal.scenario.results.own_delays import OwnDelays, Period
from shoal.scenario.results.requests import Times, column_of, positions_of
from shoal.scenario.results.traffic_figures import format_latency, rank_of

WAKE_UP_S = {50: 0.002, 95: 0.005, 99: 0.01}
"""For each percentile, how late the load may be in any case. An event loop's timers count milliseconds."""
OUTLIERS = 2
"""So many late requests are forgiven. In a short run, a single hiccup would be the 99th percentile."""
UNSENT_SHARE = 0.01
"""Requests are left out when the others are slow, so this share of them changes the 99th percentile."""
STRAINED_S_MIN = 1.0


class Distortion(NamedTuple):
    """One way in which the figures of a run are off."""

    sentence: str
    typical_s: float = math.inf
    """What it may add to a typical request."""


def distortions_of_traffic(
    source: Source, own: OwnDelays, request_count: int, client_count: int
) -> Iterator[Distortion]:
    """Yield the distortions of one entry of `traffic`. ``request_count`` counts those of all entries.

    The first operation of each of a workload's ``client_count`` clients may wait for the client's start.
    """
    requests, name = source.requests, source.entry.name
    median_s, span = percentile_of(requests.took_s, 50), Period(*requests.span)
    tolerated_s = NOTICEABLE_FRACTION * median_s
    # Nothing tells which packet or work belongs to which request, so the requests are charged with all.
    if own.packets.lost:
        yield Distortion(own.packets.describe_lateness())
    elif own.packets.is_late and own.packets.late_s / request_count > tolerated_s:
        late_s = lateness_of_request_s(own.packets, median_s, request_count)
        yield Distortion(own.packets.describe_lateness(), late_s)
    if busy := _strained_periods(own.busy, [span]):
        waited_s = sum(period.waited_s for period in busy) / (request_count * _share_of(busy, [span]))
        if waited_s > max(NOTICEABLE_S, tolerated_s):
            yield Distortion(_describe_busy_machine(busy), waited_s)
    yield from (Distortion(stall.what) for stall in own.stalls if stall.overlap_s(span))
    yield from _late_sending(source, OUTLIERS + client_count)
    if (rate := source.entry.rate).unsent > UNSENT_SHARE * rate.due:
        yield Distortion(f"{name}: Shoal did not send {rate.unsent:,} of {rate.due:,} requests")


def distortions_of_steps(steps: Sequence[Period], own: OwnDelays) -> Iterator[Distortion]:
    """Yield the distortions of what steps have measured. Shoal does not know what their figures depend on."""
    if own.packets.is_late:
        yield Distortion(own.packets.describe_lateness())
    if busy := _strained_periods(own.busy, steps):
        yield Distortion(_describe_busy_machine(busy))
    yield from (Distortion(stall.what) for stall in own.stalls if any(map(stall.overlap_s, steps)))
    if full := _strained_periods(own.saturated, steps):
        yield Distortion(
            f"Shoal could not keep up: {full[0].what} had no time to spare for {_length_s(full):.1f} s, "
            "so Shoal's own speed has limited the traffic, and not the link"
        )


def lateness_of_request_s(packets: DelayTotals, took_s: float, request_count: int) -> float:
    """Return how much of a request's time can be due to the mean lateness of delayed packets."""
    if not packets.late_s:
        return 0.0
    return min(packets.late_s / request_count, took_s * packets.late_s / (packets.late_s + packets.delay_s))


def _late_sending(source: Source, forgiven: int) -> Iterator[Distortion]:
    """Yield the first percentile that the load's own delay has changed."""
    waits_s = column_of(source.samples, "wait_s")[positions_of(source.samples, source.position)]
    if len(waits_s) <= forgiven:
        return
    took_s, outliers = source.requests.took_s, np.argpartition(waits_s, -forgiven)[-forgiven:]
    punctual_s, forgiven_s = took_s - waits_s, took_s.copy()
    forgiven_s[outliers] = punctual_s[outliers]
    for percent, floor_s in WAKE_UP_S.items():
        measured_s, true_s = percentile_of(took_s, percent), percentile_of(punctual_s, percent)
        if percentile_of(forgiven_s, percent) - true_s > max(floor_s, NOTICEABLE_FRACTION * true_s):
            sentence = (
                f"{source.entry.name}: Shoal's own delay in sending has raised p{percent} "
                f"from {format_latency(true_s)} to {format_latency(measured_s)}"
            )
            yield Distortion(sentence, measured_s - true_s)
            return


def _strained_periods(periods: Sequence[Period], measured: Sequence[Period]) -> list[Period]:
    """Return the periods that overlap a measurement, if they are long enough to change its figures."""
    met = [period for period in periods if any(map(period.overlap_s, measured))]
    if _length_s(met) < STRAINED_S_MIN or _share_of(met, measured) <= NOTICEABLE_FRACTION:
        return []
    return met


def _share_of(periods: Sequence[Period], measured: Sequence[Period]) -> float:
    """Return the largest share of a measurement that lies in the periods."""
    lasting = [span for span in measured if span.ended > span.began]
    return max(sum(map(span.overlap_s, periods)) / _length_s([span]) for span in lasting)


def _length_s(periods: Sequence[Period]) -> float:
    return sum(period.ended - period.began for period in periods)


def _describe_busy_machine(busy: Sequence[Period]) -> str:
    return f"other work has kept this machine's processors busy for {_length_s(busy):.1f} s"


def percentile_of(times_s: Times, percent: Fraction | int) -> float:
    """Return a percentile of unsorted times."""
    rank = rank_of(percent, len(times_s))
    return float(np.partition(times_s, rank)[rank])
