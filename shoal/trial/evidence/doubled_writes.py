"""Finds the writes that a fault has made take effect twice, from the calls alone. The tests may well pass."""

import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from shoal.cluster.calls.entries import Call, is_work, link_of
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.drawn_ids import effect_of_counting_twice
from shoal.trial.evidence.executed_writes import Work, Writes, executed_writes
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.second_effect import SecondEffect, second_effect, shows_one_effect
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.tree import CallTree

_PUBLISHES = ("PUBLISH", "SPUBLISH")
_ACKNOWLEDGES = ("LREM", "XACK", "XDEL", "ZREM", "HDEL", "SREM", "DEL", "UNLINK")


@dataclass(frozen=True, kw_only=True)
class DoubledWrite:
    """A write that has or may have taken effect twice."""

    run: UserTestsResult
    writes: Retry
    """The two executions."""
    sent: Retry
    """The calls of the service that has made the repetition: the writes, their commits, or their requests."""
    site: CallSite
    """The place of those calls."""
    effect: SecondEffect
    is_of_second_job: bool
    """Whether a worker has got its job twice, because another service has repeated the message."""
    is_served_twice: bool
    """Whether the callee of ``sent`` has made all its writes again, with no sign that it knew the request."""

    @property
    def has_key(self) -> bool:
        """Whether the writes were made for two requests with the same key."""
        first, second = self.sent
        return self.writes.first.caller != first.caller and 0 != first.retry_key == second.retry_key


@dataclass(frozen=True)
class DoubledWriteFinder:
    """Examines a run in which a fault has hit a call. ``calls`` are all calls from the run's beginning on."""

    run: UserTestsResult
    hit: Call
    calls: Sequence[Call]
    later_runs: Sequence[UserTestsResult]
    baseline: FaultFreeBaseline

    def find(self) -> Iterator[DoubledWrite]:
        """Yield the doubled writes of the request or job that was hit, and of the jobs behind it."""
        work = self._work_of_request() or self._work_in_background(self.hit)
        has_doubled_message = False
        for retry in work.repetitions():
            if self._is_message(retry.first):
                has_doubled_message = True
            elif doubled := self._examine(retry, work):
                yield doubled
        if has_doubled_message:
            work = self._work_in_background(None)
            for retry in work.repetitions():
                if not self._is_message(retry.first) and (doubled := self._examine(retry, work)):
                    yield doubled

    @cached_property
    def _tree(self) -> CallTree:
        return CallTree(self.calls)

    def _work_of_request(self) -> Work | None:
        usual, request = self.baseline.usual, self._tree.root_of(self.hit)
        site = usual.site_of(self.hit, self._tree.parent_of(self.hit))
        if request is self.hit or request not in self.run.requests or not (site and site.parent):
            return None
        key = usual.key_of(request)
        position = [other for other in self.run.requests if usual.key_of(other) == key].index(request)
        examples = []
        for run in usual.runs:
            alike = [other for other in run.requests if usual.key_of(other) == key]
            if self.run.only or position >= len(alike):  # a refused request may have undone its writes
                alike = [other for other in alike if other.outcome == "ok"] or alike
            else:
                alike = [alike[position]]
            examples += [self._writes_for(other, run.tree) for other in alike]
        writes = self._writes_for(request, self._tree)
        has_failed = request.outcome in ("refused", "failed")
        return Work(writes, examples, usual, self.hit, has_succeeded=not has_failed)

    def _writes_for(self, request: Call, tree: CallTree) -> Writes:
        own = [call for call in tree.calls if call is not request and tree.root_of(call) is request]
        return executed_writes([call for call in own if not self.baseline.is_routine(call)])

    def _work_in_background(self, hit: Call | None) -> Work:
        """Return the work of the hit call's run. Without a hit, return the jobs of the later runs, too."""
        baseline, runs = self.baseline, self.baseline.usual.runs
        examples = [
            self._writes_in_background([call for call in baseline.calls if since <= call.began < until])
            for since, until in itertools.pairwise([*(run.began for run in runs), math.inf])
        ]
        until = self.later_runs[0].began if hit and self.later_runs else math.inf
        writes = self._writes_in_background([call for call in self.calls if call.began < until])
        return Work(writes, examples, baseline.usual, hit, runs=1 if hit else 1 + len(self.later_runs))

    def _writes_in_background(self, calls: Sequence[Call]) -> Writes:
        """Return the writes of jobs, and those of an application inside the tests that serves no request."""
        baseline, tree = self.baseline, CallTree(calls)
        fetches = {(site.link, site.kind) for site in baseline.fetches}
        unawaited = {
            (site.link, site.kind)
            for site in baseline.usual.sites
            if (site.kind or site.link.caller in baseline.workers)
            and site.is_write
            and not (site.parent or site.is_fixture)
            if site.link.caller not in baseline.testers or site.link.callee in baseline.stores_of_tests
        }

        def is_of_job(commit: Call) -> bool:
            keys = map(baseline.usual.key_of, (commit, *tree.ancestors_of(commit)))
            is_unusual = baseline.usual.key_of(commit) not in baseline.usual.seen  # it may undo a write
            return is_unusual or any(key in unawaited and key not in fetches for key in keys)

        writes = executed_writes(calls).items()
        return {
            call: commit for call, commit in writes if is_of_job(commit) and not baseline.is_routine(commit)
        }

    def _is_message(self, write: Call) -> bool:
        """Return whether a write only hands a job over. Then the job's own writes show what was doubled."""
        baseline = self.baseline
        if write.kind in _PUBLISHES:
            return True
        takers = [
            call
            for call in baseline.calls
            if call.callee == write.callee and call.caller in baseline.marks and call.caller != write.caller
        ]
        if not write.kind:
            return bool(takers)
        if write.connection.protocol is not CallProtocol.REDIS:
            return False
        fetches = {(site.link, site.kind) for site in baseline.fetches}
        workers = {
            call.caller
            for call in takers
            if call.is_blocking or call.repeat == "unknown" or baseline.usual.key_of(call) in fetches
            if call.key_digest == write.key_digest
        }
        of_jobs = (site for worker in workers for site in baseline.writes_of_job(worker))
        return any(
            site.kind not in _ACKNOWLEDGES and (site.link, site.kind) not in fetches for site in of_jobs
        )

    def _examine(self, retry: Retry, work: Work) -> DoubledWrite | None:
        usual, (first, second) = self.baseline.usual, retry
        sent = self._repeated_calls(Retry(work.writes[first], work.writes[second]))
        site = usual.site_at(sent.first, self._tree) or usual.site_at(sent.second, self._tree)
        if site is None or (first.repeat != "adds" and self._tells_nothing(first, site, work)):
            return None
        effect = second_effect(retry, self.run, usual)
        if effect is SecondEffect.ADDED and not self.run.problem:
            effect = effect_of_counting_twice(retry, work)
        if effect is SecondEffect.NONE:
            return None
        is_unread_job = not (first.kind or site.parent)
        if is_unread_job and effect is not SecondEffect.OTHER_DATA and self._is_queue_or_read_back(first):
            return None
        return DoubledWrite(
            run=self.run,
            writes=retry,
            sent=sent,
            site=site,
            effect=effect,
            is_of_second_job=work.hit is None,
            is_served_twice=self._is_served_twice(sent, work),
        )

    def _is_served_twice(self, sent: Retry, work: Work) -> bool:
        """Return False if the server may have recognized a retry, and only counted or logged it."""
        made = [
            [call for call in work.writes if request in self._tree.ancestors_of(call)] for request in sent
        ]
        first, second = ([call.request_digest for call in calls] for calls in made)
        has_added = all(call.repeat == "adds" and call.reply and not call.reply.is_empty for call in made[1])
        return (
            bool(first) and first == second and has_added and not shows_one_effect(sent, self.baseline.usual)
        )

    def _is_queue_or_read_back(self, write: Call) -> bool:
        """Return whether a job's unread call may be an acknowledgment, or goes where the tests look."""
        baseline = self.baseline
        sites = [site for site in baseline.usual.sites if site.link.callee == write.callee]
        if any(site.is_blocking or (site.is_awaited and not site.serves_write) for site in sites):
            return True
        is_polled = any(
            message.mark.callee == write.callee for message in baseline.idle.get(write.caller, ())
        )
        return is_polled or any(call.is_push and link_of(call) == link_of(write) for call in baseline.calls)

    def _repeated_calls(self, retry: Retry) -> Retry:
        """Return the outermost calls that were made twice. A callee has only served its caller's retry."""
        usual = self.baseline.usual
        while True:
            first, second = map(self._tree.parent_of, retry)
            if first is None or second is None or first is second or first in self.run.requests:
                return retry
            if usual.key_of(first) != usual.key_of(second) or not first.may_write:
                return retry
            retry = Retry(first, second)

    def _tells_nothing(self, write: Call, site: CallSite, work: Work) -> bool:
        """Return whether a call of unknown effect is better judged by other calls, or may be no write."""
        if any(self._tree.parent_of(commit) is write for commit in work.writes.values()):
            return True
        if site.parent and not (site.serves_write or site.is_one_way):
            return True
        if not write.kind:
            on_connection = (call for call in self.calls if call.connection is write.connection)
            is_handshake = write.connection.protocol is CallProtocol.TLS and next(on_connection) is write
            return is_handshake or not (site.is_awaited or (not site.parent and not self.run.problem))
        # A queue's library keeps its books with scripts, on the server at which its worker waits for jobs.
        waits = (call for call in self.baseline.calls if call.is_blocking and is_work(call))
        is_of_queue = not site.parent and link_of(write) in set(map(link_of, waits))
        return is_of_queue and write.connection.protocol is CallProtocol.REDIS
