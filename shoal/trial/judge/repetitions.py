"""Judges a write that has arrived twice, because of a retry or because a job was delivered again."""

from collections.abc import Iterator, Sequence

from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import UserTestsResult, describe_failure
from shoal.trial.evidence.sites import CallSite
from shoal.trial.findings import NotTested
from shoal.trial.judge.conclusions import Case, Conclusion, Confirmed, Undecided
from shoal.trial.judge.ids import place_of
from shoal.trial.judge.kinds import new_finding
from shoal.trial.plan.experiment import Method
from shoal.trial.records import RepeatedWrite, Repetition

CLAIM = "claim"
"""The place in the id of a job that is delivered again after a kill, and is then skipped."""
CLAIM_REMEDY = "Mark a job as taken or done only in the write that stores its result, or let the mark expire."


def kind_of_repetition(attempt: RepeatedWrite, method: Method) -> str:
    """Return the kind of finding for an attempt that has shown harm."""
    if method is not Method.KILL_AFTER_WRITE:
        return "unsafe-retry"
    return "lost-job" if attempt.missing else "repeated-job"


def place_of_repetition(attempt: RepeatedWrite, case: Case) -> Sequence[str]:
    """Return the place in the id of the finding for an attempt that has shown harm."""
    if attempt.missing:
        return [CLAIM]
    is_hit = attempt.write is attempt.faulted.hit
    site = None if is_hit else case.usual.site_at(attempt.write, attempt.faulted.run.tree)
    return place_of(site or case.site, is_one_write=True)


def judge_repetition(seen: Repetition, case: Case) -> Iterator[Conclusion]:
    """Report a repetition after which the tests fail twice, if they pass when the write arrives once."""
    first, control, second = seen.first, seen.control, seen.second
    if first.failed is None or not (first.retry or first.failed.was_paused):
        return
    call, kind = first.write, kind_of_repetition(first, case.experiment.method)
    name = case.usual.kind_of(call) or "a call"
    what = f"whether {call.caller} can safely repeat {name} to {call.callee}"
    if first.is_result_unread:
        yield NotTested(what, "the tests gave up before the job was done", kind=kind)
    elif not first.shows_harm:
        yield NotTested(what, "the tests failed after their pause, although it was not repeated", kind=kind)
    elif control is None or control.failed is not None:
        if control is not None and control.failed is not None and control.failed.doubt:
            yield Undecided(f"{control.failed.doubt}. So the control does not count", may_repeat=True)
        yield NotTested(what, "the tests also fail if it arrives only once", kind=kind)
    elif second is None or not second.shows_harm or second.missing != first.missing:
        reason = f"the tests failed once after {call.caller} had repeated {name}, but not again"
        yield Undecided(reason, may_repeat=True)
    elif second.missing:
        yield _unfinished_job(second, second.missing, control, case)
    else:
        yield _harmful_repetition(second, control, case)


def _unfinished_job(
    attempt: RepeatedWrite, missing: CallSite, control: RepeatedWrite, case: Case
) -> Confirmed:
    run, (worker, callee) = attempt.faulted.run, case.site.link
    finding = new_finding(
        "lost-job",
        worker,
        f"{worker} does not finish a job when it is killed after {case.site.kind or 'a call'} to {callee}: "
        f"its {missing.kind or 'call'} to {missing.link.callee} never follows.",
        callee,
        case.site.kind,
        place=[CLAIM],
        remedy=CLAIM_REMEDY,
        evidence=(
            f"In 2 of 2 tries, {describe_failure(run)}.",
            "Control: the tests passed when it was killed before that write instead.",
        ),
        calls=case.shown_calls(run),
        control_calls=case.shown_calls(control.faulted.run),
    )
    return Confirmed(finding, run, doubt=run.doubt)


def _harmful_repetition(attempt: RepeatedWrite, control: RepeatedWrite, case: Case) -> Confirmed:
    assert attempt.retry is not None
    assert attempt.failed is not None
    (first, second), failed, run = attempt.retry, attempt.failed, attempt.faulted.run
    name, failure = case.usual.kind_of(first) or "a call", describe_failure(failed)
    if case.experiment.method is Method.KILL_AFTER_WRITE:
        summary = (
            f"{first.caller} does a job twice when it is killed after {name} to {first.callee}. "
            f"Then {failure}."
        )
        instead = "it was killed before that write instead"
    else:
        circumstances = _describe_retry(attempt.retry, run, failure, case)
        summary = f"{first.caller} repeats {name} to {first.callee} {circumstances}"
        instead = "the request was lost instead"
    arrivals = f"{name} twice" if first.kind else f"two calls of about {first.request_size} bytes"
    finding = new_finding(
        kind_of_repetition(attempt, case.experiment.method),
        first.caller,
        summary,
        first.callee,
        case.usual.kind_of(first),
        place=place_of_repetition(attempt, case),
        evidence=(
            f"{first.callee} got {arrivals} within {1000 * (second.began - first.began):,.0f} ms. "
            f"In 2 of 2 tries, {failure}.",
            f"Control: the tests passed when {instead}, so that the write arrived once.",
        ),
        calls=case.shown_calls(run),
        control_calls=case.shown_calls(control.faulted.run),
    )
    return Confirmed(finding, failed, None if failed is run else "stays broken", doubt=failed.doubt)


def _describe_retry(retry: Retry, run: UserTestsResult, failure: str, case: Case) -> str:
    """Say when a caller retries, and what follows from that."""
    is_lost = case.experiment.method is Method.LOSE_REPLY
    when = "when the reply is lost" if is_lost else "when the reply is late"
    if not retry.first.fault:
        when = f"when it fails after its {case.site.kind or 'call'} was done"
    around = run.requests_around(retry.second)
    requests = [request for request in around if request.kind and request is not retry.first]
    if not (requests and case.site.is_awaited):
        return f"{when}. Then {failure}."
    if requests[-1].outcome == "ok":
        return f"{when}. The request succeeded, but {failure}."
    return f"{when}. The write was done, but the request was refused with {requests[-1].status}."
