"""Judges an application that has not recovered from a fault."""

from collections.abc import Iterator

from shoal.cluster.calls.entries import Link
from shoal.trial.evidence.breakage import failure_signature
from shoal.trial.evidence.runs import UserTestsResult, describe_failure
from shoal.trial.findings import NotTested, TryFinding
from shoal.trial.judge.conclusions import Case, Conclusion, Confirmed, Remark, RowFields, Undecided
from shoal.trial.judge.ids import BACKGROUND, broad_id, finding_id
from shoal.trial.judge.kinds import BROKEN_KINDS, new_finding
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.records import Breakage, FollowUps, KnownCause, Recovery

NAMED_CALLS_MAX = 3
AT_RESTART = ("restart",)
"""The place in the id of a caller that stays broken after its connections have ended."""
_SILENT_METHODS = (
    *(Method.HOLD_REPLY, Method.HOLD_CONNECT, Method.LATE_REPLY, Method.LOSE_SILENTLY, Method.FREEZE),
    *(Method.SLOW, Method.DROP, Method.LOSE_REPLIES, Method.DROP_IDLE),
)
_RESTARTS_AT_A_CALL = (Method.FIRST_RECONNECTION, Method.SHUTDOWN, Method.KILL_AFTER_WRITE)
DAMAGE_REMEDY = (
    "Leave nothing behind that blocks later requests: give a lock its expiry in the command that takes it, "
    "and make writes that belong together in one transaction."
)


def kind_of_breakage(method: Method) -> str:
    """Return the kind of finding for a caller that does not connect again after an experiment."""
    kinds = {
        Method.NEW_ADDRESS: "stale-address",
        Method.LONG_OUTAGE: "gives-up",
        Method.ABSENT_AT_START: "start-order",
        Method.LOSE_HOST: "dead-connection",
    }
    return kinds.get(method, "stays-broken")


def place_of_breakage(experiment: Experiment) -> tuple[str, ...]:
    """Return the place in the id of `stays-broken`: the request that a fault hits, and its sort of trouble.

    The symptoms cannot tell two such bugs apart. So one bug has an id for each place that sets it off.
    """
    site, is_silent = experiment.site, experiment.method in _SILENT_METHODS
    if site is None or site.is_blocking or experiment.method in _RESTARTS_AT_A_CALL:
        return ("timeout",) if is_silent else AT_RESTART
    return site.parent or BACKGROUND, "timeout" if is_silent else "error"


def describe_breakage(seen: Breakage) -> str:
    """Say what was still wrong, and how long after the fault."""
    signs = [describe_failure(seen.last)] if seen.last.problem else []
    signs += [f"{name} was {state}" for name, state in seen.ailing.items()]
    return f"{seen.waited_s:.0f} s after the fault had ended, {' and '.join(signs)}."


def is_culprit_evident(seen: Breakage, case: Case) -> bool:
    """Return whether the culprit was visibly broken, so that its restart has done more than to clear data."""
    culprit, symptoms = seen.culprit, seen.symptoms
    if not culprit:
        return False
    if culprit in seen.ailing_services or all(link.callee != culprit for link in case.baseline.links):
        return True
    lacks_calls = any(link.caller == culprit for link, _ in symptoms.missing)
    return lacks_calls and any(culprit in link for link in symptoms.failing)


def may_be_damaged_data(seen: Breakage, case: Case) -> bool:
    """Return whether data seems to be at fault: no restart has helped, or only one that can clear a store."""
    if not seen.may_be_leftovers or seen.symptoms.unreached or is_culprit_evident(seen, case):
        return False
    is_store = all(link.caller != seen.culprit for link in case.baseline.links)
    return not seen.culprit or (is_store and seen.faulted is not None)


def do_controls_show_damage(seen: Breakage) -> bool:
    """Return whether the tests get over the same failure, if it leaves no write half done."""
    has_failed = seen.faulted is not None and bool(seen.faulted.run.problem)
    return bool(seen.damage_controls) and all(
        (control.interrupted.problem or not has_failed) and not control.later.problem
        for control in seen.damage_controls
    )


def servers_of_culprit(seen: Breakage, case: Case) -> list[str]:
    """Return the targets of the fault that the culprit calls."""
    callees = (link.callee for link in case.baseline.links if link.caller == seen.culprit)
    return [callee for callee in callees if callee in case.experiment.services]


def symptom_of(run: UserTestsResult, case: Case) -> tuple[str, list[str]]:
    """Return the service and the place at which a run first differs from the usual runs.

    The place is the first request with an unusual answer, and the last call for it. Unlike the fault, it is
    the same for all experiments that set off one bug.
    """
    usual, experiment = case.usual, case.experiment
    for request in run.requests:
        if not usual.is_usual_answer(request):
            inner = [call for call in run.calls if call is not request and run.tree.root_of(call) is request]
            return request.callee, [usual.kind_of(call) or "call" for call in (request, *inner[-1:])]
    parent = experiment.site.parent if experiment.site else ""
    return experiment.caller or experiment.service, [parent or BACKGROUND]


def is_leftover(seen: Breakage, case: Case) -> bool:
    """Return whether the tests fail just as they do after a control that has harmed no service."""
    failed = (control.later for control in seen.damage_controls if control.later.problem)
    signatures = [failure_signature(run, case.usual) for run in failed]
    return seen.is_known_leftover or failure_signature(seen.last, case.usual) in signatures


def judge_recovery(seen: Recovery) -> Conclusion:
    """Give the time that the application took to recover, if Shoal has seen that it was short enough."""
    if seen.is_seen_late:
        return Undecided(
            "another copy has held up the tests, so the time to recover is unknown", may_repeat=True
        )
    return RowFields({"recovered_s": round(seen.after_s, 1)})


def judge_known_cause(seen: KnownCause, case: Case) -> Iterator[Conclusion]:
    """Say which earlier findings have shown again, and what they hide."""
    for finding in seen.findings:
        name = broad_id(finding.id) if finding.kind == "stays-broken" else finding.id
        yield Remark(f"it has set off {name} again")
        if case.options.replayed is not None:
            continue
        if finding.kind in (*BROKEN_KINDS, "lasting-damage", "lost-job"):
            yield NotTested(f"whether {finding.service} recovers from similar faults", f"{name} hides that")
        is_alike = finding.kind == kind_of_breakage(case.experiment.method) == "stays-broken"
        if is_alike and case.record.restarts and (here := _at_this_place(finding, case)).id not in case.known:
            yield Confirmed(here)


def _at_this_place(known: TryFinding, case: Case) -> TryFinding:
    """Return a known breakage under the id of an experiment, so that the first run names all ids."""
    return new_finding(
        known.kind,
        known.service,
        f"{known.service} is also broken after {case.describe_event(known.callee)}.",
        known.callee,
        known.call,
        place=place_of_breakage(case.experiment),
        evidence=(f"Shoal restarted {known.service} without waiting, because of {known.id}.",),
    )


def judge_breakage(seen: Breakage, case: Case) -> Iterator[Conclusion]:
    """Name the cause of a lasting failure, or say why that is not possible."""
    last = seen.last
    yield RowFields({"new_lines": seen.lines, "failed_tests": last.failed_tests, "output": last.output})
    if last.doubt:
        yield Undecided(f"{last.doubt}. So this does not count: {describe_breakage(seen)}", may_repeat=True)
    elif is_leftover(seen, case):
        return
    elif seen.wears_out:
        yield Remark("The tests also begin to fail without a fault, if they run as often.")
    elif do_controls_show_damage(seen) or (seen.lifetime_s and not seen.may_be_leftovers):
        yield Confirmed(_damaged_data(seen, case), last, "stays broken")
    elif seen.lifetime_s or may_be_damaged_data(seen, case):
        yield Remark(
            "Either the fault has damaged the stored data, "
            "or the tests fail on what their failed run has left behind."
        )
    elif accepted := _accepted_breakage(seen, case):
        yield Remark(f"This may be {accepted.id} again, or another bug that it hides.")
    elif seen.culprit:
        yield from _judge_culprit(seen, case)
    else:
        yield Confirmed(_beyond_restarts(seen, case), last, "stays broken")


def _accepted_breakage(seen: Breakage, case: Case) -> TryFinding | None:
    """Return the accepted finding that the culprit does not reconnect, if that may be the only cause."""
    link = _broken_link(seen, case)
    broad = finding_id("stays-broken", *link)
    known = [found for found in case.known.values() if broad_id(found.id) == broad]
    if not known or case.experiment.method is Method.LOSE_HOST:
        return None  # after a lost host, Shoal gets here only if the culprit has not noticed the loss
    is_other_kind = _broken_caller(seen, link, case).kind != "stays-broken"
    return known[0] if is_other_kind and all(found.is_accepted for found in known) else None


def _judge_culprit(seen: Breakage, case: Case) -> Iterator[Confirmed]:
    if len(servers_of_culprit(seen, case)) <= 1:
        finding = _broken_caller(seen, _broken_link(seen, case), case)
        earlier = () if finding.kind in ("stale-address", "start-order") else seen.earlier
        yield Confirmed(finding, seen.last, "stays broken", earlier)
        return
    # A finding about several servers counts only if none of them causes it alone.
    for follow_ups in case.record.all_of(FollowUps):
        exact = (
            found
            for found in follow_ups.findings
            if found.kind in BROKEN_KINDS and found.service == seen.culprit
        )
        finding = next(exact, None) or _broken_caller(seen, Link(seen.culprit, ""), case)
        yield Confirmed(finding, seen.last, "stays broken")


def _broken_link(seen: Breakage, case: Case) -> Link:
    symptoms, touched = seen.symptoms, {*case.experiment.services, *seen.moved}
    links = [Link(link.caller, link.callee) for link in case.baseline.links if link.caller == seen.culprit]
    return max(
        (link for link in links if link.callee in touched or link in symptoms.silent),
        key=lambda link: (link.callee in touched, link in symptoms.failing, link in symptoms.silent),
        default=Link(seen.culprit, ""),
    )


def _broken_caller(seen: Breakage, link: Link, case: Case) -> TryFinding:
    (culprit, callee), symptoms = link, seen.symptoms
    kind, event = kind_of_breakage(case.experiment.method), case.describe_event(callee)
    connects_in_vain = any(other.caller == culprit for other in symptoms.unreached)
    summary = f"{culprit} stays broken after {event}."
    if link in seen.reconnected:
        kind = "stays-broken" if kind in ("stale-address", "gives-up") else kind
    elif callee in seen.moved and connects_in_vain:
        kind = "stale-address"
        summary = f"{culprit} does not follow {callee} to a new address within {seen.waited_s:.0f} s."
    elif link in symptoms.silent and link not in symptoms.failing:
        summary = f"{culprit} does not call {callee} again after {event}."
    missing = sorted(call for other, call in symptoms.missing if other == link and call)
    evidence = [f"{describe_breakage(seen)} If it needs longer, raise --settle."]
    if missing:
        more = f" and {len(missing) - NAMED_CALLS_MAX} more" if missing[NAMED_CALLS_MAX:] else ""
        calls = ", ".join(missing[:NAMED_CALLS_MAX]) + more
        evidence.append(f"These usual calls from {culprit} to {callee} were missing or failed: {calls}.")
    others = f" Restarting {', '.join(seen.innocent)} before that was not enough." if seen.innocent else ""
    evidence.append(f"Control: all worked again after a restart of {culprit}.{others}")
    return new_finding(
        kind,
        culprit,
        f"{summary} Restarting {culprit} repairs it.",
        callee,
        missing[0] if missing else "",
        place=place_of_breakage(case.experiment) if kind == "stays-broken" else (),
        evidence=tuple(evidence),
        calls=case.shown_calls(seen.last),
        control_calls=case.shown_calls(seen.repaired) if seen.repaired else (),
        log_lines=tuple(line for line in seen.lines if line.who in seen.culprit_containers),
    )


def _damaged_data(seen: Breakage, case: Case) -> TryFinding:
    assert seen.faulted is not None
    service = seen.faulted.hit.caller
    duration = f"Only a restart of {seen.culprit} clears it." if seen.culprit else "No restart repairs it."
    if seen.lifetime_s:
        duration = f"It is a key that expires only after {seen.lifetime_s:g} s."
    control = "Control: the tests passed as many times without the fault."
    if seen.damage_controls:
        control = "Control: the tests recovered from the same interruption when it left nothing half done."
    return new_finding(
        "lasting-damage",
        service,
        f"After {case.describe_event()}, {service} leaves data behind on which the tests keep failing. "
        f"{duration}",
        place=symptom_of(seen.last, case)[1],
        remedy=DAMAGE_REMEDY,
        evidence=(describe_breakage(seen), control),
        calls=case.shown_calls(seen.faulted.run, seen.last),
        control_calls=case.shown_calls(*next(iter(seen.damage_controls), ())),
        log_lines=seen.lines,
    )


def _beyond_restarts(seen: Breakage, case: Case) -> TryFinding:
    experiment = case.experiment
    ailing = sorted(seen.ailing_services, key=lambda name: name not in experiment.services)
    service = ailing[0] if ailing else experiment.caller or experiment.service
    subject = f"{service} does not come back" if ailing else "The application stays broken"
    control = "" if ailing else " Without the fault, the tests passed as many times."
    return new_finding(
        "lasting-damage",
        service,
        f"{subject} after {case.describe_event()}. No restart repairs it.",
        place=["start"] if ailing else symptom_of(seen.last, case)[1],
        evidence=(describe_breakage(seen), f"Control: each service was restarted in turn.{control}"),
        calls=case.shown_calls(seen.last),
        log_lines=seen.lines,
    )
