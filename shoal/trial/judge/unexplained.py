"""Enforces the last rule of an experiment: harm that was seen needs a finding that explains it.

Each other rule knows one kind of bug, and stays silent if its evidence is incomplete. If silence meant a
pass, every gap in those rules would hide a bug. So harm without a finding makes the run undecided.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial

from shoal.scenario.schema.saved_finding import ERROR_KINDS
from shoal.trial.evidence.answers import declined_requests, has_unreadable_outcome
from shoal.trial.evidence.runs import describe_failure
from shoal.trial.findings import TryFinding, Unexplained
from shoal.trial.judge.breakage import describe_breakage, is_leftover, symptom_of
from shoal.trial.judge.conclusions import Case, OpenQuestion
from shoal.trial.judge.harm import Harm
from shoal.trial.judge.ids import BACKGROUND, UNEXPLAINED, broad_id, finding_id, is_covered, place_of
from shoal.trial.judge.kinds import BROKEN_KINDS
from shoal.trial.records import Breakage, FailedWithoutFault, KnownCause, Leftovers, UnclearExit
from shoal.trial.result import TESTS

LEFTOVERS = "The tests fail on what an interrupted run leaves behind. Give them new names in each run."
_LOSSES = ("false-success", "lost-job", "wrong-reply", "dropped-at-shutdown")
_REPETITIONS = ("unsafe-retry", "repeated-job", "wrong-reply")
_WRONG_DATA = ("false-success", "lost-job", "unsafe-retry", "repeated-job")
_OUTAGES = (*BROKEN_KINDS, "lasting-damage", "crash")
_CAUSES = {
    "missing-write": _LOSSES,
    "repeated-write": _REPETITIONS,
    "wrong-result": (*_LOSSES, *_REPETITIONS),
    "no-recovery": tuple(kind for kind in ERROR_KINDS if kind != "crash"),
}
"""The kinds of finding that can explain each effect."""


def is_explained(harm: Harm, shown: Sequence[TryFinding], case: Case) -> bool:
    """Return whether a finding explains a harm. ``shown`` are the findings of the harm's own experiment."""
    set_off = [found for seen in case.record.all_of(KnownCause) for found in seen.findings]
    if harm.effect == "no-recovery":  # Shoal has restarted a known culprit, and that has not helped
        set_off = [found for found in set_off if found.kind not in BROKEN_KINDS]
    own = [found for found in (*shown, *set_off) if not _would_hide_errors(harm, found, case)]
    if any(found.kind in _CAUSES[harm.effect] or _is_outage_behind(harm, found, case) for found in own):
        return True
    return any(_names_place(harm, case, found) for found in case.known.values())


def _would_hide_errors(harm: Harm, found: TryFinding, case: Case) -> bool:
    """Return whether an accepted finding of wrong data is all that stands for requests that keep failing."""
    if harm.effect != "no-recovery" or any(call.fault for call in harm.run.calls):
        return False
    is_accepted_data = found.kind in _WRONG_DATA and is_covered(found.id, case.options.accepted)
    return is_accepted_data and any(map(case.usual.is_in_trouble, harm.run.requests))


def _is_outage_behind(harm: Harm, found: TryFinding, case: Case) -> bool:
    """Return whether a broken service explains missing work. It explains no claim of a request."""
    if harm.effect == "no-recovery" or found.kind not in _OUTAGES:
        return False
    if any(call.fault for call in harm.run.calls) and any(site.parent for site in harm.sites):
        return False
    if not (harm.missing and is_covered(found.id, case.options.accepted)):
        return True
    return any(found.service in write.site.link for write in harm.missing)


def open_questions(harms: Sequence[Harm], remarks: Sequence[str], case: Case) -> Iterator[OpenQuestion]:
    """Describe the harm that its experiment has not explained. ``remarks`` say why no cause was found."""
    for harm in harms:
        if harm.effect == "no-recovery":
            name, summary = _lasting_failure(harm, case)
        else:
            name, summary = _wrong_data(harm, case)
        seen = Unexplained(
            id=name,
            summary=summary.replace(TESTS, case.name_of_tests),
            evidence=tuple(remarks),
            calls=case.shown_calls(harm.run),
            output=harm.run.output,
        )
        yield OpenQuestion(seen, partial(_names_place, harm, case), harm.run.doubt)
    for end in case.record.all_of(UnclearExit):
        seen = Unexplained(
            id=finding_id(UNEXPLAINED, end.service, place=["exit-0"]),
            summary=f"{end.service} exits with code 0 after {case.describe_event()}, and stays down.",
            evidence=(
                f"It may be a job. Without a fault, it was still running after {end.watched_s:.0f} s, "
                "which is too soon to tell. Raise --outage or --budget.",
            ),
        )
        yield OpenQuestion(seen, _is_crash_of(end.service))


def questions_of_unread_answers(case: Case) -> Iterator[OpenQuestion]:
    """Name the services whose answers the tests have objected to, if Shoal cannot read those answers."""
    if "" not in case.baseline.tests:
        return
    for run in (run for period in case.record.periods for run in period.own_runs):
        if not run.problem or run.was_paused or not has_unreadable_outcome(run, case.usual):
            continue
        unread = {request.callee for request in run.requests if not request.kind}
        if not (services := sorted(unread & case.usual.fronts or unread)):
            continue
        if not unread & case.usual.fronts and declined_requests(run, case.usual):
            continue  # the application has admitted its trouble, and only a fixture is unread
        seen = Unexplained(
            id=finding_id(UNEXPLAINED, "tests", services[0], place=["unread-answers"]),
            summary=f"After {case.describe_event()}, {describe_failure(run)}. Shoal cannot read the answers "
            f"of {services[0]}, so it cannot tell an error from wrong data.",
            evidence=("Let the tests call it without TLS, and in a protocol that Shoal reads.",),
            calls=case.shown_calls(run),
            output=run.output,
        )
        yield OpenQuestion(seen, lambda _: False)
        return


def _is_crash_of(service: str) -> Callable[[TryFinding], bool]:
    return lambda found: broad_id(found.id) == finding_id("crash", service)


def _names_place(harm: Harm, case: Case, found: TryFinding) -> bool:
    """Return whether a finding of any experiment names the place of a harm, and can have its effect."""
    if found.kind not in _CAUSES[harm.effect]:
        return False
    if not harm.is_aimed:  # a fault of a whole service fails every call, so any call of a request may be it
        requests = [site.parent or BACKGROUND for site in harm.sites if site.link.caller == found.service]
        requests += [write.trigger.kind for write in harm.missing]
        if found.kind == "lost-job":
            return BACKGROUND in requests
        prefixes = [
            finding_id(found.kind, found.service, found.callee, found.call, [one]) for one in requests
        ]
        return any(f"{found.id}:".startswith(f"{prefix}:") for prefix in prefixes)
    sites = list(harm.sites)
    if harm.repeated and (repeated := case.usual.site_at(harm.repeated.first, harm.run.tree)):
        sites.append(repeated)
    for site in sites:
        place = place_of(site, is_one_write=found.kind in _REPETITIONS)
        if found.kind == "lost-job":
            place = (site.kind or "call", *place[1:])
        if found.id == finding_id(found.kind, *site.link, site.kind, place):
            return True
    return False


def _wrong_data(harm: Harm, case: Case) -> tuple[str, str]:
    """Return the id and the summary of a failed run whose answers have shown no error."""
    summary = f"After {case.describe_event()}, {_describe_answers(harm, case)} {describe_failure(harm.run)}."
    if harm.missing:
        site = harm.missing[0].site
        summary += (
            f" The usual {site.kind or 'write'} from {site.link.caller} to {site.link.callee} never came."
        )
    elif harm.repeated:
        call, again = harm.repeated
        how_often = "twice" if call.request_digest == again.request_digest else "more often than usual"
        summary += f" {call.callee} got {case.usual.kind_of(call) or 'a write'} of {call.caller} {how_often}."
    if not harm.sites:
        experiment = case.experiment
        service, callee = experiment.caller or experiment.service, experiment.caller and experiment.service
        return finding_id(UNEXPLAINED, service, callee, place=[harm.effect]), summary
    site = harm.sites[-1]  # of several sites that a fault has hit, the last is also tried alone
    return finding_id(UNEXPLAINED, *site.link, site.kind, [*place_of(site), harm.effect]), summary


def _describe_answers(harm: Harm, case: Case) -> str:
    """Say what the tests were told, up to the word that leads over to their failure."""
    run, usual = harm.run, case.usual
    refused = [request for request in run.requests if request.outcome == "refused"]
    unusual = [request for request in refused if not usual.is_usual_answer(request)]
    if request := next(iter(unusual + declined_requests(run, usual)), None):
        return (
            f"{usual.kind_of(request) or 'a request'} was answered with {request.status or 'a refusal'}, and"
        )
    if not all(map(usual.is_usual_answer, run.requests)):
        return "the last attempt of each request got an answer, but"
    if not all(request.kind for request in run.requests):
        return "each request got an answer, which Shoal cannot read, but"
    return "each request got a usual status, but"


def _lasting_failure(harm: Harm, case: Case) -> tuple[str, str]:
    """Return the id and the summary of a failure from which the application has not recovered."""
    record, run = case.record, harm.run
    breakages = [seen for seen in record.all_of(Breakage) if seen.last is run]
    leftovers = [seen for seen in record.all_of(Leftovers) if seen.failed is run]
    if leftovers or any(is_leftover(seen, case) for seen in breakages):
        summary = f"After {case.describe_event()}, {describe_failure(run)} again and again. {LEFTOVERS}"
        return finding_id(UNEXPLAINED, "tests", place=["leftovers"]), summary
    service, symptom = symptom_of(run, case)
    if any(seen.failed is run for seen in record.all_of(FailedWithoutFault)):
        summary = f"After {case.options.outage_s:g} s without any request or fault, {describe_failure(run)}."
        return finding_id(UNEXPLAINED, service, place=[*symptom, "after-idle"]), summary
    summary = f"The tests did not pass again on the same data after {case.describe_event()}."
    summary = " ".join([summary, *map(describe_breakage, breakages)])
    return finding_id(UNEXPLAINED, service, place=[*symptom, harm.effect]), summary
