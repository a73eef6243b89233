"""Recognizes the calls that no test causes directly: fetching a job, opening a session, a periodic task."""

import math
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from shoal.cluster.calls.entries import Call, Link, is_troubled, is_work, link_of
from shoal.trial.evidence.jobs import Mark, Message
from shoal.trial.evidence.sites import LONG_POLL_S, CallSite
from shoal.trial.evidence.tree import CallTree
from shoal.trial.evidence.usual import UsualCalls

type Periods = dict[tuple[Link, str], float]
"""The seconds between two periodic calls, by their link and kind."""


@dataclass(frozen=True)
class PeriodicCallEnded:
    """A call that a service has repeated every ``period_s`` has not come for ``waited_s`` after an outage."""

    link: Link
    kind: str
    period_s: float
    waited_s: float


def find_fetches(
    worker: str, marks: Counter[Mark], idle: Sequence[Message], calls: Sequence[Call], usual: UsualCalls
) -> Iterator[CallSite]:
    """Yield the calls that take a job from a queue. They can begin long before the job is submitted.

    A worker also makes them without a job, and then waits, or gets a reply of another size.
    """
    polled = {(message.mark.callee, message.mark.kind) for message in idle}
    fetches = {
        usual.key_of(call): call
        for call in calls
        if call.caller == worker and call.kind and is_work(call) and (call.is_write or call.traits.is_web)
        if Mark(call.callee, call.kind, True, call.reply_size) in marks
        if call.is_blocking or (call.callee, call.kind) in polled
    }
    for (link, kind), call in fetches.items():
        yield CallSite(
            link=link,
            protocol=call.connection.protocol,
            kind=kind,
            is_write=call.is_write,
            is_blocking=call.is_blocking,
        )


def links_with_sessions(calls: Sequence[Call], usual: UsualCalls) -> set[Link]:
    """Return the links whose open connections may have a state, as after a login or a choice of database."""
    return {
        link_of(call)
        for call in calls
        if call.connection.closed is None and not call.traits.is_web
        if call.is_setup or not call.kind or usual.key_of(call) not in usual.seen
    }


def find_periods(calls: Sequence[Call], exits: Mapping[str, Collection[float]], usual: UsualCalls) -> Periods:
    """Return the calls that a program repeats unchanged and by itself. ``exits`` are times by container."""
    tree = CallTree(calls)
    awaited = {(site.link, site.kind) for site in usual.sites if site.is_awaited}
    latest: dict[tuple[str, int, Link, str, int], Call] = {}
    troubled: dict[str, float] = {}
    periods: Periods = {}
    for call in calls:
        key, container = usual.key_of(call), call.connection.caller_container
        if is_troubled(call):
            troubled[container] = call.began
        if not (call.kind and is_work(call)) or call.outcome != "ok" or key in awaited or call.fault:
            continue
        start = sum(at <= call.began for at in exits.get(container, ()))
        identity = container, start, *key, call.request_digest
        previous, latest[identity] = latest.get(identity), call
        if previous and previous.began < troubled.get(container, -math.inf):
            continue  # it may only be what the program does after each error
        if previous and not tree.parent_of(call) and (period_s := call.began - previous.began) >= LONG_POLL_S:
            periods[key] = min(period_s, periods.get(key, period_s))
    return periods
