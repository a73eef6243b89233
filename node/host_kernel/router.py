"""Puts the kernel into the path of a host's IPv4 packets, between the two halves of Docker's own rules.

    port --> faults of ports, NAT lookup --> kernel: PREROUTING, FORWARD --> isolation, masquerade --> port
                                                 |  INPUT      OUTPUT  ^
                                                 v                     |
                                      real programs, and the emulated sockets

The emulated NAT table still has every connection, so faults find the containers behind it. IPv6 stays with
the emulated stack.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from ..datapath.drops import DropReason
from ..datapath.segment import Port
from ..drivers.machine import LAN_INTERFACE
from ..model.address import format_ipv4, host_mac
from ..model.host_marks import DNAT_MAC_PREFIX, RETURN_MAC
from ..stack.forward import ForwardedPacket
from ..stack.fragments import split
from ..stack.interface import LOOPBACK
from ..stack.kernel_peer import RealNamespaceLink, has_emulated_socket
from ..stack.translation.capacity import TranslationTableFull
from ..stack.translation.flow import flow_in_icmp_error
from ..stack.translation.translator import PacketAfterDnat
from ..wire import arp, discovery, ethernet, ipv4
from ..wire.ipv4 import Packet
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import segment_count, strip_outer_header
from .audit import Occasion
from .gate import FirewallGate, KernelLink
from .parts import HostParts

SOURCES_MAX = 16_384


class KernelRouter:
    """Carries frames between the switchboard ports of a host and the devices of its network namespace.

    ``happened`` is called when a packet gets a treatment that a user's rule cannot change.
    """

    def __init__(
        self,
        parts: HostParts,
        kernel: KernelLink,
        gate: FirewallGate,
        link: RealNamespaceLink,
        happened: Callable[[Occasion], None],
    ) -> None:
        self._kernel, self._gate, self._link, self._happened = kernel, gate, link, happened
        self._host, self._board = parts.machine.host, parts.machine.switchboard
        self._stack, self._firewall = self._host.stack, parts.machine.firewall
        self._nat, self._peers = self._firewall.translator, parts.cuts.peers
        self._older = set(self._nat.unexpired_connections(self._host.clock.now()))
        """The connections whose beginning the kernel has not seen. It cannot translate them."""
        self._ports: dict[str, Port] = {}
        self.macvlan_ports: dict[bytes, Port] = {}
        """The ports of the host's own macvlan devices, by MAC address."""
        self._came_in: dict[bytes, str] = {}
        """The interface at which each source address was last seen."""
        self._stack.output.divert = self._send_from_emulated_socket

    def connect_ports(self) -> None:
        """Lead the frames of all current interfaces of the host to the kernel."""
        names = {f"{self._host.name}/{name}": name for name in self._stack.interfaces}
        ports = (port for segment in self._board.segments.values() for port in segment.bridge.ports.values())
        self._ports = {names[port.name]: port for port in ports if port.name in names}
        for name, port in self._ports.items():
            port.deliver = partial(self.from_port, name)

    def from_port(self, device: str, frame: bytes, now: float) -> None:
        """Handle a frame that arrives at one of the host's interfaces."""
        kind, port = frame[12:14], self._ports[device]
        if port.segment is not None and port.segment.bridge.addresses.learned.get(frame[6:12]):
            self._forget_moved_mac(port, frame[6:12], now)
        if kind == ethernet.IPV4:
            self._handle_packet(self._receive_packet, device, frame, now)
        elif kind == ethernet.IPV6:
            if not discovery.is_ipv6_discovery_frame(frame):
                self._happened(Occasion.IPV6)
            self._stack.receive_frame(device, frame, now)
        else:
            self._kernel.receive_on(device, frame)
            if kind == ethernet.ARP and frame[:6] == port.mac and frame[21:22] == bytes([arp.REPLY]):
                self._stack.receive_frame(device, frame, now)  # it may have asked, too
        self._link.arm_timer()

    @staticmethod
    def _forget_moved_mac(port: Port, mac: bytes, now: float) -> None:
        """Forget that a MAC address is behind the host's port. That of VRRP moves between hosts."""
        assert port.segment is not None
        addresses = port.segment.bridge.addresses
        if addresses.find_destination(mac, now) is port:
            addresses.learned.pop(mac, None)

    def from_kernel(self, device: str, frame: bytes, now: float) -> None:
        """Handle a frame that the kernel sends through one of the host's devices."""
        if device not in self._ports:
            self._board.counters.record_drop(DropReason.NO_ROUTE, segment_count(frame))
        elif frame[12:14] == ethernet.IPV4:
            self._handle_packet(self._send_packet, device, frame, now)
            self._link.arm_timer()
        elif not (device == LAN_INTERFACE and self._answer_arp_for_peer(frame)):
            self._transmit(device, frame, now)

    def from_input_chain(self, data: bytes, now: float) -> None:
        """Handle a packet that the firewall has accepted for an emulated socket, or for the gate."""
        try:
            packet = ipv4.parse(data)
        except MalformedPacket:
            self._board.counters.record_drop(DropReason.MALFORMED_PACKET)
            return
        if self._gate.settle(packet):
            return
        packet = self._with_source_nat(PacketAfterDnat(packet, self._nat.entry_of(packet)), now)
        if has_emulated_socket(packet, self._stack):
            self._stack.protocols[packet.protocol].receive_packet(packet, now)
            self._link.arm_timer()

    def _handle_packet(
        self, handle: Callable[[str, bytes, Packet, float], None], device: str, frame: bytes, now: float
    ) -> None:
        try:
            packet = ipv4.parse(strip_outer_header(frame, ethernet.HEADER_BYTES))
            whole = self._stack.reassemble_fragment(packet, now) if packet.is_fragment else packet
            if whole is not None:
                handle(device, frame[: ethernet.HEADER_BYTES], whole, now)
        except MalformedPacket:
            self._board.counters.record_drop(DropReason.MALFORMED_PACKET, segment_count(frame))
        except TranslationTableFull:
            self._board.counters.record_drop(DropReason.TRANSLATION_FULL, segment_count(frame))

    def _receive_packet(self, device: str, header: bytes, packet: Packet, now: float) -> None:
        own, sender = self._stack.own, header[6:12]
        is_group = own.is_group(packet.destination)
        if not is_group and not self._stack.passes_input_firewall(packet, now):
            return
        if len(self._came_in) >= SOURCES_MAX:
            self._came_in.clear()
        self._came_in[packet.source] = device
        if sender == RETURN_MAC or sender.startswith(DNAT_MAC_PREFIX):
            sender = b"\x02" + sender[1:]  # only the node may instruct the kernel
        arrived = self._nat.translate_destination(packet, device, now)
        row, packets = arrived.row, [arrived.packet]
        if row is not None and row.destination and not row.is_answer and row not in self._older:
            # The kernel translates, so that rules see the published port where they do on Docker.
            sender = DNAT_MAC_PREFIX + row.destination[0]
            packets = [replace(packet, identification=row.destination[1])]
            if not arrived.is_known:
                self._happened(Occasion.PUBLISHED)
        elif is_group or own.is_local(arrived.packet.destination):
            local = self._with_source_nat(arrived, now)
            if has_emulated_socket(local, self._stack):
                sender, packets = RETURN_MAC, arrived.packet.split_into_segments()
        for whole in packets:
            for piece in split(whole, self._ports[device].mtu):
                self._kernel.receive_on(device, header[:6] + sender + ethernet.IPV4 + piece.emit())

    def _with_source_nat(self, arrived: PacketAfterDnat, now: float) -> Packet:
        """Give a packet of a known connection the source that its receiver expects. Others stay the same."""
        if arrived.row is None:
            return arrived.packet
        return self._nat.apply_source_nat(arrived, arrived.packet, None, now)

    def _send_packet(self, device: str, header: bytes, packet: Packet, now: float) -> None:
        if self._gate.settle(packet):
            return
        own = self._stack.own
        if own.is_local(packet.source) or own.is_group(packet.destination):
            leaving: Packet | None = self._translate_own_packet(device, packet, now)
        elif self._nat.entry_of(packet) is None and self._nat.entry_of(packet, of_reply=True) is not None:
            # It was translated on its way in, and its IP id may hold a port.
            leaving = replace(packet, identification=self._stack.output.next_packet_id())
        else:
            leaving = self._apply_docker_rules(device, packet, now)
        if leaving is not None:
            for piece in split(leaving, self._ports[device].mtu):
                self._transmit(device, header + piece.emit(), now)

    def _translate_own_packet(self, device: str, packet: Packet, now: float) -> Packet:
        if device == LAN_INTERFACE and flow_in_icmp_error(packet) is not None:
            # It may quote a packet whose masquerade was undone.
            return self._with_source_nat(self._nat.translate_destination(packet, LOOPBACK, now), now)
        if self._stack.own.is_group(packet.destination):
            return packet
        return self._link.remap_ping_identifier(packet, now)

    def _apply_docker_rules(self, device: str, packet: Packet, now: float) -> Packet | None:
        """Return a forwarded packet as it leaves, or None if Docker's rules drop it."""
        came_in = self._came_in.get(packet.source, LAN_INTERFACE)
        arrived = PacketAfterDnat(packet, self._nat.entry_of(packet))
        crossing = ForwardedPacket(packet, came_in, device, is_known=arrived.row is not None)
        if (reason := self._firewall.forwarding_drop_reason(crossing)) is not None:
            self._board.counters.record_drop(reason, packet.segment_count)
            self._happened(Occasion.ISOLATION)
            return None
        address = None if crossing.is_known else self._firewall.snat_address(crossing)
        if address is not None:
            self._happened(Occasion.MASQUERADE)
        return self._nat.apply_source_nat(arrived, packet, address, now)

    def _answer_arp_for_peer(self, frame: bytes) -> bool:
        """Answer for another node of the swarm, so that the gate takes no fault on the LAN for a rule."""
        if frame[12:14] != ethernet.ARP or frame[6:12] != self._ports[LAN_INTERFACE].mac:
            return False
        try:
            asked = arp.parse(frame[ethernet.HEADER_BYTES :])
        except MalformedPacket:
            return False
        is_peer = any(peer.lan_address == format_ipv4(asked.target_ip) for peer in self._peers())
        if asked.operation != arp.REQUEST or asked.sender_ip == asked.target_ip or not is_peer:
            return False
        mac = host_mac(asked.target_ip)
        self._kernel.receive_on(
            LAN_INTERFACE, frame[6:12] + mac + ethernet.ARP + arp.reply(asked, mac).emit()
        )
        return True

    def _transmit(self, device: str, frame: bytes, now: float) -> None:
        self._board.transmit(self.macvlan_ports.get(frame[6:12]) or self._ports[device], frame, now)

    def _send_from_emulated_socket(self, packet: Packet) -> bool:
        """Send a packet of the emulated stack through the kernel. Return whether it is the host's IPv4."""
        if len(packet.source) != 4 or not self._stack.own.is_local(packet.source):
            return False
        for segment in packet.split_into_segments():
            if not self._kernel.send_from_host(segment):
                self._board.counters.record_drop(DropReason.HOST_FIREWALL)
        return True
