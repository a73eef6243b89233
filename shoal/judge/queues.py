"""Checks a queue history for linearizability in linear time, apart from sorting.

If each item is enqueued once, a history is wrong if and only if one of these happens (Henzinger, Sezgin and
Vafeiadis, 2013): an item comes from nowhere, is dequeued twice, or is dequeued out of order; or a dequeue
finds the queue empty although it holds some item throughout the call.

Enqueues and dequeues of equal items are paired in order. If that pairing shows a violation, another one may
still be valid, so only violations among the unique items count.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Hashable, Sequence
from itertools import accumulate, chain, repeat
from typing import NamedTuple

from shoal.judge.contradiction import Contradiction
from shoal.judge.explanations import describe, finding_of, had, shown
from shoal.judge.history import Operation, Outcome
from shoal.judge.models import Queue
from shoal.judge.verdict import Finding, FindingKind


class _Item(NamedTuple):
    enqueue: Operation
    dequeue: Operation | None
    """None if no dequeue returned the item."""


class _Stay(NamedTuple):
    """An open time interval during which an item is certainly in the queue."""

    since: float
    until: float
    item: _Item


def check_queue(model: Queue, operations: Sequence[Operation]) -> list[Finding] | None:
    """Return the findings for the operations on one queue, or None if this checker cannot decide."""
    enqueues: dict[Hashable, list[Operation]] = {}
    dequeues: dict[Hashable, list[Operation]] = {}
    unanswered: list[float] = []
    for one in sorted(operations, key=lambda one: one.end):
        if one.function == "enqueue" and one.outcome is not Outcome.FAILED:
            enqueues.setdefault(one.argument, []).append(one)
        elif one.function == "dequeue" and one.outcome is Outcome.OK:
            dequeues.setdefault(one.result, []).append(one)
        elif one.function == "dequeue" and one.outcome is Outcome.UNKNOWN:
            unanswered.append(one.begin)
    if model.initial != () or any(item is None or item != item for item in enqueues):
        return None  # None looks like an empty queue, and NaN is not equal to itself
    empty = dequeues.pop(None, [])
    unanswered.sort()
    if (surplus := _first_surplus(enqueues, dequeues)) is not None:
        return [finding_of(Contradiction(model, surplus, (), tuple(operations)))]
    if (lost := _lost(enqueues, dequeues, empty, unanswered)) is not None:
        return [lost]
    items = [item for value, found in enqueues.items() for item in _paired(found, dequeues.get(value, []))]
    if _disorder(items, empty, unanswered) is None:
        return []
    unique = [item for item in items if len(enqueues[item.enqueue.argument]) == 1]
    finding = _disorder(unique, empty, unanswered)
    return None if finding is None else [finding]


def _first_surplus(
    enqueues: dict[Hashable, list[Operation]], dequeues: dict[Hashable, list[Operation]]
) -> Operation | None:
    """Return the first dequeue after which an item was dequeued more often than enqueued."""
    surplus = (
        dequeue
        for value, found in dequeues.items()
        for dequeue, begin in zip(
            found, chain(sorted(one.begin for one in enqueues.get(value, ())), repeat(math.inf)), strict=False
        )
        if begin > dequeue.end
    )
    return min(surplus, key=lambda one: one.end, default=None)


def _lost(
    enqueues: dict[Hashable, list[Operation]],
    dequeues: dict[Hashable, list[Operation]],
    empty: Sequence[Operation],
    unanswered: Sequence[float],
) -> Finding | None:
    """Return a finding for items confirmed before the queue was last seen empty, but never dequeued."""
    if not empty:
        return None
    last = max(empty, key=lambda one: one.begin)
    missing = [
        one
        for value, found in enqueues.items()
        for one in found[len(dequeues.get(value, ())) :]
        if one.end < last.begin
    ]
    excused = sum(begin <= last.end for begin in unanswered)
    if len(missing) <= excused:
        return None
    first, count = min(missing, key=lambda one: one.end), len(missing) - excused
    confirmed = sum(one.outcome is Outcome.OK for found in enqueues.values() for one in found)
    key = "" if last.key == "" else f" for key {last.key}"
    message = f"{count:,} of {confirmed:,} confirmed enqueues{key} {'is' if count == 1 else 'are'} lost"
    if excused:
        takers = f"{excused:,} unanswered dequeue{'s' * (excused > 1)}"
        message = f"at least {message} ({len(missing):,} missing, {takers})"
    which = f"the first{' missing' if excused else ''} is {shown(first.argument)}"
    return Finding(
        "lost item", f"{message}; {which}, confirmed at {first.end:.2f} s", last.end, (first, last)
    )


def _paired(enqueues: list[Operation], dequeues: list[Operation]) -> list[_Item]:
    """Pair the operations on equal items. An unanswered enqueue counts only if a dequeue needs it."""
    if len(enqueues) > 1:
        confirmed = [one for one in enqueues if one.outcome is Outcome.OK]
        unanswered = sorted(enqueues[len(confirmed) :], key=lambda one: one.begin)
        needed = unanswered[: max(0, len(dequeues) - len(confirmed))]
        enqueues = sorted(confirmed + needed, key=lambda one: one.begin)
    pairs = map(_Item, enqueues, chain(dequeues, repeat(None)))
    return [item for item in pairs if item.dequeue is not None or item.enqueue.outcome is Outcome.OK]


def _ending_later(one: _Stay, other: _Stay) -> _Stay:
    return other if other.until > one.until else one


def _disorder(
    items: Sequence[_Item], empty: Sequence[Operation], unanswered: Sequence[float]
) -> Finding | None:
    """Return a finding for the first dequeue that skips an item, or None.

    Unanswered dequeues are assumed to take the missing items, oldest first, which is optimal.
    """
    spare = chain(unanswered, repeat(math.inf))
    stays = [
        _Stay(item.enqueue.end, next(spare) if item.dequeue is None else item.dequeue.begin, item)
        for item in sorted(items, key=lambda item: item.enqueue.end)
    ]
    times = [stay.since for stay in stays]
    longest = [*accumulate(stays, _ending_later)]
    """For each prefix of ``stays``, the stay that ends last."""
    occupied_until = [stay.until for stay in longest]
    for index in reversed(range(len(stays) - 1)):
        if times[index + 1] < longest[index].until:
            occupied_until[index] = occupied_until[index + 1]
    wrong: list[tuple[Operation, _Item]] = []
    for enqueue, dequeue in items:
        if dequeue is None:
            continue
        if dequeue.end < enqueue.begin:  # only a wrong pairing of equal items
            wrong.append((dequeue, _Item(enqueue, dequeue)))
        elif (before := bisect_left(times, enqueue.begin)) and longest[before - 1].until > dequeue.end:
            wrong.append((dequeue, longest[before - 1].item))
    for dequeue in empty:
        if (before := bisect_left(times, dequeue.begin)) and occupied_until[before - 1] > dequeue.end:
            wrong.append((dequeue, longest[before - 1].item))
    if not wrong:
        return None
    dequeue, item = min(wrong, key=lambda pair: pair[0].end)
    message = f"{describe(dequeue)}, although {shown(item.enqueue.argument)} {had(item.enqueue, 'enqueued')}"
    if dequeue.result is None:
        message += ", and the queue was never empty meanwhile"
    elif item.dequeue is None and unanswered:
        message += ", and the dequeues without an answer are too few to have taken it"
    kind: FindingKind = "lost item" if dequeue.result is None else "wrong order"
    return Finding(kind, message, dequeue.end, (item.enqueue, dequeue))
