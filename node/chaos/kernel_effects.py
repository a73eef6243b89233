"""Describes what the kernel must do to frames in place of faults and links, and takes its counts."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..interfaces import LinkQueueTimes
from .applier import FaultApplier, LinkKey
from .faults import TrafficAttributes, is_plain
from .kinds import KernelEffect, Plane
from .table import FaultTable


class KernelCounts(NamedTuple):
    """What has happened to the packets that met an effect. Each segment of a super-frame is a packet."""

    matched: int = 0
    hits: int = 0
    """The packets that it has delayed or dropped."""
    dropped: int = 0
    arrived: int = 0
    arrived_bytes: int = 0
    """With the headers that they would have on the wire."""


class Account(Protocol):
    """The fault or link for which the kernel applies an effect. Equal accounts share their counters."""

    def add(self, counts: KernelCounts) -> None:
        """Add what the kernel has counted."""

    def share_queue(self, queues: LinkQueueTimes, place: int) -> None:
        """Keep the queue of a bandwidth at this place from now on, where the fast path uses it too."""

    def take_queue_back(self) -> None:
        """Leave the place that share_queue() has named, which another account gets."""


class OffloadedEffect(NamedTuple):
    """An effect that a node leaves to the kernel."""

    effect: KernelEffect
    account: Account
    header_bytes: int
    """By how much a packet is longer at this place than the IP packet of its container."""
    link: int | None = None
    """The place of a link between sites in the queues that all nodes share."""


type Effects = tuple[OffloadedEffect, ...]


@dataclass(frozen=True, slots=True)
class _FaultAccount:
    table: FaultTable
    applier: FaultApplier
    reason: DropReason
    queue: LinkKey | None
    count_drops: Callable[[DropReason, int], None]

    def add(self, counts: KernelCounts) -> None:
        self.table.add_match_and_hit_counts(self.applier.number, counts.matched, counts.hits)
        self.count_drops(self.reason, counts.dropped)

    def share_queue(self, queues: LinkQueueTimes, place: int) -> None:
        if self.queue is not None:
            self.applier.share_link_state(self.queue, queues, place)

    def take_queue_back(self) -> None:
        if self.queue is not None:
            self.applier.take_link_state_back(self.queue)


class FaultOffloader:
    """Turns a node's faults into effects that the kernel applies."""

    def __init__(self, table: FaultTable, counters: Counters) -> None:
        self._table, self._count_drops = table, counters.count_fast_path_drops

    def offload(self, met: Iterable[tuple[FaultApplier, TrafficAttributes]]) -> Effects | None:
        """Return the effects of the faults that a frame meets; None if one of them needs the switchboard.

        Each fault comes with the attributes of an empty packet to which it applies.
        """
        effects = []
        for applier, traffic in met:
            effect = applier.fault.kind.kernel_effect
            if effect is None or not is_plain(applier.fault.kind, applier.fault.scope):
                return None
            is_of_container = bool(traffic.names) and traffic.plane is Plane.CONTAINERS
            reason = DropReason.CONTAINER_FAULT if is_of_container else DropReason.UNDERLAY_FAULT
            queue = applier.link_key(traffic) if effect.bits_per_s else None
            account = _FaultAccount(self._table, applier, reason, queue, self._count_drops)
            effects.append(OffloadedEffect(effect, account, traffic.bytes))
        return tuple(sorted(effects, key=_place_on_the_way))


def _place_on_the_way(offloaded: OffloadedEffect) -> tuple[bool, bool]:
    """Order effects as Stage does: losses, then queues, then delays."""
    return not offloaded.effect.loss, not offloaded.effect.bits_per_s
