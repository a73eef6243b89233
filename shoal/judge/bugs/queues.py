"""Finds the items of a queue that are invented, doubled, lost, hidden or reordered."""

import math
from collections import Counter
from collections.abc import Hashable
from dataclasses import replace
from typing import Any

from shoal.judge.bugs import terms
from shoal.judge.bugs.lists import KeptAndLost, name_losses, with_later_ends
from shoal.judge.bugs.terms import Detection, Evidence, wrong_answers
from shoal.judge.bugs.values import WrittenValues
from shoal.judge.by_model.terms import Operations
from shoal.judge.history import Operation, Outcome, answered


class _Queue:
    """The items of one queue. Only the judge can follow a value that was enqueued more than once."""

    def __init__(self, operations: Operations) -> None:
        times = Counter(call.argument for call in operations if call.function == "enqueue")
        self.dequeues = answered(operations, "dequeue")
        takers = {dequeue.result: dequeue for dequeue in reversed(self.dequeues)}
        enqueues = [call for call in operations if call.function == "enqueue" and times[call.argument] == 1]
        self.taken = [(call, takers[call.argument]) for call in enqueues if call.argument in takers]
        self.missing = [call for call in enqueues if call.argument not in takers and call.end < math.inf]
        self.empty = [dequeue for dequeue in self.dequeues if dequeue.result is None]
        self.occupied_until = terms.greatest_before((item.end, taker.begin) for item, taker in self.taken)
        """Maps a time to the one until which an item that was enqueued before it has stayed."""
        self._passed_by = terms.least_after(
            [(item.begin, taker.end) for item, taker in self.taken]
            + [(empty.begin, empty.end) for empty in self.empty]
        )

    def take_missing_item(self, dequeue: Operation) -> Operation | None:
        """Remove and return a missing item that can have been the oldest at the time of a dequeue."""
        for place, item in enumerate(self.missing):
            is_due = max(item.begin, self.occupied_until(item.begin)) <= dequeue.end
            if is_due and dequeue.begin <= self._passed_by(item.end):
                return self.missing.pop(place)
        return None


def find_wrong_items(evidence: Evidence) -> Detection:
    """Find the dequeues of items that were never enqueued, or that an ordered queue has given out before."""
    written, found = WrittenValues(evidence.history), []
    replaced: dict[int, list[Operation]] = {}
    for operations in terms.split_by_key(evidence.history):
        queue, times = _Queue(operations), Counter[Any]()
        for dequeue in sorted(queue.dequeues, key=lambda dequeue: dequeue.end):
            if (item := dequeue.result) is None:
                continue
            times[item] += 1
            name = written.bug_in(dequeue, dequeue.key, item)
            if name in (terms.INVENTED, terms.OTHER_KEY):
                # The answer may be a corrupted item, which is then not lost as well.
                real = queue.take_missing_item(dequeue)
                replaced[id(dequeue)] = [replace(dequeue, result=real.argument)] if real else []
            elif not evidence.may_lag and times[item] > written.times_written(dequeue.key, item):
                name, replaced[id(dequeue)] = terms.DEQUEUED_TWICE, []
            found += [wrong_answers([name], dequeue)] if name else []
    history = written.allowing_refused_writes(evidence.history)
    return found, [new for old in history for new in replaced.get(id(old), [old])]


def find_lost_items(evidence: Evidence) -> Detection:
    """Find the confirmed items that nobody got, although the queue was found empty later."""
    keys = []
    taken_at: dict[tuple[Hashable, Any], float] = {}
    for operations in terms.split_by_key(evidence.history):
        queue = _Queue(operations)
        taken_at |= {(item.key, item.argument): taker.begin for item, taker in queue.taken}
        has_final_reads = any(call.phase == "final" for call in operations)
        is_provable = evidence.is_loss_proven if has_final_reads else not evidence.may_lag
        emptied_at = max((empty.begin for empty in queue.empty if is_provable), default=-math.inf)
        for dequeue in operations:
            if dequeue.function == "dequeue" and dequeue.outcome is Outcome.UNKNOWN:
                queue.take_missing_item(dequeue)
        missing = [item for item in queue.missing if item.end < emptied_at]
        keys.append(KeptAndLost([item for item, _ in queue.taken], missing))
    lost = {id(item) for key in keys for item in key.lost}
    found = name_losses(keys, evidence.history, lambda item: taken_at[item.key, item.argument])
    return found, [call for call in evidence.history if id(call) not in lost]


def find_reordered_items(evidence: Evidence) -> Detection:
    """Find the items that came out after one which was enqueued later."""
    ends: dict[int, float] = {}
    for operations in terms.split_by_key(evidence.history):
        taken = _Queue(operations).taken
        passed_at = terms.greatest_before((taker.end, item.begin) for item, taker in taken)
        ends |= {id(item): end for item, taker in taken if item.end < (end := passed_at(taker.begin))}
    return with_later_ends(evidence.history, ends)


def find_hidden_items(evidence: Evidence) -> Detection:
    """Find the dequeues that got nothing, although an item was waiting."""
    wrong = []
    for operations in terms.split_by_key(evidence.history):
        queue = _Queue(operations)
        wrong += [empty for empty in queue.empty if queue.occupied_until(empty.begin) > empty.end]
    found = [wrong_answers([terms.HIDDEN_ITEM], dequeue) for dequeue in wrong]
    return found, terms.without_answers(evidence.history, wrong)
