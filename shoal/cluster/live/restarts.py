"""Starts the supervisor's children again when they have ended by themselves.

A child that keeps ending, as etcd does on a full disk, is tried again for ever, with growing pauses.
"""

import sys
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass

from shoal.cluster.live.etcd_binary import EtcdFailed

PAUSE_S_MIN = 0.25
PAUSE_S_MAX = 4.0
STEADY_S = 30.0
"""After a child has run for this long, its next pause is the shortest again."""

type Starters = Mapping[str, Callable[[], None]]
"""The function that starts each child, by the child's name. It may raise EtcdFailed or OSError."""


@dataclass(slots=True)
class _Attempt:
    at: float
    pause_s: float


class ChildRestarter:
    """Schedules and makes the restarts. Times are those of time.monotonic()."""

    def __init__(self) -> None:
        self._next: dict[str, _Attempt] = {}
        self._last: dict[str, _Attempt] = {}

    @property
    def seconds_until_restart(self) -> float | None:
        """The seconds until the next restart; None if none is scheduled."""
        if not self._next:
            return None
        return max(0.0, min(attempt.at for attempt in self._next.values()) - time.monotonic())

    def schedule(self, ended: Starters) -> list[str]:
        """Schedule a restart for exactly the children in ``ended``. Return those that had none yet."""
        self._next = {name: attempt for name, attempt in self._next.items() if name in ended}
        new = [name for name in ended if name not in self._next]
        for name in new:
            self._schedule_child(name)
            report(f"{name} has ended, and starts again in {self._next[name].pause_s:g} s")
        return new

    def start_due(self, ended: Starters) -> bool:
        """Start the children whose pause is over. Return whether any has started."""
        has_started = False
        for name in [name for name, attempt in self._next.items() if attempt.at <= time.monotonic()]:
            self._last[name] = self._next.pop(name)
            try:
                ended[name]()
                has_started = True
            except (EtcdFailed, OSError) as error:
                report(f"{name} cannot start: {error}")
                self._schedule_child(name)
        return has_started

    def _schedule_child(self, name: str) -> None:
        now, last, pause_s = time.monotonic(), self._last.get(name), PAUSE_S_MIN
        if last is not None and now - last.at < STEADY_S:
            pause_s = min(2 * last.pause_s, PAUSE_S_MAX)
        self._next[name] = _Attempt(now + pause_s, pause_s)


def report(text: str) -> None:
    """Write a line to the supervisor's log, unless the disk is full."""
    with suppress(OSError):
        print(text, file=sys.stderr, flush=True)
