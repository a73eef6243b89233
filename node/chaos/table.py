"""Keeps the faults of one node, and decides in one function what they do to its traffic.

inject ---> [ fault, fault, ... ] ---> judge(traffic, now) ---> Verdict
              each ends by itself
"""

from __future__ import annotations

import math
import random
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from shoal.node.chaos.faults import Fault, Injection, Scope, Traffic
from shoal.node.chaos.impairments import DELIVER, ORDER, Impairment, Verdict
from shoal.node.chaos.kinds import OWN_PLANES, ClockSkew, Delay, Flows, Mode, Plane, StalledWatch
from shoal.node.errors import Conflict, Unavailable

FAULTS_MAX = 64
"""Faults in force at one time. The number is limited because every datagram is checked against each."""
ENDED_MAX = 4096
"""Faults whose counts are kept after their end. Beyond this number, the oldest is forgotten."""
ID_LENGTH = 4

_DIGITS = "23456789abcdefghjkmnpqrstuvwxyz"
"""Without 0 o 1 i l, which people confuse."""


@dataclass(frozen=True, slots=True)
class ActiveFault:
    """Describes a fault in force. ``hits`` counts how often it lost, delayed, copied or changed something."""

    fault: Fault
    remaining_s: float
    hits: int


@dataclass(frozen=True, slots=True)
class FaultCount:
    """Says how much a fault has touched on one node: packets, calls, operations, or readings of a clock."""

    id: str
    hits: int
    """How many it lost, delayed, copied or changed."""
    matched: int
    """How many were in its scope, changed or not."""
    is_over: bool
    number: int
    """Counts the injections of the node from 1. It tells two faults apart that had the same id."""
    own_hits: int = 0
    own_matched: int = 0
    """The parts of both that are no container's: the node's calls, store operations, events and clock."""


@dataclass(frozen=True, slots=True)
class ClockPace:
    """Says how a node's clock runs until ``until`` (seconds of its true clock)."""

    rate: float
    offset_s: float
    until: float
    causes: tuple[Impairment, ...] = field(default=(), compare=False)
    """The faults that count the readings of this clock."""


def _rank(active: Impairment) -> tuple[int, bool]:
    """Sort by ORDER; a partition that drops applies before one that rejects."""
    kind = active.fault.kind
    return ORDER.index(type(kind)), getattr(kind, "mode", None) is Mode.REJECT


def _count(active: Impairment, *, is_over: bool) -> FaultCount:
    own = active.own_hits, active.own_matched
    return FaultCount(active.fault.id, active.hits, active.matched, is_over, active.number, *own)


class FaultTable:
    """Holds the faults in force. ``now`` is always in seconds of the node's true Clock."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng
        self.listeners: list[Callable[[], None]] = []
        """Called after every injection and healing, so that open watches and clocks can react at once."""
        self.is_bypassed = False
        """Whether the kernel may still forward frames past the newest faults (undisturbed.py)."""
        self._active: dict[str, Impairment] = {}
        self._ended: deque[FaultCount] = deque(maxlen=ENDED_MAX)
        self._injected = 0
        self._next_end = math.inf

    @property
    def empty(self) -> bool:
        """Return whether no fault is in force; a fault that has just ended may still count."""
        return not self._active

    def inject(self, injection: Injection, now: float) -> Fault:
        """Start a fault. Raises Conflict if its id is in use, Unavailable beyond FAULTS_MAX."""
        self._expire(now)
        if len(self._active) >= FAULTS_MAX:
            raise Unavailable(f"{FAULTS_MAX} faults are in force already: heal some first")
        if injection.id in self._active:
            raise Conflict(f"fault {injection.id} is in force already: heal it first, or choose another id")
        identity = injection.id or self._draw_id()
        fault = Fault(identity, injection.kind, injection.scope, now, now + injection.duration_s)
        self._injected += 1
        self._active[identity] = Impairment(fault, self._injected)
        self._next_end = min(self._next_end, fault.end)
        self._notify()
        return fault

    def _draw_id(self) -> str:
        while True:
            identity = "".join(self._rng.choice(_DIGITS) for _ in range(ID_LENGTH))
            if identity not in self._active:
                return identity

    def heal(self, ids: Sequence[str], now: float) -> tuple[str, ...]:
        """End faults early, and return the ids of those that were in force; unknown ids are no error."""
        self._expire(now)
        healed = tuple(identity for identity in dict.fromkeys(ids) if identity in self._active)
        self._remove(healed)
        if healed:
            self._notify()
        return healed

    def list(self, now: float) -> tuple[ActiveFault, ...]:
        """Return the faults in force, in the order in which they were injected."""
        self._expire(now)
        return tuple(
            ActiveFault(active.fault, active.fault.end - now, active.hits) for active in self._active.values()
        )

    def counts(self, now: float) -> tuple[FaultCount, ...]:
        """Return the counts of the faults in force and of the last that have ended, oldest first."""
        self._expire(now)
        in_force = (_count(active, is_over=False) for active in self._active.values())
        return tuple(sorted((*self._ended, *in_force), key=lambda count: count.number))

    # -- judging ----------------------------------------------------------------------------------

    def judge(self, traffic: Traffic, now: float, *, can_wait: bool = True) -> Verdict:
        """Return what happens to one packet, call or operation. Faults apply in the order of ORDER.

        ``can_wait`` is False if the caller cannot delay it: then no delay counts it.
        """
        if not self._active:
            return DELIVER
        self._expire(now)
        applying = [
            (active, traffic) for active in self._active.values() if active.fault.scope.covers(traffic)
        ]
        return self._apply(applying, now, can_wait=can_wait)

    def judge_as(self, met_as: Callable[[Scope], Traffic | None], now: float) -> Verdict:
        """Like judge, but ``met_as`` decides whether a scope covers the packet, and as which traffic."""
        self._expire(now)
        met = ((active, met_as(active.fault.scope)) for active in self._active.values())
        return self._apply([(active, traffic) for active, traffic in met if traffic is not None], now)

    def _apply(
        self, applying: Sequence[tuple[Impairment, Traffic]], now: float, *, can_wait: bool = True
    ) -> Verdict:
        if not applying:
            return DELIVER
        verdict, changing, is_own = DELIVER, [], applying[0][1].plane in OWN_PLANES
        for active, traffic in sorted(applying, key=lambda one: _rank(one[0])):
            kind = active.fault.kind
            # A delay without effect still draws its jitter: stored recordings depend on the rng's state.
            counts = not isinstance(kind, StalledWatch) and (can_wait or not isinstance(kind, Delay))
            if counts:
                active.matched += 1
                active.own_matched += is_own
            if verdict.mode is Mode.DROP:
                continue
            before, verdict = verdict, active.apply(verdict, traffic, now, self._rng)
            if verdict.mode is not before.mode:
                changing = [active]  # nobody notices what the others did to a packet that is lost
            elif counts and verdict is not before and verdict.mode is None:
                changing.append(active)
        for active in changing:
            active.hits += 1
            active.own_hits += is_own
        return verdict if verdict.mode is None else Verdict(verdict.mode)

    def next_cut(self, plane: Plane, now: float) -> float:
        """Return when a partition next cuts all traffic of a plane, in one direction or both.

        Returns ``now`` if one does already, and inf if none will. This does not count as a hit.
        """
        return min((active.next_cut(now) for active in self._cuts(plane, now)), default=math.inf)

    def count_cut(self, plane: Plane, now: float) -> None:
        """Count an open connection that is ended because a partition cuts its plane now."""
        for active in self._cuts(plane, now):
            if active.next_cut(now) <= now:
                active.count_hit(is_own=plane in OWN_PLANES)

    def _cuts(self, plane: Plane, now: float) -> Sequence[Impairment]:
        self._expire(now)
        return [
            active
            for active in self._active.values()
            if plane in active.fault.scope.planes and getattr(active.fault.kind, "flows", None) is Flows.ALL
        ]

    def next_change(self, now: float) -> float:
        """Return when a fault ends or flaps next; inf if no fault is in force."""
        self._expire(now)
        return min([self._next_end, *(active.next_change(now) for active in self._active.values())])

    def stalled_until(self, now: float) -> float:
        """Return until when the watches of the store are stalled; ``now`` if they are not."""
        return max((active.fault.end for active in self._stalls(now)), default=now)

    def count_stall(self, now: float) -> None:
        """Count one batch of a watch, if a fault holds it back."""
        for active in self._stalls(now):
            active.count_hit(is_own=True)

    def _stalls(self, now: float) -> Sequence[Impairment]:
        self._expire(now)
        return [active for active in self._active.values() if isinstance(active.fault.kind, StalledWatch)]

    def pace(self, now: float, container: str = "") -> ClockPace:
        """Return how the clock of the node, or of one of its containers, runs from now on, and until when."""
        self._expire(now)
        rate, offset_s, until, causes = 1.0, 0.0, math.inf, []
        for active in self._active.values():
            kind, scope = active.fault.kind, active.fault.scope
            if isinstance(kind, ClockSkew) and Plane.CLOCK in scope.planes:
                until = min(until, active.fault.end)
                if not scope.containers or container in scope.containers:
                    rate, offset_s = rate * kind.rate, offset_s + kind.offset_s
                    causes.append(active)
        return ClockPace(rate, offset_s, until, tuple(causes))

    # -- ending -----------------------------------------------------------------------------------

    def _expire(self, now: float) -> None:
        if now >= self._next_end:
            self._remove(tuple(a.fault.id for a in self._active.values() if now >= a.fault.end))

    def _remove(self, ids: tuple[str, ...]) -> None:
        for identity in ids:
            self._ended.append(_count(self._active.pop(identity), is_over=True))
        self._next_end = min((active.fault.end for active in self._active.values()), default=math.inf)

    def _notify(self) -> None:
        for listener in tuple(self.listeners):
            listener()
