"""Formats for the user which nodes, containers and traffic a fault applies to."""

from collections.abc import Mapping, Sequence

from shoal.node.chaos.faults import Direction, Scope
from shoal.node.chaos.kinds import BETWEEN_NODES, Plane
from shoal.node.chaos.table import ActiveFault
from shoal.node.topology import Topology
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.host_fault_steps import BackendsKeptStep, FlowsKeptStep
from shoal.scenario.schema.step import FaultStep

_WITH_PEERS = {Direction.BOTH: " to and from ", Direction.OUTGOING: " to ", Direction.INCOMING: " from "}
_WAYS = {Direction.BOTH: "", Direction.OUTGOING: ", outgoing only", Direction.INCOMING: ", incoming only"}
_BETWEEN = {
    Direction.BOTH: " between {0} and {1}",
    Direction.OUTGOING: " from {0} to {1}",
    Direction.INCOMING: " from {1} to {0}",
}
_INTERNAL: dict[tuple[Plane, ...], str] = {
    step.only_planes: step.text for step in (FlowsKeptStep, BackendsKeptStep)
}
"""These planes carry updates inside a node, so "no traffic" would not explain their faults."""
NO_MAJORITY = "no majority of the managers"
CUT_WHILE_AWAY = "cut off again once it runs"
_PLANES = {
    Plane.DATA: "overlay networks",
    Plane.CABLE: "the LAN",
    Plane.CONTROL: "calls between hosts",
    Plane.STORE: "the swarm's store",
    Plane.NAMES: "DNS",
    Plane.PORTS: "published ports",
    Plane.TRACKING: "connection tracking",
    Plane.BALANCERS: "load balancers",
}


def with_site_names(hosts: Sequence[str], sites: Mapping[str, Sequence[str]]) -> list[str]:
    """Return the names of hosts, with a site's name in place of all its hosts."""
    whole = {host: site for site, members in sites.items() if {*members} <= {*hosts} for host in members}
    return list(dict.fromkeys(whole.get(host, host) for host in hosts))


def describe_active_fault(
    seen: ActiveFault, *, in_words: bool = False, topology: Topology | None = None
) -> str:
    """Describe a fault of one node: "no traffic to and from node-2 (data)".

    ``in_words`` spells the planes out in plain words, and omits them if all traffic between hosts is hit.
    With a ``topology``, whole sites are named as such.
    """
    scope, kind = seen.fault.scope, seen.fault.kind
    if scope.is_witness:
        return NO_MAJORITY
    names = ", ".join(with_site_names(scope.peers, topology.sites)) if topology else ",".join(scope.peers)
    peers = _WITH_PEERS[scope.direction] + names if names else _describe_direction(scope)
    what = _INTERNAL.get(scope.planes) or kind.describe() + peers + _describe_packet_filter(scope)
    manner = kind.description_suffix()
    planes, networks = ", ".join(scope.planes), ", ".join(scope.networks)
    if in_words:
        is_all = {*scope.planes} == {*BETWEEN_NODES} and not scope.selects_host_wide_port_or_esp
        is_obvious = scope.planes == (Plane.CONTAINERS,) and bool(scope.containers or scope.to)
        planes = (
            "" if is_all or is_obvious else ", ".join(_PLANES.get(plane, plane) for plane in scope.planes)
        )
        networks = networks and f"in {networks}"
    if scope.selects_host_wide_port_or_esp:
        planes += " and hosts"
    where = "; ".join(filter(None, (planes, networks)))
    return f"{what}{manner} ({where})" if where else f"{what}{manner}"


def describe_scope(step: FaultStep) -> str:
    """Describe the traffic that a step selects: " between node-1 and node-2 (data)"."""
    on = f" on {','.join(step.on)}" if step.on else ""
    peers = f" towards {','.join(step.peers)}" if step.peers else ""
    hosts = on + peers
    if on and peers and step.direction == Direction.BOTH:  # "towards" would suggest one direction
        hosts = f" between {','.join(step.on)} and {','.join(step.peers)}"
    planes = f" ({', '.join(step.planes)})" if step.planes else ""
    networks = f" in {','.join(step.networks)}" if step.networks else ""
    return f"{hosts}{_describe_packet_filter(step)}{networks}{planes}{_describe_direction(step)}"


def _describe_direction(scope: Scope | FaultStep) -> str:
    """Return a suffix such as ", outgoing only" for the description of a one-way fault.

    Return "" if the fault names destination containers, because its description then says "from A to B".
    """
    return "" if scope.to else _WAYS[scope.direction]


def _describe_packet_filter(scope: Scope | FaultStep) -> str:
    """Describe the container packets that a fault selects: " between web and db, only tcp port 80"."""
    at = f" at {','.join(scope.containers)}" if scope.containers else ""
    if scope.to:
        at = _BETWEEN[scope.direction].format(",".join(scope.containers) or "containers", ",".join(scope.to))
    elif isinstance(scope, PartitionStep) and scope.spared:
        at += f", except for {','.join(scope.spared)}"
    numbers = f"port {','.join(map(str, scope.ports))}" if scope.ports else ""
    only = " ".join(part for part in (",".join(scope.protocols), numbers) if part)
    return at + (f", only {only}" if only else "")
