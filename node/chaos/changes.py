"""Reports which faults have started or ended, and waits for the next change."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from ..interfaces import Clock
from .table import ActiveFault, FaultTable

CHANGE_S_MIN = 0.001
"""The minimum wait for a change: rounding could otherwise yield the current time again."""


@dataclass(frozen=True, slots=True)
class FaultChange:
    """Describes a fault that has begun or ended. ``at`` is in seconds of the node's true clock."""

    seen: ActiveFault
    at: float
    is_over: bool


class FaultChanges:
    """Finds the faults that began or ended since the last call. The first call returns all of them."""

    def __init__(self, table: FaultTable) -> None:
        self._table = table
        self._known: dict[str, ActiveFault] = {}

    def take(self, now: float) -> tuple[FaultChange, ...]:
        """Return the changes in the order in which they happened."""
        if self._table.empty and not self._known:
            return ()
        current = {seen.fault.id: seen for seen in self._table.list(now) if not seen.fault.is_hidden}
        over = [seen for identity, seen in self._known.items() if identity not in current]
        begun = [seen for identity, seen in current.items() if identity not in self._known]
        self._known = current
        changes = [FaultChange(seen, min(seen.fault.end, now), is_over=True) for seen in over]
        changes += [FaultChange(seen, seen.fault.start, is_over=False) for seen in begun]
        return tuple(sorted(changes, key=lambda change: change.at))


async def wait_for_change(table: FaultTable, clock: Clock) -> None:
    """Return when a fault begins, ends or flaps. Waits for ever if none is in force and none begins."""
    changed, now = asyncio.Event(), clock.now()
    timer = clock.call_at(max(table.next_change(now), now + CHANGE_S_MIN), changed.set)
    table.listeners.append(changed.set)
    try:
        await changed.wait()
    finally:
        table.listeners.remove(changed.set)
        timer.cancel()
