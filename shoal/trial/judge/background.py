"""Judges a job that has met a long outage of a server which it needs."""

from __future__ import annotations

from shoal.trial.evidence.runs import describe_failure
from shoal.trial.findings import Unexplained
from shoal.trial.judge.conclusions import Case, OpenQuestion
from shoal.trial.judge.ids import UNEXPLAINED, broad_id, finding_id, place_of
from shoal.trial.records import JobAbandoned


def question_of_abandoned_job(seen: JobAbandoned, case: Case) -> OpenQuestion:
    """Show a job that may have been dropped. It may also have been put aside, so it accuses nobody."""
    run, site, waited_s = seen
    worker, server = site.link
    harm = Unexplained(
        id=finding_id(UNEXPLAINED, worker, server, site.kind, [*place_of(site), "abandoned-job"]),
        summary=f"During {case.describe_event()}, no request got an error, but {describe_failure(run)}. "
        f"{worker} has not called {server} for that job since.",
        evidence=(f"Shoal waited {waited_s:g} s after the outage. If a retry needs longer, raise --outage.",),
        calls=case.shown_calls(run),
        output=run.output,
    )
    lost_job = finding_id("lost-job", worker, server)
    return OpenQuestion(harm, lambda found: broad_id(found.id) == lost_job, run.doubt)
