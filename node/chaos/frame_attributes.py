"""Finds the attributes of a container's frame on which faults match: addresses, ports and containers."""

from collections.abc import Sequence

from msgspec.structs import replace

from ..datapath.segment import Port
from ..datapath.switchboard import ETHERNET_BYTES
from ..wire import arp, discovery, ethernet, ip, ipv4, vlan
from .faults import Direction, IpProtocol, TrafficAttributes
from .kinds import Plane
from .places import (
    HOST,
    NO_PLACE,
    ContainerLocation,
    ContainerLocator,
)
from .transit import NatSenderTracker

_PROTOCOLS = {
    ipv4.PROTOCOL_TCP: IpProtocol.TCP,
    ipv4.PROTOCOL_UDP: IpProtocol.UDP,
    ipv4.PROTOCOL_ICMP: IpProtocol.ICMP,
}


class FrameEndFinder:
    """Finds the containers that send and receive a frame, also on the other side of NAT."""

    def __init__(self, places: ContainerLocator, transit: NatSenderTracker) -> None:
        self._places, self._transit, self._senders = places, transit, transit.senders

    def containers_at_port(self, port: Port, frame: bytes, *, is_outgoing: bool) -> ContainerLocation:
        """Return the containers that send or receive a frame at a port, and track its sender through NAT."""
        if (place := self._places.find_by_port(port.name)) is not None:
            return place
        return (self._restore_sender_after_nat if is_outgoing else self._record_sender_before_nat)(
            port, frame
        )

    def name_sender_if_hidden(self, place: ContainerLocation, port: Port, frame: bytes) -> None:
        """Track the sender of a frame only if NAT may hide it, because no container has its destination."""
        is_direct = self._places.find_by_address(read_addresses_and_ports(frame)[1], place).names
        is_hidden = not is_direct or place.owner == HOST
        self._senders.current = self.outgoing_frame_attributes(place, port, frame) if is_hidden else None

    def outgoing_frame_attributes(
        self, place: ContainerLocation, port: Port, frame: bytes
    ) -> TrafficAttributes:
        """Return the attributes that faults match on, for a frame that the container ``place`` sends."""
        other = self._places.find_by_address(read_addresses_and_ports(frame)[1], place)
        return frame_traffic_attributes(Direction.OUTGOING, place, other, port, frame)

    def identify_frame_senders(
        self, addressed: ContainerLocation, receiver: ContainerLocation, port: Port, frame: bytes
    ) -> tuple[Sequence[TrafficAttributes], Sequence[TrafficAttributes]]:
        """Identify the containers that sent an arriving frame, so that faults can match on them.

        Return two lists: the senders whose faults were already applied at the sending port, and all senders.

        ``addressed`` is the container that owns the frame's source address. It counts as a second sender if
        another container routed the frame, or if the switchboard answered ARP on its behalf.
        """
        current = self._senders.current
        if not self._senders.are_followed or (current is not None and not current.names):
            return (), ()
        senders = [] if current is None else [current]
        if addressed.names and (current is None or addressed.names[0] not in current.names):
            senders.append(self.outgoing_frame_attributes(addressed, port, frame))
        others = [
            sender for sender in senders if (sender.node, sender.names) != (receiver.node, receiver.names)
        ]
        # Without a sender, the frame is from a node that has no such fault: it may have restarted.
        return (() if current is None else others), others

    def _record_sender_before_nat(self, port: Port, frame: bytes) -> ContainerLocation:
        """Remember which container sent a frame, before the emulated host or a balancer applies NAT to it.

        The return value identifies the frame's receivers if they are containers with ``--network host``, so
        that their faults can be applied too. For any other frame it is the placeholder NO_PLACE.
        """
        transit, router = self._transit, self._transit.router_owning_port(port.name)
        if router is None or (piece := transit.flow_of_frame(frame)) is None:
            return NO_PLACE
        transit.record_sender(router, piece)
        place = self._places.find_host_network_containers() if router is transit.host else NO_PLACE
        return place if place.names and transit.is_for_host_program(piece.flow) else NO_PLACE

    def _restore_sender_after_nat(self, port: Port, frame: bytes) -> ContainerLocation:
        """Look up and record which container originally sent a frame whose addresses NAT has rewritten.

        This is called as the frame leaves the emulated host or a balancer. The return value identifies the
        senders if they are containers with ``--network host``, so that their faults can be applied too. For
        any other frame it is the placeholder NO_PLACE.
        """
        transit, router = self._transit, self._transit.router_owning_port(port.name)
        self._senders.current = None
        if router is None or (piece := transit.flow_of_frame(frame)) is None:
            return NO_PLACE
        incoming_flow = transit.original_flow(router, piece.flow)
        if incoming_flow is None:
            return NO_PLACE
        if router is transit.host and transit.is_from_host(incoming_flow):
            return self._places.find_host_network_containers()
        self._senders.current = transit.sender_of(router, incoming_flow, is_error=piece.is_error)
        if self._senders.current is None and incoming_flow != piece.flow and not piece.is_error:
            # It came from a node without the fault, or a proxy has had it since before the fault began.
            first = self._places.find_by_address(incoming_flow.source[0], NO_PLACE)
            if first.names:
                self._senders.current = replace(
                    self.outgoing_frame_attributes(first, port, frame), peer="", to=()
                )
        return NO_PLACE


def is_container_address_announcement(
    frame: bytes, seen_from: ContainerLocation, places: ContainerLocator
) -> bool:
    """Whether a frame is a gratuitous ARP, or its IPv6 equivalent, for an address that Docker has assigned.

    Faults spare such frames, because they announce the new MAC address of a restarted container. A neighbour
    that missed the frame would use the old MAC address for most of a minute after the fault, which would look
    like a bug in the system under test.
    """
    if frame[12:14] == ethernet.ARP:
        is_announcement = arp.is_gratuitous_arp(frame[ETHERNET_BYTES:])
    else:
        is_announcement = discovery.is_unsolicited_discovery_frame(frame)
    return is_announcement and bool(
        places.find_by_address(read_addresses_and_ports(frame)[0], seen_from).names
    )


def frame_traffic_attributes(
    direction: Direction, place: ContainerLocation, other: ContainerLocation, port: Port, frame: bytes
) -> TrafficAttributes:
    """Describe a frame at the port of the container ``place``, whose other end is ``other``."""
    _, _, protocol, ports = read_addresses_and_ports(frame)
    vtep = port.segment.vtep if port.segment is not None else None
    return TrafficAttributes(
        Plane.CONTAINERS,
        direction,
        other.node,
        len(frame) - ETHERNET_BYTES,
        place.network,
        vtep.vni if vtep is not None else 0,
        node=place.node,
        names=place.names,
        to=other.names,
        protocol=protocol,
        ports=ports,
    )


def read_addresses_and_ports(frame: bytes) -> tuple[bytes, bytes, IpProtocol | None, tuple[int, ...]]:
    """Return the source and destination IP address of a frame, its protocol, and its TCP or UDP ports.

    Fragments after the first have no ports. A fault that filters by port still works for them, because
    dropping the first fragment loses the whole packet. VLAN tags hide nothing from a fault.
    """
    frame = vlan.without_tags(frame)
    if frame[12:14] == ethernet.ARP:
        return frame[28:32], frame[38:42], None, ()
    if frame[12:14] == ethernet.IPV6:
        return _read_ipv6_addresses_and_ports(frame)
    if frame[12:14] != ethernet.IPV4 or len(frame) < ETHERNET_BYTES + ipv4.HEADER_BYTES:
        return b"", b"", None, ()
    protocol = _PROTOCOLS.get(frame[23])
    is_first = not (frame[20] & 0x1F or frame[21])
    ports: tuple[int, ...] = ()
    if protocol in (IpProtocol.TCP, IpProtocol.UDP) and is_first:
        start = ETHERNET_BYTES + 4 * (frame[14] & 0x0F)
        ports = tuple(int.from_bytes(frame[at : at + 2], "big") for at in (start, start + 2))
    return frame[26:30], frame[30:34], protocol, ports


def _read_ipv6_addresses_and_ports(frame: bytes) -> tuple[bytes, bytes, IpProtocol | None, tuple[int, ...]]:
    """Return the source and destination address of an IPv6 frame, its protocol, and its ports.

    Neighbour discovery is treated like ARP rather than ICMP: the addresses returned are those of the
    message's sender and target, and the protocol is None.
    """
    if discovery.is_ipv6_discovery_frame(frame):
        return *discovery.sender_and_target(frame), None, ()
    if (head := ip.peek_ip_header_in_frame(frame)) is None:
        return b"", b"", None, ()
    return head.source, head.destination, _PROTOCOLS.get(head.protocol), head.ports or ()
