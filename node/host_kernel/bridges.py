"""Takes the frames of a host's containers through the veths and bridges of its kernel.

    container --> switchboard: faults --> sender's veth --> kernel's bridge --> receiver's veth --> container

So tcpdump sees them on those devices, the bridge learns their addresses, and br_netfilter applies the
firewall. The switchboard still floods broadcasts, so the kernel's copies of them are left out.
"""

from collections.abc import Callable, Collection
from functools import partial
from typing import NamedTuple

from ..datapath.segment import Port
from ..drivers.machine import HostNetworkHardware
from ..wire import discovery, ethernet
from .audit import Occasion
from .gate import KernelLink
from .netlink import KernelNetwork


class Veth(NamedTuple):
    """The host's end of a container's interface."""

    name: str
    bridge: str
    port: Port


class KernelBridges:
    """Knows the veth of each container, and carries frames between the containers of one bridge."""

    def __init__(
        self, machine: HostNetworkHardware, kernel: KernelLink, happened: Callable[[Occasion], None]
    ) -> None:
        self._machine, self._kernel, self._happened = machine, kernel, happened
        self.veths: dict[str, Veth] = {}
        self._by_mac: dict[tuple[str, bytes], str] = {}
        self._finished: set[int] = set()
        """The indexes of the veths that the keeper has finished making."""

    def connect(self, ready: Collection[str], *, is_forwarding: bool) -> None:
        """Use the veths that are ``ready``. Only if ``is_forwarding``, frames between them are diverted."""
        for veth in self.veths.values():
            veth.port.detour = None
        self.veths = {
            name: Veth(name, bridge, self._machine.veth_ports[name])
            for bridge, names in self._machine.host.bridges.items()
            for name in names
            if name in ready
        }
        self._by_mac = {(veth.bridge, veth.port.mac): name for name, veth in self.veths.items()}
        for veth in self.veths.values():
            # Between isolated ports, the switchboard passes only links, for which the kernel has no rules.
            if is_forwarding and not veth.port.isolated:
                veth.port.detour = partial(self._divert, veth)

    def find_ports_set_down(self, network: KernelNetwork) -> set[str]:
        """Return the ports of the containers whose veth a user has set down."""
        ports = self._machine.veth_ports
        devices = [device for name, device in network.devices.items() if name in ports]
        # A new veth is down too, until it joins its bridge.
        self._finished = {
            device.index
            for device in devices
            if device.is_up or device.master or device.index in self._finished
        }
        return {ports[one.name].name for one in devices if one.index in self._finished and not one.is_up}

    def entrance(self, device: str, sender: bytes) -> str:
        """Return the device at which a frame from the MAC address ``sender`` enters a host's interface."""
        return self._by_mac.get((device, sender), device)

    def _divert(self, receiver: Veth, frame: bytes) -> bool:
        sender = self._by_mac.get((receiver.bridge, frame[6:12]))
        if sender is None or frame[:6] != receiver.port.mac:
            return False
        if frame[12:14] == ethernet.IPV6:
            if not discovery.is_ipv6_discovery_frame(frame):
                self._happened(Occasion.IPV6)
            return False
        self._happened(Occasion.BRIDGED)
        self._kernel.receive_on(sender, frame)
        return True

    def from_kernel(self, device: str, frame: bytes, now: float) -> str | None:
        """Handle a frame that leaves a device. If the host must send it, return the host's interface."""
        veth = self.veths.get(device)
        if veth is None:
            is_copy = (device, frame[:6]) in self._by_mac or (device, frame[6:12]) in self._by_mac
            return None if is_copy else device
        is_from_container = (veth.bridge, frame[6:12]) in self._by_mac
        if frame[:6] != veth.port.mac:
            return None
        if not is_from_container:
            return veth.bridge
        self._machine.switchboard.finish_delivery(veth.port, frame, now)
        return None
