"""A host's uplink: the port of the LAN that has the gateway's address.

Two stations share it. The real machine (node/real_machine) gets the frames of its own connections, and the
gateway to the internet (gateway.py) gets all others. Each host has an uplink of its own with the same
addresses, so that neither station depends on another host.
"""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from ..chaos.faults import Direction
from ..chaos.kernel_effects import Effects
from ..chaos.lan_link import FaultyLanLink, Receiver
from ..chaos.refusals import refusal
from ..config import NodeConfig
from ..datapath.drops import DropReason
from ..datapath.segment import Port
from ..drivers.machine import LAN_INTERFACE, HostNetworkHardware
from ..model.address import mac_from_ipv4, parse_ipv4
from ..sites.machine_link import MachineLink
from ..wire import arp, ethernet, icmp, ipv4
from ..wire.super_frame import first_segment, segment_count

NAME = "gateway"


class MachineStation(NamedTuple):
    """The real machine's side of the uplink."""

    expects: Callable[[bytes], bool]
    """Tells whether an IPv4 frame from the host belongs to one of its connections."""
    receive: Receiver


class LanUplink:
    """Carries frames between a host and the stations at its uplink, through the faults of the LAN.

    The port is plugged into the LAN when the first station is attached.
    """

    def __init__(
        self,
        config: NodeConfig,
        machine: HostNetworkHardware,
        link: FaultyLanLink,
        site_link: MachineLink | None = None,
    ) -> None:
        self._machine, self.link = machine, link
        self.site_link = site_link
        """The link behind the faults, if the real machine lies in another site."""
        self.address = parse_ipv4(config.lan_gateway)
        self.port = Port(f"{NAME}/{LAN_INTERFACE}", mac_from_ipv4(self.address), self._receive)
        self.on_arrival_at_machine: Receiver = lambda frame: None
        """Sees each frame that reaches the real machine, behind the faults and the link."""
        self._gateway: Receiver | None = None
        self._real_machine: MachineStation | None = None

    def attach_gateway(self, receive: Receiver) -> None:
        """Connect the gateway to the internet."""
        self._gateway = receive
        self._plug()

    def attach_real_machine(self, station: MachineStation) -> None:
        """Connect the real machine, in place of any earlier station of it."""
        receive = partial(self._arrive_at_machine, station.receive)
        if self.site_link is not None:
            receive = partial(self.site_link.forward_frame, Direction.OUTGOING, receive)
        self._real_machine = station._replace(receive=receive)
        self._plug()

    def offload_site_link(self, direction: Direction, mtu: int) -> Effects | None:
        """Return the effects of the link to or from the real machine's site; None if the kernel lacks one."""
        return () if self.site_link is None else self.site_link.offload(direction, mtu)

    def _arrive_at_machine(self, receive: Receiver, frame: bytes) -> None:
        if self.site_link is not None:
            self.site_link.count_arrival(Direction.OUTGOING, frame)
        self.on_arrival_at_machine(frame)
        receive(frame)

    def _plug(self) -> None:
        if self.port.segment is None:
            self._machine.switchboard.plug(self._machine.lan, self.port)

    def send_from_gateway(self, frame: bytes) -> None:
        """Send a frame of the gateway to the LAN."""
        assert self._gateway is not None, "it is attached"
        self.link.forward_frame(Direction.INCOMING, frame, self._transmit, self._gateway, is_client=False)

    def send_from_real_machine(self, frame: bytes, on_arrival: Receiver) -> None:
        """Send a frame of the real machine to the LAN. ``on_arrival`` sees it just before the host does."""
        assert self._real_machine is not None, "it is attached"
        arrive = partial(self._announce_and_transmit, on_arrival)
        meet_faults = partial(
            self.link.forward_frame,
            Direction.INCOMING,
            receiver=arrive,
            sender=self._real_machine.receive,
            is_client=True,
        )
        if self.site_link is None:
            meet_faults(frame)
        else:
            self.site_link.forward_frame(Direction.INCOMING, meet_faults, frame)

    def _announce_and_transmit(self, on_arrival: Receiver, frame: bytes) -> None:
        if self.site_link is not None:
            self.site_link.count_arrival(Direction.INCOMING, frame)
        on_arrival(frame)
        self._transmit(frame)

    def _transmit(self, frame: bytes) -> None:
        self._machine.switchboard.transmit(self.port, frame, self._machine.host.clock.now())

    def _receive(self, frame: bytes, now: float) -> None:
        if self._machine.lan.bridge.addresses.find_destination(frame[6:12], now) is None:
            return  # it comes from another host, which has its own uplink
        station = self._real_machine if frame[6:12] == self._machine.lan_port.mac else None
        is_ipv4 = frame[12:14] == ethernet.IPV4
        if station is not None and is_ipv4 and station.expects(frame):
            self._forward(frame, station.receive, is_client=True)
            return
        # Either station may have sent an ARP request, but only one may answer.
        is_for_both = self._gateway is None or frame[21:22] == bytes([arp.REPLY])
        if station is not None and frame[12:14] == ethernet.ARP and is_for_both:
            self._forward(frame, station.receive, is_client=True)
        if self._gateway is not None:
            self._forward(frame, self._gateway, is_client=False)
        elif is_ipv4 and frame[:6] == self.port.mac:
            self._report_missing_gateway(frame)

    def _forward(self, frame: bytes, receiver: Receiver, *, is_client: bool) -> None:
        self.link.forward_frame(Direction.OUTGOING, frame, receiver, self._transmit, is_client=is_client)

    def _report_missing_gateway(self, frame: bytes) -> None:
        """Answer as the host does while nobody has the gateway's address: "host unreachable"."""
        self._machine.switchboard.counters.record_drop(DropReason.NEIGHBOR_UNREACHABLE, segment_count(frame))
        if refusal(frame) is not None:  # some packets must not get an error
            data = first_segment(frame)[ethernet.HEADER_BYTES :]
            error = icmp.Error(icmp.UNREACHABLE, icmp.HOST_UNREACHABLE, data)
            packet = ipv4.Packet(self.address, data[12:16], ipv4.PROTOCOL_ICMP, error.emit())
            self._transmit(frame[6:12] + self.port.mac + ethernet.IPV4 + packet.emit())
