"""Recognizes a worker's jobs by their marks: the messages that it exchanges only while it has a job.

A mark is a kind of call together with a size, so this works for any protocol, even TLS.
"""

import functools
import operator
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from shoal.cluster.calls.entries import Call


class Mark(NamedTuple):
    """What equal messages share."""

    callee: str
    kind: str
    is_received: bool
    size: int


class Message(NamedTuple):
    """A request that a service has sent, or a reply or pushed message that it has received."""

    at: float
    mark: Mark
    digest: int


def messages_of(service: str, calls: Iterable[Call], since: float, until: float) -> list[Message]:
    """Return the messages of a service's own calls between two times."""
    messages = (message for call in calls if call.caller == service for message in _messages_of_call(call))
    return sorted(message for message in messages if since <= message.at < until)


def _messages_of_call(call: Call) -> Iterator[Message]:
    if call.is_setup:
        return
    if not call.is_push:
        yield Message(call.began, Mark(call.callee, call.kind, False, call.request_size), call.request_digest)
    if call.outcome == "ok" and call.ended is not None:
        yield Message(call.ended, Mark(call.callee, call.kind, True, call.reply_size), call.reply_digest)


def count_marks(messages: Iterable[Message]) -> Counter[Mark]:
    """Count the messages of each mark."""
    return Counter(message.mark for message in messages)


def job_marks(busy: Sequence[Sequence[Message]], idle: Iterable[Message]) -> Counter[Mark]:
    """Return the marks that each period with jobs has and an idle worker lacks, with their least counts."""
    common = functools.reduce(operator.and_, map(count_marks, busy))
    for message in idle:
        del common[message.mark]
    return common


def is_job_taken_again(
    marks: Counter[Mark], messages: Sequence[Message], killed: float, submissions: Sequence[float]
) -> bool:
    """Return whether a worker that was killed during a job has worked on that job afterwards.

    ``messages`` are the worker's since the tests began. ``submissions`` are the times of the tests' other
    writes, which may have given the worker further jobs.
    """
    of_jobs = [message for message in messages if message.mark in marks]
    before = [message for message in of_jobs if message.at <= killed]
    after = [message for message in of_jobs if message.at > killed]
    if not after:
        return False
    is_redelivered = bool(before) and any(message[1:] == before[0][1:] for message in after)
    return is_redelivered or not submissions or not marks - count_marks(of_jobs)
