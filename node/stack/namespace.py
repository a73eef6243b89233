"""A network namespace: a stack, its clock, and the timer that wakes the stack."""

import random

from ..datapath.counters import Counters
from ..interfaces import Clock, Timer
from .stack import IpStack


class EmulatedNetworkNamespace:
    """An emulated network namespace: an IP stack, and the timer that drives the stack's timeouts.

    It is reference-counted, because sandboxes can share it. Call arm_timer() after each call into the stack,
    because the call may have started a new timeout.
    """

    def __init__(self, clock: Clock, rng: random.Random, counters: Counters) -> None:
        self.clock = clock
        self.counters = counters
        self.stack = IpStack(rng, counters)
        self._holders = 1
        self._timer: Timer | None = None
        self._timer_at = 0.0

    def arm_timer(self) -> None:
        """Schedule the timer for the IP stack's next timeout, unless it is already set to fire earlier."""
        wake_at = self.stack.wake_at
        if wake_at is None or (self._timer is not None and self._timer_at <= wake_at):
            return
        if self._holders > 0:
            self._cancel_timer()
            self._timer = self.clock.call_at(wake_at, self._on_timer_fired)
            self._timer_at = wake_at

    def add_reference(self) -> None:
        """Increment the reference count, because another sandbox now shares this network namespace."""
        assert self._holders > 0, "a network that nobody holds any more cannot be shared"
        self._holders += 1

    @property
    def is_held(self) -> bool:
        """Whether any sandbox still uses this network namespace."""
        return self._holders > 0

    @property
    def is_shared(self) -> bool:
        """Whether more than one sandbox uses this network namespace."""
        return self._holders > 1

    def drop_reference(self) -> None:
        """Decrement the reference count. When no sandbox uses the namespace any more, stop its timer."""
        self._holders -= 1
        if self._holders == 0:
            self._cancel_timer()

    def _on_timer_fired(self) -> None:
        self._timer = None
        # An event loop may call slightly too early, by less than its clock's resolution.
        self.stack.run_due_timers(max(self.clock.now(), self._timer_at))
        self.arm_timer()

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
