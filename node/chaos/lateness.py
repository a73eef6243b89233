"""Measures how late a node delivers the packets that faults and links delay."""

import math
from collections import deque
from collections.abc import Callable

from ..model.delays import DelayTotals

RECENT_S = 60
"""The period that `shoal status` and the live page judge."""


class LatenessMeter:
    """Sums the delays that a node imposes, and the lateness of its deliveries. Times are in seconds."""

    def __init__(self) -> None:
        self._delivered = self._lost = 0
        self._delay_s = self._late_s = 0.0
        self._marks: deque[tuple[float, DelayTotals]] = deque(maxlen=RECENT_S + 1)
        """The totals before the first packet of each busy second."""
        self._next_mark_at = 0.0
        self.catch_up: Callable[[], None] = lambda: None
        """Reads what the fast path's delay line has counted, for this meter and for the links."""
        self.resumed_at = -math.inf
        """When the node was last resumed after `shoal pause`. What the pause has held up is not late."""

    def record_delay(self, delay_s: float, now: float) -> None:
        """Add the delay that a packet is to get."""
        if now >= self._next_mark_at:
            self._mark(now)
        self._delay_s += delay_s

    def record_delivery(self, due: float, now: float) -> None:
        """Count a delayed packet that is delivered now."""
        if now >= self._next_mark_at:
            self._mark(now)
        self._delivered += 1
        self._late_s += max(0.0, now - max(due, self.resumed_at))

    def add(self, totals: DelayTotals, now: float) -> None:
        """Add the sums of packets that the fast path has delayed."""
        if now >= self._next_mark_at:
            self._mark(now)
        self._delay_s += totals.delay_s
        self._delivered += totals.delivered
        self._late_s += totals.late_s
        self._lost += totals.lost

    def _mark(self, now: float) -> None:
        self._marks.append((now, self._sums()))
        self._next_mark_at = now + 1

    @property
    def totals(self) -> DelayTotals:
        """The sums since the node's start."""
        self.catch_up()
        return self._sums()

    def _sums(self) -> DelayTotals:
        return DelayTotals(
            delay_s=self._delay_s, delivered=self._delivered, late_s=self._late_s, lost=self._lost
        )

    def recent_totals(self, now: float) -> DelayTotals:
        """Return the sums of the last RECENT_S seconds."""
        totals = self.totals
        return totals - next((before for at, before in self._marks if at >= now - RECENT_S), totals)
