"""The proxies that listen at published ports on the host, as the engine's docker-proxy does.

A proxy serves programs on the host that connect to 127.0.0.1, and containers that connect to the host's
address. It opens a new connection to the target container, which sees the bridge's gateway as its client.

Packets from the LAN do not reach the proxies, nor do those that the host sends to its own addresses outside
127.0.0.0/8: the firewall sends them to the container directly, which then sees the real client address.
"""

import asyncio
import contextlib
import errno

from ..datapath.drops import DropReason
from ..interfaces import Clock, ProgramConnection
from ..model.address import parse_ip
from ..model.capture import DecisionKind, FlowDecision
from ..stack.relay import relay, relay_and_close
from ..stack.sandbox import Sandbox
from ..stack.sockets import TextAddress, UdpSocket
from ..stack.streams import TcpStream
from ..stack.translation.flow import End, Flow
from ..tasks import TaskScope
from ..wire.ipv4 import PROTOCOL_TCP, PROTOCOL_UDP

CLIENTS_MAX = 4096
BACKLOG = 4096
"""The listen backlog. Go, and so docker-proxy, uses the system's net.core.somaxconn."""
HANDSHAKES_MAX = 64
"""Maximum number of concurrent TCP handshakes from one proxy to its container."""
UDP_IDLE_S = 90.0
"""The engine's UDPConnTrackTimeout."""


class TcpProxy:
    """Relays TCP connections from a host port to a container, like Docker's docker-proxy.

    By default, a TCP reset from one side reaches the other side as a normal close. Set ``passes_resets`` to
    forward resets instead, as Docker does for the ports of swarm services. The constructor raises OSError
    (EADDRINUSE, EADDRNOTAVAIL) if it cannot listen on the port.
    """

    def __init__(
        self,
        host: Sandbox,
        listen: TextAddress,
        serving: TextAddress,
        tasks: TaskScope,
        *,
        passes_resets: bool = False,
    ) -> None:
        self._passes_resets = passes_resets
        self._sandbox = host.share_namespace("docker-proxy")
        self._serving = serving
        self._tasks = tasks
        self._clients: dict[asyncio.Task[None], None] = {}
        self._handshakes = asyncio.Semaphore(HANDSHAKES_MAX)
        try:
            self._listener = self._sandbox.listen_tcp(*listen, BACKLOG)
        except OSError:
            self._sandbox.close()
            raise
        self._accepting = tasks.start(self._accept_clients(), f"proxy {listen[0]}:{listen[1]}")

    async def connect_to_container(self) -> ProgramConnection:
        """Connect to the container on behalf of a client on the real machine. Raises OSError."""
        server = await _connect_to_container(None, self._sandbox, self._serving)
        return server if self._passes_resets else ResetAsEofStream(server)

    async def _accept_clients(self) -> None:
        while True:
            try:
                client = await self._listener.accept()
            except OSError as error:
                if error.errno == errno.EBADF:
                    return
                raise
            if len(self._clients) >= CLIENTS_MAX:
                client.abort()
                continue
            task = self._tasks.start(self._proxy_client(client), f"proxy for {client.remote[0]}")
            self._clients[task] = None
            task.add_done_callback(lambda done: self._clients.pop(done, None))

    async def _proxy_client(self, client: TcpStream) -> None:
        try:
            async with self._handshakes:
                server = await _connect_to_container(client, self._sandbox, self._serving)
        except OSError:
            client.close()
            return
        if self._passes_resets:
            await relay_and_close(client, server)
            return
        with contextlib.closing(client), contextlib.closing(server), contextlib.suppress(OSError):
            await relay(ResetAsEofStream(client), ResetAsEofStream(server))

    def close(self) -> None:
        """Release the port, and close all connections."""
        self._accepting.cancel()
        for task in list(self._clients):
            task.cancel()
        self._sandbox.close()


class ResetAsEofStream:
    """Wraps a TCP connection so that a read error, such as a reset, looks like a normal EOF."""

    def __init__(self, stream: TcpStream) -> None:
        self._stream = stream

    async def read(self) -> bytes:
        """Wait for data and return it. Return b"" at EOF, and also after a connection error."""
        try:
            return await self._stream.read()
        except OSError:
            return b""

    async def write(self, data: bytes) -> None:
        """Send bytes. Raises OSError."""
        await self._stream.write(data)

    def finish(self) -> None:
        """Half-close the connection, unless it has failed."""
        with contextlib.suppress(OSError):
            self._stream.finish()

    def close(self) -> None:
        """Close the connection."""
        self._stream.close()


async def _connect_to_container(client: TcpStream | None, host: Sandbox, serving: TextAddress) -> TcpStream:
    """Open the proxy's TCP connection to the container address ``serving``. Raises OSError.

    ``client`` is the incoming connection, or None if the client is a program on the real machine.
    """
    relays = host.stack.rules.relays
    came = None if client is None else _make_flow(PROTOCOL_TCP, client.remote, client.local)
    with relays.track_pending_connect(_parse_address_and_port(serving), came):
        server = host.start_tcp_connect(serving)
    goes = _make_flow(PROTOCOL_TCP, server.local, serving)
    relays.record_relayed_flow(goes, came, lambda: not server.is_over)
    _record_relay(host, came, goes)
    if client is not None and came is not None:
        relays.record_relayed_flow(came.reversed, goes.reversed, lambda: not client.is_over)
    try:
        await server.connected()
    except OSError, asyncio.CancelledError:
        server.abort()
        raise
    return server


def _record_relay(host: Sandbox, came: Flow | None, goes: Flow, *, is_reply: bool = False) -> None:
    """Tell the observers that the proxy sends the data of one flow on as another."""
    for observer in host.stack.counters.observers.of_decisions:
        before = came.packed if came else b""
        observer(FlowDecision(kind=DecisionKind.PROXY, before=before, after=goes.packed, is_reply=is_reply))


def _parse_address_and_port(address: TextAddress) -> End:
    return parse_ip(address[0]), address[1]


def _make_flow(protocol: int, source: TextAddress, destination: TextAddress) -> Flow:
    return Flow(protocol, _parse_address_and_port(source), _parse_address_and_port(destination))


UdpClient = tuple[TextAddress, str]
"""A UDP client's address, and the host address to which it sent. Replies must come from that host address."""


class UdpProxy:
    """Relays datagrams from a host port to a container, one socket per client. Raises OSError EADDRINUSE."""

    def __init__(
        self, host: Sandbox, listen: TextAddress, serving: TextAddress, tasks: TaskScope, clock: Clock
    ) -> None:
        self._sandbox = host.share_namespace("docker-proxy")
        self._serving = serving
        self._tasks = tasks
        self._clock = clock
        self._clients: dict[UdpClient, tuple[UdpSocket, asyncio.Task[None]]] = {}
        self._heard: dict[UdpClient, float] = {}
        """When each client last sent; the one that has been idle longest comes first."""
        self._socket = self._sandbox.udp_socket()
        try:
            self._socket.bind(*listen)
        except OSError:
            self._sandbox.close()
            raise
        self._work = [
            tasks.start(self._relay_requests(), f"proxy {listen[0]}:{listen[1]}/udp"),
            tasks.start(self._expire_idle_clients(), "proxy's idle clients"),
        ]

    async def connect_to_container(self) -> ProgramConnection:
        """Open a UDP socket to the container on behalf of a client on the real machine."""
        return UdpStreamAdapter(self._sandbox, self._serving)

    async def _relay_requests(self) -> None:
        while True:
            data, sender = await self._socket.receive()
            client = sender, self._socket.last_destination_address
            if client not in self._clients:
                if len(self._clients) >= CLIENTS_MAX:
                    self._forget_client(next(iter(self._heard)))
                try:
                    self._open_client_socket(client)
                except OSError:  # other proxies have the rest of the host's sockets
                    self._sandbox.stack.counters.record_drop(DropReason.TRANSLATION_FULL)
                    if self._heard:
                        self._forget_client(next(iter(self._heard)))
                    continue
            self._heard.pop(client, None)
            self._heard[client] = self._clock.now()
            self._record_datagram(client, self._clients[client][0])
            with contextlib.suppress(OSError):  # an ICMP error for an earlier datagram
                self._clients[client][0].send(data)

    def _open_client_socket(self, client: UdpClient) -> None:
        """Open the UDP socket that relays one client's datagrams to the container.

        Raises OSError if the host has run out of sockets.
        """
        towards = self._sandbox.udp_socket()
        try:
            towards.connect(*self._serving)
        except OSError:
            towards.close()
            raise
        self._record_flows(client, towards)
        task = self._tasks.start(self._relay_replies(towards, client), f"proxy for {client[0][0]}/udp")
        self._clients[client] = towards, task

    def _record_flows(self, client: UdpClient, towards: UdpSocket) -> None:
        came = _make_flow(PROTOCOL_UDP, client[0], self._socket.local)
        goes, relays = (
            _make_flow(PROTOCOL_UDP, towards.local, self._serving),
            self._sandbox.stack.rules.relays,
        )
        relays.record_relayed_flow(goes, came, lambda: towards.is_open)
        relays.record_relayed_flow(came.reversed, goes.reversed, lambda: towards.is_open)

    def _record_datagram(self, client: UdpClient, towards: UdpSocket) -> None:
        """Record both directions for each request, because a capture may have begun after the first."""
        if self._sandbox.stack.counters.observers.of_decisions:
            came = _make_flow(PROTOCOL_UDP, client[0], (client[1], self._socket.local[1]))
            goes = _make_flow(PROTOCOL_UDP, towards.local, self._serving)
            _record_relay(self._sandbox, came, goes)
            _record_relay(self._sandbox, goes.reversed, came.reversed, is_reply=True)

    async def _relay_replies(self, towards: UdpSocket, client: UdpClient) -> None:
        while True:
            try:
                data, _ = await towards.receive()
            except ConnectionRefusedError:
                continue  # nothing listens in the container; the engine's proxy ignores this, too
            with contextlib.suppress(OSError):  # the address or the route has gone with its bridge
                self._socket.send(data, client[0], source=client[1])

    async def _expire_idle_clients(self) -> None:
        while True:
            await self._clock.sleep(UDP_IDLE_S)
            for client in [c for c, at in self._heard.items() if self._clock.now() - at >= UDP_IDLE_S]:
                self._forget_client(client)

    def _forget_client(self, client: UdpClient) -> None:
        towards, task = self._clients.pop(client)
        del self._heard[client]
        task.cancel()
        towards.close()

    def close(self) -> None:
        """Release the port."""
        for task in (*self._work, *(task for _, task in self._clients.values())):
            task.cancel()
        self._sandbox.close()


Proxy = TcpProxy | UdpProxy


class UdpStreamAdapter:
    """Wraps a connected UDP socket of the emulated host in a stream-like read and write interface."""

    def __init__(self, host: Sandbox, serving: TextAddress) -> None:
        """Open a UDP socket on ``host``, and connect it to the server address ``serving``. Raises OSError."""
        self._socket = host.udp_socket()
        self._socket.connect(*serving)
        goes = _make_flow(PROTOCOL_UDP, self._socket.local, serving)
        host.stack.rules.relays.record_relayed_flow(goes, None, lambda: self._socket.is_open)
        _record_relay(host, None, goes)

    async def read(self) -> bytes:
        """Wait for the next datagram, ignoring ICMP port unreachable errors."""
        while True:
            try:
                return (await self._socket.receive())[0]
            except ConnectionRefusedError:
                continue

    async def write(self, data: bytes) -> None:
        """Send a datagram."""
        with contextlib.suppress(ConnectionRefusedError):
            self._socket.send(data)

    def finish(self) -> None:
        """Do nothing: UDP has no half-close."""

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()
