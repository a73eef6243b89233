"""Finds log messages that are lost, skipped, duplicated or out of order.

As in Maelstrom, a new message may take arbitrarily long to become visible. But a client that has read a
message must also have read all earlier ones.
"""

from __future__ import annotations

import bisect
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from shoal.judge.history import Operation, answered
from shoal.judge.values import key_of, moment, short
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
    """Judge sends and polls, and count the messages in the logs.

    A send has the message as its argument, and its offset, if that is known, as its result. A poll has the
    first offset for each key as its argument, and pairs of offset and message for each key as its result.
    """
    sends, polls = answered(operations, "send"), answered(operations, "poll")
    known: dict[Place, Record] = {}
    mistakes: Mistakes = {}
    for record in _records(sends, polls):
        first = known.setdefault((record.key, record.offset), record)
        if key_of(first.message) != key_of(record.message):
            _add(mistakes, "two messages", _two_messages(first, record), record.by)
    _find_doubled(known.values(), mistakes)
    shown = {(key, pair[0]) for one in polls for key, pairs in one.result.items() for pair in pairs}
    _find_lost(known, shown, mistakes)
    _find_disorder(polls, {place: known[place] for place in shown}, mistakes)
    _find_invented(operations, known.values(), mistakes)
    return Verdict(tuple(mistakes.values()), () if mistakes else _never_shown(known, shown)), len(known)


def _never_shown(known: dict[Place, Record], shown: set[Place]) -> tuple[str, ...]:
    """Return a reason for "undecided" if some messages were never polled: they may be late, or lost."""
    if not (hidden := [record for place, record in known.items() if place not in shown]):
        return ()
    first = hidden[0]
    return (
        f"no poll shows {len(hidden):,} accepted messages at the ends of the logs, so they may be lost; "
        f"the first is {short(first.message)}, which {first.by.server} accepted at {moment(first.by.end)}",
    )


def _find_invented(operations: Sequence[Operation], records: Iterable[Record], mistakes: Mistakes) -> None:
    sent = {(str(one.key), key_of(one.argument)) for one in operations if one.function == "send"}
    for record in records:
        if (record.key, key_of(record.message)) not in sent:
            shows = f"{record.by.server} shows {short(record.message)} in key {record.key}"
            text = f"{shows} at {moment(record.by.end)}, but no client has sent it there"
            _add(mistakes, "invented value", text, record.by)


def _add(mistakes: Mistakes, kind: FindingKind, text: str, by: Operation) -> None:
    mistakes.setdefault(kind, Finding(kind, text, by.end, (by,)))


def _records(sends: Iterable[Operation], polls: Iterable[Operation]) -> Iterable[Record]:
    for one in sends:
        if one.result is not None:
            yield Record(str(one.key), one.result, one.argument, one)
    for one in polls:
        for key, pairs in one.result.items():
            for offset, message in pairs:
                yield Record(key, offset, message, one)


def _two_messages(first: Record, second: Record) -> str:
    return (
        f"offset {first.offset} of key {first.key} has two messages: {first.by.server} gives it to "
        f"{short(first.message)} at {moment(first.by.end)}, and {second.by.server} to "
        f"{short(second.message)} at {moment(second.by.end)}"
    )


def _find_doubled(records: Iterable[Record], mistakes: Mistakes) -> None:
    places: dict[tuple[str, str], Record] = {}
    for record in records:
        first = places.setdefault((record.key, key_of(record.message)), record)
        if first.offset != record.offset:
            text = (
                f"key {record.key} has message {short(record.message)} at the offsets {first.offset} and "
                f"{record.offset}; {record.by.server} shows the second at {moment(record.by.end)}"
            )
            return _add(mistakes, "doubled message", text, record.by)
    return None


def _find_lost(known: dict[Place, Record], shown: set[Place], mistakes: Mistakes) -> None:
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
            f"{len(lost):,} accepted messages are never shown: the first is {short(first.message)}, which "
            f"{first.by.server} put at offset {first.offset} of key {first.key} at {moment(first.by.end)}; "
            f"readers have come to offset {last[first.key]} without it"
        )
        _add(mistakes, "lost message", text, first.by)


def _find_disorder(polls: Sequence[Operation], known: dict[Place, Record], mistakes: Mistakes) -> None:
    """Find polls whose offsets go backwards, or that skip a message which other polls returned."""
    offsets: dict[str, list[int]] = {}
    for key, offset in sorted(known):
        offsets.setdefault(key, []).append(offset)
    for one in polls:
        for key, pairs in one.result.items():
            asked = one.argument[key]
            before = asked - 1
            for offset in (pair[0] for pair in pairs):
                if offset <= before:
                    _add(mistakes, "backwards", _backwards(one, key, offset, before, asked), one)
                    break
                following = offsets[key][bisect.bisect_right(offsets[key], before)]
                if following < offset and all(following != pair[0] for pair in pairs):
                    _add(mistakes, "skipped message", _skipped(one, known[key, following], offset), one)
                before = offset


def _backwards(poll: Operation, key: str, offset: int, before: int, asked: int) -> str:
    asked_for = f"although {poll.client} has asked for {asked} and later"
    after = f"after offset {before}" if before >= asked else asked_for
    return (
        f"the offsets of key {key} go backwards: {poll.server} shows {offset} {after}, at {moment(poll.end)}"
    )


def _skipped(poll: Operation, missing: Record, offset: int) -> str:
    return (
        f"{poll.server} skips message {short(missing.message)} of key {missing.key} at {moment(poll.end)}: "
        f"it shows offset {offset} to {poll.client}, but not {missing.offset}, which "
        f"{missing.by.server} has shown at {moment(missing.by.end)}"
    )
