"""Keeps the latest events of a node's engine and passes new ones to listeners, such as `docker events`.

The engine keeps the last 256 events (moby: daemon/events/events.go). The stream of a listener that reads too
slowly ends, so that memory stays bounded.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable

from ..interfaces import Clock, Telemetry
from ..model.event import EngineEvent
from ..model.ids import short
from ..model.times import NANOSECONDS

REMEMBERED_MAX = 256
LISTENER_BACKLOG_MAX = 1024
TELEMETRY_ATTRIBUTES = ("name", "image", "type", "exitCode", "signal", "oldName")
"""The event attributes that are also sent to telemetry.

Users' labels are attributes too, but are not sent.
"""


class EngineEventSubscription:
    """One subscriber's stream of engine events. It ends when closed, or when it falls too far behind."""

    def __init__(self, events: EngineEventBus) -> None:
        self._events = events
        self._queue: asyncio.Queue[EngineEvent | None] = asyncio.Queue()
        self._ended = False

    def emit(self, event: EngineEvent) -> None:
        """Queue a Docker event for this subscriber. If its queue is full, end the subscription instead."""
        if self._queue.qsize() >= LISTENER_BACKLOG_MAX:
            self.close()
        else:
            self._queue.put_nowait(event)

    def close(self) -> None:
        """End the stream. Idempotent."""
        if not self._ended:
            self._ended = True
            self._events.unsubscribe(self)
            self._queue.put_nowait(None)

    async def __aiter__(self) -> AsyncIterator[EngineEvent]:
        while (event := await self._queue.get()) is not None:
            yield event


class EngineEventBus:
    """Keeps recent events and passes each new one to listeners and to telemetry."""

    def __init__(self, clock: Clock, telemetry: Telemetry) -> None:
        self._clock = clock
        self._telemetry = telemetry
        self._remembered: deque[EngineEvent] = deque(maxlen=REMEMBERED_MAX)
        self._listeners: dict[EngineEventSubscription, None] = {}
        self.taps: list[Callable[[EngineEvent], None]] = []
        """Callbacks that receive each event synchronously."""

    def emit(
        self, kind: str, action: str, actor: str, attributes: dict[str, str], scope: str = "local"
    ) -> None:
        """Timestamp and keep a Docker event, and deliver it to callbacks, subscribers and telemetry."""
        now_ns = round(self._clock.wall() * NANOSECONDS)
        event = EngineEvent(
            kind=kind, action=action, actor=actor, attributes=attributes, scope=scope, time_ns=now_ns
        )
        self._remembered.append(event)
        for tap in self.taps:
            tap(event)
        for listener in list(self._listeners):
            listener.emit(event)
        if not action.startswith("exec_"):  # each health check would log three lines
            fields = {name: attributes[name] for name in TELEMETRY_ATTRIBUTES if name in attributes}
            if "container" in attributes:
                fields["container"] = short(attributes["container"])
            self._telemetry.emit(f"{kind}.{action}", id=short(actor), **fields)

    @property
    def listeners(self) -> int:
        """The current number of event subscribers, which `docker info` reports as NEventsListener."""
        return len(self._listeners)

    def events_since(self, time_ns: int) -> list[EngineEvent]:
        """Return the retained events at or after ``time_ns`` (Unix time)."""
        return [event for event in self._remembered if event.time_ns >= time_ns]

    def subscribe_to_events(self) -> EngineEventSubscription:
        """Subscribe to future events."""
        listener = EngineEventSubscription(self)
        self._listeners[listener] = None
        return listener

    def unsubscribe(self, listener: EngineEventSubscription) -> None:
        """Unsubscribe a listener."""
        self._listeners.pop(listener, None)
