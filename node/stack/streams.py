"""Async TCP sockets for programs: connect, accept, read and write.

Errors are OSErrors with the errno that Linux would give. Timeouts are the caller's job.
"""

import asyncio

from ..model.address import format_ip, parse_ip
from .errors import os_error
from .namespace import EmulatedNetworkNamespace
from .sockets import UNBOUND, Socket, TextAddress, format_bind_address, parse_bind_address
from .tcp.connection import Connection
from .tcp.state import HANDSHAKING, OPEN_TO_WRITE, State

READ_BYTES_MAX = 65_536


class TcpStream(Socket):
    """One end of a TCP connection."""

    def __init__(
        self, namespace: EmulatedNetworkNamespace, owned: dict[Socket, None], connection: Connection
    ) -> None:
        """Wrap a connection in a socket.

        Raises OSError EMFILE; the connection is then unchanged, and the caller still owns it.
        """
        super().__init__(namespace, owned)
        self._tcp = namespace.stack.tcp
        self._connection = connection
        connection.notify = self._wake_waiters
        self._register_as_open()

    @property
    def local(self) -> TextAddress:
        """The local address and port."""
        address, tcp_port = self._connection.block.ends.local
        return format_ip(address), tcp_port

    @property
    def remote(self) -> TextAddress:
        """The peer's address and port."""
        address, tcp_port = self._connection.block.ends.remote
        return format_ip(address), tcp_port

    @property
    def is_connecting(self) -> bool:
        """Whether the TCP handshake is still in progress."""
        return self._connection.state in HANDSHAKING

    @property
    def is_over(self) -> bool:
        """Whether the TCP connection has reached the state CLOSED.

        That can be some time after close(), because buffered data is sent first.
        """
        return self._connection.state is State.CLOSED

    @property
    def error(self) -> int:
        """The errno that ended the connection; 0 if it closed normally or is still open."""
        return self._connection.error if self._connection.state is State.CLOSED else 0

    @property
    def is_readable(self) -> bool:
        """Whether a read would not block: data has arrived, or the connection has reached EOF or failed."""
        receiving = self._connection.block.receiving
        return bool(receiving.readable_bytes or receiving.finished) or self._connection.state is State.CLOSED

    @property
    def has_data(self) -> bool:
        """Whether the receive buffer has unread data."""
        return bool(self._connection.block.receiving.readable_bytes)

    @property
    def is_open_to_write(self) -> bool:
        """Whether the connection's state allows writing, even if the send buffer is full at the moment."""
        return self._connection.state in OPEN_TO_WRITE

    @property
    def room(self) -> int:
        """Free bytes in the send buffer: how many ``try_write`` would accept now."""
        return self._connection.send_buffer_space

    def take(self, bytes_max: int = READ_BYTES_MAX) -> bytes | None:
        """Read up to ``bytes_max`` bytes without blocking.

        Return b"" at EOF, or None if no data is ready. Raises OSError ECONNRESET or ETIMEDOUT if the
        connection has failed.
        """
        self._check_open()
        data = self._connection.read(bytes_max)
        if data is not None:
            self._flush()
        return data

    def try_write(self, data: bytes | memoryview) -> int:
        """Write without blocking, and return how many bytes the send buffer has accepted.

        Raises OSError, such as EPIPE or ECONNRESET, if the connection is closed or has failed.
        """
        self._check_open()
        taken = self._connection.write(data, self._namespace.clock.now())
        self._flush()
        return taken

    async def connected(self) -> None:
        """Wait until the connection is established. Raises OSError ECONNREFUSED, ETIMEDOUT, EHOSTUNREACH."""
        while self.is_connecting:
            await self._wait_for_event()
            self._check_open()
        if self.error:
            raise os_error(self.error)

    async def read(self, bytes_max: int = READ_BYTES_MAX) -> bytes:
        """Wait for data and return it; empty at EOF. Raises OSError ECONNRESET, ETIMEDOUT."""
        while True:
            if (data := self.take(bytes_max)) is not None:
                return data
            await self._wait_for_event()

    async def write(self, data: bytes) -> None:
        """Send all of ``data``, waiting whenever the send buffer is full.

        Raises OSError EPIPE, ECONNRESET or ETIMEDOUT if the connection is closed or has failed.
        """
        rest = memoryview(data)
        while True:
            rest = rest[self.try_write(rest) if rest else 0 :]
            if not rest:
                return
            if self._connection.send_buffer_space == 0:
                await self._wait_for_event()

    def finish(self) -> None:
        """Half-close the connection, like shutdown(SHUT_WR): stop sending, but keep receiving."""
        self._check_open()
        self._connection.finish(self._namespace.clock.now())
        self._flush()

    def abort(self) -> None:
        """Close the connection immediately with a TCP reset."""
        if self in self._owned:
            self._connection.abort()
            self.close()

    def _release(self) -> None:
        self._connection.close(self._namespace.clock.now())
        self._connection.notify = lambda: None
        self._flush()

    def _flush(self) -> None:
        self._tcp.send_pending_segments(self._connection, self._namespace.clock.now())
        self._namespace.arm_timer()


class TcpListener(Socket):
    """Accepts connections to a TCP port."""

    def __init__(
        self,
        namespace: EmulatedNetworkNamespace,
        owned: dict[Socket, None],
        local: TextAddress,
        backlog: int,
        *,
        is_hidden: bool = False,
    ) -> None:
        """Start listening on ``local``. Raises OSError EADDRINUSE, EADDRNOTAVAIL, EMFILE."""
        super().__init__(namespace, owned)
        self._tcp = namespace.stack.tcp
        self._listener = self._tcp.listen(
            parse_bind_address(local), backlog, self._wake_waiters, is_hidden=is_hidden
        )
        self._register_as_open()

    @property
    def local(self) -> TextAddress:
        """The local address and port on which this socket listens."""
        return format_bind_address(self._listener.local)

    @property
    def is_readable(self) -> bool:
        """Whether a connection waits to be accepted."""
        return bool(self._listener.queue)

    def accept_nowait(self) -> TcpStream | None:
        """Accept without blocking; return None if no connection is queued. Raises OSError EMFILE."""
        self._check_open()
        if not self._listener.queue:
            return None
        stream = TcpStream(self._namespace, self._owned, self._listener.queue[0])
        self._listener.queue.popleft()
        return stream

    async def accept(self) -> TcpStream:
        """Wait for a connection."""
        while True:
            if (stream := self.accept_nowait()) is not None:
                return stream
            await self._wait_for_event()

    def _release(self) -> None:
        self._tcp.stop_listening(self._listener, self._namespace.clock.now())
        self._namespace.arm_timer()


def start_connect(
    namespace: EmulatedNetworkNamespace,
    owned: dict[Socket, None],
    remote: TextAddress,
    source: TextAddress = UNBOUND,
) -> TcpStream:
    """Start a non-blocking connect. Raises OSError ENETUNREACH, EADDRNOTAVAIL, ... on immediate failure."""
    tcp = namespace.stack.tcp
    connection = tcp.connect(
        (parse_ip(remote[0]), remote[1]),
        (parse_ip(source[0]), source[1]),
        lambda: None,
        namespace.clock.now(),
    )
    try:
        stream = TcpStream(namespace, owned, connection)
    except OSError:
        connection.abort()
        tcp.send_pending_segments(connection, namespace.clock.now())
        raise
    namespace.arm_timer()
    return stream


async def connect(
    namespace: EmulatedNetworkNamespace,
    owned: dict[Socket, None],
    remote: TextAddress,
    source: str = "",
    source_port: int = 0,
) -> TcpStream:
    """Open a connection and wait until it is established. Raises OSError with the reason if it fails."""
    stream = start_connect(namespace, owned, remote, (source or UNBOUND[0], source_port))
    try:
        await stream.connected()
    except OSError, asyncio.CancelledError:
        stream.abort()
        raise
    return stream
