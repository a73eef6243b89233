"""Carries the frames of the real machine's stack, and has the host translate them.

Each connection to a published port gets an entry in the host's NAT table just before its first packet
arrives. The entry also masquerades the connection, so that the server sees its bridge's gateway, as it does
through docker-proxy. Only frames of the stack itself make such entries, so a port that is published on
127.0.0.1 stays closed to a sender on the LAN that claims the same address.
"""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass

from ..config import NodeConfig
from ..datapath.drops import DropReason
from ..drivers.machine import HostNetworkHardware
from ..internet.uplink import LanUplink, MachineStation
from ..model.address import parse_ipv4
from ..stack.translation.capacity import TranslationTableFull
from ..stack.translation.flow import End, Flow, peek_flow
from ..tasks import TaskScope
from ..wire import arp, ethernet, tcp
from ..wire.ipv4 import PROTOCOL_TCP, Packet
from .host_proxy import HostProxy
from .loopback import LoopbackCarrier
from .ports import MachinePort, MachinePortTable

FLOWS_MAX = 65_536
"""More than the NAT table holds. A full table forgets the flow that has been idle longest."""
FRAGMENTED_MAX = 256
"""A datagram's fragments follow each other closely. A full table forgets the oldest datagram."""
SILENCE_S = 0.1
"""After so long a silence, the fast path may have opened another connection with the same ports.

Linux comes back to a source port after about 2,500 connections, which take longer even at the highest rate.
"""
_HEADERS_BYTES = 160
"""Enough for the ports of the packet that an ICMP error quotes."""


@dataclass(slots=True)
class _SeenFlow:
    opened: MachinePort
    seen_at: float


class RealMachineStation:
    """Connects the real machine's stack with the uplink of a host."""

    def __init__(
        self,
        config: NodeConfig,
        machine: HostNetworkHardware,
        uplink: LanUplink,
        ports: MachinePortTable,
        tasks: TaskScope,
    ) -> None:
        self._config, self._machine, self._uplink, self._ports = config, machine, uplink, ports
        self._tasks, self._clock = tasks, machine.host.clock
        self.host_address = parse_ipv4(config.lan_address.partition("/")[0])
        self.on_new_connection: Callable[[], None] = lambda: None
        """Called when the switchboard gets the SYN of a connection that NAT carries."""
        self.take_over: Callable[[MachinePort, int, float], None] = lambda opened, port, silent_s: None
        """Takes over a connection from this source port, if the fast path has used it in those seconds."""
        self.on_proxied: Callable[[], None] = lambda: None
        """Called for each packet that goes to the proxy, and so does not pass a host's own firewall."""
        self._flows: dict[Flow, _SeenFlow] = {}
        """By the flow from the real machine to the host."""
        self._fragmented: dict[bytes, _SeenFlow] = {}
        """By source address and identification, because only the first fragment has the ports."""
        self._proxy: HostProxy | None = None
        self.loopback = LoopbackCarrier(machine, uplink, self.host_address, self._remember_from_loopback)
        machine.firewall.is_machine_at_published_port = self._is_at_published_port

    def attach(self, deliver: Callable[[bytes, float], None]) -> None:
        """Connect a stack, in place of any earlier one. ``deliver`` gets the frames for it."""

        def receive(frame: bytes) -> None:
            flow = _flow_of(frame) if self.loopback.ports else None
            if flow is not None and self.loopback.carries(flow.reversed):
                self.loopback.receive(frame, self._clock.now())
            else:
                deliver(frame, self._clock.now())

        self._uplink.attach_real_machine(MachineStation(self._expects, receive))

    def transmit(self, frame: bytes, _now: float) -> None:
        """Send a frame of the stack."""
        self._uplink.send_from_real_machine(frame, self._prepare_host)

    def flow_from(self, source_port: int, opened: MachinePort) -> Flow:
        """Return the flow from a port of the real machine's stack to an open port of the host."""
        return Flow(opened.protocol, (self._uplink.address, source_port), (self.host_address, opened.number))

    def silence_s(self, flow: Flow) -> float:
        """Return for how long the switchboard has seen no packet of a connection; inf if it never has."""
        seen = self._flows.get(flow)
        return float("inf") if seen is None else self._clock.now() - seen.seen_at

    def remember(self, flow: Flow, opened: MachinePort) -> _SeenFlow:
        """Note that a connection to this port has just had a packet."""
        if self._flows.pop(flow, None) is None and len(self._flows) >= FLOWS_MAX:
            del self._flows[next(iter(self._flows))]
        seen = self._flows[flow] = _SeenFlow(opened, self._clock.now())
        return seen

    def _remember_from_loopback(self, flow: Flow, opened: MachinePort) -> None:
        self._machine.lan_port.detour = self._divert_from_host
        self.remember(flow, opened)

    def _prepare_host(self, frame: bytes) -> None:
        """Make the NAT entry or the listener that a frame of the stack needs."""
        flow = _flow_of(frame)
        if flow is None or flow.destination[0] != self.host_address:
            return
        is_syn = flow.protocol == PROTOCOL_TCP and _is_syn(frame)
        opened = self._ports.by_number.get((flow.protocol, flow.destination[1]))
        if opened is None and (seen := self._flows.get(flow)) is not None:
            opened = seen.opened  # a connection outlives its listener
        if opened is None:
            return
        if not is_syn:
            self._take_over_after_silence(flow, opened)
        self._remember_fragment(frame, self.remember(flow, opened))
        opened.is_used = True
        if not opened.is_open:
            return
        nat, now = self._machine.firewall.translator, self._clock.now()
        if (serving := self._ports.nat_target(opened)) is None:
            with contextlib.suppress(OSError):  # the client gets a reset
                self._start_proxy().serve(opened)
        elif is_syn or nat.find_entry(flow, now) is None:
            self.translate(flow, serving, is_established=flow.protocol == PROTOCOL_TCP and not is_syn)
            if is_syn:
                self.on_new_connection()

    def _take_over_after_silence(self, flow: Flow, opened: MachinePort) -> None:
        if flow.protocol == PROTOCOL_TCP and (silent_s := self.silence_s(flow)) > SILENCE_S:
            self.take_over(opened, flow.source[1], silent_s)

    def source_address_towards(self, serving: End) -> bytes | None:
        """Return the host's address that a server sees as the client's; None if its network is gone."""
        try:
            return self._machine.host.stack.output.resolve_route_to(serving[0]).source
        except OSError:
            return None

    def translate(self, flow: Flow, serving: End, *, is_established: bool) -> None:
        """Have the host's NAT lead a connection to ``serving``."""
        if (source := self.source_address_towards(serving)) is None:
            return
        nat, onward = (
            self._machine.firewall.translator,
            Flow(flow.protocol, (source, flow.source[1]), serving),
        )
        try:
            nat.add_proxied_connection(flow, onward, self._clock.now(), is_established=is_established)
        except TranslationTableFull:
            self._machine.switchboard.counters.record_drop(DropReason.TRANSLATION_FULL)

    def _expects(self, frame: bytes) -> bool:
        if (flow := _flow_of(frame)) is None:
            return _fragment_key(frame) in self._fragmented
        if (seen := self._flows.get(flow.reversed)) is None:
            return False
        self._take_over_after_silence(flow.reversed, seen.opened)
        self._remember_fragment(frame, self.remember(flow.reversed, seen.opened))
        return True

    def _remember_fragment(self, frame: bytes, seen: _SeenFlow) -> None:
        if frame[20] & 0x20:  # more fragments follow
            if len(self._fragmented) >= FRAGMENTED_MAX:
                del self._fragmented[next(iter(self._fragmented))]
            self._fragmented[_fragment_key(frame)] = seen

    def _is_at_published_port(self, packet: Packet) -> bool:
        if packet.source != self._uplink.address:
            return False
        ports = int.from_bytes(packet.payload[0:2], "big"), int.from_bytes(packet.payload[2:4], "big")
        seen = self._flows.get(
            Flow(packet.protocol, (packet.source, ports[0]), (packet.destination, ports[1]))
        )
        return seen is not None and seen.opened.port.is_published

    # -- the proxy --------------------------------------------------------------------------------

    def _start_proxy(self) -> HostProxy:
        if self._proxy is None:
            self._proxy = HostProxy(self._machine, self._config.lan_address, self._tasks)
            self._machine.lan_port.detour = self._divert_from_host
        return self._proxy

    def _divert_from_host(self, frame: bytes) -> bool:
        """Give a frame for the host to the proxy or the loopback, and return True, if it is one of theirs."""
        if frame[6:12] != self._uplink.port.mac:
            return False
        now = self._clock.now()
        if frame[12:14] != ethernet.IPV4:
            is_reply = frame[12:14] == ethernet.ARP and frame[21:22] == bytes([arp.REPLY])
            if is_reply and self._proxy is not None:
                self._proxy.receive_frame(frame, now)  # it may have asked, too
            return False
        flow = _flow_of(frame)
        seen = self._fragmented.get(_fragment_key(frame)) if flow is None else self._flows.get(flow)
        if seen is None or self._ports.nat_target(seen.opened) is not None:
            return False
        receive: Callable[[bytes, float], None]
        if flow is not None and self.loopback.carries(flow):
            receive = self.loopback.receive
        elif self._proxy is not None:
            receive = self._proxy.receive_frame
        else:
            return False
        self.on_proxied()
        observers = self._machine.switchboard.observers
        if observers.emit is not None:
            observers.report_frame_leaving_switchboard(now, self._machine.lan_port.takes, frame)
        receive(frame, now)
        observers.current = None
        return True

    def close_port(self, opened: MachinePort) -> None:
        """Stop serving a port."""
        self._ports.remove(opened)
        if self._proxy is not None:
            self._proxy.stop_serving(opened)

    def close(self) -> None:
        """Close the proxy, because the node ends."""
        if self._proxy is not None:
            self._proxy.close()


def _flow_of(frame: bytes) -> Flow | None:
    is_ipv4 = frame[12:14] == ethernet.IPV4
    return peek_flow(frame[ethernet.HEADER_BYTES : _HEADERS_BYTES]) if is_ipv4 else None


def _is_syn(frame: bytes) -> bool:
    flags_at = ethernet.HEADER_BYTES + 4 * (frame[14] & 0x0F) + 13  # 13: the flags of TCP
    return frame[23] == PROTOCOL_TCP and len(frame) > flags_at and bool(frame[flags_at] & tcp.SYN)


def _fragment_key(frame: bytes) -> bytes:
    return frame[26:30] + frame[18:20]
