"""The sandbox of a network's load balancer: forwards packets for services to their tasks.

Packets for a service, and replies from its tasks, are reassembled, translated (NAT) and routed on. Everything
else goes to the sandbox's ordinary IP stack, which answers ARP and pings, and resets expired connections.
"""

import random
from collections.abc import Callable

from msgspec.structs import replace

from ..datapath.counters import Counters
from ..datapath.drops import DropReason
from ..interfaces import Clock
from ..model.address import ZERO_IPV4, parse_ipv4
from ..wire import ethernet, icmp, ipv4
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import SuperFrame, segment_count, strip_outer_header
from .fragments import split
from .interface import Interface
from .neighbors import ONCE
from .sandbox import Sandbox
from .translation.back_ends import BalancerBackendPool
from .translation.balancer import Balancer, NoBackendAvailable, is_unfragmented_without_options
from .translation.capacity import TranslationTableFull

INTERFACE = "eth0"
"""The interface on the network that the balancer serves."""


class LoadBalancerSandbox(Sandbox):
    """A sandbox that passes incoming unicast IPv4 packets through ``balancer`` before its own stack."""

    def __init__(self, name: str, clock: Clock, rng: random.Random, counters: Counters) -> None:
        super().__init__(name, clock, rng, counters)
        self.balancer = Balancer(counters.observers.of_decisions)
        self._counters = counters

    def frame_receiver_for(self, name: str) -> Callable[[bytes, float], None]:
        """Return an interface's receive callback, which offers each packet to the balancer first."""
        ordinary, arm_timer = super().frame_receiver_for(name), self._namespace.arm_timer

        def receive_frame(frame: bytes, now: float) -> None:
            if frame[12:14] != ethernet.IPV4 or frame[0] & 1:
                ordinary(frame, now)
                return
            packet = strip_outer_header(frame, ethernet.HEADER_BYTES)
            if not is_unfragmented_without_options(packet):
                try:
                    packet = self._reassemble_and_strip_ip_options(packet, now)
                except MalformedPacket:
                    ordinary(frame, now)  # it counts the drop
                    return
            if packet and not self._forward_through_balancer(packet, now):
                ordinary(frame[: ethernet.HEADER_BYTES] + packet, now)
            arm_timer()

        return receive_frame

    def add_virtual_ip(self, address: str, back_ends: BalancerBackendPool) -> None:
        """Start balancing traffic for a service's virtual IP across the tasks in ``back_ends``.

        A gratuitous ARP announces the address to clients that are already trying to reach it.
        """
        own = parse_ipv4(address)
        if own not in self.balancer.virtual:
            self.stack.interfaces[INTERFACE].add_address(f"{address}/32")
        self.balancer.virtual[own] = back_ends
        now = self.clock.now()
        self.stack.resolution.neighbors.schedule_gratuitous_arps(INTERFACE, own, ONCE, now)
        self.stack.run_due_timers(now)
        self._namespace.arm_timer()

    def remove_virtual_ip(self, address: str, back_ends: BalancerBackendPool) -> None:
        """Remove a service's virtual IP from the balancer, unless another service has since taken it over."""
        own = parse_ipv4(address)
        if self.balancer.virtual.get(own) is back_ends:
            del self.balancer.virtual[own]
            self.stack.interfaces[INTERFACE].remove_address(f"{address}/32")

    def next_hop_address(self, destination: bytes) -> tuple[Interface, bytes] | None:
        next_hop = super().next_hop_address(destination)
        if next_hop is None or next_hop[0].name == INTERFACE:
            return next_hop
        # The host has DNATed every external client's packets, its own containers' too: reply via it.
        outward = self.stack.routes.find_route(ZERO_IPV4)
        return next_hop if outward is None or outward.gateway is None else (next_hop[0], outward.gateway)

    def _reassemble_and_strip_ip_options(self, data: bytes, now: float) -> bytes:
        """Return an IPv4 packet reassembled, and without IP options or padding.

        Return b"" while fragments are still missing. Raises MalformedPacket.
        """
        packet = ipv4.parse(data)
        whole = self.stack.reassemble_fragment(packet, now) if packet.is_fragment else packet
        return b"" if whole is None else replace(whole, options=b"").emit()

    def _forward_through_balancer(self, packet: bytes, now: float) -> bool:
        """Let the load balancer forward or drop a packet, and return True if it has done so.

        Return False if the packet belongs to no service, so that the sandbox's own IP stack must handle it.
        """
        try:
            if packet[9] == ipv4.PROTOCOL_ICMP:
                error = self.balancer.translate_icmp_error(ipv4.parse(packet))
                translated = None if error is None else error.emit()
            else:
                translated = self.balancer.translate_packet(packet, now)
        except MalformedPacket:
            return False
        except NoBackendAvailable:
            self._reject_with_icmp(
                packet, DropReason.NO_BACK_END, icmp.UNREACHABLE, icmp.PORT_UNREACHABLE, now
            )
            return True
        except TranslationTableFull:
            self._counters.record_drop(DropReason.TRANSLATION_FULL, segment_count(packet))
            return True
        if translated is None:
            return False
        if packet[8] <= 1:
            self._reject_with_icmp(packet, DropReason.TTL_EXCEEDED, icmp.TIME_EXCEEDED, icmp.TTL_EXPIRED, now)
        else:
            self._send_translated_packet(translated, packet, now)
        return True

    def _send_translated_packet(self, translated: bytes, original: bytes, now: float) -> None:
        """Route and send a packet that the balancer has rewritten.

        ``original`` is the packet before NAT, which is needed if an ICMP error must be sent back.
        """
        stack = self.stack
        if (found := self.next_hop_address(translated[16:20])) is None:
            self._counters.record_drop(DropReason.NO_ROUTE, segment_count(original))
            return
        interface, next_hop = found
        longest = len(translated)
        if type(original) is SuperFrame:
            translated, longest = original.with_data(translated), original.longest_segment_length
        if longest <= interface.mtu:
            stack.resolution.send_to_neighbor(interface, next_hop, translated, now)
            return
        packet = ipv4.parse(translated)
        if packet.dont_fragment:
            self._counters.record_drop(DropReason.NEEDS_FRAGMENTATION, packet.segment_count)
            stack.icmp.send_error(
                ipv4.parse(original), icmp.UNREACHABLE, icmp.FRAGMENTATION_NEEDED, now, mtu=interface.mtu
            )
            return
        for piece in split(packet, interface.mtu):
            stack.resolution.send_to_neighbor(interface, next_hop, piece.emit(), now)

    def _reject_with_icmp(self, packet: bytes, reason: DropReason, kind: int, code: int, now: float) -> None:
        self._counters.record_drop(reason, segment_count(packet))
        self.stack.icmp.send_error(ipv4.parse(packet), kind, code, now)
