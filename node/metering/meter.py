"""Counts the flows of a node while a reader asks for them, and costs nothing at other times."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field

from ..chaos.transit import NatSenderTracker
from ..chaos.underlay import ENCAPSULATION_BYTES
from ..datapath.segment import Port
from ..datapath.watchers import add_watcher, remove_watcher
from ..drivers.machine import HostNetworkHardware
from ..interfaces import Clock
from ..model.delays import LinkTraffic
from ..model.flows import AddressedFlow, CountingRequest, FlowCounts, FlowTotal, FlowTotals
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..stack.translation.balancer import Balancer
from ..stack.translation.flow import Flow
from ..topology import REAL_MACHINE, Topology
from ..wire import esp, ip
from ..wire.ethernet import HEADER_BYTES
from ..wire.ipv4 import PROTOCOL_ICMP
from ..wire.super_frame import segment_count
from .names import FlowNamer, NamedFlow

FLOWS_MAX = 4096
"""With more named flows, the counting begins anew. More unnamed ones are named at once."""
EXPIRY_FRAMES = 1024
"""The end of a request is noticed after so many frames, because a timer would disturb a simulation."""
_VXLAN = b"\x08\x00"


@dataclass(slots=True)
class _Tally:
    since: float
    at: float
    bytes: Counter[NamedFlow] = field(default_factory=Counter)
    drops: Counter[NamedFlow] = field(default_factory=Counter)

    def add(self, amounts: Mapping[AddressedFlow, int], namer: FlowNamer, now: float) -> None:
        for flow, amount in amounts.items():
            if (named := namer.name(flow)) is not None:
                (self.drops if flow.sighting == "lost" else self.bytes)[named] += amount
        self.at = now
        if len(self.bytes) + len(self.drops) > FLOWS_MAX:
            self.since, self.bytes, self.drops = now, Counter(), Counter()

    def read(self, now: float, links: Iterable[LinkTraffic] = ()) -> FlowTotals:
        sizes, drops = self.bytes.copy(), self.drops.copy()
        for link in links:
            sizes[NamedFlow("link", link.source, link.destination)] += link.bytes
            drops[NamedFlow("link", link.source, link.destination)] += link.drops
        totals = tuple(
            FlowTotal(flow.kind, flow.source, flow.destination, sizes[flow], drops[flow], flow.way)
            for flow in {**sizes, **drops}
        )
        return FlowTotals(since=self.since, age_s=now - self.at, totals=totals)


@dataclass(eq=False, repr=False)
class FlowMeter:
    """Counts the bytes and drops of each flow. It is the LossListener of the node's counters."""

    _machine: HostNetworkHardware
    _namer: FlowNamer
    _transit: NatSenderTracker
    _clock: Clock
    """Not the clock that faults skew."""
    _topology: Topology | None
    _link_traffic: Callable[[], Iterable[LinkTraffic]]

    def __post_init__(self) -> None:
        self.ports: frozenset[int] = frozenset()
        self.ask_fast_path: Callable[[], None] | None = None
        """Makes the fast path call add_fast_path_counts() soon. None while the node has no fast path."""
        self.uplink_port: Port | None = None
        """Its frames have not arrived yet, because the real machine's faults and link lie behind it."""
        self._board = self._machine.switchboard
        self._servers: dict[tuple[int, bytes, int], set[int]] = {}
        """The host's published ports, by the protocol, the address and the port to which they lead."""
        self._until = 0.0
        self._frames = 0
        self._unnamed: Counter[AddressedFlow] = Counter()
        self._tally: _Tally | None = None
        self._fast_tally: _Tally | None = None

    def read(self, request: CountingRequest) -> FlowCounts:
        """Return the totals so far, and go on counting for the requested time."""
        now = self._clock.now()
        if self._tally is None:
            self._tally, self._board.counters.loss_listener = _Tally(now, now), self
            add_watcher(self._board, self._count_frame)
        self.ports, self._until = request.ports, max(self._until, now + request.duration_s)
        self._name_flows()
        self._index_servers()
        if self.ask_fast_path is None:
            self._fast_tally = None
        else:
            self.ask_fast_path()
        return FlowCounts(
            switchboard=self._tally.read(now, self._link_traffic()),
            fast_path=None if self._fast_tally is None else self._fast_tally.read(now),
            is_partial=self.ask_fast_path is not None and self._fast_tally is None,
        )

    def is_counting(self) -> bool:
        """Return whether a request is in force. If the last one is over, stop counting."""
        if self._tally is not None and self._clock.now() > self._until:
            self._tally = self._fast_tally = self._board.counters.loss_listener = None
            remove_watcher(self._board, self._count_frame)
            self._unnamed.clear()
        return self._tally is not None

    def add_fast_path_counts(self, amounts: Mapping[AddressedFlow, int], age_s: float) -> None:
        """Add what the kernel has counted from the previous call until ``age_s`` seconds ago."""
        at = self._clock.now() - age_s
        if self._fast_tally is not None:
            self._fast_tally.add(amounts, self._namer, at)
        elif self._tally is not None:
            self._fast_tally = _Tally(at, at)

    def forget_fast_path_counts(self) -> None:
        """Note that the kernel has not counted all of its frames."""
        self._fast_tally = None

    def _index_servers(self) -> None:
        self._servers = {}
        for protocol, (_, number), serving, _ in self._machine.firewall.list_published_ports():
            self._servers.setdefault((protocol, *serving), set()).add(number)

    def _name_flows(self) -> None:
        if self._tally is not None:
            self._tally.add(self._unnamed, self._namer, self._clock.now())
        self._unnamed.clear()

    def _add(self, flow: AddressedFlow, amount: int) -> None:
        self._unnamed[flow] += amount
        self._frames += 1
        if not self._frames % EXPIRY_FRAMES and self.is_counting() and len(self._unnamed) > FLOWS_MAX:
            self._name_flows()

    def _if_published(self, port: int) -> int:
        return port if port in self.ports else 0

    def _count_frame(self, port: Port, frame: bytes, is_outgoing: bool) -> None:
        router = self._transit.router_owning_port(port.name)
        if is_outgoing and not isinstance(router, LoadBalancerSandbox):
            return
        if not (is_outgoing or port.is_destination_of(frame)):
            return
        if port is self.uplink_port or (head := ip.peek_ip_header_in_frame(frame)) is None:
            return
        size = len(frame) - HEADER_BYTES
        if router is None:
            self._count_delivery(port.name, head, size)
        elif not isinstance(router, LoadBalancerSandbox):
            if self._is_reply_to_host(port, head):
                self._count_delivery(port.name, head, size)
        elif is_outgoing:
            self._count_share_of_way(router.balancer, head, size)
        elif head.protocol == PROTOCOL_ICMP:  # the balancer answers a ping itself
            self._count_delivery(port.name, head, size)

    def count_arrival_at_machine(self, frame: bytes) -> None:
        """Count a frame that has reached the real machine."""
        if self._tally is not None and (head := ip.peek_ip_header_in_frame(frame)) is not None:
            self._count_delivery("", head, len(frame) - HEADER_BYTES)

    def _count_delivery(self, port: str, head: ip.IpHeaderFields, size: int) -> None:
        source_port = self._if_published(head.ports[0]) if head.ports else 0
        sender = self._transit.senders.current
        ends = head.source, head.destination, source_port, self._find_published_port(head)
        self._add(AddressedFlow("delivered", port, *ends, b"", b"", sender.names if sender else ()), size)

    def _find_published_port(self, head: ip.IpHeaderFields) -> int:
        """Return the host's port that leads to a packet's destination; 0 if there is none."""
        numbers = self._servers.get((head.protocol, head.destination, head.ports[1])) if head.ports else None
        if not numbers:
            return 0
        if len(numbers) > 1:
            came = self._transit.original_flow(self._machine.host, _flow_of(head))
            if came is not None and came.destination[1] in numbers:
                return came.destination[1]
        return min(numbers)

    def _count_share_of_way(self, balancer: Balancer, head: ip.IpHeaderFields, size: int) -> None:
        if head.source == balancer.own:  # else it is a reply
            _, (client, _), (called, port) = balancer.original_flow(_flow_of(head))
            ends = client, called, 0, self._if_published(port)
            self._add(AddressedFlow("balanced", "", *ends, head.destination, head.source), size)

    def _is_reply_to_host(self, port: Port, head: ip.IpHeaderFields) -> bool:
        """Return whether a published port answers the host itself, and not one of its containers."""
        if port is not self._machine.lan_port or not head.ports or head.ports[0] not in self.ports:
            return False
        leaving = _flow_of(head).reversed
        return self._machine.firewall.translator.original_flow(leaving) == leaving

    # -- LossListener -----------------------------------------------------------------------------

    def record_lost_frame(self, frame: bytes, count: int) -> None:
        if (head := ip.peek_ip_header_in_frame(frame)) is not None:
            source_port, destination_port = map(self._if_published, head.ports or (0, 0))
            ends = head.source, head.destination, source_port, destination_port
            self._add(AddressedFlow("lost", "", *ends), count)

    def record_lost_in_transit(self, packet: bytes, peer: str = "", is_outgoing: bool = True) -> None:
        count = segment_count(packet)
        if peer and self._topology is not None and self._tally is not None:
            near = self._topology.site_of(self._machine.host.name)
            far = self._topology.machine_site if peer == REAL_MACHINE else self._topology.site_of(peer)
            if far and far != near:
                self._tally.drops[NamedFlow("link", *((near, far) if is_outgoing else (far, near)))] += count
        if packet.startswith(esp.LABEL):
            packet = self._board.encryption.last_sealed if is_outgoing else b""
        self.record_lost_frame(packet[ENCAPSULATION_BYTES:] if packet.startswith(_VXLAN) else packet, count)


def _flow_of(head: ip.IpHeaderFields) -> Flow:
    source_port, destination_port = head.ports or (0, 0)
    return Flow(head.protocol, (head.source, source_port), (head.destination, destination_port))
