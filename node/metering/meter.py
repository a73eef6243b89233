"""Counts the flows of a node while a reader asks for them, and costs nothing at other times."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field

from ..chaos.underlay import ENCAPSULATION_BYTES
from ..datapath.segment import Port
from ..datapath.watchers import add_watcher, remove_watcher
from ..drivers.machine import HostNetworkHardware
from ..interfaces import Clock
from ..model.delays import LinkTraffic
from ..model.flows import AddressedFlow, CountingRequest, FlowCounts, FlowTotal, FlowTotals, Sighting
from ..stack.translation.flow import Flow
from ..topology import REAL_MACHINE, Topology
from ..wire import esp, ip
from ..wire.ethernet import HEADER_BYTES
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
        totals = tuple(FlowTotal(*flow, sizes[flow], drops[flow]) for flow in {**sizes, **drops})
        return FlowTotals(since=self.since, age_s=now - self.at, totals=totals)


@dataclass(eq=False, repr=False)
class FlowMeter:
    """Counts the bytes and drops of each flow. It is the LossListener of the node's counters."""

    _machine: HostNetworkHardware
    _namer: FlowNamer
    _clock: Clock
    """Not the clock that faults skew."""
    _topology: Topology | None
    _link_traffic: Callable[[], Iterable[LinkTraffic]]

    def __post_init__(self) -> None:
        self.ports: frozenset[int] = frozenset()
        self.ask_fast_path: Callable[[], None] | None = None
        """Makes the fast path call add_fast_path_counts() soon. None while the node has no fast path."""
        self._board = self._machine.switchboard
        self._host_prefix = f"{self._machine.host.name}/"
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

    def _name_flows(self) -> None:
        if self._tally is not None:
            self._tally.add(self._unnamed, self._namer, self._clock.now())
        self._unnamed.clear()

    def _add(self, sighting: Sighting, port: str, head: ip.IpHeaderFields, amount: int) -> None:
        source_port, destination_port = head.ports or (0, 0)
        flow = AddressedFlow(
            sighting,
            port,
            head.source,
            head.destination,
            source_port if source_port in self.ports else 0,
            destination_port if destination_port in self.ports else 0,
        )
        self._unnamed[flow] += amount
        self._frames += 1
        if not self._frames % EXPIRY_FRAMES and self.is_counting() and len(self._unnamed) > FLOWS_MAX:
            self._name_flows()

    def _count_frame(self, port: Port, frame: bytes, is_outgoing: bool) -> None:
        if (head := ip.peek_ip_header_in_frame(frame)) is None:
            return
        if not port.name.startswith(self._host_prefix) or self._is_call_of_host(port, head, is_outgoing):
            self._add("sent" if is_outgoing else "arrived", port.name, head, len(frame) - HEADER_BYTES)

    def _is_call_of_host(self, port: Port, head: ip.IpHeaderFields, is_outgoing: bool) -> bool:
        """Return whether the host itself uses a published port, and does not forward a container's packet."""
        if port is not self._machine.lan_port or not head.ports or head.ports[is_outgoing] not in self.ports:
            return False
        flow = Flow(head.protocol, (head.source, head.ports[0]), (head.destination, head.ports[1]))
        leaving = flow if is_outgoing else flow.reversed
        return self._machine.firewall.translator.original_flow(leaving) == leaving

    # -- LossListener -----------------------------------------------------------------------------

    def record_lost_frame(self, frame: bytes, count: int) -> None:
        if (head := ip.peek_ip_header_in_frame(frame)) is not None:
            self._add("lost", "", head, count)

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
