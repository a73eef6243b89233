"""Sends datagrams to other nodes at the end of their delays."""

from collections.abc import Callable
from functools import partial

from ..interfaces import Channel, Clock, ScheduledDeliveryUnderlay, Underlay
from ..wire.super_frame import segment_count
from .delay_line import DelayedCallbackQueue
from .lateness import LatenessMeter

HELD_MAX = 20_000
"""Datagrams that can be delayed at one time; more are lost, as in a full queue."""

Route = tuple[Channel, str, int]
"""The channel, the destination and the hash of the flow."""


class DelayedSender:
    """Holds delayed datagrams, and then hands them to an underlay.

    ``lost`` gets each datagram for which there is no room, or which the underlay refuses after its delay.
    """

    def __init__(
        self, underlay: Underlay, clock: Clock, lateness: LatenessMeter, lost: Callable[[bytes], None]
    ) -> None:
        self._clock, self._lateness, self._lost = clock, lateness, lost
        self._line = DelayedCallbackQueue(clock)
        self.held = 0
        """The datagrams that wait here. A super-frame counts once per segment."""
        self.copied = 0
        """The extra copies that were made of duplicated datagrams."""
        self.use_underlay(underlay)

    def use_underlay(self, underlay: Underlay) -> None:
        """Send by this underlay from now on, also the datagrams that already wait."""
        self._underlay = underlay
        self._timed = underlay if isinstance(underlay, ScheduledDeliveryUnderlay) else None

    def send_at(self, route: Route, datagram: bytes, due: float, copies: int = 1) -> bool:
        """Send a datagram that should arrive at ``due``. Return False if the underlay refuses it at once."""
        if self._timed is not None and copies == 1 and self._line.can_skip_queue(due):
            return self._timed.send_at(*route, datagram, max(due, self._lateness.resumed_at))
        self.hold(due, datagram, partial(self._send_after_delay, route, due), copies)
        return True

    def hold(self, until: float, datagram: bytes, act: Callable[[bytes], None], copies: int = 1) -> None:
        """Call ``act(datagram)`` at the time ``until``, once for each copy."""
        if self.held >= HELD_MAX:
            self._lost(datagram)
            return
        count = segment_count(datagram)
        self.held += count

        def release() -> None:
            self.held -= count
            self.copied += copies - 1
            for _ in range(copies):
                act(datagram)

        self._line.schedule_callback(until, release)

    def _send_after_delay(self, route: Route, due: float, datagram: bytes) -> None:
        if self._timed is None:
            self._lateness.record_delivery(due, self._clock.now())
            is_sent = self._underlay.send(*route, datagram)
        else:  # it measures the lateness at the receiver
            is_sent = self._timed.send_at(*route, datagram, max(due, self._lateness.resumed_at))
        if not is_sent:
            self._lost(datagram)
