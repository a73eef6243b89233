"""Records the telemetry events of all nodes of a simulated world, in the order of time."""

from collections.abc import Callable
from dataclasses import dataclass

from shoal.node.model.gaps import EVENT, Gap, GapLog
from shoal.testbed.crashes import NodeCrashCollector

DROPPED = "log.cut"
EVENTS_MAX = 500_000
"""When the log reaches this size, its older half is dropped."""
WORLD = "world"
"""The source of events that belong to no node."""


@dataclass(frozen=True, slots=True)
class LoggedEvent:
    """A telemetry event in a simulation's log. ``at`` is the event's virtual time, in seconds."""

    at: float
    node: str
    event: str
    fields: tuple[tuple[str, object], ...]
    is_detail: bool = False
    """Shown only in a trace, because such events are too many for the story of a run."""

    def format_name_and_fields(self) -> str:
        """Return the event and its fields as text, without time and node."""
        details = " ".join(f"{key}={value}" for key, value in self.fields)
        return f"{self.event} {details}".rstrip()

    def __str__(self) -> str:
        return f"{self.at:12.6f} {self.node} {self.format_name_and_fields()}"


class EventLog:
    """Keeps the most recent telemetry events of all simulated nodes, stamped with virtual time.

    A full log replaces its older half with one entry that says how many events were dropped. Node crashes
    and gaps are also collected apart, so that dropping events cannot change the verdict.
    """

    def __init__(self, now: Callable[[], float]) -> None:
        self.events: list[LoggedEvent] = []
        self.crashes = NodeCrashCollector()
        self.gaps = GapLog()
        self._dropped = 0
        self._now = now

    def telemetry_for_node(self, node: str) -> NodeTelemetry:
        """Return a Telemetry object that writes events to this log under the name ``node``."""
        return NodeTelemetry(self, node)

    def emit(self, node: str, event: str, fields: dict[str, object], *, is_detail: bool = False) -> None:
        """Append a node's telemetry event to the log, stamped with the current virtual time."""
        if len(self.events) >= EVENTS_MAX:
            self._drop_older_half()
        self.events.append(LoggedEvent(self._now(), node, event, tuple(fields.items()), is_detail))
        self.crashes.record_event(self._now(), node, event, fields)
        if event == EVENT:
            self.gaps.record(Gap.from_event_fields(fields))

    def _drop_older_half(self) -> None:
        half = len(self.events) // 2
        self._dropped += half
        if self.events[0].event == DROPPED:  # the note of the last drop is no event
            self._dropped -= 1
        note = LoggedEvent(self.events[half - 1].at, WORLD, DROPPED, (("earlier_events", self._dropped),))
        self.events[:half] = [note]

    def as_text(self) -> str:
        """Return the event log as text, one event per line. Runs with the same seed give identical text."""
        return "".join(f"{event}\n" for event in self.events)


class NodeTelemetry:
    """Sends the telemetry of one node to the log (Telemetry in node/interfaces.py)."""

    def __init__(self, log: EventLog, node: str) -> None:
        self._log = log
        self._node = node

    def emit(self, event: str, **fields: object) -> None:
        self._log.emit(self._node, event, fields)
