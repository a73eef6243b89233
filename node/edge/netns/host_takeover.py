"""Puts the kernel into the paths of a host's packets, and follows what containers change there."""

import asyncio
import contextlib
import socket
from collections.abc import Iterator

from ...drivers.links import Cause
from ...drivers.machine import LAN_INTERFACE
from ...host_kernel.adoption import ChangeAdopter
from ...host_kernel.audit import IneffectiveChange, Occasion, audit_devices, audit_firewall
from ...host_kernel.conntrack import ConntrackMirror
from ...host_kernel.control import ROUND_S, SwarmPortProber
from ...host_kernel.customization import has_own_devices, has_own_rules
from ...host_kernel.docker_rules import docker_rules
from ...host_kernel.gate import FirewallGate
from ...host_kernel.iptables import DockerRuleKeeper
from ...host_kernel.netlink import KernelNetwork, read_network, teach_bridge
from ...host_kernel.netlink_messages import RECEIVED_BYTES_MAX
from ...host_kernel.parts import HostParts
from ...host_kernel.reports import IneffectiveChangeLog
from ...host_kernel.router import KernelRouter
from ...host_kernel.tunnel import TunnelFilter
from ...keeper.host_requests import HostRequestHandlers
from ...stack.kernel_peer import RealNamespaceLink
from ...tasks import start_task
from ..keeper_client.connection import KeeperError
from ..veth.wire import READ_MAX
from .host_sockets import HostNamespaceSockets

AUDIT_PAUSE_S = 0.2
LEGACY = "iptables-legacy does not show Docker's rules on this host: use iptables-nft or nft"


class HostTakeover:
    """Lets the kernel be the host. It forwards only while somebody looks, or has changed something."""

    def __init__(
        self,
        parts: HostParts,
        kernel: HostNamespaceSockets,
        link: RealNamespaceLink,
        log: IneffectiveChangeLog,
    ) -> None:
        """Install Docker's rules. Raises OSError, and then has not changed the path of any packet."""
        self._parts, self._kernel, self._log = parts, kernel, log
        machine = self._machine = parts.machine
        self._rules = DockerRuleKeeper(kernel.netfilter, machine.switchboard.counters.record_drop)
        self._connections = ConntrackMirror(machine, kernel.netfilter, kernel.connection_events)
        try:
            self._rules.update(docker_rules(machine.firewall, machine.host))
        except OSError:
            self._rules.update([])
            raise
        self._gate = FirewallGate(machine, kernel, parts.clock)
        self.router = KernelRouter(parts, kernel, self._gate, link, self._connections, log.on_occasion)
        self.adopter = ChangeAdopter(machine, self.router)
        self._tunnels = TunnelFilter(self._gate, machine.switchboard, parts.cuts.lan_address_of)
        self._changed, self._auditing = asyncio.Event(), asyncio.Lock()
        self._relinking = 0
        """How many changes of the host's own devices the keeper has not yet confirmed."""
        self._first_routing: frozenset[bytes] | None = None
        self._is_needed = self._has_listener = False
        self._tasks: set[asyncio.Task[None]] = set()
        self._rule_update: asyncio.Handle | None = None

    async def start(self) -> None:
        """Lead the host's packets to the kernel, whose devices and routes must be ready."""
        kernel, loop = self._kernel, asyncio.get_running_loop()
        self._first_routing = read_network(kernel.routes).routing
        self._machine.firewall.on_change = self._schedule_rule_update
        self._update_rules()
        for events in (kernel.route_events, kernel.rule_events):
            loop.add_reader(events, self._on_events, events)
        loop.add_reader(kernel.connection_events, self._connections.read_events)
        for packets in kernel.returning:
            loop.add_reader(packets, self._on_returning, packets)
        self._tasks.add(start_task(self._poll_firewall(), "firewall of the host"))
        self._tasks.add(start_task(self._audit_after_changes(), "changes of the host network"))
        await self.follow_devices()

    def set_users(self, *, has_admin: bool, has_listener: bool) -> None:
        """Say whether a program may change the network, and whether a program captures packets."""
        self._is_needed, self._has_listener = has_admin or has_listener, has_listener
        self._tunnels.splits |= has_listener
        if self._is_needed:
            self._set_forwarding(True)
        self._changed.set()  # only an audit can tell whether the kernel is still needed

    async def hold_vxlan_port(self, port: int) -> None:
        """Have a hidden VXLAN device hold the overlays' UDP port, or none if ``port`` is 0."""
        kernel = self._kernel
        try:
            await kernel.keeper.run_request(HostRequestHandlers.hold_vxlan_port, kernel.network, port)
        except KeeperError as error:  # the kernel lacks VXLAN, or a real program has the port
            self._log.tell(f"overlays work, but ss does not show their port {port}/udp: {error}")

    def _set_forwarding(self, is_forwarding: bool) -> None:
        with self._reporting_errors():
            if is_forwarding != self.router.is_forwarding:
                self.router.is_forwarding = is_forwarding
                self._parts.underlay.lead_overlays_through(
                    self._tunnels.pass_datagram if is_forwarding else None
                )
                self._parts.fast_path.allows_tunnels = not is_forwarding
                if is_forwarding:
                    self._connections.hand_over()
                else:
                    self._connections.take_back()
                    self._rules.count_drops()
        self._connect_veths()

    def _schedule_rule_update(self) -> None:
        # A range of published ports changes the firewall once for each port.
        if self._rule_update is None:
            self._rule_update = asyncio.get_running_loop().call_soon(self._update_rules)

    def _update_rules(self) -> None:
        self._rule_update = None
        with self._reporting_errors():
            self._rules.update(docker_rules(self._machine.firewall, self._machine.host))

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
        with self._reporting_errors():
            ends = await kernel.keeper.run_request(HostRequestHandlers.uplinks, kernel.network)
            kernel.connect_uplinks(ends, self.router.from_kernel)
            self._connect_veths()
        self._relinking -= 1
        self._changed.set()

    def _connect_veths(self) -> None:
        bridges, devices = self.router.bridges, read_network(self._kernel.routes).devices
        bridges.connect(self._kernel.uplinks, is_forwarding=self.router.is_forwarding)
        for veth in bridges.veths.values():
            if device := devices.get(veth.name):
                teach_bridge(self._kernel.routes, device, veth.port.mac)
        self._parts.fast_path.notify_listeners()

    def _on_returning(self, packets: socket.socket) -> None:
        with contextlib.suppress(BlockingIOError):
            for _ in range(READ_MAX):
                self.router.from_input_chain(packets.recv(RECEIVED_BYTES_MAX), self._machine.host.clock.now())

    def _on_events(self, events: socket.socket) -> None:
        with contextlib.suppress(OSError):  # also after an overrun: the whole state is read anyway
            for _ in range(READ_MAX):
                events.recv(1)
        self._changed.set()
        if events is self._kernel.route_events and not self._relinking:
            self._adopt()

    def _adopt(self) -> KernelNetwork:
        network = read_network(self._kernel.routes)
        has_qdisc = LAN_INTERFACE in network.devices and network.devices[LAN_INTERFACE].has_qdisc
        self._tunnels.splits = has_qdisc or self._has_listener
        self._machine.links.hold_down(Cause.HOST_VETH, self.router.bridges.find_ports_set_down(network))
        try:
            self.adopter.adopt(network)
        except OSError:
            self._log.report(IneffectiveChange("an address or a route", "the host cannot have so many"))
        return network

    async def _poll_firewall(self) -> None:
        prober = SwarmPortProber(self._gate, self._parts.cuts)
        while True:
            self._gate.expire()
            prober.probe()
            if self.router.is_forwarding:
                with self._reporting_errors():
                    self._rules.count_drops()
            await self._parts.clock.sleep(ROUND_S)

    async def _audit_after_changes(self) -> None:
        while True:
            await self._changed.wait()
            await self._parts.clock.sleep(AUDIT_PAUSE_S)
            if self._changed.is_set():
                await self.audit()

    async def audit(self) -> None:
        """Report changes that have no effect. Stop forwarding in the kernel if nothing needs that now."""
        self._changed.clear()
        async with self._auditing:
            if not self._kernel.keeper.is_closed:
                with self._reporting_errors():
                    await self._audit()

    async def _audit(self) -> None:
        kernel, machine = self._kernel, self._machine
        # The keeper may be replacing a device. So only what is still wrong after its reply counts.
        before = [] if self._relinking else list(audit_devices(read_network(kernel.routes), machine))
        of_docker, as_installed = self._rules.find_handles(), self._rules.list_handles()
        firewall = await kernel.keeper.run_request(HostRequestHandlers.rules, kernel.network)
        found = list(audit_firewall(firewall, of_docker | self._rules.find_handles()))
        self.router.has_own_rules = of_docker != as_installed or has_own_rules(firewall, of_docker)
        if firewall["has_legacy_ipv4"]:
            self._log.tell(LEGACY)
        if not self._relinking:
            network = self._adopt()
            found += [change for change in audit_devices(network, machine) if change in before]
            is_customized = (
                self.router.has_own_rules
                or has_own_devices(network, machine.host)
                or network.routing != self._first_routing
            )
            if self.router.is_forwarding and not (is_customized or self._is_needed or self._changed.is_set()):
                self._set_forwarding(False)
        self._log.set_current(found)
        if machine.lan.networks or machine.lan.vlans:
            self._log.on_occasion(Occasion.PARENT)

    @contextlib.contextmanager
    def _reporting_errors(self) -> Iterator[None]:
        try:
            yield
        except (KeeperError, OSError) as error:
            if not self._kernel.keeper.is_closed:
                self._log.report(IneffectiveChange("the host network", f"the kernel refuses Shoal: {error}"))

    def close(self) -> None:
        """Stop following the kernel, because the node ends."""
        for task in self._tasks:
            task.cancel()
        if self._rule_update is not None:
            self._rule_update.cancel()
        self._machine.firewall.on_change = lambda: None
        self._connections.close()
        self._kernel.close()
