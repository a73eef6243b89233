"""Finds messages in Kafka-style logs that are lost, skipped, duplicated or out of order.

As in Maelstrom, a new message may take arbitrarily long to become visible. But a client that has read a
message must also have read all earlier ones.
"""

import bisect
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from shoal.judge.history import Operation, answered
from shoal.judge.values import canonical_json, format_time, short_repr
from shoal.judge.verdict import Finding, FindingKind, Verdict

Place = tuple[str, int]
"""A key and an offset."""
Mistakes = dict[str, Finding]
"""The first finding of each kind."""


@dataclass(frozen=True, slots=True)
class Record:
    """A message in a log, and the first operation that observed it."""

    key: str
    offset: int
    message: Any
    by: Operation


def judge_logs(operations: Sequence[Operation]) -> tuple[Verdict, int]:
    """Judge the sends and polls of Kafka-style logs. Return the verdict and the number of messages.

    A send's argument is the message, and its result is the assigned offset, if known. A poll's argument maps
    each key to a start offset, and its result maps each key to a list of (offset, message) pairs.
    """
    sends, polls = answered(operations, "send"), answered(operations, "poll")
    known: dict[Place, Record] = {}
    mistakes: Mistakes = {}
    for record in _observed_records(sends, polls):
        first = known.setdefault((record.key, record.offset), record)
        if canonical_json(first.message) != canonical_json(record.message):
            _add_finding(mistakes, "two messages", _describe_offset_conflict(first, record), record.by)
    _find_duplicated_messages(known.values(), mistakes)
    shown = {(key, pair[0]) for poll in polls for key, pairs in poll.result.items() for pair in pairs}
    _find_lost_messages(known, shown, mistakes)
    _find_out_of_order_polls(polls, {place: known[place] for place in shown}, mistakes)
    _find_never_sent_messages(operations, known.values(), mistakes)
    return Verdict(
        tuple(mistakes.values()), () if mistakes else _undecided_reasons_for_unpolled_messages(known, shown)
    ), len(known)


def _undecided_reasons_for_unpolled_messages(
    known: dict[Place, Record], shown: set[Place]
) -> tuple[str, ...]:
    """Return a reason for an undecided verdict if a log has messages that no poll returned; otherwise ().

    The history cannot show whether such messages are lost or merely delayed.
    """
    if not (hidden := [record for place, record in known.items() if place not in shown]):
        return ()
    first = hidden[0]
    return (
        f"no poll shows {len(hidden):,} accepted messages at the ends of the logs, so they may be lost; "
        f"the first is {short_repr(first.message)}, "
        f"which {first.by.server} accepted at {format_time(first.by.end)}",
    )


def _find_never_sent_messages(
    operations: Sequence[Operation], records: Iterable[Record], mistakes: Mistakes
) -> None:
    sent = {
        (str(operation.key), canonical_json(operation.argument))
        for operation in operations
        if operation.function == "send"
    }
    for record in records:
        if (record.key, canonical_json(record.message)) not in sent:
            shows = f"{record.by.server} shows {short_repr(record.message)} in key {record.key}"
            text = f"{shows} at {format_time(record.by.end)}, but no client has sent it there"
            _add_finding(mistakes, "invented value", text, record.by)


def _add_finding(mistakes: Mistakes, kind: FindingKind, text: str, by: Operation) -> None:
    mistakes.setdefault(kind, Finding(kind, text, by.end, (by,)))


def _observed_records(sends: Iterable[Operation], polls: Iterable[Operation]) -> Iterable[Record]:
    for operation in sends:
        if operation.result is not None:
            yield Record(str(operation.key), operation.result, operation.argument, operation)
    for operation in polls:
        for key, pairs in operation.result.items():
            for offset, message in pairs:
                yield Record(key, offset, message, operation)


def _describe_offset_conflict(first: Record, second: Record) -> str:
    return (
        f"offset {first.offset} of key {first.key} has two messages: {first.by.server} gives it to "
        f"{short_repr(first.message)} at {format_time(first.by.end)}, and {second.by.server} to "
        f"{short_repr(second.message)} at {format_time(second.by.end)}"
    )


def _find_duplicated_messages(records: Iterable[Record], mistakes: Mistakes) -> None:
    places: dict[tuple[str, str], Record] = {}
    for record in records:
        first = places.setdefault((record.key, canonical_json(record.message)), record)
        if first.offset != record.offset:
            text = (
                f"key {record.key} has message {short_repr(record.message)} "
                f"at the offsets {first.offset} and "
                f"{record.offset}; {record.by.server} shows the second at {format_time(record.by.end)}"
            )
            return _add_finding(mistakes, "doubled message", text, record.by)
    return None


def _find_lost_messages(known: dict[Place, Record], shown: set[Place], mistakes: Mistakes) -> None:
    """Find messages that no poll returned, although polls returned later offsets of the same log."""
    last: dict[str, int] = {}
    for key, offset in shown:
        last[key] = max(offset, last.get(key, offset))
    lost = sorted(
        (
            record
            for place, record in known.items()
            if place not in shown and place[1] < last.get(place[0], 0)
        ),
        key=lambda record: record.by.end,
    )
    if lost:
        first = lost[0]
        text = (
            f"{len(lost):,} accepted messages are never shown: "
            f"the first is {short_repr(first.message)}, which "
            f"{first.by.server} put at offset {first.offset} of "
            f"key {first.key} at {format_time(first.by.end)}; "
            f"readers have come to offset {last[first.key]} without it"
        )
        _add_finding(mistakes, "lost message", text, first.by)


def _find_out_of_order_polls(
    polls: Sequence[Operation], known: dict[Place, Record], mistakes: Mistakes
) -> None:
    """Find polls whose offsets go backwards, or that skip a message which other polls returned."""
    offsets: dict[str, list[int]] = {}
    for key, offset in sorted(known):
        offsets.setdefault(key, []).append(offset)
    for poll in polls:
        for key, pairs in poll.result.items():
            asked = poll.argument[key]
            before = asked - 1
            for offset in (pair[0] for pair in pairs):
                if offset <= before:
                    _add_finding(
                        mistakes,
                        "backwards",
                        _describe_backward_offsets(poll, key, offset, before, asked),
                        poll,
                    )
                    break
                following = offsets[key][bisect.bisect_right(offsets[key], before)]
                if following < offset and all(following != pair[0] for pair in pairs):
                    _add_finding(
                        mistakes,
                        "skipped message",
                        _describe_skipped_message(poll, known[key, following], offset),
                        poll,
                    )
                before = offset


def _describe_backward_offsets(poll: Operation, key: str, offset: int, before: int, asked: int) -> str:
    asked_for = f"although {poll.client} has asked for {asked} and later"
    after = f"after offset {before}" if before >= asked else asked_for
    return (
        f"the offsets of key {key} go backwards: "
        f"{poll.server} shows {offset} {after}, at {format_time(poll.end)}"
    )


def _describe_skipped_message(poll: Operation, missing: Record, offset: int) -> str:
    return (
        f"{poll.server} skips message {short_repr(missing.message)} "
        f"of key {missing.key} at {format_time(poll.end)}: "
        f"it shows offset {offset} to {poll.client}, but not {missing.offset}, which "
        f"{missing.by.server} has shown at {format_time(missing.by.end)}"
    )
