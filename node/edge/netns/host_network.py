"""Connects real containers in network mode "host" to the network stack of their emulated host.

The host's stack is emulated in Python, but real programs need the kernel's stack. So they run in a network
namespace that has the host's addresses (node/stack/kernel_peer.py). The namespace gets the packets for which
no stub program listens, and all that it sends goes out through the host's stack.

That is enough until a program captures packets, or may change the network. Then the namespace takes over
(node/host_kernel).
"""

import contextlib
import os
import random
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import BinaryIO

from ...datapath.counters import Counters
from ...datapath.drops import DropReason
from ...host_kernel.parts import HostParts
from ...host_kernel.reports import IneffectiveChangeLog
from ...keeper.host_requests import HostRequestHandlers
from ...keeper.mirrors import NetworkDeviceSpec
from ...keeper.requests import NetworkRequestHandlers
from ...model.address import format_ipv4, format_mac
from ...stack.interface import LOOPBACK
from ...stack.sandbox import Sandbox, attach_real_namespace
from ...wire import arp, ethernet, ipv4
from ...wire.ipv4 import Packet
from ...wire.malformed import MalformedPacket
from ...wire.super_frame import strip_outer_header
from ..keeper_client.connection import ANSWER_S, KeeperClient, KeeperError
from . import host_loopback
from .host_ports import HostNetworkPortSynchronizer, ListeningPort
from .host_sockets import HostNamespaceSockets
from .host_takeover import HostTakeover
from .sandbox import NetworkNamespaceSandbox

INTERFACE = "eth0"
ROUTER_MAC = bytes.fromhex("020000000001")
"""The MAC address in every ARP reply to real programs, so that all their packets go to the host's stack."""


class HostNetworkModeSandbox(NetworkNamespaceSandbox):
    """The network sandbox shared by all real containers on a host that run with `--network host`."""

    def __init__(
        self,
        host: Sandbox,
        name: str,
        rng: random.Random,
        counters: Counters,
        keeper: Callable[[], Awaitable[KeeperClient]],
        directory: Path,
    ) -> None:
        super().__init__(name, host.clock, rng, counters, keeper, directory)
        self.hostname = host.hostname
        lan = host.stack.interfaces[INTERFACE]
        self._mac = lan.mac
        self._to_kernel = self.frame_receiver_for(INTERFACE)
        self._loopback = host_loopback.HostLoopback(self.network, self._to_kernel)
        first = lan.addresses[0]
        address = f"{format_ipv4(first.address)}/{first.prefix}"
        self.add_interface(INTERFACE, format_mac(lan.mac), lan.mtu, self._handle_kernel_frame, address)
        self.stack.routes.add("default", None, INTERFACE)
        self._link = attach_real_namespace(host, self._deliver_to_kernel)
        self._host = host
        self._listener = self._on_links_changed
        host.link_listeners.append(self._listener)
        self._ports: list[HostNetworkPortSynchronizer] = []
        """Empty until the first start, then one element. All sandboxes in this network share the list."""
        self._takeover: list[HostTakeover] = []
        """Likewise: empty until the kernel routes for the host."""

    def share_namespace(self, name: str) -> NetworkNamespaceSandbox:
        if self._takeover and not self.is_shared and self._ports:
            self._ports.pop().close()  # it opens ports in the name of a container that has ended
        return super().share_namespace(name)

    async def take_over(self, parts: HostParts, log: IneffectiveChangeLog) -> HostTakeover:
        """Let the kernel route and filter for the host until the node ends. Raises KeeperError, OSError."""
        keeper = self._made[0]
        routes = [
            [f"{format_ipv4(route.destination)}/{route.prefix}", format_ipv4(route.gateway), route.interface]
            for route in self._host.stack.routes.list_routes()
            if route.gateway is not None and len(route.gateway) == 4
        ]
        self._namespace.add_reference()  # changes outlive their container
        self._loopback.take_over()
        _, fds = await keeper.call_with_descriptors(HostRequestHandlers.install, (), ANSWER_S, self.network)
        kernel = HostNamespaceSockets(keeper, self.network, fds, self._wires[INTERFACE], self._host)
        try:
            takeover = HostTakeover(parts, kernel, self._link, log)
        except OSError:
            kernel.close()
            raise
        await keeper.run_request(HostRequestHandlers.take_over, self.network, routes)
        self._takeover.append(takeover)
        for ports in self._ports:
            ports.share_vxlan_port(takeover.hold_vxlan_port)
        await takeover.start()
        await keeper.run_request(HostRequestHandlers.forget_neighbors, self.network)  # all are ROUTER_MAC
        return takeover

    async def open_packet_socket_table(self) -> BinaryIO:
        """Open the namespace's /proc/net/packet. Raises KeeperError."""
        _, (table,) = await self._made[0].call_with_descriptors(
            HostRequestHandlers.open_packet_socket_table, (), ANSWER_S, self.network
        )
        return os.fdopen(table, "rb", buffering=0)

    def _deliver_to_kernel(self, packet: Packet, now: float) -> None:
        """Pass a packet from the emulated host's network stack to the containers with `--network host`."""
        self._to_kernel(self._mac + ROUTER_MAC + ethernet.IPV4 + packet.emit(), now)

    def _handle_kernel_frame(self, frame: bytes, now: float) -> None:
        """Handle a frame sent by a container with `--network host`.

        ARP requests are answered directly, and IPv4 packets are passed to the emulated host's network stack.
        """
        if frame[:6] == host_loopback.MAC:
            self._loopback.on_frame(frame, now)
            return
        if self._takeover:
            self._takeover[0].router.from_kernel(INTERFACE, frame, now)
            return
        try:
            if frame[12:14] == ethernet.ARP:
                self._answer_arp(arp.parse(frame[ethernet.HEADER_BYTES :]), now)
            elif frame[12:14] != ethernet.IPV4:
                self._counters.record_drop(DropReason.UNKNOWN_PROTOCOL)
            else:
                self._link.send_through_emulated_stack(
                    ipv4.parse(strip_outer_header(frame, ethernet.HEADER_BYTES)), now
                )
        except MalformedPacket:
            self._counters.record_drop(DropReason.MALFORMED_PACKET)

    def _answer_arp(self, question: arp.ArpPacket, now: float) -> None:
        if question.operation == arp.REQUEST and question.sender_ip != question.target_ip:
            answer = arp.reply(question, ROUTER_MAC)
            self._to_kernel(self._mac + ROUTER_MAC + ethernet.ARP + answer.emit(), now)

    def _device_specs(self) -> list[NetworkDeviceSpec]:
        """Describe the host's bridges, VLANs and veths for `--network host` containers, without IPv6."""
        bridges, devices, ports = self._host.bridges, [], []
        added = self._takeover[0].adopter.addresses if self._takeover else []
        for name, interface in self._host.stack.interfaces.items():
            if name in (LOOPBACK, INTERFACE):
                continue
            device = NetworkDeviceSpec(
                name=name,
                mac=format_mac(interface.mac),
                mtu=interface.mtu,
                addresses=[
                    f"{format_ipv4(own.address)}/{own.prefix}"
                    for own in interface.addresses
                    if len(own.address) == 4 and (name, own) not in added
                ],
                is_bridge=name in bridges,
                master="",
            )
            devices.append(device)
            for veth, mac in bridges.get(name, {}).items():
                ports.append(
                    NetworkDeviceSpec(
                        name=veth, mac=mac, mtu=interface.mtu, addresses=[], is_bridge=False, master=name
                    )
                )
        return devices + ports

    def _on_links_changed(self) -> None:
        """Send the emulated host's current network devices to the keeper, for `--network host` containers.

        This does not wait for a response. The keeper handles requests in order, so any program that starts
        later sees the new devices.
        """
        if self._made:
            with contextlib.suppress(KeeperError):  # then the network has gone with the keeper
                self._made[0].send_without_waiting(
                    NetworkRequestHandlers.mirror, name=self.network, devices=self._device_specs()
                )
            if self._takeover:
                self._takeover[0].follow_devices()

    async def apply_pending_changes(self, etc_files: Mapping[str, str]) -> None:
        await super().apply_pending_changes(etc_files)
        await self._made[0].run_request(
            NetworkRequestHandlers.mirror, name=self.network, devices=self._device_specs()
        )
        if not self._ports and self.expose is not None:
            self._ports.append(
                HostNetworkPortSynchronizer(
                    self._host, self._open_socket, self._listening_ports, self.expose, self._loopback
                )
            )
            if self._takeover:
                self._ports[0].share_vxlan_port(self._takeover[0].hold_vxlan_port)

    async def _listening_ports(self) -> list[ListeningPort]:
        """Return the ports on which real programs with `--network host` are listening. Raises OSError."""
        keeper = await self._keeper()
        ports = await keeper.run_request(NetworkRequestHandlers.listening, name=self.network)
        return [(protocol, address, port) for protocol, address, port in ports]

    def close(self) -> None:
        super().close()
        if not self.is_held and self._listener in self._host.link_listeners:
            self._host.link_listeners.remove(self._listener)
        if not self.is_held and self._ports:
            self._ports.pop().close()
            self._link.close()
            self._loopback.close()
