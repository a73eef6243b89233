"""Holds the state of one active fault."""

from collections.abc import Callable

from ..interfaces import LinkQueueTimes
from .faults import Fault, TrafficAttributes
from .jitter import ConnectionJitter
from .planes import Plane

LINKS_MAX = 4096
"""The most links for which one fault keeps state; the oldest is evicted."""

FLOWS_MAX = 16_384
"""The most connections whose last delay one fault remembers; the one that was idle longest is evicted."""

LinkKey = tuple[str, str, tuple[str, ...]]
"""Plane, direction, and peer or containers: they identify one direction of one link."""


class FaultApplier:
    """Holds an active fault, with its counters and per-link state.

    ``matched`` counts the traffic in the fault's scope, and ``hits`` the traffic that the fault has affected.
    """

    def __init__(
        self, fault: Fault, number: int, sent_at: Callable[[float], float] = lambda now: now
    ) -> None:
        self.sent_at = sent_at
        """Given the current time, returns when the frame that is being forwarded left its container."""
        self.lag_s = 0.0
        """For a link: how long ago the frame that is being forwarded has entered it, if the node is late."""
        self.fault = fault
        self.number = number
        self.hits = self.own_hits = 0
        self.matched = self.own_matched = 0
        self.unread = ""
        """Why a fault of calls could not read or hit some calls in its scope."""
        self.dropped_peers: set[str] = set()
        """The members that the node has stopped using because of this fault."""
        self.cuts_store = False
        """Whether this partition leaves the node without a majority of the managers, and so without etcd."""
        self.has_cut_store = False
        """Whether it has done so at any time."""
        self._links: dict[LinkKey, float] = {}
        """Per-link state: when the last packet is due, or whether a loss burst is in progress."""
        self._shared: dict[LinkKey, tuple[LinkQueueTimes, int]] = {}
        """The places of the states that the fast path uses too."""
        self._flows: dict[tuple[LinkKey, int], ConnectionJitter] = {}

    def applies_to(self, traffic: TrafficAttributes) -> bool:
        """Return whether the fault applies to this traffic now."""
        return self.fault.scope.applies_to(traffic) or (self.cuts_store and traffic.plane is Plane.STORE)

    def count_fault_hit(self, *, is_own: bool, times: int = 1) -> None:
        """Record that the fault has taken effect ``times`` more times.

        This is for effects that the caller applies itself, such as clock skew. ``is_own`` is True if the
        fault affected the node itself rather than one of its containers.
        """
        self.hits += times
        self.matched += times
        self.own_hits += is_own * times
        self.own_matched += is_own * times

    def link_state(self, traffic: TrafficAttributes) -> float:
        """Return what the fault has stored for this traffic's link and direction, or else 0."""
        link = self.link_key(traffic)
        if link in self._shared:
            states, place = self._shared[link]
            return states[place]
        return self._links.get(link, 0.0)

    def share_link_state(self, link: LinkKey, states: LinkQueueTimes, place: int) -> None:
        """Move the state of a link to a place in shared memory."""
        states[place] = self._links.pop(link, 0.0)
        self._shared[link] = states, place

    def take_link_state_back(self, link: LinkKey) -> None:
        """Move the state of a link out of shared memory, if it is there."""
        if link in self._shared:
            states, place = self._shared.pop(link)
            self._links[link] = states[place]

    def store_link_state(self, traffic: TrafficAttributes, state: float) -> None:
        """Remember a number for this traffic's link and direction."""
        link = self.link_key(traffic)
        if link in self._shared:
            states, place = self._shared[link]
            states[place] = state
            return
        if link not in self._links and len(self._links) >= LINKS_MAX:
            del self._links[next(iter(self._links))]
        self._links[link] = state

    def jitter_of(self, traffic: TrafficAttributes, flow: int) -> ConnectionJitter:
        """Return the state of a connection's jitter, in this traffic's direction on its link."""
        key = self.link_key(traffic), flow
        jitter = self._flows.pop(key) if key in self._flows else ConnectionJitter()
        self._flows[key] = jitter
        if len(self._flows) > FLOWS_MAX:
            del self._flows[next(iter(self._flows))]
        return jitter

    def link_key(self, traffic: TrafficAttributes) -> LinkKey:
        """Return the link and the direction for which the fault keeps a state for this traffic."""
        if not traffic.names:
            return traffic.plane, traffic.direction, (traffic.peer,)
        other = traffic.to[:1] if self.fault.scope.selects_containers_and_peers else ()
        return traffic.plane, traffic.direction, (traffic.node, traffic.names[0], *other)
