"""The emulated IP stack of one sandbox: receives its frames, and dispatches them to the protocols.

A valid packet for a local address is reassembled and passed to ICMP, UDP or TCP. Other packets are forwarded,
if forwarding is enabled. Outgoing packets are routed and fragmented by output.py, and framed by
resolution.py. An incoming super-frame reaches TCP without being split.

The stack does no I/O. Callers pass in frames and the current time, and frames leave through each interface's
``transmit`` callback. For timeouts, callers must call run_due_timers() at the time ``wake_at``.
"""

import errno
import random
from collections.abc import Callable

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..model.address import ZERO_MAC
from ..wire import discovery, ethernet, icmp, ip, ipv4, vlan
from ..wire.ipv4 import Packet
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import segment_count, strip_outer_header
from .echo import PingSocketTable
from .errors import os_error
from .forward import FirewallHooks, IpForwarder
from .fragments import DiscardedFragments, FragmentReassembler
from .icmp import IcmpLayer, IpProtocolHandler
from .interface import LOOPBACK, Interface, LocalAddressSet, Loopback, Transmit, is_loopback
from .output import IpPacketSender
from .resolution import MacAddressResolver
from .routes import RouteTable, connected_routes
from .tcp.protocol import TcpLayer, reject_with_tcp_reset
from .translation.capacity import TranslationTableFull
from .translation.translator import PacketAfterDnat
from .udp import UdpLayer
from .udptable import UdpSocketTable

INTERFACES_MAX = 16_384
"""The host's stack has an interface on every bridge."""
MTU_MIN_BYTES = 68
"""Every link must carry a packet of 68 bytes (RFC 791 section 3.2)."""
LOOPBACK_MTU_BYTES = 65_536


class IpStack:
    """The emulated IP stack of one sandbox. A new stack has only the loopback interface."""

    def __init__(self, rng: random.Random, counters: Counters) -> None:
        self.interfaces: dict[str, Interface] = {}
        self.routes = RouteTable(self.interfaces)
        self.protocols: dict[int, IpProtocolHandler] = {}
        """The protocols above IP, by protocol number."""
        self.counters = counters
        self.own = LocalAddressSet()
        self._index = 0
        self._reassembly = FragmentReassembler()
        self.resolution = MacAddressResolver(self.interfaces, self.own, counters)
        loopback = self._create_interface(LOOPBACK, ZERO_MAC, LOOPBACK_MTU_BYTES, None)
        work = Loopback(loopback, counters, self._receive_ip)
        self.output = IpPacketSender(self.interfaces, self.own, self.routes, self.resolution, work, rng)
        self.echo = PingSocketTable(rng)
        self.icmp = IcmpLayer(self.output, self.own, self.protocols, self.echo, counters)
        self.udp = UdpLayer(self.output, self.own, self.icmp, UdpSocketTable(rng), counters)
        self.tcp = TcpLayer(self.output, self.own, rng, counters)
        self.protocols[ipv4.PROTOCOL_ICMP] = self.icmp
        self.protocols[ipv4.PROTOCOL_TCP] = self.tcp
        self.protocols[ipv4.PROTOCOL_UDP] = self.udp
        self.forwarding = False
        """Whether it is the stack of a host or a load balancer, which forwards all packets by its rules."""
        self.forwarded_versions: set[int] = set()
        """The IP versions that a container forwards, as its sysctls say. It has no rules."""
        self.kernel_peer: Callable[[Packet, float], bool] | None = None
        """Gets each local packet first, and returns False if a socket here expects it (kernel_peer.py)."""
        self.rules = FirewallHooks()
        """The host's rules for packets between its interfaces."""
        self._forwarder = IpForwarder(self.interfaces, self.routes, self.resolution, self.icmp, counters)
        self.output.redirect = self._redirect_to_published_port
        self.output.unroutable = lambda packet: counters.record_drop(
            DropReason.NO_ROUTE, packet.segment_count
        )
        loopback.add_address("127.0.0.1/8")
        loopback.add_address("::1/128")

    def add_interface(self, name: str, mac: bytes, mtu: int, transmit: Transmit) -> Interface:
        """Add an interface without addresses. Raises ValueError, and OSError EEXIST or ENOSPC.

        ``mtu`` is the longest IP packet in bytes; ``transmit(frame, now)`` sends a frame.
        """
        if mtu < MTU_MIN_BYTES:
            raise ValueError(f"MTU {mtu} is too small: IPv4 needs {MTU_MIN_BYTES} bytes")
        if name in self.interfaces:
            raise os_error(errno.EEXIST)
        if len(self.interfaces) >= INTERFACES_MAX:
            raise os_error(errno.ENOSPC)
        return self._create_interface(name, mac, mtu, transmit)

    def remove_interface(self, name: str) -> None:
        """Remove an interface, its addresses, routes and neighbours. Raises OSError ENODEV."""
        interface = self.interfaces.get(name)
        if interface is None or name == LOOPBACK:
            raise os_error(errno.ENODEV)
        interface.addresses, interface.link_local = (), None
        self._on_addresses_changed(interface)
        for route in self.routes.routes_via_interface(name):
            self.routes.delete(route)
        self.forget_neighbors(name)
        del self.interfaces[name]

    def forget_neighbors(self, interface: str) -> None:
        """Remove the neighbours of an interface, and drop the packets that wait for them."""
        for _ in range(self.resolution.neighbors.remove_neighbors(interface)):
            self.counters.record_drop(DropReason.NEIGHBOR_UNREACHABLE)

    def is_forwarding_enabled(self, version: int) -> bool:
        """Whether the stack acts as a router for this IP version (4 or 6)."""
        return self.forwarding or version in self.forwarded_versions

    @property
    def wake_at(self) -> float | None:
        """The time in seconds of the next ARP, reassembly or TCP timeout; None if no timer is running."""
        first = self.resolution.neighbors.wake_at
        for time in (self._reassembly.wake_at, self.tcp.wake_at):  # min() takes five times as long
            if time is not None and (first is None or time < first):
                first = time
        return first

    def run_due_timers(self, now: float) -> None:
        """Run the timers that are due. It is safe to call this early or late."""
        for unreachable in self.resolution.run_due_timers(now):
            for data in unreachable.packets:
                self.counters.record_drop(DropReason.NEIGHBOR_UNREACHABLE)
                packet = ip.parse(data)
                self.icmp.send_error(packet, icmp.UNREACHABLE, icmp.HOST_UNREACHABLE, now)
        self.tcp.run_due_timers(now)
        for given_up in self._reassembly.discard_timed_out(now):
            self._count_discarded_fragments(given_up)
            if given_up.first is not None:
                self.icmp.send_error(given_up.first, icmp.TIME_EXCEEDED, icmp.REASSEMBLY_EXPIRED, now)

    def receive_frame(self, interface_name: str, frame: bytes, now: float) -> None:
        """Process a frame that has arrived: deliver it, answer it, or count a drop."""
        interface = self.interfaces.get(interface_name)
        if interface is None:
            self.counters.record_drop(DropReason.NOT_FOR_ME, segment_count(frame))
            return
        interface.received.count_frame(frame)
        if len(frame) < ethernet.HEADER_BYTES:
            self.counters.record_drop(DropReason.MALFORMED_PACKET)
            return
        is_group_frame = frame[0] & 1
        if not is_group_frame and frame[0:6] != interface.mac:
            self.counters.record_drop(DropReason.NOT_FOR_ME, segment_count(frame))
            return
        kind = frame[12:14]
        if kind in vlan.TYPES and not any(vlan.numbers_of(vlan.split(frame)[0])):
            frame = vlan.without_tags(frame)  # its tags carry only a priority
            kind = frame[12:14]
        if kind == ethernet.IPV4:
            data = strip_outer_header(frame, ethernet.HEADER_BYTES)
            self._receive_ip(interface, data, now, bool(is_group_frame), ipv4.parse)
        elif kind == ethernet.ARP:
            self.resolution.receive_arp_frame(interface, frame, now)
        elif discovery.is_ipv6_discovery_frame(frame):
            self.resolution.receive_neighbor_discovery(
                interface, frame, now, is_router=self.is_forwarding_enabled(6)
            )
        elif kind == ethernet.IPV6 and interface.link_local is not None:
            data = strip_outer_header(frame, ethernet.HEADER_BYTES)
            self.output.zones.record_source_interface(data[8:24], interface.name)
            self._receive_ip(interface, data, now, bool(is_group_frame), ip.parse_ipv6)
        else:
            interface.received.dropped += segment_count(frame)
            self.counters.record_drop(DropReason.UNKNOWN_PROTOCOL, segment_count(frame))

    def _receive_ip(
        self,
        interface: Interface,
        data: bytes,
        now: float,
        is_group_frame: bool = False,
        parse: Callable[[bytes], Packet] = ip.parse,
    ) -> None:
        try:
            packet = parse(data)
        except MalformedPacket:
            self.counters.record_drop(DropReason.MALFORMED_PACKET, segment_count(data))
            return
        if interface.transmit is not None and self.own.is_martian(packet.source, packet.destination):
            self.counters.record_drop(DropReason.MARTIAN, packet.segment_count)
        elif self.own.is_group(packet.destination):
            self._deliver_local_packet(packet, now)
        elif is_group_frame:
            # A unicast packet in a broadcast frame can start a broadcast storm (RFC 1122 section 3.3.6).
            self.counters.record_drop(DropReason.MARTIAN, packet.segment_count)
        elif not self.forwarding:
            if self.own.is_local(packet.destination):
                self._deliver_local_packet(packet, now)
            elif self.is_forwarding_enabled(4 if len(packet.source) == 4 else 6):
                self._forwarder.forward_packet(PacketAfterDnat(packet), interface, self.rules, now)
            else:
                self.counters.record_drop(DropReason.FORWARDING_OFF, packet.segment_count)
        else:
            self._receive_as_router(packet, interface, now)

    def _receive_as_router(self, packet: Packet, interface: Interface, now: float) -> None:
        """Apply the firewall and destination NAT to an incoming packet, and then deliver or forward it."""
        translator = self.rules.translator if interface.transmit is not None else None
        if translator is not None and packet.is_fragment:
            # Reassembled first, because only the first fragment has ports (Linux: nf_defrag_ipv4).
            whole = self.reassemble_fragment(packet, now)
            if whole is None:
                return
            packet = whole
        if not self.passes_input_firewall(packet, now):
            return
        arrived = PacketAfterDnat(packet)
        if translator is not None:
            try:
                arrived = translator.translate_destination(packet, interface.name, now)
            except TranslationTableFull:
                self.counters.record_drop(DropReason.TRANSLATION_FULL, packet.segment_count)
                return
        if not self.own.is_local(arrived.packet.destination):
            self._forwarder.forward_packet(arrived, interface, self.rules, now)
        elif translator is not None and arrived.row is not None:
            # Undo DNAT: the host must see the reply come from the address it called, not the container's.
            self._deliver_local_packet(translator.apply_source_nat(arrived, arrived.packet, None, now), now)
        else:
            self._deliver_local_packet(arrived.packet, now)

    def passes_input_firewall(self, packet: Packet, now: float) -> bool:
        """Return whether the firewall accepts an incoming packet.

        A refused packet is counted as dropped. If the firewall rule asks for it, the sender also gets an ICMP
        error or a TCP reset.
        """
        refusal = None if self.rules.admit is None else self.rules.admit(packet, now)
        if refusal is None:
            return True
        self.counters.record_drop(refusal.drop, packet.segment_count)
        if refusal.sends_icmp and not reject_with_tcp_reset(
            self.tcp, packet, now
        ):  # open TCP ignores ICMP errors
            # No rate limit: a resolver sends eight queries, and waits 5 s for each lost response.
            self.icmp.send_error(packet, icmp.UNREACHABLE, refusal.code, now, is_limited=False)
        return False

    def _redirect_to_published_port(self, packet: Packet, now: float) -> Packet | None:
        """Apply destination NAT to a packet that the host sends to one of its own published ports.

        Return the packet to send on, or None if it is dropped. As in Docker's iptables rules, packets to a
        loopback address stay unchanged, because docker-proxy handles them.
        """
        translator = self.rules.translator
        if translator is None or is_loopback(packet.destination):
            return packet
        if not self.passes_input_firewall(packet, now):
            return None
        try:
            return translator.translate_destination(packet, LOOPBACK, now).packet
        except TranslationTableFull:
            self.counters.record_drop(DropReason.TRANSLATION_FULL, packet.segment_count)
            return None

    def _deliver_local_packet(self, packet: Packet, now: float) -> None:
        if packet.is_fragment:
            whole = self.reassemble_fragment(packet, now)
            if whole is None:
                return
            packet = whole
        if self.kernel_peer is not None and self.kernel_peer(packet, now):
            return
        upper = self.protocols.get(packet.protocol)
        if upper is None:
            self.counters.record_drop(DropReason.UNKNOWN_PROTOCOL)
            self.icmp.send_error(packet, icmp.UNREACHABLE, icmp.PROTOCOL_UNREACHABLE, now)
        else:
            upper.receive_packet(packet, now)

    def reassemble_fragment(self, fragment: Packet, now: float) -> Packet | None:
        """Add a fragment to reassembly; return the packet that it completes, or None."""
        whole = self._reassembly.add_fragment(fragment, now)
        if isinstance(whole, DiscardedFragments):
            self._count_discarded_fragments(whole)
        return whole if isinstance(whole, Packet) else None

    def _count_discarded_fragments(self, given_up: DiscardedFragments) -> None:
        for _ in range(given_up.fragments):
            self.counters.record_drop(DropReason.REASSEMBLY_FAILED)

    def _create_interface(self, name: str, mac: bytes, mtu: int, transmit: Transmit | None) -> Interface:
        self._index += 1
        interface = Interface(self._index, name, mac, mtu, transmit, self._on_addresses_changed)
        self.interfaces[name] = interface
        return interface

    def _on_addresses_changed(self, interface: Interface) -> None:
        """Update local addresses and connected routes after an interface's addresses have changed."""
        self.own.refresh_from_interface(interface)
        if interface.transmit is not None:
            self.routes.replace_connected_routes(interface.name, connected_routes(interface))
