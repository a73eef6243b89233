"""Emulates Unix sockets (unix(7)) whose two ends are in the same program, without involving the simulator.

bind creates a socket file in the container, and registers the socket in a table inside this process. connect
looks the file up in that table. So other programs in the container see the file, even after this program has
exited, but get ECONNREFUSED.
"""

from __future__ import annotations

import _socket as real
import errno
import os
import stat
from collections import deque
from collections.abc import Callable
from typing import Any

from ..link.simulation import READABLE, WRITABLE, Clock
from ..threads.scheduler import wait_for
from ..virtual_fds.descriptors import CLOSED, FileDescription, PipeEnd, os_error

UNIX = int(real.AF_UNIX)
PATH_BYTES_MAX = 107
DATAGRAMS_MAX = 512
"""The maximum number of unread datagrams in a socket's queue."""
Address = Any
"""A path (str), an abstract name (bytes), "" for a socket without a name, or None for no socket."""

_bound: dict[Any, Any] = {}
"""The bound sockets, by the (device, inode) of their file, or by their abstract name."""


def _parse_address(given: Any) -> Address:
    """Validate and normalize a Unix socket address. Raises TypeError, OSError."""
    try:
        name = os.fsencode(given) if isinstance(given, str) else bytes(memoryview(given))
    except TypeError:
        raise TypeError(f"a bytes-like object is required, not '{type(given).__name__}'") from None
    if len(name) > PATH_BYTES_MAX:
        raise OSError("AF_UNIX path too long")
    return name if name.startswith(b"\0") else os.fsdecode(name)


def _bind(socket: Any, given: Any) -> None:
    """Bind a socket to a path or an abstract name. Raises OSError EINVAL, EADDRINUSE, ENOENT."""
    address = _parse_address(given)
    if socket.local or not address:
        raise os_error(errno.EINVAL)
    key: Any = address
    if isinstance(address, str):
        try:
            os.mknod(address, 0o777 | stat.S_IFSOCK)
        except FileExistsError:
            raise os_error(errno.EADDRINUSE) from None
        key = _socket_file_identity(address)
    elif address in _bound:
        raise os_error(errno.EADDRINUSE)
    _bound[key] = socket
    socket.local = address


def _socket_file_identity(path: str) -> tuple[int, int]:
    """Return a socket file's (device, inode), which survives a rename. Raises ENOENT, ECONNREFUSED."""
    status = os.stat(path)
    if not stat.S_ISSOCK(status.st_mode):
        raise os_error(errno.ECONNREFUSED)
    return status.st_dev, status.st_ino


def _find_bound_socket(given: Any, kind: type) -> Any:
    """Return the socket bound to an address. Raises OSError ENOENT, ECONNREFUSED, EPROTOTYPE."""
    address = _parse_address(given)
    socket = _bound.get(_socket_file_identity(address) if isinstance(address, str) else address)
    if socket is None:
        raise os_error(errno.ECONNREFUSED)
    if not isinstance(socket, kind):
        raise os_error(errno.EPROTOTYPE)
    return socket


def _unbind(socket: Any) -> None:
    """Unregister the address of a closed Unix socket. As on Linux, the socket file is not deleted."""
    for key in [key for key, other in _bound.items() if other is socket]:
        del _bound[key]


def _wait_for_queue_space(has_room: Callable[[], bool], timeout: float | None) -> None:
    """Wait until the peer's queue has room. Raises TimeoutError, or BlockingIOError if timeout is 0."""
    if has_room():
        return
    if timeout == 0.0:
        raise os_error(errno.EAGAIN)
    if not wait_for(None if timeout is None else Clock.now + timeout, has_room):
        raise TimeoutError("timed out")


class UnixStreamSocket(PipeEnd):
    """A Unix stream socket: new, listening, or connected."""

    family, kind = UNIX, int(real.SOCK_STREAM)
    is_socket = True

    def __init__(self) -> None:
        super().__init__()
        self.local: Address = ""
        self.remote: Address = None
        """The peer's address; None if not connected."""
        self._arrived: deque[UnixStreamSocket] | None = None
        """The accept queue; None if not listening."""
        self._backlog = 0

    @property
    def ready(self) -> int:
        if self._arrived is not None:
            return READABLE if self._arrived else 0
        return CLOSED if self.remote is None else super().ready

    def bind(self, address: Any) -> None:
        """Bind to a path or an abstract name (bind(2))."""
        _bind(self, address)

    def listen(self, backlog: int) -> None:
        """Start listening (listen(2)). Raises OSError EINVAL."""
        if not self.local or self.remote is not None:
            raise os_error(errno.EINVAL)
        self._backlog = backlog
        if self._arrived is None:
            self._arrived = deque()

    def accept(self) -> UnixStreamSocket:
        """Return the next queued connection (accept(2)). Raises OSError EINVAL, EAGAIN."""
        if self._arrived is None:
            raise os_error(errno.EINVAL)
        if not self._arrived:
            raise os_error(errno.EAGAIN)
        return self._arrived.popleft()

    def connect(self, address: Any, timeout: float | None) -> None:
        """Connect to a listener. Raises OSError ENOENT, ECONNREFUSED, EISCONN, EAGAIN, TimeoutError."""
        listener = _find_bound_socket(address, UnixStreamSocket)
        if self.remote is not None:
            raise os_error(errno.EISCONN)
        if self._arrived is not None:
            raise os_error(errno.EINVAL)
        _wait_for_queue_space(
            lambda: not listener._arrived or len(listener._arrived) <= listener._backlog, timeout
        )
        if listener._arrived is None:
            raise os_error(errno.ECONNREFUSED)
        other = UnixStreamSocket()
        other.local = listener.local
        self._pair_with(other)
        listener._arrived.append(other)

    def _pair_with(self, other: UnixStreamSocket) -> None:
        self.peer, other.peer = other, self
        self.remote, other.remote = other.local, self.local

    def read(self, count: int, flags: int = 0) -> bytes:
        """Return up to ``count`` bytes that the peer has sent. Raises OSError EINVAL if not connected."""
        if self.remote is None:
            raise os_error(errno.EINVAL)
        return super().read(count, flags)

    def write(self, data: bytes) -> int:
        """Send bytes to the peer, and return how many fit. Raises OSError ENOTCONN if not connected."""
        if self.remote is None:
            raise os_error(errno.ENOTCONN)
        return super().write(data)

    def shutdown(self, how: int) -> None:
        """Shut down reading, writing or both (shutdown(2)). Raises OSError ENOTCONN."""
        if self.remote is None:
            raise os_error(errno.ENOTCONN)
        if how != real.SHUT_RD:
            self.finish()
        if how != real.SHUT_WR:
            self.has_ended = True

    def end(self) -> None:
        _unbind(self)
        arrived, self._arrived = self._arrived, None
        for connection in arrived or ():
            connection.end()
        super().end()


class UnixDatagramSocket(FileDescription):
    """A Unix datagram socket."""

    family, kind = UNIX, int(real.SOCK_DGRAM)
    is_socket = True

    def __init__(self) -> None:
        super().__init__()
        self.local: Address = ""
        self.remote: Address = None
        self.is_closed = False
        self._peer: UnixDatagramSocket | None = None
        self._received: deque[tuple[bytes, Address]] = deque()

    @property
    def ready(self) -> int:
        if self.is_closed:
            return CLOSED
        has_room = self._peer is None or self._peer._has_room()
        return (READABLE if self._received else 0) | (WRITABLE if has_room else 0)

    def _has_room(self) -> bool:
        return self.is_closed or len(self._received) < DATAGRAMS_MAX

    def bind(self, address: Any) -> None:
        """Bind to a path or an abstract name (bind(2))."""
        _bind(self, address)

    def connect(self, address: Any, timeout: float | None) -> None:
        """Set the default destination (connect(2)). Raises OSError ENOENT, ECONNREFUSED."""
        self._peer = _find_bound_socket(address, UnixDatagramSocket)
        self.remote = self._peer.local

    def read(self, count: int, flags: int = 0) -> bytes:
        return self.receive_datagram(count, flags)[0]

    def receive_datagram(self, count: int, flags: int) -> tuple[bytes, Address]:
        """Return the oldest datagram, truncated to ``count`` bytes, and its sender (None if unbound)."""
        if not self._received:
            raise os_error(errno.EAGAIN)
        data, sender = self._received[0] if flags & real.MSG_PEEK else self._received.popleft()
        return data[:count], sender

    def write(self, data: bytes) -> int:
        """Send a datagram to the connected peer. Raises OSError ENOTCONN, ECONNREFUSED."""
        if self._peer is None:
            raise os_error(errno.ENOTCONN)
        return self._send(data, self._peer, 0.0)

    def send_datagram(self, data: bytes, address: Any, timeout: float | None) -> int:
        """Send a datagram to the Unix socket that is bound to ``address``.

        Raises TimeoutError, or OSError ENOENT, ECONNREFUSED or EAGAIN.
        """
        return self._send(data, _find_bound_socket(address, UnixDatagramSocket), timeout)

    def _send(self, data: bytes, to: UnixDatagramSocket, timeout: float | None) -> int:
        _wait_for_queue_space(to._has_room, timeout)
        if to.is_closed:
            raise os_error(errno.ECONNREFUSED)
        to._received.append((data, self.local or None))
        return len(data)

    def shutdown(self, how: int) -> None:
        """Raise OSError ENOTCONN if the socket is not connected; otherwise do nothing."""
        if self._peer is None:
            raise os_error(errno.ENOTCONN)

    def end(self) -> None:
        _unbind(self)
        self.is_closed = True


def create_socket_pair(kind: int) -> tuple[FileDescription, FileDescription]:
    """Return two connected Unix sockets of the type ``kind``."""
    if kind == UnixDatagramSocket.kind:
        left, right = UnixDatagramSocket(), UnixDatagramSocket()
        left._peer, right._peer, left.remote, right.remote = right, left, "", ""
        return left, right
    first, second = UnixStreamSocket(), UnixStreamSocket()
    first._pair_with(second)
    return first, second
