"""Reads from two executions of a write whether the second has had an effect of its own."""

from collections.abc import Callable
from enum import Enum, auto
from operator import attrgetter

from shoal.cluster.calls.entries import ANSWERED, Call, is_work
from shoal.trial.evidence.executed_writes import has_same_target
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.usual import UsualCalls

BARE_NUMBER_BYTES = 6
"""An HTTP reply of at most this size holds nothing but its number, which is then a count or an id."""


class SecondEffect(Enum):
    """What the calls show of a second execution. Only NONE and ADDED are certain."""

    NONE = auto()
    ADDED = auto()
    STORED_COUNT = auto()
    """It has counted again, and a later write has or may have stored its answer, which may be an id."""
    OTHER_CONTENT = auto()
    """It had another key, id or time than the first."""
    OTHER_REPLY = auto()
    """Its reply had other numbers or ids than the first."""
    OTHER_DATA = auto()
    """A later read has got another reply than it always gets."""
    UNSEEN = auto()


def second_effect(retry: Retry, run: UserTestsResult, usual: UsualCalls) -> SecondEffect:
    """Compare two executions of a write whose callee has made no write of its own that Shoal could see."""
    first, second = retry
    assert first.reply is not None
    assert second.reply is not None
    is_verbatim = first.request_digest == second.request_digest
    has_same_key = first.retry_key != 0 and first.retry_key == second.retry_key
    if first.repeat == "adds":
        if has_same_key or first.reply.is_empty or second.reply.is_empty:
            return SecondEffect.NONE
        return SecondEffect.ADDED if is_verbatim else SecondEffect.OTHER_CONTENT
    if first.repeat not in ("same", "keyed"):
        return _effect_of_unknown_write(retry, run, usual, has_same_key=has_same_key)
    has_changed_nothing = _is_recognized(retry, usual) if first.traits.is_web else second.reply.is_empty
    if is_verbatim or has_changed_nothing or first.lifetime_s:
        return SecondEffect.NONE
    has_new_key = first.repeat == "keyed" and not has_same_key
    return SecondEffect.OTHER_CONTENT if has_new_key or _rests_on_first(retry, run) else SecondEffect.NONE


def _effect_of_unknown_write(
    retry: Retry, run: UserTestsResult, usual: UsualCalls, *, has_same_key: bool
) -> SecondEffect:
    first, second = retry
    assert first.reply is not None
    assert second.reply is not None
    if _is_recognized(retry, usual):
        return SecondEffect.NONE
    is_empty = first.reply.is_empty and second.reply.is_empty
    has_other_values = bool(first.kind) and not is_empty and first.reply.values != second.reply.values
    reads = _reads_of_result(second, run)
    if has_same_key and not has_other_values:
        # The size of a reply can change by chance, which must not outweigh a key.
        has_changed = any(_is_usual_in(attrgetter("reply_digest"), read, usual) is False for read in reads)
        return SecondEffect.OTHER_DATA if has_changed else SecondEffect.NONE
    are_usual = [_is_usual_reply(read, usual) for read in reads]
    if False in are_usual:
        return SecondEffect.OTHER_DATA
    if True in are_usual and not run.problem:
        return SecondEffect.NONE
    if has_other_values:
        return SecondEffect.OTHER_REPLY
    if first.kind and _names_its_result(retry, usual):
        return SecondEffect.NONE
    return SecondEffect.UNSEEN if first.retry_key == second.retry_key else SecondEffect.OTHER_CONTENT


def shows_one_effect(retry: Retry, usual: UsualCalls) -> bool:
    """Return whether two successful answers show that their server has recognized a retry."""
    first, second = retry.first.reply, retry.second.reply
    if first is None or second is None or first.reply_class != "ok":
        return False
    return _is_recognized(retry, usual) or (first.values == second.values and _names_its_result(retry, usual))


def _is_recognized(retry: Retry, usual: UsualCalls) -> bool:
    """Return whether the second answer is of another sort than the first, as 200 after 201, or 0 after 1."""
    first, second = retry.first.reply, retry.second.reply
    assert first is not None
    assert second is not None
    if first.status != second.status or (second.is_empty and not first.is_empty):
        return True
    is_fixed_text = {call.reply_digest for call in _usual_calls_like(retry.first, usual)} == {first.digest}
    return first.is_empty and second.is_empty and is_fixed_text and second.digest != first.digest


def _names_its_result(retry: Retry, usual: UsualCalls) -> bool:
    """Return whether a reply has an id or a count, which a second effect would have changed."""
    write, again = retry
    reply = write.reply
    if reply is None or reply.is_empty or not reply.values:
        return False
    is_verbatim = (write.request_digest, write.retry_key) == (again.request_digest, again.retry_key)
    if is_verbatim and write.traits.has_paths and reply.size <= BARE_NUMBER_BYTES:
        return True
    return all(call.reply and call.reply.values != reply.values for call in _usual_calls_like(write, usual))


def _rests_on_first(retry: Retry, run: UserTestsResult) -> bool:
    """Return whether the caller has read the result of its first write, before it wrote another value."""
    first, second = retry
    reads = [
        call
        for call in run.calls
        if call.caller == first.caller and is_work(call) and not call.repeat and not call.is_write
        if call.outcome == "ok" and call.began < second.began and has_same_target(first, call)
    ]
    before = {call.request_digest: call.reply_digest for call in reads if call.began < first.began}
    again = (call for call in reads if call.began > first.began and call.request_digest in before)
    has_changed = any(call.reply_digest != before[call.request_digest] for call in again)
    return has_changed and has_same_target(first, second)


def _reads_of_result(write: Call, run: UserTestsResult) -> list[Call]:
    """Return the last call to a write's server for each read of the tests, up to their next write."""
    reads: dict[int, Call] = {}
    for request in (request for request in run.requests if request.began > write.began):
        if request.may_write:
            break
        own = [
            call
            for call in run.calls
            if call.callee == write.callee and is_work(call) and call.outcome in ANSWERED
            if run.tree.root_of(call) is request
        ]
        if own:  # of several polls, only the last one shows the result
            reads[request.request_digest] = own[-1]
    return list(reads.values())


def _is_usual_reply(read: Call, usual: UsualCalls) -> bool | None:
    """Return None if a read tells nothing, because its replies vary or have no numbers."""
    for aspect in (attrgetter("reply_digest"), attrgetter("reply_size")):
        if (is_usual := _is_usual_in(aspect, read, usual)) is not None:
            return is_usual
    sizes = _usual_values(attrgetter("reply_size"), read, usual)
    return True if sizes and all(read.reply_size in other for other in sizes) else None


def _is_usual_in(aspect: Callable[[Call], object], read: Call, usual: UsualCalls) -> bool | None:
    """Return None if this aspect of a read's reply differs between the usual runs."""
    values = _usual_values(aspect, read, usual)
    if values and values[0] and all(other == values[0] for other in values):
        return aspect(read) in values[0]
    return None


def _usual_values(aspect: Callable[[Call], object], read: Call, usual: UsualCalls) -> list[set[object]]:
    if read.reply is None or (read.traits.is_web and read.reply.is_empty):
        return []
    key = usual.key_of(read)
    return [{aspect(call) for call in run.calls if usual.key_of(call) == key} for run in usual.runs]


def _usual_calls_like(call: Call, usual: UsualCalls) -> list[Call]:
    key = usual.key_of(call)
    return [other for run in usual.runs for other in run.calls if usual.key_of(other) == key]
