"""Checks a queue history for linearizability in linear time, apart from sorting.

If each item is enqueued once, a history is wrong if and only if one of these happens (Henzinger, Sezgin and
Vafeiadis, 2013): an item comes from nowhere, is dequeued twice, or is dequeued out of order; or a dequeue
finds the queue empty although it holds some item throughout the call.

So the checker never builds an order. It gives each item a stay: the interval from the end of its enqueue to
the begin of its dequeue. The invariant is that the item is in the queue throughout its stay, in every
possible order. A dequeue is out of order if an item that was certainly enqueued earlier stays beyond the
dequeue's end. An empty result is wrong if overlapping stays cover the whole call. Unanswered dequeues are
assumed to take the oldest missing items as early as they can, which is the best case for the program.

Enqueues and dequeues of equal items are paired in order. If that pairing shows a violation, another one may
still be valid, so only violations among the unique items count.
"""

import math
from bisect import bisect_left
from collections.abc import Hashable, Sequence
from itertools import accumulate, chain, repeat
from typing import NamedTuple

from shoal.judge.contradiction import LinearizabilityViolation
from shoal.judge.explanations import (
    describe_operation_and_response,
    describe_operation_in_past_tense,
    finding_from_violation,
    format_value,
)
from shoal.judge.history import Operation, Outcome
from shoal.judge.models import Queue
from shoal.judge.verdict import Finding, FindingKind


class _EnqueueDequeuePair(NamedTuple):
    enqueue: Operation
    dequeue: Operation | None
    """None if no dequeue returned the item."""


class _ItemInQueueInterval(NamedTuple):
    """An open time interval during which an item is certainly in the queue."""

    since: float
    until: float
    item: _EnqueueDequeuePair


def check_queue(model: Queue, operations: Sequence[Operation]) -> list[Finding] | None:
    """Return the findings for the operations on one queue, or None if this checker cannot decide."""
    enqueues: dict[Hashable, list[Operation]] = {}
    dequeues: dict[Hashable, list[Operation]] = {}
    unanswered: list[float] = []
    for operation in sorted(operations, key=lambda operation: operation.end):
        if operation.function == "enqueue" and operation.outcome is not Outcome.FAILED:
            enqueues.setdefault(operation.argument, []).append(operation)
        elif operation.function == "dequeue" and operation.outcome is Outcome.OK:
            dequeues.setdefault(operation.result, []).append(operation)
        elif operation.function == "dequeue" and operation.outcome is Outcome.UNKNOWN:
            unanswered.append(operation.begin)
    if model.initial != () or any(item is None or item != item for item in enqueues):
        return None  # None looks like an empty queue, and NaN is not equal to itself
    empty = dequeues.pop(None, [])
    unanswered.sort()
    if (surplus := _first_surplus_dequeue(enqueues, dequeues)) is not None:
        return [finding_from_violation(LinearizabilityViolation(model, surplus, (), tuple(operations)))]
    if (lost := _find_lost_items(enqueues, dequeues, empty, unanswered)) is not None:
        return [lost]
    items = [
        item
        for value, found in enqueues.items()
        for item in _pair_enqueues_with_dequeues(found, dequeues.get(value, []))
    ]
    if _find_order_violation(items, empty, unanswered) is None:
        return []
    unique = [item for item in items if len(enqueues[item.enqueue.argument]) == 1]
    finding = _find_order_violation(unique, empty, unanswered)
    return None if finding is None else [finding]


def _first_surplus_dequeue(
    enqueues: dict[Hashable, list[Operation]], dequeues: dict[Hashable, list[Operation]]
) -> Operation | None:
    """Return the earliest dequeue that takes an item more often than it has been enqueued, or None."""
    surplus = (
        dequeue
        for value, found in dequeues.items()
        for dequeue, begin in zip(
            found,
            chain(sorted(enqueue.begin for enqueue in enqueues.get(value, ())), repeat(math.inf)),
            strict=False,
        )
        if begin > dequeue.end
    )
    return min(surplus, key=lambda dequeue: dequeue.end, default=None)


def _find_lost_items(
    enqueues: dict[Hashable, list[Operation]],
    dequeues: dict[Hashable, list[Operation]],
    empty: Sequence[Operation],
    unanswered: Sequence[float],
) -> Finding | None:
    """Return a finding if the queue has lost items, and otherwise None.

    An item is missing if its enqueue was confirmed, a later dequeue found the queue empty, and no dequeue
    ever returned the item. Each unanswered dequeue may account for one missing item.
    """
    if not empty:
        return None
    last = max(empty, key=lambda dequeue: dequeue.begin)
    missing = [
        enqueue
        for value, found in enqueues.items()
        for enqueue in found[len(dequeues.get(value, ())) :]
        if enqueue.end < last.begin
    ]
    excused = sum(begin <= last.end for begin in unanswered)
    if len(missing) <= excused:
        return None
    first, count = min(missing, key=lambda enqueue: enqueue.end), len(missing) - excused
    confirmed = sum(enqueue.outcome is Outcome.OK for found in enqueues.values() for enqueue in found)
    key = "" if last.key == "" else f" for key {last.key}"
    message = f"{count:,} of {confirmed:,} confirmed enqueues{key} {'is' if count == 1 else 'are'} lost"
    if excused:
        takers = f"{excused:,} unanswered {'dequeues' if excused > 1 else 'dequeue'}"
        message = f"at least {message} ({len(missing):,} missing, {takers})"
    which = f"the first{' missing' if excused else ''} is {format_value(first.argument)}"
    return Finding(
        "lost item", f"{message}; {which}, confirmed at {first.end:.2f} s", last.end, (first, last)
    )


def _pair_enqueues_with_dequeues(
    enqueues: list[Operation], dequeues: list[Operation]
) -> list[_EnqueueDequeuePair]:
    """Pair the enqueues of one value with its dequeues, in order.

    An enqueue with an unknown outcome is included only if there are more dequeues than confirmed enqueues.
    """
    if len(enqueues) > 1:
        confirmed = [enqueue for enqueue in enqueues if enqueue.outcome is Outcome.OK]
        unanswered = sorted(enqueues[len(confirmed) :], key=lambda enqueue: enqueue.begin)
        needed = unanswered[: max(0, len(dequeues) - len(confirmed))]
        enqueues = sorted(confirmed + needed, key=lambda enqueue: enqueue.begin)
    pairs = map(_EnqueueDequeuePair, enqueues, chain(dequeues, repeat(None)), strict=False)
    return [item for item in pairs if item.dequeue is not None or item.enqueue.outcome is Outcome.OK]


def _later_ending_interval(stay: _ItemInQueueInterval, other: _ItemInQueueInterval) -> _ItemInQueueInterval:
    return other if other.until > stay.until else stay


def _find_order_violation(
    items: Sequence[_EnqueueDequeuePair], empty: Sequence[Operation], unanswered: Sequence[float]
) -> Finding | None:
    """Return a finding for the first dequeue that violates FIFO order by skipping an item, or None.

    Unanswered dequeues are assumed to have taken the missing items, oldest first, which is the best case for
    the program under test.
    """
    spare = chain(unanswered, repeat(math.inf))
    stays = [
        _ItemInQueueInterval(
            item.enqueue.end, next(spare) if item.dequeue is None else item.dequeue.begin, item
        )
        for item in sorted(items, key=lambda item: item.enqueue.end)
    ]
    times = [stay.since for stay in stays]
    longest = [*accumulate(stays, _later_ending_interval)]
    """For each prefix of ``stays``, the stay that ends last."""
    occupied_until = [stay.until for stay in longest]
    for index in reversed(range(len(stays) - 1)):
        if times[index + 1] < longest[index].until:
            occupied_until[index] = occupied_until[index + 1]
    wrong: list[tuple[Operation, _EnqueueDequeuePair]] = []
    for enqueue, dequeue in items:
        if dequeue is None:
            continue
        if dequeue.end < enqueue.begin:  # only a wrong pairing of equal items
            wrong.append((dequeue, _EnqueueDequeuePair(enqueue, dequeue)))
        elif (before := bisect_left(times, enqueue.begin)) and longest[before - 1].until > dequeue.end:
            wrong.append((dequeue, longest[before - 1].item))
    for dequeue in empty:
        if (before := bisect_left(times, dequeue.begin)) and occupied_until[before - 1] > dequeue.end:
            wrong.append((dequeue, longest[before - 1].item))
    if not wrong:
        return None
    dequeue, item = min(wrong, key=lambda pair: pair[0].end)
    message = (
        f"{describe_operation_and_response(dequeue)}, although {format_value(item.enqueue.argument)} "
        f"{describe_operation_in_past_tense(item.enqueue, 'enqueued')}"
    )
    if dequeue.result is None:
        message += ", and the queue was never empty meanwhile"
    elif item.dequeue is None and unanswered:
        message += ", and the dequeues without an answer are too few to have taken it"
    kind: FindingKind = "lost item" if dequeue.result is None else "wrong order"
    return Finding(kind, message, dequeue.end, (item.enqueue, dequeue))
