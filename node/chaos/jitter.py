"""Draws the delays of one connection under jitter, so that their order and their mean both hold.

A packet must not overtake the packet before it. If it simply waited for that packet, the mean of a busy
connection would rise towards the longest delay. So there are two kinds of draw:

* If no delay in the range would overtake, or the last packet has arrived, the draw is even and independent.
* Otherwise the delay makes a random step of at most the time between the two packets. The step is reflected
  at the ends of the range, which keeps the distribution even.

Long delays are followed by steps more often than short delays, which would still raise the mean by up to a
tenth. So the next independent draws give back what the steps have added.
"""

import math
import random
from dataclasses import dataclass

EXCESS_MAX = 8
"""In multiples of the jitter. A long transfer must not tilt the draws of all requests that follow it."""


@dataclass(slots=True)
class ConnectionJitter:
    """Holds the latest delay of one direction of a connection. Times are in seconds."""

    _start: float = -math.inf
    _due: float = -math.inf
    _excess_s: float = 0.0
    """The sum by which the steps have exceeded the mean, less what has been given back."""

    def draw_due_time(self, start: float, delay_s: float, jitter_s: float, rng: random.Random) -> float:
        """Return when a packet arrives whose delay of ``delay_s`` +/- ``jitter_s`` begins at ``start``."""
        start = max(start, self._start)
        gap_s = start - self._start
        if start < self._due and gap_s < 2 * jitter_s:
            offset_s = self._due - self._start - delay_s + rng.uniform(-gap_s, gap_s)
            offset_s = min(max(offset_s, -2 * jitter_s - offset_s), 2 * jitter_s - offset_s)
            limit_s = EXCESS_MAX * jitter_s
            self._excess_s = min(max(self._excess_s + offset_s, -limit_s), limit_s)
        elif abs(self._excess_s) > jitter_s / 2:
            offset_s = -math.copysign(rng.uniform(0, jitter_s), self._excess_s)
            self._excess_s += offset_s
        else:
            offset_s = rng.uniform(-jitter_s, jitter_s)
        self._start, self._due = start, max(start + delay_s + offset_s, self._due)  # against rounding errors
        return self._due
