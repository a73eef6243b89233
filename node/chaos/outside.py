"""Applies a host's faults to the telemetry that it sends out."""

from ..interfaces import Clock, Telemetry
from .delay_line import DelayedCallbackQueue
from .faults import Direction, TrafficAttributes
from .kinds import Plane
from .table import FaultTable

HELD_MAX = 1000
"""Events that can be delayed at one time; more are lost."""
OUTWARD = TrafficAttributes(Plane.TELEMETRY, Direction.OUTGOING)


class FaultyTelemetry:
    """Wraps a Telemetry, so that faults can drop or delay its events."""

    def __init__(self, inner: Telemetry, table: FaultTable, clock: Clock) -> None:
        self._inner = inner
        self._table = table
        self._clock = clock
        self._line = DelayedCallbackQueue(clock)
        self._held = 0

    def emit(self, event: str, **fields: object) -> None:
        treatment = self._table.apply_to_traffic(OUTWARD, self._clock.now())
        if treatment.mode is not None:
            return
        if treatment.delay_s <= 0:
            self._inner.emit(event, **fields)
        elif self._held < HELD_MAX:
            self._held += 1
            self._line.schedule_callback(treatment.due, lambda: self._emit_delayed(event, fields))

    def can_send_events(self) -> bool:
        """Return whether the active faults currently let telemetry events leave the node."""
        return self._table.apply_to_traffic(OUTWARD, self._clock.now(), can_wait=False).mode is None

    def _emit_delayed(self, event: str, fields: dict[str, object]) -> None:
        self._held -= 1
        self._inner.emit(event, **fields)
