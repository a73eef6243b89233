"""Remembers which container sent a packet, while the host or a balancer rewrites its addresses (NAT).

The host and the balancers are called routers here. A single packet cannot be followed through a router: the
router may queue the packet for ARP or reassembly, and the host's docker-proxy sends new packets in its place.
So the sender is stored per incoming flow, and the router's NAT tables map each outgoing flow back to its
incoming flow.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from ..drivers.firewall import Firewall
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..stack.sandbox import Sandbox
from ..stack.translation.flow import End, Flow, flow_in_icmp_error, flow_of
from ..wire import discovery, ip, vlan
from .faults import TrafficAttributes
from .senders import FrameSenderTracker

FLOWS_MAX = 16_384
"""A full table evicts the flow that has been idle longest. Its next packet adds it again."""
FRAGMENTED_MAX = 256


class PacketFlow(NamedTuple):
    """The flow of an IP packet, or of one of its fragments."""

    flow: Flow
    """For an ICMP error: the reverse of the quoted packet's flow."""
    is_error: bool
    is_first: bool


class NatSenderTracker:
    """Remembers which container sent each flow that passes through the NAT of the host or of a balancer."""

    def __init__(
        self,
        host: Sandbox,
        firewall: Firewall,
        balancers: Callable[[], Iterable[Sandbox]],
        senders: FrameSenderTracker,
    ) -> None:
        self.senders = senders
        self.host = host
        self._firewall = firewall
        self._balancers = balancers
        self._by_flow: dict[tuple[str, int, End, int, bool], TrafficAttributes | None] = {}
        self._fragmented: dict[tuple[bytes, bytes, int, int], PacketFlow] = {}

    def forget_all_flows(self) -> None:
        """Discard the recorded senders of all flows, and the records of fragmented packets."""
        self._by_flow.clear()
        self._fragmented.clear()

    def router_owning_port(self, port: str) -> Sandbox | None:
        """Return the sandbox behind a switchboard port, if it is the emulated host's or a balancer's.

        Return None for any other port, such as a container's.
        """
        name = port.rpartition("/")[0]
        return next((router for router in (self.host, *self._balancers()) if router.name == name), None)

    def flow_of_frame(self, frame: bytes) -> PacketFlow | None:
        """Return the flow (protocol, addresses and ports) that a frame belongs to.

        Return None for a non-IP frame, for neighbour discovery, and for an IP fragment that arrives before
        its packet's first fragment.
        """
        packet = ip.parse_frame(vlan.without_tags(frame))  # the router counts a malformed one as dropped
        if packet is None or (len(packet.source) != 4 and discovery.is_ipv6_discovery_frame(frame)):
            return None
        whole = packet.source, packet.destination, packet.protocol, packet.identification
        if packet.fragment_offset:
            return self._fragmented.get(whole)
        quoted = flow_in_icmp_error(packet)
        portless = Flow(packet.protocol, (packet.source, 0), (packet.destination, 0))
        flow = quoted.reversed if quoted else flow_of(packet) or portless
        if packet.is_fragment:
            _put_with_eviction(
                self._fragmented, whole, PacketFlow(flow, bool(quoted), is_first=False), FRAGMENTED_MAX
            )
        return PacketFlow(flow, bool(quoted), is_first=True)

    def record_sender(self, router: Sandbox, piece: PacketFlow) -> None:
        """Remember which container sent the packet that is entering ``router``, the host or a balancer."""
        if piece.is_first and self.senders.are_followed:
            key = _sender_key(router, piece.flow, is_error=piece.is_error)
            _put_with_eviction(self._by_flow, key, self.senders.current, FLOWS_MAX)

    def original_flow(self, router: Sandbox, flow: Flow) -> Flow | None:
        """Return the addresses and ports that an outgoing flow had before ``router`` applied NAT or a proxy.

        Return None if the flow does not originate from a container.
        """
        if isinstance(router, LoadBalancerSandbox):
            return router.balancer.original_flow(flow)
        flow = self._firewall.translator.original_flow(flow)
        if not self.is_from_host(flow):
            return flow
        if (relay := self.host.stack.rules.relays.find_flow_origin(flow)) is not None:
            return relay.came
        return None if self._firewall.is_published(flow.protocol, flow.source) else flow

    def sender_of(self, router: Sandbox, came: Flow, *, is_error: bool) -> TrafficAttributes | None:
        """Look up which container sent the latest packet of a flow. Return None if that is unknown.

        ``router`` is the emulated host or balancer that received the packet, and ``came`` holds the flow's
        addresses and ports before NAT.
        """
        return self._by_flow.get(_sender_key(router, came, is_error=is_error))

    def is_from_host(self, flow: Flow) -> bool:
        """Return whether a flow's source IP address belongs to the emulated host itself."""
        return self.host.stack.own.is_local(flow.source[0])

    def is_for_host_program(self, flow: Flow) -> bool:
        """Return whether an incoming flow ends at the emulated host itself, rather than being forwarded."""
        if self.host.stack.own.is_group(flow.destination[0]):
            return True
        if self._firewall.is_published(flow.protocol, flow.destination):
            return False
        answered = self.original_flow(self.host, flow.reversed)
        return answered is not None and self.is_from_host(answered)


def _sender_key(router: Sandbox, flow: Flow, *, is_error: bool) -> tuple[str, int, End, int, bool]:
    """Return the dictionary key under which the sending container of a flow is stored.

    The key omits the destination address, because a UDP proxy does not know at which address a datagram
    arrived.
    """
    return router.name, flow.protocol, flow.source, flow.destination[1], is_error


def _put_with_eviction[Key, Value](table: dict[Key, Value], key: Key, value: Value, size_max: int) -> None:
    table.pop(key, None)
    if len(table) >= size_max:
        del table[next(iter(table))]
    table[key] = value
