"""Wakes the event loop at exact times, with a timerfd (timerfd_create(2)).

asyncio waits in epoll, whose timeout it rounds up to a millisecond: a delay of 1 ms could take 2. An alarm
only ends that wait. The loop then finds its own timer due, and runs it.
"""

import asyncio
import heapq
import os
import time
import weakref

AHEAD_S_MAX = 1.0
"""Later times get no alarm: a millisecond means little there, and most such timers are cancelled."""
TIMES_MAX = 32_768
"""The most alarms that can be pending. Further timers are only as exact as the event loop."""


class EventLoopAlarm:
    """Wakes an event loop at exact times of time.monotonic(), with a timerfd that the loop watches."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        """Create a timerfd, and let the event loop watch it. Raises OSError.

        The timerfd is closed when the loop is garbage-collected.
        """
        self._fd = os.timerfd_create(time.CLOCK_MONOTONIC, flags=os.TFD_NONBLOCK | os.TFD_CLOEXEC)
        weakref.finalize(self, os.close, self._fd)
        self._times: list[float] = []
        loop.add_reader(self._fd, self._on_expiry)

    def wake_at_time(self, when: float) -> None:
        """Schedule a wake-up of the event loop for the moment when time.monotonic() reaches ``when``.

        The request is ignored if that moment is in the past or too far ahead (AHEAD_S_MAX), or if too many
        wake-ups are already pending.
        """
        times = self._times
        if 0 < when - time.monotonic() <= AHEAD_S_MAX and len(times) < TIMES_MAX:
            if not times or when < times[0]:
                self._set_expiry(when)
            heapq.heappush(times, when)

    def _on_expiry(self) -> None:
        times, now = self._times, time.monotonic()
        while times and times[0] <= now:
            heapq.heappop(times)
        self._set_expiry(times[0] if times else 0.0)

    def _set_expiry(self, when: float) -> None:
        """Set the timerfd to expire at the monotonic time ``when``; 0 disarms it.

        This also clears an earlier expiry, so the descriptor is no longer readable.
        """
        os.timerfd_settime(self._fd, flags=os.TFD_TIMER_ABSTIME, initial=when)


_alarms: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, EventLoopAlarm] = weakref.WeakKeyDictionary()


def wake_loop_at(loop: asyncio.AbstractEventLoop, when: float) -> None:
    """Make sure that an event loop does not sleep beyond ``when``. Raises OSError."""
    alarm = _alarms.get(loop)
    if alarm is None:
        alarm = _alarms[loop] = EventLoopAlarm(loop)
    alarm.wake_at_time(when)
