"""Wraps a Clock, so that faults can change its rate or offset.

The node's leases and timers use the skewed clock, which converts their durations to seconds of the wrapped,
"true" clock. Faults themselves and the underlay use the true clock, so every fault ends on time.

A container's clock starts at its node's time. It is skewed both by the node's faults and by faults that name
the container.
"""

from collections.abc import Callable
from copy import copy
from weakref import WeakValueDictionary

from ..interfaces import Clock, Timer
from .table import ClockRateAndOffset, FaultTable

SKEWED_MAX = 4096


class FaultyClock:
    """A clock that injected faults can speed up, slow down or offset.

    Its monotonic time, now(), never goes backwards, but its wall-clock time, wall(), can.
    """

    def __init__(self, inner: Clock, table: FaultTable) -> None:
        self._inner = inner
        self._table = table
        self._base_true = self._base_own = inner.now()
        self._reached = 0.0
        """The latest deadline whose timer has fired. now() is never earlier, despite rounding."""
        self._pace: ClockRateAndOffset = table.clock_rate_and_offset(self._base_true)
        self._container = ""
        self._family = WeakValueDictionary({"": self})
        """The clocks of the node and its containers. All update their rate at the same moments."""
        self._skewed: dict[str, FaultyClock] = {}
        """Keeps alive the clocks of containers that had their own fault, so a restart cannot rewind them."""
        self.listeners: list[Callable[[], None]] = []
        """Called when the faults have changed. The clocks of a node share this list."""
        table.listeners.append(self._on_faults_changed)

    def clock_for_container(self, name: str) -> FaultyClock:
        """Return the clock of a container of this node."""
        true = self._inner.now()
        self._skewed_time_at(true)
        if (clock := self._family.get(name)) is not None:
            return clock
        clock = self._family[name] = copy(self)
        clock._container = name
        if self._table.clock_rate_and_offset(true, name) != self._pace:
            clock._update_skew(true)
        return clock

    def now(self) -> float:
        """Return the monotonic time in seconds, including the drift that clock faults have caused."""
        return self._apply_skew_and_count_fault_hits(self._inner.now())

    def wall(self) -> float:
        """Return the skewed wall-clock time, in seconds since the epoch."""
        ahead = self.now() - self._inner.now()
        return self._inner.wall() + ahead + self._pace.offset_s

    def seconds_ahead(self) -> float:
        """Return how many seconds this clock is ahead of the unskewed clock; exactly 0 if never skewed."""
        true = self._inner.now()
        return self._skewed_time_at(true) - true

    def rate_and_offset(self) -> ClockRateAndOffset:
        """Return the current rate and offset of this clock."""
        self._skewed_time_at(self._inner.now())
        return self._pace

    async def sleep(self, seconds: float) -> None:
        """Sleep for ``seconds``, as measured at this clock's current speed.

        If a fault changes the clock's speed during the sleep, the wake-up is not rescheduled.
        """
        self.now()
        await self._inner.sleep(seconds / self._pace.rate)

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Schedule ``callback`` for the moment when this clock reaches the monotonic time ``when``.

        If a fault changes the clock's speed in the meantime, the timer is not rescheduled.
        """
        true = self._inner.now()
        own = self._apply_skew_and_count_fault_hits(true)
        if own == true and self._pace.rate == 1.0:
            return self._inner.call_at(when, callback)

        def fire_timer() -> None:
            self._reached = max(self._reached, when)
            callback()

        return self._inner.call_at(true + max(0.0, when - own) / self._pace.rate, fire_timer)

    def _apply_skew_and_count_fault_hits(self, true: float) -> float:
        pace = self._pace
        if true < pace.until and not pace.causes and pace.rate == 1.0 and self._base_own == self._base_true:
            return true  # never skewed
        own = self._skewed_time_at(true)
        for fault in self._pace.causes:
            fault.count_fault_hit(is_own=not self._container)
        return own

    def _skewed_time_at(self, true: float) -> float:
        while true >= self._pace.until:
            self._update_skew_of_all_clocks(self._pace.until)
        if self._pace.rate == 1.0 and self._base_own == self._base_true:
            return true
        own = self._base_own + (true - self._base_true) * self._pace.rate
        return max(own, self._reached)

    def _on_faults_changed(self) -> None:
        true = self._inner.now()
        self._skewed_time_at(true)
        self._update_skew_of_all_clocks(true)
        for listener in self.listeners:
            listener()

    def _update_skew_of_all_clocks(self, true: float) -> None:
        for clock in self._family.values():
            clock._update_skew(true)

    def _update_skew(self, true: float) -> None:
        """Update this clock's rate and offset to match the active faults.

        The change takes effect at ``true``, a time in seconds on the unskewed clock.
        """
        self._base_own += (true - self._base_true) * self._pace.rate
        self._base_true = true
        self._pace = self._table.clock_rate_and_offset(true, self._container)
        if (
            self._container
            and self._pace != self._table.clock_rate_and_offset(true)
            and len(self._skewed) < SKEWED_MAX
        ):
            self._skewed[self._container] = self
