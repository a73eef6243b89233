"""The sockets through which the kernel routes and filters for an emulated host (node/host_kernel)."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from ...datapath.drops import DropReason
from ...drivers.machine import LAN_INTERFACE
from ...host_kernel.adoption import ChangeAdopter
from ...host_kernel.audit import IneffectiveChange, Occasion, audit_devices, audit_rules
from ...host_kernel.control import ROUND_S, SwarmPortProber
from ...host_kernel.gate import FirewallGate
from ...host_kernel.netlink import KernelNetwork, read_network
from ...host_kernel.parts import HostParts
from ...host_kernel.reports import IneffectiveChangeLog
from ...host_kernel.router import KernelRouter
from ...host_kernel.tunnel import TunnelFilter
from ...model.address import format_ipv4
from ...stack.kernel_peer import RealNamespaceLink
from ...tasks import start_task
from ...wire.ipv4 import Packet
from ..keeper.host_requests import HostRequestHandlers
from ..keeper_client.connection import KeeperClient, KeeperError
from ..veth.wire import READ_MAX, VethEnd, VethPortLink

MESSAGE_BYTES_MAX = 1 << 16
AUDIT_PAUSE_S = 0.2


class HostNamespaceSockets:
    """Implements KernelLink (node/host_kernel/gate.py) with the sockets of keeper/host_rules.py."""

    def __init__(
        self, keeper: KeeperClient, network: str, fds: Sequence[int], lan: VethPortLink, parts: HostParts
    ) -> None:
        self.keeper, self.network, self._host = keeper, network, parts.machine.host
        self._sockets = [socket.socket(fileno=fd) for fd in fds]
        self._asking, self.route_events, self.rule_events, self._sending, *self.returning = self._sockets
        for opened in self._sockets[1:]:
            opened.setblocking(False)
        self._wires = {LAN_INTERFACE: lan}
        self._uplinks: dict[str, int] = {}

    def connect_uplinks(
        self, ends: Mapping[str, tuple[str, int]], transmit: Callable[[str, bytes, float], None]
    ) -> None:
        """Relay the frames of the host's bridges. ``ends`` has the name and index of each outer veth."""
        assert self.keeper.wires is not None, "the runtime connects a keeper before others use it"
        for device, number in list(self._uplinks.items()):
            if device not in ends or ends[device][1] != number:
                del self._uplinks[device]
                self._wires.pop(device).close()
        for device, (name, number) in ends.items():
            if device not in self._uplinks and (interface := self._host.stack.interfaces.get(device)):
                port = f"{self.network}/{device}"  # the switchboard lacks it, and so does the fast path
                end = VethEnd(name, number, port, self.network, interface, partial(transmit, device))
                self._uplinks[device], self._wires[device] = number, self.keeper.wires.start_relaying(end)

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

    def read_network(self) -> KernelNetwork:
        """Return the devices, addresses and routes. The kernel answers at once."""
        return read_network(self._asking.send, partial(self._asking.recv, MESSAGE_BYTES_MAX))

    def close(self) -> None:
        """Close the sockets."""
        for opened in self._sockets:
            asyncio.get_running_loop().remove_reader(opened)
            opened.close()


class HostTakeover:
    """Puts the kernel into the paths of a host, and follows what containers change there."""

    def __init__(
        self,
        parts: HostParts,
        kernel: HostNamespaceSockets,
        link: RealNamespaceLink,
        log: IneffectiveChangeLog,
    ) -> None:
        self._parts, self._kernel, self._log = parts, kernel, log
        machine = self._machine = parts.machine
        self._gate = FirewallGate(machine, kernel, parts.clock)
        self.router = KernelRouter(parts, kernel, self._gate, link, log.on_occasion)
        self.adopter = ChangeAdopter(machine, self.router)
        self._tunnels = TunnelFilter(self._gate, machine.switchboard, parts.cuts.lan_address_of)
        self._changed = asyncio.Event()
        self._auditing = asyncio.Lock()
        self._relinking = 0
        """How many changes of the host's own devices the keeper has not yet confirmed."""
        parts.underlay.lead_overlays_through(self._tunnels.pass_datagram)
        parts.fast_path.allows_tunnels = False
        parts.fast_path.notify_listeners()
        loop = asyncio.get_running_loop()
        for events in (kernel.route_events, kernel.rule_events):
            loop.add_reader(events, self._on_events, events)
        for packets in kernel.returning:
            loop.add_reader(packets, self._on_returning, packets)
        self._tasks = {
            start_task(self._probe_swarm_ports(), "swarm ports of the host"),
            start_task(self._audit_after_changes(), "changes of the host network"),
        }

    def follow_devices(self) -> asyncio.Task[None]:
        """Connect the devices that the keeper has just been told to make."""
        self._relinking += 1
        self.router.connect_ports()
        task = start_task(self._connect_uplinks(), "devices of the host")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _connect_uplinks(self) -> None:
        kernel = self._kernel
        try:
            ends = await kernel.keeper.run_request(HostRequestHandlers.uplinks, kernel.network)
            kernel.connect_uplinks(ends, self.router.from_kernel)
        except KeeperError as error:
            self._report_keeper_error(error)
        finally:
            self._relinking -= 1
            self._changed.set()

    def _on_returning(self, packets: socket.socket) -> None:
        with contextlib.suppress(BlockingIOError):
            for _ in range(READ_MAX):
                self.router.from_input_chain(packets.recv(MESSAGE_BYTES_MAX), self._machine.host.clock.now())

    def _on_events(self, events: socket.socket) -> None:
        with contextlib.suppress(OSError):  # also after an overrun: the whole state is read anyway
            for _ in range(READ_MAX):
                events.recv(1)
        self._changed.set()
        if events is self._kernel.route_events and not self._relinking:
            self._adopt()

    def _adopt(self) -> KernelNetwork:
        network = self._kernel.read_network()
        self._tunnels.splits = LAN_INTERFACE in network.devices and network.devices[LAN_INTERFACE].has_qdisc
        try:
            self.adopter.adopt(network)
        except OSError:
            self._log.report(IneffectiveChange("an address or a route", "the host cannot have so many"))
        return network

    async def _probe_swarm_ports(self) -> None:
        prober = SwarmPortProber(self._gate, self._parts.cuts)
        while True:
            self._gate.expire()
            prober.probe()
            await self._parts.clock.sleep(ROUND_S)

    async def _audit_after_changes(self) -> None:
        while True:
            await self._changed.wait()
            await self._parts.clock.sleep(AUDIT_PAUSE_S)
            if self._changed.is_set():
                await self.audit()

    async def audit(self) -> None:
        """Look for changes that have no effect, and report them."""
        kernel, machine = self._kernel, self._machine
        self._changed.clear()
        async with self._auditing:
            if kernel.keeper.is_closed:
                return
            # The keeper may be replacing a device. So only what is still wrong after its reply counts.
            before = [] if self._relinking else list(audit_devices(kernel.read_network(), machine))
            try:
                rules = await kernel.keeper.run_request(HostRequestHandlers.rules, kernel.network)
            except KeeperError as error:
                self._report_keeper_error(error)
                return
            found = list(audit_rules(rules["ruleset"], machine.host))
            for name in rules["changed_settings"]:
                found.append(IneffectiveChange(f"the sysctl {name}", "Shoal needs its old value"))
            if rules["has_legacy_ipv6"]:
                found.append(IneffectiveChange("ip6tables", "IPv6 does not pass the firewall", Occasion.IPV6))
            if not self._relinking:
                found += [change for change in audit_devices(self._adopt(), machine) if change in before]
            self._log.set_current(found)
            if machine.lan.networks or machine.lan.vlans:
                self._log.on_occasion(Occasion.PARENT)

    def _report_keeper_error(self, error: KeeperError) -> None:
        if not self._kernel.keeper.is_closed:
            self._log.report(IneffectiveChange("the host network", f"Shoal cannot read its state: {error}"))

    def close(self) -> None:
        """Stop following the kernel, because the node ends."""
        for task in self._tasks:
            task.cancel()
        self._kernel.close()
