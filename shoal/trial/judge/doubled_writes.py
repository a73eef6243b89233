"""Reports a write that has taken effect twice, although no test has objected to that.

A store's own reply proves it. Where only the callee knows what a call does, the run is undecided.
"""

from collections.abc import Iterator

from shoal.cluster.calls.entries import is_work, link_of
from shoal.trial.evidence.doubled_writes import DoubledWrite, DoubledWriteFinder
from shoal.trial.evidence.second_effect import SecondEffect
from shoal.trial.findings import Unexplained
from shoal.trial.judge.conclusions import Case, Confirmed, OpenQuestion
from shoal.trial.judge.ids import UNEXPLAINED, finding_id, place_of
from shoal.trial.judge.kinds import new_finding
from shoal.trial.plan.experiment import Method
from shoal.trial.result import TESTS

_SEEN = {
    SecondEffect.ADDED: "Each execution of it adds to the data, and nothing has undone one of them.",
    SecondEffect.STORED_COUNT: "A later write may hold the second answer. If it is an id, no harm is done.",
    SecondEffect.OTHER_CONTENT: "The second had another key or content, so nothing marks it as a retry.",
    SecondEffect.OTHER_REPLY: "The two answers had different numbers or ids.",
    SecondEffect.OTHER_DATA: "A later read got another reply than it does without the fault.",
    SecondEffect.UNSEEN: "Shoal saw no idempotency key, and no answer shows that it was done only once.",
}
KEY_REMEDY = "Store the key in the same write as the result, and skip a request whose key is there."
HOW_TO_DECIDE = (
    "Send the same idempotency key with each attempt, or let the test read the result back and count it. "
    "If the repetition is harmless, accept it."
)


def find_doubled_writes(case: Case) -> Iterator[DoubledWrite]:
    """Yield the doubled writes of each run in which a fault of the experiment has hit a call."""
    for period in case.record.periods:
        for run in period.own_runs:
            if run.only and not run.problem:
                continue  # the whole command follows, and may read the result
            hits = (call for call in run.calls if call.fault in case.record.fault_names and is_work(call))
            if hit := next(hits, None):
                calls = [call for call in period.calls if call.began >= run.began]
                later_runs = [other for other in period.runs if other.began > run.began]
                yield from DoubledWriteFinder(run, hit, calls, later_runs, case.baseline).find()


def judge_doubled_write(doubled: DoubledWrite, case: Case) -> Confirmed | OpenQuestion:
    """Return an error if the second effect is certain, and else a question that names the write."""
    site, run, write = doubled.site, doubled.run, doubled.writes.first
    is_of_job = doubled.is_of_second_job or case.experiment.method is Method.KILL_AFTER_WRITE
    place = place_of(site, is_one_write=True)
    name = case.usual.kind_of(write) or "a call that Shoal cannot read"
    cause = f"After {case.describe_event()}, {site.link.caller} "
    if is_of_job:
        cause += "does its job again"
    else:
        cause += f"repeats {site.kind or 'a call'} to {site.link.callee}"
    evidence = [f"{write.callee} answered both executions with success. {_SEEN[doubled.effect]}"]
    if not run.problem:
        evidence.append("The tests passed all the same.")
    if doubled.effect is SecondEffect.ADDED and (doubled.is_served_twice or not doubled.has_key):
        kind, remedy = "repeated-job" if is_of_job else "unsafe-retry", ""
        culprit, call = site.link, site.kind
        if doubled.has_key:
            cause += f" with the same key, which {write.caller} ignores"
            kind, remedy = "unsafe-retry", KEY_REMEDY
            culprit, call, place = link_of(write), case.usual.kind_of(write), (site.kind,)
        finding = new_finding(
            kind,
            culprit.caller,
            f"{cause}, so {name} takes effect twice in {write.callee}.",
            culprit.callee,
            call,
            place=place,
            remedy=remedy,
            evidence=tuple(evidence),
            calls=case.shown_calls(run),
            control_calls=case.shown_calls(case.usual.runs[-1]),
        )
        return Confirmed(finding)
    summary = f"{cause}, so {name} may take effect twice in {write.callee}."
    question = Unexplained(
        id=finding_id(UNEXPLAINED, *site.link, site.kind, [*place, "repeated-write"]),
        summary=summary.replace(TESTS, case.name_of_tests),
        evidence=(*evidence, HOW_TO_DECIDE),
        calls=case.shown_calls(run),
    )
    causes = {finding_id(kind, *site.link, site.kind, place) for kind in ("unsafe-retry", "repeated-job")}
    causes.add(finding_id("unsafe-retry", *link_of(write), case.usual.kind_of(write), [site.kind]))
    return OpenQuestion(question, lambda found: found.id in causes)
