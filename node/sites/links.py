"""Decides what the links between sites do to a node's packets, and counts their traffic.

There is no process for a link, which every packet would have to pass. Each sender applies the link itself, so
the only state that the nodes share is the queue of a limited bandwidth (node/edge/link_queues.py).
"""

import math
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from ..chaos.applier import FaultApplier
from ..chaos.faults import Direction, Fault, Scope, TrafficAttributes
from ..chaos.impairments.link import QUEUE_BYTES_MAX, Bandwidth, Delay, MtuLimit
from ..chaos.impairments.packet_fault import PacketFault
from ..chaos.impairments.selective import Loss
from ..chaos.kernel_effects import Effects, KernelCounts, OffloadedEffect
from ..chaos.kinds import KernelEffect, Plane
from ..chaos.lateness import LatenessMeter
from ..chaos.runs import TreatedParts, apply_faults_to_frame
from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..errors import Conflict, InvalidParameter
from ..interfaces import Clock, LinkQueueTimes
from ..model.delays import LinkTraffic
from ..topology import Link, Topology
from ..wire.super_frame import SuperFrame, segment_count

QUEUE_S_MIN = 0.05
"""A default queue holds at least so many seconds of traffic, because a link may have no delay at all."""
QUEUE_BYTES_MIN = 16 * 1500
"""A default queue has at least this room, because TCP sends ten segments at once when it starts."""


def default_queue_bytes(bits_per_s: float, round_trip_s: float) -> int:
    """Return the size of a link's queue if the user gives none.

    With the product of rate and round trip, a single TCP connection keeps the link busy after a loss.
    """
    size = round(bits_per_s / 8 * max(round_trip_s, QUEUE_S_MIN))
    return min(max(size, QUEUE_BYTES_MIN), QUEUE_BYTES_MAX)


def build_impairments(link: Link, topology: Topology) -> list[PacketFault]:
    """Return the impairments that make up a link. Raises InvalidParameter, which names the link."""
    impairments: list[PacketFault] = []
    try:
        if link.mtu:
            impairments.append(MtuLimit(link.mtu))
        if link.loss:
            impairments.append(Loss(link.loss))
        if link.bits_per_s:
            round_trip_s = topology.round_trip_s(link.source, link.destination)
            queue_bytes = link.queue_bytes or default_queue_bytes(link.bits_per_s, round_trip_s)
            impairments.append(Bandwidth(link.bits_per_s, queue_bytes))
        if link.delay_s:
            impairments.append(Delay(link.delay_s, link.jitter_s))
    except InvalidParameter as error:
        raise InvalidParameter(f"the link {link.route}: {error}") from None
    return impairments


class _SharedQueueApplier(FaultApplier):
    """Applies a bandwidth whose queue all nodes share. Its state is the time at which the queue is empty."""

    def __init__(self, fault: Fault, queues: LinkQueueTimes, place: int) -> None:
        super().__init__(fault, 0)
        self._queues, self._place = queues, place

    def link_state(self, traffic: TrafficAttributes) -> float:
        return self._queues[self._place]

    def store_link_state(self, traffic: TrafficAttributes, state: float) -> None:
        self._queues[self._place] = state


@dataclass(frozen=True, slots=True)
class NodeParts:
    """The parts of a node that its links use."""

    clock: Clock
    """Not the clock that faults skew."""
    rng: random.Random
    counters: Counters
    lateness: LatenessMeter
    queues: LinkQueueTimes
    frame_sent_at: Callable[[float], float]
    """Given the current time, returns when the frame that is being forwarded left its container."""


@dataclass(frozen=True, slots=True)
class _LinkAccount:
    """Takes the kernel's counts for one effect of a link."""

    direction: LinkDirection
    reason: DropReason

    def add(self, counts: KernelCounts) -> None:
        self.direction.add_kernel_counts(counts, self.reason)

    def share_queue(self, queues: LinkQueueTimes, place: int) -> None:
        """Do nothing, because the fast path uses the queue that the nodes share."""

    def take_queue_back(self) -> None:
        """Do nothing, for the same reason."""


class LinkDirection:
    """Applies one direction of a link to the packets that this node puts on it, and counts those it gets."""

    def __init__(self, link: Link, topology: Topology, parts: NodeParts) -> None:
        self._parts = parts
        self._packets = self._bytes = self._drops = 0
        self.set_link(link, topology)

    def set_link(self, link: Link, topology: Topology) -> None:
        """Apply ``link`` to all further packets. Raises InvalidParameter."""
        self.link, queues = link, self._parts.queues
        self._place = topology.links.index(link)
        self._appliers: list[FaultApplier] = []
        self._dropping: list[tuple[FaultApplier, DropReason]] = []
        """The impairments for which each hit is a drop."""
        for kind in build_impairments(link, topology):
            lasting = Fault("link", kind, Scope(), 0.0, math.inf)
            if isinstance(kind, Bandwidth):
                applier: FaultApplier = _SharedQueueApplier(lasting, queues, self._place)
            else:
                applier = FaultApplier(lasting, 0)
            self._appliers.append(applier)
            if isinstance(kind, Loss | MtuLimit):
                reason = DropReason.LINK_LOSS if isinstance(kind, Loss) else DropReason.LINK_MTU
                self._dropping.append((applier, reason))

    def carry(self, frame: bytes, extra_bytes: int, flow: int, entered_at: float) -> TreatedParts:
        """Return the parts of a frame that get across, each with its delay, and count the drops.

        The IP packet on the link is ``extra_bytes`` longer than ``frame``. ``flow`` is the hash of its
        connection, and the delay counts from ``entered_at``.
        """
        traffic = TrafficAttributes(Plane.DATA, Direction.OUTGOING, bytes=len(frame) + extra_bytes)
        applying = [(applier, traffic) for applier in self._appliers]
        for applier in self._appliers:
            applier.lag_s = max(0.0, self._parts.clock.now() - entered_at)
        carried, dropped = [], 0
        for part, effect in apply_faults_to_frame(applying, frame, entered_at, self._parts.rng, flow):
            if effect.mode is not None:
                dropped += segment_count(part)
                self._parts.counters.report_lost_in_transit(part)
                continue
            carried.append((part, effect))
            if effect.delay_s > 0:
                self._parts.lateness.record_delay(effect.delay_s, entered_at)
        if dropped:
            self._count_drops(dropped)
        return carried

    def offload(self, header_bytes: int, mtu: int) -> Effects | None:
        """Return the effects with which the kernel stands in for the link; None if it cannot.

        The IP packets are at most ``mtu`` bytes long, and ``header_bytes`` longer on the link.
        """
        loss, passage = KernelEffect(), KernelEffect()
        for applier in self._appliers:
            kind = applier.fault.kind
            if isinstance(kind, MtuLimit) and mtu + header_bytes <= kind.mtu:
                continue
            if (effect := kind.kernel_effect) is None:
                return None
            if effect.loss:
                loss = effect
            elif effect.bits_per_s:
                passage = effect
            else:
                passage = passage._replace(delay_s=effect.delay_s)
        # Even an ideal link has an effect, which counts its traffic.
        account = _LinkAccount(self, DropReason.LINK_QUEUE_FULL)
        effects = (OffloadedEffect(passage, account, header_bytes, self._place),)
        if loss.loss:
            return OffloadedEffect(loss, _LinkAccount(self, DropReason.LINK_LOSS), header_bytes), *effects
        return effects

    def add_kernel_counts(self, counts: KernelCounts, reason: DropReason) -> None:
        """Count the packets that the kernel has carried over the link, or dropped for ``reason``."""
        self._packets += counts.arrived
        self._bytes += counts.arrived_bytes
        self._drops += counts.dropped
        self._parts.counters.count_fast_path_drops(reason, counts.dropped)

    def count_arrival(self, frame: bytes, extra_bytes: int) -> None:
        """Count a frame that has got across, and past the faults of the host at the other end."""
        self._packets += segment_count(frame)
        self._bytes += _wire_bytes(frame, extra_bytes)

    def _count_drops(self, dropped: int) -> None:
        self._drops += dropped
        for applier, reason in self._dropping:
            if applier.hits:
                self._parts.counters.record_drop(reason, applier.hits)
                dropped, applier.hits = dropped - applier.hits, 0
        if dropped:
            self._parts.counters.record_drop(DropReason.LINK_QUEUE_FULL, dropped)

    @property
    def traffic(self) -> LinkTraffic:
        """The counters since the node's start."""
        return LinkTraffic(
            source=self.link.source,
            destination=self.link.destination,
            packets=self._packets,
            bytes=self._bytes,
            drops=self._drops,
        )


def _wire_bytes(frame: bytes, extra_bytes: int) -> int:
    """Return the length of a frame's IP packets. Each segment of a super-frame has its own headers."""
    if type(frame) is not SuperFrame:
        return len(frame) + extra_bytes
    payload = frame.layout.payload
    return payload + frame.segments * (len(frame) + extra_bytes - payload)


class SiteLinks:
    """Holds the links between a node's site and all other sites.

    The constructor raises InvalidParameter if a link has an invalid value.
    """

    def __init__(self, topology: Topology, node: str, parts: NodeParts) -> None:
        self.topology, self.parts = topology, parts
        self.site = topology.site_of(node)
        self._directions = {
            (link.source, link.destination): LinkDirection(link, topology, parts)
            for link in topology.links
            if self.site in (link.source, link.destination)
        }
        self._site_of = {host: site for site, hosts in topology.sites.items() for host in hosts}

    def change_links(self, topology: Topology) -> None:
        """Take the links of a topology with the same sites. Raises InvalidParameter and Conflict."""
        if topology.with_ideal_links() != self.topology.with_ideal_links():
            raise InvalidParameter("only the links of a running host can change, not the sites")
        now = self.parts.clock.now()
        for place, link in enumerate(topology.links):
            build_impairments(link, topology)  # so that an invalid link changes nothing
            if self.parts.queues[place] > now:
                raise Conflict(f"packets still wait for the link {link.route}: try again later")
        self.topology = topology
        for route, direction in self._directions.items():
            direction.set_link(topology.link_between(*route), topology)

    def site_of(self, host: str) -> str:
        """Return the site of a host. An unknown peer, such as a VXLAN device of the kernel, is nearby."""
        return self._site_of.get(host, self.site)

    def link_to(self, site: str) -> LinkDirection | None:
        """Return the link from this node's site to a site; None for its own site."""
        return self._directions.get((self.site, site))

    def link_from(self, site: str) -> LinkDirection | None:
        """Return the link from a site to this node's site; None for its own site."""
        return self._directions.get((site, self.site))

    async def wait_for_message(self, direction: LinkDirection | None) -> None:
        """Wait as long as a request or a response of the node itself takes on a link.

        These messages are no packets. They get the mean delay, and neither load the link nor get lost.
        """
        if direction is not None and direction.link.delay_s:
            await self.parts.clock.sleep(direction.link.delay_s)

    def list_traffic(self) -> Iterator[LinkTraffic]:
        """Yield the counters of the links that this node has used."""
        self.parts.lateness.catch_up()
        for direction in self._directions.values():
            if (traffic := direction.traffic).packets or traffic.drops:
                yield traffic
