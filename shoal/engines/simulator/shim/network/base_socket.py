"""Implements the part of a socket that needs no connection: its descriptor, timeout and options."""

from __future__ import annotations

import _socket as real
import errno
import os
import warnings
from typing import Any, ClassVar

from ..link import simulation
from ..link.simulation import ENDED, WRITABLE
from ..support.arguments import c_int
from ..virtual_fds.descriptors import allocate_fd, close, fd_table, os_error, raise_unsupported
from .network_sockets import DATAGRAM, STREAM, NetworkSocket
from .unix_sockets import UNIX, UnixDatagramSocket, UnixStreamSocket

INET = int(real.AF_INET)
_ABORTS = b"\x01\x00\x00\x00\x00\x00\x00\x00"
"""SO_LINGER with a time of 0: close() resets the connection (socket(7))."""


class BaseSocket:
    """The part of _socket.socket that needs no connection: descriptor, timeout and options."""

    __slots__ = ("_family", "_fd", "_file", "_options", "_proto", "_timeout", "_type")
    default_timeout: ClassVar[float | None] = None

    def __init__(self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None) -> None:
        self._fd = -1
        self._options: dict[tuple[int, int], Any] = {}
        self._timeout = 0.0 if type > 0 and type & real.SOCK_NONBLOCK else BaseSocket.default_timeout
        if fileno is not None:
            self._file = self._socket_file_of(fileno)
            self._fd = fileno
        else:
            kind = STREAM if type == -1 else int(type)
            self._file = self._open(INET if family == -1 else int(family), kind, max(int(proto), 0))
            self._fd = min(self._file.fds)
        self._file.is_blocking = self._timeout is None
        self._family: int = self._file.family
        self._type: int = self._file.kind
        self._proto = max(int(proto), 0)

    @staticmethod
    def _socket_file_of(fd: Any) -> Any:
        if c_int(fd) < 0:
            raise ValueError("negative file descriptor")
        file = fd_table.get(fd)
        if file is None:
            os.fstat(fd)  # raises EBADF if it is not a real descriptor either
        if file is None or not file.is_socket:
            raise os_error(errno.ENOTSOCK)
        return file

    @staticmethod
    def _open(family: int, kind: int, protocol: int) -> Any:
        kind &= 15  # without SOCK_NONBLOCK and SOCK_CLOEXEC
        if family == real.AF_INET6:
            raise os_error(errno.EAFNOSUPPORT)
        if family not in (INET, UNIX):
            raise_unsupported("only IPv4 sockets reach other containers")
        if kind not in (STREAM, DATAGRAM):
            raise_unsupported("raw sockets are not supported")
        if family == UNIX:
            local = UnixStreamSocket() if kind == STREAM else UnixDatagramSocket()
            allocate_fd(local)
            return local
        if protocol not in (0, real.IPPROTO_TCP if kind == STREAM else real.IPPROTO_UDP):
            raise os_error(errno.EPROTONOSUPPORT)
        file = NetworkSocket(kind)
        file.open()
        return file

    # -- the descriptor ---------------------------------------------------------------------------

    def fileno(self) -> int:
        return self._fd

    def detach(self) -> int:
        fd, self._fd = self._fd, -1
        return fd

    def close(self) -> None:
        fd = self.detach()
        if fd >= 0:
            close(fd)

    def __del__(self) -> None:
        if getattr(self, "_fd", -1) in fd_table:
            warnings.warn(f"unclosed {self!r}", ResourceWarning, stacklevel=1, source=self)
            self.close()

    def __repr__(self) -> str:
        kind = f"family={self._family}, type={self._type}, proto={self._proto}"
        return f"<socket object, fd={self._fd}, {kind}>"

    @property
    def family(self) -> int:
        return self._family

    @property
    def type(self) -> int:
        return self._type

    @property
    def proto(self) -> int:
        return self._proto

    @property
    def timeout(self) -> float | None:
        """The timeout in seconds; None blocks forever."""
        return self._timeout

    def gettimeout(self) -> float | None:
        return self._timeout

    def settimeout(self, timeout: float | None) -> None:
        if timeout is not None and timeout < 0:
            raise ValueError("Timeout value out of range")
        if self._fd < 0:
            raise os_error(errno.EBADF)
        self._timeout = None if timeout is None else float(timeout)
        self._file.is_blocking = timeout is None

    def setblocking(self, flag: bool) -> None:
        self.settimeout(None if flag else 0.0)

    def getblocking(self) -> bool:
        return self._timeout != 0.0

    def _wait_until_ready(self, bits: int, flags: int = 0) -> Any:
        """Wait until the socket is readable or writable, as ``bits`` asks, and return its open file.

        Raises OSError EBADF or EAGAIN, or TimeoutError.
        """
        if self._fd < 0:
            raise os_error(errno.EBADF)
        file = self._file
        if not file.ready & bits:
            file.wait(bits, 0.0 if flags & real.MSG_DONTWAIT else self._timeout)
        if file.is_closed:
            raise os_error(errno.EBADF)
        return file

    def _call_simulation(self, call: str, *arguments: object) -> Any:
        """Have the simulator execute the system call named ``call`` on this socket, and return the result."""
        if self._fd < 0:
            raise os_error(errno.EBADF)
        if self._family == UNIX:
            raise os_error(errno.EOPNOTSUPP)
        return simulation.send_syscall_and_wait(call, self._file.channel.number, *arguments)

    def _pending_errno(self) -> int:
        """Return the socket's pending errno (SO_ERROR), or 0."""
        if self._family == UNIX or self._file.ready & (WRITABLE | ENDED) == WRITABLE:
            return 0
        return int(self._call_simulation("error"))

    # -- options ----------------------------------------------------------------------------------

    def getsockopt(self, level: int, option: int, buflen: int = 0) -> Any:
        """Return SO_ERROR, SO_TYPE, or the value stored by setsockopt, with a default if there is none."""
        if level == real.SOL_SOCKET:
            if option == real.SO_ERROR:
                return self._pending_errno()
            if option == real.SO_TYPE:
                return self._type
            if option in (real.SO_SNDBUF, real.SO_RCVBUF):
                return self._options.get((level, option), 212_992)
        value = self._options.get((level, option), 0)
        return value if not buflen or isinstance(value, bytes) else int(value).to_bytes(buflen, "little")

    def setsockopt(self, level: int, option: int, value: Any, optlen: int | None = None) -> None:
        if self._fd < 0:
            raise os_error(errno.EBADF)
        if level == real.IPPROTO_IP and option in (
            real.IP_ADD_MEMBERSHIP,
            getattr(real, "IP_ADD_SOURCE_MEMBERSHIP", -1),
        ):
            raise_unsupported("multicast is not supported")
        if level == real.SOL_SOCKET and option == real.SO_LINGER and isinstance(self._file, NetworkSocket):
            self._file.aborts = bytes(value) == _ABORTS
        self._options[level, option] = value
