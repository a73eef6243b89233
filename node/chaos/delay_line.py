"""Holds delayed packets, and releases them in the order of their due times."""

from __future__ import annotations

import heapq
from collections.abc import Callable

from ..interfaces import Clock


class DelayLine:
    """Runs callbacks at their due times; those with the same time in the order in which they were added.

    Timers alone cannot guarantee that: an event loop rounds their times, and fires equal ones in any order.
    So each entry has a timer, but a timer runs whichever entry is earliest. Callers must bound the length.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._waiting: list[tuple[float, int, Callable[[], None]]] = []
        self._added = 0

    def add(self, due: float, callback: Callable[[], None]) -> None:
        """Run ``callback`` when the clock reaches ``due``."""
        self._added += 1
        heapq.heappush(self._waiting, (due, self._added, callback))
        self._clock.call_at(due, self._release)

    def _release(self) -> None:
        heapq.heappop(self._waiting)[2]()
