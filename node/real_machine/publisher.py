"""Opens a host's ports on the real machine, and leads their clients through the LAN."""

import random
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv4Interface

from ..config import NodeConfig
from ..drivers.machine import LAN_INTERFACE, LAN_MTU, HostNetworkHardware
from ..errors import Unavailable
from ..interfaces import HostPort, ProgramConnection, RealMachinePortHandle, RealMachinePortPublisher
from ..internet.uplink import NAME, LanUplink
from ..model.address import format_ipv4, format_mac
from ..networks.docker_proxy import ResetAsEofStream, UdpStreamAdapter
from ..stack.sandbox import Sandbox
from ..tasks import TaskScope
from ..wire.ipv4 import PROTOCOL_TCP
from .handover import Balancers, ConnectionHandover
from .ports import Connect, MachinePort, MachinePortTable
from .station import RealMachineStation


@dataclass(frozen=True, slots=True)
class _OpenPort:
    handle: RealMachinePortHandle
    on_closed: Callable[[], None]

    @property
    def is_shared(self) -> bool:
        return self.handle.is_shared

    def close(self) -> None:
        self.handle.close()
        self.on_closed()


class LanPortPublisher:
    """Implements RealMachinePortPublisher, so that the real machine's clients are on the hosts' LAN.

    ``listeners`` opens the real sockets. It may serve them with a stack of the kernel, which it attaches to
    ``station``. If it calls a port's ``connect`` instead, an emulated stack is attached.
    """

    def __init__(
        self,
        config: NodeConfig,
        machine: HostNetworkHardware,
        uplink: LanUplink,
        listeners: RealMachinePortPublisher,
        tasks: TaskScope,
        balancers: Balancers,
    ) -> None:
        self._machine, self._listeners, self.uplink = machine, listeners, uplink
        self.address = f"{config.lan_gateway}/{IPv4Interface(config.lan_address).network.prefixlen}"
        """The real machine's address on the LAN, in CIDR notation."""
        self.counters = machine.switchboard.counters
        self._ports = MachinePortTable(machine.firewall)
        self.station = RealMachineStation(config, machine, uplink, self._ports, tasks)
        self.handover = ConnectionHandover(machine, self._ports, self.station, balancers)
        self._emulated: Sandbox | None = None

    def open_real_port(self, port: HostPort, connect: Connect) -> RealMachinePortHandle:
        opened = self._ports.add(port, connect)
        handle = self._listeners.open_real_port(port, partial(self._connect_emulated, opened))
        return _OpenPort(handle, partial(self._close_port, opened))

    def find_port(self, port: HostPort) -> MachinePort:
        """Return the entry of a port that is being opened, or is open."""
        return next(opened for opened in reversed(self._ports.by_number.values()) if opened.port is port)

    def _close_port(self, opened: MachinePort) -> None:
        self.station.close_port(opened)
        self.handover.on_servers_changed()

    async def _connect_emulated(self, opened: MachinePort) -> ProgramConnection:
        sandbox, host = (
            self._emulated or self._attach_emulated_stack(),
            format_ipv4(self.station.host_address),
        )
        if opened.protocol != PROTOCOL_TCP:
            return UdpStreamAdapter(sandbox, (host, opened.number))
        stream = await sandbox.connect_tcp(host, opened.number)
        return ResetAsEofStream(stream) if opened.hides_resets else stream

    def _attach_emulated_stack(self) -> Sandbox:
        host = self._machine.host
        # Not the node's rng: the real machine must not change the ids that follow from a seed.
        sandbox = Sandbox(NAME, host.clock, random.SystemRandom(), self.counters)
        mac = format_mac(self.uplink.port.mac)
        sandbox.add_interface(LAN_INTERFACE, mac, LAN_MTU, self.station.transmit, self.address)
        sandbox.stack.tcp.sends_super_frames = host.stack.tcp.sends_super_frames
        self.station.attach(sandbox.frame_receiver_for(LAN_INTERFACE))
        self._emulated = sandbox
        return sandbox

    def unavailable_error(self, port: HostPort) -> Unavailable | None:
        return self._listeners.unavailable_error(port)

    def list_open_ports(self) -> tuple[HostPort, ...]:
        return self._listeners.list_open_ports()

    def close(self) -> None:
        """Close the emulated stacks, because the node ends."""
        self.station.close()
        if self._emulated is not None:
            self._emulated.close()
