"""Finds the services that the tests reach, so that no result claims anything about the others."""

from collections.abc import Collection, Mapping, Sequence

from shoal.cluster.calls.entries import Link, is_work, link_of
from shoal.trial.evidence.jobs import Message
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.result import CallGraphEdge


def reached_services(
    starts: Collection[str],
    usual: UsualCalls,
    links: Sequence[CallGraphEdge],
    idle: Mapping[str, Sequence[Message]],
) -> set[str]:
    """Return the ``starts`` and all that they call because of the tests, directly or not.

    A call that its caller also makes while no tests run, such as a balancer's check, reaches nothing.
    """
    routine = {
        (Link(caller, mark.callee), mark.kind, mark.size)
        for caller, messages in idle.items()
        for _, mark, _ in messages
        if not mark.is_received
    }
    caused = {site.link for site in usual.sites if site.is_awaited}
    caused |= {
        link_of(call)
        for run in usual.runs
        for call in run.calls
        if is_work(call) and (link_of(call), call.kind, call.request_size) not in routine
    }
    caused |= {Link(link.caller, link.callee) for link in links if link.is_used and link.udp_ports}
    reached = set(starts)
    while more := {link.callee for link in caused if link.caller in reached} - reached:
        reached |= more
    return reached
