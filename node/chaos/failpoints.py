"""Applies faults at name servers, published ports, connection tracking and balancers.

For a fault's direction, a container's DNS query is outgoing, and the response is incoming. A packet for a
published port is incoming. An update that removes an entry from the host's connection tracking or from a
balancer is outgoing.
"""

from collections.abc import Callable

from ..interfaces import Clock
from ..model.address import format_ip
from ..model.failpoint import OPEN, PacketFaultEffect
from ..wire.ipv4 import Packet
from .effects import CombinedFaultEffect
from .faults import Direction, TrafficAttributes
from .kinds import Mode, Plane
from .table import FaultTable

LOST = PacketFaultEffect(lost=True)
REFUSED = PacketFaultEffect(refused=True)


def apply_dns_faults(table: FaultTable, clock: Clock, lost: Callable[[], None]) -> PacketFaultEffect:
    """Apply faults to a DNS query and its response. ``lost`` is called if one of them is dropped."""
    if table.is_empty:
        return OPEN
    now = clock.now()
    treatment = table.apply_to_traffic(TrafficAttributes(Plane.NAMES, Direction.OUTGOING), now)
    if treatment.mode is None:
        answered = table.apply_to_traffic(TrafficAttributes(Plane.NAMES, Direction.INCOMING), now)
        treatment = CombinedFaultEffect(answered.mode, treatment.delay_s + answered.delay_s)
    if treatment.mode is Mode.DROP:
        lost()
        return LOST
    return REFUSED if treatment.mode is Mode.REJECT else PacketFaultEffect(delay_s=treatment.delay_s)


def apply_published_port_faults(
    table: FaultTable, clock: Clock, node_at_lan_address: Callable[[str], str], packet: Packet
) -> PacketFaultEffect:
    """Decide whether faults drop, reject or pass a packet that arrives at a published port.

    ``node_at_lan_address`` returns the name of the node with a given LAN address, or "".
    """
    now = clock.now()
    tracked = table.connections.tracking_state_of_packet(packet, now)
    if table.is_empty:
        table.connections.record_new_connection(tracked, now)
        return OPEN
    peer = node_at_lan_address(format_ip(packet.source))
    traffic = TrafficAttributes(Plane.PORTS, Direction.INCOMING, peer, tracked=tracked)
    treatment = table.apply_to_traffic(traffic, now)
    if treatment.mode is Mode.DROP:
        return LOST
    return REFUSED if treatment.mode is Mode.REJECT else OPEN


def apply_stale_entry_faults(table: FaultTable, clock: Clock, plane: Plane) -> PacketFaultEffect:
    """Decide whether a fault makes an emulated host keep an outdated entry that it is about to remove.

    ``plane`` is TRACKING for a connection-tracking entry, or BALANCERS for a load balancer's backend.
    """
    if table.is_empty:
        return OPEN
    return (
        OPEN
        if table.apply_to_traffic(TrafficAttributes(plane, Direction.OUTGOING), clock.now()).mode is None
        else LOST
    )
