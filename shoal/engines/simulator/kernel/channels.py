"""Implements the simulator's side of a program's channels: its sockets, standard input and DNS lookups.

A channel sends its poll state and its received data to the program's process in advance, so that most reads
need no round trip to the simulator. It sends more data only after the program has consumed the last batch.
"""

import asyncio
import errno
from collections.abc import Callable

from shoal.engines.simulator.kernel.calls import DATA_BYTES_MAX, ENDED, FINISHED, READABLE, WRITABLE
from shoal.node.stack.errors import os_error
from shoal.node.stack.sandbox import Sandbox
from shoal.node.stack.sockets import UNBOUND, TextAddress, UdpSocket
from shoal.node.stack.streams import TcpListener, TcpStream

Data = bytes | list[tuple[bytes, str, int]] | list[str] | str | int | None
"""The payload of an event: bytes, datagrams with their senders, addresses, a name, or an error code."""


class ProgramIoChannel:
    """The base class for the simulator's side of a program's socket, standard input or DNS lookup.

    ``changed`` is called whenever the object may have become readable, writable or closed.
    """

    room = 0
    """Free bytes in the send buffer. The program can send that many without waiting for a response."""
    has_receive_call = True
    """Whether the program can fetch data that did not fit into a response. If not, the event is postponed."""

    def __init__(self, changed: Callable[[], None]) -> None:
        self.changed = changed
        self.reported = -1
        """The readiness bits last reported to the program."""
        self.is_read = True
        """Whether the program has consumed all data delivered to it."""

    @property
    def poll_flags(self) -> int:
        """The I/O readiness of this socket, stdin or DNS lookup, as a bit mask.

        The bits are READABLE, WRITABLE, FINISHED (EOF was received) and ENDED (no more writes are possible).
        """
        raise NotImplementedError

    def pop_received_data(self) -> Data:
        """Return received data for delivery to the program, or None."""
        return None

    def on_eof_read(self) -> None:
        """Called after the program has read EOF. Does nothing by default.

        Standard input overrides this hook, because a terminal can deliver more input after an EOF.
        """

    def close(self, *, aborts: bool = False) -> None:
        """Close this socket, stdin or DNS lookup, because the program has closed it or has exited."""


class DnsLookupChannel(ProgramIoChannel):
    """Delivers the result of one DNS lookup to the simulated program that has asked for it."""

    has_receive_call = False

    def __init__(self, changed: Callable[[], None]) -> None:
        super().__init__(changed)
        self._data: Data = None

    def set_result(self, data: Data) -> None:
        """Store the lookup's result and notify the program."""
        self._data = data
        self.changed()

    @property
    def poll_flags(self) -> int:
        return READABLE if self._data is not None else 0

    def pop_received_data(self) -> Data:
        return self._data


class StdinChannel(ProgramIoChannel):
    """The program's standard input."""

    has_receive_call = False

    def __init__(self, changed: Callable[[], None]) -> None:
        super().__init__(changed)
        self._received = bytearray()
        self._has_ended = False
        self.has_room = asyncio.Event()
        """Set while the input buffer has room."""

    def append_input(self, data: bytes) -> None:
        """Append input to the buffer and notify the program."""
        self._received += data
        if len(self._received) >= DATA_BYTES_MAX:
            self.has_room.clear()
        else:
            self.has_room.set()
        self.changed()

    def signal_eof(self) -> None:
        """Signal EOF. On a terminal, more input can follow once the program has read the EOF."""
        self._has_ended = True
        self.has_room.clear()
        self.changed()

    def on_eof_read(self) -> None:
        self._has_ended = False
        self.has_room.set()

    @property
    def poll_flags(self) -> int:
        if self._received:
            return READABLE
        return READABLE | FINISHED if self._has_ended else 0

    def pop_received_data(self) -> Data:
        data = bytes(self._received[:DATA_BYTES_MAX])
        del self._received[: len(data)]
        if not self._has_ended:
            self.has_room.set()
        return data


class UdpChannel(ProgramIoChannel):
    """A UDP socket."""

    def __init__(self, changed: Callable[[], None], sandbox: Sandbox) -> None:
        """Create a UDP socket in the container's network stack. Raises OSError EMFILE."""
        super().__init__(changed)
        self.socket: UdpSocket = sandbox.udp_socket()
        self.socket.on_event = changed

    @property
    def poll_flags(self) -> int:
        return WRITABLE | READABLE if self.socket.is_readable else WRITABLE

    def pop_received_data(self) -> Data:
        """Remove and return received datagrams as (data, host, port); None if there are none.

        A pending socket error is not cleared, so the program's next call still gets it.
        """
        taken: list[tuple[bytes, str, int]] = []
        size = 0
        while (
            size < DATA_BYTES_MAX
            and self.socket.has_datagram
            and (datagram := self.socket.receive_nowait()) is not None
        ):
            data, (host, port) = datagram
            taken.append((data, host, port))
            size += len(data)
        return taken or None

    @property
    def local_address(self) -> TextAddress:
        """The local address (getsockname(2))."""
        return self.socket.local

    @property
    def socket_errno(self) -> int:
        """The socket's pending errno (SO_ERROR). Reading this property clears the error."""
        return self.socket.take_error()

    def bind(self, host: str, port: int) -> TextAddress:
        """Bind the socket and return its local address (bind(2))."""
        self.socket.bind(host, port)
        return self.socket.local

    def connect(self, host: str, port: int) -> TextAddress:
        """Set the socket's peer and return its local address (connect(2))."""
        self.socket.connect(host, port)
        return self.socket.local

    def close(self, *, aborts: bool = False) -> None:
        self.socket.close()


class TcpChannel(ProgramIoChannel):
    """A TCP socket: new, bound to a port, listening, or connected."""

    def __init__(
        self, changed: Callable[[], None], sandbox: Sandbox, accepted: TcpStream | None = None
    ) -> None:
        super().__init__(changed)
        self._sandbox = sandbox
        self._bound: TextAddress | None = None
        self.listener: TcpListener | None = None
        self.stream = accepted
        if accepted is not None:
            accepted.on_event = changed

    @property
    def poll_flags(self) -> int:
        if self.listener is not None:
            return READABLE if self.listener.is_readable else 0
        stream = self.stream
        if stream is None or stream.is_connecting:
            return 0
        ready = 0 if stream.is_open_to_write else ENDED
        if stream.is_readable:
            ready |= READABLE if stream.has_data else READABLE | FINISHED
        return ready | WRITABLE if stream.room else ready

    @property
    def room(self) -> int:  # type: ignore[override]
        return 0 if self.stream is None else self.stream.room

    @property
    def local_address(self) -> TextAddress:
        """The local address (getsockname(2))."""
        opened = self.stream or self.listener
        return opened.local if opened is not None else self._bound or UNBOUND

    @property
    def socket_errno(self) -> int:
        """Why the connection has failed, as an errno (SO_ERROR); 0 if it has not."""
        return 0 if self.stream is None else self.stream.error

    def accept(self) -> TcpStream:
        """Return the next established connection (accept(2)). Raises OSError EINVAL, EAGAIN, EMFILE."""
        if self.listener is None:
            raise os_error(errno.EINVAL)
        accepted = self.listener.accept_nowait()
        if accepted is None:
            raise os_error(errno.EAGAIN)
        return accepted

    def connected_stream(self) -> TcpStream:
        """Return the socket's TCP stream. Raises OSError ENOTCONN if the socket is not connected."""
        if self.stream is None:
            raise os_error(errno.ENOTCONN)
        return self.stream

    def pop_received_data(self) -> Data:
        return self.stream.take(DATA_BYTES_MAX) if self.stream is not None and self.stream.has_data else None

    def bind(self, host: str, port: int) -> TextAddress:
        """Reserve a port and return the local address. Raises OSError EADDRINUSE, EADDRNOTAVAIL, EINVAL."""
        if self._bound is not None or self.stream is not None or self.listener is not None:
            raise os_error(errno.EINVAL)
        self._bound = self._sandbox.bind_tcp(host, port)
        return self._bound

    def _release_reserved_port(self) -> TextAddress:
        """Release the port that bind(2) has reserved, and return the socket's bound address.

        Call this just before listening or connecting, which would otherwise find the port in use.
        """
        bound, self._bound = self._bound, None
        if bound is not None:
            self._sandbox.unbind_tcp(bound)
        return bound or UNBOUND

    def listen(self, backlog: int) -> TextAddress:
        """Start listening and return the local address. Raises OSError EADDRINUSE, EINVAL."""
        if self.stream is not None:
            raise os_error(errno.EINVAL)
        if self.listener is None:
            self.listener = self._sandbox.listen_tcp(*self._release_reserved_port(), backlog)
            self.listener.on_event = self.changed
        return self.listener.local

    def connect(self, host: str, port: int) -> TextAddress:
        """Start the handshake; return the local address. Raises OSError EISCONN, EALREADY, ENETUNREACH ..."""
        if self.stream is not None and self.stream.error:
            self.stream.close()  # the last attempt failed, so the socket may retry
            self.stream = None
        if self.stream is not None:
            raise os_error(errno.EALREADY if self.stream.is_connecting else errno.EISCONN)
        if self.listener is not None:
            raise os_error(errno.EISCONN)
        remote = ("127.0.0.1" if host == UNBOUND[0] else host, port)
        self.stream = self._sandbox.start_tcp_connect(remote, self._release_reserved_port())
        self.stream.on_event = self.changed
        return self.stream.local

    def close(self, *, aborts: bool = False) -> None:
        self._release_reserved_port()
        if self.listener is not None:
            self.listener.close()
        if self.stream is not None and aborts:
            self.stream.abort()
        elif self.stream is not None:
            self.stream.close()
