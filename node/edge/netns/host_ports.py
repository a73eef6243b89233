"""Makes real programs with `--network host` share one set of ports with their emulated host.

When a stub program or docker-proxy listens on a TCP port, a forwarding socket opens at that port in the real
programs' network namespace. In a swarm, a UDP socket there also reserves the VXLAN port. Once a user can make
VXLAN devices, a hidden device does that instead (node/keeper/vxlan_port.py). When a real program
listens, its port is opened on this machine (node/edge/sockets/host_ports.py).
"""

import asyncio
import contextlib
import socket
from collections.abc import Awaitable, Callable
from functools import partial

from ...interfaces import Closable, ProgramConnection
from ...keeper.interfaces import filter_by_mark
from ...model.host_marks import RETURN_MARK
from ...stack.sandbox import Sandbox
from ...stack.sockets import Connect, Expose
from ...tasks import start_task
from ..sockets.port_forwarding import TcpForwarder
from ..sockets.stream import SocketStream
from .host_loopback import HostLoopback, LoopbackServer

LOOK_S = 0.5
"""Time between two polls of the ports on which real programs listen."""
BACKLOG = 128
LOCALHOST = "127.0.0.1"

OpenSocket = Callable[[int], Awaitable[socket.socket]]
"""Opens a socket in the host's network namespace: SOCK_STREAM or SOCK_DGRAM."""
ListeningPort = tuple[str, str, int]
"""A port on which a real program listens: protocol, address, number."""
Listening = Callable[[], Awaitable[list[ListeningPort]]]
HoldWithDevice = Callable[[int], Awaitable[None]]
"""Has a VXLAN device hold this UDP port, or none if it is 0."""


class HostNetworkPortSynchronizer:
    """Keeps listening ports in sync between an emulated host and its real `--network host` containers.

    The callback ``listening`` returns the ports on which the real programs listen.
    """

    def __init__(
        self,
        host: Sandbox,
        open_socket: OpenSocket,
        listening: Listening,
        expose: Expose,
        loopback: HostLoopback,
    ) -> None:
        self._host = host
        self._open_socket = open_socket
        self._listening = listening
        self._expose = expose
        self._loopback = loopback
        self._inward: dict[int, TcpForwarder] = {}
        """Ports of simulated programs, opened for real ones."""
        self._outward: dict[ListeningPort, Closable] = {}
        """Ports of real programs, opened for programs of this machine."""
        self._tunnel: tuple[int, socket.socket] | None = None
        """The data path port, and the socket that holds it."""
        self._hold_with_device: HoldWithDevice | None = None
        self._device_port: int | None = None
        """The port that the device was last asked to hold; None if it must be asked again."""
        self._is_tunnel_port_bound = False
        self._changed = asyncio.Event()
        """Set when a simulated program or docker-proxy opens or closes a port."""
        host.stack.tcp.table.changed = self._changed.set
        self._following = start_task(self._keep_ports_in_sync(), "ports of the host")

    async def _keep_ports_in_sync(self) -> None:
        while True:
            self._changed.clear()
            with contextlib.suppress(OSError):  # the keeper has ended: the containers end, too
                await self._reserve_vxlan_port()
                await self._forward_to_stub_programs()
                listening = await self._listening()
                self._notice_freed_vxlan_port(listening)
                self._expose_real_program_ports(listening)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._changed.wait(), LOOK_S)

    def share_vxlan_port(self, hold_with_device: HoldWithDevice) -> None:
        """Hold the VXLAN port with a VXLAN device from now on, so that a user's devices can share it."""
        self._hold_with_device = hold_with_device
        self._close_tunnel_socket()
        self._changed.set()

    def _close_tunnel_socket(self) -> None:
        if self._tunnel is not None:
            self._tunnel[1].close()
            self._tunnel = None

    async def _reserve_vxlan_port(self) -> None:
        port = self._host.tunnel_port
        if self._hold_with_device is None:
            await self._reserve_with_socket(port)
        elif port != self._device_port:
            self._device_port = port
            await self._hold_with_device(port)

    async def _reserve_with_socket(self, port: int) -> None:
        if self._tunnel is not None and self._tunnel[0] != port:
            self._close_tunnel_socket()
        if port and self._tunnel is None:
            holder = await self._open_socket(socket.SOCK_DGRAM)
            try:
                holder.bind(("", port))
            except OSError:
                holder.close()  # a real program has it
            else:
                self._tunnel = port, holder
            if self._hold_with_device is not None:  # the port was shared meanwhile
                self._close_tunnel_socket()

    async def _forward_to_stub_programs(self) -> None:
        served = {listener.local[1] for listener in self._host.stack.tcp.table.sorted_listeners()}
        for port in [port for port in self._inward if port not in served]:
            self._inward.pop(port).close(ends_all=False)
        for port in served - set(self._inward):
            listener = await self._open_socket(socket.SOCK_STREAM)
            try:
                listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                filter_by_mark(listener, RETURN_MARK, is_wanted=False)  # the emulated socket gets those
                listener.bind(("", port))
                listener.listen(BACKLOG)
            except OSError:
                listener.close()  # a real program has it
                continue
            self._inward[port] = TcpForwarder(lambda called: self._host.connect_tcp(*called))
            self._inward[port].serve([listener])

    def _notice_freed_vxlan_port(self, listening: list[ListeningPort]) -> None:
        """Have the device try again once a real program has given up the VXLAN port."""
        is_bound = any(
            protocol == "udp" and port == self._host.tunnel_port for protocol, _, port in listening
        )
        if self._is_tunnel_port_bound and not is_bound:
            self._device_port = None
        self._is_tunnel_port_bound = is_bound

    def _expose_real_program_ports(self, listening: list[ListeningPort]) -> None:
        served = {
            endpoint for endpoint in listening if endpoint[0] != "tcp" or endpoint[2] not in self._inward
        }
        served = {
            endpoint for endpoint in served if (endpoint[0], endpoint[2]) != ("udp", self._host.tunnel_port)
        }
        self._host.stack.tcp.table.kernel_peer_ports = {
            port for protocol, _, port in served if protocol == "tcp"
        }
        for endpoint in [exposed for exposed in self._outward if exposed not in served]:
            self._outward.pop(endpoint).close()
        for endpoint in served - set(self._outward):
            protocol, address, port = endpoint
            connect: Connect = partial(self._connect_to_local_port, protocol, port)
            if protocol == "tcp":
                connect = LoopbackServer(connect, self._loopback)
            self._outward[endpoint] = self._expose(protocol, (address, port), connect)

    async def _connect_to_local_port(self, protocol: str, port: int) -> ProgramConnection:
        kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
        return await SocketStream.connect(await self._open_socket(kind), (LOCALHOST, port))

    def close(self) -> None:
        """Stop synchronizing ports, and close the sockets that were opened to forward or reserve them."""
        self._following.cancel()
        self._close_tunnel_socket()
        self._host.stack.tcp.table.kernel_peer_ports = set()
        self._host.stack.tcp.table.changed = lambda: None
        for forwarder in self._inward.values():
            forwarder.close(ends_all=True)
        for opened in self._outward.values():
            opened.close()
