"""Judges what becomes of the job or the request that a service has when it is killed or stopped."""

from collections.abc import Iterator

from shoal.trial.evidence.runs import describe_failure
from shoal.trial.findings import NotTested
from shoal.trial.judge.conclusions import Case, Conclusion, Confirmed
from shoal.trial.judge.kinds import new_finding
from shoal.trial.plan.experiment import Method
from shoal.trial.records import JobInterrupted, StoppedDuringRequest

AT_KILL = "kill"
"""The place in the id of a job that is not delivered again after a kill."""


def judge_interrupted_job(seen: JobInterrupted, case: Case) -> Iterator[Conclusion]:
    """Report a job that the tests miss, and that a worker which works again has not taken again."""
    worker, run = case.experiment.service, seen.run
    is_killed = case.experiment.method is Method.KILL_DURING_JOB
    kind, how = ("lost-job", "killed") if is_killed else ("dropped-at-shutdown", "told to stop")
    if seen.is_taken_again or not seen.takes_new_jobs:
        return
    if not run.problem:
        if not seen.was_unfinished:
            yield NotTested(
                f"whether {worker} can lose a job when it is {how}", "its job was over too soon", kind=kind
            )
        return
    finding = new_finding(
        kind,
        worker,
        f"{worker} loses its job when it is {how}: "
        f"it had not taken the job again after {seen.waited_s:.0f} s.",
        seen.first_mark.callee,
        seen.first_mark.kind,
        place=[AT_KILL] if is_killed else (),
        evidence=(
            f"{worker} was restarted at once and takes new jobs, but {describe_failure(run)}.",
            "Control: the tests passed after a kill of the idle worker.",
        ),
        calls=case.shown_calls(run),
        control_calls=case.shown_calls(seen.control),
    )
    stays_broken = seen.later is not None and bool(seen.later.problem)
    yield Confirmed(finding, run, "stays broken" if stays_broken else None, doubt=run.doubt)


def judge_stop_during_request(seen: StoppedDuringRequest, case: Case) -> Iterator[Conclusion]:
    """Warn of a request whose connection breaks at a stop, and that is answered without the stop."""
    if seen.stopped.request.outcome != "broken" or seen.control.request.answered is None:
        return
    service, kind = case.experiment.service, case.usual.kind_of(seen.stopped.request)
    finding = new_finding(
        "dropped-at-shutdown",
        service,
        f"{service} drops an open {kind} when it is told to stop.",
        call=kind,
        evidence=("The connection ended without a reply. Control: without the stop, the reply came.",),
        calls=case.shown_calls(seen.stopped.run),
        control_calls=case.shown_calls(seen.control.run),
    )
    yield Confirmed(finding, seen.stopped.run)
