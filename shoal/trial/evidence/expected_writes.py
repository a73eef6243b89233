"""Learns which writes each write request of the tests causes, and finds those that are late or missing."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from shoal.node.calls.kinds import matches_kind
from shoal.trial.evidence.answers import last_attempts
from shoal.trial.evidence.calls import Call, Link, has_size_like, is_same_statement, is_work, link_of
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.usual import UsualCalls

BATCH_FACTOR = 1.3
"""A write that is this many times larger than usual may store the results of several jobs."""


class Trigger(NamedTuple):
    """A write request of the tests: the request of its link and kind that has this number in a run."""

    link: Link
    kind: str
    number: int


@dataclass(frozen=True)
class ExpectedWrite:
    """The writes of one kind that follow a trigger in each run without a fault."""

    trigger: Trigger
    site: CallSite
    example: Call
    least: int
    most: int
    in_time: int
    """How many of them are done before the tests' last request, so that the tests can depend on them."""
    is_racing: bool
    """Whether they are of a job that can be done only while that last request is open."""
    is_unique: bool
    """Whether no two of them have the same bytes, as with a new name in each run."""
    delay_s: float
    """The longest time from the trigger until the first of them is done."""


class Faults(NamedTuple):
    """The ids of the faults that keep a call from arriving, and of those that only hide its reply."""

    before_arrival: Collection[str] = ()
    after_arrival: Collection[str] = ()


class WriteCounter:
    """Compares the writes after each trigger with those without a fault.

    A write belongs to the latest trigger before it. Nothing in a call names its job, so writes are counted.
    """

    def __init__(
        self,
        usual: UsualCalls,
        sites: Sequence[CallSite],
        calls: Sequence[Call],
        is_routine: Callable[[Call], bool],
    ) -> None:
        """``calls`` are those of the usual runs and of the time after them. Only ``sites`` are counted."""
        self._usual, self._sites, self._is_routine = usual, sites, is_routine
        self.expected = list(self._learn(calls))

    def awaited(self, run: UserTestsResult) -> list[ExpectedWrite]:
        """Return the writes for which the tests have waited at least as long as those usually take."""
        accepted = self._accepted_triggers(run)
        return [
            write
            for write in self.expected
            if write.in_time and (request := accepted.get(write.trigger))
            if run.requests[-1].began >= request.began + write.delay_s
            or (write.is_racing and run.requests[-1] is not request)
        ]

    def overdue(self, run: UserTestsResult, earlier: Sequence[Call], faults: Faults) -> list[ExpectedWrite]:
        """Return the awaited writes that were not done before the last request of a run."""
        writes = self._writes_of_run(run, earlier)
        return [
            write
            for write in self.awaited(run)
            if _count_in_time(writes[write.trigger, write.site], run, faults) < write.in_time
        ]

    def has_arrived(
        self, write: ExpectedWrite, runs: Sequence[UserTestsResult], calls: Sequence[Call], faults: Faults
    ) -> bool:
        """Return whether as many writes of this kind have come as the triggers of all ``runs`` cause.

        Of ``calls``, those before the first run only show which writes belong to earlier jobs.
        """
        alike = [expected for expected in self.expected if expected.site == write.site]
        accepted = [trigger for run in runs for trigger in self._accepted_triggers(run)]
        owed = sum(accepted.count(expected.trigger) * expected.least for expected in alike)
        if not owed:
            return True
        to_callee = (call for call in calls if call.callee == write.example.callee)
        made = [
            call for call in to_callee if self.site_of(call) == write.site or self._stands_in(call, write)
        ]
        arrived = [call for call in made if call.began >= runs[0].began and _may_have_arrived(call, faults)]
        if all(expected.is_unique for expected in alike):  # a job that is done again pays for no other job
            old = {call.request_digest for call in made if call.began < runs[0].began}
            arrived = list(
                {call.request_digest: call for call in arrived if call.request_digest not in old}.values()
            )
        largest = max(site.size for site in self._sites if site.kind == write.site.kind)
        return len(arrived) >= owed or any(call.request_size > BATCH_FACTOR * largest for call in arrived)

    def repetitions(self, run: UserTestsResult, earlier: Sequence[Call], faults: Faults) -> Iterator[Retry]:
        """Yield two calls of each write that has arrived more often than without a fault."""
        writes = self._writes_of_run(run, earlier)
        for expected in self.expected:
            calls = writes[expected.trigger, expected.site]
            arrived = [call for call in calls if _may_have_arrived(call, faults)]
            if len(arrived) <= expected.most:
                continue
            first_with_digest: dict[int, Call] = {}
            for call in arrived:
                if (first := first_with_digest.setdefault(call.request_digest, call)) is not call:
                    yield Retry(first, call)
                    break
            else:
                if expected.site.kind:  # further unread calls may only log in again
                    yield Retry(arrived[0], arrived[-1])

    def site_of(self, call: Call) -> CallSite | None:
        """Return the first counted site that makes writes like a call. Unread calls differ only in size."""
        if not (call.may_write and is_work(call)) or call.is_blocking or self._is_routine(call):
            return None
        for site in self._sites:
            if site.has_kind_of(call) if site.kind else _is_like_unread(call, site):
                return site
        return None

    def _stands_in(self, call: Call, write: ExpectedWrite) -> bool:
        """Return whether an unusual call makes a write in another way, as the relay of an outbox does."""
        is_alike = matches_kind(write.site.kind, call.kind) or is_same_statement(call, write.example)
        is_unusual = self._usual.key_of(call) not in self._usual.seen
        return call.is_write and call.callee == write.example.callee and is_alike and is_unusual

    def _accepted_triggers(self, run: UserTestsResult) -> dict[Trigger, Call]:
        return {trigger: call for trigger, call in self._triggers(run).items() if call.outcome == "ok"}

    def _triggers(self, run: UserTestsResult) -> dict[Trigger, Call]:
        numbers: Counter[tuple[Link, str]] = Counter()
        triggers = {}
        for request in last_attempts(run, self._usual):
            if request.may_write:
                numbers[key := self._usual.key_of(request)] += 1
                triggers[Trigger(*key, numbers[key])] = request
        return triggers

    def _writes_of_run(
        self, run: UserTestsResult, earlier: Sequence[Call]
    ) -> defaultdict[tuple[Trigger, CallSite], list[Call]]:
        """Return the writes of each trigger of a run, without repetitions of ``earlier`` calls."""
        (writes,) = self._writes_by_trigger([run], run.calls)
        old = {call.request_digest for call in earlier if call.may_write}
        for expected in self.expected:
            if expected.is_unique:
                key = expected.trigger, expected.site
                writes[key] = [call for call in writes[key] if call.request_digest not in old]
        return writes

    def _writes_by_trigger(
        self, runs: Sequence[UserTestsResult], calls: Sequence[Call]
    ) -> list[defaultdict[tuple[Trigger, CallSite], list[Call]]]:
        """Return the writes of each trigger of each run. A job can outlast its run."""
        writes: list[defaultdict[tuple[Trigger, CallSite], list[Call]]] = [defaultdict(list) for _ in runs]
        triggers = [
            (request.began, writes_of_run, trigger)
            for run, writes_of_run in zip(runs, writes, strict=True)
            for trigger, request in self._triggers(run).items()
        ]
        for call in calls:
            position = bisect_right(triggers, call.began, key=lambda entry: entry[0])
            if position and (site := self.site_of(call)):
                _, writes_of_run, trigger = triggers[position - 1]
                writes_of_run[trigger, site].append(call)
        return writes

    def _learn(self, calls: Sequence[Call]) -> Iterator[ExpectedWrite]:
        runs = self._usual.runs
        writes, triggers = self._writes_by_trigger(runs, calls), list(map(self._triggers, runs))
        for trigger, site in list(writes[-1]):
            made = [writes_of_run[trigger, site] for writes_of_run in writes]
            if not all(made):
                continue
            in_time = min(_count_in_time(own, run, Faults()) for own, run in zip(made, runs, strict=True))
            is_racing = not (in_time or site.parent) and all(map(UserTestsResult.may_have_read, runs, made))
            yield ExpectedWrite(
                trigger=trigger,
                site=site,
                example=made[-1][0],
                least=min(map(len, made)),
                most=max(map(len, made)),
                in_time=in_time or int(is_racing),
                is_racing=is_racing,
                is_unique=len({call.request_digest for own in made for call in own}) == sum(map(len, made)),
                delay_s=max(
                    (own[0].ended or own[0].began) - requests[trigger].began
                    for own, requests in zip(made, triggers, strict=True)
                ),
            )


def _is_like_unread(call: Call, site: CallSite) -> bool:
    return not call.kind and link_of(call) == site.link and has_size_like(call, [site.size])


def _may_have_arrived(call: Call, faults: Faults) -> bool:
    return call.fault not in faults.before_arrival and call.outcome != "failed"


def _count_in_time(writes: Sequence[Call], run: UserTestsResult, faults: Faults) -> int:
    """Count the writes that were certainly done before the last request of a run."""
    ends = [call.began for call in writes if call.fault in faults.after_arrival]
    ends += [
        call.ended
        for call in writes
        if call.ended is not None and call.outcome in ("ok", "refused")
        if call.fault not in faults.after_arrival
    ]
    return sum(end <= run.requests[-1].began for end in ends)
