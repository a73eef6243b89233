"""Finds the harm in the record of an experiment, from its runs and calls alone.

No other rule has a say here, so none can excuse harm. Tests may fail while the application answers with
errors, or while its work is late. It is harm if they fail on answers that look right, if a write never
arrives, or if they do not pass again on the same data.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

from shoal.cluster.calls.entries import Call, is_work
from shoal.trial import records
from shoal.trial.evidence.answers import declined_requests, has_met_error, has_slow_request
from shoal.trial.evidence.expected_writes import ExpectedWrite
from shoal.trial.evidence.retries import Retry, find_retry, has_definite_answer, is_part_of_giving_up
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.judge.conclusions import Case


@dataclass(frozen=True, kw_only=True)
class Harm:
    """Something wrong that a failed run of the tests has shown."""

    effect: Literal["missing-write", "repeated-write", "wrong-result", "no-recovery"]
    run: UserTestsResult
    sites: Sequence[CallSite] = ()
    """The calls whose fault may have led to it."""
    is_aimed: bool = False
    """Whether the fault was aimed at single calls, and not at a whole service or link."""
    missing: Sequence[ExpectedWrite] = ()
    """The writes that have never arrived."""
    has_late_write: bool = False
    """Whether another write has arrived too late for the tests, which would also explain their failure."""
    waited_s: float = 0.0
    """For how long after the run Shoal has looked for the missing writes."""
    repeated: Retry | None = None


def find_harm(case: Case) -> Iterator[Harm]:
    """Yield the harm of each failed run, and each failure from which the application has not recovered."""
    record = case.record
    if "" in case.baseline.tests:  # health checks and probes claim nothing about data
        for period in record.periods:
            for run in period.own_runs:
                if run.problem and (harm := _harm_of_run(run, period, case)):
                    yield harm
    lasting = [seen.last for seen in record.all_of(records.Breakage)]
    lasting += [seen.failed for seen in record.all_of(records.Leftovers)]
    lasting += [seen.failed for seen in record.all_of(records.FailedWithoutFault)]
    if not (lasting or record.all_of(records.BrokenOff)):
        lasting = [period.runs[-1] for period in record.periods if period.is_over and period.runs[-1].problem]
    for run in lasting:
        yield Harm(effect="no-recovery", run=run)


def has_backlog(period: records.Period, case: Case) -> bool:
    """Return whether a worker still owes the last write of a job, in a period in which tests have failed."""
    writes, faults = case.baseline.writes, case.record.faults
    last = {
        write.site.link.caller: write for write in writes.expected if write.in_time and not write.site.parent
    }
    return any(run.problem for run in period.own_runs) and not all(
        writes.has_arrived(write, period.runs, period.calls, faults) for write in last.values()
    )


def _harm_of_run(run: UserTestsResult, period: records.Period, case: Case) -> Harm | None:
    usual, writes, faults = case.usual, case.baseline.writes, case.record.faults
    if has_met_error(run, usual):
        return None
    overdue = _overdue_writes(run, period, case)
    is_aimed = case.experiment.site is not None
    if missing := [write for write in overdue if not _has_arrived(write, run, period, case)]:
        return Harm(
            effect="missing-write",
            run=run,
            sites=_suspected_sites(run, case, missing[0].site),
            is_aimed=is_aimed,
            missing=missing,
            has_late_write=len(missing) < len(overdue),
            waited_s=period.until - run.ended,
        )
    if overdue or run.was_paused or _has_other_work_stalled(run, case):
        return None
    is_only_slow = _is_only_slow(run, case)
    for repeated in writes.repetitions(run, period.calls_before(run), faults):
        if is_part_of_giving_up(repeated, run, usual):
            continue
        # For a write that the fault has hit, a control shows whether the tests object to more than the delay.
        if has_definite_answer(repeated, run, usual) and not (is_only_slow and repeated.first.fault):
            sites = _suspected_sites(run, case, usual.site_at(repeated.first, run.tree))
            return Harm(effect="repeated-write", run=run, sites=sites, is_aimed=is_aimed, repeated=repeated)
    if is_only_slow or declined_requests(run, usual) or _was_behind_earlier_job(run, period, case):
        return None
    sites = _suspected_sites(run, case, _first_unserved_site(run, case))
    return Harm(effect="wrong-result", run=run, sites=sites, is_aimed=is_aimed)


def _overdue_writes(run: UserTestsResult, period: records.Period, case: Case) -> list[ExpectedWrite]:
    """Return the writes that were not done in time. Those of an earlier run's jobs must not pass for them."""
    writes, faults = case.baseline.writes, case.record.faults
    earlier_runs = [other for other in period.runs if other.began < run.began]
    earlier_calls = period.calls_before(run)
    overdue = writes.overdue(run, earlier_calls, faults)
    return [
        write
        for write in writes.awaited(run)
        if write in overdue
        or not (write.site.is_awaited or writes.has_arrived(write, earlier_runs, earlier_calls, faults))
    ]


def _was_behind_earlier_job(run: UserTestsResult, period: records.Period, case: Case) -> bool:
    """Return whether the write that came in time may be that of an earlier experiment's delayed job."""
    writes = case.baseline.writes
    runs = [other for other in period.runs if other.began >= run.began]
    return any(
        writes.may_be_of_earlier_job(write, runs, period.calls)
        for write in writes.awaited(run)
        if not write.site.is_awaited
    )


def _is_only_slow(run: UserTestsResult, case: Case) -> bool:
    """Return whether an answer has come late, but with its usual content and all the calls that it needs."""
    usual = case.usual
    if not has_slow_request(run, usual) or usual.has_other_content(run) or _first_unserved_site(run, case):
        return False
    hits = (call for call in run.calls if call.fault)
    return all(_has_served_its_request(hit, run, case) or find_retry(hit, run.tree, usual) for hit in hits)


def _has_served_its_request(hit: Call, run: UserTestsResult, case: Case) -> bool:
    """Return whether a call has succeeded, and in time for a request whose answer may depend on it."""
    request = run.tree.parent_of(hit)
    site = case.usual.site_of(hit, request)
    is_needed = request is not None and site is not None and site.is_awaited
    is_too_late = is_needed and run.tree.awaiting_parent_of(hit) is None
    return hit.outcome == "ok" and (
        not is_too_late or case.usual.has_same_content(run.tree.root_of(hit), run)
    )


def _has_arrived(write: ExpectedWrite, run: UserTestsResult, period: records.Period, case: Case) -> bool:
    """Return whether a write of a run has come by the end of the period, beside those of the later runs."""
    later = [other for other in period.runs if other.began >= run.began]
    runs = [other for other in later if not (other.problem and has_met_error(other, case.usual))]
    return case.baseline.writes.has_arrived(write, runs, period.calls, case.record.faults)


def _has_other_work_stalled(run: UserTestsResult, case: Case) -> bool:
    """Return whether the fault has held up background work that ends in no write which Shoal can count."""
    usual, experiment = case.usual, case.experiment
    counted = {write.site.link.caller for write in case.baseline.writes.expected if write.in_time}
    counted -= {site.link.caller for site in usual.sites if site.is_awaited}
    in_trouble = {usual.key_of(call) for call in run.calls if call.fault or usual.is_in_trouble(call)}
    served = {usual.key_of(call) for call in run.calls if usual.is_usual_answer(call)} - in_trouble
    expected = {
        (write.site.link, write.site.kind) for write in case.baseline.writes.expected if write.in_time
    }
    return any(
        link.caller not in counted and not {experiment.caller, *experiment.services}.isdisjoint(link)
        for link, _ in usual.background - served - expected
    )


def _suspected_sites(run: UserTestsResult, case: Case, affected: CallSite | None) -> list[CallSite]:
    """Return the sites that a fault of calls has hit, or else the site whose call the fault has affected."""
    aimed = case.experiment.site
    if aimed is None:
        return [affected] if affected else []
    hits = [call for call in run.calls if call.fault and is_work(call)]
    others = (case.usual.site_at(hit, run.tree) for hit in hits[1:] if not _repeats(hit, hits[0]))
    elsewhere = (
        site for site in others if site and (site.parent, site.number) != (aimed.parent, aimed.number)
    )
    return [aimed, *dict.fromkeys(elsewhere)]


def _repeats(call: Call, first: Call) -> bool:
    return call.request_digest == first.request_digest or not call.kind


def _first_unserved_site(run: UserTestsResult, case: Case) -> CallSite | None:
    """Return the first call that a request has done without, although it usually needs that call."""
    usual = case.usual
    requested = {(call.callee, usual.kind_of(call)) for call in run.calls}
    served = {usual.key_of(call) for call in run.calls if usual.is_usual_answer(call)}
    unserved = (
        site
        for site in usual.sites
        if site.is_awaited and (site.link.caller, site.parent) in requested
        if (site.link, site.kind) not in served
    )
    return next(unserved, None)
