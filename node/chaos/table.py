"""The fault table of one node: holds the active faults, and decides what they do to traffic.

Each fault expires by itself at the end of its duration.
"""

import math
import random
from collections import deque
from collections.abc import Callable, Container, Sequence
from dataclasses import dataclass, field, replace
from itertools import product

from ..datapath.vtep import flow_hash
from ..errors import Conflict, Unavailable
from ..model.choices import next_choice_key, record_choice
from .applier import FaultApplier
from .connections import ConnectionTracker
from .effects import DELIVER, CombinedFaultEffect
from .faults import Direction, Fault, FaultInjectionRequest, Scope, TrafficAttributes
from .impairments.agent import ClockSkew
from .kinds import BETWEEN_NODES, Plane
from .lateness import LatenessMeter
from .runs import TreatedParts, apply_faults_to_frame, apply_faults_to_packet

FAULTS_MAX = 64
"""The most active faults. It is limited because every datagram is checked against each."""
ENDED_MAX = 4096
"""The most ended faults whose counts are kept; the oldest is evicted."""
ID_LENGTH = 4

_DIGITS = "23456789abcdefghjkmnpqrstuvwxyz"
"""The characters of generated fault ids. 0, o, 1, i and l are left out, because people confuse them."""


@dataclass(frozen=True, slots=True)
class ActiveFault:
    """The status of an active fault: its remaining time, and how often it has taken effect (``hits``)."""

    fault: Fault
    remaining_s: float
    hits: int
    unread: str = ""
    """As in FaultCount."""
    cuts_store: bool = False
    """Whether this partition leaves the node without a majority of the managers now."""

    @property
    def age_s(self) -> float:
        """How long ago the fault began."""
        return self.fault.end - self.remaining_s - self.fault.start


@dataclass(frozen=True, slots=True)
class FaultCount:
    """Counts how many packets, calls, store operations or clock readings a fault affected on one node."""

    id: str
    hits: int
    """How many of them the fault has dropped, delayed, copied or changed."""
    matched: int
    """How many were in its scope, changed or not."""
    is_over: bool
    number: int
    """The injection's sequence number on the node, from 1. It distinguishes faults that reused an id."""
    own_hits: int = 0
    own_matched: int = 0
    """The hits and matches that concern the node itself: its calls, store operations, events and clock."""
    unread: str = ""
    """Why a fault of calls could not read or hit some calls in its scope."""
    dropped_peers: tuple[str, ...] = ()
    """The members that the node has stopped using because of this fault."""
    has_cut_store: bool = False
    """Whether this partition has left the node without a majority of the managers at some time."""


@dataclass(frozen=True, slots=True)
class ClockRateAndOffset:
    """The rate and offset of a node's clock, valid until ``until`` (seconds of the unskewed clock)."""

    rate: float
    offset_s: float
    until: float
    causes: tuple[FaultApplier, ...] = field(default=(), compare=False)
    """The ClockSkew faults in effect; each counts a reading of the clock as a hit."""


def _fault_hit_counts(active: FaultApplier, *, is_over: bool) -> FaultCount:
    own = active.own_hits, active.own_matched
    lost = tuple(sorted(active.dropped_peers)), active.has_cut_store
    return FaultCount(
        active.fault.id, active.hits, active.matched, is_over, active.number, *own, active.unread, *lost
    )


def _planes_and_directions(scope: Scope) -> list[tuple[Plane, Direction]]:
    both = Direction.OUTGOING, Direction.INCOMING
    planes = (*scope.planes, *BETWEEN_NODES) if scope.selects_host_wide_port_or_esp else scope.planes
    return list(product(planes, both if scope.direction is Direction.BOTH else (scope.direction,)))


def _generate_fault_id(rng: random.Random, taken: Container[str]) -> str:
    while True:
        identity = "".join(rng.choice(_DIGITS) for _ in range(ID_LENGTH))
        if identity not in taken:
            return identity


class FaultTable:
    """Holds a node's active faults, and applies them to traffic.

    The methods take ``now`` in seconds of the node's unskewed clock.
    """

    def __init__(self, rng: random.Random, node: str = "") -> None:
        self._rng = rng
        self.node = node
        """The name of the node that has the table."""
        self.listeners: list[Callable[[], None]] = []
        """Called after every injection and healing, so that open watches and clocks can react at once."""
        self.is_bypassed = False
        """Whether the kernel's fast path may still bypass the newest faults (fast_path_policy.py)."""
        self.catch_up: Callable[[], None] = lambda: None
        """Fetches the counts of the faults that the kernel applies, which otherwise lag by a second."""
        self.ways: set[tuple[Plane, Direction]] = set()
        """The planes and directions that a fault may apply to. Other frames need not be described."""
        self.rejects = False
        """Whether a partition that rejects is in force. Otherwise, errors need not be recognised."""
        self.has_jitter = False
        """Whether a delay with jitter is in force. Otherwise, connections need not be told apart."""
        self.connections = ConnectionTracker()
        self.lateness = LatenessMeter()
        self._active: dict[str, FaultApplier] = {}
        self._ended: deque[FaultCount] = deque(maxlen=ENDED_MAX)
        self._last_ended: deque[Fault] = deque(maxlen=FAULTS_MAX)
        self.frame_sent_at: Callable[[float], float] = lambda now: now
        """Returns when the frame that is being forwarded left its container. Its delay counts from then."""
        self._injected = 0
        self._next_end = math.inf

    @property
    def is_empty(self) -> bool:
        """Whether the table holds no faults. Expired faults are removed lazily, so they may still count."""
        return not self._active

    def inject_fault(self, injection: FaultInjectionRequest, now: float) -> Fault:
        """Start the requested fault, and return it.

        Raises Conflict if an active fault has the same id, and Unavailable if too many faults are active
        (FAULTS_MAX).
        """
        self._remove_expired_faults(now)
        if len(self._active) >= FAULTS_MAX:
            raise Unavailable(f"{FAULTS_MAX} faults are in force already: heal some first")
        if injection.id in self._active:
            raise Conflict(f"fault {injection.id} is in force already: heal it first, or choose another id")
        identity = injection.id or record_choice(
            self._rng,
            next_choice_key(self._rng, "id of a fault"),
            _generate_fault_id(self._rng, self._active),
        )
        fault = Fault(identity, injection.kind, injection.scope, now, now + injection.duration_s)
        self._injected += 1
        self._active[identity] = FaultApplier(fault, self._injected, self.frame_sent_at)
        self._next_end = min(self._next_end, fault.end)
        self.ways.update(_planes_and_directions(fault.scope))
        self.rejects |= fault.kind.rejects
        self.has_jitter |= fault.kind.ordered_delay_s > 0
        if fault.kind.needs_connection_tracking:
            self.connections.on_fault_started(self._injected)
        self._notify_listeners()
        return fault

    def end_faults(self, ids: Sequence[str], now: float) -> tuple[str, ...]:
        """End the given faults early, and return the ids of those that were active. Ignore unknown ids."""
        self._remove_expired_faults(now)
        healed = tuple(identity for identity in dict.fromkeys(ids) if identity in self._active)
        self._remove_faults(healed, now)
        if healed:
            self._notify_listeners()
        return healed

    def list_active_faults(self, now: float, *, with_witnessed: bool = False) -> tuple[ActiveFault, ...]:
        """Return the faults in force, in the order in which they were injected.

        Without ``with_witnessed``, a partition of other hosts is left out unless it costs this one the store.
        """
        self._remove_expired_faults(now)
        return tuple(
            ActiveFault(active.fault, active.fault.end - now, active.hits, active.unread, active.cuts_store)
            for active in self._active.values()
            if with_witnessed or active.cuts_store or not active.fault.scope.is_witness
        )

    def partitions_of_hosts(self, now: float) -> list[FaultApplier]:
        """Return the partitions that can cost a host its majority, without those in a pause of flapping."""
        self._remove_expired_faults(now)
        return [
            active
            for active in self._active.values()
            if active.fault.scope.cuts and active.fault.kind.stops_all_traffic(active.fault.start, now)
        ]

    def lacks_majority(self, now: float) -> bool:
        """Return whether partitions have taken the store from the node."""
        return any(active.cuts_store for active in self.partitions_of_hosts(now))

    def set_store_cut(self, is_cut: bool, now: float) -> None:
        """Let the partitions of hosts block the store too, or no longer (majority_loss.py)."""
        cutting = self.partitions_of_hosts(now) if is_cut else []
        changed = [active for active in self._active.values() if active.cuts_store != (active in cutting)]
        for active in changed:
            active.cuts_store, active.has_cut_store = active in cutting, True
        if changed:
            self._notify_listeners()

    def list_ended_faults(self, after: float, now: float) -> tuple[ActiveFault, ...]:
        """Return the last faults that have ended after a time. Their remaining time is 0 or negative."""
        self._remove_expired_faults(now)
        return tuple(
            ActiveFault(fault, fault.end - now, 0) for fault in self._last_ended if fault.end > after
        )

    def fault_counts(self, now: float) -> tuple[FaultCount, ...]:
        """Return the counters of the active faults and of recently ended faults, oldest first."""
        self.catch_up()
        self._remove_expired_faults(now)
        in_force = (_fault_hit_counts(active, is_over=False) for active in self._active.values())
        return tuple(sorted((*self._ended, *in_force), key=lambda count: count.number))

    def faults_matching_traffic(self, traffic: TrafficAttributes, now: float) -> Sequence[FaultApplier]:
        """Return the faults whose scope covers this traffic, in the order in which they were injected."""
        self._remove_expired_faults(now)
        return [active for active in self._active.values() if active.fault.scope.applies_to(traffic)]

    def add_match_and_hit_counts(self, number: int, matched: int, hits: int) -> None:
        """Add frame counts from the kernel's fast path to the fault with sequence number ``number``.

        This also works for a fault that has already ended.
        """
        for active in self._active.values():
            if active.number == number:
                active.matched += matched
                active.hits += hits
                return
        for place, count in enumerate(self._ended):
            if count.number == number:
                self._ended[place] = replace(count, matched=count.matched + matched, hits=count.hits + hits)
                return

    # -- applying ---------------------------------------------------------------------------------

    def apply_to_traffic(
        self, traffic: TrafficAttributes, now: float, *, can_wait: bool = True
    ) -> CombinedFaultEffect:
        """Return the combined effect of the active faults on one packet, call or store operation.

        Pass ``can_wait=False`` if the caller is unable to delay the traffic, so that delay faults do not
        count it as affected.
        """
        if not self._active:
            self.connections.record_new_connection(traffic.tracked, now)
            return DELIVER
        self._remove_expired_faults(now)
        applying = [
            (active, traffic)
            for active in self._active.values()
            if active.applies_to(traffic) and traffic.plane in active.fault.kind.planes
        ]
        treatment = apply_faults_to_packet(applying, now, self._rng, can_wait=can_wait)
        if treatment.mode is None:
            self.connections.record_new_connection(traffic.tracked, now)
        return treatment

    def apply_to_frame(
        self,
        frame: bytes,
        traffic: TrafficAttributes | Callable[[Scope], TrafficAttributes | None],
        now: float,
        flow: int | None = None,
    ) -> TreatedParts:
        """Apply the active faults to a frame, and return (part of the frame, effects) pairs.

        The frame stays in one part, unless it is a super-frame whose segments are affected differently.

        ``traffic`` holds the attributes that faults match on. If they depend on the fault, pass a function
        that maps a fault's scope to the attributes, or to None to skip the fault. ``flow`` is the hash of the
        connection; it is needed if ``frame`` does not begin with an Ethernet header.
        """
        self._remove_expired_faults(now)
        if isinstance(traffic, TrafficAttributes):
            applying = [
                (active, traffic)
                for active in self._active.values()
                if active.fault.scope.applies_to(traffic)
            ]
        else:
            met = ((active, traffic(active.fault.scope)) for active in self._active.values())
            applying = [(active, seen) for active, seen in met if seen is not None]
        if flow is None:
            flow = flow_hash(frame) if self.has_jitter else 0
        treated = apply_faults_to_frame(applying, frame, now, self._rng, flow)
        for _, effect in treated:
            if effect.delay_s > 0:
                self.lateness.record_delay(effect.delay_s, now)
        return treated

    def next_cut_of_plane(self, plane: Plane, now: float) -> tuple[float, FaultApplier | None]:
        """Return when a partition next blocks all connections on ``plane``, and which partition does.

        The time is ``now`` if the plane is cut already, and inf if there is no such partition.
        """
        self._remove_expired_faults(now)
        cuts = []
        for active in self._active.values():
            cut_at = active.fault.kind.next_blocking_time(active.fault.start, now)
            is_on_plane = plane in active.fault.scope.planes or (plane is Plane.STORE and active.cuts_store)
            if cut_at < math.inf and is_on_plane:
                cuts.append((cut_at, active))
        return min(cuts, key=lambda cut: cut[0], default=(math.inf, None))

    def next_fault_change_time(self, now: float) -> float:
        """Return the next time at which a fault expires, or a flapping partition switches on or off.

        Return inf if no fault is active.
        """
        self._remove_expired_faults(now)
        faults = (active.fault for active in self._active.values())
        return min([self._next_end, *(fault.kind.next_change_time(fault.start, now) for fault in faults)])

    def faults_of_kind(self, kind: type, now: float) -> Sequence[FaultApplier]:
        """Return the faults of a kind that the caller applies itself, oldest first."""
        self._remove_expired_faults(now)
        return [active for active in self._active.values() if isinstance(active.fault.kind, kind)]

    def clock_rate_and_offset(self, now: float, container: str = "") -> ClockRateAndOffset:
        """Return the clock skew that the active faults impose on the node, or on ``container`` if given.

        The result has the clock's rate and offset, and the time until which they are valid.
        """
        self._remove_expired_faults(now)
        rate, offset_s, until, causes = 1.0, 0.0, math.inf, []
        for active in self._active.values():
            kind, scope = active.fault.kind, active.fault.scope
            if isinstance(kind, ClockSkew) and Plane.CLOCK in scope.planes:
                until = min(until, active.fault.end)
                if not scope.containers or container in scope.containers:
                    rate, offset_s = rate * kind.rate, offset_s + kind.offset_s
                    causes.append(active)
        return ClockRateAndOffset(rate, offset_s, until, tuple(causes))

    # -- ending -----------------------------------------------------------------------------------

    def _remove_expired_faults(self, now: float) -> None:
        if now >= self._next_end:
            self._remove_faults(tuple(a.fault.id for a in self._active.values() if now >= a.fault.end), now)

    def _remove_faults(self, ids: tuple[str, ...], now: float) -> None:
        for identity in ids:
            ended = self._active.pop(identity)
            self._ended.append(_fault_hit_counts(ended, is_over=True))
            if not ended.fault.scope.is_witness:
                self._last_ended.append(replace(ended.fault, end=min(ended.fault.end, now)))
        self._next_end = min((active.fault.end for active in self._active.values()), default=math.inf)
        self.ways = {
            way for active in self._active.values() for way in _planes_and_directions(active.fault.scope)
        }
        self.rejects = any(active.fault.kind.rejects for active in self._active.values())
        self.has_jitter = any(active.fault.kind.ordered_delay_s for active in self._active.values())
        kinds = (active.fault.kind for active in self._active.values())
        self.connections.are_selected = any(kind.needs_connection_tracking for kind in kinds)

    def _notify_listeners(self) -> None:
        for listener in tuple(self.listeners):
            listener()
