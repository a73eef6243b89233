"""Defines the figures of traffic, and formats them. measurement.py computes them."""

from collections.abc import Sequence
from fractions import Fraction
from typing import Literal

import msgspec

REAL_TIME, VIRTUAL_TIME = "real", "virtual: computing is not counted"
"""How a run was timed, as JSON and CSV say it."""
VIRTUAL_TIME_NOTE = "on virtual time: computing is not counted"
RANDOM_LATENCIES = ", and the seed has added random latencies"
"""What follows each of the two for a seed of a search."""
COMMAND_START_NOTE = "latencies include the start of a command"
WITH_COMMAND_START = f"{REAL_TIME}: {COMMAND_START_NOTE}"
"""How live traffic was timed if each request is a process, whose start can take longer than its answer."""

type RecoveryState = Literal["recovered", "no outage", "not recovered", "no requests", "no fault"]

LATE_S = 0.1
"""A request is late if it begins more than this after its time, and after the next one was due."""


class RequestStatistics(msgspec.Struct, frozen=True, kw_only=True):
    """The error rate and latency percentiles of a set of requests. Failed requests count in the latencies."""

    requests: int
    failed: int
    error_rate: float
    """From 0 to 1."""
    rate_per_s: float | None = None
    """The successful answers that arrived in the period, per second; None if it has no length."""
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
    recovery_s: float | None
    """From the fault's start until the clients were served again for good; None if that was not seen."""
    recovery_state: RecoveryState


class RequestRate(msgspec.Struct, kw_only=True):
    """Counts how well the requests of one `traffic` entry have kept to `every`."""

    due: int = 0
    """How many requests `every` has asked for."""
    unsent: int = 0
    late: int = 0


class TrafficEntry(msgspec.Struct, frozen=True, kw_only=True):
    """What the figures need to know about an entry of `traffic`, beside its requests."""

    name: str
    rate: RequestRate = msgspec.field(default_factory=RequestRate)
    starts_commands: bool = False
    """Whether each of its requests is a new process in the client's container."""

    def timing_in(self, run_timing: str) -> str:
        """Return how its requests were timed. On virtual time, the start of a process is only computing."""
        return WITH_COMMAND_START if self.starts_commands and run_timing == REAL_TIME else run_timing


class TrafficResult(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of one `traffic` entry, in total and around each fault."""

    traffic: int
    """Its position in `traffic`, from 0."""
    name: str
    timing: str
    total: RequestStatistics
    recovery_s: float | None
    """The longest of all faults; None if there was none, or if the clients did not recover from one."""
    recovery_state: RecoveryState
    faults: tuple[StatisticsAroundFault, ...]
    rate: RequestRate
    failed_by_status: tuple[tuple[int, int], ...]
    """Each HTTP status of failed requests with their number. The status is 0 if there was none."""
    without_success_s: float
    """The longest time in which every request that was sent failed."""
    ends_with_failure: bool


def rank_of(percent: Fraction | int, count: int) -> int:
    """Return the position of a percentile among sorted values, by nearest rank (no interpolation)."""
    return max(0, -(-percent * count // 100) - 1)


def percentile(ordered: Sequence[float], percent: Fraction | int) -> float:
    """Return a percentile of the sorted values."""
    return ordered[rank_of(percent, len(ordered))]


def format_rate(per_s: float) -> str:
    """Format a rate with at least three digits: "0.5/s", "99.8/s", "10,012/s"."""
    return f"{per_s:.3g}/s" if per_s < 999.5 else f"{per_s:,.0f}/s"


def format_latency(seconds: float) -> str:
    """Format a latency with three digits: "12.5 ms", "3.01 s"."""
    return f"{1000 * seconds:.3g} ms" if seconds < 0.9995 else f"{seconds:.3g} s"


def format_percentage(part: int, whole: int) -> str:
    """Format ``part / whole`` as a percentage, with enough digits to avoid rounding to 0% or 100%."""
    digits = 6 if 0.999 < part / whole < 1 else 3
    return f"{100 * part / whole:.{digits}g}%"
