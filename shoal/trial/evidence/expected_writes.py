"""Learns which writes each write request of the tests causes, and finds those that are late or missing."""

import math
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from shoal.cluster.calls.entries import Call, Link, has_size_like, is_same_statement, is_work, link_of
from shoal.node.calls.kinds import matches_kind
from shoal.trial.evidence.answers import last_attempts
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.tree import CallTree
from shoal.trial.evidence.usual import UsualCalls

BATCH_FACTOR = 1.3
"""A write that is this many times larger than usual may store the results of several jobs.

It then counts for all writes that are owed, so that a worker which batches is not accused of losing jobs.
"""
OTHER_WRITE_FACTOR = 1.3
"""Two writes of a job whose sizes always differ by this factor are counted apart, even if of one kind."""
LIFETIME_SHARE = 0.5
"""The lifetimes that one place gives its keys differ by at most this share of the longer one."""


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
        self._variants = {site: _variants_of(site, sites, usual) for site in sites if _is_of_job(site)}
        self._lifetimes_s = {
            site: {call.lifetime_s for call in calls if site.has_kind_of(call)} for site in self._variants
        }
        counted = {(site.link, site.kind) for site in sites if site.kind}
        self._sites_of_reads = [
            site
            for site in usual.sites
            if site.is_awaited and site not in sites and (site.link, site.kind) in counted
        ]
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
        owed = self._count_owed(alike, runs)
        if not owed:
            return True
        to_callee = (call for call in self._without_reads(calls) if call.callee == write.example.callee)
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

    def may_be_of_earlier_job(
        self, write: ExpectedWrite, runs: Sequence[UserTestsResult], calls: Sequence[Call]
    ) -> bool:
        """Return whether a job was unfinished before ``runs``, and they have then got a write too many."""
        alike = [expected for expected in self.expected if expected.site == write.site]
        causes = {expected.trigger[:2]: expected.least for expected in reversed(alike)}
        owed, made, digests = 0, 0, set[int]()
        for call in self._without_reads(calls):
            is_earlier = call.began < runs[0].began
            if is_earlier and call.outcome == "ok":
                owed += causes.get(self._usual.key_of(call), 0)
            is_repeated = write.is_unique and call.request_digest in digests
            if call.outcome == "ok" and not is_repeated and self.site_of(call) == write.site:
                digests.add(call.request_digest)
                owed, made = (max(0, owed - 1), made) if is_earlier else (owed, made + 1)
        return owed > 0 and made > self._count_owed(alike, runs)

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
        """Return the counted site that stands for writes like a call. Unread calls differ only in size."""
        if not (call.may_write and is_work(call)) or call.is_blocking or self._is_routine(call):
            return None
        for site in self._sites:
            if site.has_kind_of(call) if site.kind else _is_like_unread(call, site):
                return self._variant_like(call, site) if site in self._variants else site
        return None

    def _variant_like(self, call: Call, site: CallSite) -> CallSite | None:
        """Tell the writes of a job from each other, and from a lock that its library takes now and then."""
        lifetimes_s = self._lifetimes_s[site]
        if not any(math.isclose(call.lifetime_s, usual_s, rel_tol=LIFETIME_SHARE) for usual_s in lifetimes_s):
            return None
        return min(self._variants[site], key=lambda variant: abs(variant.size - call.request_size))

    def _without_reads(self, calls: Sequence[Call]) -> Sequence[Call]:
        """Leave out what only looks like a counted write, as the script that answers each poll of a test."""
        if not self._sites_of_reads:
            return calls
        tree = CallTree(calls)

        def serves_read(call: Call, site: CallSite) -> bool:
            request = tree.parent_of(call)
            is_alike = site.has_kind_of(call) and has_size_like(call, [site.size])
            return is_alike and request is not None and self._usual.kind_of(request) == site.parent

        return [call for call in calls if not any(serves_read(call, site) for site in self._sites_of_reads)]

    def _count_owed(self, writes: Sequence[ExpectedWrite], runs: Sequence[UserTestsResult]) -> int:
        accepted = [trigger for run in runs for trigger in self._accepted_triggers(run)]
        return sum(accepted.count(write.trigger) * write.least for write in writes)

    def _stands_in(self, call: Call, write: ExpectedWrite) -> bool:
        """Return whether an unusual call makes a write in another way, as the relay of an outbox does."""
        is_alike = matches_kind(write.site.kind, call.kind) or is_same_statement(call, write.example)
        is_unusual = self._usual.key_of(call) not in self._usual.seen
        if not (call.is_write and call.callee == write.example.callee and is_alike and is_unusual):
            return False
        return not any(site.kind and site.has_kind_of(call) for site in self._usual.sites)

    def _accepted_triggers(self, run: UserTestsResult) -> dict[Trigger, Call]:
        return {trigger: call for trigger, call in self._triggers(run).items() if call.outcome == "ok"}

    def _triggers(self, run: UserTestsResult) -> dict[Trigger, Call]:
        numbers: Counter[tuple[Link, str]] = Counter()
        triggers = {}
        for request in last_attempts(run, self._usual):
            if request.may_write:
                numbers[key := self._usual.key_of(request)] += 1
                triggers[Trigger(*key, numbers[key])] = request
        return self._numbered_as_usual(triggers, run.only) if run.only else triggers

    def _numbered_as_usual(
        self, triggers: dict[Trigger, Call], tests: Collection[str]
    ) -> dict[Trigger, Call]:
        """Give the triggers of some tests the numbers that they have in a run of all tests."""
        whole = self._usual.runs[-1]
        usual: defaultdict[tuple[Link, str], list[Trigger]] = defaultdict(list)
        for trigger, request in self._triggers(whole).items():
            if (test := whole.timeline.test_at(request.began)) is None or test.name in tests:
                usual[trigger[:2]].append(trigger)
        return {
            usual[trigger[:2]].pop(0): request for trigger, request in triggers.items() if usual[trigger[:2]]
        }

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
        for call in self._without_reads(calls):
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
            is_racing = not (in_time or site.parent) and all(
                map(UserTestsResult.may_have_read, runs, made, strict=False)
            )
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


def _is_of_job(site: CallSite) -> bool:
    return bool(site.kind) and not site.parent


def _variants_of(first: CallSite, sites: Sequence[CallSite], usual: UsualCalls) -> list[CallSite]:
    """Return a site for each clearly different size that a job's writes of one kind have in every run."""
    variants: list[CallSite] = []
    for site in sites:
        if (site.link, site.kind, site.parent) != (first.link, first.kind, first.parent):
            continue
        is_steady = all(
            any(site.has_kind_of(call) and has_size_like(call, [site.size]) for call in run.calls)
            for run in usual.runs
        )
        sizes = (sorted((site.size, other.size)) for other in variants)
        if is_steady and all(larger > OTHER_WRITE_FACTOR * smaller for smaller, larger in sizes):
            variants.append(site)
    return variants if len(variants) > 1 else [first]


def _is_like_unread(call: Call, site: CallSite) -> bool:
    return not call.kind and link_of(call) == site.link and has_size_like(call, [site.size])


def _may_have_arrived(call: Call, faults: Faults) -> bool:
    return call.fault not in faults.before_arrival and call.outcome != "failed"


def _count_in_time(writes: Sequence[Call], run: UserTestsResult, faults: Faults) -> int:
    """Count the writes that were done when the tests last looked."""
    ends = [call.began for call in writes if call.fault in faults.after_arrival]
    ends += [
        call.ended
        for call in writes
        if call.ended is not None and call.outcome in ("ok", "refused")
        if call.fault not in faults.after_arrival
    ]
    return sum(end <= _last_look(run) for end in ends)


def _last_look(run: UserTestsResult) -> float:
    """Return when the tests have last looked at the data. A change that ends their polls can come late."""
    *earlier, last = run.requests
    is_poll = bool(earlier) and (earlier[-1].kind, earlier[-1].request_digest) == (
        last.kind,
        last.request_digest,
    )
    has_seen_change = is_poll and earlier[-1].reply_digest != last.reply_digest
    return last.ended if has_seen_change and last.ended is not None else last.began
