"""Learns which calls the application makes when the tests run without a fault."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import NamedTuple

from shoal.cluster.calls.entries import ANSWERED, Call, Link, is_troubled, is_work, link_of
from shoal.trial.evidence.fixtures import find_fronts, fixture_calls
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite, find_sites
from shoal.trial.evidence.tree import CallTree


class CallKey(NamedTuple):
    """A kind of call on one link."""

    link: Link
    kind: str


class UsualCalls:
    """The calls of several passed runs of the tests."""

    def __init__(
        self,
        runs: Sequence[UserTestsResult],
        between: Sequence[Sequence[Call]] = (),
        callers: Collection[str] = (),
    ) -> None:
        """``between`` has the calls in the pause after each run. ``callers`` have ever called a service."""
        self.runs = runs
        self.fronts = find_fronts(runs, callers)
        """The services that the tests call, and that call others."""
        self._fixed_segments = set.intersection(
            *({segment for call in run.calls for segment in call.kind.split("/")} for run in runs)
        )
        kinds_by_run = [{self.key_of(call) for call in run.calls if is_work(call)} for run in runs]
        self.regular = set.intersection(*kinds_by_run)
        """The links and kinds of the calls that each run has."""
        self.seen = set.union(*kinds_by_run)
        self._answers = {self._answer_of(call) for run in runs for call in self._without_waits(run)}
        replies = [self._replies_by_kind(run) for run in runs]
        self._fixed_replies = {
            key: digests
            for key, digests in replies[0].items()
            if all(other.get(key) == digests for other in replies)
        }
        self._requests = set.intersection(*({self.key_of(call) for call in run.requests} for run in runs))
        counts = [self._count_answers(run) for run in runs]
        self._least_answers = Counter(
            {
                answer: count if all(other[answer] == count for other in counts) else 1
                for answer, count in counts[0].items()
                if all(answer in other for other in counts)
            }
        )
        self.sites = self._find_sites(between or [()] * len(runs))
        last_first = self.sites[::-1]
        self._first_sites = {(site.link, site.kind): site for site in last_first}
        self._first_sites_by_parent = {(site.link, site.kind, site.parent): site for site in last_first}
        unawaited = {(site.link, site.kind) for site in self.sites if not site.is_awaited}
        self.background = (unawaited & self.regular) - self._requests
        """The links and kinds of the application's calls in each run for which no request waits."""

    def _without_waits(self, run: UserTestsResult) -> list[Call]:
        """Return a run's calls, without the errors that the tests get until their own restart is over."""
        served_until = {self.key_of(call): call.began for call in run.calls if not is_troubled(call)}
        return [
            call
            for call in run.calls
            if not (
                is_troubled(call) and run.first_stop_at < call.began < served_until.get(self.key_of(call), 0)
            )
        ]

    def _find_sites(self, between: Sequence[Sequence[Call]]) -> list[CallSite]:
        """Include the last writes of a job, such as its acknowledgment, which race with the end of a run."""
        runs = []
        for run, calls in zip(self.runs, between, strict=True):
            writes = [call for call in calls if call.is_write and is_work(call) and not call.is_blocking]
            late = [call for call in writes if self.key_of(call) not in self.regular]
            runs.append(replace(run, calls=[*run.calls, *late]) if late else run)
        kinds = set.intersection(*(set(map(self.key_of, filter(is_work, run.calls))) for run in runs))
        fixtures = {call for run in self.runs for call in fixture_calls(run, self.fronts)}
        return list(find_sites(runs, self.kind_of, kinds, fixtures))

    def kind_of(self, call: Call) -> str:
        """Return a call's kind, with `*` for each segment of its path that changes from run to run."""
        if not call.traits.has_paths:
            return call.kind
        method, *segments = call.kind.split("/")
        return "/".join([method, *(part if part in self._fixed_segments else "*" for part in segments)])

    def key_of(self, call: Call) -> CallKey:
        """Return the link and the kind of a call."""
        return CallKey(link_of(call), self.kind_of(call))

    def is_usual_answer(self, call: Call) -> bool:
        """Return whether a call has ended as calls of its kind do without a fault."""
        return self._answer_of(call) in self._answers

    def is_in_trouble(self, call: Call) -> bool:
        """Return whether the callee has failed to serve a call, which it serves without a fault."""
        return is_troubled(call) and not self.is_usual_answer(call)

    def site_of(self, call: Call, parent: Call | None = None) -> CallSite | None:
        """Return the first site that makes calls of this kind, if possible for requests like ``parent``."""
        key, parent_kind = self.key_of(call), self.kind_of(parent) if parent else ""
        return self._first_sites_by_parent.get((*key, parent_kind)) or self._first_sites.get(key)

    def site_at(self, call: Call, tree: CallTree) -> CallSite | None:
        """Return the site of a call, also if its request or job makes several writes of that kind."""
        first = self.site_of(call, parent := tree.parent_of(call))
        if first is None:
            return None
        place = first.link, first.kind, first.parent
        alike = [site for site in self.sites if (site.link, site.kind, site.parent) == place]
        if not call.kind:
            return min(alike, key=lambda site: abs(site.size - call.request_size))
        earlier = {
            other.request_digest
            for other in tree.calls
            if other.began < call.began and first.has_kind_of(other)
            if not first.is_awaited or tree.parent_of(other) is parent
        }
        count = len(earlier - {call.request_digest})
        return next((site for site in reversed(alike) if site.earlier_writes <= count), alike[0])

    def is_background_work(self, call: Call) -> bool:
        """Return whether each run has a call of this kind for which no request waits."""
        return self.key_of(call) in self.background

    def skipped_tests(self, run: UserTestsResult) -> tuple[str, ...]:
        """Return the tests that pass without a fault, but that a run's JUnit file does not list as passed."""
        reports = [usual.passed_tests for usual in self.runs if usual.passed_tests is not None]
        if run.passed_tests is None or not reports:
            return ()
        return tuple(sorted(frozenset.intersection(*reports) - run.passed_tests))

    def has_given_up_early(self, run: UserTestsResult) -> bool:
        """Return whether the tests have met trouble, and then left out a request that they always make."""
        made = {self.key_of(call) for call in run.requests}
        kinds = {kind for _, kind in made}  # tests may fail over to another service
        has_met_trouble = not made or not all(map(self.is_usual_answer, run.requests))
        is_never_served = not any(map(self.is_usual_answer, run.requests))
        return has_met_trouble and any(is_never_served or kind not in kinds for _, kind in self._requests)

    def is_as_thorough(self, run: UserTestsResult) -> bool:
        """Return whether a passed run has got each answer that the tests always get, and has their report."""
        lacks_report = run.passed_tests is None and all(usual.passed_tests for usual in self.runs)
        return not lacks_report and self.has_usual_answers(run)

    def has_usual_answers(self, run: UserTestsResult) -> bool:
        """Return whether a run has got each answer that the tests always get."""
        return self._count_answers(run) >= self._least_answers

    def has_other_content(self, run: UserTestsResult) -> bool:
        """Return whether a request whose replies are the same in each usual run has got another reply."""
        replies = self._replies_by_kind(run)
        return any(not digests <= self._fixed_replies.get(key, digests) for key, digests in replies.items())

    def has_same_content(self, request: Call, run: UserTestsResult) -> bool:
        """Return whether the requests of one kind have got just the replies that they always get."""
        key = self.key_of(request)
        return self._replies_by_kind(run).get(key, set()) == self._fixed_replies.get(key)

    def has_polled_as_usual(self, run: UserTestsResult) -> bool:
        """Return whether tests that poll for a job have got a result, and have not waited in vain."""
        usual_count = max(len(usual.requests) for usual in self.runs)
        polls = usual_count > len(set(map(self.key_of, self.runs[-1].requests)))
        return polls and len(run.requests) <= usual_count + 1

    def _count_answers(self, run: UserTestsResult) -> Counter[tuple[Link, str, str, str]]:
        """Count the answers to the tests' requests. Equal reads count once, because tests poll."""
        answered = [request for request in run.requests if request.outcome in ANSWERED]
        writes = Counter(self._answer_of(request) for request in answered if request.is_write)
        return writes | Counter(set(map(self._answer_of, answered)))

    def _replies_by_kind(self, run: UserTestsResult) -> dict[tuple[Link, str], set[int]]:
        replies: dict[tuple[Link, str], set[int]] = {}
        for request in run.requests:
            if request.kind and request.outcome in ANSWERED:
                replies.setdefault(self.key_of(request), set()).add(request.reply_digest)
        return replies

    def _answer_of(self, call: Call) -> tuple[Link, str, str, str]:
        return *self.key_of(call), call.outcome, call.status
