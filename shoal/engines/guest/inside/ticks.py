"""Stops the guest at regular virtual times, so that the host can read the CPU time of the programs."""

import asyncio
import math
from collections.abc import Callable, Sequence

from shoal.engines.guest.inside.device import GuestToHostConnection
from shoal.engines.guest.messages import Tick
from shoal.testbed.computing import TimeLimit

TICKS_PER_LIMIT = 4
"""A request is charged with the whole periods that it touches, so they must be shorter than its limit."""
PERIOD_S_MIN, PERIOD_S_MAX = 0.005, 1.0


class ComputingTicker:
    """Sends the Ticks of one run, and keeps the time limits that the host is to judge by them."""

    def __init__(self, device: GuestToHostConnection, now: Callable[[], float]) -> None:
        self._device, self._now = device, now
        self._period_s = math.inf
        self._timer: asyncio.TimerHandle | None = None
        self.limits: tuple[TimeLimit, ...] = ()

    def start(self, limit_s: float) -> None:
        """Tick from now on, often enough for a time limit of this length."""
        period_s = min(max(PERIOD_S_MIN, limit_s / TICKS_PER_LIMIT), PERIOD_S_MAX)
        self._period_s = min(self._period_s, period_s)
        if self._timer is None:
            self._tick()

    def finish(self, limits: Sequence[TimeLimit]) -> None:
        """End the last period, and keep the limits."""
        self.limits = tuple(limits)
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
            self._stand_still_for_host()

    def _tick(self) -> None:
        self._stand_still_for_host()
        self._timer = asyncio.get_running_loop().call_later(self._period_s, self._tick)

    def _stand_still_for_host(self) -> None:
        self._device.send(Tick(self._now()))
        self._device.receive()
