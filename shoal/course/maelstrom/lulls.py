"""Implements lulls: pauses in the schedule of faults and clients, from milliseconds to many minutes.

Random faults, clients and held messages follow a schedule clock, while the nodes follow the run's clock.
During a lull the schedule clock stands still: no fault ends, no client sends, and no held message arrives.
So one mechanism gives long outages, quiet periods, late messages and late retries, and a run has the same
number of requests and faults however long it lasts.

Idle virtual time costs no CPU, but simulating the nodes' heartbeats does. So a lull also ends once a fixed
number of timers has been set. Unlike a limit in real time, this keeps the run deterministic.
"""

import asyncio
import math
import random
from collections.abc import Callable

from shoal.engines.simulator.loop import VirtualTimeLoop
from shoal.node.interfaces import Clock, Timer

SHORTEST_S, LONG_S, LONGEST_S = 0.01, 10.0, 1200.0
TIMERS_IN_LULL, TIMERS_IN_RUN = 3000, 4500
"""How many timers may be set during one lull, and during all lulls of a run. A message costs about two."""
FROZEN_S_MAX = 40.0
"""The longest lull while a node is frozen. Timers with a fixed rate catch up, and would look like a flood."""
REAL_S_MAX = 2.0
"""The longest lull in real time."""


def log_uniform_up_to(rng: random.Random, low: float, high: float) -> float:
    """Return a log-uniform random number between ``low`` and ``high``, or ``high`` if high <= low.

    Do not merge this with log_uniform in runs/faults/drawing.py, because existing seeds would give
    different runs. This function rounds differently, and consumes no random number if high <= low.
    """
    return low * math.pow(high / low, rng.random()) if high > low else high


def random_pause_duration_s(rng: random.Random) -> float:
    """Return a random duration in seconds for a lull, a pause of the clients and the fault schedule.

    At least half of the durations are long, because ordinary faults already produce short outages.
    """
    return log_uniform_up_to(rng, rng.choice((SHORTEST_S, LONG_S)), LONGEST_S)


class _ScheduledCall:
    """A cancellable timer on the pausable clock that schedules faults and clients."""

    def __init__(self, when: float, callback: Callable[[], None]) -> None:
        self.when, self.callback = when, callback
        self.is_cancelled = False

    def cancel(self) -> None:
        self.is_cancelled = True


class PausableClock:
    """A pausable clock that schedules faults and client requests.

    It advances with the clock ``inner``, except during a pause (a lull), in which only the nodes keep
    running.
    """

    def __init__(self, inner: Clock) -> None:
        self._inner = inner
        self._behind_s = 0.0
        self._stopped_at: float | None = None
        self._postponed: list[_ScheduledCall] = []
        self._timers_left = TIMERS_IN_RUN

    def now(self) -> float:
        return self._inner.now() - self._behind_s if self._stopped_at is None else self._stopped_at

    def wall(self) -> float:
        return self._inner.wall()

    async def sleep(self, seconds: float) -> None:
        is_over = asyncio.Event()
        self.call_at(self.now() + seconds, is_over.set)
        await is_over.wait()

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        call = _ScheduledCall(when, callback)
        self._arm_timer(call)
        return call

    @property
    def is_pause_budget_spent(self) -> bool:
        """Whether this clock has used up its budget for pauses, and may not pause again.

        The nodes keep running while this clock is paused, and simulating them costs CPU time. The budget
        therefore limits the total number of timers that may be set during pauses.
        """
        return self._timers_left <= 0

    async def pause_for(self, seconds: float, has_frozen_node: Callable[[], bool]) -> float:
        """Pause the clock that schedules faults and client requests, for at most ``seconds``.

        Return the actual length of the pause in seconds. Do not call this while another pause is in progress.
        """
        began, self._stopped_at = self._inner.now(), self.now()
        loop = asyncio.get_running_loop()
        if isinstance(loop, VirtualTimeLoop):
            first_timer, allowed = loop.timers_set, min(TIMERS_IN_LULL, self._timers_left)
            passed_s = frozen_s = 0.0
            while passed_s < seconds and frozen_s < FROZEN_S_MAX and loop.timers_set - first_timer < allowed:
                step_s = min(seconds - passed_s + 1e-6, 0.1 + passed_s / 10, LONG_S)
                await self._inner.sleep(step_s)
                passed_s += step_s
                if has_frozen_node():
                    frozen_s += step_s
            self._timers_left -= loop.timers_set - first_timer
        else:
            await self._inner.sleep(min(seconds, REAL_S_MAX))
        self._behind_s, self._stopped_at = self._inner.now() - self._stopped_at, None
        postponed, self._postponed = self._postponed, []
        for call in postponed:
            self._arm_timer(call)
        return self._inner.now() - began

    def _arm_timer(self, call: _ScheduledCall) -> None:
        behind_s = self._behind_s

        def fire() -> None:
            if call.is_cancelled:
                return
            if self._stopped_at is not None:
                self._postponed.append(call)
            elif self._behind_s != behind_s:
                self._arm_timer(call)
            else:
                call.callback()

        due = call.when + behind_s
        while due - behind_s < call.when:  # rounding must not wake a task early: it would wait for no time
            due = math.nextafter(due, math.inf)
        self._inner.call_at(due, fire)
