"""Builds the sequence diagram of a Maelstrom run's messages, log lines and faults.

It also selects an excerpt that fits on one screen, with the events that led to the first finding.
"""

import bisect
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from shoal.course.maelstrom.evidence import (
    SET_UP,
    EventRelevanceRanker,
    RunEvent,
    event_time_s,
    pair_requests_with_responses,
)
from shoal.course.maelstrom.messages import ERRORS, is_client
from shoal.course.maelstrom.questions import WRONG
from shoal.course.maelstrom.result import IN_CONTAINERS, FaultEvent
from shoal.course.maelstrom.script_player import step_of_finding
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.transcript import RecordedRun, TranscriptEntry
from shoal.report import sequence_diagram as report
from shoal.report.sequence_diagram import DiagramEvent

LINES_SHOWN, LINES_DRAWN = 25, 2_000
"""The maximum number of lines in the excerpt, and in the whole diagram on the page."""
TEXT_CHARACTERS, LONG_CHARACTERS = 90, 1_000
"""How many characters of a message are shown in the terminal, and on the page."""
LATE_S = 0.25
"""A message that takes longer than this is annotated with its arrival time."""
REACTION_S = 0.005
"""What a node sends within this time after a message has reached it may be caused by that message."""
CLIENTS = "clients"


@dataclass(slots=True)
class DiagramLine(DiagramEvent):
    """One row of a sequence diagram: a message, a broadcast, a log line, or simultaneous faults."""

    remark: str = ""
    """What became of a message, such as "lost". It stays if the text is cut."""
    is_shown: bool = False
    """Whether the line is part of the excerpt."""

    def as_terminal_row(self) -> DiagramEvent:
        """Return the line as a row for the terminal, with its text shortened and its remark appended."""
        text = _truncate(self.text, TEXT_CHARACTERS) if self.source else self.text
        text = f"logs: {text}" if self.source and not self.target else text
        text += f" ({self.remark})" if self.remark else ""
        return DiagramEvent(
            self.at, text, self.source, self.target, self.arrived, self.others, self.is_marked
        )


class RunSequenceDiagram:
    """A sequence diagram of a Maelstrom run's messages, log lines and faults.

    It ends ``until_s`` seconds into the run, or by default at the run's first finding.
    """

    def __init__(self, settings: Settings, played: RecordedRun, until_s: float | None = None) -> None:
        result, transcript = played.result, played.transcript
        self._faults, self._messages = result.faults, transcript.messages_in_time_order()
        self._nodes = settings.options.nodes
        self._is_fate_known = result.clock != IN_CONTAINERS
        exchanges = pair_requests_with_responses(self._messages, settings, result)
        self._requests = {exchange.request: exchange for exchange in exchanges}
        finding, logs = result.earliest_finding, transcript.log_lines()
        evidence = None
        if finding is not None and until_s is None:
            evidence = EventRelevanceRanker(settings, finding, self._messages, exchanges)
        self.until_s = until_s if until_s is not None else (finding and finding.at) or math.inf
        end = evidence.end if evidence else self.until_s
        self._named = set(evidence.named if evidence else ())
        self._unreported_retries = {
            message: series for series in self._find_retransmissions(end) for message in series
        }
        """For each message, all attempts to send it, until a line has counted them."""
        items: list[RunEvent] = [
            *self._faults,
            *sorted([*self._messages, *logs], key=lambda entry: entry.number),
        ]
        lines = self._group_into_lines(
            self._sort_by_time([event for event in items if event_time_s(event) <= end])
        )
        shown = set(range(len(lines))[-LINES_SHOWN:])
        order = [*reversed(range(len(lines)))]
        if evidence is not None:
            shown = _choose_excerpt(lines, evidence.ranked_events_by_category(self._faults, logs))
            order.sort(key=lambda at: evidence.distance_to_finding(lines[at][0]))
        self.count = len(lines)
        """The total number of lines, including the lines that are not drawn."""
        drawn = sorted(shown.union(order[:LINES_DRAWN]))
        # The excerpt is built first, so that its lines get the remarks on retries.
        excerpt = {at: self._make_line(lines[at], is_shown=True) for at in sorted(shown)}
        self.lines = [excerpt.get(at) or self._make_line(lines[at], is_shown=False) for at in drawn]
        self.notes = (
            [] if self._is_fate_known else ["In containers, Shoal does not see which messages arrive."]
        )
        if finding and finding.kind == WRONG and (step := step_of_finding(settings.script, finding)):
            if step.why:
                self.notes.append(step.why)
            if step.hint:
                self.notes.append(f"Hint: {step.hint}")
        if dropped := sum(
            entries.dropped for entries in (transcript.of_clients, transcript.of_nodes, transcript.logs)
        ):
            self.notes.append(f"The oldest {dropped:,} messages and log lines were not kept.")

    @property
    def most_relevant_lines(self) -> list[DiagramLine]:
        """The most relevant lines of the diagram, which the terminal shows and the HTML page shows first."""
        return [line for line in self.lines if line.is_shown]

    def column_names(self, lines: Sequence[DiagramEvent]) -> list[str]:
        """Return the names of the diagram columns that ``lines`` use: clients, then nodes, then services."""
        names = {name for line in lines for name in (line.source, line.target, *dict(line.others)) if name}
        known = [name for name in (CLIENTS, *self._nodes) if name in names]
        return [*known, *sorted(names.difference(known))]

    def terminal_lines(self) -> Iterator[str]:
        """Yield the most relevant part of the sequence diagram, as lines of text for a terminal."""
        if not (lines := self.most_relevant_lines):
            return
        lanes = self.column_names(lines)
        marked = '; the verdict is about those with "!"' if self._named else ""
        yield f"{len(lines)} of {self.count:,} lines of the diagram{marked}:"
        width = min(report.LANE_CHARACTERS, max(5, *(len(name) + 1 for name in (*lanes, ""))))
        yield from report.draw_diagram(lanes, [line.as_terminal_row() for line in lines], width)
        yield from self.notes

    def event_rows(self, count: int) -> list[tuple[DiagramEvent, FaultEvent | None]]:
        """Return a diagram row for each fault and each of the last ``count`` messages, sorted by time.

        The row of a fault is paired with its FaultEvent, and the row of a message with None.
        """
        rows: list[tuple[DiagramEvent, FaultEvent | None]] = [
            (DiagramEvent(change.at_s, change.text), change)
            for change in self._faults
            if change.at_s <= self.until_s
        ]
        for message in [
            message for message in self._messages if message.at <= self.until_s and not message.copies
        ][-count:]:
            fate = "" if self._has_arrived(message) else f" ({_describe_missing([message], 1)})"
            text = _truncate(message.text, TEXT_CHARACTERS) + fate
            rows.append(
                (
                    DiagramEvent(
                        message.at,
                        text,
                        _diagram_column_of(message.source),
                        _diagram_column_of(message.target),
                        not fate,
                    ),
                    None,
                )
            )
        return sorted(rows, key=lambda pair: pair[0].at)

    def _sort_by_time(self, items: Sequence[RunEvent]) -> list[RunEvent]:
        """Sort messages, log lines and faults by time.

        At the same instant, the output of nodes comes first, then faults, and then the requests of clients
        and the output of nodes that have just restarted.
        """
        starts = {(change.at_s, change.node) for change in self._faults if change.kind == "start"}

        def sort_key(event: RunEvent) -> tuple[float, int]:
            if isinstance(event, FaultEvent):
                return event.at_s, 1
            follows_faults = event in self._requests or (event.at, event.source) in starts
            return event.at, 2 if follows_faults else 0

        return sorted(items, key=sort_key)

    def _group_into_lines(self, items: Sequence[RunEvent]) -> list[list[RunEvent]]:
        """Group a run's events into the rows of its sequence diagram.

        Faults that happen at the same time share one row, and so do the messages of one broadcast.
        """
        lines: list[list[RunEvent]] = []
        open_lines: dict[object, tuple[list[RunEvent], set[str]]] = {}
        count = 0  # the entries so far, without the setup messages of nodes
        for event in items:
            key: object = event
            if isinstance(event, TranscriptEntry) and event.type.removesuffix("_ok") not in SET_UP:
                count += 1
            if isinstance(event, FaultEvent):
                key = round(event.at_s, 2), count
            elif (
                event.target
                and not is_client(event.source)
                and not is_client(event.target)
                and not event.copies
            ):
                key = (event.at, event.source, event.type, event.content, self._annotation_for_message(event))
            target = event.text if isinstance(event, FaultEvent) else event.target
            if key not in open_lines or target in open_lines[key][1]:
                open_lines[key] = [], set()
                lines.append(open_lines[key][0])
            open_lines[key][0].append(event)
            open_lines[key][1].add(target)
        return lines

    def _make_line(self, items: Sequence[RunEvent], *, is_shown: bool) -> DiagramLine:
        if isinstance(items[0], FaultEvent):
            text = "; ".join(change.text for change in items).replace(":; ", ": ")
            return DiagramLine(items[0].at_s, text, is_shown=is_shown)
        first, *others = (event for event in items if isinstance(event, TranscriptEntry))
        text, remarks = _truncate(first.text, LONG_CHARACTERS), [self._annotation_for_message(first)]
        if client := next(filter(is_client, (first.source, first.target)), ""):
            text = f"{client}: {text}"
        if lost := [
            message for message in (first, *others) if message.target and not self._has_arrived(message)
        ]:
            remarks.insert(0, _describe_missing(lost, 1 + len(others)))
            remarks.append(self._describe_retries(lost))
        if others:  # in a terminal, the arrows alone could be those of a relay
            targets = ", ".join(message.target for message in (first, *others))
            remarks.append(f"{first.source} to each of {targets}")
        elif first.target == first.source:
            remarks.append("to itself")
        return DiagramLine(
            at=first.at,
            text=text,
            source=_diagram_column_of(first.source),
            target=_diagram_column_of(first.target),
            arrived=not first.target or self._has_arrived(first),
            others=tuple((message.target, self._has_arrived(message)) for message in others),
            is_marked=not self._named.isdisjoint(items),
            remark="; ".join(filter(None, remarks)),
            is_shown=is_shown,
        )

    def _find_retransmissions(self, end: float) -> Iterator[list[TranscriptEntry]]:
        """Yield a list for each lost message that was resent before ``end``: the original and its retries.

        A list ends when a retry is delivered or the sender crashes. An identical message is not always a
        retry: it may be a reaction to new input. So the messages must share a msg_id, or else none of the
        repeats may directly follow a message that the sender received.
        """
        arrivals: dict[str, list[float]] = {}
        for message in sorted(self._messages, key=lambda message: message.arrived_at or 0.0):
            if message.arrived_at is not None:
                arrivals.setdefault(message.target, []).append(message.arrived_at)

        def was_sent_just_after_receiving(message: TranscriptEntry) -> bool:
            times = arrivals.get(message.source, [])
            return bisect.bisect_left(times, message.at - REACTION_S) < bisect.bisect_right(times, message.at)

        for first, *later in self._group_identical_messages(end):
            has_one_id = first.msg_id is not None and all(again.msg_id == first.msg_id for again in later)
            if later and (has_one_id or not any(map(was_sent_just_after_receiving, later))):
                yield [first, *later]

    def _group_identical_messages(self, end: float) -> Iterator[list[TranscriptEntry]]:
        """Yield groups of identical messages with the same sender and receiver, up to the time ``end``.

        A group ends when one of its messages is delivered, or when the sender restarts.
        """
        starts: dict[str, list[float]] = {}
        for change in self._faults:
            if change.kind == "start":
                starts.setdefault(change.node, []).append(change.at_s)
        groups: dict[object, list[TranscriptEntry]] = {}
        for message in self._messages:
            if message.at <= end and message.copies is None and message not in self._requests:
                life = bisect.bisect_right(starts.get(message.source, []), message.at)
                key = message.source, life, message.target, message.type, message.content, message.in_reply_to
                groups.setdefault(key, []).append(message)
                if self._has_arrived(message):
                    yield groups.pop(key)
        yield from groups.values()

    def _describe_retries(self, lost: Sequence[TranscriptEntry]) -> str:
        """Describe how often the ``lost`` messages were resent, as in "sent 5 times from 1.00 to 3.00 s".

        Return "" if they were not resent, or if an earlier call has already described the same retries.
        """
        targets: dict[str, list[str]] = {}
        for message in lost:
            if series := self._unreported_retries.get(message):
                count = f"{len(series):,} times from {series[0].at:.2f} to {series[-1].at:.2f} s"
                targets.setdefault(count, []).append(message.target)
                for attempt in series:
                    del self._unreported_retries[attempt]
        if not targets:
            return ""
        count, names = next(iter(targets.items()))
        return f"sent {count}" if len(names) == len(lost) else f"sent to {', '.join(names)} {count}"

    def _annotation_for_message(self, message: TranscriptEntry) -> str:
        if message.copies is not None:
            return f"a copy of the message of {message.copies.at:.2f} s"
        remarks = []
        if exchange := self._requests.get(message):
            if not is_client(message.source):
                remarks.append(f"the script sends it as {message.source}")
            if not exchange.responses and message.type not in SET_UP:
                remarks.append("no answer")
        code = message.payload_fields.get("code") if message.type == "error" else None
        if isinstance(code, int) and code in ERRORS and ERRORS[code].encode() not in message.content:
            remarks.append(ERRORS[code])
        if message.arrived_at is not None and message.arrived_at - message.at > LATE_S:
            remarks.append(f"arrives at {message.arrived_at:.2f} s")
        if message.arrivals > 1:
            remarks.append("arrives twice")
        return "; ".join(remarks)

    def _has_arrived(self, message: TranscriptEntry) -> bool:
        is_unseen = (
            not self._is_fate_known and message.source in self._nodes and message.target in self._nodes
        )
        return is_unseen or message.arrived_at is not None


def _describe_missing(missing: Sequence[TranscriptEntry], sent: int) -> str:
    """Say why messages have not arrived. Name the receivers, unless all ``sent`` messages share one fate."""
    lost = [message.target for message in missing if message.is_dropped]
    late = [message.target for message in missing if not message.is_dropped]
    remarks = []
    if lost:
        remarks.append("lost" if len(lost) == sent else f"lost to {', '.join(lost)}")
    if late:
        some = "" if len(late) == sent else f", to {', '.join(late)}"
        remarks.append(f"still on its way when the run ends{some}")
    return "; ".join(remarks)


def _choose_excerpt(
    lines: Sequence[Sequence[RunEvent]], groups: Sequence[tuple[int, list[list[RunEvent]]]]
) -> set[int]:
    """Choose up to LINES_SHOWN lines for a short excerpt of a sequence diagram, and return their indexes.

    ``groups`` holds a pair for each category of events, such as faults: the number of lines reserved for it,
    and its events, most relevant first. Any lines left over are shared among the categories round-robin.
    """
    places = {id(item): at for at, line in enumerate(lines) for item in line}
    queues = [[*reversed(parts)] for _, parts in groups]
    shown: set[int] = set()

    def take(queue: list[list[RunEvent]], share: int) -> None:
        wanted = min(len(shown) + share, LINES_SHOWN)
        while queue and len(shown) < wanted:
            more = shown | {places[id(event)] for event in queue.pop() if id(event) in places}
            if len(more) <= LINES_SHOWN:
                shown.update(more)

    for (share, _), queue in zip(groups, queues, strict=True):
        take(queue, share)
    while any(queues) and len(shown) < LINES_SHOWN:
        for queue in queues:
            take(queue, 1)
    return shown


def _diagram_column_of(name: str) -> str:
    return CLIENTS if is_client(name) else name


def _truncate(text: str, characters: int) -> str:
    return text if len(text) <= characters else f"{text[:characters]}..."
