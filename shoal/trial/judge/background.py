"""Judges a job or a periodic task that has met a long outage of a server which it needs."""

from shoal.trial.evidence.background import PeriodicCallEnded
from shoal.trial.evidence.runs import describe_failure
from shoal.trial.findings import Unexplained
from shoal.trial.judge.conclusions import Case, OpenQuestion
from shoal.trial.judge.ids import BACKGROUND, UNEXPLAINED, broad_id, finding_id, place_of
from shoal.trial.judge.kinds import BROKEN_KINDS
from shoal.trial.records import JobAbandoned


def question_of_abandoned_job(seen: JobAbandoned, case: Case) -> OpenQuestion:
    """Show a job that may have been dropped. It may also have been put aside, so it accuses nobody."""
    run, site, waited_s = seen
    worker, server = site.link
    harm = Unexplained(
        id=finding_id(UNEXPLAINED, worker, server, site.kind, [*place_of(site), "abandoned-job"]),
        summary=f"During {case.describe_event()}, the requests were answered, but {describe_failure(run)}. "
        f"{worker} has not called {server} for that job since.",
        evidence=(f"Shoal waited {waited_s:g} s after the outage. If a retry needs longer, raise --outage.",),
        calls=case.shown_calls(run),
        output=run.output,
    )
    lost_job = finding_id("lost-job", worker, server)
    return OpenQuestion(harm, lambda found: broad_id(found.id) == lost_job, run.doubt)


def question_of_periodic_call(seen: PeriodicCallEnded, case: Case) -> OpenQuestion:
    """Show a periodic task that seems to have died. It may also have been meant to end, or to back off."""
    caller, server = seen.link
    harm = Unexplained(
        id=finding_id(UNEXPLAINED, caller, server, seen.kind, [BACKGROUND, "stopped"]),
        summary=f"{caller} has not sent its periodic {seen.kind} to {server} again after "
        f"{case.describe_event()}. The tests pass all the same.",
        evidence=(
            f"It came every {seen.period_s:.0f} s before, and Shoal waited {seen.waited_s:.0f} s.",
            "Let the task go on after an error. If its back-off needs longer, raise --outage.",
        ),
    )
    causes = {finding_id(kind, caller, server) for kind in BROKEN_KINDS}
    return OpenQuestion(harm, lambda found: found.id in causes)
