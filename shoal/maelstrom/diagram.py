"""Makes the sequence diagram of a run. Its excerpt fits on one screen, and leads to the first finding."""

from __future__ import annotations

import bisect
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from shoal.maelstrom.evidence import SET_UP, Evidence, Item, exchanges_of, step_of, time_of
from shoal.maelstrom.messages import ERRORS, is_client
from shoal.maelstrom.questions import WRONG
from shoal.maelstrom.result import IN_CONTAINERS, Change
from shoal.maelstrom.settings import Settings
from shoal.maelstrom.transcript import Entry, Played
from shoal.report import messages as report
from shoal.report.messages import Row

LINES_SHOWN, LINES_DRAWN = 25, 2_000
"""The lines of the excerpt, and of the whole diagram on the page."""
TEXT_CHARACTERS, LONG_CHARACTERS = 90, 1_000
"""How much of a message the terminal shows, and the page."""
ON_THE_WAY_S = 0.2
"""A message sent within this time before the end of a run counts as in flight, not as lost."""
LATE_S = 0.25
"""A message that takes longer gets the time of its arrival."""
REACTION_S = 0.005
"""What a node sends within this time after a message has reached it may be caused by that message."""
CLIENTS = "clients"


@dataclass(slots=True)
class Line(Row):
    """A line of the diagram: a message to one target or several, a log line, or the faults of one instant."""

    remark: str = ""
    """What became of a message, such as "lost". It stays if the text is cut."""
    is_shown: bool = False
    """Whether the excerpt has it."""

    def row(self) -> Row:
        """Return it as the terminal shows it."""
        text = _cut(self.text, TEXT_CHARACTERS) if self.source else self.text
        text = f"logs: {text}" if self.source and not self.target else text
        text += f" ({self.remark})" if self.remark else ""
        return Row(self.at, text, self.source, self.target, self.arrived, self.others, self.is_marked)


class Diagram:
    """The diagram of a run up to its first finding, or up to ``until_s``."""

    def __init__(self, settings: Settings, played: Played, until_s: float | None = None) -> None:
        result, transcript = played.result, played.transcript
        self._faults, self._messages = result.faults, transcript.messages()
        self._nodes = settings.options.nodes
        self._is_fate_known = result.clock != IN_CONTAINERS
        self._last_s = self._messages[-1].at if self._messages else 0.0
        exchanges = exchanges_of(self._messages, settings, result)
        self._requests = {one.request: one for one in exchanges}
        finding, logs = result.first_mistake, transcript.lines()
        evidence = None
        if finding is not None and until_s is None:
            evidence = Evidence(settings, finding, self._messages, exchanges)
        self.until_s = until_s if until_s is not None else (finding and finding.at) or math.inf
        end = evidence.end if evidence else self.until_s
        self._named = set(evidence.named if evidence else ())
        self._untold = {message: series for series in self._retries(end) for message in series}
        """For each message, all attempts to send it, until a line has counted them."""
        items: list[Item] = [*self._faults, *sorted([*self._messages, *logs], key=lambda one: one.number)]
        lines = self._merged(self._in_order([one for one in items if time_of(one) <= end]))
        shown = set(range(len(lines))[-LINES_SHOWN:])
        order = [*reversed(range(len(lines)))]
        if evidence is not None:
            shown = _chosen(lines, evidence.groups(self._faults, logs))
            order.sort(key=lambda at: evidence.distance(lines[at][0]))
        self.count = len(lines)
        """The number of lines, with those that are not drawn."""
        drawn = sorted(shown.union(order[:LINES_DRAWN]))
        excerpt = {
            at: self._line(lines[at], is_shown=True) for at in sorted(shown)
        }  # it counts retries first
        self.lines = [excerpt.get(at) or self._line(lines[at], is_shown=False) for at in drawn]
        self.notes = (
            [] if self._is_fate_known else ["In containers, Shoal does not see which messages arrive."]
        )
        if finding and finding.kind == WRONG and (step := step_of(settings, finding)):
            if step.why:
                self.notes.append(step.why)
            if step.hint:
                self.notes.append(f"Hint: {step.hint}")
        if dropped := sum(
            one.dropped for one in (transcript.of_clients, transcript.of_nodes, transcript.logs)
        ):
            self.notes.append(f"The oldest {dropped:,} messages and log lines were not kept.")

    @property
    def excerpt(self) -> list[Line]:
        """The lines that the terminal shows, and with which the page opens."""
        return [one for one in self.lines if one.is_shown]

    def lanes(self, lines: Sequence[Row]) -> list[str]:
        """Return the lanes of these lines: the clients, the nodes, the services."""
        names = {name for one in lines for name in (one.source, one.target, *dict(one.others)) if name}
        known = [name for name in (CLIENTS, *self._nodes) if name in names]
        return [*known, *sorted(names.difference(known))]

    def text(self) -> Iterator[str]:
        """Yield the excerpt for a terminal."""
        if not (lines := self.excerpt):
            return
        lanes = self.lanes(lines)
        marked = '; the verdict is about those with "!"' if self._named else ""
        yield f"{len(lines)} of {self.count:,} lines of the diagram{marked}:"
        width = min(report.LANE_CHARACTERS, max(5, *(len(name) + 1 for name in (*lanes, ""))))
        yield from report.text_of(lanes, [one.row() for one in lines], width)
        yield from self.notes

    def events(self, count: int) -> list[tuple[Row, Change | None]]:
        """Return all faults and the last ``count`` messages, each by itself; a fault with its change."""
        found: list[tuple[Row, Change | None]] = [
            (Row(one.at_s, one.text), one) for one in self._faults if one.at_s <= self.until_s
        ]
        for one in [one for one in self._messages if one.at <= self.until_s and not one.copies][-count:]:
            fate = "" if self._has_arrived(one) else f" ({self._loss(one)})"
            text = _cut(one.text, TEXT_CHARACTERS) + fate
            found.append((Row(one.at, text, _lane(one.source), _lane(one.target), not fate), None))
        return sorted(found, key=lambda pair: pair[0].at)

    def _in_order(self, items: Sequence[Item]) -> list[Item]:
        """Sort by time. A fault follows what nodes do at its instant, but not requests or a new start."""
        starts = {(one.at_s, one.node) for one in self._faults if one.kind == "start"}

        def place(one: Item) -> tuple[float, int]:
            if isinstance(one, Change):
                return one.at_s, 1
            return one.at, 2 * (one in self._requests or (one.at, one.source) in starts)

        return sorted(items, key=place)

    def _merged(self, items: Sequence[Item]) -> list[list[Item]]:
        """Put into one line the faults of one instant, and what a node sends to several others at once."""
        lines: list[list[Item]] = []
        open_lines: dict[object, tuple[list[Item], set[str]]] = {}
        count = 0  # of the entries, but those that start a node
        for one in items:
            key: object = one
            count += isinstance(one, Entry) and one.type.removesuffix("_ok") not in SET_UP
            if isinstance(one, Change):
                key = round(one.at_s, 2), count
            elif one.target and not is_client(one.source) and not is_client(one.target) and not one.copies:
                key = (one.at, one.source, one.type, one.content, self._remark(one))
            target = one.text if isinstance(one, Change) else one.target
            if key not in open_lines or target in open_lines[key][1]:
                open_lines[key] = [], set()
                lines.append(open_lines[key][0])
            open_lines[key][0].append(one)
            open_lines[key][1].add(target)
        return lines

    def _line(self, items: Sequence[Item], *, is_shown: bool) -> Line:
        if isinstance(items[0], Change):
            text = "; ".join(one.text for one in items).replace(":; ", ": ")
            return Line(items[0].at_s, text, is_shown=is_shown)
        first, *others = (one for one in items if isinstance(one, Entry))
        text, remarks = _cut(first.text, LONG_CHARACTERS), [self._remark(first)]
        if client := next(filter(is_client, (first.source, first.target)), ""):
            text = f"{client}: {text}"
        if lost := [one for one in (first, *others) if one.target and not self._has_arrived(one)]:
            some = f" to {', '.join(one.target for one in lost)}" if len(lost) <= len(others) else ""
            remarks.insert(0, self._loss(first) + some)
            remarks.append(self._count_retries(lost))
        if others:  # in a terminal, the arrows alone could be those of a relay
            targets = ", ".join(message.target for message in (first, *others))
            remarks.append(f"{first.source} to each of {targets}")
        elif first.target == first.source:
            remarks.append("to itself")
        return Line(
            at=first.at,
            text=text,
            source=_lane(first.source),
            target=_lane(first.target),
            arrived=not first.target or self._has_arrived(first),
            others=tuple((one.target, self._has_arrived(one)) for one in others),
            is_marked=not self._named.isdisjoint(items),
            remark="; ".join(filter(None, remarks)),
            is_shown=is_shown,
        )

    def _retries(self, end: float) -> Iterator[list[Entry]]:
        """Yield each series of attempts to send one message: from its loss until it arrives, or a crash.

        Equal messages can belong to separate requests. So a series needs one msg_id, or a timer as its cause.
        """
        arrivals: dict[str, list[float]] = {}
        for message in sorted(self._messages, key=lambda message: message.arrived_at or 0.0):
            if message.arrived_at is not None:
                arrivals.setdefault(message.target, []).append(message.arrived_at)

        def is_reaction(message: Entry) -> bool:
            times = arrivals.get(message.source, [])
            return bisect.bisect_left(times, message.at - REACTION_S) < bisect.bisect_right(times, message.at)

        for first, *later in self._equal_messages(end):
            has_one_id = first.msg_id is not None and all(again.msg_id == first.msg_id for again in later)
            if later and (has_one_id or not any(map(is_reaction, later))):
                yield [first, *later]

    def _equal_messages(self, end: float) -> Iterator[list[Entry]]:
        """Group the equal messages that one process sends to one target. Each that arrives ends its group."""
        starts: dict[str, list[float]] = {}
        for change in self._faults:
            if change.kind == "start":
                starts.setdefault(change.node, []).append(change.at_s)
        groups: dict[object, list[Entry]] = {}
        for message in self._messages:
            if message.at <= end and message.copies is None and message not in self._requests:
                life = bisect.bisect_right(starts.get(message.source, []), message.at)
                key = message.source, life, message.target, message.type, message.content, message.in_reply_to
                groups.setdefault(key, []).append(message)
                if self._has_arrived(message):
                    yield groups.pop(key)
        yield from groups.values()

    def _count_retries(self, lost: Sequence[Entry]) -> str:
        """Say how often the lost messages of a line were sent, unless another line has said it."""
        targets: dict[str, list[str]] = {}
        for message in lost:
            if series := self._untold.get(message):
                count = f"{len(series):,} times from {series[0].at:.2f} to {series[-1].at:.2f} s"
                targets.setdefault(count, []).append(message.target)
                for attempt in series:
                    del self._untold[attempt]
        if not targets:
            return ""
        count, names = next(iter(targets.items()))
        return f"sent {count}" if len(names) == len(lost) else f"sent to {', '.join(names)} {count}"

    def _remark(self, one: Entry) -> str:
        if one.copies is not None:
            return f"a copy of the message of {one.copies.at:.2f} s"
        remarks = []
        if exchange := self._requests.get(one):
            remarks += [] if is_client(one.source) else [f"the script sends it as {one.source}"]
            remarks += [] if exchange.responses or one.type in SET_UP else ["no answer"]
        if one.type == "error" and isinstance(code := one.fields.get("code"), int) and code in ERRORS:
            remarks += [] if ERRORS[code].encode() in one.content else [ERRORS[code]]
        if one.arrived_at is not None and one.arrived_at - one.at > LATE_S:
            remarks.append(f"arrives at {one.arrived_at:.2f} s")
        return "; ".join([*remarks, *["arrives twice"] * (one.arrivals > 1)])

    def _has_arrived(self, one: Entry) -> bool:
        is_unseen = not self._is_fate_known and one.source in self._nodes and one.target in self._nodes
        return is_unseen or one.arrived_at is not None

    def _loss(self, one: Entry) -> str:
        return "not there when the run ends" if one.at > self._last_s - ON_THE_WAY_S else "lost"


def _chosen(lines: Sequence[Sequence[Item]], groups: Sequence[tuple[int, list[list[Item]]]]) -> set[int]:
    """Give each group its share of LINES_SHOWN lines, and then the rest to all in turn."""
    places = {id(item): at for at, line in enumerate(lines) for item in line}
    queues = [[*reversed(parts)] for _, parts in groups]
    shown: set[int] = set()

    def take(queue: list[list[Item]], share: int) -> None:
        wanted = min(len(shown) + share, LINES_SHOWN)
        while queue and len(shown) < wanted:
            more = shown | {places[id(one)] for one in queue.pop() if id(one) in places}
            shown.update(more if len(more) <= LINES_SHOWN else ())

    for (share, _), queue in zip(groups, queues, strict=True):
        take(queue, share)
    while any(queues) and len(shown) < LINES_SHOWN:
        for queue in queues:
            take(queue, 1)
    return shown


def _lane(name: str) -> str:
    return CLIENTS if is_client(name) else name


def _cut(text: str, characters: int) -> str:
    return text if len(text) <= characters else f"{text[:characters]}..."
