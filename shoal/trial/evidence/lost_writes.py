"""Reads what has become of a request after one of its writes has failed."""

import itertools
from bisect import bisect_left
from dataclasses import dataclass
from functools import cached_property

from shoal.cluster.calls.entries import (
    Call,
    encloses,
    has_size_like,
    is_same_statement,
    is_troubled,
    is_work,
    link_of,
    served_until,
    verb_and_table,
)
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.retries import find_retry
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.tree import CallTree
from shoal.trial.evidence.usual import UsualCalls

SHORT_LIFETIME_S = 600.0
"""A key that expires within this time is a lock or a counter of requests, and no data that stays."""


def request_reported_as_done(faulted: FaultedRun, site: CallSite, usual: UsualCalls) -> Call | None:
    """Return the request that got its usual status although its write was lost, if the tests then failed."""
    run, fault, hit = faulted
    if not run.problem or run.was_cut_off or find_retry(hit, run.tree, usual) is not None:
        return None
    # A later request may fail for lack of the data. It must not fail because the link is still broken.
    served = [call.began for call in run.calls if link_of(call) == link_of(hit) and not is_troubled(call)]
    for request in filter(usual.is_in_trouble, run.requests):
        has_used_link = bisect_left(served, request.began) < bisect_left(served, served_until(request))
        if encloses(request, hit) or not has_used_link:
            return None
    requests = [site.request_behind(call, run.tree) for call in run.hits_of(fault)]
    for request in filter(None, requests):
        if not (request.kind and request.outcome == "ok" and usual.is_usual_answer(request)):
            return None
    return requests[0]


def was_taken_for_success(request: Call, run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether more than its status shows that an answer meant success.

    Some APIs report errors with status 200. So the answer must have its usual size, or the tests must have
    gone on to read the result, as they do without a fault.
    """
    key = usual.key_of(request)
    sizes = [call.reply_size for other in usual.runs for call in other.calls if usual.key_of(call) == key]
    if request.reply_size in sizes:
        return True
    outer = run.tree.root_of(request)
    following = next((call for call in run.requests if call.began > outer.began), None)
    if following is None or following.is_write:
        return False
    step = usual.key_of(outer), usual.key_of(following)
    return step in itertools.pairwise(map(usual.key_of, usual.runs[-1].requests))


def has_overlooked_error(lost_reply: FaultedRun, site: CallSite, usual: UsualCalls) -> bool:
    """Return whether a request has answered as usual after a lost reply, without a retry or a look-up.

    A lost request looks the same to it. So its answer to that holds no error either, whatever its size.
    """
    run, _, hit = lost_reply
    request = site.request_behind(hit, run.tree)
    if run.problem or request is None or not usual.is_usual_answer(request):
        return False

    def count_calls_to_target(one: UserTestsResult, parent: Call) -> int:
        own = (call for call in one.calls if is_work(call) and one.tree.parent_of(call) is parent)
        return sum(call.callee == hit.callee and verb_and_table(call)[1:] == table for call in own)

    table, whole = verb_and_table(hit)[1:], usual.runs[-1]
    examples = [call for call in whole.calls if is_work(call) and site.has_kind_of(call)][site.skip :]
    usual_request = whole.tree.parent_of(examples[0]) if examples else None
    if usual_request is None or usual_request.reply_size != request.reply_size:
        return False
    has_read_on = any(
        call.began > hit.began and is_work(call) and run.tree.parent_of(call) is request for call in run.calls
    )
    key = usual.key_of(request)
    uses_statuses = any(call.outcome == "refused" and usual.key_of(call) == key for call in whole.calls)
    if has_read_on and not uses_statuses:  # its usual read may check the write, and the body have its errors
        return False
    return count_calls_to_target(run, request) <= count_calls_to_target(whole, usual_request)


def doubt_about_success(
    request: Call,
    run: UserTestsResult,
    site: CallSite,
    usual: UsualCalls,
    lost_reply: FaultedRun | None = None,
) -> str:
    """Say why the usual status of a request may not claim that a write was done; "" if it does.

    ``lost_reply`` is a control in which the write has arrived, but not its reply.
    """
    if (site.traits.is_web or site.is_effect_unknown) and not site.serves_write:
        return "it makes that call for a read, so the call may be a query"
    is_overlooked = lost_reply is not None and has_overlooked_error(lost_reply, site, usual)
    if not (is_overlooked or was_taken_for_success(request, run, usual)):
        return f"its answer had status {request.status}, but may have held an error"
    return ""


def attempts_to_fail(faulted: FaultedRun, site: CallSite) -> int:
    """Return to how many calls a fault must be limited, so that it hides nothing; 0 if it needs no limit.

    A later request or fixture that fails would explain the result of the tests. And a write that undoes an
    earlier write can be of the same kind as the write that fails, as a refund is.
    """
    hits = faulted.run.hits_of(faulted.fault)
    requests = [site.request_behind(hit, faulted.run.tree) for hit in hits]
    if requests[0] is None:
        return 0
    own = [hit for hit, request in zip(hits, requests, strict=True) if request is requests[0]]
    if requests[0].outcome == "ok":
        has_hit_fixture = not set(hits).isdisjoint(faulted.run.requests)
        has_failed_later = any(request and request.outcome != "ok" for request in requests)
        return len(own) if has_hit_fixture or has_failed_later else 0
    verbatim = [hit for hit in own if hit.request_digest == faulted.hit.request_digest]
    return len(verbatim) if site.follows_write and len(verbatim) < len(own) else 0


@dataclass(frozen=True)
class Aftermath:
    """A run in which a write has failed, and all calls from the start of that run until some time later."""

    faulted: FaultedRun
    site: CallSite
    tree: CallTree
    baseline: FaultFreeBaseline
    lost_reply: FaultedRun | None = None
    """A control for an answer of an unusual size, in which only the write's reply was lost."""

    @property
    def doubt_about_success(self) -> str | None:
        """Why the request's usual status may claim nothing; None if it was not reported as done."""
        faulted, site, usual = self.faulted, self.site, self.baseline.usual
        request = request_reported_as_done(faulted, site, usual)
        if request is None:
            return None
        return doubt_about_success(request, faulted.run, site, usual, self.lost_reply)

    def needs_lost_reply(self) -> bool:
        """Return whether only the size of an answer keeps it from counting as a false success."""
        site = self.site
        is_suitable = bool(site.kind) and site.is_awaited and site.serves_write
        return is_suitable and bool(self.doubt_about_success) and not self.has_write_arrived()

    @cached_property
    def request(self) -> Call | None:
        """The request for which the failed write was made."""
        return self.site.request_behind(self.faulted.hit, self.tree)

    def has_write_arrived(self) -> bool:
        """Return whether the failed write has been made after all, as by a retry or from an outbox."""
        return any(map(self._is_missing_write, self._later_writes))

    def staying_writes(self) -> list[Call]:
        """Return the request's earlier writes, without those that expire, or that a later write addresses."""
        (run, _, hit), request = self.faulted, self.request
        retry = find_retry(hit, run.tree, self.baseline.usual)
        is_retried = retry is not None and retry.first not in run.requests  # two tests can send equal bytes
        if request is None or is_retried or self.has_write_arrived():
            return []
        if request.outcome == "ok" and not run.problem and self._is_optional(request):
            return []
        writes = [
            call
            for call in self.tree.calls
            if call.is_write and call.outcome == "ok" and self.tree.parent_of(call) is request
        ]
        expiring = {call.key_digest for call in writes if 0 < call.lifetime_s <= SHORT_LIFETIME_S} - {0}
        if hit.key_digest in expiring:  # such as the release of a lock
            return []
        return [
            write
            for write in writes
            if write.began < hit.began and write.traits.tells_writes and self._is_usual_for_parent(write)
            if write.key_digest not in expiring and not _prepares_table(write)
            if not any(self._compensates(later, write) for later in self._later_writes)
        ]

    def unclear_write(self, staying: Call) -> Call | None:
        """Return an unusual write elsewhere, which may order a repair, or may only log the error."""
        usual, callees = self.baseline.usual, (staying.callee, self.faulted.hit.callee)
        for later in self._later_writes:
            if not later.kind or self._is_usual_for_parent(later) or self.baseline.is_routine(later):
                continue
            is_of_request = self.tree.root_of(later) is self.tree.root_of(staying)
            if is_of_request or (later.callee in callees and not usual.is_background_work(later)):
                return later
        return None

    def _is_optional(self, request: Call) -> bool:
        """Return whether a write without which all went well only fills a cache, or wakes up a relay."""
        has_relay_worked = any(
            self.baseline.usual.is_background_work(later) and not self.baseline.is_routine(later)
            for later in self._later_writes
        )
        return not request.is_write or bool(self.faulted.hit.lifetime_s) or has_relay_worked

    @cached_property
    def _later_writes(self) -> list[Call]:
        """The writes since the failed one, without the tests' other requests and their usual work."""
        hit, requests = self.faulted.hit, set(self.faulted.run.requests)
        others = requests - {self.tree.root_of(self.request or hit)}
        return [
            call
            for call in self.tree.calls
            if call.began > hit.began and call.may_write and not call.is_blocking and call not in requests
            if call.outcome == "ok" or (call.outcome == "pending" and not call.kind)
            if not (self.tree.root_of(call) in others and self._is_usual_for_parent(call))
        ]

    def _is_usual_for_parent(self, call: Call) -> bool:
        usual, parent = self.baseline.usual, self.tree.parent_of(call)
        site = usual.site_of(call, parent)
        return site is not None and parent is not None and site.parent == usual.kind_of(parent)

    def _is_missing_write(self, call: Call) -> bool:
        site, hit, usual = self.site, self.faulted.hit, self.baseline.usual
        if call.callee != hit.callee:
            return False
        if call.request_digest != hit.request_digest and self.baseline.is_routine(call):
            return False
        if not site.kind:
            # A relay with an open connection makes only some of the calls that the request would have made.
            sizes = [
                other.size for other in usual.sites if (other.link, other.parent) == (site.link, site.parent)
            ]
            if site.is_awaited and self.tree.parent_of(call) is self.request:
                sizes = [site.size]  # its other calls are its usual further work
            return call.connection is not hit.connection and has_size_like(call, sizes)
        if call.key_digest and hit.key_digest and call.key_digest != hit.key_digest:
            return False
        return usual.kind_of(call) == site.kind or is_same_statement(call, hit)

    def _compensates(self, later: Call, write: Call) -> bool:
        """Return whether a later write undoes an earlier write of the request, or finishes its work."""
        is_same_target = later.callee == write.callee and _target_of(later) == _target_of(write)
        if self.tree.root_of(later) is self.tree.root_of(write):
            return is_same_target
        if self.baseline.is_routine(later):  # a periodic clean-up looks the same whether or not it has work
            is_poll = later.caller in self.baseline.workers and verb_and_table(later)[:1] != ["DELETE"]
            return (is_same_target and not is_poll) or is_same_statement(later, self.faulted.hit)
        # The jobs that the earlier write sets off are no repair.
        return is_same_target and not self.baseline.usual.is_background_work(later)


def _prepares_table(call: Call) -> bool:
    """Return whether a write only creates a table or an index, as some requests do before they fill it."""
    verb = (verb_and_table(call) or [call.kind])[0]
    return call.traits.kinds_name_tables and verb.upper() in ("CREATE", "CREATEINDEXES")


def _target_of(call: Call) -> tuple[list[str], int]:
    """Return the table and the key that a write changes, as far as its protocol shows them."""
    return verb_and_table(call)[1:], call.key_digest
