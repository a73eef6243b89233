"""Copies the addresses, routes and macvlan devices that containers have added to the emulated host.

Published ports are then served at those addresses, and stub programs see them.
"""

from functools import partial

from ..datapath.macvlan import MacvlanPortRole
from ..datapath.segment import Port, Segment
from ..drivers.machine import LAN_INTERFACE, HostNetworkHardware
from ..model.address import format_ipv4, format_mac
from ..stack.interface import LOOPBACK, InterfaceAddress, is_loopback
from .netlink import Device, KernelNetwork
from .router import KernelRouter


class ChangeAdopter:
    """Keeps an emulated host in step with its network namespace."""

    def __init__(self, machine: HostNetworkHardware, router: KernelRouter) -> None:
        self._host, self._board, self._router = machine.host, machine.switchboard, router
        self.addresses: list[tuple[str, InterfaceAddress]] = []
        """The addresses that containers have added, each with the emulated interface that has it."""

    def adopt(self, network: KernelNetwork) -> None:
        """Take over the kernel's state. Raises OSError if a table of the emulated stack is full."""
        self._adopt_macvlans(network)
        self._adopt_addresses(network)
        stack = self._host.stack
        wanted = dict.fromkeys(route for route in network.routes if route.interface in stack.interfaces)
        for route in stack.routes.list_routes():
            if len(route.destination) == 4 and route.protocol != "kernel" and route not in wanted:
                stack.routes.delete(route)
        for route in wanted:
            is_new = route not in stack.routes.routes_to_subnet(route.destination, route.prefix)
            if is_new and route.interface != LOOPBACK:
                stack.routes.insert(route)

    def _adopt_addresses(self, network: KernelNetwork) -> None:
        interfaces, wanted = self._host.stack.interfaces, []
        for device in network.devices.values():
            for own in device.addresses:
                if len(own.address) != 4 or is_loopback(own.address):
                    continue
                if device.name in interfaces and device.name != LOOPBACK:
                    wanted.append((device.name, own))
                else:  # the emulated stack lacks the device, and serves the LAN at the addresses of eth0
                    wanted.append((LAN_INTERFACE, InterfaceAddress(own.address, 32)))
        for name, own in [added for added in self.addresses if added not in wanted]:
            self.addresses.remove((name, own))
            if name in interfaces:
                interfaces[name].remove_address(_cidr(own))
        for name, own in wanted:
            if own not in interfaces[name].addresses:
                interfaces[name].add_address(_cidr(own))
                self.addresses.append((name, own))

    def _adopt_macvlans(self, network: KernelNetwork) -> None:
        """Give each macvlan device in bridge mode a port. In other modes, it reaches what its parent does."""
        ports = self._router.macvlan_ports
        wanted = {device.mac: device for device in network.devices.values() if device.is_macvlan_bridge}
        for mac in [mac for mac in ports if mac not in wanted]:
            self._board.unplug_port(ports.pop(mac))
        for mac, device in wanted.items():
            for segment in self._board.segments.values():
                parent = segment.bridge.ports.get(f"{self._host.name}/{device.parent}")
                if parent is not None and parent.macvlan is not None and mac not in segment.bridge.static:
                    name = f"{self._host.name}/macvlan-{format_mac(mac)}"
                    deliver = partial(self._deliver_to_macvlan, segment, device)
                    ports[mac] = Port(name, mac, deliver, parent.mtu, macvlan=MacvlanPortRole.BRIDGE)
                    self._board.plug(segment, ports[mac])

    def _deliver_to_macvlan(self, segment: Segment, device: Device, frame: bytes, now: float) -> None:
        if not frame[0] & 1:
            self._router.from_port(device.parent, frame, now)
            return
        # The kernel copies the parent's broadcasts to the device. Only those of local containers are missing.
        sender = segment.bridge.static.get(frame[6:12])
        is_container = sender is not None and sender.macvlan is MacvlanPortRole.BRIDGE
        if is_container and not segment.hairpin and frame[6:12] not in self._router.macvlan_ports:
            self._router.from_port(device.parent, device.mac + frame[6:], now)


def _cidr(own: InterfaceAddress) -> str:
    return f"{format_ipv4(own.address)}/{own.prefix}"
