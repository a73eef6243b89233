"""Applies faults to the frames between a host and its uplink to the internet and the real machine.

Those frames do not cross the underlay, where underlay.py applies the faults of the LAN to all others.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace as replace_fields
from functools import partial

from msgspec.structs import replace

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..drivers.machine import LAN_VNI
from ..interfaces import Clock
from ..swarm.address_book import LAN
from ..topology import REAL_MACHINE
from ..wire.ethernet import HEADER_BYTES
from ..wire.super_frame import segment_count
from .delay_line import DelayedCallbackQueue
from .delayed_sender import HELD_MAX
from .effects import CombinedFaultEffect
from .faults import Direction, Scope, TrafficAttributes
from .frame_attributes import read_addresses_and_ports
from .kinds import Kind, Mode, Plane
from .refusals import build_reset_for_receiver, is_reset_or_icmp_error, refusal
from .runs import Applying
from .table import FaultTable
from .underlay import ENCAPSULATION_BYTES, HEADERS_BYTES

Receiver = Callable[[bytes], None]

_OPPOSITE = {Direction.INCOMING: Direction.OUTGOING, Direction.OUTGOING: Direction.INCOMING}


class FaultyLanLink:
    """Applies the faults of the LAN, such as loss, to the frames between a host and its uplink.

    The direction INCOMING means from the uplink to the host.
    """

    def __init__(self, table: FaultTable, clock: Clock, counters: Counters) -> None:
        self._table, self._clock, self._counters = table, clock, counters
        self._line = DelayedCallbackQueue(clock)
        self._held = 0

    def faults_of_real_machine(self, direction: Direction) -> Applying:
        """Return the faults that may apply to the real machine's frames, as they see an empty one."""
        views, met = self._describe(direction, bytes(HEADER_BYTES), is_client=True), []
        for applier in self._table.faults_of_kind(Kind, self._clock.now()):
            # A filter of protocols or ports lets the empty frame pass, but not all others.
            scope = replace_fields(applier.fault.scope, protocols=(), ports=())
            if (traffic := _view_in_scope(views, scope)) is not None:
                met.append((applier, traffic))
        return met

    def forward_frame(
        self, direction: Direction, frame: bytes, receiver: Receiver, sender: Receiver, *, is_client: bool
    ) -> None:
        """Pass a frame to ``receiver``, unless a fault drops it. It may be late, duplicated or corrupted.

        ``sender`` gets the error with which a partition rejects the frame. ``is_client`` says that the
        real machine sends or receives the frame. It meets the faults of all hosts as a container on one more
        host would.
        """
        now, connections = self._clock.now(), self._table.connections
        tracked = connections.tracking_state_of_frame(frame, now)
        if self._table.is_empty:
            connections.record_new_connection(tracked, now)
            receiver(frame)
            return
        is_error = self._table.rejects and is_reset_or_icmp_error(frame)
        views = self._describe(direction, frame, is_client=is_client)
        if tracked is not None or is_error:
            views = [
                replace(view, tracked=tracked, is_error=is_error and view.direction is Direction.INCOMING)
                for view in views
            ]
        treated = self._table.apply_to_frame(frame, partial(_view_in_scope, views), now)
        if treated[0][1].mode is None:
            connections.record_new_connection(tracked, now)
        for part, treatment in treated:
            if treatment.mode is None and self._held < HELD_MAX:
                self._deliver(part, treatment, receiver)
                continue
            peer = REAL_MACHINE if is_client else ""
            self._counters.report_lost_in_transit(part, peer, direction is Direction.OUTGOING)
            if direction is Direction.OUTGOING:  # a capture marks the frame that is being delivered
                self._counters.record_drop(DropReason.UNDERLAY_FAULT, segment_count(part))
            else:
                self._counters.count_segment_drops(DropReason.UNDERLAY_FAULT, "", segment_count(part))
            if treatment.mode is Mode.REJECT:
                self._send_error(refusal(part, only_tcp=not is_client), sender)
                if treatment.resets_receiver:
                    self._send_error(build_reset_for_receiver(part), receiver)

    def _describe(self, direction: Direction, frame: bytes, *, is_client: bool) -> list[TrafficAttributes]:
        """Return a frame as this host sees it, and also as a client's own host and container would."""
        views = [self._describe_on_cable(direction, frame, REAL_MACHINE if is_client else "")]
        if is_client:
            views.append(replace(views[0], direction=_OPPOSITE[direction], peer=self._table.node))
            views.append(self._describe_at_container(_OPPOSITE[direction], frame))
        return views

    def _describe_on_cable(self, direction: Direction, frame: bytes, peer: str) -> TrafficAttributes:
        size = len(frame) + ENCAPSULATION_BYTES + HEADERS_BYTES
        return TrafficAttributes(Plane.CABLE, direction, peer, size, LAN, LAN_VNI, node=self._table.node)

    def _describe_at_container(self, direction: Direction, frame: bytes) -> TrafficAttributes:
        _, _, protocol, ports = read_addresses_and_ports(frame)
        return TrafficAttributes(
            Plane.CONTAINERS,
            direction,
            bytes=len(frame) - HEADER_BYTES,
            network=LAN,
            node=self._table.node,
            protocol=protocol,
            ports=ports,
        )

    def _send_error(self, error: bytes | None, to: Receiver) -> None:
        if error is not None and self._held < HELD_MAX:
            # Not at once: the switchboard may be in the middle of sending.
            self._hold(self._clock.now(), error, partial(to, error))

    def _deliver(self, frame: bytes, treatment: CombinedFaultEffect, receiver: Receiver) -> None:
        def release() -> None:
            if treatment.delay_s > 0:
                self._table.lateness.record_delivery(treatment.due, self._clock.now())
            for _ in range(treatment.copies):
                receiver(treatment.apply_corruption(frame))

        if treatment.delay_s > 0:
            self._hold(treatment.due, frame, release)
        else:
            release()

    def _hold(self, due: float, frame: bytes, release: Callable[[], None]) -> None:
        def release_held() -> None:
            self._held -= segment_count(frame)
            release()

        self._held += segment_count(frame)
        self._line.schedule_callback(due, release_held)


def _view_in_scope(views: Sequence[TrafficAttributes], scope: Scope) -> TrafficAttributes | None:
    return next(filter(scope.applies_to, views if scope.is_on_all_hosts else views[:1]), None)
