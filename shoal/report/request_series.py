"""Reduces a run's requests to what its HTML report draws, so that a million of them fit in a page."""

import math
import random
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from shoal.scenario.results.measurement import Source
from shoal.scenario.results.requests import Requests, column_of, positions_of

WIDTHS_S = (0.1, 0.2, 0.5, 1, 2, 5, 10, 30, 60, 300, 600, 1800, 3600)
INTERVALS_MAX = 300
PER_INTERVAL_MIN = 20
"""An interval shorter than a second needs this many requests, or its rate and percentiles are noise."""
COVERED_MIN = 0.9
"""An interval at either end is left out unless the traffic ran for this share of it."""
OVER_TIME = ("time_s", "requests", "errors", "rate_per_s", "p50_s", "p95_s", "p99_s")
DOTS_MAX = 10_000
"""How many dots a plot has for each outcome."""


class Dot(NamedTuple):
    """A request in the plot of latencies."""

    at: float
    took_s: float
    ok: bool
    said: str


def interval_width_s(lasted_s: float, count: int) -> float:
    """Return the width of a plot's intervals, for ``count`` requests in so much time."""
    least_s = max(min(1.0, PER_INTERVAL_MIN * lasted_s / count), lasted_s / count, lasted_s / INTERVALS_MAX)
    return next((width for width in WIDTHS_S if width >= 0.95 * least_s), math.ceil(least_s))


def figures_over_time(
    requests: Requests, width_s: float, fault_at: float | None
) -> Iterator[tuple[float | None, ...]]:
    """Yield the figures of OVER_TIME for each whole interval. The time is its start, since the fault."""
    for start, covered_s, answers, sent in requests.intervals(width_s, fault_at):
        if covered_s >= COVERED_MIN * width_s:
            counts = (sent.requests, sent.failed) if sent else (0, 0)
            percentiles = (sent.p50_s, sent.p95_s, sent.p99_s) if sent else (None, None, None)
            yield round(start - (fault_at or 0.0), 6), *counts, round(answers / covered_s, 6), *percentiles


def over_time_data(requests: Requests, fault_at: float | None) -> dict[str, Any]:
    """Return rate and percentiles over the time of the run. An interval begins with the fault."""
    width_s = interval_width_s(requests.span[1] - requests.span[0], len(requests.at))
    rows = [
        (round((since or 0.0) + (fault_at or 0.0), 6), *figures)
        for since, *figures in figures_over_time(requests, width_s, fault_at)
    ]
    return {"width_s": width_s, "heads": OVER_TIME, "rows": rows}


def thinned(count: int) -> Sequence[int]:
    """Return which of so many requests get a dot. Every n-th one could be all of one client, so draw them."""
    return range(count) if count <= DOTS_MAX else sorted(random.Random(0).sample(range(count), DOTS_MAX))


def dots_of(source: Source) -> list[Dot]:
    """Return the requests that get a dot, in order. Failures are thinned apart, so that rare ones show."""
    requests, samples = source.requests, source.samples
    failures = column_of(samples, "failure")[positions_of(samples, source.position)]
    dots = []
    for ok in (True, False):
        alike = np.flatnonzero(requests.ok == ok)
        for each in (alike[place] for place in thinned(len(alike))):
            at, took_s = float(requests.at[each]), float(requests.took_s[each])
            dots.append(Dot(round(at, 6), round(took_s, 7), ok, samples.failures[failures[each]].said))
    return sorted(dots)


def count_failures(source: Source) -> Counter[str]:
    """Count the failed requests by their words."""
    samples, counts = source.samples, Counter[str]()
    failed = column_of(samples, "failure")[positions_of(samples, source.position)][~source.requests.ok]
    for number, count in enumerate(np.bincount(failed).tolist()):
        counts[samples.failures[number].said] += count
    return +counts


def changes_of_outcome(source: Source, most: int) -> tuple[list[tuple[float, bool, str]], int]:
    """Return the first ``most`` times at which the outcome of requests changed, and how many there are."""
    requests, samples = source.requests, source.samples
    failures = column_of(samples, "failure")[positions_of(samples, source.position)]
    differs = (np.diff(failures) != 0) | np.diff(requests.ok)
    changes = np.flatnonzero(np.concatenate(([True], differs)))
    shown = []
    for each in changes[:most].tolist():
        ok = bool(requests.ok[each])
        shown.append(
            (float(requests.at[each]), ok, "answered" if ok else samples.failures[failures[each]].said)
        )
    return shown, len(changes)
