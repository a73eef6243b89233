"""The kernel's sockets with which a node acts as a client in a real container."""

import asyncio
import contextlib
import socket
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from pathlib import Path

from ...stack.client_sockets import PING_PAYLOAD, NoSocket
from ...stack.sockets import TextAddress
from ...stack.stack import IpStack
from ...tasks import start_task
from ..keeper_client.connection import KeeperError
from ..sockets.stream import SocketStream
from .name_sockets import DATAGRAM_BYTES_MAX

BATCH = 16
"""How many sockets of a kind the keeper opens at once. A call to it takes longer than a fast request."""
READ_BYTES_MAX = 65_536
FILE_BYTES_MAX = 1 << 20
"""A container can write to its files in /etc, so only their beginning is read."""
FILE_FRESH_S = 0.05
"""How long the text of a file is reused. Reading it for each request would take a tenth of the time."""

SocketKind = tuple[int, int, int]
"""The type, the family and the protocol."""
TCP, TCP6 = (socket.SOCK_STREAM, socket.AF_INET, 0), (socket.SOCK_STREAM, socket.AF_INET6, 0)
UDP, UDP6 = (socket.SOCK_DGRAM, socket.AF_INET, 0), (socket.SOCK_DGRAM, socket.AF_INET6, 0)
PING = socket.SOCK_DGRAM, socket.AF_INET, socket.IPPROTO_ICMP
PING6 = socket.SOCK_DGRAM, socket.AF_INET6, socket.IPPROTO_ICMPV6
ECHO_TYPES = {PING: 8, PING6: 128}
"""The types of an echo request in ICMP (RFC 792) and in ICMPv6 (RFC 4443)."""


class KernelClientSockets:
    """Implements ClientSockets (node/stack/client_sockets.py) from a stock of sockets opened in advance."""

    def __init__(
        self,
        stack: IpStack,
        etc: Path,
        open_sockets: Callable[[int, int, int, int], Awaitable[list[socket.socket]]],
    ) -> None:
        self.stack = stack
        self._etc, self._open_sockets = etc, open_sockets
        self._stock = defaultdict[SocketKind, list[socket.socket]](list)
        self._refills: dict[SocketKind, asyncio.Task[bool]] = {}
        self._files: dict[str, tuple[str, float]] = {}
        """The text of each file, and when it was read."""
        self._is_closed = False

    def read_file(self, path: str) -> str:
        now = time.monotonic()
        if path not in self._files or now - self._files[path][1] > FILE_FRESH_S:
            try:
                with (self._etc / Path(path).name).open("rb") as file:
                    self._files[path] = file.read(FILE_BYTES_MAX).decode(errors="replace"), now
            except OSError as error:
                raise NoSocket(str(error)) from None
        return self._files[path][0]

    async def prepare(self) -> None:
        await asyncio.wait([self._start_refill(kind) for kind in (TCP, UDP, PING)])

    async def open_udp(self, *, has_ipv6: bool) -> _KernelDatagramSocket:
        return _KernelDatagramSocket(await self._take(UDP6 if has_ipv6 else UDP))

    async def connect(self, address: str, port: int) -> _KernelConnection:
        opened = await self._take(TCP6 if ":" in address else TCP)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return await _KernelConnection.connect(opened, (address, port))

    async def ping(self, address: str) -> None:
        kind = PING6 if ":" in address else PING
        with contextlib.closing(_KernelDatagramSocket(await self._take(kind))) as opened:
            # The kernel fills in the identifier and the checksum, and passes on only the reply (icmp(7)).
            opened.send(bytes([ECHO_TYPES[kind]]) + bytes(7) + PING_PAYLOAD, (address, 0))
            await opened.receive()

    async def _take(self, kind: SocketKind) -> socket.socket:
        stock = self._stock[kind]
        while not stock:
            if not await asyncio.shield(self._start_refill(kind)):
                raise NoSocket
        if len(stock) <= BATCH // 2:
            self._start_refill(kind)
        return stock.pop()

    def _start_refill(self, kind: SocketKind) -> asyncio.Task[bool]:
        if kind not in self._refills or self._refills[kind].done():
            self._refills[kind] = start_task(self._refill(kind), "sockets of a client")
        return self._refills[kind]

    async def _refill(self, kind: SocketKind) -> bool:
        try:
            self._stock[kind] += await self._open_sockets(*kind, BATCH)
        except OSError, KeeperError:
            return False
        if self._is_closed:
            self.close()
        return bool(self._stock[kind])

    def close(self) -> None:
        self._is_closed = True
        for stock in self._stock.values():
            while stock:
                stock.pop().close()


class _KernelConnection(SocketStream):
    """Implements ClientConnection. The event loop watches it between reads, too.

    That saves two system calls for each response, and shows when a server closes an idle connection.
    """

    def __init__(self, connection: socket.socket) -> None:
        super().__init__(connection)
        self._received: bytes | OSError | None = None
        self._waiter: asyncio.Future[None] | None = None
        self._is_watched = False

    @property
    def is_readable(self) -> bool:
        return self._received is not None

    async def read(self, bytes_max: int = READ_BYTES_MAX) -> bytes:
        if self._received is None:
            if not self._is_watched:
                self._is_watched = True
                self._loop.add_reader(self._socket, self._on_readable, bytes_max)
            self._waiter = self._loop.create_future()
            await self._waiter
        received, self._received = self._received, None
        if isinstance(received, OSError):
            raise received
        assert received is not None, "only what has arrived ends the wait"
        return received

    async def write(self, data: bytes) -> None:
        try:
            sent = self._socket.send(data)
        except BlockingIOError:
            sent = 0
        if sent < len(data):
            await super().write(data[sent:])

    def _on_readable(self, bytes_max: int) -> None:
        if self._received is not None:  # nobody reads, so the rest stays in the kernel
            self._is_watched = False
            self._loop.remove_reader(self._socket)
            return
        try:
            self._received = self._socket.recv(bytes_max)
        except BlockingIOError:
            return
        except OSError as error:
            self._received = error
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)


class _KernelDatagramSocket:
    def __init__(self, opened: socket.socket) -> None:
        opened.setblocking(False)
        self._socket, self._loop = opened, asyncio.get_running_loop()

    def send(self, data: bytes, to: TextAddress, /) -> None:
        address, port = to
        if self._socket.family == socket.AF_INET6 and ":" not in address:
            address = f"::ffff:{address}"
        self._socket.sendto(data, (address, port))

    async def receive(self) -> tuple[bytes, TextAddress]:
        readable = asyncio.Event()
        self._loop.add_reader(self._socket, readable.set)
        try:
            while True:
                await readable.wait()
                readable.clear()
                with contextlib.suppress(BlockingIOError):
                    data, sender = self._socket.recvfrom(DATAGRAM_BYTES_MAX)
                    return data, sender[:2]
        finally:
            self._loop.remove_reader(self._socket)

    def close(self) -> None:
        self._socket.close()
