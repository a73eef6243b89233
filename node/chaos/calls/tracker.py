"""Finds the connection of each frame at a container's port, and decides which connections are followed.

A connection is followed at its caller's port, or at its callee's if it comes from outside: no container has
opened it, or its SYN has the outside mark. The tracker sees frames as the container does: before other
faults if they leave, and after them if they arrive.
"""

import math
from collections import OrderedDict, deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from ...datapath.segment import Port
from ...interfaces import Clock, Timer
from ...model.call_protocols import CallProtocol
from ...model.event import EngineEvent
from ...wire import ip, ipv4, tcp
from ...wire.tcp_head import End, TcpHeaderFields, has_valid_checksum, peek_tcp_header
from ..applier import FaultApplier
from ..faults import Direction
from ..frame_attributes import frame_traffic_attributes
from ..impairments.calls import CallFault
from ..places import NO_PLACE, ContainerLocation, ContainerLocator
from ..senders import FrameSenderTracker
from .choice import CallChooser
from .connection import FollowedConnection
from .link import Link
from .outside_mark import has_outside_mark
from .reports import Closed, Forgotten, Missed, Report

FOLLOWED_MAX = 16_384
"""The most connections that a node follows, and the most UDP flows. The one idle longest is evicted."""
IGNORED_MAX = 32_768
EPHEMERAL_PORT_MIN = 32_768
_CLOSING = tcp.FIN | tcp.RST

type Key = tuple[Port, End, End]
"""A port, the end of its container, and the other end."""
type Reader = Callable[[Report], None]


class CallReaders:
    """The receivers of a node's reports. While there is one, all connections are followed."""

    def __init__(self, on_change: Callable[[], None], introductions: Callable[[], list[Report]]) -> None:
        self._on_change, self._introductions = on_change, introductions
        self.attached: list[Reader] = []

    def attach(self, reader: Reader) -> None:
        """Pass all reports to ``reader``, beginning with those that introduce the followed connections."""
        self.attached = [*self.attached, reader]
        for report in self._introductions():
            reader(report)
        self._on_change()

    def detach(self, reader: Reader) -> None:
        """Stop reporting to ``reader``."""
        self.attached = [other for other in self.attached if other != reader]
        self._on_change()

    def report(self, report: Report) -> None:
        """Pass a report to all readers."""
        for reader in self.attached:
            reader(report)


@dataclass(eq=False, repr=False)
class CallTracker:
    """Follows the connections of a node's containers, for readers and for faults of calls."""

    _clock: Clock
    _places: ContainerLocator
    _senders: FrameSenderTracker
    _inject: Callable[[Port, bytes, bool, bool], None]
    """Takes a port, a new frame, whether it leaves the container, and whether it is a reset."""
    _on_change: Callable[[], None]
    """Called when the tracker needs the frames of other ports than before."""

    def __post_init__(self) -> None:
        self.readers = CallReaders(self._on_change, self._introductions)
        self.relayed: dict[Key, Timer | None] = {}
        """The connections whose frames must be intercepted even without a fault, with their timers."""
        self._faults: dict[FaultApplier, CallChooser] = {}
        self._targets: set[str] = set()
        self._connections: OrderedDict[Key, FollowedConnection] = OrderedDict()
        self._flows: OrderedDict[Key, Link | None] = OrderedDict()
        """The UDP flows; None for one that is followed at its other end."""
        self._ignored: OrderedDict[Key, None] = OrderedDict()
        """The connections that have ended, or are followed at their other end."""
        self._outbox: deque[tuple[Port, bytes, bool, bool]] = deque()
        self._is_sending = False
        self._count = 0

    def _links(self) -> list[Link]:
        return [
            *(followed.link for followed in self._connections.values()),
            *filter(None, self._flows.values()),
        ]

    def _introductions(self) -> list[Report]:
        return [report for link in self._links() for report in (link.opening(), link.identity(link.opened))]

    def _is_wanted(self, names: tuple[str, ...]) -> bool:
        return bool(names and (self.readers.attached or not self._targets.isdisjoint(names)))

    def set_faults(self, active: Sequence[FaultApplier]) -> None:
        """Take the faults in force, release what ended ones withheld, and drop needless connections."""
        before = self._faults
        self._faults = {
            applier: before.pop(applier) if applier in before else CallChooser(applier, applier.fault.kind)
            for applier in active
            if isinstance(applier.fault.kind, CallFault)
        }
        self._targets = {name for applier in self._faults for name in applier.fault.scope.containers}
        for ended in before.values():
            ended.is_over = True
        if before:
            for key in list(self.relayed):
                self._wake(key, 0.0)
        if not self.readers.attached:
            self._flows.clear()
            if not self._faults:
                self._ignored.clear()
            for key, connection in list(self._connections.items()):
                if key not in self.relayed and not self._is_wanted(connection.link.traffic.names):
                    del self._connections[key]

    def on_engine_event(self, event: EngineEvent) -> None:
        """End the connections of a container that has died."""
        if event.action != "die":
            return
        now = self._clock.now()
        for link in self._links():
            if link.owner == event.actor:
                link.report(Closed(link.number, now, is_by_caller=not link.is_from_outside))
        for key, connection in list(self._connections.items()):
            if connection.link.owner == event.actor and key in self._connections:
                connection.abort(now)
                connection.is_over = True
                self._settle(key, connection)

    def is_followed(self, key: Key) -> bool:
        """Return whether a connection is followed at a port."""
        return key in self._connections

    def observe(self, place: ContainerLocation, port: Port, frame: bytes, *, is_outgoing: bool) -> bool:
        """Read a frame of the container ``place``, and return whether it must be dropped."""
        if (head := peek_tcp_header(frame)) is None:
            if self.readers.attached and place.names:
                self._observe_datagram(place, port, frame, is_outgoing=is_outgoing)
            return False
        key = (port, head.source, head.destination) if is_outgoing else (port, head.destination, head.source)
        is_opening = head.flags & (tcp.SYN | tcp.ACK) == tcp.SYN
        if (key in self._ignored and not is_opening) or not (is_outgoing or has_valid_checksum(frame)):
            return False
        connection, now = self._connections.get(key), self._clock.now()
        if connection is not None and is_opening and connection.start != head.sequence + 1:
            connection.is_over = True
            self._settle(key, connection)
            connection = None
        if connection is None:
            if not ((is_opening or head.data) and self._is_wanted(place.names)):
                return False
            if (connection := self._follow(key, place, head, frame, is_outgoing=is_outgoing)) is None:
                return False
        self._connections.move_to_end(key)
        link = connection.link
        if not (is_outgoing or link.callees):
            self._identify_callee(link, now)
        is_from_caller = is_outgoing != link.is_from_outside
        if (
            link.is_from_outside
            and is_from_caller
            and head.flags & _CLOSING
            and self._places.has_exited(link.owner)
        ):
            link.report(Closed(link.number, now, is_by_caller=False))  # the host closes the published port
        faults = [
            fault
            for fault in self._faults.values()
            if is_from_caller
            and head.data
            and fault.kind.outside == link.is_from_outside
            and fault.active.fault.scope.applies_to(link.traffic)
        ]
        is_taken = connection.observe(head, faults, now, is_from_caller=is_from_caller)
        if is_taken or connection.is_over:
            self._settle(key, connection)
        if connection.has_lost_track:
            return self.observe(place, port, frame, is_outgoing=is_outgoing) if head.data else False
        return is_taken

    def _identify_callee(self, link: Link, now: float) -> None:
        """Learn from an arriving frame which container is behind a service's address or a published port."""
        if (sender := self._senders.current) is not None and sender.names:
            ports = link.traffic.ports + sender.ports
            link.traffic = replace(link.traffic, peer=sender.node, to=sender.names, ports=ports)
            link.report(link.identity(now))

    def _new_link(self, key: Key, place: ContainerLocation, frame: bytes, *, is_caller: bool) -> Link | None:
        """Report a new link of the container ``place``; return None if it is followed at its other end."""
        (port, near, far), sender = key, self._senders.current
        other = self._places.find_by_address(far[0], place)
        if has_outside_mark(frame):
            if is_caller:
                return None
            other = NO_PLACE
        elif not is_caller and (other.names or (sender is not None and sender.names)):
            return None
        self._count += 1
        traffic = frame_traffic_attributes(Direction.OUTGOING, place, other, port, frame)
        ends, now = (near, far) if is_caller else (far, near), self._clock.now()
        link = Link(self._count, port, place.owner, traffic, *ends, not is_caller, now, self.readers.report)
        link.report(link.opening())
        return link

    def _follow(
        self, key: Key, place: ContainerLocation, head: TcpHeaderFields, frame: bytes, *, is_outgoing: bool
    ) -> FollowedConnection | None:
        is_late = not head.flags & tcp.SYN
        # Without the SYN, the caller is the end with the ephemeral port, or else the one that sends first.
        if is_late and head.source[1] < EPHEMERAL_PORT_MIN <= head.destination[1]:
            return None
        self._ignored.pop(key, None)
        if (link := self._new_link(key, place, frame, is_caller=is_outgoing)) is None:
            self._ignore(key)
            return None
        if len(self._connections) >= FOLLOWED_MAX:
            oldest, evicted = next(iter(self._connections.items()))
            evicted.abort(link.opened)
            evicted.is_over = evicted.has_lost_track = True
            self._settle(oldest, evicted)
        link.identify(CallProtocol.UNKNOWN, link.opened, is_accepted=is_late)
        starts = (head.sequence, head.acknowledgment) if is_late else (head.sequence + 1, None)
        self._connections[key] = FollowedConnection(link, frame[:14], starts, self._queue_frame)
        return self._connections[key]

    def _ignore(self, key: Key) -> None:
        self._ignored[key] = None
        if len(self._ignored) > IGNORED_MAX:
            self._ignored.popitem(last=False)

    def _observe_datagram(
        self, place: ContainerLocation, port: Port, frame: bytes, *, is_outgoing: bool
    ) -> None:
        head = ip.peek_ip_header_in_frame(frame)
        if head is None or head.protocol != ipv4.PROTOCOL_UDP or head.ports is None:
            return
        source, target = (head.source, head.ports[0]), (head.destination, head.ports[1])
        key = (port, source, target) if is_outgoing else (port, target, source)
        if key not in self._flows:
            self._flows[key] = self._new_link(key, place, frame, is_caller=is_outgoing)
            if len(self._flows) > FOLLOWED_MAX and (evicted := self._flows.popitem(last=False)[1]):
                evicted.report(Forgotten(evicted.number, self._clock.now()))
        self._flows.move_to_end(key)
        now = self._clock.now()
        if (link := self._flows[key]) is not None:
            if not (is_outgoing or link.callees):
                self._identify_callee(link, now)
            link.identify(CallProtocol.UDP, now, is_accepted=is_outgoing == link.is_from_outside)
            link.report_packet(now, has_data=True)

    def _queue_frame(self, link: Link, frame: bytes, is_to_caller: bool, is_reset: bool) -> None:
        self._outbox.append((link.port, frame, is_to_caller == link.is_from_outside, is_reset))

    def _wake(self, key: Key, due: float) -> None:
        if (connection := self._connections.get(key)) is not None:
            connection.advance(max(due, self._clock.now()))  # a timer may fire a rounding error too early
            self._settle(key, connection)

    def _settle(self, key: Key, connection: FollowedConnection) -> None:
        """Set the timer of a connection or forget it, and then send its frames, whose answers may nest."""
        link, due, was_relayed = connection.link, connection.wakes_at, key in self.relayed
        if (timer := self.relayed.pop(key, None)) is not None:
            timer.cancel()
        if connection.is_over:
            del self._connections[key]
            link.report((Missed if connection.has_lost_track else Forgotten)(link.number, self._clock.now()))
            if not connection.has_lost_track:
                self._ignore(key)
        elif connection.relay is not None:
            wake = partial(self._wake, key, due)
            self.relayed[key] = self._clock.call_at(due, wake) if due < math.inf else None
        if was_relayed and key not in self.relayed and not self._is_wanted(link.traffic.names):
            self._clock.call_at(self._clock.now(), self._on_change)
        if not self._is_sending:
            self._is_sending = True
            try:
                while self._outbox:
                    self._inject(*self._outbox.popleft())
            finally:
                self._is_sending = False
