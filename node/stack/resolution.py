"""Resolves a next hop's MAC address, and answers requests for local addresses.

IPv4 uses ARP (RFC 826), and IPv6 uses neighbour discovery (RFC 4861); they share one cache. A packet for an
unresolved next hop is queued until a reply arrives, or until the resolution times out.
"""

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..model.address import BROADCAST_MAC, ZERO_IPV4, ZERO_IPV6, is_multicast_or_broadcast
from ..model.capture import DecisionKind, FlowDecision
from ..wire import arp, discovery, ethernet, ip
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import SuperFrame
from .interface import Interface, LocalAddressSet, is_loopback, is_multicast
from .neighbors import ArpAnnouncement, ArpRequest, NeighborResolutionFailure, NeighborTable
from .translation.flow import peek_flow


class MacAddressResolver:
    """Resolves next hops to MAC addresses for one stack, and sends its packets as Ethernet frames."""

    def __init__(self, interfaces: dict[str, Interface], own: LocalAddressSet, counters: Counters) -> None:
        self.neighbors = NeighborTable()
        self._interfaces = interfaces
        self._own = own
        self._counters = counters

    def send_to_neighbor(self, interface: Interface, next_hop: bytes, packet: bytes, now: float) -> None:
        """Send a packet to a neighbour, or queue it until its MAC address is resolved."""
        mac = self.neighbors.find_mac_address(
            interface.name, next_hop, now
        ) or self._multicast_or_broadcast_mac(next_hop)
        if interface.no_arp and not is_multicast(next_hop):
            mac = interface.mac
        if mac is not None:
            self._send_ethernet_frame(interface, mac, packet, now)
            return
        if type(packet) is SuperFrame:  # the queue's limits are in packets of a wire
            for segment in packet.split_into_frames():
                self.send_to_neighbor(interface, next_hop, segment, now)
            return
        for observer in self._counters.observers.of_decisions:
            if (flow := peek_flow(packet)) is not None:
                same = flow.packed
                observer(FlowDecision(kind=DecisionKind.NEXT_HOP, before=same, after=same, next_hop=next_hop))
        is_asked, given_up = self.neighbors.queue_packet(interface.name, next_hop, packet, now)
        for _ in range(given_up):
            interface.sent.dropped += 1
            self._counters.record_drop(DropReason.NEIGHBOR_QUEUE_FULL)
        if is_asked:
            self._request_mac_address(interface, next_hop, None, now)

    def receive_arp_frame(self, interface: Interface, frame: bytes, now: float) -> None:
        """Process an ARP frame: update the neighbour table, and reply if it asks for a local address."""
        if interface.no_arp:
            return
        try:
            packet = arp.parse(frame[ethernet.HEADER_BYTES :])
        except MalformedPacket:
            self._counters.record_drop(DropReason.MALFORMED_PACKET)
            return
        is_for_us = self._own.is_local(packet.target_ip) and not is_loopback(packet.target_ip)
        is_asking = packet.operation == arp.REQUEST and is_for_us
        is_probe = packet.sender_ip == ZERO_IPV4  # "is this address free?" (RFC 5227)
        if not is_probe:
            if self._is_martian_arp(packet):
                self._counters.record_drop(DropReason.MARTIAN)
                return
            if is_asking:
                released = self.neighbors.cache_mac_address(
                    interface.name, packet.sender_ip, packet.sender_mac, now
                )
            else:
                is_reply = packet.operation == arp.REPLY and is_for_us
                released = self.neighbors.update_if_known(
                    interface.name, packet.sender_ip, packet.sender_mac, now, is_reply=is_reply
                )
            for waiting in released:
                self._send_ethernet_frame(interface, packet.sender_mac, waiting, now)
        if is_asking:
            answer = arp.reply(packet, interface.mac).emit()
            self._send_ethernet_frame(interface, packet.sender_mac, answer, now, ethernet.ARP)

    def receive_neighbor_discovery(
        self, interface: Interface, frame: bytes, now: float, *, is_router: bool
    ) -> None:
        """Process an IPv6 neighbour solicitation or advertisement.

        Router discovery and multicast listener messages are ignored, and are not counted as drops.
        """
        if interface.link_local is None or interface.no_arp:
            return
        try:
            message = discovery.parse(ip.parse_ipv6(frame[ethernet.HEADER_BYTES :]))
        except MalformedPacket:
            self._counters.record_drop(DropReason.MALFORMED_PACKET)
            return
        if message is None:
            return
        mac, name = message.mac or frame[6:12], interface.name
        is_asking = isinstance(message, discovery.NeighborSolicitation)
        neighbor = message.source if is_asking else message.target
        if is_asking and all(own.address != message.target for own in interface.all_addresses):
            return
        if is_multicast_or_broadcast(mac) or self._own.is_local(neighbor) or self._own.is_group(neighbor):
            self._counters.record_drop(DropReason.MARTIAN)
            return
        released: tuple[bytes, ...] = ()
        if isinstance(message, discovery.NeighborSolicitation):
            is_probe = neighbor == ZERO_IPV6  # "is this address free?": the sender has none to reply to
            to = discovery.ALL_NODES if is_probe else neighbor
            own = message.target
            answer = discovery.NeighborAdvertisement(
                own, to, own, interface.mac, not is_probe, True, is_router
            )
            if not is_probe:
                released = self.neighbors.cache_mac_address(name, neighbor, mac, now)
            self._send_ethernet_frame(
                interface, self._multicast_or_broadcast_mac(to) or mac, answer.emit(), now
            )
        elif message.overrides or self.neighbors.find_mac_address(name, neighbor, now) in (None, mac):
            released = self.neighbors.update_if_known(name, neighbor, mac, now, is_reply=message.is_solicited)
        for waiting in released:
            self._send_ethernet_frame(interface, mac, waiting, now)

    def run_due_timers(self, now: float) -> list[NeighborResolutionFailure]:
        """Send the ARP retries and announcements that are due; return the resolutions that have timed out."""
        unreachable = []
        for action in self.neighbors.process_expired_timers(now):
            match action:
                case ArpRequest():
                    self._request_mac_address(
                        self._interfaces[action.interface], action.address, action.mac, now
                    )
                case ArpAnnouncement():
                    self._announce_local_address(self._interfaces[action.interface], action.address, now)
                case NeighborResolutionFailure():
                    unreachable.append(action)
        return unreachable

    def _announce_local_address(self, interface: Interface, address: bytes, now: float) -> None:
        """Broadcast a gratuitous ARP for a local address (RFC 5227 section 2.3), or its IPv6 equivalent."""
        if interface.no_arp or all(own.address != address for own in interface.addresses):
            return
        if len(address) == 4:
            announcement = arp.request(interface.mac, address, address).emit()
            self._send_ethernet_frame(interface, BROADCAST_MAC, announcement, now, ethernet.ARP)
        else:
            announcement = discovery.NeighborAdvertisement(
                address, discovery.ALL_NODES, address, interface.mac
            ).emit()
            self._send_ethernet_frame(
                interface, discovery.multicast_mac(discovery.ALL_NODES), announcement, now
            )

    def _request_mac_address(
        self, interface: Interface, address: bytes, mac: bytes | None, now: float
    ) -> None:
        source = interface.source_address_for(address)
        if source is None:
            return
        if len(address) == 4:
            request = arp.request(interface.mac, source, address).emit()
            self._send_ethernet_frame(interface, mac or BROADCAST_MAC, request, now, ethernet.ARP)
        else:
            to = address if mac else discovery.solicited_node_address(address)
            request = discovery.NeighborSolicitation(source, to, address, interface.mac).emit()
            self._send_ethernet_frame(interface, mac or discovery.multicast_mac(to), request, now)

    def _send_ethernet_frame(
        self, interface: Interface, mac: bytes, payload: bytes, now: float, kind: bytes = b""
    ) -> None:
        """Send ``payload`` to ``mac`` in an Ethernet frame.

        The EtherType ``kind`` defaults to IPv4 or IPv6.
        """
        assert interface.transmit is not None, "nothing is sent to neighbours through lo"
        kind = kind or (ethernet.IPV4 if payload[0] < 0x60 else ethernet.IPV6)
        frame = mac + interface.mac + kind + payload
        interface.sent.count_frame(frame)
        interface.transmit(frame, now)

    def _multicast_or_broadcast_mac(self, address: bytes) -> bytes | None:
        if not self._own.is_group(address):
            return None
        if len(address) != 4:
            return discovery.multicast_mac(address)
        if is_multicast(address):  # a fixed prefix, then the address's low 23 bits (RFC 1112 section 6.4)
            return bytes((0x01, 0x00, 0x5E, address[1] & 0x7F, address[2], address[3]))
        return BROADCAST_MAC

    def _is_martian_arp(self, packet: arp.ArpPacket) -> bool:
        sender = packet.sender_ip
        return (
            is_multicast_or_broadcast(packet.sender_mac)
            or self._own.is_local(sender)
            or self._own.is_group(sender)
            or packet.operation not in (arp.REQUEST, arp.REPLY)
        )
