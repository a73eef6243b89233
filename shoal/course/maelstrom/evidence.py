"""Chooses the few messages, log lines and faults of a run that help a reader to understand a finding.

Each of these categories gets a quota of the sequence diagram's lines: the requests in the finding, faults,
other requests on the same key, log lines, messages between nodes that carry those requests, and other
messages without repetitions. Within a category, the events closest in time to the finding come first.

The choice is a heuristic, so the HTML report also has the other events.
"""

import bisect
import math
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from shoal.course.maelstrom import steps
from shoal.course.maelstrom.messages import Body, is_client
from shoal.course.maelstrom.result import FaultEvent, Result
from shoal.course.maelstrom.script_player import step_of_finding
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.transcript import INSTANT_S, TranscriptEntry
from shoal.judge.values import canonical_json
from shoal.judge.verdict import Finding

SET_UP = ("init", "topology")
QUERIES = ("read", "poll", "list_committed_offsets", "status")
"""Types of requests that change nothing."""
NAMED_MAX = 4
"""The most operations of a finding that are marked."""
SEARCHED_MAX = 5_000
"""How many messages are searched for the values of a request."""
DEPTH_MAX = 8
BETWEEN_WEIGHT = 0.05

RunEvent = TranscriptEntry | FaultEvent


@dataclass(slots=True, eq=False)
class RequestWithResponses:
    """A request of a client or a script, and the responses to it."""

    request: TranscriptEntry
    responses: list[TranscriptEntry] = field(default_factory=list)

    @property
    def transcript_entries(self) -> list[TranscriptEntry]:
        """The request and its first response."""
        return [self.request, *self.responses[:1]]

    @property
    def is_confirmed(self) -> bool:
        """Whether the request got a response other than an error."""
        return any(response.type != "error" for response in self.responses)


def event_time_s(item: RunEvent) -> float:
    """Return the time of a transcript entry or a fault, in seconds."""
    return item.at if isinstance(item, TranscriptEntry) else item.at_s


def pair_requests_with_responses(
    messages: Sequence[TranscriptEntry], settings: Settings, result: Result
) -> list[RequestWithResponses]:
    """Pair each client request among a run's messages with its responses.

    A request that a lab's script sends under the name of a crashed node also counts as a client request.
    """
    posing = [
        step.body.get("type") for step in settings.script if isinstance(step, steps.Ask) and step.source
    ]
    changes = [change for change in reversed(result.faults) if change.kind in ("crash", "start")]
    down: set[str] = set()
    exchanges: list[RequestWithResponses] = []
    latest: dict[tuple[str, Any], RequestWithResponses] = {}
    for message in messages:
        while changes and changes[-1].at_s <= message.at:
            change = changes.pop()
            if change.kind == "crash":
                down.add(change.node)
            else:
                down.discard(change.node)
        if message.copies is not None:
            continue
        if is_client(message.source) or (message.source in down and message.type in posing):
            exchanges.append(RequestWithResponses(message))
            latest[message.source, message.msg_id] = exchanges[-1]
        elif (is_client(message.target) or message.target in down) and (
            message.target,
            message.in_reply_to,
        ) in latest:
            latest[message.target, message.in_reply_to].responses.append(message)
    return exchanges


class EventRelevanceRanker:
    """Ranks the messages, log lines and faults of a run by their relevance to a finding."""

    def __init__(
        self,
        settings: Settings,
        finding: Finding,
        messages: Sequence[TranscriptEntry],
        exchanges: Sequence[RequestWithResponses],
    ) -> None:
        self._finding = finding
        self._words = re.findall(r"[\w-]+", finding.sentence.partition("\n")[0])
        self._exchanges = exchanges
        own = {entry for exchange in exchanges for entry in (exchange.request, *exchange.responses)}
        self._between = [message for message in messages if message not in own]
        self._named = self._requests_cited_by_finding(settings)
        self.named = [
            entry for exchange in self._named for entry in exchange.transcript_entries
        ] or self._messages_cited_by_finding()
        """The entries that the finding is about."""
        self.end = max([finding.at, *map(event_time_s, self.named)]) if finding.at else math.inf
        """The time after which nothing can have caused the finding."""
        self._related = self._other_requests_on_same_keys()
        self._changing = [
            exchange
            for exchange in (*self._named, *self._related[:2])
            if exchange.request.type not in QUERIES
        ]
        anchors = [
            *self.named,
            *(entry for exchange in self._changing for entry in exchange.transcript_entries),
        ]
        self._anchors = sorted(map(event_time_s, anchors))
        if not self._anchors:
            self._anchors = [finding.at or messages[-1].at] if messages else [0.0]

    def ranked_events_by_category(
        self, faults: Sequence[FaultEvent], logs: Sequence[TranscriptEntry]
    ) -> list[tuple[int, list[list[RunEvent]]]]:
        """Return (quota of diagram lines, ranked items) for each category of events, such as faults.

        The most relevant items come first. Each item is a list of events that must be shown together, such as
        a request and its response.
        """
        between = [message for message in self._between if message.at <= self.end]
        carriers = self._messages_carrying_writes(between)
        passed_on = {entry.type for exchange in self._exchanges for entry in exchange.transcript_entries}
        return [
            (2 * NAMED_MAX + 2, [[*self.named]]),
            (5, [[fault] for fault in self.sort_by_distance_to_finding(faults)]),
            (4, [[*exchange.transcript_entries] for exchange in self._related]),
            (5, [[line] for line in self._ranked_log_lines(logs)]),
            (5, [[message] for message in carriers]),
            (
                4,
                [
                    [message]
                    for message in _interleave_by_type(
                        self.sort_by_distance_to_finding(_without_repeated_messages(between)), passed_on
                    )
                ],
            ),
        ]

    def sort_by_distance_to_finding(self, items: Iterable[Any]) -> list[Any]:
        """Sort events by how close in time they are to the messages involved in the finding.

        Events that happened after the finding are omitted.
        """
        return sorted(
            (event for event in items if event_time_s(event) <= self.end), key=self.distance_to_finding
        )

    def distance_to_finding(self, item: RunEvent) -> float:
        """Return the seconds between an event and the nearest message that the finding is about.

        An event between two such messages is more likely to matter, so its distance is scaled down.
        """
        at = event_time_s(item)
        place = bisect.bisect(self._anchors, at)
        seconds = min(abs(at - anchor) for anchor in self._anchors[max(0, place - 1) : place + 1])
        return seconds * (BETWEEN_WEIGHT if 0 < place < len(self._anchors) else 1)

    def _requests_cited_by_finding(self, settings: Settings) -> list[RequestWithResponses]:
        finding, found = self._finding, []
        for operation in finding.operations[-NAMED_MAX:]:
            tries = [
                exchange
                for exchange in self._exchanges
                if exchange.request.source == operation.client
                and operation.begin - INSTANT_S / 10 <= exchange.request.at <= operation.end
            ]
            found += tries[:1] + [later for later in tries[1:] if _is_retry(later, tries[0])][-1:]
        nodes = [word for word in self._words if word in settings.options.nodes]
        before = [exchange for exchange in self._exchanges if exchange.request.at <= (finding.at or math.inf)]
        if (step := step_of_finding(settings.script, finding)) is not None:
            asked = [exchange for exchange in before if exchange.request.type == step.body.get("type")]
            asked = [exchange for exchange in asked if exchange.request.at < finding.at]
            last = {exchange.request.target: exchange for exchange in asked}
            accused = dict.fromkeys(nodes if isinstance(step, steps.Find) else nodes[:1])
            found += [last[node] for node in accused if node in last][-NAMED_MAX - 1 :]
            if isinstance(step, steps.Ask) and step.within and found:  # the last try has failed too
                found += [exchange for exchange in self._exchanges if _is_same_request(exchange, found[0])][
                    -1:
                ]
            if isinstance(step, steps.Ask) and step.unique and found:
                found += _requests_returning_same_value(asked, found[0], step.unique)[:1]
        elif found and finding.kind == "lost message":
            found += [exchange for exchange in self._exchanges if _poll_reaches_offset(exchange, found[0])][
                :1
            ]
        elif found and all(operation.end < finding.at - INSTANT_S for operation in finding.operations):
            # The final read that lacks a value is not among the operations.
            found += [exchange for exchange in before if exchange.request.target in nodes[:1]][-1:]
        elif not found:
            last_requests = [exchange for exchange in before if exchange.request.target in nodes[:1]][-1:]
            found += [exchange for exchange in last_requests if exchange.request.type in self._words]
        return sorted(dict.fromkeys(found), key=lambda exchange: exchange.request.number)

    def _messages_cited_by_finding(self) -> list[TranscriptEntry]:
        """Return the node-to-node messages that the finding's text refers to, at most one per sender.

        A message matches if the text mentions its sender, its type, and some of its fields with their values.
        """
        words, found = set(self._words), dict[str, TranscriptEntry]()
        for message in self._between:
            if message.type in words and message.source in words and message.source not in found:
                named = [
                    canonical_json(value) for key, value in message.payload_fields.items() if key in words
                ]
                if named and all(value.strip('"') in words for value in named):
                    found[message.source] = message
        return [*found.values()]

    def _other_requests_on_same_keys(self) -> list[RequestWithResponses]:
        """Return other client requests on the keys that the finding is about, without duplicates.

        Confirmed writes come first.
        """
        keys = {key for exchange in self._named for key in _keys_of_request(exchange.request.payload_fields)}
        if not keys and self._finding.operations[1:]:
            return []
        others = [
            exchange
            for exchange in self._exchanges
            if exchange not in self._named
            and exchange.request.type not in SET_UP
            and exchange.request.at <= self.end
        ]
        others = others[-SEARCHED_MAX:]
        if keys:
            others = [
                exchange for exchange in others if keys & _keys_of_request(exchange.request.payload_fields)
            ]
        elif self._finding.operations and self._finding.operations[0].function == "add":
            return []  # the elements of a set are independent
        times = [entry.at for entry in self.named] or [self._finding.at]
        others.sort(key=lambda exchange: min(abs(exchange.request.at - at) for at in times))
        distinct = {
            _message_types_and_contents(exchange): exchange for exchange in reversed([*self._named, *others])
        }
        others = [
            exchange for exchange in others if distinct[_message_types_and_contents(exchange)] is exchange
        ]
        return sorted(
            others, key=lambda exchange: (exchange.request.type in QUERIES, not exchange.is_confirmed)
        )

    def _messages_carrying_writes(self, between: Sequence[TranscriptEntry]) -> list[TranscriptEntry]:
        """Return the messages between nodes that replicate the writes related to the finding.

        A message qualifies if it contains the written values. Repetitions on the same link are left out.
        """
        found: list[tuple[int, TranscriptEntry]] = []
        for exchange in self._changing:
            request = exchange.request
            values = set(_scalars_in(request.payload_fields))
            if not values:
                continue
            begin = bisect.bisect(between, request.number, key=lambda message: message.number)
            first: dict[tuple[Any, ...], TranscriptEntry] = {}
            for message in between[begin : begin + SEARCHED_MAX]:
                way = (
                    message.source,
                    message.target,
                    message.type,
                    message.arrived_at is None,
                    message.copies is None,
                )
                if way not in first and _contains_request_values(
                    message.payload_fields, request.payload_fields, values
                ):
                    first[way] = message
            times = sorted({message.at for message in first.values()})
            for message in first.values():
                is_repeated = message.copies is not None and message.type == request.type
                found.append((-1 if is_repeated else times.index(message.at), message))
        return [message for _, message in sorted(found, key=lambda pair: pair[0])]

    def _ranked_log_lines(self, logs: Sequence[TranscriptEntry]) -> list[TranscriptEntry]:
        """Sort the nodes' log lines so that those closest in time to the run's failure come first.

        If a node has logged the same text several times, all but the closest occurrence move to the end.
        """
        nearest: list[TranscriptEntry] = self.sort_by_distance_to_finding(
            reversed(logs)
        )  # this prefers the end of a traceback
        first = {(line.source, line.content): line for line in reversed(nearest)}
        return sorted(nearest, key=lambda line: first[line.source, line.content] is not line)


def _is_retry(later: RequestWithResponses, first: RequestWithResponses) -> bool:
    return (later.request.msg_id, later.request.content) == (first.request.msg_id, first.request.content)


def _is_same_request(exchange: RequestWithResponses, other: RequestWithResponses) -> bool:
    return (
        exchange.request.target == other.request.target
        and _message_types_and_contents(exchange)[0] == _message_types_and_contents(other)[0]
    )


def _poll_reaches_offset(poll: RequestWithResponses, send: RequestWithResponses) -> bool:
    """Return whether a Kafka ``poll`` returned a record at or beyond the offset assigned to ``send``."""
    if poll.request.type != "poll" or not poll.responses or not send.responses:
        return False
    key, offset = send.request.payload_fields.get("key"), send.responses[0].payload_fields.get("offset")
    try:
        return any(record[0] >= offset for record in poll.responses[0].payload_fields["msgs"][key])
    except LookupError, TypeError:  # an error, or a response that came too late to be checked
        return False


def _requests_returning_same_value(
    asked: Sequence[RequestWithResponses], other: RequestWithResponses, name: str
) -> list[RequestWithResponses]:
    def returned_value(exchange: RequestWithResponses) -> list[Any]:
        return [response.payload_fields.get(name) for response in exchange.responses[:1]]

    return [
        exchange
        for exchange in asked
        if exchange is not other and returned_value(exchange) == returned_value(other)
    ]


def _message_types_and_contents(exchange: RequestWithResponses) -> tuple[Any, ...]:
    return tuple((entry.type, entry.content) for entry in exchange.transcript_entries)


def _keys_of_request(fields: Body) -> set[str]:
    """Return the keys that a request of one of the workloads touches."""
    keys = [fields["key"]] if "key" in fields else []
    for name in ("keys", "offsets"):
        if isinstance(fields.get(name), list | dict):
            keys += fields[name]
    if isinstance(fields.get("txn"), list):
        keys += [step[1] for step in fields["txn"] if isinstance(step, list) and step[1:]]
    return {str(key) for key in keys}


def _scalars_in(value: Any, depth: int = DEPTH_MAX) -> Iterator[str]:
    if not isinstance(value, dict | list):
        yield repr(value)
    elif depth:
        elements = value.values() if isinstance(value, dict) else value
        for element in elements:
            yield from _scalars_in(element, depth - 1)


def _contains_request_values(value: Any, fields: Body, values: set[str], depth: int = DEPTH_MAX) -> bool:
    """Guess whether ``value``, the content of a message between nodes, carries a client request's data.

    It matches if it contains an object with all of the request's ``fields``, or a list with all of its
    ``values``. If all values are distinctive (strings, or numbers of three or more digits), they may appear
    anywhere in the message.
    """
    if depth == DEPTH_MAX and all(len(text) > 2 for text in values):
        return values <= set(_scalars_in(value))
    if isinstance(value, dict) and all(
        key in value and value[key] == wanted for key, wanted in fields.items()
    ):
        return True
    if isinstance(value, list) and values <= set(_scalars_in(value, 1)):
        return True
    if not isinstance(value, dict | list):
        return False
    inner = value.values() if isinstance(value, dict) else value
    return depth > 0 and any(
        _contains_request_values(element, fields, values, depth - 1) for element in inner
    )


def _without_repeated_messages(messages: Iterable[TranscriptEntry]) -> Iterator[TranscriptEntry]:
    """Filter out repetitive messages, such as heartbeats.

    A message is skipped if it repeats the previous message with the same sender, receiver and type.
    """
    last: dict[tuple[str, str, str, bool], tuple[bytes, bool]] = {}
    for message in messages:
        way = (message.source, message.target, message.type, message.copies is None)
        said = (message.content, message.arrived_at is None)
        if last.get(way) != said:
            yield message
        last[way] = said


def _interleave_by_type(messages: Sequence[TranscriptEntry], last: set[str]) -> list[TranscriptEntry]:
    """Reorder messages so that even a short diagram shows rare message types, such as election votes.

    Messages are picked round-robin by type, starting with the newest delivered message of each type. ``last``
    names low-priority types, which are skipped in the first two rounds.
    """
    latest = {
        message.type: message
        for message in sorted(messages, key=lambda message: message.number)
        if message.arrived_at
    }
    messages = sorted(messages, key=lambda message: latest.get(message.type) is not message)
    contents: dict[tuple[str, bool], dict[bytes, int]] = {}
    senders: dict[tuple[str, bool, bytes], tuple[str, float]] = {}

    def sort_key(message: TranscriptEntry) -> tuple[bool, int]:
        kind, origin = (message.type, message.copies is None), (message.source, message.at)
        seen = contents.setdefault(kind, {})
        first = senders.setdefault((*kind, message.content), origin)
        turn = seen.setdefault(message.content, len(seen))
        if message.type in last:
            turn += 2
        return first != origin, turn

    return sorted(messages, key=sort_key)
