"""Replaces _socket.socket, the C class on which the standard library's socket.py is built.

A blocking call waits for readiness, up to the socket's timeout, and then makes the non-blocking call.
"""

from __future__ import annotations

import _socket as real
import errno
from typing import Any

from ..link import simulation
from ..link.simulation import DATA_BYTES_MAX, ENDED, READABLE, WRITABLE
from ..support import arguments
from ..virtual_fds.descriptors import allocate_fd, fd_table, os_error, raise_unsupported
from .base_socket import BaseSocket
from .names import resolve_socket_address
from .network_sockets import DATAGRAM, STREAM, NetworkSocket
from .unix_sockets import UNIX, UnixStreamSocket, create_socket_pair

Address = Any
"""A (host, port) pair in any of its accepted forms, or the address of a Unix socket."""
DATAGRAM_BYTES_MAX = 65_535


class Socket(BaseSocket):
    """Replaces _socket.socket for TCP, UDP and Unix sockets. The methods behave as documented for socket."""

    __slots__ = ()

    # -- connections ------------------------------------------------------------------------------

    def bind(self, address: Address) -> None:
        if self._family == UNIX:
            self._file.bind(address)
        else:
            self._file.local = self._call_simulation("bind", *resolve_socket_address(address, "bind"))

    def listen(self, backlog: int = 128) -> None:
        backlog = max(0, arguments.c_int(backlog))
        if isinstance(self._file, UnixStreamSocket):
            self._file.listen(backlog)
        else:
            self._file.local = self._call_simulation("listen", backlog)
        self._options[int(real.SOL_SOCKET), int(real.SO_ACCEPTCONN)] = 1

    def _accept(self) -> tuple[int, Address]:
        """Accept a connection, and return its descriptor and the peer's address."""
        file = self._wait_until_ready(READABLE)
        if isinstance(file, UnixStreamSocket):
            accepted = file.accept()
            return allocate_fd(accepted), accepted.remote
        connection = NetworkSocket(STREAM)
        try:
            connection.remote, connection.local = self._call_simulation("accept", connection.channel.number)
        except OSError:
            del simulation.channels[connection.channel.number], fd_table[connection.channel.number]
            raise
        assert connection.remote is not None
        return connection.channel.number, connection.remote

    def connect(self, address: Address) -> None:
        number = self._connect(address)
        if number:
            raise os_error(number)

    def connect_ex(self, address: Address) -> int:
        try:
            return self._connect(address)
        except TimeoutError:
            return errno.EAGAIN
        except OSError as failure:
            if not failure.errno:
                raise
            return failure.errno

    def _connect(self, address: Address) -> int:
        """Connect, and return 0 or an errno. Raises TimeoutError."""
        file = self._file
        if self._family == UNIX:
            file.connect(address, self._timeout)
            return 0
        remote = resolve_socket_address(address, "connect")
        try:
            file.local = self._call_simulation("connect", *remote)
        except OSError as failure:
            return failure.errno or errno.EINVAL
        file.remote = remote
        if self._type == DATAGRAM:
            return 0
        if self._timeout == 0.0:
            return errno.EINPROGRESS
        self._wait_until_ready(WRITABLE | ENDED)
        return self._pending_errno()

    def shutdown(self, how: int) -> None:
        how = arguments.c_int(how)
        if how not in (real.SHUT_RD, real.SHUT_WR, real.SHUT_RDWR):
            raise os_error(errno.EINVAL)
        if self._family == UNIX:
            self._file.shutdown(how)
        else:
            self._call_simulation("shutdown", how)

    def getsockname(self) -> Any:
        file = self._socket_file_of(self._fd) if self._fd >= 0 else self._call_simulation("local_address")
        if file.family == UNIX:
            return file.local
        if file.local is None or not file.local[1]:
            file.local = self._call_simulation("local_address")
        return file.local

    def getpeername(self) -> Any:
        file = self._file
        if file.remote is None or (
            self._type == STREAM and file.family != UNIX and not file.ready & (WRITABLE | ENDED)
        ):
            raise os_error(errno.ENOTCONN)
        return file.remote

    # -- data -------------------------------------------------------------------------------------

    def recv(self, count: int, flags: int = 0) -> bytes:
        count = arguments.buffer_size(count, "recv")
        # ssl reads from a listening socket before it wraps it, and expects this error (recv(2)).
        if self._type == STREAM and self._family != UNIX and self._fd >= 0 and self._file.remote is None:
            raise os_error(errno.ENOTCONN)
        data: bytes = self._wait_until_ready(READABLE, flags).read(count, flags)
        if flags & real.MSG_WAITALL and self._type == STREAM:
            while len(data) < count and (more := self._wait_until_ready(READABLE).read(count - len(data))):
                data += more
        return data

    def recvfrom(self, count: int, flags: int = 0) -> tuple[bytes, Any]:
        count = arguments.buffer_size(count, "recvfrom")
        if self._type == STREAM:
            return self.recv(count, flags), None
        data, sender = self._wait_until_ready(READABLE, flags).receive_datagram(count, flags)
        return data, sender

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        return self.recvfrom_into(buffer, nbytes, flags)[0]

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        view = arguments.writable_view(buffer)
        if nbytes < 0:
            raise ValueError("negative buffersize in recv_into")
        if nbytes > len(view):
            raise ValueError("buffer too small for requested bytes")
        data, sender = self.recvfrom(nbytes or len(view), flags)
        view[: len(data)] = data
        return len(data), sender

    def recvmsg(self, bufsize: int, ancbufsize: int = 0, flags: int = 0) -> tuple[bytes, list[Any], int, Any]:
        """Receive as socket.recvmsg does. The ancillary data is always empty."""
        count = arguments.buffer_size(bufsize, "recvmsg")
        arguments.buffer_size(ancbufsize, "recvmsg")
        if self._type == STREAM:
            return self.recv(count, arguments.c_int(flags)), [], 0, None
        data, sender = self.recvfrom(DATAGRAM_BYTES_MAX, arguments.c_int(flags))
        return data[:count], [], int(real.MSG_TRUNC) if len(data) > count else 0, sender

    def recvmsg_into(
        self, buffers: Any, ancbufsize: int = 0, flags: int = 0
    ) -> tuple[int, list[Any], int, Any]:
        """Receive as socket.recvmsg_into does. The ancillary data is always empty."""
        views = [arguments.writable_view(buffer) for buffer in buffers]
        data, ancillary, msg_flags, sender = self.recvmsg(sum(map(len, views)), ancbufsize, flags)
        rest = data
        for view in views:
            piece, rest = rest[: len(view)], rest[len(view) :]
            view[: len(piece)] = piece
        return len(data), ancillary, msg_flags, sender

    def send(self, data: Any, flags: int = 0) -> int:
        piece = bytes(arguments.byte_view(data))
        sent: int = self._wait_until_ready(WRITABLE | ENDED, flags).write(piece)
        return sent

    def sendall(self, data: Any, flags: int = 0) -> None:
        rest = arguments.byte_view(data)
        while rest:
            # Avoid self.send, which SSLSocket overrides.
            rest = rest[self._wait_until_ready(WRITABLE | ENDED, flags).write(bytes(rest[:DATA_BYTES_MAX])) :]

    def sendto(self, data: Any, *rest: Any) -> int:
        """Send to an address: sendto(data, address) or sendto(data, flags, address)."""
        if not 1 <= len(rest) <= 2:
            raise TypeError(f"sendto() takes 2 or 3 arguments ({len(rest) + 1} given)")
        data = arguments.byte_view(data)
        flags = arguments.c_int(rest[0]) if len(rest) == 2 else 0
        if self._type == STREAM:
            return self.send(data, flags)
        if self._family == UNIX:
            timeout = 0.0 if flags & real.MSG_DONTWAIT else self._timeout
            return int(self._file.send_datagram(bytes(data), rest[-1], timeout))
        to = resolve_socket_address(rest[-1], "sendto")
        return int(self._wait_until_ready(WRITABLE, flags).send_datagram(bytes(data), to))

    def sendmsg(self, buffers: Any, ancdata: Any = (), flags: int = 0, address: Any = None) -> int:
        """Send the joined buffers. Raises UnsupportedCall for ancillary data."""
        data = b"".join(bytes(arguments.byte_view(buffer)) for buffer in buffers)
        flags = arguments.c_int(flags)
        if ancdata:
            arguments.validate_ancillary_data(ancdata)
            raise_unsupported("ancillary data is not supported")
        if address is not None:
            return self.sendto(data, flags, address)
        return self.send(data, flags)


def socketpair(family: int = 1, type: int = 1, proto: int = 0) -> tuple[Socket, Socket]:
    """Replace socket.socketpair. Both ends are in this process, so the simulation is not involved."""
    first, second = (Socket(fileno=allocate_fd(end)) for end in create_socket_pair(type & 15))
    return first, second
