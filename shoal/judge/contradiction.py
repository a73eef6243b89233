"""Shrinks a non-linearizable history to a small set of responses that contradict each other.

It first finds the shortest non-linearizable prefix, and then drops the responses that the contradiction does
not need. A response is dropped by marking its operation unanswered, never by removing the operation: without
a write, a later read of its value would seem to return a value that nobody wrote.

Dropping a response can only allow more orders, so a drop is kept only if a search proves that the history is
still not linearizable. If the search reaches its limit, the response stays. So the limits can make the result
larger, but never wrong.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from shoal.judge.history import Operation, Outcome
from shoal.judge.models import Model
from shoal.judge.search import COMPARISONS_PER_STEP, LinearizationSearch, SearchLimitExceeded

STEPS_MAX = 500_000
"""The step budget for shrinking. When it runs out, the contradiction is still valid, but not minimal."""


@dataclass(frozen=True, slots=True)
class LinearizabilityViolation:
    """A set of responses that no linearization explains."""

    model: Model
    last: Operation
    """The first operation whose response is impossible, given the earlier responses."""
    others: tuple[Operation, ...]
    """The operations that it contradicts, sorted by end time."""
    operations: tuple[Operation, ...]
    """All operations on the same key, including later and failed ones."""

    @property
    def before(self) -> tuple[Operation, ...]:
        """The operations that may have taken effect before the operation with the impossible response."""
        return tuple(
            operation
            for operation in self.operations
            if operation.begin <= self.last.end
            and operation is not self.last
            and operation.outcome is not Outcome.FAILED
        )


def find_linearizability_violation(
    model: Model, operations: Sequence[Operation], steps_max: int, explained_until: float = -math.inf
) -> LinearizabilityViolation:
    """Return a minimal set of contradicting responses from a non-linearizable history of one key.

    ``explained_until`` is the time up to which the history is known to be linearizable. The first impossible
    response usually follows soon after, so an exponential search starts there. If a linearizability search
    exceeds its step limit, the set may not be minimal.
    """
    by_end = sorted(
        (operation for operation in operations if operation.outcome is Outcome.OK),
        key=lambda operation: operation.end,
    )
    possible, impossible, stride = (
        sum(operation.end < explained_until for operation in by_end),
        len(by_end),
        1,
    )
    by_end += (operation for operation in operations if operation.outcome is Outcome.UNKNOWN)
    while impossible - possible > 1:
        middle, stride = min(possible + stride, (possible + impossible) // 2), 2 * stride
        try:
            is_possible = LinearizationSearch(
                model, _history_prefix(by_end, middle), steps_max
            ).has_linearization()
        except SearchLimitExceeded:
            is_possible = True  # not disproved
        if is_possible:
            possible = middle
        else:
            impossible = middle
    last, known = by_end[impossible - 1], _history_prefix(by_end, impossible)
    others = _cite_latest_write_as_evidence(
        model, known, last, _minimize_contradicting_operations(model, known, last)
    )
    return LinearizabilityViolation(model, last, others, tuple(operations))


def _history_prefix(by_end: Sequence[Operation], answers: int) -> list[Operation]:
    """Return the history as it stood when only the first ``answers`` responses had arrived.

    Operations that were still in flight at that time are marked as unanswered.
    """
    now = by_end[answers - 1].end
    return [
        operation if index < answers else operation.unanswered()
        for index, operation in enumerate(by_end)
        if operation.begin <= now
    ]


def _minimize_contradicting_operations(
    model: Model, known: list[Operation], last: Operation
) -> tuple[Operation, ...]:
    """Return a small set of operations from ``known`` whose responses contradict the response of ``last``.

    Responses are dropped in ever smaller chunks, as in delta debugging. Reads are dropped first, because
    without them many unanswered writes become irrelevant.
    """
    answered = [
        index
        for index, operation in enumerate(known)
        if operation.outcome is Outcome.OK and operation is not last
    ]
    answered.sort(
        key=lambda index: known[index].function not in model.reads and known[index].result is not False
    )
    dropped = {index: known[index].unanswered() for index in answered}
    steps_left, size = STEPS_MAX, len(answered)
    while size and steps_left > 0:
        kept: list[int] = []
        for start in range(0, len(answered), size):
            if steps_left <= 0:
                kept += answered[start:]
                break
            some = answered[start : start + size]
            fewer = list(known)
            for index in some:
                fewer[index] = dropped[index]
            search = LinearizationSearch(model, fewer, min(steps_left, max(5_000, 20 * len(answered))))
            try:
                is_needed = search.has_linearization()
            except SearchLimitExceeded:
                is_needed = True  # not disproved
            if is_needed:
                kept += some
            else:
                known = fewer
            steps_left -= search.steps + len(known) // COMPARISONS_PER_STEP
        answered, size = kept, min(size, len(kept)) // 2
    return tuple(sorted((known[index] for index in answered), key=lambda operation: operation.end))


def _cite_latest_write_as_evidence(
    model: Model, known: list[Operation], last: Operation, others: tuple[Operation, ...]
) -> tuple[Operation, ...]:
    """Make a linearizability violation easier to understand by citing the most recent write.

    ``last`` is the operation with the impossible response, and ``others`` is the evidence against it. Return
    ``others`` with its final entry replaced by the most recent write that ended before ``last`` began. If the
    new evidence does not prove the violation, return ``others`` unchanged.
    """
    changes = (
        operation
        for operation in known
        if operation.function not in model.reads and operation.end < last.begin
    )
    latest = max(changes, key=lambda operation: operation.end, default=None)
    if latest is None or not others or latest in others:
        return others
    instead = *others[:-1], latest
    fewer = [
        operation if operation is last or operation in instead else operation.unanswered()
        for operation in known
    ]
    try:
        return others if LinearizationSearch(model, fewer, STEPS_MAX).has_linearization() else instead
    except SearchLimitExceeded:
        return others
