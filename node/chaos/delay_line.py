"""Holds delayed packets, and releases them in the order of their due times."""

import heapq
from collections.abc import Callable

from ..interfaces import Clock, Timer


class DelayedCallbackQueue:
    """A queue that runs callbacks at their due times, in insertion order if the times are equal.

    A timer per callback could not guarantee this order: an event loop rounds times, and fires simultaneous
    timers in any order. So a single timer runs all due callbacks. Callers must limit the queue's length.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._waiting: list[tuple[float, int, Callable[[], None]]] = []
        self._added = 0
        self._timer: Timer | None = None

    def schedule_callback(self, due: float, callback: Callable[[], None]) -> None:
        """Run ``callback`` when the clock reaches ``due``."""
        self._added += 1
        heapq.heappush(self._waiting, (due, self._added, callback))
        if self._waiting[0][1] == self._added:
            self._arm_timer()

    def can_skip_queue(self, due: float) -> bool:
        """Return whether a packet can skip the queue, because it is already due and nothing is waiting."""
        return not self._waiting and due <= self._clock.now()

    def _arm_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = (
            self._clock.call_at(self._waiting[0][0], self._run_due_callbacks) if self._waiting else None
        )

    def _run_due_callbacks(self) -> None:
        waiting, self._timer = self._waiting, None
        until = max(self._clock.now(), waiting[0][0])  # a timer may fire a rounding error too early
        try:
            for _ in range(len(waiting)):  # not for ever, if callbacks add entries that are due at once
                if waiting[0][0] > until:
                    break
                heapq.heappop(waiting)[2]()
        finally:
            self._arm_timer()
