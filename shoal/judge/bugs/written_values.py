"""Finds the values in answers that were never written, whose write had failed, or that came twice."""

from collections.abc import Callable, Hashable, Iterator
from dataclasses import replace
from functools import partial
from typing import Any

from shoal.judge.bugs import terms
from shoal.judge.bugs.terms import Detection, Evidence, Occurrence, wrong_answers
from shoal.judge.by_model.missing import written_key_value_pairs
from shoal.judge.by_model.terms import Operations
from shoal.judge.history import Operation, Outcome
from shoal.judge.jepsen import TRANSACTION
from shoal.judge.transactions import answer_matches_request
from shoal.judge.verdict import BugName

Values = tuple[Any, ...]


def lists_read(operation: Operation) -> Iterator[tuple[Hashable, Values]]:
    """Yield the keys and the lists that a read or a transaction has returned."""
    if operation.outcome is not Outcome.OK:
        return
    if operation.function == "read" and isinstance(operation.result or (), tuple):
        yield operation.key, operation.result or ()
    elif operation.function == TRANSACTION and answer_matches_request(operation):
        yield from ((key, values or ()) for function, key, values in operation.result if function == "r")


def with_lists_changed(operation: Operation, change: Callable[[Hashable, Values], Values]) -> Operation:
    """Return an operation in which ``change`` has replaced each list that it has read."""
    if not any(values for _, values in lists_read(operation)):
        return operation
    if operation.function == "read":
        return replace(operation, result=change(operation.key, operation.result))
    steps = (
        (function, key, change(key, value or ()) if function == "r" else value)
        for function, key, value in operation.result
    )
    return replace(operation, result=tuple(steps))


class WrittenValues:
    """Knows which values were written to which key, and notes the failed writes that an answer has shown."""

    def __init__(self, history: Operations) -> None:
        self._writes: dict[tuple[Hashable, Any], list[Operation]] = {}
        for write in history:
            if write.result is False:
                continue
            for pair in written_key_value_pairs(write):
                self._writes.setdefault(pair, []).append(write)
        self._keys = {value: key for key, value in self._writes}
        self._refused: set[int] = set()

    def times_written(self, key: Hashable, value: Any) -> int:
        """Count the writes of a value."""
        return len(self._writes.get((key, value), ()))

    def bug_in(self, answer: Operation, key: Hashable, value: Any) -> BugName | None:
        """Return the bug that has put a value into an answer; None if it may have been written."""
        writes = [write for write in self._writes.get((key, value), ()) if write.begin <= answer.end]
        if not writes:
            return terms.INVENTED if self._keys.get(value, key) == key else terms.OTHER_KEY
        if any(write.outcome is not Outcome.FAILED for write in writes):
            return None
        self._refused.add(id(writes[-1]))
        return terms.REFUSED

    def allowing_refused_writes(self, history: Operations) -> Operations:
        """Return a history in which the failed writes that answers have shown may have happened."""
        return [write.unanswered() if id(write) in self._refused else write for write in history]


def find_wrong_register_values(evidence: Evidence) -> Detection:
    """Find the reads of a register that return a value which it never had."""
    history, found, invented = evidence.history, [], []
    written = WrittenValues(history)
    for read in history:
        has_value = read.function == "read" and read.outcome is Outcome.OK and read.result is not None
        if has_value and (name := written.bug_in(read, read.key, read.result)):
            found.append(wrong_answers([name], read))
            if name != terms.REFUSED:
                invented.append(read)
    return found, terms.without_answers(written.allowing_refused_writes(history), invented)


def find_wrong_list_values(evidence: Evidence) -> Detection:
    """Find the values that do not belong into a set or list, or that it has twice."""
    written, found = WrittenValues(evidence.history), list[Occurrence]()
    right: dict[Hashable, set[Any]] = {}
    """The values that an earlier answer has rightly had. Long histories repeat each of them very often."""

    def corrected(read: Operation, key: Hashable, values: Values) -> Values:
        known, distinct = right.setdefault(key, set()), set(values)
        bugs = {value: written.bug_in(read, key, value) for value in distinct - known}
        known.update(value for value, name in bugs.items() if name is None)
        names = {name for name in bugs.values() if name}
        if names or len(distinct) < len(values):
            kept = [value for value in values if bugs.get(value) in (None, terms.REFUSED)]
            values = tuple(dict.fromkeys(kept))
            if len(kept) > len(values) and all(written.times_written(key, value) == 1 for value in values):
                names.add(terms.DOUBLED)
        found.extend(wrong_answers([name], read) for name in sorted(names, key=str))
        return values

    changed = {
        id(read): with_lists_changed(read, partial(corrected, read))
        for read in sorted(evidence.history, key=lambda read: read.end)
    }
    history = written.allowing_refused_writes(evidence.history)
    return found, [changed.get(id(operation), operation) for operation in history]
