"""The sandbox of a real container: a kernel network namespace that is connected to the switchboard.

Like every sandbox, it has an emulated network stack. Here that stack receives no frames: it only holds the
desired interfaces, addresses and routes, and announces the addresses. The keeper applies this configuration
to the namespace. The container's frames reach the switchboard through veth pairs and packet sockets.
"""

import contextlib
import itertools
import random
import socket
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path

from shoal.system.machine import timeouts

from ...datapath.counters import Counters
from ...errors import Failed
from ...interfaces import Clock
from ...keeper.networks import InterfaceSpec
from ...keeper.requests import NetworkRequestHandlers
from ...model.address import format_ip, format_mac
from ...stack.client_sockets import ClientSockets
from ...stack.interface import LOOPBACK, Interface, Transmit
from ...stack.name_sockets import DnsServerSockets
from ...stack.sandbox import Sandbox
from ...wire.tcp_head import End
from ..keeper_client.connection import ANSWER_S, KeeperClient, KeeperError
from ..keeper_client.files import write
from ..sockets.stream import SocketStream
from ..veth.wire import VethEnd, VethPortLink
from .client_sockets import KernelClientSockets
from .name_sockets import KernelDnsSockets

TUNNEL_S = 10.0
"""How long a tunnel may take to look up its server, and to connect."""
_numbers = itertools.count(1)


class NetworkNamespaceSandbox(Sandbox):
    """The network sandbox of a real container, implemented as a Linux network namespace.

    Changes to its interfaces and routes reach the kernel only when ``apply_pending_changes`` is called.
    Generated files such as the container's /etc/hosts are written below ``directory``.
    """

    def __init__(
        self,
        name: str,
        clock: Clock,
        rng: random.Random,
        counters: Counters,
        keeper: Callable[[], Awaitable[KeeperClient]],
        directory: Path,
    ) -> None:
        super().__init__(name, clock, rng, counters)
        self.network = f"{name}-{next(_numbers)}"
        """The name of the network namespace; sandboxes that share it have the same.

        A restarted container gets a new namespace, because others may still use the previous one.
        """
        self.sysctls = {}
        self._counters = counters
        self._keeper = keeper
        self._directory = directory
        self._transmits: dict[str, tuple[str, Transmit]] = {}
        """By interface: the name of its port, and the callback for its outgoing frames."""
        self._wires: dict[str, VethPortLink] = {}
        self._name_sockets = KernelDnsSockets(self._open_socket)
        self._made: list[KeeperClient] = []
        """The keeper that made the namespace; empty until then. Sandboxes that share it share this list."""

    def share_namespace(self, name: str) -> NetworkNamespaceSandbox:
        other = super().share_namespace(name)
        assert isinstance(other, NetworkNamespaceSandbox), "a copy has the same class"
        other._directory = self._directory.parent / name
        return other

    def name_sockets(self) -> DnsServerSockets:
        return self._name_sockets

    def client_sockets(self, read_file: Callable[[str], str]) -> ClientSockets:
        return KernelClientSockets(self.stack, self._directory / "etc", self._open_sockets)

    def add_interface(self, name: str, mac: str, mtu: int, transmit: Transmit, address: str) -> Interface:
        self._transmits[name] = f"{self.name}/{name}", transmit
        return super().add_interface(name, mac, mtu, transmit, address)

    def remove_interface(self, name: str) -> None:
        self._transmits.pop(name, None)
        if self.sysctls:
            for path in [sysctl for sysctl in self.sysctls if Path(sysctl).parent.name == name]:
                del self.sysctls[path]
        if (wire := self._wires.pop(name, None)) is not None:
            wire.close()
        super().remove_interface(name)

    def set_carrier(self, name: str, *, has_carrier: bool) -> None:
        super().set_carrier(name, has_carrier=has_carrier)
        if (wire := self._wires.get(name)) is not None:
            wire.set_carrier(has_carrier=has_carrier)

    def frame_receiver_for(self, name: str) -> Callable[[bytes, float], None]:
        """Return the callback with which the switchboard delivers frames to the interface ``name``.

        The callback drops frames until the interface has been created in the kernel.
        """
        wires = self._wires

        def receive_frame(frame: bytes, now: float) -> None:
            if (wire := wires.get(name)) is not None:
                wire.send_to_container(frame, now)

        return receive_frame

    async def apply_pending_changes(self, etc_files: Mapping[str, str]) -> None:
        keeper = self._made[0] if self._made else await self._keeper()
        if not self._made:
            self._made.append(keeper)
        interfaces, routes = self._desired_configuration()
        new = [spec for spec in interfaces if spec["name"] not in self._wires]
        try:
            ends, opened = await keeper.call_with_descriptors(
                NetworkRequestHandlers.configure_network, (), ANSWER_S, self.network, interfaces, routes
            )
        except KeeperError as error:
            raise Failed(f"cannot set up the container's network: {error}") from None
        if opened:
            self._name_sockets.start_serving(*(socket.socket(fileno=fd) for fd in opened))
        assert keeper.wires is not None, "the runtime connects a keeper before others use it"
        for spec, (end, number) in zip(new, ends, strict=True):
            name = spec["name"]
            port, transmit = self._transmits[name]
            interface = self.stack.interfaces[name]
            self._wires[name] = keeper.wires.start_relaying(
                VethEnd(end, number, port, self.network, interface, transmit)
            )
            if not interface.has_carrier:
                self._wires[name].set_carrier(has_carrier=False)
        self._write_etc_files(etc_files)
        await self._write_sysctls(keeper)

    async def _write_sysctls(self, keeper: KeeperClient) -> None:
        """Apply the sysctl settings of a container's newly added interfaces. Raises Failed.

        Each setting is written only once, so that later changes by the container are not overwritten.
        """
        if not self.sysctls:
            return
        waiting = dict(self.sysctls)
        self.sysctls.clear()
        for path, value in waiting.items():
            try:
                await keeper.run_request(
                    NetworkRequestHandlers.set_sysctl, name=self.network, path=path, value=value
                )
            except KeeperError as error:
                device = f"veth{self.stack.interfaces[Path(path).parent.name].mac.hex()[-7:]}"
                raise Failed(f"failed to add interface {device} to sandbox: {error}") from None

    def _desired_configuration(self) -> tuple[list[InterfaceSpec], list[list[str]]]:
        """Return all interfaces and routes that the container should have."""
        interfaces = [
            _interface_spec(interface)
            for interface in self.stack.interfaces.values()
            if interface.name != LOOPBACK
        ]
        routes = [
            [
                f"{format_ip(route.destination)}/{route.prefix}",
                format_ip(route.gateway) if route.gateway is not None else "",
                route.interface,
            ]
            for route in self.stack.routes.list_routes()
            if route.protocol != "kernel"
        ]
        return interfaces, routes

    def _write_etc_files(self, etc_files: Mapping[str, str]) -> None:
        """Update a container's generated /etc files, such as /etc/hosts.

        They are overwritten in place, because the container's bind mounts would not follow a replaced file.
        """
        for path, text in etc_files.items():
            write(self._directory / "etc" / Path(path).name, text)

    async def open_tunnel(self, host: str, port: int) -> SocketStream:
        own = [
            format_ip(assigned.address)
            for interface in self.stack.interfaces.values()
            for assigned in interface.addresses[:1]
            if interface.name != LOOPBACK
        ]
        try:
            async with timeouts.timeout(TUNNEL_S):
                *others, last = await self._name_sockets.look_up(host) if host else ["127.0.0.1", *own]
                for address in others:
                    with contextlib.suppress(ConnectionRefusedError):
                        return await self._connect_from_inside(address, port)
                return await self._connect_from_inside(last, port)
        except TimeoutError:
            raise OSError(f"no answer within {TUNNEL_S:g} s") from None

    async def _connect_from_inside(self, address: str, port: int) -> SocketStream:
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        opened = await self._open_socket(socket.SOCK_STREAM, family)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return await SocketStream.connect(opened, (address, port))

    async def _open_socket(self, kind: int, family: int = socket.AF_INET) -> socket.socket:
        """Open a socket inside the container. Raises OSError."""
        return (await self._open_sockets(kind, family, 0, 1))[0]

    async def _open_sockets(self, kind: int, family: int, protocol: int, count: int) -> list[socket.socket]:
        if not self._made:
            raise OSError("the container has stopped")
        _, opened = await self._made[0].call_with_descriptors(
            NetworkRequestHandlers.open_sockets, (), ANSWER_S, self.network, kind, family, protocol, count
        )
        return [socket.socket(fileno=descriptor) for descriptor in opened]

    async def divert_loopback(self) -> list[socket.socket]:
        """Return the sockets of node/keeper/loopback.py. Raises KeeperError."""
        _, opened = await self._keeper_of_namespace().call_with_descriptors(
            NetworkRequestHandlers.divert_loopback, (), ANSWER_S, self.network
        )
        return [socket.socket(fileno=descriptor) for descriptor in opened]

    async def find_socket_owners(self, roots: list[int], caller_port: int, callee: End) -> tuple[bool, bool]:
        """Return the result of node/keeper/socket_owners.py for a connection. Raises KeeperError."""
        return await self._keeper_of_namespace().run_request(
            NetworkRequestHandlers.find_socket_owners,
            name=self.network,
            roots=roots,
            caller_port=caller_port,
            callee=(format_ip(callee[0]), callee[1]),
        )

    def _keeper_of_namespace(self) -> KeeperClient:
        if not self._made:
            raise KeeperError("the container has stopped")
        return self._made[0]

    def close(self) -> None:
        super().close()
        if self.is_held or not self._made:
            return
        keeper = self._made.pop()
        self._name_sockets.close()
        for wire in self._wires.values():
            wire.close()
        self._wires.clear()
        with contextlib.suppress(KeeperError):  # then the network has gone with the keeper
            keeper.send_without_waiting(NetworkRequestHandlers.remove_network, name=self.network)


def _interface_spec(interface: Interface) -> InterfaceSpec:
    spec = InterfaceSpec(
        name=interface.name,
        mac=format_mac(interface.mac),
        mtu=interface.mtu,
        addresses=[f"{format_ip(own.address)}/{own.prefix}" for own in interface.addresses],
        no_arp=interface.no_arp,
    )
    if interface.device_id and (own := interface.link_local) is not None:
        spec["link_local"] = f"{format_ip(own.address)}/{own.prefix}"
    return spec
