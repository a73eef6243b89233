"""Draws the messages between containers before a failure as a sequence diagram, with a lane for each.

seconds  n1          n2          n3
 1.2042  |---------->|           |       vote for me
 1.2043  |-----------------------x       vote for me (lost)
 1.2051  *           |           |       prints: leader of term 1
"""

from collections import deque
from collections.abc import Hashable, Iterator
from dataclasses import dataclass, replace

from shoal.scenario.results.result import Message, Result

LANES_MAX = 12
LANE_CHARACTERS = 12
"""The width of a lane in the text diagram."""


@dataclass(slots=True)
class DiagramEvent:
    """One row of a sequence diagram: a message between containers, a line of output, or a fault."""

    at: float
    text: str
    source: str = ""
    """The container that sends or prints; "" for a fault."""
    target: str = ""
    arrived: bool = True
    others: tuple[tuple[str, bool], ...] = ()
    """More targets of the same message, each with whether it arrived there."""
    is_marked: bool = False
    """Whether the verdict refers to this event."""


class MessageLog:
    """Records the most recent network messages of a run, and whether each was delivered.

    The caller gives each sent message a unique key, and later uses that key to report its delivery.
    """

    def __init__(self, kept: int) -> None:
        self.sent: deque[DiagramEvent] = deque(maxlen=kept)
        self.in_flight: dict[Hashable, DiagramEvent] = {}

    def record_sent(self, key: Hashable, at: float, source: str, target: str, text: str) -> None:
        """Record a sent message. It counts as lost until ``mark_delivered`` is called with the same key."""
        self.in_flight[key] = DiagramEvent(at, text, source, target, arrived=False)
        self.sent.append(self.in_flight[key])

    def mark_delivered(self, key: Hashable) -> DiagramEvent | None:
        """Mark the message with this key as delivered, and return it; None if it is not in flight."""
        if row := self.in_flight.pop(key, None):
            row.arrived = True
        return row


def diagram_columns_and_events(result: Result) -> tuple[list[str], list[DiagramEvent]]:
    """Return the container names that head a run's sequence diagram, and its events sorted by time."""
    events = [_message_row(message) for message in result.messages]
    speakers = {row.source for row in events} | {row.target for row in events if row.arrived}
    events = [row if row.target in speakers else _replace_arrow_with_note(row) for row in events]
    begin = result.messages[0].at if result.messages else 0.0
    end = result.failures[0].harm_seen_at if result.failures else result.lasted_s
    events += [DiagramEvent(line.at, f"prints: {line.what}", line.who) for line in result.printed]
    events += [DiagramEvent(step.began, step.what) for step in result.steps if begin <= step.began <= end]
    names = sorted({name for row in events for name in (row.source, row.target) if name})[:LANES_MAX]
    shown = [row for row in events if {row.source, row.target} <= {*names, ""}]
    return names, sorted(shown, key=lambda row: row.at)


def _message_row(message: Message) -> DiagramEvent:
    times = f" ({message.times} times)" if message.times > 1 else ""
    lost = "" if message.arrived else " (lost)"
    return DiagramEvent(
        message.at, message.what + times + lost, message.source, message.target, message.arrived
    )


def _replace_arrow_with_note(row: DiagramEvent) -> DiagramEvent:
    """Turn a message in a sequence diagram from an arrow into the note "sends to TARGET: ...".

    This is for targets without a column in the diagram, such as an exited container or a stale address.
    """
    return replace(row, target="", text=f"sends to {row.target}: {row.text}")


def diagram_lines(result: Result) -> Iterator[str]:
    """Yield the lines of a text sequence diagram of the messages between a run's containers."""
    if result.messages:
        yield from draw_diagram(*diagram_columns_and_events(result))


def draw_diagram(names: list[str], events: list[DiagramEvent], width: int = LANE_CHARACTERS) -> Iterator[str]:
    """Yield the lines of a text sequence diagram, with a lane of ``width`` characters for each name."""
    yield "  seconds  " + "".join(f"{name[: width - 1]:<{width}}" for name in names)
    for event in events:
        mark = "!" if event.is_marked else " "
        yield f"{event.at:9.4f}  {_draw_diagram_row(names, event, width)}{mark} {event.text}".rstrip()


def _draw_diagram_row(names: list[str], event: DiagramEvent, width: int) -> str:
    places = {name: number * width for number, name in enumerate(names)}
    line = list(("|" + " " * (width - 1)) * len(names))
    if event.target:
        begin, heads = places[event.source], {}
        for target, arrived in ((event.target, event.arrived), *event.others):
            end = places[target]
            if end == begin and event.others:  # this head would seem to end the arrow of another target
                continue
            step = 1 if end > begin else -1
            for place in range(begin + step, end, step):
                line[place] = "-"
            heads[end - step] = (">" if step > 0 else "<") if arrived else "x"
        for place, head in heads.items():
            line[place] = head
    elif event.source:
        line[places[event.source]] = "*"
    return "".join(line)
