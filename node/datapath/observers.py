"""Reports every step of a frame's path through a node to observers, such as packet captures.

The switchboard reports the steps. A network stack or a fault that drops a frame reports only the reason,
which is attributed to the frame that was last handed to it. Without observers, all this costs nothing.

Super-frames are split into ordinary frames for observers, unless every observer was added as passive.
"""

from collections.abc import Callable

from msgspec.structs import replace

from ..interfaces import Channel
from ..model.capture import FlowDecision
from ..wire import esp, vxlan
from ..wire.super_frame import cut
from .drops import DropReason
from .hop import ObservationPoint

Observer = Callable[[float, ObservationPoint, bytes], None]
"""A callback that is given the time, the observation point and the frame at each forwarding step.

These are separate arguments, because allocating an ObservedFrameHop (hop.py) for each call would be too slow.
"""
DecisionObserver = Callable[[FlowDecision], None]


class FrameObserverRegistry:
    """The callbacks, such as packet captures, that are told of each step of a frame's path through a node."""

    def __init__(self) -> None:
        self.emit: Observer | None = None
        """Sends a hop to all observers; None if there are none."""
        self.current: tuple[float, ObservationPoint, bytes] | None = None
        """The frame that a stack or the underlay processes at this moment."""
        self.listeners: list[Callable[[], None]] = []
        """Called when ``need_all`` changes, when the first observer comes, and when the last goes."""
        self.need_all = False
        """Whether an observer must see every frame, as it is on a wire. A passive one does not."""
        self.reveal: Callable[[str, bytes], bytes] = lambda source, labelled: b""
        """Returns the frame in an ESP packet from a peer (Encryption.received_frame_for_capture)."""
        self.of_decisions: list[DecisionObserver] = []
        """Told by each place that rewrites a packet. Those places keep this list, so never replace it."""
        self._active = 0
        self._observers: list[Observer] = []

    def add(self, observer: Observer, *, is_passive: bool = False) -> Callable[[], None]:
        """Register a callback that observes frames, and return a function that unregisters it.

        With ``is_passive``, the observer neither turns off the fast path nor causes super-frames to be split.
        """
        self._active += not is_passive
        self._set_observers([*self._observers, observer])

        def stop() -> None:
            observers = list(self._observers)
            observers.remove(observer)
            self._active -= not is_passive
            self._set_observers(observers)

        return stop

    def report_frame_leaving_switchboard(self, at: float, point: ObservationPoint, frame: bytes) -> None:
        """Tell the observers that a frame is being handed to an IP stack or to the underlay.

        The caller must first check that at least one observer is registered.
        """
        assert self.emit is not None
        self.current = at, point, frame
        self.emit(at, point, frame)

    def report_current_frame_dropped(self, name: DropReason) -> None:
        """Tell observers, such as packet captures, that the most recently forwarded frame was dropped.

        This is for drops by the IP stack or the underlay that the frame was handed to. ``name`` is the
        reason.
        """
        if self.emit is not None and self.current is not None:
            at, point, frame = self.current
            self.emit(at, replace(point, stage="drop", drop=name, reached=point.stage), frame)

    def report_switchboard_drop(self, at: float, point: ObservationPoint, frame: bytes) -> None:
        """Tell the observers that the switchboard has dropped a frame at ``point``, at the time ``at``."""
        last_hop, self.current = self.current, None
        if last_hop is not None and not point.port:
            tunnel = last_hop[1]
            point = replace(point, peer=tunnel.peer, vni=tunnel.vni, channel=tunnel.channel, vlan=tunnel.vlan)
        if self.emit is not None:
            parts = cut(frame) if self.need_all else (frame,)
            for part in parts:
                self.emit(at, point, part)

    def report_incoming_fault_drop(
        self, channel: Channel, network: str, source: str, datagram: bytes, now: float
    ) -> None:
        """Report a datagram from another node that a fault drops on arrival."""
        if self.emit is not None:
            vni, drop = int.from_bytes(datagram[4:7], "big"), DropReason.UNDERLAY_FAULT
            point = ObservationPoint("drop", network, "", source, vni, channel, drop=drop, reached="receive")
            if datagram.startswith(esp.LABEL):
                self.emit(now, point, self.reveal(source, datagram))
                return
            parts = cut(datagram) if self.need_all else (datagram,)
            for part in parts:
                self.emit(now, point, part[vxlan.HEADER_BYTES :])

    def _set_observers(self, observers: list[Observer]) -> None:
        has_changed = (self.need_all, bool(self._observers)) != (bool(self._active), bool(observers))
        self.need_all = bool(self._active)
        self._observers = observers
        if not observers:
            self.emit = self.current = None
        else:
            self.emit = observers[0] if len(observers) == 1 else self._notify_all
        if has_changed:
            for listener in self.listeners:
                listener()

    def _notify_all(self, at: float, point: ObservationPoint, frame: bytes) -> None:
        for observer in self._observers:
            observer(at, point, frame)
