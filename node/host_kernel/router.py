"""Puts the kernel into the path of a host's IPv4 packets.

    port --> faults of ports --> kernel: PREROUTING, FORWARD, POSTROUTING --> port
                                     |  INPUT              OUTPUT  ^
                                     v                             |
                              real programs, and the emulated sockets

The kernel always gets the host's own packets. It gets those that the host forwards only while
``is_forwarding`` is set. Otherwise they stay with the emulated stack, as IPv6 always does.
"""

from collections.abc import Callable
from functools import partial

from ..datapath.drops import DropReason
from ..datapath.segment import Port
from ..drivers.machine import LAN_INTERFACE
from ..model.address import format_ipv4, host_mac
from ..model.host_marks import RETURN_MAC
from ..stack.fragments import split
from ..stack.kernel_peer import RealNamespaceLink, has_emulated_socket
from ..stack.translation.capacity import TranslationTableFull
from ..stack.translation.flow import flow_of
from ..wire import arp, discovery, ethernet, ipv4
from ..wire.ipv4 import Packet
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import segment_count, strip_outer_header
from .audit import Occasion
from .bridges import KernelBridges
from .conntrack import ConntrackMirror
from .gate import FirewallGate, KernelLink
from .parts import HostParts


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
        connections: ConntrackMirror,
        happened: Callable[[Occasion], None],
    ) -> None:
        self._kernel, self._gate, self._link, self._happened = kernel, gate, link, happened
        self._host, self._board = parts.machine.host, parts.machine.switchboard
        self._stack = self._host.stack
        self._nat, self._peers = parts.machine.firewall.translator, parts.cuts.peers
        self._connections = connections
        self.bridges = KernelBridges(parts.machine, kernel, happened)
        self.is_forwarding = False
        self.has_own_rules = False
        """Whether a user has changed the firewall, and so may have removed the DNAT of a published port."""
        self._ports: dict[str, Port] = {}
        self.macvlan_ports: dict[bytes, Port] = {}
        """The ports of the host's own macvlan devices, by MAC address."""

    def connect_ports(self) -> None:
        """Lead the frames of all current interfaces of the host to the kernel."""
        self._stack.output.divert = self._send_from_emulated_socket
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
            self._kernel.receive_on(self.bridges.entrance(device, frame[6:12]), frame)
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
        if frame[6:12] == RETURN_MAC or (interface := self.bridges.from_kernel(device, frame, now)) is None:
            return
        device = interface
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
        packet = self._translate_known(packet, now)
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
        if (flow := flow_of(packet)) is not None:
            self._nat.find_or_take_over(flow, now)
        is_group = own.is_group(packet.destination)
        is_forwarded = not is_group and not own.is_local(self._nat.destination_after_dnat(packet, device))
        if is_forwarded and not self.is_forwarding:
            self._stack.receive_frame(device, header + packet.emit(), now)
            return
        if not is_group and not self._stack.passes_input_firewall(packet, now):
            return
        if sender == RETURN_MAC:
            sender = b"\x02" + sender[1:]  # only the node may instruct the kernel
        translated, row = self._translate_known(packet, now), self._nat.entry_of(packet)
        if row is not None and self._connections.is_in_kernel(row):
            if not is_forwarded:  # the emulated stack may have translated the request before the kernel did
                translated = self._translate_known(translated, now)
        elif row is not None and row.source is None:
            packet = translated  # the reply to a ping whose identifier was changed
        packets = [packet]
        may_reach_docker_proxy = self.has_own_rules and own.is_local(translated.destination)
        if (not is_forwarded or may_reach_docker_proxy) and self._is_for_emulated_socket(translated):
            sender, packets = RETURN_MAC, packet.split_into_segments()
        entrance = self.bridges.entrance(device, header[6:12])
        for whole in packets:
            for piece in split(whole, self._ports[device].mtu):
                self._kernel.receive_on(entrance, header[:6] + sender + ethernet.IPV4 + piece.emit())

    def _is_for_emulated_socket(self, packet: Packet) -> bool:
        # The socket at the port of overlays only reserves it. These datagrams are for a user's VXLAN device.
        tunnel_port = self._host.tunnel_port.to_bytes(2, "big")
        is_vxlan = packet.protocol == ipv4.PROTOCOL_UDP and packet.payload[2:4] == tunnel_port
        return not is_vxlan and has_emulated_socket(packet, self._stack)

    def _translate_known(self, packet: Packet, now: float) -> Packet:
        """Translate a packet if the NAT table has its connection, which also keeps that from expiring."""
        row = self._nat.entry_of(packet)
        if row is None or row.expiry <= now:
            return packet
        arrived = self._nat.translate_destination(packet, LAN_INTERFACE, now)
        return self._nat.apply_source_nat(arrived, arrived.packet, None, now)

    def _send_packet(self, device: str, header: bytes, packet: Packet, now: float) -> None:
        if self._gate.settle(packet):
            return
        self._connections.read_events()
        if not self.is_forwarding and not self._stack.own.is_group(packet.destination):
            packet = self._link.remap_ping_identifier(packet, now)
        for piece in split(packet, self._ports[device].mtu):
            self._transmit(device, header + piece.emit(), now)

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
