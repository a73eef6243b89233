"""Recognizes a Redis counter that hands out ids. If it counts twice, an id is only skipped."""

from collections.abc import Callable, Sequence

from shoal.cluster.calls.entries import Call
from shoal.trial.evidence.executed_writes import Work, Writes
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.second_effect import SecondEffect

_COUNTS = ("INCR", "INCRBY", "HINCRBY")
Numbers = Callable[[Call], Sequence[int]]


def effect_of_counting_twice(retry: Retry, work: Work) -> SecondEffect:
    """Return what a write has done that has added twice, judging by the later use of its answer.

    An answer in the key of a later write is an id. In a value, it may as well be the copy of a balance.
    A write that Shoal cannot read may hold it in either place.
    """
    if retry.first.kind not in _COUNTS:
        return SecondEffect.ADDED
    if _uses_only_second_answer(retry, work, lambda call: call.key_numbers):
        return SecondEffect.NONE
    if _uses_only_second_answer(retry, work, lambda call: call.other_numbers or ()):
        return SecondEffect.STORED_COUNT
    if any(write.began > retry.second.began and write.other_numbers is None for write in work.writes):
        return SecondEffect.STORED_COUNT
    return SecondEffect.ADDED


def _uses_only_second_answer(retry: Retry, work: Work, numbers_of: Numbers) -> bool:
    first, second = retry
    if any(use.began < second.began for use in _uses_of(first, work.writes, numbers_of)):
        return False
    kinds = {use.kind for use in _uses_of(second, work.writes, numbers_of)}
    # A small number can be there by chance, so the runs without a fault must show the same use.
    for example in work.examples:
        counts = [call for call in example if work.usual.key_of(call) == work.usual.key_of(second)]
        if counts:
            kinds &= {use.kind for count in counts for use in _uses_of(count, example, numbers_of)}
    return bool(kinds)


def _uses_of(count: Call, writes: Writes, numbers_of: Numbers) -> list[Call]:
    """Return the later writes that hold the answer of a counter."""
    if count.reply is None:
        return []
    return [
        write
        for write in writes
        if write.began > count.began and write.request_digest != count.request_digest
        if count.reply.digest in numbers_of(write)
    ]
