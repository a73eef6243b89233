"""Converts fault steps into injections: which node gets which fault."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from shoal.node.chaos import kinds
from shoal.node.chaos.faults import (
    GOSSIP_PORT,
    PEERS_MAX,
    SWARM_PORT,
    Cut,
    Direction,
    FaultInjectionRequest,
    Scope,
    peers_cut_off_from,
)
from shoal.node.chaos.kinds import Flows, Plane
from shoal.node.errors import InvalidParameter
from shoal.node.swarm.sizes import FULL_SPEED_MEMBERS_MAX, RELAYS
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import CallFaultStep
from shoal.scenario.schema.fault_steps import ClockSkewStep, LinkDownStep, PartitionStep
from shoal.scenario.schema.partition_shapes import unreachable_peers_in_ring
from shoal.scenario.schema.site_members import ETCD, OUTSIDERS
from shoal.scenario.schema.step import FaultStep

WITHOUT_PEERS = {Plane.NAMES, Plane.TELEMETRY, Plane.TRACKING, Plane.BALANCERS}
"""The traffic of these planes goes to no other node."""
_WITH_NETWORKS = {Plane.DATA, Plane.CABLE, Plane.CONTAINERS}
_WITH_FLOWS = {*_WITH_NETWORKS, Plane.PORTS}
_ONE_WAY = {
    Plane.PORTS: Direction.INCOMING,
    Plane.TELEMETRY: Direction.OUTGOING,
    Plane.TRACKING: Direction.OUTGOING,
    Plane.BALANCERS: Direction.OUTGOING,
}
_OPPOSITE = {
    Direction.INCOMING: Direction.OUTGOING,
    Direction.OUTGOING: Direction.INCOMING,
    Direction.BOTH: Direction.BOTH,
}
type FaultEnd = tuple[str, tuple[str, ...], Direction]
"""A node that has a fault, the peers that it affects, and the direction of the traffic."""
CLOCK_ADVICE = "Play it on virtual time, or skew only a host's own clock: on: [node-2], planes: [clock]"


def fault_injection_requests(
    step: FaultStep, nodes: Sequence[str], homes: Mapping[str, Collection[str]]
) -> Iterator[tuple[str, FaultInjectionRequest]]:
    """Translate a fault step into (node, injection request) pairs. Raises InvalidParameter.

    ``homes`` maps each container name to the nodes that have such a container. The step names no sites:
    see ``with_site_members``.
    """
    if isinstance(step, PartitionStep) and step.shape:
        step = _expand_partition_shape(step, nodes)
    for name in step.containers:
        if not set(homes.get(name, ())) & set(step.on or nodes):
            where = f" on {', '.join(step.on)}" if step.on else ""
            raise InvalidParameter(f'there is no container "{name}"{where}')
    kind, chosen = step.to_impairment(), step.planes or step.default_planes()
    _check_fault_scope(step, chosen)
    _refuse_gossip_port(step)
    ends = _move_ends_to_hosts(list(_affected_nodes_and_peers(step, nodes)))
    _, peers, direction = ends[0]
    # To tell a caller outside from a container behind NAT, all nodes must name the senders of frames.
    has_two_ends = step.to or peers or (isinstance(step, CallFaultStep) and step.outside)
    if chosen == (Plane.CONTAINERS,) and has_two_ends and all(end[1] == peers for end in ends):
        hosts = tuple(end[0] for end in ends)
        packets = step.containers, step.to, step.protocols, step.ports
        scope = Scope(peers, direction, chosen, step.networks, *packets, () if hosts == (*nodes,) else hosts)
        for node in nodes:  # see Scope.selects_containers_and_peers
            yield node, FaultInjectionRequest(kind, scope, step.lasts, step.id)
        return
    cuts = _cuts_of(ends) if isinstance(step, PartitionStep) and step.follows_majority else ()
    peers_of = {node: set(peers or nodes) for node, peers, _ in ends}
    for node, peers, direction in ends:
        containers = tuple(name for name in step.containers if node in homes.get(name, ()))
        if step.containers and not containers:
            continue
        way = Direction.OUTGOING if _covers_all_node_pairs(step, chosen) else direction
        packets = containers, step.to, step.protocols, step.ports
        others = tuple(peer for peer in peers if peer != ETCD)
        planes = _planes_towards(peers, chosen)
        is_on_all = not node_groups_of(step)
        scope = Scope(
            others,
            way,
            planes,
            step.networks,
            *packets,
            is_on_all_hosts=is_on_all,
            is_mutual=_is_mutual(node, others, peers_of),
            bridges=_find_bridges(node, nodes, peers_of),
            cuts=cuts,
        )
        yield node, FaultInjectionRequest(kind, scope, step.lasts, step.id)
    for witness in (node for node in nodes if cuts and node not in peers_of):
        yield witness, FaultInjectionRequest(kind, Scope(planes=(), cuts=cuts), step.lasts, step.id)


def scope_in_partition(node: str, cuts: tuple[Cut, ...], nodes: Sequence[str]) -> Scope:
    """Return a host's part of a partition, for a host that has lost its faults."""
    own = next((cut for cut in cuts if node in cut.hosts), None)
    if own is None:
        return Scope(planes=(), cuts=cuts)
    peers_of = {host: set(cut.peers or nodes) for cut in cuts for host in cut.hosts}
    is_mutual, bridges = _is_mutual(node, own.peers, peers_of), _find_bridges(node, nodes, peers_of)
    return Scope(own.peers, own.direction, is_mutual=is_mutual, bridges=bridges, cuts=cuts)


def _cuts_of(ends: Sequence[FaultEnd]) -> tuple[Cut, ...]:
    """Return a partition as a whole, with one cut for all hosts that have the same peers."""
    hosts_by_peers: dict[tuple[tuple[str, ...], Direction], list[str]] = {}
    for node, peers, direction in ends:
        if peers != (ETCD,):
            others = tuple(peer for peer in peers if peer != ETCD)
            hosts_by_peers.setdefault((others, direction), []).append(node)
    return tuple(Cut((*hosts,), peers, direction) for (peers, direction), hosts in hosts_by_peers.items())


def _is_mutual(node: str, peers: Sequence[str], peers_of: Mapping[str, set[str]]) -> bool:
    return bool(peers) and all(node in peers_of.get(peer, ()) for peer in peers)


def _find_bridges(node: str, nodes: Sequence[str], peers_of: Mapping[str, set[str]]) -> tuple[str, ...]:
    """Return a few hosts that a fault leaves connected to ``node``, and together to most of its peers."""
    if not FULL_SPEED_MEMBERS_MAX < len(nodes) <= PEERS_MAX:  # only the simulator has more
        return ()

    def is_cut(one: str, other: str) -> bool:
        return other in peers_of.get(one, ()) or one in peers_of.get(other, ())

    unreached, bridges = peers_of[node] & {*nodes}, list[str]()
    # Hosts with the same peers as this one would bring it no further.
    near = [one for one in nodes if peers_of.get(one) != peers_of[node] and not is_cut(node, one)]
    while near and unreached and len(bridges) < RELAYS:
        best = max(near, key=lambda one: len(unreached - peers_of.get(one, set())))
        reached = {peer for peer in unreached if not is_cut(best, peer)}
        if not reached:
            break
        unreached -= reached
        bridges.append(best)
    return tuple(bridges)


def _planes_towards(peers: tuple[str, ...], planes: tuple[Plane, ...]) -> tuple[Plane, ...]:
    """Return the planes of a host's fault. If etcd is one of the peers, they include the store."""
    if peers == (ETCD,):
        return (Plane.STORE,)
    return (*planes, Plane.STORE) if ETCD in peers and Plane.STORE not in planes else planes


def _move_ends_to_hosts(ends: list[FaultEnd]) -> list[FaultEnd]:
    """Give the faults of etcd and of the user's machine to their peers, because only hosts apply faults."""
    of_hosts = [end for end in ends if end[0] not in OUTSIDERS]
    having = {node for node, _, _ in of_hosts}
    moved: dict[str, FaultEnd] = {}
    for outsider, peers, direction in (end for end in ends if end[0] in OUTSIDERS):
        for host in (peer for peer in peers if peer not in having and peer not in OUTSIDERS):
            earlier = moved[host][1] if host in moved else ()
            moved[host] = host, (*earlier, outsider), _OPPOSITE[direction]
    if not (of_hosts or moved):
        raise InvalidParameter("no host lies in these sites: name a site that has one")
    return [*of_hosts, *moved.values()]


def hosts_parted_from_etcd(step: FaultStep) -> list[str]:
    """Return the hosts of a fault's sides that do not have etcd, if one side has it."""
    sides = node_groups_of(step)
    if not any(ETCD in side for side in sides):
        return []
    return [name for side in sides if ETCD not in side for name in side if name not in OUTSIDERS]


def has_call_faults(scenario: model.Scenario) -> bool:
    """Return whether a scenario has faults of calls, for which nodes must see the start of connections."""
    return any(isinstance(step, CallFaultStep) for step in scenario.timeline)


def skews_only_host_clocks(step: model.AnyStep) -> bool:
    """Return whether a step skews only the hosts' own clocks (leases, timers), which works in every world."""
    return isinstance(step, ClockSkewStep) and bool(step.planes) and not step.containers


def node_groups_of(step: FaultStep) -> list[tuple[str, ...]]:
    """Return the groups of nodes that a fault names: `on`, `peers`, or those of a partition."""
    groups = step.groups if isinstance(step, PartitionStep) else ()
    return [side for side in (step.on, step.peers, *groups) if side]


def _expand_partition_shape(step: PartitionStep, nodes: Sequence[str]) -> PartitionStep:
    """Resolve the `shape` of a partition step into explicit members. Raises InvalidParameter.

    A "bridge" becomes a partition between two halves, both of which still reach the middle member. A "ring"
    gets its list of nodes, by default all nodes.
    """
    if step.groups or step.peers or step.to or step.one_way or (step.on and step.containers):
        raise InvalidParameter(f"a {step.shape} has one list of members: write only on, or only containers")
    if step.shape == "ring" and step.containers:
        raise InvalidParameter("a ring consists of hosts: give each container a host, and list those in on")
    members, least = step.containers or step.on or (*nodes,), 4 if step.shape == "ring" else 3
    if len({*members}) < max(least, len(members)):
        raise InvalidParameter(f"a {step.shape} needs at least {least} members, each named once")
    if step.shape == "ring":
        return replace(step, on=members)
    left, right = members[: len(members) // 2], members[len(members) // 2 + 1 :]
    return (
        replace(step, containers=left, to=right)
        if step.containers
        else replace(step, on=(), groups=(left, right))
    )


def _check_fault_scope(step: FaultStep, planes: Sequence[Plane]) -> None:
    """Raise InvalidParameter if a fault's scope can match no traffic on its planes."""
    if isinstance(step, LinkDownStep):
        step.check_selection()
    direction = Direction.OUTGOING if isinstance(step, PartitionStep) and step.one_way else step.direction
    for plane in planes:
        if plane in WITHOUT_PEERS and (step.peers or (isinstance(step, PartitionStep) and step.groups)):
            raise InvalidParameter(
                f"traffic of the {plane} plane goes to no other host: name only the hosts that have the fault"
            )
        if direction is not Direction.BOTH and _ONE_WAY.get(plane, direction) is not direction:
            raise InvalidParameter(f"the {plane} plane has no {direction} traffic: leave out the direction")
    if step.networks and not _WITH_NETWORKS & {*planes}:
        raise InvalidParameter(f"traffic of the {planes[0]} plane is in no network: leave out the networks")
    if isinstance(step, PartitionStep) and step.flows is not Flows.ALL and not _WITH_FLOWS & {*planes}:
        raise InvalidParameter(f"the {planes[0]} plane does not track connections: leave out the flows")


def _refuse_gossip_port(step: FaultStep) -> None:
    """Raise InvalidParameter for a fault on the hosts' gossip, unless it also hits the port that they use."""
    is_of_containers = step.containers or step.to or step.planes == (Plane.CONTAINERS,)
    cuts_control_too = SWARM_PORT in step.ports and not (isinstance(step, PartitionStep) and step.groups)
    if GOSSIP_PORT in step.ports and not cuts_control_too and not is_of_containers:
        raise InvalidParameter(
            f"hosts do not gossip on port {GOSSIP_PORT} here, they learn of each other's containers from "
            "the store: use the fault `watch` to stop that, a partition of the plane `control`, "
            "or a firewall rule for that port on the host"
        )


def _affected_nodes_and_peers(step: FaultStep, nodes: Sequence[str]) -> Iterator[FaultEnd]:
    """Yield (node, affected peers, traffic direction) for each node that must apply a step's fault."""
    if isinstance(step, PartitionStep) and step.shape == "ring":
        for node, unreached in unreachable_peers_in_ring(step.on).items():
            yield node, unreached, step.direction
        return
    if isinstance(step, PartitionStep) and step.groups:
        if step.containers or step.to:
            raise InvalidParameter("a partition is between groups of hosts, or of containers: not both")
        having = step.groups[0] if step.one_way else [name for group in step.groups for name in group]
        direction = Direction.OUTGOING if step.one_way else step.direction
        for node in having:
            yield node, peers_cut_off_from(node, step.groups), direction
        return
    if len(step.on) == 1 and step.peers == step.on and not step.selects_packets:
        raise InvalidParameter(f"{step.on[0]} sends itself nothing over the wire: name another peer")
    for node in step.on or nodes:
        yield node, step.peers, step.direction


def _covers_all_node_pairs(step: FaultStep, planes: Sequence[Plane]) -> bool:
    """Return whether a fault applies in both directions between every pair of nodes.

    Each node must then apply it only to outgoing packets, so that no packet is affected twice.
    """
    return (
        not step.on
        and not step.peers
        and not step.containers
        and not step.to
        and step.direction is Direction.BOTH
        and not isinstance(step, PartitionStep | LinkDownStep)
        and all(plane in (*kinds.BETWEEN_NODES, Plane.CONTAINERS) for plane in planes)
    )
