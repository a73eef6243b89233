"""Applies the faults that take the links of containers down. Each link counts as one hit of its fault."""

from weakref import WeakSet

from ..drivers.links import Cause, Link, LinkTable
from ..interfaces import Clock, Timer
from .faults import Direction, Scope
from .frame_attributes import frame_traffic_attributes
from .impairments.carrier import LinkDown
from .places import NO_PLACE, ContainerLocator
from .table import FaultTable


class LinkFaultApplier:
    """Keeps the links in the scope of a fault down, also those that are made while it lasts.

    ``clock`` is the unskewed clock that times the faults.
    """

    def __init__(self, links: LinkTable, table: FaultTable, clock: Clock, places: ContainerLocator) -> None:
        self._links, self._table, self._clock, self._places = links, table, clock, places
        self._counted: dict[int, WeakSet[Link]] = {}
        """The links that each active fault has hit, by the fault's number."""
        self._end: Timer | None = None
        table.listeners.append(self._update)
        links.on_added = self.on_containers_changed

    def on_containers_changed(self) -> None:
        """Follow a new link, a new name, or a container that has joined the network of another."""
        if self._counted:
            self._update()

    def _update(self) -> None:
        faults = self._table.faults_of_kind(LinkDown, self._clock.now())
        if not (faults or self._counted):
            return
        if self._end is not None:
            self._end.cancel()
        end = min((active.fault.end for active in faults), default=None)
        self._end = None if end is None else self._clock.call_at(end, self._update)
        self._counted = {active.number: self._counted.get(active.number, WeakSet()) for active in faults}
        ports = set()
        for active in faults:
            counted = self._counted[active.number]
            for link in self._links.by_port.values():
                if not self._is_in_scope(link, active.fault.scope):
                    continue
                ports.add(link.port.name)
                if link not in counted:
                    counted.add(link)
                    active.count_fault_hit(is_own=False)
        self._links.hold_down(Cause.FAULT, ports)

    def _is_in_scope(self, link: Link, scope: Scope) -> bool:
        place = self._places.find_by_port(link.port.name)
        if place is None:  # the host's own interface, or a balancer's
            return False
        return scope.applies_to(frame_traffic_attributes(Direction.OUTGOING, place, NO_PLACE, link.port, b""))
