"""Tells which links between sites a traced packet has crossed, and which can have lost it.

A link drops a packet after its last hop has been recorded, so only the link's counters show that.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence

from shoal.cluster.capture.hops import Hop
from shoal.node.chaos.durations import span
from shoal.node.internet.uplink import NAME as UPLINK
from shoal.node.model.status import NodeStatus
from shoal.node.topology import Link, Topology

Route = tuple[str, str]
"""The sites from which and to which one direction of a link leads."""


def count_link_drops(statuses: Iterable[NodeStatus]) -> Counter[Route]:
    """Return the drops of each direction of the links, summed over these nodes."""
    drops: Counter[Route] = Counter()
    for link in (link for status in statuses for link in status.links):
        drops[link.source, link.destination] += link.drops
    return drops


def describe_crossing(hop: Hop, nodes: Mapping[str, str], topology: Topology | None) -> str:
    """Name the link that a packet takes at the entry of a tunnel; "" if it stays in its site.

    ``nodes`` has the names of the nodes by underlay address.
    """
    if topology is None or hop.point.stage != "encapsulate" or hop.point.outer is None:
        return ""
    route = topology.site_of(hop.node), topology.site_of(nodes.get(hop.point.outer.destination, ""))
    if not all(route) or route[0] == route[1]:
        return ""
    return describe_link(topology.link_between(*route))


def describe_link(link: Link) -> str:
    """Name one direction of a link, with its mean delay."""
    return f"link {link.route}, {span(link.delay_s)}"


def blame_links(
    hops: Sequence[Hop], nodes: Mapping[str, str], topology: Topology | None, dropping: Collection[Route]
) -> tuple[Link, ...]:
    """Return those of the links in ``dropping`` in front of which a packet of a failed call was last seen."""
    if topology is None:
        return ()
    ends = [end for end in (hop.last() for hop in hops if hop.previous is None) if not end.loss]

    def lies_ahead(route: Route, end: Hop) -> bool:
        site, outer = topology.site_of(end.node), end.point.outer
        if end.point.stage != "encapsulate":  # only the way to the user's machine has no tunnel or LAN
            return end.sandbox == UPLINK and {*route} == {site, topology.machine_site}
        peer = None if outer is None else nodes.get(outer.destination)
        return route[0] == site and (peer is None or route[1] == topology.site_of(peer))

    return tuple(
        topology.link_between(*route)
        for route in dropping
        if any(lies_ahead(route, end) for end in ends) or (not hops and route[0] == topology.machine_site)
    )
