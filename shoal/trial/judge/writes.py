"""Judges what a caller makes of a failed call: a storm of retries, a false success, a half-done request."""

from collections.abc import Iterator

from shoal.trial.evidence.hidden_errors import ErrorHidden, has_ignored_error
from shoal.trial.evidence.lost_writes import Aftermath, request_reported_as_done
from shoal.trial.evidence.retries import count_attempts, fails_without_retry, find_retry, is_retry_storm
from shoal.trial.evidence.runs import describe_failure
from shoal.trial.findings import NotTested, Unexplained
from shoal.trial.judge.conclusions import (
    Case,
    Conclusion,
    Confirmed,
    Measured,
    OpenQuestion,
    Remark,
    Undecided,
)
from shoal.trial.judge.ids import UNEXPLAINED, finding_id, place_of
from shoal.trial.judge.kinds import new_finding
from shoal.trial.plan.experiment import Method
from shoal.trial.records import CallsFailed, ReplyLost, WriteFailed

UNAVAILABLE = 503
CONFIRM_REMEDY = (
    "Answer only after the receiver has confirmed the message, or send it from an outbox. "
    "With RabbitMQ, turn on publisher confirms; with Kafka, set `acks=all`, and wait for the result."
)
WRITE_STAYS = "the request then fails, although its write is done"


def judge_lost_reply(seen: ReplyLost, case: Case) -> Iterator[Conclusion]:
    """Name a write that stays although its request fails. Work outside the network may then be missing."""
    site = case.site
    if fails_without_retry(seen.faulted, site, case.usual):
        yield Measured(site, {"retries": 0})
        is_passed_on = site.kind == site.parent  # as by a proxy
        if site.kind and not is_passed_on and case.options.replayed is None:
            what = f"what {site.parent} of {site.link.caller} leaves undone after a lost reply to {site.kind}"
            yield NotTested(what, WRITE_STAYS, kind="half-done", call=site.kind)


def judge_failed_calls(seen: CallsFailed, case: Case) -> Iterator[Conclusion]:
    """Count the retries of a call that has failed each time, and warn of a storm."""
    site, (run, _, hit) = case.site, seen.faulted
    caller, callee = site.link
    attempts = count_attempts(hit, run.tree, case.usual)
    has_arrived = find_retry(hit, run.tree, case.usual) is not None
    values = {
        "retries": None if site.is_blocking else attempts.made - 1,
        "retry_pause_s": None if attempts.pause_s is None else round(attempts.pause_s, 3),
        "is_optional": None if has_arrived or site.is_blocking else not run.problem,
    }
    yield Measured(site, values)
    is_counted = any(
        write.in_time and write.site.link.caller == caller for write in case.baseline.writes.expected
    )
    if run.problem and caller in case.baseline.workers and not (site.is_blocking or is_counted):
        what = f"whether {caller} finishes a job after a failed call to {callee}"
        yield NotTested(what, "its jobs end in no write that Shoal can count", kind="lost-job")
    if attempts.pause_s is not None and is_retry_storm(attempts, site, case.baseline.took_s):
        finding = new_finding(
            "retry-storm",
            caller,
            f"{caller} tried {site.kind} to {callee} {attempts.made} times while it failed, "
            f"with pauses of {1000 * attempts.pause_s:.0f} ms.",
            callee,
            site.kind,
            evidence=(f"Control: without the fault, it makes {site.per_request} of these calls.",),
            calls=case.shown_calls(run),
            control_calls=case.shown_calls(case.usual.runs[-1]),
        )
        yield Confirmed(finding)


def suspected_kind(aftermath: Aftermath) -> str:
    """Return "false-success" or "half-done" for as long as nothing has made up for a failed write."""
    if aftermath.doubt_about_success == "":
        return "" if aftermath.has_write_arrived() else "false-success"
    return "half-done" if aftermath.staying_writes() else ""


def judge_failed_write(seen: WriteFailed, case: Case) -> Iterator[Conclusion]:
    """Report a request that claims a write which it has not made, or that has made only some writes."""
    site = case.site
    if doubt := seen.aftermath.doubt_about_success:
        yield Remark(f"{site.link.caller} may hide a failed {site.kind or 'call'}, but {doubt}.")
    kind = suspected_kind(seen.aftermath)
    if kind == "half-done":
        yield _judge_half_done(seen.aftermath, case)
    elif kind == "false-success":
        yield _judge_false_success(seen, case)


def _judge_false_success(seen: WriteFailed, case: Case) -> Conclusion:
    site, control, second = case.site, seen.control, seen.second
    (caller, callee), call = site.link, site.kind or ("message" if site.is_one_way else "call")
    request = request_reported_as_done(second, site, case.usual) if second else None
    if second is None or request is None or control is None or control.problem:
        return Undecided(f"{caller} reported success without its {call} once, but not again", may_repeat=True)
    how = f"gets status {UNAVAILABLE}" if case.experiment.method is Method.ANSWER_503 else "is lost"
    finding = new_finding(
        "false-success",
        caller,
        f"{caller} reports success although its {call} to {callee} {how}. "
        f"Then {describe_failure(second.run)}.",
        callee,
        site.kind,
        place=place_of(site),
        remedy=CONFIRM_REMEDY if site.is_one_way else "",
        evidence=(
            f"{caller} answered {case.usual.kind_of(request)} with {request.status or 'success'} "
            f"in 2 of 2 tries. The {call} did not arrive {_watched_period(case)}.",
            f"Control: the tests passed in between, when the {call} arrived.",
        ),
        calls=case.shown_calls(second.run),
        control_calls=case.shown_calls(control),
    )
    return Confirmed(finding, second.run, doubt=second.run.doubt)


def _watched_period(case: Case) -> str:
    if case.baseline.is_application_inside_tests:
        return "before the tests ended"
    return f"in the next {case.options.settle_s:g} s"


def judge_hidden_error(seen: ErrorHidden, case: Case) -> Conclusion:
    """Report a write whose error nobody inside the tests notices. No packet shows who overlooks it."""
    site, run = case.site, seen.lost_request.run
    if not (run.problem and has_ignored_error(seen.lost_reply, site, case.usual)):
        return Undecided(f"the tests missed a lost {site.kind} once, but not again", may_repeat=True)
    question = Unexplained(
        id=finding_id(UNEXPLAINED, *site.link, site.kind, [*place_of(site)[1:], "ignored-error"]),
        summary=f"Either the application inside the tests reports success although its {site.kind} to "
        f"{site.link.callee} is lost, or a test ignores the error. Then {describe_failure(run)}.",
        evidence=(
            "Control: in 2 of 2 tries, the tests passed when only the reply was lost, with the same error.",
            "Shoal does not see the answer. If the test checks it, the application hides the error.",
        ),
        calls=case.shown_calls(run),
        output=run.output,
    )
    return OpenQuestion(question, lambda _: False, run.doubt)


def _judge_half_done(aftermath: Aftermath, case: Case) -> Conclusion:
    site, staying = case.site, aftermath.staying_writes()[0]
    (caller, callee), earlier, missing = site.link, case.usual.kind_of(staying), site.kind or "call"
    if later := aftermath.unclear_write(staying):
        what = f"whether {site.parent} of {caller} leaves its {earlier} without its {missing}"
        because = f"Shoal cannot tell whether the {case.usual.kind_of(later)} that followed repairs that"
        return NotTested(what, because, kind="half-done")
    evidence = [
        f"Shoal made that {missing} fail. It saw no repetition {_watched_period(case)}, "
        "and no write that undoes the first."
    ]
    unclear = [name for name, source in ((earlier, staying), (missing, site)) if source.is_effect_unknown]
    evidence += [f"Shoal cannot tell whether the {name} writes anything." for name in dict.fromkeys(unclear)]
    finding = new_finding(
        "half-done",
        caller,
        f"{caller} leaves {site.parent or 'a request'} half done: its {earlier} to {staying.callee} stays, "
        f"and its {'next ' if missing == earlier else ''}{missing} to {callee} never follows.",
        callee,
        site.kind,
        place=place_of(site),
        evidence=tuple(evidence),
        calls=case.shown_calls(aftermath.faulted.run),
        control_calls=case.shown_calls(case.usual.runs[-1]),
    )
    return Confirmed(finding, aftermath.faulted.run, doubt=aftermath.faulted.run.doubt)
