"""Translates the times of another machine into bounds on this machine's monotonic clock.

Each call to a host is a reading of its clock, which was taken between the request and the response
(Cristian, "Probabilistic clock synchronization", 1989). The result is an interval, not an estimate, so that
a judge never takes the order of two events from an error of the translation.
"""

import bisect
import threading
import time
from typing import NamedTuple

DRIFT_MAX = 0.001
"""The seconds that two clocks can drift apart in a second: twice NTP's limit (RFC 5905, MAXFREQ)."""
READINGS_MAX = 4096
NEIGHBORS = 4
"""How many readings on each side of a time are used to translate it."""


class ClockReading(NamedTuple):
    """A host's monotonic clock, read between two moments of this machine's monotonic clock, in seconds."""

    host_time: float
    sent: float
    received: float


class HostClock:
    """The clocks of a host. Without a reading, they are those of this machine."""

    def __init__(self) -> None:
        self._readings: list[ClockReading] = []
        self._wall_offset_s: float | None = None
        self._wall_lag_s = 0.0
        self._lock = threading.Lock()

    def add_reading(self, reading: ClockReading, wall_time: float) -> None:
        """Record a reading, and the host's Unix time at the same moment."""
        with self._lock:
            self._wall_offset_s = reading.received - wall_time
            self._wall_lag_s = self._wall_offset_s + time.time() - time.monotonic()
            if len(self._readings) >= READINGS_MAX:
                del self._readings[1::2]
            bisect.insort(self._readings, reading)

    def bounds(self, host_time: float) -> tuple[float, float]:
        """Return the earliest and the latest time here at which the host's clock can have shown a time."""
        if not self._readings:
            return host_time, host_time
        with self._lock:
            place = bisect.bisect(self._readings, (host_time,))
            near = self._readings[max(0, place - NEIGHBORS) : place + NEIGHBORS]
        earliest, latest = [], []
        for reading in near:
            elapsed = host_time - reading.host_time
            earliest.append(reading.sent + elapsed - abs(elapsed) * DRIFT_MAX)
            latest.append(reading.received + elapsed + abs(elapsed) * DRIFT_MAX)
        if max(earliest) <= min(latest):
            return max(earliest), min(latest)
        return min(earliest), max(latest)  # a clock has stood still, as that of a suspended laptop does

    def latest(self, host_time: float) -> float:
        """Return the latest time here at which the host's clock can have shown a time."""
        return self.bounds(host_time)[1]

    def wall_offset_s(self) -> float:
        """Return what turns a Unix time of the host's log into this machine's monotonic time."""
        return time.monotonic() - time.time() if self._wall_offset_s is None else self._wall_offset_s

    def local_wall_time(self, wall_time: float) -> float:
        """Translate a Unix time of the host's log into a Unix time of this machine.

        A time of a local host stays exactly as it is, so that the noise of a reading reorders no lines.
        """
        return wall_time + self._wall_lag_s
