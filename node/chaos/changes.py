"""Reports which faults have started or ended, and waits for the next change."""

import asyncio
import contextlib
import math
from dataclasses import dataclass

from ..interfaces import Clock
from .table import ActiveFault, FaultTable

CHANGE_S_MIN = 0.001
"""The minimum wait for a change: rounding could otherwise yield the current time again."""
ALERT_ROUNDS = 3
"""How many rounds of routine checks keep their normal interval after a fault has started or ended."""


@dataclass(frozen=True, slots=True)
class FaultChange:
    """The start or the end of a fault. ``at`` is its time, in seconds of the node's unskewed clock."""

    seen: ActiveFault
    at: float
    is_over: bool


class FaultChangeDetector:
    """Detects which faults have started or ended, by comparing the fault table with its previous contents."""

    def __init__(self, table: FaultTable) -> None:
        self._table = table
        self._known: dict[str, ActiveFault] = {}

    def changes_since_last_call(self, now: float) -> tuple[FaultChange, ...]:
        """Return the starts and ends of faults since the previous call, in chronological order.

        The first call reports every active fault as started. Hidden faults are never reported.
        """
        if self._table.is_empty and not self._known:
            return ()
        current = {
            seen.fault.id: seen for seen in self._table.list_active_faults(now) if not seen.fault.is_hidden
        }
        over = [seen for identity, seen in self._known.items() if identity not in current]
        begun = [seen for identity, seen in current.items() if identity not in self._known]
        self._known = current
        changes = [FaultChange(seen, min(seen.fault.end, now), is_over=True) for seen in over]
        changes += [FaultChange(seen, seen.fault.start, is_over=False) for seen in begun]
        return tuple(sorted(changes, key=lambda change: change.at))


async def wait_for_fault_change(table: FaultTable, clock: Clock) -> None:
    """Wait until a fault starts or ends, or a flapping partition switches on or off. There is no timeout."""
    changed, now = asyncio.Event(), clock.now()
    timer = clock.call_at(max(table.next_fault_change_time(now), now + CHANGE_S_MIN), changed.set)
    table.listeners.append(changed.set)
    try:
        await changed.wait()
    finally:
        table.listeners.remove(changed.set)
        timer.cancel()


class IdlePause:
    """Delays the rounds of a routine check by up to ``pause_s``, but not after a fault has started or ended.

    So a node that saves CPU time notices a partition as soon as any other node does.
    """

    def __init__(self, table: FaultTable, clock: Clock, pause_s: float) -> None:
        self._table, self._clock, self._pause_s = table, clock, pause_s
        self._alert_rounds = 0
        self._next_change = math.inf
        table.listeners.append(self._become_alert)

    def _become_alert(self) -> None:
        self._alert_rounds = ALERT_ROUNDS

    async def wait(self) -> None:
        """Wait until the next round's normal interval may begin."""
        if not self._pause_s:
            return
        if self._clock.now() >= self._next_change:
            self._become_alert()
        if not self._alert_rounds:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._pause_s):
                    await wait_for_fault_change(self._table, self._clock)
                self._become_alert()
        self._alert_rounds = max(0, self._alert_rounds - 1)
        self._next_change = self._table.next_fault_change_time(self._clock.now())
