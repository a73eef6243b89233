"""Serves the real machine's connections to servers that NAT cannot reach.

A program with `--network host` expects its clients at 127.0.0.1, and a container may be published only for
IPv6. Their packets end in an emulated stack that has the host's LAN address. No other client gets to this
stack, so it opens no port to the LAN. TCP to real programs takes the faster way of loopback.py where it can.
"""

import asyncio
import contextlib
import random
from collections.abc import Callable

from ..drivers.machine import LAN_INTERFACE, LAN_MTU, HostNetworkHardware
from ..interfaces import ProgramConnection
from ..model.address import format_mac
from ..stack.relay import relay
from ..stack.sandbox import Sandbox
from ..stack.sockets import TextAddress, UdpSocket
from ..stack.streams import TcpListener, TcpStream
from ..tasks import TaskScope
from ..wire.ipv4 import PROTOCOL_TCP
from .ports import MachinePort

BACKLOG = 4096
"""Linux's default for net.core.somaxconn, and so the backlog of docker-proxy."""
UDP_CLIENTS_MAX = 1024
"""For each port. The client that has been idle longest makes room."""


class HostProxy:
    """Accepts the real machine's connections at the host's LAN address, and relays them to their servers."""

    def __init__(self, machine: HostNetworkHardware, lan_address: str, tasks: TaskScope) -> None:
        self._tasks, self._address = tasks, lan_address.partition("/")[0]
        host, board, port = machine.host, machine.switchboard, machine.lan_port
        # Not the node's rng: the real machine must not change the ids that follow from a seed.
        self._sandbox = Sandbox(host.name, host.clock, random.SystemRandom(), board.counters)
        self._sandbox.add_interface(
            LAN_INTERFACE,
            format_mac(port.mac),
            LAN_MTU,
            lambda frame, now: board.transmit(port, frame, now),
            lan_address,
        )
        stack = self._sandbox.stack
        stack.tcp.sends_super_frames = host.stack.tcp.sends_super_frames
        stack.forwarding, stack.rules.admit = True, machine.firewall.filter_incoming_packet  # faults of ports
        self.receive_frame = self._sandbox.frame_receiver_for(LAN_INTERFACE)
        self._closers: dict[MachinePort, Callable[[], None]] = {}

    def serve(self, opened: MachinePort) -> None:
        """Begin to serve a port, unless that has begun. Raises OSError if the stack has no socket left."""
        if opened in self._closers:
            return
        listener: TcpListener | UdpSocket
        if opened.protocol == PROTOCOL_TCP:
            listener = self._sandbox.listen_tcp(self._address, opened.number, BACKLOG)
            task = self._tasks.start(self._accept_clients(listener, opened), "proxy for the real machine")
        else:
            listener = self._sandbox.udp_socket()
            listener.bind(self._address, opened.number)
            task = self._tasks.start(self._relay_datagrams(listener, opened), "proxy for the real machine")

        def close() -> None:
            task.cancel()
            listener.close()

        self._closers[opened] = close

    def stop_serving(self, opened: MachinePort) -> None:
        """Stop listening at a port. Open TCP connections go on."""
        if (close := self._closers.pop(opened, None)) is not None:
            close()

    async def _accept_clients(self, listener: TcpListener, opened: MachinePort) -> None:
        while True:
            self._tasks.start(self._relay_stream(await listener.accept(), opened), "relay to a server")

    @staticmethod
    async def _relay_stream(client: TcpStream, opened: MachinePort) -> None:
        try:
            with contextlib.closing(await opened.connect()) as server:
                await relay(client, server)
        except OSError:
            client.abort()
        finally:
            client.close()

    async def _relay_datagrams(self, bound: UdpSocket, opened: MachinePort) -> None:
        clients: dict[TextAddress, tuple[ProgramConnection, asyncio.Task[None]]] = {}

        def forget(client: TextAddress) -> None:
            server, replies = clients.pop(client)
            replies.cancel()
            server.close()

        try:
            while True:
                with contextlib.suppress(OSError):  # the datagram is lost, and the next one may get through
                    data, client = await bound.receive()
                    if client not in clients:
                        if len(clients) >= UDP_CLIENTS_MAX:
                            forget(next(iter(clients)))
                        server = await opened.connect()
                        replies = _relay_replies(server, bound, client)
                        clients[client] = server, self._tasks.start(replies, "replies", raises=(OSError,))
                    clients[client] = clients.pop(client)
                    await clients[client][0].write(data)
        finally:
            for client in list(clients):
                forget(client)

    def close(self) -> None:
        """Close the stack and its sockets."""
        self._sandbox.close()


async def _relay_replies(server: ProgramConnection, bound: UdpSocket, client: TextAddress) -> None:
    while True:
        with contextlib.suppress(ConnectionRefusedError):  # an error for an earlier datagram
            bound.send(await server.read(), client)
