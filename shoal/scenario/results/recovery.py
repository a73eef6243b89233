"""Finds out from the clients' requests how long after each fault they were served again for good.

Service is disturbed by failures, by stalls, in which requests wait far longer than usual and none of them
is answered, and by waits for a lost packet. All are judged against the time before the fault, so that a
system's usual errors and its usual tail are no outage. docs/reference/experiments/measurements.md has the
rules in words.
"""

import math
from bisect import bisect_right
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.requests import Flags, Positions, Requests, Times
from shoal.scenario.results.traffic_figures import RecoveryState

TOGETHER_S = 0.1
"""Faults that begin within this time are one event for the clients."""
USUAL_MIN, USUAL_MAX = 3, 2_000
"""How many requests before a fault show what is usual."""
MARGIN_S = 0.01
"""A request waits if it takes twice as long as usual, and this much more."""
ONSET_S = 0.5
"""A stall that begins this soon after the fault is its effect, however short it is."""
LATER_STALL_S, LONG_STALL_S = 0.25, 1.0
"""A later stall below the first length is taken for noise. One of the second length always counts."""
CHANCE = 0.01
"""Failures have stopped once a run of successes is less likely than this to be luck."""
EXCESS_MIN = 2.5
"""Where some requests always fail, an outage needs this many failures beyond the tolerated share."""
SLOWING = frozenset({"delay", "bandwidth", "delay-call", "slow-node"})
"""These faults are meant to make requests wait. A short one would look just like a stall."""
DROPPING = frozenset({"loss", "corrupt"})
"""These faults drop some packets. The more they drop, the more the waits for them look like mere slowness."""
RETRANSMISSION_S = 0.2
"""TCP's shortest timeout on Linux."""


class Recovery(NamedTuple):
    """How the clients came through one fault."""

    state: RecoveryState
    after_s: float | None = None


class _Usual(NamedTuple):
    """What requests are like without a new fault."""

    limit_s: float
    """A request that takes longer has waited."""
    error_rate: float = 0.0
    """Up to this share of failures is no outage."""


class _Stall(NamedTuple):
    began: float
    ended: float

    @property
    def length_s(self) -> float:
        return self.ended - self.began


def recoveries(requests: Requests, faults: Sequence[FaultEffect]) -> list[Recovery]:
    """Return how the clients came through each of the faults."""
    starts = sorted(fault.at for fault in faults)
    served = requests.took_s[requests.ok]
    usual = _Usual(_limit_above(served, 50) if len(served) else math.inf)
    calm_since, found = -math.inf, {}
    for position, fault in sorted(enumerate(faults), key=lambda numbered: numbered[1].at):
        usual = _usual_between(requests, calm_since, fault.at) or usual
        later = bisect_right(starts, fault.at + TOGETHER_S)
        next_start = starts[later] if later < len(starts) else math.inf
        found[position] = recovery = _recovery_from(requests, fault, next_start, usual)
        calm_since = next_start if recovery.after_s is None else fault.at + recovery.after_s
    return [found[position] for position in range(len(faults))]


def _limit_above(latencies: Times, percent: int) -> float:
    rank = (len(latencies) - 1) * percent // 100
    return 2 * float(np.partition(latencies, rank)[rank]) + MARGIN_S


def _usual_between(requests: Requests, since: float, until: float) -> _Usual | None:
    """Return what the last requests between two times were like; None if too few have succeeded."""
    last = requests.first_sent_from(until)
    first = max(requests.first_sent_from(since), last - USUAL_MAX)
    chosen = first + np.flatnonzero(requests.ended[first:last] < until)
    served = chosen[requests.ok[chosen]]
    if len(served) < USUAL_MIN:
        return None
    # The earlier half can have the start of the system, or the backlog of the previous fault.
    recent = served[-max(USUAL_MIN, len(served) // 2) :]
    return _Usual(_limit_above(requests.took_s[recent], 99), _tolerated_share(requests.ok[chosen]))


def _tolerated_share(ok: Flags) -> float:
    """Return a share of failures that is clearly above that of these requests; 0 if none has failed."""
    ok = ok[np.argmax(ok) :]
    bursts = int(np.count_nonzero(ok[:-1] & ~ok[1:]))  # so that one short outage is no usual rate
    usual = max(bursts / len(ok), 1 - float(ok[len(ok) // 2 :].mean()))
    if not usual:
        return 0.0
    return min(3 * usual + 6 / len(ok), (1 + usual) / 2)


def _recovery_from(requests: Requests, fault: FaultEffect, next_start: float, usual: _Usual) -> Recovery:
    met = requests.in_flight(fault.at, next_start)
    if not len(met):
        return Recovery("no requests")
    if fault.is_baseline:
        return Recovery("no outage", 0.0)
    # A request that was still on time when the next fault came belongs to that fault.
    own = met[(requests.ended[met] < next_start) | (requests.at[met] + usual.limit_s < next_start)]
    served_at = _end_of_failures(requests, own, fault, usual.error_rate)
    if fault.kind in DROPPING:
        served_at = max(served_at, _end_of_retransmissions(requests, own, fault, usual.limit_s))
    if served_at == math.inf:
        return Recovery("not recovered")
    if fault.kind not in SLOWING:
        served_at = _end_of_stalls(requests, own, fault, usual.limit_s, served_at)
    if served_at == -math.inf:
        return Recovery("no outage", 0.0)
    return Recovery("recovered", round(served_at - fault.at, 6))


def _end_of_failures(requests: Requests, own: Positions, fault: FaultEffect, error_rate: float) -> float:
    """Return when the first answer after the fault's failures arrived; -inf without any, inf if none did."""
    if requests.ok[own].all():
        return -math.inf
    # The sum grows while clearly more requests fail than usual. Without usual errors, it peaks at the last.
    excess = np.cumsum(~requests.ok[own] - error_rate)
    peak = int(np.argmax(excess))
    if error_rate and excess[peak] < EXCESS_MIN:
        return -math.inf
    failures = own[: peak + 1][~requests.ok[own[: peak + 1]]]
    last, needed = int(failures[-1]), _successes_needed(failures)
    if not error_rate:  # the failures may go on under the next fault
        last = _last_in_series(requests, last, needed)
    later = last + 1 + np.flatnonzero(requests.ok[last + 1 : last + 1 + USUAL_MAX])
    if not len(later):
        return math.inf
    if not _has_stopped(requests, fault, last, needed):
        return math.inf
    return max(fault.at, float(requests.ended[later].min()))


def _end_of_retransmissions(requests: Requests, own: Positions, fault: FaultEffect, limit_s: float) -> float:
    """Return when the last wait for a dropped packet ended; -inf without any, inf if they went on."""
    waited = own[requests.ok[own] & (requests.took_s[own] > max(limit_s, RETRANSMISSION_S))]
    if fault.ended is not None:
        waited = waited[requests.at[waited] < fault.ended]
    if not len(waited):
        return -math.inf
    if not _has_stopped(requests, fault, int(waited[-1]), _successes_needed(waited)):
        return math.inf
    return float(requests.ended[waited].max())


def _has_stopped(requests: Requests, fault: FaultEffect, last: int, needed: int) -> bool:
    """Return whether the fault's end, or ``needed`` requests, followed the disturbed request at ``last``."""
    if fault.ended is not None and requests.at[last] < fault.ended <= requests.at[-1]:
        return True
    return len(requests.at) - 1 - last >= needed


def _successes_needed(failures: Positions) -> int:
    """Return how many successes in a row show that failures at this pace have stopped."""
    gaps = np.diff(failures)
    if not len(gaps):
        return 1
    share = 1 / float(np.minimum(gaps, 10 * np.median(gaps)).mean())
    return 1 if share == 1 else math.ceil(math.log(CHANCE) / math.log(1 - share))


def _last_in_series(requests: Requests, last: int, needed: int) -> int:
    """Follow the failures from the position ``last`` until ``needed`` requests succeed in a row."""
    while len(failed := np.flatnonzero(~requests.ok[last + 1 : last + 1 + needed + USUAL_MAX])):
        breaks = np.flatnonzero(np.diff(failed, prepend=-1) > needed)
        if len(breaks):
            return last + 1 + int(failed[breaks[0] - 1]) if breaks[0] else last
        last += 1 + int(failed[-1])
    return last


def _end_of_stalls(
    requests: Requests, own: Positions, fault: FaultEffect, limit_s: float, served_at: float
) -> float:
    """Return when the fault's last stall ended, or ``served_at`` if that is later."""
    answered = own[requests.ok[own]]
    slow = answered[requests.took_s[answered] > limit_s]
    if not len(slow):
        return served_at
    limit_s = max(limit_s, _limit_at_new_level(requests, answered, float(requests.ended[slow].min()), fault))
    stalls = _stalls(requests, slow[requests.took_s[slow] > limit_s], fault.at, limit_s)
    onset = max(fault.at, float(requests.at[own[0]])) + ONSET_S
    major_s = min(LONG_STALL_S, max((stall.length_s for stall in stalls), default=0.0) / 2)
    for stall in stalls:
        is_major = stall.length_s >= major_s and (stall.began <= onset or stall.length_s >= LATER_STALL_S)
        if is_major or stall.began < served_at:
            served_at = max(served_at, stall.ended)
    return served_at


def _limit_at_new_level(requests: Requests, answered: Positions, since: float, fault: FaultEffect) -> float:
    """Return the limit for the latency at which requests have settled, as they do behind a farther leader."""
    later = answered[requests.at[answered] >= since]
    if fault.ended is not None and len(within := later[requests.ended[later] <= fault.ended]) >= USUAL_MIN:
        later = within
    if not len(later):
        return 0.0
    return _limit_above(requests.took_s[later[-max(10, len(later) // 4) :]], 90)


def _stalls(requests: Requests, slow: Positions, since: float, limit_s: float) -> list[_Stall]:
    """Return the times in which slow requests waited and none was answered. A moving queue is no stall."""
    slow = slow[np.argsort(requests.ended[slow], kind="stable")]
    ends = requests.ended[slow]
    earliest_open = np.minimum.accumulate(requests.at[slow][::-1])[::-1]
    begins = np.maximum(earliest_open, np.concatenate(([since], ends[:-1])))
    is_stall = ends - begins > limit_s
    return [*map(_Stall, begins[is_stall].tolist(), ends[is_stall].tolist(), strict=True)]
