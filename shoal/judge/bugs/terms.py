"""Defines the names of the bugs in histories, and what their detectors share."""

import math
from bisect import bisect_left
from collections.abc import Callable, Collection, Hashable, Iterable
from dataclasses import replace
from itertools import accumulate
from typing import NamedTuple

from shoal.judge.by_model.terms import Operations
from shoal.judge.explanations import describe_operation_and_response
from shoal.judge.history import Operation, Outcome
from shoal.judge.verdict import BugName

# The names are part of the ids that users have stored, so they must not change.
STALE = BugName("stale value", "older")
STALE_EMPTY = BugName("stale value", "empty")
STALE_OR_LOST = BugName("stale value", "or-lost")
"""The further name of each answer that fits both a stale read and a loss."""
SOME_LOST = BugName("lost write", "some")
ROLLED_BACK = BugName("lost write", "rolled-back")
IGNORED = BugName("lost write", "ignored")
EMPTIED = BugName("lost write", "emptied")
STALE_CAS = BugName("lost write", "cas-on-older")
INVENTED = BugName("value from nowhere", "never-written")
OTHER_KEY = BugName("value from nowhere", "other-key")
REFUSED = BugName("failed write that happened", "visible")
DOUBLED = BugName("doubled value", "in-one-read")
COUNTED_TWICE = BugName("doubled write", "some")
JUMPED = BugName("doubled write", "many")
DEQUEUED_TWICE = BugName("item dequeued twice", "again")
HIDDEN_ITEM = BugName("lost item", "empty-answer")
REORDERED = BugName("wrong order", "reordered")
MEANINGS = {
    STALE: "that was out of date",
    STALE_EMPTY: "data were there before and after",
    SOME_LOST: "a write is missing",
    ROLLED_BACK: "the store has gone back to an earlier state",
    IGNORED: "the store has stopped keeping new writes",
    EMPTIED: "all earlier writes are missing",
    STALE_CAS: "the expected value had been overwritten",
    INVENTED: "nobody had written such a value",
    OTHER_KEY: "a value of another key is in that answer",
    REFUSED: "that shows a write which had failed for sure",
    DOUBLED: "a value is in that answer twice",
    COUNTED_TWICE: "an addition has counted twice",
    JUMPED: "that is far more than was added",
    DEQUEUED_TWICE: "it had been dequeued before",
    HIDDEN_ITEM: "an item was waiting",
    REORDERED: "a later write came first",
}
NEIGHBOURS_MAX = 200
"""How many operations near a wrong answer are compared with it, so that long histories take linear time."""


class Occurrence(NamedTuple):
    """One time that a bug has shown itself."""

    names: tuple[BugName, ...]
    """The most likely bug, followed by the others that give the same answers."""
    operations: tuple[Operation, ...]
    """The wrong answers, or the lost writes."""
    sentence: str
    at: float
    since: Operation | None = None
    """An operation from before the harm, if ``operations`` has none."""


class Evidence(NamedTuple):
    """A history of hashable values, with what the judge knows about it."""

    history: Operations
    is_loss_proven: bool
    """Whether the final reads prove that writes are lost. If not, a down replica may still have them."""
    may_lag: bool
    """Whether the model allows a read to lack the latest writes."""


type Detection = tuple[list[Occurrence], Operations]
"""What a detector has found, and the history without it."""
type Detector = Callable[[Evidence], Detection]


def wrong_answers(
    names: Iterable[BugName], *answers: Operation, since: Operation | None = None
) -> Occurrence:
    """Return the occurrence that consists of these answers."""
    likely, *others = dict.fromkeys(names)
    sentence = f"{describe_operation_and_response(answers[0])}, but {MEANINGS[likely]}"
    return Occurrence((likely, *others), answers, sentence, answers[0].end, since)


def longest_by_chance(lengths: Collection[int]) -> float:
    """Return how many mistakes in a row a bug can explain, which has made rows of these lengths elsewhere.

    One stale read does not explain two in a row. A store that often gives them will also give a few in a row.
    """
    return 2 * max(lengths) - 1 + math.log2(len(lengths)) if lengths else 1


def greatest_before(pairs: Iterable[tuple[float, float]]) -> Callable[[float], float]:
    """Return a function that maps a time to the greatest value of the (time, value) pairs before it."""
    ordered = sorted(pairs)
    times, greatest = (
        [at for at, _ in ordered],
        [-math.inf, *accumulate((value for _, value in ordered), max)],
    )
    return lambda at: greatest[bisect_left(times, at)]


def least_after(pairs: Iterable[tuple[float, float]]) -> Callable[[float], float]:
    """Return a function that maps a time to the least value of the (time, value) pairs after it."""
    mirrored = greatest_before((-at, -value) for at, value in pairs)
    return lambda at: -mirrored(-at)


def split_by_key(history: Operations) -> Iterable[list[Operation]]:
    """Return the operations of each key that may have had an effect, without markers, by their begin."""
    by_key: dict[Hashable, list[Operation]] = {}
    for operation in sorted(history, key=lambda operation: operation.begin):
        if operation.outcome is not Outcome.FAILED and operation.phase != "marker":
            by_key.setdefault(operation.key, []).append(operation)
    return by_key.values()


def without_answers(history: Operations, wrong: Iterable[Operation]) -> Operations:
    """Return a history in which the ``wrong`` answers say nothing about the state.

    A compare-and-set remains as a write. A final read gets the answer of another replica, if there is one.
    """
    dropped = set(map(id, wrong))
    final = {read.key: read for read in history if read.phase == "final" and id(read) not in dropped}
    kept = []
    for operation in history:
        if id(operation) not in dropped:
            kept.append(operation)
        elif operation.function == "cas" and operation.result is not False:
            kept.append(replace(operation, function="write", argument=operation.argument[1], result=None))
        elif operation.phase == "final" and operation.function == "read" and operation.key in final:
            kept.append(replace(final[operation.key], client=operation.client))
    return kept
