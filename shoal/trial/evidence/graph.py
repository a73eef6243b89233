"""Builds the call graph from the log of calls."""

from collections.abc import Collection, Iterable, Sequence

from shoal.cluster.calls.entries import Call, Connection, Link, is_work, link_of, verb_of
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence.tree import CallTree
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.result import TESTS, CallGraphEdge


def call_graph_edges(connections: Iterable[Connection], usual: UsualCalls) -> tuple[CallGraphEdge, ...]:
    """Return an edge for each pair of services that has used a connection."""
    by_link: dict[Link, list[Connection]] = {}
    for connection in connections:
        if connection.used is not None and connection.callee:
            by_link.setdefault(link_of(connection), []).append(connection)
    edges = (_edge(link, by_link[link], usual) for link in sorted(by_link))
    return tuple(edge for edge in edges if edge.is_used or edge.caller != TESTS)


def _edge(link: Link, connections: list[Connection], usual: UsualCalls) -> CallGraphEdge:
    used = [flow for flow in connections if flow.used is not None and flow.used >= usual.runs[0].began]
    shown = used or connections
    streams = [flow for flow in shown if flow.protocol is not CallProtocol.UDP]
    writes = (verb_of(site.kind) for site in usual.sites if site.link == link and site.is_write and site.kind)
    return CallGraphEdge(
        caller=link.caller,
        callee=link.callee,
        ports=tuple(sorted({flow.port for flow in streams})),
        udp_ports=tuple(sorted({flow.port for flow in shown if flow.protocol is CallProtocol.UDP})),
        connections=len(connections),
        is_used=bool(used),
        is_kept_open=any(flow.opened < usual.runs[-1].ended and flow.closed is None for flow in streams),
        writes=tuple(dict.fromkeys(writes)),
        protocols=tuple(sorted({flow.protocol.value for flow in shown})),
    )


def calls_at_start(calls: Sequence[Call], only_for_jobs: Collection[Link]) -> dict[Link, Call]:
    """Return the first call of each link whose caller connects without a request or a job that needs it.

    ``only_for_jobs`` are the links that keep no connection, and that an idle worker does not use.
    """
    first: dict[Link, Call] = {}
    for call in calls:
        first.setdefault(link_of(call), call)
    tree = CallTree(calls)
    first_requests = {call.connection.callee_container: call for call in reversed(calls) if is_work(call)}

    def is_for_request(call: Call) -> bool:
        parent = tree.parent_of(call)
        # The very first request can arrive while the caller is still opening its pool.
        may_be_chance = call.connection.closed is None and parent in first_requests.values()
        return parent is not None and not may_be_chance

    later_kinds = {(link_of(call), call.kind) for call in calls if call is not first[link_of(call)]}
    return {
        link: call
        for link, call in first.items()
        if not is_for_request(call)
        and not (link in only_for_jobs and is_work(call) and (link, call.kind) in later_kinds)
    }
