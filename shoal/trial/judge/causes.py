"""Names the cause of harm that no other rule has examined: a lost job, or a skipped or repeated write.

Timing alone can fail the tests once. So a finding needs a control that passes without the fault and, except
for a lost job, a second try that shows the same id.
"""

import math
from collections.abc import Iterator, Sequence

from shoal.cluster.calls.entries import Call, is_work
from shoal.trial.evidence.answers import declined_requests, has_slow_request
from shoal.trial.evidence.lost_writes import was_taken_for_success
from shoal.trial.evidence.runs import describe_failure
from shoal.trial.findings import TryFinding
from shoal.trial.judge.conclusions import Case, Confirmed
from shoal.trial.judge.harm import Harm
from shoal.trial.judge.ids import place_of
from shoal.trial.judge.kinds import new_finding
from shoal.trial.plan.experiment import Method
from shoal.trial.records import SecondTry

REDELIVERY_OUTAGES = 2
"""A job counts as lost after this many times `--outage`. Queues look for stalled jobs only now and then."""
JOB_END_S = 2.0
"""A worker that schedules a retry does so at most this long after the last usual write of its job."""
ACKNOWLEDGE_REMEDY = "Acknowledge a job only if all its calls have succeeded, and try it again otherwise."
START_AGAIN_REMEDY = "Make the write idempotent with a key, or retry only the call that has failed."
CONTROL = "Control: the tests passed in between, without the fault."


def wait_limit_s(harm: Harm, case: Case) -> float:
    """Return how long after a run its missing writes may still arrive."""
    is_of_request = harm.missing[0].site.is_awaited
    return case.options.settle_s if is_of_request else REDELIVERY_OUTAGES * case.options.outage_s


def confirm_causes(harms: Sequence[Harm], case: Case) -> Iterator[Confirmed]:
    """Yield the suspected findings that a control, and a second try if they need one, have confirmed."""
    for harm in harms:
        finding = suspected_finding(harm, case)
        if finding is None or (harm.missing and harm.waited_s < wait_limit_s(harm, case)):
            continue
        for seen in case.record.all_of(SecondTry):
            if seen.control.problem or seen.first.began != harm.run.began:
                continue
            repeats = (other for other in harms if other.run.hits_of(seen.fault))
            suspected = (suspected_finding(other, case) for other in repeats)
            if not needs_second_try(finding) or finding.id in {other.id for other in suspected if other}:
                yield Confirmed(finding, harm.run, doubt=harm.run.doubt)


def needs_second_try(finding: TryFinding) -> bool:
    """Return False for a lost job, whose wait is too long to repeat."""
    return finding.kind != "lost-job"


def suspected_finding(harm: Harm, case: Case) -> TryFinding | None:
    """Return the finding that the calls of a run suggest, if a fault has hit a single place in it."""
    hit = next((call for call in harm.run.calls if call.fault and is_work(call)), None)
    if hit is None or len(harm.sites) != 1 or not harm.is_aimed or harm.run.was_paused:
        return None
    if case.experiment.method is Method.LOSE_JOB:  # the queue may still hold the job
        return None
    if harm.repeated is not None:
        return _repeated_write(harm, hit, case)
    if not harm.missing or harm.has_late_write:
        return None
    return _skipped_write(harm, hit, case) if case.site.is_awaited else _lost_job(harm, hit, case)


def _repeated_write(harm: Harm, hit: Call, case: Case) -> TryFinding | None:
    assert harm.repeated is not None
    run, usual, (first, second) = harm.run, case.usual, harm.repeated
    site, requests = usual.site_at(first, run.tree), run.requests_around(second)
    has_other_cause = has_slow_request(run, usual) or not set(requests) >= set(declined_requests(run, usual))
    if site is None or first.began >= hit.began or has_other_cause:  # a hit write has a control of its own
        return None
    if first.caller not in {call.caller for call in (hit, *run.tree.ancestors_of(hit))}:
        return None  # it has seen no failure, and has only served another service's repetition
    return new_finding(
        "unsafe-retry",
        first.caller,
        f"{first.caller} repeats {site.kind or 'a call'} to {first.callee} when its later "
        f"{case.site.kind or 'call'} to {hit.callee} fails. Then {describe_failure(run)}.",
        first.callee,
        site.kind,
        place=place_of(site, is_one_write=True),
        remedy=START_AGAIN_REMEDY,
        evidence=(f"In 2 of 2 tries, {first.callee} got the write twice, and no request failed.", CONTROL),
        calls=case.shown_calls(run),
        control_calls=case.shown_calls(usual.runs[-1]),
    )


def _skipped_write(harm: Harm, hit: Call, case: Case) -> TryFinding | None:
    run, site, usual = harm.run, case.site, case.usual
    request = site.request_behind(hit, run.tree)
    if request is None or request.outcome != "ok" or not was_taken_for_success(request, run, usual):
        return None
    if any(write.site == case.baseline.writes.site_of(hit) for write in harm.missing):
        return None  # the rule for failed writes knows more ways in which they are made up for
    (caller, callee), skipped = site.link, harm.missing[0].site
    return new_finding(
        "false-success",
        caller,
        f"{caller} reports success although its {site.kind or 'call'} to {callee} fails, and its "
        f"{skipped.kind or 'write'} to {skipped.link.callee} never follows. Then {describe_failure(run)}.",
        callee,
        site.kind,
        place=place_of(site),
        evidence=(
            f"{caller} answered {usual.kind_of(request) or 'the request'} as usual in 2 of 2 tries. "
            f"The write had not arrived {case.options.settle_s:g} s after the fault.",
            CONTROL,
        ),
        calls=case.shown_calls(run),
        control_calls=case.shown_calls(usual.runs[-1]),
    )


def _lost_job(harm: Harm, hit: Call, case: Case) -> TryFinding | None:
    run, site, skipped = harm.run, case.site, harm.missing[0].site
    worker, callee = site.link
    if skipped.link.caller != worker or skipped.is_awaited or not _has_finished_job(harm, hit, case):
        return None
    result = f"{skipped.kind or 'write'} to {skipped.link.callee}"
    return new_finding(
        "lost-job",
        worker,
        f"{worker} loses a job when its {site.kind or 'call'} to {callee} fails. "
        f"Then {describe_failure(run)}.",
        callee,
        site.kind,
        place=(site.kind or "call", *place_of(site)[1:]),
        remedy=ACKNOWLEDGE_REMEDY,
        evidence=(
            f"The job's {result} had not arrived after {wait_limit_s(harm, case):g} s. "
            "If a retry needs longer, raise --outage.",
            "Control: the tests passed afterwards, with a new job and without the fault.",
        ),
        calls=case.shown_calls(run),
        control_calls=case.shown_calls(case.usual.runs[-1]),
    )


def _has_finished_job(harm: Harm, hit: Call, case: Case) -> bool:
    """Return whether a worker has ended its job in the usual way, so that no queue can still hold it."""
    baseline, usual = case.baseline, case.usual
    calls = [call for period in case.record.periods for call in period.calls if call.began > hit.began]
    writes = [call for call in calls if call.caller == hit.caller and call.is_write and not call.fault]
    *_, last = (write for write in baseline.writes.expected if write.site.link.caller == hit.caller)
    next_began = min((run.began for run in case.record.runs if run.began > harm.run.began), default=None)
    own = (call for call in writes if next_began is None or call.began < next_began)
    ends = [call.began for call in own if baseline.writes.site_of(call) == last.site]
    if last != harm.missing[0] and not ends:
        return False
    until = math.inf if last == harm.missing[0] else ends[-1] + JOB_END_S
    unusual = (call for call in writes if usual.key_of(call) not in usual.seen and call.began <= until)
    return all(map(baseline.is_routine, unusual))  # any other write may have scheduled a retry
