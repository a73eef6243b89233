"""Shares an emulated stack's IP addresses with a real network namespace, called its "kernel peer".

A packet for one of the addresses goes to an emulated socket if one matches, and otherwise to the real
namespace. Packets from the real namespace are sent as if they came from an emulated socket.

A host needs this while real programs use the host's network (node/edge/netns/host_network.py).
"""

from collections.abc import Callable

from ..datapath.drops import DropReason
from ..wire import icmp, ipv4
from ..wire.ipv4 import Packet
from .errors import MessageTooLong
from .interface import LOOPBACK
from .namespace import EmulatedNetworkNamespace
from .stack import IpStack
from .translation.capacity import TranslationTableFull
from .translation.flow import owning_flow


class RealNamespaceLink:
    """Connects an emulated IP stack with a real network namespace that shares its addresses.

    ``deliver(packet, now)`` is called to pass the real namespace each packet that no emulated socket
    receives.
    """

    def __init__(self, namespace: EmulatedNetworkNamespace, deliver: Callable[[Packet, float], None]) -> None:
        self._namespace = namespace
        self._deliver = deliver
        self.arm_timer = namespace.arm_timer
        namespace.stack.kernel_peer = self._deliver_unclaimed_packet

    def _deliver_unclaimed_packet(self, packet: Packet, now: float) -> bool:
        """Pass a packet to the real network namespace, unless the emulated stack handles it itself.

        Return whether the packet was passed on.
        """
        if is_handled_by_emulated_stack(packet, self._namespace.stack):
            return False
        self._deliver(packet, now)
        return True

    def send_through_emulated_stack(self, packet: Packet, now: float) -> None:
        """Send a packet from the real network namespace through the emulated stack, as a local packet."""
        output, counters = self._namespace.stack.output, self._namespace.counters
        try:
            output.send_packet(
                self.remap_ping_identifier(packet, now),
                output.resolve_route_to(packet.destination, packet.source),
                now,
            )
        except MessageTooLong:
            counters.record_drop(DropReason.FRAME_TOO_BIG, packet.segment_count)
        except TranslationTableFull:
            counters.record_drop(DropReason.TRANSLATION_FULL, packet.segment_count)
        except OSError:
            counters.record_drop(DropReason.NO_ROUTE, packet.segment_count)
        self._namespace.arm_timer()

    def remap_ping_identifier(self, packet: Packet, now: float) -> Packet:
        """Change an outgoing ping's ICMP identifier if it collides with that of another container's ping.

        Collisions are common, because ping often uses its PID as the identifier, and in many containers that
        PID is 1.
        """
        stack = self._namespace.stack
        if (
            (table := stack.rules.translator) is None
            or not _is_echo_request(packet)
            or packet.is_fragment
            or stack.own.is_local(packet.destination)
        ):
            return packet
        return table.apply_source_nat(
            table.translate_destination(packet, LOOPBACK, now), packet, packet.source, now
        )

    def close(self) -> None:
        """Stop passing the emulated stack's packets to the real network namespace."""
        self._namespace.stack.kernel_peer = None


def is_handled_by_emulated_stack(packet: Packet, stack: IpStack) -> bool:
    """Whether the emulated stack handles a packet itself, instead of passing it to the real kernel.

    It handles packets that match one of its sockets, echo requests, and IPv6, which the kernel peer lacks.
    """
    return len(packet.source) != 4 or _is_echo_request(packet) or has_emulated_socket(packet, stack)


def has_emulated_socket(packet: Packet, stack: IpStack) -> bool:
    """Whether a socket of the emulated stack receives a packet."""
    flow = owning_flow(packet)
    if flow is None or _is_echo_request(packet):
        return False
    local, remote = flow.destination, flow.source
    if flow.protocol == ipv4.PROTOCOL_TCP:
        table = stack.tcp.table
        return table.find_connection(local, remote) is not None or table.find_listener(local) is not None
    if flow.protocol == ipv4.PROTOCOL_UDP:
        return stack.udp.has_socket_for(local, remote)
    return stack.echo.find_ping_socket(local[1]) is not None


def _is_echo_request(packet: Packet) -> bool:
    return packet.protocol == ipv4.PROTOCOL_ICMP and packet.payload[:1] == bytes([icmp.ECHO_REQUEST])
