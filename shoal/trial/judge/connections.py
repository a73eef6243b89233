"""Judges how a caller treats its connections: timeouts, late and incomplete replies, and pools."""

from collections.abc import Iterator
from dataclasses import replace

from shoal.cluster.calls.entries import Link
from shoal.node.calls.protocols import traits_of
from shoal.node.calls.traits import ProtocolTraits
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence.lost_writes import request_reported_as_done
from shoal.trial.evidence.runs import UserTestsResult, describe_failure
from shoal.trial.evidence.sites import CallSite
from shoal.trial.findings import NotTested, TryFinding
from shoal.trial.judge.conclusions import Case, Conclusion, Confirmed, Measured, Remark, Undecided
from shoal.trial.judge.ids import place_of
from shoal.trial.judge.kinds import new_finding
from shoal.trial.plan.experiment import Method
from shoal.trial.records import IdleConnectionsDropped, QuietRestart, ReplyCut, ReplyMixedUp, Waited

CUT_SHORT = "cut-short"
"""Ends the id of a caller that checks for errors, but not the length of a reply."""
CONNECTING = "connecting"
"""Stands for the kind of call where the timeout for a new connection is shown."""


def judge_wait(seen: Waited, case: Case) -> Iterator[Conclusion]:
    """Give the timeout that a caller has shown, or warn that it has none."""
    site, limit_s = case.site, case.options.outage_s
    caller, callee = site.link
    what = f"the timeout of {caller} for {callee}"
    if case.experiment.method is Method.HOLD_CONNECT:
        site = replace(site, kind=CONNECTING, is_write=False)
        what = f"the timeout of {caller} for connecting to {callee}"
    if seen.is_still_waiting:
        yield Measured(site, {"waited_s": limit_s})
        yield Confirmed(_missing_timeout(seen, site, case), seen.run, "hangs meanwhile")
    elif seen.end is None:
        yield NotTested(what, "nothing showed whether it still waited", kind="no-timeout")
        if case.options.fail_on == "hangs" and site.is_awaited:
            yield Undecided(f"{what} is unknown: give the tests a timeout above {limit_s:g} s")
    elif seen.end.is_own_timeout or (seen.was_shielded and not seen.is_broken):
        yield Measured(site, {"timeout_s": round(seen.end.waited_s, 2)})
    else:
        yield Measured(site, {"waited_s": round(seen.end.waited_s, 2)})
        reason = "the connection broke first" if seen.is_broken else "its own caller gave up first"
        yield NotTested(what, reason, kind="no-timeout")


def _missing_timeout(seen: Waited, site: CallSite, case: Case) -> TryFinding:
    caller, callee = site.link
    if site.kind == CONNECTING:
        awaited = f"a connection to {callee}"
        evidence = "It kept repeating the first packet of the handshake, which Shoal dropped."
        remedy = site.traits.connect_timeout_advice or "Give connecting a timeout."
    else:
        awaited = f"{site.kind} from {callee}" if site.kind else callee
        evidence = "It kept the call open until the reply came. Control: without the fault, the call ends."
        remedy = site.traits.reply_timeout_advice
    if seen.shortened_to_s:
        evidence += (
            f" Shoal watched the whole wait on a further copy, and its first {seen.shortened_to_s:g} s again "
            "with the tests in your real folders."
        )
    return new_finding(
        "no-timeout",
        caller,
        f"{caller} was still waiting for {awaited} after {case.options.outage_s:g} s.",
        callee,
        site.kind,
        place=[_awaited_in_id(site)],
        remedy=remedy,
        evidence=(evidence,),
        calls=seen.shown,
        control_calls=case.shown_calls(case.usual.runs[-1]),
    )


def _awaited_in_id(site: CallSite) -> str:
    """Name the calls for which a held one stands. With one timeout for all, they are reads or writes."""
    if site.kind == CONNECTING or (site.kind and not site.traits.has_one_timeout):
        return site.kind
    if not site.kind:
        return "reply"
    return "write" if site.is_write else "read"


def judge_late_reply(seen: ReplyMixedUp, case: Case) -> Iterator[Conclusion]:
    """Report a request that is answered without its own reply only when a late reply comes."""
    if seen.is_control_mixed_up:
        return
    caller, callee = case.site.link
    if seen.run is None:
        yield Undecided(f"{caller} answered a request without its reply once, but not again", may_repeat=True)
        return
    finding = new_finding(
        "wrong-reply",
        caller,
        f"After a timeout, {caller} takes the late reply of {callee} for the reply to its next call. "
        f"Every request succeeded, but {describe_failure(seen.run)}.",
        callee,
        case.site.kind,
        evidence=(
            f"{caller} answered a request while Shoal still held the reply that the request needed.",
            "Control: it did not do so when the late reply never came.",
        ),
        calls=seen.shown,
        control_calls=case.shown_calls(*seen.control_runs),
    )
    yield Confirmed(finding, seen.run, doubt=seen.run.doubt)


def judge_cut_reply(seen: ReplyCut, case: Case) -> Iterator[Conclusion]:
    """Report a caller that notices a lost reply, but takes an incomplete reply for the whole."""
    site, run = case.site, seen.second.run
    caller, callee = site.link
    if request_reported_as_done(seen.control, site, case.usual):
        yield Remark(f"{caller} also reports success without any reply to {site.kind}.")
    elif not request_reported_as_done(seen.second, site, case.usual):
        yield Undecided(f"{caller} accepted an incomplete reply once, but not again", may_repeat=True)
    else:
        finding = new_finding(
            "false-success",
            caller,
            f"{caller} reports success although the reply of {callee} to {site.kind} is cut short. "
            f"Then {describe_failure(run)}.",
            callee,
            site.kind,
            place=(*place_of(site), CUT_SHORT),
            remedy="Compare the size of the body with Content-Length, or use an HTTP client that does.",
            evidence=("That happened in 2 of 2 tries. Control: it did not when the whole reply was lost.",),
            calls=case.shown_calls(run),
            control_calls=case.shown_calls(seen.control.run),
        )
        yield Confirmed(finding, run, doubt=run.doubt)


def caller_with_stale_connection(run: UserTestsResult, restarted: float, case: Case) -> str:
    """Return the service that has failed a request although the server served all who connected anew."""
    server = case.experiment.service
    troubled = [call for call in run.calls if case.usual.is_in_trouble(call)]
    of_server = [call for call in troubled if call.callee == server]
    if not run.problem or any(call.connection.opened >= restarted for call in of_server):
        return ""
    callers = {link.caller for link in case.baseline.links if link.callee == server and link.is_kept_open}
    if failed := [call for call in troubled if call.callee in callers]:
        return min(failed, key=lambda call: call.ended or run.ended).callee
    return of_server[0].caller if of_server else ""


def judge_quiet_restart(seen: QuietRestart, case: Case) -> Iterator[Conclusion]:
    """Warn of a caller that fails its first request, long after its server is back."""
    caller, server = caller_with_stale_connection(seen.first, seen.began, case), case.experiment.service
    if not caller:
        return
    finding = new_finding(
        "stale-connection",
        caller,
        f"{caller} fails a request although {server} has been back from a restart for {seen.waited_s:.0f} s.",
        server,
        remedy=_traits_of_link(Link(caller, server), case).pool_check_advice,
        evidence=(f"After 2 of 2 restarts, {describe_failure(seen.first)}. Control: later runs passed.",),
        calls=case.shown_calls(seen.first),
        control_calls=case.shown_calls(seen.control),
    )
    yield Confirmed(finding, seen.first, doubt=seen.first.doubt)


def judge_idle_connections(seen: IdleConnectionsDropped, case: Case) -> Iterator[Conclusion]:
    """Warn of a caller that uses a connection which a NAT or a load balancer may have forgotten."""
    run, link = seen.run, Link(case.experiment.caller, case.experiment.service)
    if not (seen.has_hit and (run.problem or seen.has_hung)):
        return
    outcome = describe_failure(run) if run.problem else "the tests hung"
    finding = new_finding(
        "idle-connection",
        link.caller,
        f"{link.caller} relies on connections to {link.callee} that were silent for "
        f"{case.options.outage_s:g} s. When they were dropped, {outcome}.",
        link.callee,
        remedy=_traits_of_link(link, case).keepalive_advice,
        evidence=("New connections still worked. Control: the tests passed after the quiet period alone.",),
        calls=case.shown_calls(run),
    )
    yield Confirmed(finding, run, doubt=run.doubt)


def _traits_of_link(link: Link, case: Case) -> ProtocolTraits:
    protocols = (site.protocol for site in case.usual.sites if site.link == link)
    return traits_of(next(protocols, CallProtocol.UNKNOWN))
