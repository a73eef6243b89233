"""Applies faults that target containers, at the switchboard ports where frames are sent and received.

A frame is forwarded at once, delayed, duplicated, corrupted, or dropped with the reason ``container_fault``.
Every container interface has a port, so the faults also work between two containers of one host, and for real
programs. A container's name server, 127.0.0.11, is not behind a port, and still answers.

A fault between two containers must identify both sender and receiver. The sending port knows the receiver
only if the frame is addressed to the container itself, not to a service, a host or a multicast group. The
receiving port always knows the sender (senders.py, transit.py), so it applies the remaining faults.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import product

from msgspec.structs import replace

from ..datapath.intercepted import drop_frame, resume_forwarding_frame
from ..datapath.segment import Port
from ..datapath.switchboard import ETHERNET_BYTES, Switchboard
from ..interfaces import Clock, Timer
from ..model.container import ContainerRecord
from ..wire import arp, discovery, ethernet, ip, ipv4
from ..wire.super_frame import segment_count
from .connections import PacketConntrackState
from .delay_line import DelayedCallbackQueue
from .faults import Direction, Fault, IpProtocol, Scope, TrafficAttributes
from .impairments import DELIVER, CombinedFaultEffect
from .kinds import ClockSkew, LostReply, Mode, Plane
from .lost_replies import ReplyDropper
from .places import NO_PLACE, ContainerLocation, ContainerLocator, container_selector_names, namespace_owner
from .refusals import build_reset_for_receiver, is_reset_or_icmp_error, refusal
from .runs import TreatedParts
from .senders import REFUSAL
from .table import FaultTable
from .transit import NatSenderTracker
from .underlay import HELD_MAX

REAL_RUNTIME = "crun"
"""The runtime of containers with real programs."""
_PROTOCOLS = {
    ipv4.PROTOCOL_TCP: IpProtocol.TCP,
    ipv4.PROTOCOL_UDP: IpProtocol.UDP,
    ipv4.PROTOCOL_ICMP: IpProtocol.ICMP,
}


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
        self._lost_replies, self._loses_replies = ReplyDropper(), False
        self._end: Timer | None = None
        self._faulted_ports: frozenset[str] = frozenset()
        self._table.listeners.append(self._update_intercept_hook)

    def _update_intercept_hook(self) -> None:
        """Make the switchboard pass frames to this object only while a container fault is active.

        This runs whenever a fault is injected, is healed or expires.
        """
        if self._end is not None:
            self._end.cancel()
        faults = self._active_faults()
        end = min((fault.end for fault in faults), default=None)
        self._end = None if end is None else self._clock.call_at(end, self._update_intercept_hook)
        self._board.intercept = self._intercept_frame if faults else None
        self._loses_replies = any(isinstance(fault.kind, LostReply) for fault in faults)
        self._senders.are_followed = any(fault.scope.selects_containers_and_peers for fault in faults)
        if not self._senders.are_followed:
            self._senders.current = None
            self._transit.forget_all_flows()

    def _active_faults(self) -> list[Fault]:
        in_force = (seen.fault for seen in self._table.list_active_faults(self._clock.now()))
        return [fault for fault in in_force if Plane.CONTAINERS in fault.scope.planes]

    def ports_subject_to_faults(self) -> frozenset[str]:
        """Return the ports that must stay off the fast path, because a fault may apply to their frames."""
        named = [set(fault.scope.containers) for fault in self._active_faults()]
        ports = self._places.container_names_by_port() if named else {}
        self._faulted_ports = frozenset(
            port
            for port, names in ports.items()
            if any(not selected or selected.intersection(names) for selected in named)
        )
        return self._faulted_ports

    def on_containers_changed(self) -> None:
        """Notify the listeners if a container change has altered the set of ports that faults affect."""
        before = self._faulted_ports
        if self.listeners and self._board.intercept is not None and self.ports_subject_to_faults() != before:
            for listener in self.listeners:
                listener()

    # -- finding a frame's containers and faults --------------------------------------------------

    def _intercept_frame(self, port: Port, frame: bytes, _now: float, is_outgoing: bool) -> bool:
        """Apply faults to a frame that passes through a switchboard port.

        Return True if this method takes care of delivering or dropping the frame, and False if the
        switchboard should forward it as usual.
        """
        place = self._places.find_by_port(port.name)
        if place is None:
            place = (
                self._restore_sender_after_nat(port, frame)
                if is_outgoing
                else self._record_sender_before_nat(port, frame)
            )
        if not place.names or _is_container_address_announcement(frame, place, self._places):
            return False
        if self._loses_replies and self._apply_lost_reply_faults(place, port, frame, is_outgoing=is_outgoing):
            return True
        tracked = self._tracking_state(frame)
        if is_outgoing:
            sent = self._senders.current = self._outgoing_frame_attributes(place, port, frame)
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

    def _apply_lost_reply_faults(
        self, place: ContainerLocation, port: Port, frame: bytes, *, is_outgoing: bool
    ) -> bool:
        """Drop the frame if it is a reply that a LostReply fault targets; return whether it was dropped.

        Both ends of the TCP connection receive a reset instead.
        """
        source, destination = read_addresses_and_ports(frame)[:2]
        callee = self._places.find_by_address(destination if is_outgoing else source, place)
        faults = self._table.faults_matching_traffic(
            _frame_traffic_attributes(Direction.OUTGOING, place, callee, port, frame), self._clock.now()
        )
        resets = self._lost_replies.tcp_resets_if_reply_dropped(faults, frame, is_outgoing=is_outgoing)
        if resets is None:
            return False
        drop_frame(self._board, port, frame, self._now(), is_outgoing=False)
        self._board.counters.copies += len(resets)
        self._forward_frame_and_duplicates(port, resets[0], REFUSAL, 1, False)
        self._forward_frame_and_duplicates(port, resets[1], REFUSAL, 1, True)
        return True

    def _outgoing_frame_attributes(
        self, place: ContainerLocation, port: Port, frame: bytes
    ) -> TrafficAttributes:
        """Return the attributes that faults match on, for a frame that the container ``place`` sends."""
        other = self._places.find_by_address(read_addresses_and_ports(frame)[1], place)
        return _frame_traffic_attributes(Direction.OUTGOING, place, other, port, frame)

    def _apply_incoming_faults(
        self, place: ContainerLocation, port: Port, frame: bytes, tracked: PacketConntrackState | None
    ) -> TreatedParts:
        source = read_addresses_and_ports(frame)[0]
        arrival = replace(
            _frame_traffic_attributes(Direction.INCOMING, place, NO_PLACE, port, frame), tracked=tracked
        )
        applied_by, senders = self._identify_frame_senders(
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

    def _identify_frame_senders(
        self, addressed: ContainerLocation, receiver: ContainerLocation, port: Port, frame: bytes
    ) -> tuple[Sequence[TrafficAttributes], Sequence[TrafficAttributes]]:
        """Identify the containers that sent an arriving frame, so that faults can match on them.

        Return two lists: the senders whose faults were already applied at the sending port, and all senders.

        ``addressed`` is the container that owns the frame's source address. It counts as a second sender if
        another container routed the frame, or if the switchboard answered ARP on its behalf.
        """
        current = self._senders.current
        if not self._senders.are_followed or (current is not None and not current.names):
            return (), ()
        senders = [] if current is None else [current]
        if addressed.names and (current is None or addressed.names[0] not in current.names):
            senders.append(self._outgoing_frame_attributes(addressed, port, frame))
        others = [
            sender for sender in senders if (sender.node, sender.names) != (receiver.node, receiver.names)
        ]
        # Without a sender, the frame is from a node that has no such fault: it may have restarted.
        return (() if current is None else others), others

    def _record_sender_before_nat(self, port: Port, frame: bytes) -> ContainerLocation:
        """Remember which container sent a frame, before the emulated host or a balancer applies NAT to it.

        The return value identifies the frame's receivers if they are containers with ``--network host``, so
        that their faults can be applied too. For any other frame it is the placeholder NO_PLACE.
        """
        transit, router = self._transit, self._transit.router_owning_port(port.name)
        if router is None or (piece := transit.flow_of_frame(frame)) is None:
            return NO_PLACE
        transit.record_sender(router, piece)
        place = self._places.find_host_network_containers() if router is transit.host else NO_PLACE
        return place if place.names and transit.is_for_host_program(piece.flow) else NO_PLACE

    def _restore_sender_after_nat(self, port: Port, frame: bytes) -> ContainerLocation:
        """Look up and record which container originally sent a frame whose addresses NAT has rewritten.

        This is called as the frame leaves the emulated host or a balancer. The return value identifies the
        senders if they are containers with ``--network host``, so that their faults can be applied too. For
        any other frame it is the placeholder NO_PLACE.
        """
        transit, router = self._transit, self._transit.router_owning_port(port.name)
        self._senders.current = None
        if router is None or (piece := transit.flow_of_frame(frame)) is None:
            return NO_PLACE
        incoming_flow = transit.original_flow(router, piece.flow)
        if incoming_flow is None:
            return NO_PLACE
        if router is transit.host and transit.is_from_host(incoming_flow):
            return self._places.find_host_network_containers()
        self._senders.current = transit.sender_of(router, incoming_flow, is_error=piece.is_error)
        if self._senders.current is None and incoming_flow != piece.flow and not piece.is_error:
            # It came from a node without the fault, or a proxy has had it since before the fault began.
            first = self._places.find_by_address(incoming_flow.source[0], NO_PLACE)
            if first.names:
                self._senders.current = replace(
                    self._outgoing_frame_attributes(first, port, frame), peer="", to=()
                )
        return NO_PLACE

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
                treatment.due, partial(self._release_delayed_frame, forward, segment_count(frame))
            )
        else:
            forward()

    def _release_delayed_frame(self, forward: Callable[[], None], count: int) -> None:
        self._board.counters.held -= count
        forward()

    def _forward_frame_and_duplicates(
        self, port: Port, frame: bytes, sender: TrafficAttributes | None, copies: int, is_outgoing: bool
    ) -> None:
        self._board.counters.copies += copies - 1
        before = self._senders.current  # a flooded frame may still be on its way to further ports
        for _ in range(copies):
            self._senders.current = sender
            resume_forwarding_frame(self._board, port, frame, self._now(), is_outgoing=is_outgoing)
        self._senders.current = before


def _is_container_address_announcement(
    frame: bytes, seen_from: ContainerLocation, places: ContainerLocator
) -> bool:
    """Whether a frame is a gratuitous ARP, or its IPv6 equivalent, for an address that Docker has assigned.

    Faults spare such frames, because they announce the new MAC address of a restarted container. A neighbour
    that missed the frame would use the old MAC address for most of a minute after the fault, which would look
    like a bug in the system under test.
    """
    if frame[12:14] == ethernet.ARP:
        is_announcement = arp.is_gratuitous_arp(frame[ETHERNET_BYTES:])
    else:
        is_announcement = discovery.is_unsolicited_discovery_frame(frame)
    return is_announcement and bool(
        places.find_by_address(read_addresses_and_ports(frame)[0], seen_from).names
    )


def _frame_traffic_attributes(
    direction: Direction, place: ContainerLocation, other: ContainerLocation, port: Port, frame: bytes
) -> TrafficAttributes:
    _, _, protocol, ports = read_addresses_and_ports(frame)
    vtep = port.segment.vtep if port.segment is not None else None
    return TrafficAttributes(
        Plane.CONTAINERS,
        direction,
        other.node,
        len(frame) - ETHERNET_BYTES,
        place.network,
        vtep.vni if vtep is not None else 0,
        node=place.node,
        names=place.names,
        to=other.names,
        protocol=protocol,
        ports=ports,
    )


def read_addresses_and_ports(frame: bytes) -> tuple[bytes, bytes, IpProtocol | None, tuple[int, ...]]:
    """Return the source and destination IP address of a frame, its protocol, and its TCP or UDP ports.

    Fragments after the first have no ports. A fault that filters by port still works for them, because
    dropping the first fragment loses the whole packet.
    """
    if frame[12:14] == ethernet.ARP:
        return frame[28:32], frame[38:42], None, ()
    if frame[12:14] == ethernet.IPV6:
        return _read_ipv6_addresses_and_ports(frame)
    if frame[12:14] != ethernet.IPV4 or len(frame) < ETHERNET_BYTES + ipv4.HEADER_BYTES:
        return b"", b"", None, ()
    protocol = _PROTOCOLS.get(frame[23])
    is_first = not (frame[20] & 0x1F or frame[21])
    ports: tuple[int, ...] = ()
    if protocol in (IpProtocol.TCP, IpProtocol.UDP) and is_first:
        start = ETHERNET_BYTES + 4 * (frame[14] & 0x0F)
        ports = tuple(int.from_bytes(frame[at : at + 2], "big") for at in (start, start + 2))
    return frame[26:30], frame[30:34], protocol, ports


def _read_ipv6_addresses_and_ports(frame: bytes) -> tuple[bytes, bytes, IpProtocol | None, tuple[int, ...]]:
    """Return the source and destination address of an IPv6 frame, its protocol, and its ports.

    Neighbour discovery is treated like ARP rather than ICMP: the addresses returned are those of the
    message's sender and target, and the protocol is None.
    """
    if discovery.is_ipv6_discovery_frame(frame):
        return *discovery.sender_and_target(frame), None, ()
    if (head := ip.peek_ip_header_in_frame(frame)) is None:
        return b"", b"", None, ()
    return head.source, head.destination, _PROTOCOLS.get(head.protocol), head.ports or ()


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
    others = [record for record in running if matches_any_name(record, scope.to)]
    for target, other in product(chosen, others):
        if target is not other and namespace_owner(target, known) == namespace_owner(other, known):
            return (
                f"{target.name} and {other.name} share a network namespace, and no fault reaches "
                "what they send each other: give each a network of its own"
            )
    return ""
