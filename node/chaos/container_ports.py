"""Applies faults that target containers, at the switchboard ports where frames are sent and received.

A frame is forwarded at once, delayed, duplicated, corrupted, or dropped with the reason ``container_fault``.
Every container interface has a port, so the faults also work between two containers of one host, and for real
programs. A container's name server, 127.0.0.11, is not behind a port, and still answers.

A fault between two containers must identify both sender and receiver. The sending port knows the receiver
only if the frame is addressed to the container itself, not to a service, a host or a multicast group. The
receiving port always knows the sender (senders.py, transit.py), so it applies the remaining faults.

Faults of single calls (calls/) act between these faults and the container.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from itertools import product

from msgspec.structs import replace

from ..datapath.intercepted import drop_frame, resume_forwarding_frame
from ..datapath.segment import Port
from ..datapath.switchboard import ETHERNET_BYTES, Switchboard
from ..interfaces import Clock, Timer
from ..model.container import ContainerRecord
from ..wire.super_frame import segment_count
from .calls.outside import LoopbackPort, OutsideCallers
from .calls.tracker import CallTracker
from .connections import PacketConntrackState
from .delay_line import DelayedCallbackQueue
from .effects import DELIVER, CombinedFaultEffect
from .faults import Direction, Fault, IpProtocol, Scope, TrafficAttributes, is_plain
from .frame_attributes import (
    FrameEndFinder,
    frame_traffic_attributes,
    is_container_address_announcement,
    read_addresses_and_ports,
)
from .impairments.agent import ClockSkew
from .impairments.calls import CallFault
from .impairments.carrier import LinkDown
from .kinds import Mode, Plane
from .places import (
    HOST,
    NO_PLACE,
    ContainerLocation,
    ContainerLocator,
    container_selector_names,
    namespace_owner,
)
from .refusals import build_reset_for_receiver, is_reset_or_icmp_error, refusal
from .runs import Applying, TreatedParts
from .senders import REFUSAL
from .table import FaultTable
from .transit import NatSenderTracker
from .underlay import HELD_MAX

REAL_RUNTIME = "crun"
"""The runtime of containers with real programs."""


@dataclass(eq=False, repr=False)
class ContainerFaultInterceptor:
    """Applies faults that target containers, by intercepting frames at the switchboard's ports.

    ``clock`` is the unskewed clock that times the faults. ``now()`` reads the node's possibly skewed clock.
    """

    _board: Switchboard
    _table: FaultTable
    _clock: Clock
    _now: Callable[[], float]
    _places: ContainerLocator
    _transit: NatSenderTracker

    def __post_init__(self) -> None:
        self.refusal = refusal
        self.listeners: list[Callable[[], None]] = []
        """Called when ports_subject_to_faults() has changed although the faults have not."""
        self._senders = self._transit.senders
        self._line = DelayedCallbackQueue(self._clock)
        self._ends = FrameEndFinder(self._places, self._transit)
        self.calls = CallTracker(
            self._clock, self._places, self._senders, self._inject_frame, self._on_following_changed
        )
        self.outside_callers = OutsideCallers(self.calls, self._places, self._board.counters, self._send_on)
        self._follows_calls = self._has_packet_faults = False
        self._end: Timer | None = None
        self._faulted_ports: tuple[frozenset[str], frozenset[str]] = frozenset(), frozenset()
        self._table.listeners.append(self._update_intercept_hook)

    def _update_intercept_hook(self) -> None:
        """Make the switchboard pass frames to this object only for container faults, or to follow calls.

        This runs whenever a fault is injected, is healed or expires.
        """
        if self._end is not None:
            self._end.cancel()
        faults = self._active_faults()
        end = min((fault.end for fault in faults), default=None)
        self._end = None if end is None else self._clock.call_at(end, self._update_intercept_hook)
        self._has_packet_faults = not all(isinstance(fault.kind, CallFault) for fault in faults)
        of_calls = self._table.faults_of_kind(CallFault, self._clock.now())
        self.calls.set_faults(of_calls)
        self._follows_calls = bool(of_calls or self.calls.readers.attached or self.calls.relayed)
        self._board.intercept = self._intercept_frame if faults or self._follows_calls else None
        self._senders.are_followed = self._follows_calls or any(
            fault.scope.selects_containers_and_peers for fault in faults
        )
        if not self._senders.are_followed:
            self._senders.current = None
            self._transit.forget_all_flows()

    def _on_following_changed(self) -> None:
        self._update_intercept_hook()
        for listener in self.listeners:
            listener()

    def _active_faults(self) -> list[Fault]:
        in_force = (seen.fault for seen in self._table.list_active_faults(self._clock.now()))
        of_frames = (fault for fault in in_force if not isinstance(fault.kind, LinkDown))
        return [fault for fault in of_frames if Plane.CONTAINERS in fault.scope.planes]

    def ports_subject_to_faults(self) -> frozenset[str]:
        """Return the ports that must stay off the fast path, for faults or because calls are followed."""
        self._faulted_ports = self._find_faulted_ports()
        return self._faulted_ports[0] | {port.name for port, _, _ in self.calls.relayed}

    def _find_faulted_ports(self) -> tuple[frozenset[str], frozenset[str]]:
        """Return the ports that faults keep off the fast path, and those that only plain faults name."""
        faults, is_followed = self._active_faults(), bool(self.calls.readers.attached)
        if not faults and not is_followed:
            return frozenset(), frozenset()
        excluded, plain = set(), set()
        for port, names in self._places.container_names_by_port().items():
            met = [one for one in faults if not one.scope.containers or {*one.scope.containers} & {*names}]
            place = self._places.find_by_port(port) or NO_PLACE
            # A container that joins the port's namespace must meet its faults from its first frame on.
            may_change = names != place.names
            if is_followed or any(may_change or not is_plain(one.kind, one.scope) for one in met):
                excluded.add(port)
            elif met:
                plain.add(port)
        return frozenset(excluded), frozenset(plain)

    def faults_at_port(self, port: Port, direction: Direction) -> Applying:
        """Return the faults that an empty IP packet meets at a container's port."""
        place = self._places.find_by_port(port.name) if self._has_packet_faults else None
        if place is None:
            return ()
        traffic = frame_traffic_attributes(direction, place, NO_PLACE, port, bytes(ETHERNET_BYTES))
        return [(met, traffic) for met in self._table.faults_matching_traffic(traffic, self._clock.now())]

    def on_containers_changed(self) -> None:
        """Notify the listeners if a container change has altered the set of ports that faults affect."""
        if self.listeners and self._board.intercept is not None:
            before, self._faulted_ports = self._faulted_ports, self._find_faulted_ports()
            if self._faulted_ports != before:
                for listener in self.listeners:
                    listener()

    # -- finding a frame's containers and faults --------------------------------------------------

    def _intercept_frame(self, port: Port, frame: bytes, _now: float, is_outgoing: bool) -> bool:
        """Apply faults to a frame that passes through a switchboard port.

        Return True if this method takes care of delivering or dropping the frame, and False if the
        switchboard should forward it as usual.
        """
        place = self._ends.containers_at_port(port, frame, is_outgoing=is_outgoing)
        if not place.names:
            return False
        if is_outgoing and self._follows_calls and self.outside_callers.holds(place, port, frame):
            return True
        return self._apply_faults(place, port, frame, is_outgoing=is_outgoing)

    def _send_on(self, place: ContainerLocation, port: Port, frame: bytes) -> None:
        """Forward a container's frame that was held until its process was known."""
        before = self._senders.current
        if not self._apply_faults(place, port, frame, is_outgoing=True):
            resume_forwarding_frame(self._board, port, frame, self._now(), is_outgoing=True)
        self._senders.current = before

    def _apply_faults(self, place: ContainerLocation, port: Port, frame: bytes, *, is_outgoing: bool) -> bool:
        """Apply the faults of calls and of packets, and return whether they take care of the frame."""
        if is_outgoing and self._show_to_calls(place, port, frame, is_outgoing=True):
            return True
        if self._apply_packet_faults(place, port, frame, is_outgoing=is_outgoing):
            return True
        return not is_outgoing and self._show_to_calls(place, port, frame, is_outgoing=False)

    def _show_to_calls(
        self, place: ContainerLocation, port: Port, frame: bytes, *, is_outgoing: bool
    ) -> bool:
        """Let the tracker of calls read a frame, and return whether a fault of calls has dropped it."""
        if not self._follows_calls or not (is_outgoing or port.is_destination_of(frame)):
            return False
        is_taken = self.calls.observe(place, port, frame, is_outgoing=is_outgoing)
        if is_taken:
            drop_frame(self._board, port, frame, self._now(), is_outgoing=is_outgoing)
        return is_taken

    def _inject_frame(self, port: Port, frame: bytes, is_outgoing: bool, is_reset: bool) -> None:
        """Forward a frame that a fault of calls has made. Data that leaves is subject to the other faults."""
        if isinstance(port, LoopbackPort):
            port.deliver(frame, self._now())
            return
        self._board.counters.copies += 1
        before, self._senders.current = self._senders.current, REFUSAL
        place = self._places.find_by_port(port.name) if is_outgoing and not is_reset else None
        if place is None or not self._apply_packet_faults(place, port, frame, is_outgoing=True):
            resume_forwarding_frame(self._board, port, frame, self._now(), is_outgoing=is_outgoing)
        self._senders.current = before

    def _apply_packet_faults(
        self, place: ContainerLocation, port: Port, frame: bytes, *, is_outgoing: bool
    ) -> bool:
        """Apply the faults of packets, and return whether they take care of the frame."""
        if not self._has_packet_faults:
            if is_outgoing:
                self._ends.name_sender_if_hidden(place, port, frame)
            return False
        if is_container_address_announcement(frame, place, self._places):
            return False
        tracked = self._tracking_state(frame)
        if is_outgoing:
            sent = self._senders.current = self._ends.outgoing_frame_attributes(place, port, frame)
            if tracked is not None:
                sent = replace(sent, tracked=tracked)
            treated = self._table.apply_to_frame(frame, sent, self._clock.now())
        else:
            treated = self._apply_incoming_faults(place, port, frame, tracked)
        if tracked is not None and treated[0][1].mode is None:
            self._table.connections.record_new_connection(tracked, self._clock.now())
        if len(treated) == 1 and treated[0][1] is DELIVER:
            return False
        for part, treatment in treated:
            self._apply_fault_effects(treatment, port, part, is_outgoing=is_outgoing)
        return True

    def _tracking_state(self, frame: bytes) -> PacketConntrackState | None:
        """Look up a TCP frame's connection, for partitions that cut only new or only established ones.

        Return None if no fault needs connection tracking, or if the frame is not TCP. Frames are intercepted
        only during a fault, so only TCP, with its SYN, reveals whether a connection is new.
        """
        connections = self._table.connections
        if connections.are_selected and read_addresses_and_ports(frame)[2] is IpProtocol.TCP:
            return connections.tracking_state_of_frame(frame, self._clock.now())
        return None

    def _apply_incoming_faults(
        self, place: ContainerLocation, port: Port, frame: bytes, tracked: PacketConntrackState | None
    ) -> TreatedParts:
        source = read_addresses_and_ports(frame)[0]
        arrival = replace(
            frame_traffic_attributes(Direction.INCOMING, place, NO_PLACE, port, frame), tracked=tracked
        )
        applied_by, senders = self._ends.identify_frame_senders(
            self._places.find_by_address(source, place), place, port, frame
        )
        views = []
        for sent in senders:
            both = sent.ports + arrival.ports  # a published port has another number at each end
            views.append(replace(arrival, peer=sent.node, to=sent.names, ports=both))
            views.append(
                replace(
                    sent, peer=place.node, to=place.names, bytes=arrival.bytes, ports=both, tracked=tracked
                )
            )
        if self._table.rejects and is_reset_or_icmp_error(
            frame
        ):  # a fault between containers knows its own by REFUSAL
            arrival = replace(arrival, is_error=True)

        def traffic_matching_fault_scope(scope: Scope) -> TrafficAttributes | None:
            if not scope.selects_containers_and_peers:
                return arrival if scope.applies_to(arrival) else None
            if any(scope.applies_to(sent) for sent in applied_by):
                return None
            return next((view for view in views if scope.applies_to(view)), None)

        return self._table.apply_to_frame(frame, traffic_matching_fault_scope, self._clock.now())

    # -- applying the treatment ---------------------------------------------------------------------

    def _apply_fault_effects(
        self, treatment: CombinedFaultEffect, port: Port, frame: bytes, *, is_outgoing: bool
    ) -> None:
        counters = self._board.counters
        if treatment.mode is not None or (treatment.delay_s > 0 and counters.held >= HELD_MAX):
            drop_frame(self._board, port, frame, self._now(), is_outgoing=is_outgoing)
            if treatment.mode is Mode.REJECT and (answer := self.refusal(frame)) is not None:
                counters.copies += 1
                self._forward_frame_and_duplicates(port, answer, REFUSAL, 1, not is_outgoing)
                if treatment.resets_receiver and (reset := build_reset_for_receiver(frame)) is not None:
                    counters.copies += 1
                    self._forward_frame_and_duplicates(port, reset, REFUSAL, 1, is_outgoing)
            return
        sender = self._senders.current
        forward = partial(
            self._forward_frame_and_duplicates,
            port,
            treatment.apply_corruption(frame),
            sender,
            treatment.copies,
            is_outgoing,
        )
        if treatment.delay_s > 0:
            counters.held += segment_count(frame)
            self._line.schedule_callback(
                treatment.due,
                partial(self._release_delayed_frame, forward, segment_count(frame), treatment.due),
            )
        else:
            forward()

    def _release_delayed_frame(self, forward: Callable[[], None], count: int, due: float) -> None:
        self._board.counters.held -= count
        self._table.lateness.record_delivery(due, self._clock.now())
        forward()

    def _forward_frame_and_duplicates(
        self, port: Port, frame: bytes, sender: TrafficAttributes | None, copies: int, is_outgoing: bool
    ) -> None:
        self._board.counters.copies += copies - 1
        before = self._senders.current  # a flooded frame may still be on its way to further ports
        for _ in range(copies):
            self._senders.current = sender
            if self._follows_calls and not is_outgoing:
                place = self._places.find_by_port(port.name) or NO_PLACE
                if self._show_to_calls(place, port, frame, is_outgoing=False):
                    continue
            resume_forwarding_frame(self._board, port, frame, self._now(), is_outgoing=is_outgoing)
        self._senders.current = before


def describe_unaffected_containers(
    fault: Fault, containers: Iterable[ContainerRecord], *, can_skew: bool = False
) -> str:
    """Return a warning that names running containers on which a fault has no effect; "" if there are none.

    ``can_skew`` says whether the kernel supports skewing the clock of real programs.
    """
    known = {record.id: record for record in containers}
    running = [record for record in known.values() if record.state.status == "running"]

    def matches_any_name(container: ContainerRecord, names: tuple[str, ...]) -> bool:
        return bool(
            set(container_selector_names(container.name, is_task=bool(container.spec.task))) & set(names)
        )

    scope = fault.scope
    chosen = [
        record for record in running if not scope.containers or matches_any_name(record, scope.containers)
    ]
    if isinstance(fault.kind, ClockSkew):
        real = ", ".join(sorted(record.name for record in chosen if record.runtime == REAL_RUNTIME))
        if can_skew or not real:
            return ""
        return f"the clock of real programs stays right: they use that of this machine ({real})"
    if not scope.containers:
        return ""
    in_host = [record.name for record in chosen if namespace_owner(record, known) == HOST]
    if in_host and isinstance(fault.kind, LinkDown):
        return f"{in_host[0]} uses the network of its host, and has no link of its own: use a partition"
    others = [record for record in running if matches_any_name(record, scope.to)]
    for target, other in product(chosen, others):
        if target is not other and namespace_owner(target, known) == namespace_owner(other, known):
            return (
                f"{target.name} and {other.name} share a network namespace, and no fault reaches "
                "what they send each other: give each a network of its own"
            )
    return ""
