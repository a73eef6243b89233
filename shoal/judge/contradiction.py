"""Shrinks a non-linearizable history to a small set of responses that contradict each other.

    all responses -> shortest non-linearizable prefix -> only the responses needed for the contradiction

A response is dropped by marking its operation unanswered, never by removing the operation: without a write, a
later read of its value would seem to return a value that nobody wrote.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

from shoal.judge.history import Operation, Outcome
from shoal.judge.models import Model
from shoal.judge.search import COMPARISONS_PER_STEP, Search, TooManySteps

STEPS_MAX = 500_000
"""The step budget for shrinking. When it runs out, the contradiction is still valid, but not minimal."""


@dataclass(frozen=True, slots=True)
class Contradiction:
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
        """All other operations that may have taken effect before ``last``."""
        return tuple(
            one
            for one in self.operations
            if one.begin <= self.last.end and one is not self.last and one.outcome is not Outcome.FAILED
        )


def find_contradiction(
    model: Model, operations: Sequence[Operation], steps_max: int, explained_until: float = -math.inf
) -> Contradiction:
    """Return a minimal set of contradicting responses from a non-linearizable history of one key.

    ``explained_until`` comes from the search that failed. The first impossible response is usually the next
    one, so the search for it gallops from there. If a search reaches its limit, the set may not be minimal.
    """
    by_end = sorted((one for one in operations if one.outcome is Outcome.OK), key=lambda one: one.end)
    possible, impossible, stride = sum(one.end < explained_until for one in by_end), len(by_end), 1
    by_end += (one for one in operations if one.outcome is Outcome.UNKNOWN)
    while impossible - possible > 1:
        middle, stride = min(possible + stride, (possible + impossible) // 2), 2 * stride
        try:
            is_possible = Search(model, _after(by_end, middle), steps_max).finds_an_order()
        except TooManySteps:
            is_possible = True  # not disproved
        if is_possible:
            possible = middle
        else:
            impossible = middle
    last, known = by_end[impossible - 1], _after(by_end, impossible)
    others = _with_latest(model, known, last, _needed(model, known, last))
    return Contradiction(model, last, others, tuple(operations))


def _after(by_end: Sequence[Operation], answers: int) -> list[Operation]:
    """Return the history as of the first ``answers`` responses; operations in flight become unanswered."""
    now = by_end[answers - 1].end
    return [
        one if index < answers else one.unanswered() for index, one in enumerate(by_end) if one.begin <= now
    ]


def _needed(model: Model, known: list[Operation], last: Operation) -> tuple[Operation, ...]:
    """Return the responses that are needed to make ``last`` impossible.

    Drops responses in ever smaller chunks, as in delta debugging. Reads go first, because without them many
    unanswered writes become irrelevant.
    """
    answered = [index for index, one in enumerate(known) if one.outcome is Outcome.OK and one is not last]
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
            search = Search(model, fewer, min(steps_left, max(5_000, 20 * len(answered))))
            try:
                is_needed = search.finds_an_order()
            except TooManySteps:
                is_needed = True  # not disproved
            if is_needed:
                kept += some
            else:
                known = fewer
            steps_left -= search.steps + len(known) // COMPARISONS_PER_STEP
        answered, size = kept, min(size, len(kept)) // 2
    return tuple(sorted((known[index] for index in answered), key=lambda one: one.end))


def _with_latest(
    model: Model, known: list[Operation], last: Operation, others: tuple[Operation, ...]
) -> tuple[Operation, ...]:
    """Replace the last of ``others`` with the latest write before ``last``, if the contradiction holds.

    The latest write is the most convincing evidence for a reader.
    """
    changes = (one for one in known if one.function not in model.reads and one.end < last.begin)
    latest = max(changes, key=lambda one: one.end, default=None)
    if latest is None or not others or latest in others:
        return others
    instead = *others[:-1], latest
    fewer = [one if one is last or one in instead else one.unanswered() for one in known]
    try:
        return others if Search(model, fewer, STEPS_MAX).finds_an_order() else instead
    except TooManySteps:
        return others
