"""Shows frames to any number of observers as they move. Without observers it costs nothing.

switchboard --- a hop ----------------------> tell ---> each in turn
a stack, a fault --- "dropped", with a name ---^
                     and the frame is the one that was just handed to it
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from ..interfaces import Channel
from ..wire import vxlan
from .drops import Drop
from .hop import ObservationPoint

Hear = Callable[[float, ObservationPoint, bytes], None]
"""Takes the three parts of a hop. To make an object for each hop would cost too much time (hop.py)."""


class Observers:
    """Sends each hop of each frame to all observers."""

    def __init__(self) -> None:
        self.emit: Hear | None = None
        """Sends a hop to all observers; None if there are none."""
        self.in_hand: tuple[float, ObservationPoint, bytes] | None = None
        """The frame that a stack or the underlay processes at this moment."""
        self.listeners: list[Callable[[], None]] = []
        """Called when the first observer has come, and when the last one has gone."""
        self._hearers: list[Hear] = []

    def add(self, hear: Hear) -> Callable[[], None]:
        """Add an observer. It sees every hop until the returned function is called."""
        self._set([*self._hearers, hear])

        def stop() -> None:
            hearers = list(self._hearers)
            hearers.remove(hear)
            self._set(hearers)

        return stop

    def hand_over(self, at: float, place: ObservationPoint, frame: bytes) -> None:
        """Report a frame that a stack or the underlay gets now. Call it only if there are observers."""
        assert self.emit is not None
        self.in_hand = at, place, frame
        self.emit(at, place, frame)

    def dropped(self, name: Drop) -> None:
        """Report that the stack or underlay drops the frame that it processes now."""
        if self.emit is not None and self.in_hand is not None:
            at, place, frame = self.in_hand
            self.emit(at, replace(place, stage="drop", drop=name, reached=place.stage), frame)

    def dropped_here(self, at: float, place: ObservationPoint, frame: bytes) -> None:
        """Report a frame that the switchboard drops, at a port or after it came out of a tunnel."""
        came, self.in_hand = self.in_hand, None
        if came is not None and not place.port:
            tunnel = came[1]
            place = replace(place, peer=tunnel.peer, vni=tunnel.vni, channel=tunnel.channel, vlan=tunnel.vlan)
        if self.emit is not None:
            self.emit(at, place, frame)

    def lost(self, channel: Channel, network: str, source: str, datagram: bytes, now: float) -> None:
        """Report a datagram from another node that a fault drops on arrival."""
        if self.emit is not None:
            vni, drop = int.from_bytes(datagram[4:7], "big"), Drop.UNDERLAY_FAULT
            place = ObservationPoint("drop", network, "", source, vni, channel, drop=drop, reached="receive")
            self.emit(now, place, datagram[vxlan.HEADER_BYTES :])

    def _set(self, hearers: list[Hear]) -> None:
        is_news = bool(hearers) is not bool(self._hearers)
        self._hearers = hearers
        if not hearers:
            self.emit = self.in_hand = None
        else:
            self.emit = hearers[0] if len(hearers) == 1 else self._tell_all
        if is_news:
            for listener in self.listeners:
                listener()

    def _tell_all(self, at: float, point: ObservationPoint, frame: bytes) -> None:
        for hear in self._hearers:
            hear(at, point, frame)
