"""Chooses the few entries of a transcript that a reader needs to understand a finding.

Each group has a share of the lines, and within it the entries nearest to the finding's own come first:

    the requests that the finding is about -> faults -> other requests on their key -> log lines
       -> messages between nodes that carry one of those requests -> other messages, but no repetitions

This is a guess at what matters, so the page also has the other entries.
"""

from __future__ import annotations

import bisect
import math
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from shoal.judge.values import key_of
from shoal.judge.verdict import Finding
from shoal.maelstrom import steps
from shoal.maelstrom.messages import Body, is_client
from shoal.maelstrom.result import Change, Result
from shoal.maelstrom.script import step_name
from shoal.maelstrom.settings import Settings
from shoal.maelstrom.transcript import INSTANT_S, Entry

SET_UP = ("init", "topology")
QUERIES = ("read", "poll", "list_committed_offsets", "status")
"""Types of requests that change nothing."""
NAMED_MAX = 4
"""The most operations of a finding that are marked."""
SEARCHED_MAX = 5_000
"""How many messages are searched for the values of a request."""
DEPTH_MAX = 8
BETWEEN_WEIGHT = 0.05

Item = Entry | Change


@dataclass(slots=True, eq=False)
class Exchange:
    """A request of a client or a script, and the responses to it."""

    request: Entry
    responses: list[Entry] = field(default_factory=list)

    @property
    def entries(self) -> list[Entry]:
        """The request and its first response."""
        return [self.request, *self.responses[:1]]

    @property
    def is_confirmed(self) -> bool:
        """Whether it got a response that is no error."""
        return any(one.type != "error" for one in self.responses)


def time_of(item: Item) -> float:
    """Return when something happened, in seconds."""
    return item.at if isinstance(item, Entry) else item.at_s


def step_of(settings: Settings, finding: Finding) -> steps.Question | None:
    """Return the step of the script that has made a finding, if one has."""
    named = (step for at, step in enumerate(settings.script, 1) if step_name(at) == finding.subject)
    return next((step for step in named if isinstance(step, steps.Question)), None)


def exchanges_of(messages: Sequence[Entry], settings: Settings, result: Result) -> list[Exchange]:
    """Pair requests with responses. A script can send a request in the name of a node that is down."""
    posing = [one.body.get("type") for one in settings.script if isinstance(one, steps.Ask) and one.source]
    changes = [one for one in reversed(result.faults) if one.kind in ("crash", "start")]
    down: set[str] = set()
    found: list[Exchange] = []
    latest: dict[tuple[str, Any], Exchange] = {}
    for one in messages:
        while changes and changes[-1].at_s <= one.at:
            change = changes.pop()
            (down.add if change.kind == "crash" else down.discard)(change.node)
        if one.copies is not None:
            continue
        if is_client(one.source) or (one.source in down and one.type in posing):
            found.append(Exchange(one))
            latest[one.source, one.msg_id] = found[-1]
        elif (is_client(one.target) or one.target in down) and (one.target, one.in_reply_to) in latest:
            latest[one.target, one.in_reply_to].responses.append(one)
    return found


class Evidence:
    """Ranks the entries of a run by what they may say about a finding."""

    def __init__(
        self, settings: Settings, finding: Finding, messages: Sequence[Entry], exchanges: Sequence[Exchange]
    ) -> None:
        self._finding = finding
        self._words = re.findall(r"[\w-]+", finding.sentence.partition("\n")[0])
        self._exchanges = exchanges
        own = {entry for one in exchanges for entry in (one.request, *one.responses)}
        self._between = [one for one in messages if one not in own]
        self._named = self._named_exchanges(settings)
        self.named = [entry for one in self._named for entry in one.entries] or self._named_messages()
        """The entries that the finding is about."""
        self.end = max([finding.at, *map(time_of, self.named)]) if finding.at else math.inf
        """The time after which nothing can have caused the finding."""
        self._related = self._related_exchanges()
        self._changing = [
            one for one in (*self._named, *self._related[:2]) if one.request.type not in QUERIES
        ]
        anchors = [*self.named, *(entry for one in self._changing for entry in one.entries)]
        self._anchors = sorted(map(time_of, anchors)) or [finding.at or messages[-1].at if messages else 0.0]

    def groups(self, faults: Sequence[Change], logs: Sequence[Entry]) -> list[tuple[int, list[list[Item]]]]:
        """Return each group's share of lines, and its parts, the best first. A part is shown whole."""
        between = [one for one in self._between if one.at <= self.end]
        carriers = self._carriers(between)
        passed_on = {entry.type for one in self._exchanges for entry in one.entries}
        return [
            (2 * NAMED_MAX + 2, [[*self.named]]),
            (5, [[one] for one in self.nearest(faults)]),
            (4, [[*one.entries] for one in self._related]),
            (5, [[one] for one in self._logs(logs)]),
            (5, [[one] for one in carriers]),
            (4, [[one] for one in _varied(self.nearest(_without_repeats(between)), passed_on)]),
        ]

    def nearest(self, items: Iterable[Any]) -> list[Any]:
        """Sort what happened until the finding by its distance from the finding's own entries."""
        return sorted((one for one in items if time_of(one) <= self.end), key=self.distance)

    def distance(self, item: Item) -> float:
        """Return the seconds to the nearest of the finding's own entries. Those between them count less."""
        at = time_of(item)
        place = bisect.bisect(self._anchors, at)
        seconds = min(abs(at - one) for one in self._anchors[max(0, place - 1) : place + 1])
        return seconds * (BETWEEN_WEIGHT if 0 < place < len(self._anchors) else 1)

    def _named_exchanges(self, settings: Settings) -> list[Exchange]:
        finding, found = self._finding, []
        for operation in finding.operations[-NAMED_MAX:]:
            tries = [
                one
                for one in self._exchanges
                if one.request.source == operation.client
                and operation.begin - INSTANT_S / 10 <= one.request.at <= operation.end
            ]
            found += tries[:1] + [one for one in tries[1:] if _is_retry(one, tries[0])][-1:]
        nodes = [word for word in self._words if word in settings.options.nodes]
        before = [one for one in self._exchanges if one.request.at <= (finding.at or math.inf)]
        if (step := step_of(settings, finding)) is not None:
            asked = [one for one in before if one.request.type == step.body.get("type")]
            asked = [one for one in asked if one.request.at < finding.at]
            last = {one.request.target: one for one in asked}
            accused = dict.fromkeys(nodes if isinstance(step, steps.Find) else nodes[:1])
            found += [last[node] for node in accused if node in last][-NAMED_MAX - 1 :]
            if isinstance(step, steps.Ask) and step.within and found:  # the last try has failed too
                found += [one for one in self._exchanges if _asks_the_same(one, found[0])][-1:]
            if isinstance(step, steps.Ask) and step.unique and found:
                found += _giving_the_same(asked, found[0], step.unique)[:1]
        elif found and finding.kind == "lost message":
            found += [one for one in self._exchanges if _reads_past(one, found[0])][:1]
        elif found and all(one.end < finding.at - INSTANT_S for one in finding.operations):
            # The final read that lacks a value is not among the operations.
            found += [one for one in before if one.request.target in nodes[:1]][-1:]
        elif not found:
            last_requests = [one for one in before if one.request.target in nodes[:1]][-1:]
            found += [one for one in last_requests if one.request.type in self._words]
        return sorted(dict.fromkeys(found), key=lambda one: one.request.number)

    def _named_messages(self) -> list[Entry]:
        """Return each named node's first message whose type and fields the finding names."""
        words, found = set(self._words), dict[str, Entry]()
        for one in self._between:
            if one.type in words and one.source in words and one.source not in found:
                named = [key_of(value) for key, value in one.fields.items() if key in words]
                if named and all(value.strip('"') in words for value in named):
                    found[one.source] = one
        return [*found.values()]

    def _related_exchanges(self) -> list[Exchange]:
        """Return the other requests on the same key, each only once. Confirmed changes come first."""
        keys = {key for one in self._named for key in _keys(one.request.fields)}
        if not keys and self._finding.operations[1:]:
            return []
        others = [
            one
            for one in self._exchanges
            if one not in self._named and one.request.type not in SET_UP and one.request.at <= self.end
        ]
        others = others[-SEARCHED_MAX:]
        if keys:
            others = [one for one in others if keys & _keys(one.request.fields)]
        elif self._finding.operations and self._finding.operations[0].function == "add":
            return []  # the elements of a set are independent
        times = [one.at for one in self.named] or [self._finding.at]
        others.sort(key=lambda one: min(abs(one.request.at - at) for at in times))
        distinct = {_gist(one): one for one in reversed([*self._named, *others])}
        others = [one for one in others if distinct[_gist(one)] is one]
        return sorted(others, key=lambda one: (one.request.type in QUERIES, not one.is_confirmed))

    def _carriers(self, between: Sequence[Entry]) -> list[Entry]:
        """Return, for each request that changes something, the first messages with its values."""
        found: list[tuple[int, Entry]] = []
        for exchange in self._changing:
            request = exchange.request
            values = set(_scalars(request.fields))
            begin = bisect.bisect(between, request.number, key=lambda one: one.number)
            first: dict[tuple[Any, ...], Entry] = {}
            for one in between[begin : begin + SEARCHED_MAX] if values else ():
                way = (one.source, one.target, one.type, one.arrived_at is None, one.copies is None)
                if way not in first and _carries(one.fields, request.fields, values):
                    first[way] = one
            times = sorted({one.at for one in first.values()})
            for one in first.values():
                is_repeated = one.copies is not None and one.type == request.type
                found.append((-1 if is_repeated else times.index(one.at), one))
        return [one for _, one in sorted(found, key=lambda pair: pair[0])]

    def _logs(self, logs: Sequence[Entry]) -> list[Entry]:
        """Return the log lines, the nearest first. A line that a node repeats comes after all others."""
        nearest: list[Entry] = self.nearest(reversed(logs))  # of a traceback, the end
        first = {(one.source, one.content): one for one in reversed(nearest)}
        return sorted(nearest, key=lambda one: first[one.source, one.content] is not one)


def _is_retry(one: Exchange, first: Exchange) -> bool:
    return (one.request.msg_id, one.request.content) == (first.request.msg_id, first.request.content)


def _asks_the_same(one: Exchange, other: Exchange) -> bool:
    return one.request.target == other.request.target and _gist(one)[0] == _gist(other)[0]


def _reads_past(poll: Exchange, send: Exchange) -> bool:
    """Return whether a poll of `kafka` has returned the offset of a send, or a later one."""
    if poll.request.type != "poll" or not poll.responses or not send.responses:
        return False
    key, offset = send.request.fields.get("key"), send.responses[0].fields.get("offset")
    try:
        return any(record[0] >= offset for record in poll.responses[0].fields["msgs"][key])
    except (LookupError, TypeError):  # an error, or a response that came too late to be checked
        return False


def _giving_the_same(asked: Sequence[Exchange], other: Exchange, name: str) -> list[Exchange]:
    def value(one: Exchange) -> list[Any]:
        return [response.fields.get(name) for response in one.responses[:1]]

    return [one for one in asked if one is not other and value(one) == value(other)]


def _gist(exchange: Exchange) -> tuple[Any, ...]:
    return tuple((one.type, one.content) for one in exchange.entries)


def _keys(fields: Body) -> set[str]:
    """Return the keys that a request of one of the workloads touches."""
    keys = [fields["key"]] if "key" in fields else []
    for name in ("keys", "offsets"):
        keys += fields[name] if isinstance(fields.get(name), list | dict) else ()
    if isinstance(fields.get("txn"), list):
        keys += [step[1] for step in fields["txn"] if isinstance(step, list) and step[1:]]
    return {str(key) for key in keys}


def _scalars(value: Any, depth: int = DEPTH_MAX) -> Iterator[str]:
    if not isinstance(value, dict | list):
        yield repr(value)
    elif depth:
        for one in value.values() if isinstance(value, dict) else value:
            yield from _scalars(one, depth - 1)


def _carries(value: Any, fields: Body, values: set[str], depth: int = DEPTH_MAX) -> bool:
    """Return whether a message has a request's fields in one object, or its values in one list.

    Numbers of three digits or more, and texts, are rare enough to count wherever they are.
    """
    if depth == DEPTH_MAX and all(len(one) > 2 for one in values):
        return values <= set(_scalars(value))
    if isinstance(value, dict) and all(key in value and value[key] == one for key, one in fields.items()):
        return True
    if isinstance(value, list) and values <= set(_scalars(value, 1)):
        return True
    inner = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return depth > 0 and any(_carries(one, fields, values, depth - 1) for one in inner)


def _without_repeats(messages: Iterable[Entry]) -> Iterator[Entry]:
    """Leave out a message that says what the last of its type on its link said, such as a heartbeat."""
    last: dict[tuple[str, str, str, bool], tuple[bytes, bool]] = {}
    for one in messages:
        way = (one.source, one.target, one.type, one.copies is None)
        said = (one.content, one.arrived_at is None)
        if last.get(way) != said:
            yield one
        last[way] = said


def _varied(messages: Sequence[Entry], last: set[str]) -> list[Entry]:
    """Let the types of message take turns, each with its latest first. So the last election is shown.

    The types in ``last`` wait.
    """
    latest = {one.type: one for one in sorted(messages, key=lambda one: one.number) if one.arrived_at}
    messages = sorted(messages, key=lambda one: latest.get(one.type) is not one)
    contents: dict[tuple[str, bool], dict[bytes, int]] = {}
    senders: dict[tuple[str, bool, bytes], tuple[str, float]] = {}

    def turn(one: Entry) -> tuple[bool, int]:
        seen = contents.setdefault((one.type, one.copies is None), {})
        first = senders.setdefault((one.type, one.copies is None, one.content), (one.source, one.at))
        return first != (one.source, one.at), seen.setdefault(one.content, len(seen)) + 2 * (one.type in last)

    return sorted(messages, key=turn)
