"""Finds the items of a queue that are invented, doubled, lost, hidden or reordered."""

import math
from collections import Counter
from collections.abc import Hashable
from dataclasses import replace
from typing import Any, NamedTuple

from shoal.judge.bugs import terms
from shoal.judge.bugs.lists import KeptAndLost, name_losses, with_later_ends
from shoal.judge.bugs.terms import Detection, Evidence, wrong_answers
from shoal.judge.bugs.written_values import WrittenValues
from shoal.judge.by_model.terms import Operations
from shoal.judge.history import Operation, Outcome, answered


class _Delivery(NamedTuple):
    """The enqueue of an item, and the first dequeue that has returned it."""

    enqueue: Operation
    dequeue: Operation


class _Queue:
    """The items of one queue. Only the judge can follow a value that was enqueued more than once."""

    def __init__(self, operations: Operations) -> None:
        self.dequeues = answered(operations, "dequeue")
        self.empty_dequeues = [dequeue for dequeue in self.dequeues if dequeue.result is None]
        self.delivered: list[_Delivery] = []
        self.missing: list[Operation] = []
        """The enqueues that have ended, and whose items no dequeue has returned."""

        first_dequeue_of = {dequeue.result: dequeue for dequeue in reversed(self.dequeues)}
        for enqueue in _enqueues_of_unique_items(operations):
            if enqueue.argument in first_dequeue_of:
                self.delivered.append(_Delivery(enqueue, first_dequeue_of[enqueue.argument]))
            elif enqueue.end < math.inf:
                self.missing.append(enqueue)

        self.occupied_until = terms.greatest_before(
            (enqueue.end, dequeue.begin) for enqueue, dequeue in self.delivered
        )
        """Maps a time to the one until which an item that was enqueued before it has stayed."""
        self._passed_by = terms.least_after(
            [(enqueue.begin, dequeue.end) for enqueue, dequeue in self.delivered]
            + [(empty.begin, empty.end) for empty in self.empty_dequeues]
        )
        """Maps a time to the one by which an item that was enqueued before it must have left."""

    def take_missing_item(self, dequeue: Operation) -> Operation | None:
        """Remove and return a missing item that can have been the oldest at the time of a dequeue."""
        for place, enqueue in enumerate(self.missing):
            oldest_from = max(enqueue.begin, self.occupied_until(enqueue.begin))
            if oldest_from <= dequeue.end and dequeue.begin <= self._passed_by(enqueue.end):
                return self.missing.pop(place)
        return None


def _enqueues_of_unique_items(operations: Operations) -> list[Operation]:
    enqueues = [call for call in operations if call.function == "enqueue"]
    times = Counter(enqueue.argument for enqueue in enqueues)
    return [enqueue for enqueue in enqueues if times[enqueue.argument] == 1]


def find_wrong_items(evidence: Evidence) -> Detection:
    """Find the dequeues of items that were never enqueued, or that an ordered queue has given out before."""
    written = WrittenValues(evidence.history)
    found = []
    corrected: dict[int, Operation] = {}
    removed: set[int] = set()
    for operations in terms.split_by_key(evidence.history):
        queue, times_dequeued = _Queue(operations), Counter[Any]()
        for dequeue in sorted(queue.dequeues, key=lambda dequeue: dequeue.end):
            if (item := dequeue.result) is None:
                continue
            times_dequeued[item] += 1
            name = written.bug_in(dequeue, dequeue.key, item)
            if name in (terms.INVENTED, terms.OTHER_KEY):
                # The answer may be a corrupted item, which is then not lost as well.
                if real := queue.take_missing_item(dequeue):
                    corrected[id(dequeue)] = replace(dequeue, result=real.argument)
                else:
                    removed.add(id(dequeue))
            elif not evidence.may_lag and times_dequeued[item] > written.times_written(dequeue.key, item):
                name = terms.DEQUEUED_TWICE
                removed.add(id(dequeue))
            if name:
                found.append(wrong_answers([name], dequeue))
    history = written.allowing_refused_writes(evidence.history)
    return found, [corrected.get(id(call), call) for call in history if id(call) not in removed]


def find_lost_items(evidence: Evidence) -> Detection:
    """Find the confirmed items that nobody got, although the queue was found empty later."""
    keys = []
    taken_at: dict[tuple[Hashable, Any], float] = {}
    for operations in terms.split_by_key(evidence.history):
        queue = _Queue(operations)
        for enqueue, dequeue in queue.delivered:
            taken_at[enqueue.key, enqueue.argument] = dequeue.begin
        for call in operations:
            if call.function == "dequeue" and call.outcome is Outcome.UNKNOWN:
                queue.take_missing_item(call)  # it may have got an item, and lost only its answer
        emptied_at = -math.inf
        if _can_trust_empty_dequeues(operations, evidence):
            emptied_at = max((empty.begin for empty in queue.empty_dequeues), default=-math.inf)
        kept = [delivery.enqueue for delivery in queue.delivered]
        keys.append(KeptAndLost(kept, [enqueue for enqueue in queue.missing if enqueue.end < emptied_at]))
    lost = {id(enqueue) for key in keys for enqueue in key.lost}
    found = name_losses(keys, evidence.history, lambda enqueue: taken_at[enqueue.key, enqueue.argument])
    return found, [call for call in evidence.history if id(call) not in lost]


def _can_trust_empty_dequeues(operations: Operations, evidence: Evidence) -> bool:
    """Return whether a dequeue without an item shows that the queue was empty, and did not only lag."""
    if any(call.phase == "final" for call in operations):
        return evidence.is_loss_proven
    return not evidence.may_lag


def find_reordered_items(evidence: Evidence) -> Detection:
    """Find the items that came out after one which was enqueued later."""
    ends: dict[int, float] = {}
    for operations in terms.split_by_key(evidence.history):
        delivered = _Queue(operations).delivered
        passed_at = terms.greatest_before((dequeue.end, enqueue.begin) for enqueue, dequeue in delivered)
        for enqueue, dequeue in delivered:
            overtaker_began = passed_at(dequeue.begin)
            if enqueue.end < overtaker_began:
                ends[id(enqueue)] = overtaker_began
    return with_later_ends(evidence.history, ends)


def find_hidden_items(evidence: Evidence) -> Detection:
    """Find the dequeues that got nothing, although an item was waiting."""
    wrong = []
    for operations in terms.split_by_key(evidence.history):
        queue = _Queue(operations)
        wrong += [empty for empty in queue.empty_dequeues if queue.occupied_until(empty.begin) > empty.end]
    found = [wrong_answers([terms.HIDDEN_ITEM], dequeue) for dequeue in wrong]
    return found, terms.without_answers(evidence.history, wrong)
