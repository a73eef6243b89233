"""The sockets and wires that lead into the network namespace of a host (node/host_kernel)."""

import asyncio
import socket
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from ...datapath.drops import DropReason
from ...drivers.machine import LAN_INTERFACE
from ...model.address import format_ipv4
from ...stack.interface import Interface
from ...stack.sandbox import Sandbox
from ...wire.ipv4 import Packet
from ..keeper_client.connection import KeeperClient
from ..veth.wire import VethEnd, VethPortLink


class HostNamespaceSockets:
    """Implements KernelLink (node/host_kernel/gate.py) with the sockets of keeper/host_rules.py."""

    def __init__(
        self, keeper: KeeperClient, network: str, fds: Sequence[int], lan: VethPortLink, host: Sandbox
    ) -> None:
        self.keeper, self.network, self._host = keeper, network, host
        self._sockets = [socket.socket(fileno=fd) for fd in fds]
        self.routes, self.netfilter = self._sockets[:2]
        self.route_events, self.rule_events, self.connection_events = self._sockets[2:5]
        self._sending, *self.returning = self._sockets[5:]
        for opened in self._sockets:
            opened.setblocking(False)
        self._wires = {LAN_INTERFACE: lan}
        self.uplinks: dict[str, int] = {}
        """The index of the outer end, for each device that is connected."""

    def connect_uplinks(
        self, ends: Mapping[str, tuple[str, int]], transmit: Callable[[str, bytes, float], None]
    ) -> None:
        """Relay the frames of the host's devices. ``ends`` has the name and index of each outer veth."""
        assert self.keeper.wires is not None, "the runtime connects a keeper before others use it"
        for device, number in list(self.uplinks.items()):
            if device not in ends or ends[device][1] != number:
                del self.uplinks[device]
                self._wires.pop(device).close()
        for device, (name, number) in ends.items():
            if device not in self.uplinks:
                port = f"{self.network}/{device}"  # the switchboard lacks it, and so does the fast path
                counted = Interface(number, device, b"", 0, None, lambda _: None)
                end = VethEnd(name, number, port, self.network, counted, partial(transmit, device))
                self.uplinks[device], self._wires[device] = number, self.keeper.wires.start_relaying(end)

    def receive_on(self, device: str, frame: bytes) -> None:
        if (wire := self._wires.get(device)) is not None:
            wire.send_to_container(frame, self._host.clock.now())
        else:
            self._host.stack.counters.record_drop(DropReason.INTERFACE_REFUSED)

    def send_from_host(self, packet: Packet) -> bool:
        try:
            self._sending.sendto(packet.emit(), (format_ipv4(packet.destination), 0))
        except OSError:
            return False
        return True

    def close(self) -> None:
        """Close the sockets."""
        for opened in self._sockets:
            asyncio.get_running_loop().remove_reader(opened)
            opened.close()
