"""Serves the sockets that listen on the real machine with the kernel's stack, or else with the emulated one.

The kernel's stack needs the node's keeper. It starts with the first port if the keeper runs, and otherwise
with the first client, so that a port of the routing mesh costs nothing on the hosts where nobody uses it.
"""

import asyncio
import itertools
import socket
from collections.abc import Iterable
from functools import partial

from ...errors import NodeError, TimedOut
from ...interfaces import HostPort, ProgramConnection, Telemetry
from ...keeper.clocks import kernel_supports_clock_faults
from ...real_machine.ports import MachinePort
from ...real_machine.publisher import LanPortPublisher
from ...tasks import TaskScope, report_unexpected_exception
from ..oci.runtime import CrunRuntime
from ..sockets.port_forwarding import Connect, Forwarder, TcpForwarder, UdpForwarder
from .stack import KernelStack
from .tap import RelayTap


class LanForwarders:
    """Makes the forwarders of a node's ports, and starts the stack that they share."""

    def __init__(self, runtime: CrunRuntime, lan: LanPortPublisher, telemetry: Telemetry) -> None:
        self._runtime, self._lan, self._telemetry = runtime, lan, telemetry
        self.stack: KernelStack | None = None
        self.is_emulated = False
        """Whether this machine has turned out to run no real programs."""
        self.tcp_ports: dict[_RelayedPort, None] = {}
        self.tap = RelayTap(lan.station.host_address)
        self._keys = itertools.count(1)
        self._starting = asyncio.Lock()
        self._tasks = TaskScope(report_unexpected_exception)

    def join_fast_path(self) -> None:
        """Start the keeper, which connects the node to the fast path, because its host has busy connections.

        The host may only pass them on through the routing mesh, and have no container that would start it.
        """
        if self._runtime.fast_path_status().state == "unused":
            self.start_soon()

    def make_forwarder(self, port: HostPort, connect_emulated: Connect) -> Forwarder:
        """Return the forwarder of a port. ``connect_emulated`` connects through the emulated stack."""
        opened = self._lan.find_port(port)
        is_guest = kernel_supports_clock_faults()  # where the real machine has no clients
        if self._runtime.has_keeper and not is_guest:
            self.start_soon()
        if port.protocol == "tcp":
            return _RelayedPort(self, next(self._keys), opened, connect_emulated)
        return UdpForwarder(partial(self._connect_udp, opened, connect_emulated))

    def start_soon(self) -> None:
        """Start the stack in the background, unless it runs."""
        if self.stack is None and not self.is_emulated and not self._tasks.is_closed:
            self._tasks.start(self._start(), "stack of the real machine")

    async def _start(self) -> None:
        async with self._starting:
            while self.stack is None and not self.is_emulated:
                try:
                    keeper = await self._runtime.get_or_start_keeper()
                    self.stack = await KernelStack.start(keeper, self._lan, self._on_stack_lost)
                    self.tap.use_relay(self.stack.start_tap)
                except TimedOut:
                    continue  # the machine is slow, and a client's own timeout ends its wait
                except NodeError as error:
                    self.is_emulated = True
                    self._telemetry.emit("port.emulated_tcp", reason=str(error))
            self._update_ports()

    def _on_stack_lost(self) -> None:
        self.stack = None
        self.tap.use_relay(None)
        self._update_ports()

    def _update_ports(self) -> None:
        for port in list(self.tcp_ports):
            port.assign_listeners()

    async def _connect_udp(self, opened: MachinePort, connect_emulated: Connect) -> ProgramConnection:
        if self.stack is None:
            await self._start()
        return await (connect_emulated() if self.stack is None else self.stack.connect_udp(opened))

    async def close(self) -> None:
        """End the stack, because the node ends."""
        await self._tasks.close()
        self.tap.use_relay(None)
        if self.stack is not None:
            self.stack.close()
            self.stack = None


class _RelayedPort:
    """Holds the listening sockets of a TCP port, and gives them to whichever stack there is."""

    def __init__(
        self, owner: LanForwarders, key: int, opened: MachinePort, connect_emulated: Connect
    ) -> None:
        self._owner, self._key, self._opened = owner, key, opened
        self._emulated = TcpForwarder(lambda _: connect_emulated())
        self._listeners: dict[socket.socket, KernelStack | TcpForwarder | None] = {}
        """Who accepts the clients of each socket. With None, they wait in its backlog."""
        self._loop = asyncio.get_running_loop()
        owner.tcp_ports[self] = None

    def serve(self, listening: Iterable[socket.socket]) -> None:
        self._listeners |= dict.fromkeys(listening)
        self.assign_listeners()

    def assign_listeners(self) -> None:
        """Give the sockets to the stack. While there is none, let the first client start it."""
        for listener in list(self._listeners):
            stack, acceptor = self._owner.stack, self._listeners[listener]
            if acceptor is self._emulated or (acceptor is stack and stack is not None):
                continue
            self._loop.remove_reader(listener)
            if stack is not None:
                self._listeners[listener] = stack
                stack.serve(self._key, self._opened, [listener])
            elif self._owner.is_emulated:
                self._listeners[listener] = self._emulated
                self._emulated.serve([listener])
            else:
                self._listeners[listener] = None
                self._loop.add_reader(listener, self._on_first_client, listener)

    def _on_first_client(self, listener: socket.socket) -> None:
        self._loop.remove_reader(listener)
        self._owner.start_soon()

    def close(self, *, ends_all: bool) -> None:
        self._owner.tcp_ports.pop(self, None)
        stack, listeners, self._listeners = self._owner.stack, self._listeners, {}
        if stack is not None and stack in listeners.values():
            stack.stop_serving(self._key, ends_all=ends_all)
        self._emulated.close(ends_all=ends_all)
        for listener in listeners:
            if listener.fileno() >= 0:
                self._loop.remove_reader(listener)
                listener.close()
