"""Computes the count, errors, rate and percentiles of one entry's requests, for any span of time.

This module imports NumPy, so import it lazily: a seed whose figures nobody reads must not pay for that.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from shoal.scenario.results.samples import Column, Samples
from shoal.scenario.results.traffic_figures import RequestStatistics, rank_of

type Times = NDArray[np.float64]
type Flags = NDArray[np.bool_]
type Positions = NDArray[np.intp]

ROUNDING_S = 1e-9


class Interval(NamedTuple):
    """The figures of the requests that were due in an interval, and the answers that arrived in it."""

    start: float
    covered_s: float
    """For how much of the interval the traffic ran."""
    answers: int
    """The successful answers that arrived in it, whenever their requests were sent."""
    sent: RequestStatistics | None


@dataclass(frozen=True)
class Requests:
    """The requests of one entry of `traffic`, at least one, in the order in which they were due."""

    at: Times
    took_s: Times
    ok: Flags
    stopped: float = -math.inf
    """When the clients stopped, if that is known."""

    @classmethod
    def of(cls, samples: Samples, traffic: int, stopped: float = -math.inf) -> Requests | None:
        """Return the requests of one entry; None if it has none."""
        chosen = positions_of(samples, traffic)
        if not len(chosen):
            return None
        at, took_s, ok = (column_of(samples, name)[chosen] for name in ("at", "took_s", "ok"))
        return cls(at, took_s, ok, stopped)

    @cached_property
    def ended(self) -> Times:
        """When each request had its answer, or failed."""
        return (self.at + self.took_s).round(9)

    @cached_property
    def arrivals(self) -> Times:
        """When the successful answers arrived, in order."""
        return np.sort(self.ended[self.ok])

    @cached_property
    def _latest_end(self) -> Times:
        return np.maximum.accumulate(self.ended)

    @cached_property
    def span(self) -> tuple[float, float]:
        """From when until when the traffic ran. It includes the time in which the last answers arrived."""
        first, last = float(self.at[0]), float(self.at[-1])
        # Ten requests, one each second, stand for ten seconds, though the last is sent after nine.
        interval_s = (last - first) / max(1, len(self.at) - 1)
        answered = float(self.arrivals[-1]) + ROUNDING_S if len(self.arrivals) else last
        stopped = last + interval_s if self.stopped == -math.inf else self.stopped
        return first, max(stopped, answered, last + ROUNDING_S)

    def first_sent_from(self, since: float) -> int:
        """Return the position of the first request that was due at ``since`` or later."""
        return int(np.searchsorted(self.at, since))

    def in_flight(self, since: float, until: float) -> Positions:
        """Return the requests that were open at any moment from ``since`` until just before ``until``."""
        first = int(np.searchsorted(self._latest_end, since))
        return first + np.flatnonzero(self.ended[first : self.first_sent_from(until)] >= since)

    def covered_s(self, since: float, until: float) -> float:
        """Return for how long the traffic ran between two times."""
        return max(0.0, min(until, self.span[1]) - max(since, self.span[0]))

    def count_answers(self, since: float, until: float) -> int:
        """Count the successful answers that arrived from ``since`` until just before ``until``."""
        first, last = np.searchsorted(self.arrivals, (since, until))
        return int(last - first)

    def statistics(self, chosen: Positions | slice, since: float, until: float) -> RequestStatistics | None:
        """Return the figures of the chosen requests, with the rate between two times; None for no request."""
        times = np.sort(self.took_s[chosen])
        if not (count := len(times)):
            return None
        failed = count - int(np.count_nonzero(self.ok[chosen]))
        length_s = self.covered_s(since, until)
        has_rate = length_s > 2 * ROUNDING_S and len(self.at) > 1
        return RequestStatistics(
            requests=count,
            failed=failed,
            error_rate=failed / count,
            rate_per_s=round(self.count_answers(since, until) / length_s, 6) if has_rate else None,
            p50_s=float(times[rank_of(50, count)]),
            p95_s=float(times[rank_of(95, count)]),
            p99_s=float(times[rank_of(99, count)]),
        )

    def intervals(self, width_s: float = 1.0, fault_at: float | None = None) -> Iterator[Interval]:
        """Yield all intervals from the first request to the last event. Each request belongs to one.

        With ``fault_at``, an interval begins at that time, and has the requests that were open then.
        """
        origin = fault_at or 0.0
        last = max(self.at[-1], self.stopped - ROUNDING_S, *self.arrivals[-1:])
        first_number, last_number = (math.floor((at - origin) / width_s) for at in (self.at[0], last))
        for number in range(first_number, last_number + 1):
            since, until = (origin + edge * width_s for edge in (number, number + 1))
            sent = np.arange(self.first_sent_from(since), self.first_sent_from(until))
            if fault_at is not None and number < 0:
                sent = sent[self.ended[sent] < fault_at]
            elif fault_at is not None and number == 0:
                sent = self.in_flight(since, until)
            covered_s, answers = round(self.covered_s(since, until), 6), self.count_answers(since, until)
            yield Interval(since, covered_s, answers, self.statistics(sent, since, until))


def column_of(samples: Samples, name: Column) -> NDArray[Any]:
    """Return one field of all samples, without a copy."""
    return np.asarray(samples.column(name))


def positions_of(samples: Samples, traffic: int) -> Positions:
    """Return where the samples of one entry of `traffic` are, in the order in which they were due."""
    if not samples:
        return np.empty(0, np.intp)
    own = np.flatnonzero(column_of(samples, "traffic") == traffic)
    return own[np.argsort(column_of(samples, "at")[own], kind="stable")]


def requests_from(at: Sequence[float], took_s: Sequence[float], ok: Sequence[int]) -> Requests:
    """Return requests from their columns, in any order."""
    order = np.argsort(at, kind="stable")
    return Requests(np.asarray(at)[order], np.asarray(took_s)[order], np.asarray(ok, np.bool_)[order])
