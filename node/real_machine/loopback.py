"""Carries the real machine's TCP connections to real programs with `--network host` across the LAN.

Such a program expects its clients at 127.0.0.1, so the relay connects to it on the loopback of its namespace.
While a fault or a capture must see those packets, they come here instead (node/keeper/machine_loopback.py).
They then cross the LAN with the addresses of the real machine and of the host, and return to the loopback.
"""

from collections.abc import Callable

from ..datapath.drops import DropReason
from ..drivers.machine import HostNetworkHardware
from ..internet.uplink import LanUplink
from ..model.address import parse_ipv4
from ..stack.translation import rewrite
from ..stack.translation.flow import Flow, flow_of, owning_flow
from ..stack.translation.offloads import MACHINE_PORTS
from ..wire import ethernet, ipv4
from ..wire.ipv4 import PROTOCOL_TCP, Packet
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import segment_count, strip_outer_header
from .ports import MachinePort

_LOCALHOST = parse_ipv4("127.0.0.1")


class LoopbackCarrier:
    """Exchanges packets between the loopback of a host's real programs and the LAN.

    ``remember`` notes a flow from the real machine to the host, so that the LAN lets its packets through.
    """

    def __init__(
        self,
        machine: HostNetworkHardware,
        uplink: LanUplink,
        host_address: bytes,
        remember: Callable[[Flow, MachinePort], object],
    ) -> None:
        self._machine, self._uplink, self._host, self._remember = machine, uplink, host_address, remember
        self.ports: dict[int, MachinePort] = {}
        """The ports that the relay reaches on the loopback. They stay, because connections outlive them."""
        self.deliver: Callable[[bytes, float], None] = lambda packet, now: None
        """Returns an IP packet to the loopback."""
        self.on_first_use: Callable[[], None] = lambda: None
        """Called when a port gets its first packet."""

    def carries(self, flow: Flow) -> bool:
        """Return whether a flow from the real machine to the host belongs to the loopback."""
        is_of_relay_s_namespace = flow.source[1] in MACHINE_PORTS
        return (
            flow.protocol == PROTOCOL_TCP
            and flow.destination[1] in self.ports
            and not is_of_relay_s_namespace
        )

    def send(self, frame: bytes, now: float) -> None:
        """Send a frame of the loopback on the LAN: from the real machine, or from the host."""
        if (packet := self._parse(frame)) is None:
            return
        flow = flow_of(packet)
        # A client has an ephemeral port, and a server has not (node/keeper/networks.py).
        ports = [] if flow is None else sorted((flow.source[1], flow.destination[1]))
        if flow is None or (opened := self.ports.get(ports[0])) is None:
            self._machine.switchboard.counters.record_drop(DropReason.NO_ROUTE, segment_count(frame))
            return
        server, client = (self._host, ports[0]), (self._uplink.address, ports[1])
        self._remember(Flow(PROTOCOL_TCP, client, server), opened)
        if not opened.is_used:
            opened.is_used = True
            self.on_first_use()
        host_port, uplink_mac = self._machine.lan_port, self._uplink.port.mac
        if flow.destination[1] == server[1]:
            request = rewrite.with_destination(rewrite.with_source(packet, client), server)
            header = host_port.mac + uplink_mac + ethernet.IPV4
            self._uplink.send_from_real_machine(header + request.emit(), lambda arrived: None)
        else:
            reply = rewrite.with_destination(rewrite.with_source(packet, server), client)
            header = uplink_mac + host_port.mac + ethernet.IPV4
            self._machine.switchboard.transmit(host_port, header + reply.emit(), now)

    def receive(self, frame: bytes, now: float) -> None:
        """Return a frame to the loopback that has crossed the LAN, or the ICMP error that it has caused."""
        if (packet := self._parse(frame)) is None:
            return
        flow = owning_flow(packet)
        assert flow is not None, "the station has recognized it by its flow"
        source, destination = (_LOCALHOST, flow.source[1]), (_LOCALHOST, flow.destination[1])
        if packet.protocol == PROTOCOL_TCP:
            packet = rewrite.with_destination(rewrite.with_source(packet, source), destination)
        else:
            packet = rewrite.rewrite_icmp_quoted_addresses(packet, source=destination, destination=source)
            packet = rewrite.rewrite_icmp_outer_addresses(packet, _LOCALHOST, _LOCALHOST)
        self.deliver(packet.emit(), now)

    def _parse(self, frame: bytes) -> Packet | None:
        try:
            return ipv4.parse(strip_outer_header(frame, ethernet.HEADER_BYTES))
        except MalformedPacket:
            self._machine.switchboard.counters.record_drop(DropReason.MALFORMED_PACKET, segment_count(frame))
            return None
