"""Forwards TCP connections and UDP datagrams from real sockets into the emulated network.

Each client gets its own connection inside the emulated network. For UDP, clients are told apart by their
source address and port.
"""

import asyncio
import contextlib
import errno
import socket
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Protocol

from ...interfaces import HostPort, ProgramConnection
from ...stack.relay import relay
from ...stack.sockets import TextAddress
from ...tasks import start_task
from .stream import SocketStream

CLIENTS_MAX = 4096
"""Clients that one port serves at the same time."""
ACCEPTED_MAX = 128
"""Connections accepted in a row, before other tasks get their turn."""
BYTES_MAX = 65_536
DATAGRAMS_WAITING_MAX = 256
UDP_IDLE_S = 90.0
TOO_MANY_FILES = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
AGAIN_S = 1.0
"""Pause before the next accept(2) when file descriptors or memory have run out."""

Connect = Callable[[], Awaitable[ProgramConnection]]


class Forwarder(Protocol):
    """Serves the sockets of one port, and owns them."""

    def serve(self, listening: Iterable[socket.socket], /) -> None:
        """Start to serve the clients of more sockets."""

    def close(self, *, ends_all: bool) -> None:
        """Close the sockets. If ``ends_all`` is true, also close the established connections."""


def make_forwarder(port: HostPort, connect: Connect) -> Forwarder:
    """Return a forwarder that calls ``connect`` for each client of a port."""
    return TcpForwarder(lambda _: connect()) if port.protocol == "tcp" else UdpForwarder(connect)


class TcpForwarder:
    """Accepts TCP connections on real sockets, and proxies them into the emulated network.

    For each client, the ``connect`` callback opens the connection on the emulated side. It is passed the
    address and port that the client connected to.
    """

    def __init__(self, connect: Callable[[TextAddress], Awaitable[ProgramConnection]]) -> None:
        self._connect = connect
        self._sockets: list[socket.socket] = []
        self._clients: dict[asyncio.Task[None], None] = {}

    def serve(self, listening: Iterable[socket.socket]) -> None:
        """Start to accept TCP clients on the ``listening`` sockets, and proxy them in the background."""
        for listener in listening:
            self._sockets.append(listener)
            self._start_accepting(listener)

    def _start_accepting(self, listening: socket.socket) -> None:
        if listening in self._sockets:
            asyncio.get_running_loop().add_reader(listening, self._accept_pending_connections, listening)

    def _accept_pending_connections(self, listening: socket.socket) -> None:
        for _ in range(ACCEPTED_MAX):
            try:
                connection, _ = listening.accept()
            except BlockingIOError, ConnectionAbortedError:
                return
            except OSError as error:
                if error.errno not in TOO_MANY_FILES:
                    raise
                loop = asyncio.get_running_loop()
                loop.remove_reader(listening)
                loop.call_later(AGAIN_S, self._start_accepting, listening)
                return
            if len(self._clients) >= CLIENTS_MAX:
                SocketStream(connection).abort()
                continue
            task = start_task(self._relay_client(connection), "TCP relay")
            self._clients[task] = None
            task.add_done_callback(lambda done: self._clients.pop(done, None))

    async def _relay_client(self, connection: socket.socket) -> None:
        client = SocketStream(connection)
        try:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            inside = await self._connect(connection.getsockname()[:2])
            with contextlib.closing(inside):
                await relay(client, inside)
        except OSError, asyncio.CancelledError:
            client.abort()
        finally:
            client.close()

    def close(self, *, ends_all: bool) -> None:
        """Stop accepting connections. If ``ends_all`` is true, also close the established connections."""
        for listener in self._sockets:
            asyncio.get_running_loop().remove_reader(listener)
            listener.close()
        self._sockets.clear()
        if ends_all:
            for task in list(self._clients):
                task.cancel()


Client = tuple[socket.socket, Any]
"""The socket that receives a client's datagrams, and the client's address."""


class UdpForwarder:
    """Proxies UDP datagrams between real sockets and the emulated network, in both directions.

    Each client has a bounded queue, and its datagrams are dropped while that queue is full.
    """

    def __init__(self, connect: Connect) -> None:
        self._connect = connect
        self._sockets: list[socket.socket] = []
        self._clients: dict[Client, tuple[asyncio.Queue[bytes], asyncio.Task[None]]] = {}
        """The client that has been idle longest comes first, and makes room if the table is full."""

    def serve(self, bound: Iterable[socket.socket]) -> None:
        """Start to forward the datagrams that arrive on the ``bound`` sockets into the emulated network."""
        for receiver in bound:
            self._sockets.append(receiver)
            asyncio.get_running_loop().add_reader(receiver, self._receive_datagrams, receiver)

    def _receive_datagrams(self, bound: socket.socket) -> None:
        for _ in range(DATAGRAMS_WAITING_MAX):
            try:
                data, address = bound.recvfrom(BYTES_MAX)
            except BlockingIOError:
                return
            except ConnectionRefusedError:
                continue  # a client was gone before its answer arrived
            client = bound, address
            if client in self._clients:
                self._clients[client] = self._clients.pop(client)
            else:
                if len(self._clients) >= CLIENTS_MAX:
                    _, idlest = self._clients.pop(next(iter(self._clients)))
                    idlest.cancel()
                queue: asyncio.Queue[bytes] = asyncio.Queue(DATAGRAMS_WAITING_MAX)
                self._clients[client] = queue, start_task(self._relay_client(client, queue), "UDP relay")
            with contextlib.suppress(asyncio.QueueFull):
                self._clients[client][0].put_nowait(data)

    async def _relay_client(self, client: Client, queue: asyncio.Queue[bytes]) -> None:
        answers: asyncio.Future[None] | None = None
        inside: ProgramConnection | None = None
        try:
            inside = await self._connect()
            answers = start_task(_forward_replies(inside, client), "UDP relay", raises=(OSError,))
            with contextlib.suppress(TimeoutError):
                while True:
                    await inside.write(await asyncio.wait_for(queue.get(), UDP_IDLE_S))
        except OSError as error:
            if error.errno not in (errno.ECONNREFUSED, errno.EBADF, None):  # refused; closed; no keeper
                raise
        finally:
            if client in self._clients and self._clients[client][0] is queue:  # else it was evicted
                del self._clients[client]
            if answers is not None:
                answers.cancel()
            if inside is not None:
                inside.close()

    def close(self, *, ends_all: bool) -> None:
        """Close the UDP sockets, and stop relaying for all clients.

        ``ends_all`` is ignored, because no reply can be sent once the sockets are closed.
        """
        for receiver in self._sockets:
            asyncio.get_running_loop().remove_reader(receiver)
            receiver.close()
        self._sockets.clear()
        for _, task in list(self._clients.values()):
            task.cancel()


async def _forward_replies(inside: ProgramConnection, client: Client) -> None:
    bound, address = client
    while True:
        data = await inside.read()
        with contextlib.suppress(BlockingIOError, ConnectionRefusedError):  # lost, as with any socket
            bound.sendto(data, address)
