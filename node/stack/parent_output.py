"""Routes the packets of ipvlan containers in mode l3, using their host's routing table.

The packets bypass the host's firewall and NAT, and keep their TTL (Linux: ipvlan_process_outbound).
"""

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..wire import ethernet, ip
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import segment_count, strip_outer_header
from .sandbox import Sandbox


def route_ipvlan_packet(host: Sandbox, parent: str, frame: bytes, counters: Counters, now: float) -> None:
    """Send an ipvlan container's packet to its next hop, using the host's routing table.

    The packet is dropped unless its route leaves through the host interface named ``parent``.
    """
    stack, data = host.stack, strip_outer_header(frame, ethernet.HEADER_BYTES)
    try:
        destination = ip.parse(data).destination
    except MalformedPacket:
        counters.record_drop(DropReason.MALFORMED_PACKET, segment_count(frame))
        return
    route = stack.routes.find_route(destination)
    if route is None or route.interface != parent or stack.own.is_group(destination):
        counters.record_drop(DropReason.NO_ROUTE, segment_count(frame))
        return
    stack.resolution.send_to_neighbor(stack.interfaces[parent], route.gateway or destination, data, now)
    host._namespace.arm_timer()
