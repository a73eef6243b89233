"""Finds the faults that have lost a traced packet, among all that have hit packets meanwhile."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from shoal.cluster.capture.hops import Hop, Role
from shoal.node.chaos.faults import Direction
from shoal.node.chaos.impairments.carrier import LinkDown
from shoal.node.chaos.impairments.packet_fault import Harm, PacketFault
from shoal.node.chaos.kinds import Plane
from shoal.node.chaos.table import ActiveFault
from shoal.node.datapath.drops import DropReason

NodeFault = tuple[str, ActiveFault]
"""A fault, after the name of its node."""
_BY_FAULTS = (DropReason.CONTAINER_FAULT, DropReason.UNDERLAY_FAULT)
_INCONCLUSIVE = (
    "",
    DropReason.MALFORMED_FRAME,
    DropReason.MALFORMED_PACKET,
    DropReason.NOT_FOR_ME,
    DropReason.NEIGHBOR_UNREACHABLE,
)
"""The ends of a packet that a delay or a corruption can cause."""


class Blame(NamedTuple):
    """The faults that alone can have made a recorded drop, and those that cannot be ruled out."""

    culprits: tuple[NodeFault, ...] = ()
    suspects: tuple[NodeFault, ...] = ()


def blame_faults(
    faults: Sequence[NodeFault], hops: Sequence[Hop], nodes: Mapping[str, str], *, lacks_neighbor: bool
) -> Blame:
    """Say which faults have made the call with these hops fail.

    ``nodes`` has the names by underlay address. ``lacks_neighbor`` says that an ARP request got no reply.
    """
    ends = [hop.last() for hop in hops if hop.previous is None]
    if drops := [end for end in ends if _is_by_fault(end, faults, nodes)]:
        causes = [[fault for fault in faults if _can_have_dropped(fault, drop, nodes)] for drop in drops]
        culprits = tuple(fault for fault in faults if [fault] in causes)
        others = (fault for fault in faults if fault not in culprits)
        return Blame(culprits, tuple(fault for fault in others if any(fault in some for some in causes)))
    if any(end.verdict not in _INCONCLUSIVE for end in ends if end.packet.role in (Role.OPENS, Role.ACCEPTS)):
        return Blame()
    if lacks_neighbor:
        faults = [
            fault
            for fault in faults
            if any(_can_have_dropped(fault, hop, nodes) or _can_have_spoiled(fault, hop) for hop in hops)
        ]
    return Blame(suspects=tuple(faults))


def _is_by_fault(end: Hop, faults: Sequence[NodeFault], nodes: Mapping[str, str]) -> bool:
    return end.verdict in _BY_FAULTS or any(_can_have_dropped(fault, end, nodes) for fault in faults)


def _can_have_dropped(candidate: NodeFault, hop: Hop, nodes: Mapping[str, str]) -> bool:
    node, active = candidate
    kind, scope, outer = active.fault.kind, active.fault.scope, hop.point.outer
    if isinstance(kind, LinkDown):
        return node == hop.node and hop.verdict == DropReason.PORT_DOWN
    never_drops = isinstance(kind, PacketFault) and Harm.DROPS not in kind.harm
    if node != hop.node or hop.verdict not in _BY_FAULTS or never_drops:
        return False
    if hop.verdict == DropReason.CONTAINER_FAULT:
        return Plane.CONTAINERS in scope.planes
    if not (_plane_of(hop) in scope.planes or scope.selects_host_wide_port_or_esp):
        return False
    if outer is None:
        return True
    is_sent = hop.point.is_outgoing
    peer, network = nodes.get(outer.destination if is_sent else outer.source), hop.point.interface.split()[-1]
    return (
        scope.direction != (Direction.INCOMING if is_sent else Direction.OUTGOING)
        and (not scope.peers or peer is None or peer in scope.peers)
        and (not scope.networks or network in scope.networks or str(outer.vni) in scope.networks)
    )


def _can_have_spoiled(candidate: NodeFault, hop: Hop) -> bool:
    """Whether a fault can have delayed or corrupted a packet, of which a node records nothing."""
    node, active = candidate
    kind, scope = active.fault.kind, active.fault.scope
    if not (isinstance(kind, PacketFault) and kind.harm & (Harm.DELAYS | Harm.DAMAGES)):
        return False
    if hop.is_between_hosts:
        return _plane_of(hop) in scope.planes or scope.selects_host_wide_port_or_esp
    return node == hop.node and Plane.CONTAINERS in scope.planes


def _plane_of(hop: Hop) -> Plane:
    return Plane.CABLE if hop.point.outer is None else Plane.DATA
