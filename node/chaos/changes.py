"""Reports which faults have started or ended, and waits for the next change."""

import asyncio
from dataclasses import dataclass

from ..interfaces import Clock
from .table import ActiveFault, FaultTable

CHANGE_S_MIN = 0.001
"""The minimum wait for a change: rounding could otherwise yield the current time again."""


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
