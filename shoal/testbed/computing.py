"""Decides whether the programs' computing, which virtual time does not count, could break a time limit.

An engine records how much real CPU time the programs use at each virtual time. The bound for a request then
assumes the worst: that all programs share one processor, and that the request waits for all their work.

CPU time differs from run to run. So it can only turn "held" into "undecided", and never enters the run.
"""

import itertools
import math
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Protocol, runtime_checkable

import msgspec

from shoal.scenario.results.outcomes import CheckOutcome, Claim
from shoal.scenario.results.samples import Samples
from shoal.scenario.results.traffic_figures import format_latency

PERIOD_S_MIN = 0.001
PERIOD_SHARE_MIN = 1e-5
"""Shorter periods than this share of the run so far are merged, which limits the log of a long run."""


class TimeLimit(msgspec.Struct, frozen=True, kw_only=True):
    """A limit on how long requests or a command may take, which a run on virtual time has kept."""

    claim: Claim
    figure: str
    """What is limited, such as "p95"."""
    key: str
    """What the scenario calls the limit, such as "`timeout`"."""
    limit_s: float
    in_time: Samples
    """The requests that have kept the limit."""
    spare: int = 0
    """How many of them may be slower without breaking it."""


class ComputingLog:
    """The real CPU time that the programs have used, in periods of virtual time."""

    def __init__(self) -> None:
        self.now: Callable[[], float] | None = None
        """The run's clock, once the simulator is to fill this log."""
        self.error_s = 0.0
        """How much CPU time may be booked to a later period than its own."""
        self._began, self._ended, self._cpu_s = array("d"), array("d"), array("d")

    def add(self, began: float, ended: float, cpu_s: float) -> None:
        """Add CPU time that was used at some time in a period. Periods must come in their order."""
        if cpu_s <= 0:
            return
        if self._began and ended - self._began[-1] < max(PERIOD_S_MIN, PERIOD_SHARE_MIN * ended):
            self._ended[-1] = ended
            self._cpu_s[-1] += cpu_s
            return
        self._began.append(began)
        self._ended.append(ended)
        self._cpu_s.append(cpu_s)

    def doubts_about(self, limits: Iterable[TimeLimit]) -> Iterator[CheckOutcome]:
        """Yield an unchecked outcome for each limit that the computing could break."""
        for limit in limits:
            if not self._cpu_s or len(limit.in_time) <= limit.spare:
                continue
            worst_s = sorted(self._worst_times_s(limit), reverse=True)[limit.spare]
            if worst_s > limit.limit_s:
                yield limit.claim.unchecked(
                    f"{limit.claim.subject}: virtual time does not count computing, with which "
                    f"{limit.figure} could be {format_latency(worst_s)}, and {limit.key} is "
                    f'{format_latency(limit.limit_s)}: measure it in real time, with "shoal play"'
                )

    def _worst_times_s(self, limit: TimeLimit) -> Iterator[float]:
        """Yield how long each request could take at worst, or a time above the limit that it could take."""
        sums_s, backlogs_s = [0.0, *itertools.accumulate(self._cpu_s)], list(self._backlogs_s())
        for at, took_s in zip(limit.in_time.column("at"), limit.in_time.column("took_s"), strict=True):
            first = bisect_left(self._ended, at)
            least_s = took_s + self.error_s
            if first:
                least_s += max(0.0, backlogs_s[first - 1] - (at - self._ended[first - 1]))
            # Work that arrives while the request waits can overtake it, and make it wait for yet more.
            worst_s, earlier_s = took_s, -math.inf
            while earlier_s < worst_s <= limit.limit_s:
                end = max(first, bisect_right(self._began, at + worst_s))
                worst_s, earlier_s = least_s + sums_s[end] - sums_s[first], worst_s
            yield worst_s

    def _backlogs_s(self) -> Iterator[float]:
        """Yield how much work one processor has left at the end of each period (Lindley's recursion)."""
        backlog_s, last = 0.0, -math.inf
        for ended, cpu_s in zip(self._ended, self._cpu_s, strict=True):
            backlog_s, last = max(0.0, backlog_s - (ended - last)) + cpu_s, ended
            yield backlog_s


@runtime_checkable
class MeasuresComputing(Protocol):
    """A testbed on virtual time, which can measure the real CPU time of its programs."""

    def measure_computing(self, limit_s: float) -> None:
        """Measure from now on, finely enough for a time limit of this length."""

    def doubts_from_computing(self, limits: Sequence[TimeLimit]) -> Iterable[CheckOutcome]:
        """Return an unchecked outcome for each limit that the computing could break."""
