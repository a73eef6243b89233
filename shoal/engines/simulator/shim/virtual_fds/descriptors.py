"""Provides virtual file descriptors, which exist only in the shim: for sockets, pipes and standard streams.

New virtual descriptors are numbered from 1024, and each refers to a FileDescription object. Pipes and Unix
sockets live in this process, while network sockets and standard streams talk to the simulator.

os.read, os.write, os.close and related functions are patched to accept both virtual and real descriptors.
"""

from __future__ import annotations

import builtins
import errno
import fcntl
import io
import os
import stat
from collections.abc import Callable
from typing import Any

from ..link import simulation
from ..link.simulation import ENDED, READABLE, WRITABLE, Clock
from ..threads.scheduler import count_busy_poll, wait_for

FIRST_FD = 1024
"""The first virtual descriptor. RLIMIT_NOFILE keeps real descriptors below it."""
PIPE_BYTES_MAX = 65_536
"""The capacity of a pipe, as on Linux (pipe(7))."""
CLOSED = READABLE | WRITABLE | ENDED
"""The readiness of a closed file: a thread that waits on it wakes up and gets EBADF."""


class UnsupportedCall(OSError):
    """The program has used a feature that the simulation does not support. The message names it."""


def raise_unsupported(what: str) -> None:
    """Raise UnsupportedCall with the message ``what``."""
    raise UnsupportedCall(errno.EOPNOTSUPP, f"shoal: {what}")


def os_error(code: int) -> OSError:
    """Make the exception that Python raises for an errno."""
    return OSError(code, os.strerror(code))


class FileDescription:
    """The base class of the open files that the shim emulates: sockets, pipes and standard streams."""

    is_socket = False
    is_terminal = False
    file_type = stat.S_IFIFO

    def __init__(self) -> None:
        self.fds: set[int] = set()
        """Its descriptors: more than one after dup()."""
        self.is_blocking = True

    @property
    def ready(self) -> int:
        """The poll state, as bits: READABLE, WRITABLE, FINISHED (got EOF) and ENDED (cannot write)."""
        raise NotImplementedError

    def read(self, count: int, flags: int = 0) -> bytes:
        """Return up to ``count`` bytes, or b"" at EOF. Raises OSError EAGAIN if there is no data yet."""
        raise os_error(errno.EBADF)

    def read_at(self, count: int) -> bytes:
        """Read for pread(2). Raises OSError ESPIPE unless a subclass supports it."""
        raise os_error(errno.ESPIPE)

    def write(self, data: bytes) -> int:
        """Write as many bytes as fit without blocking, and return their number. Raises EAGAIN, EPIPE."""
        raise os_error(errno.EBADF)

    def end(self) -> None:
        """Release the file, after its last descriptor has been closed."""

    def status(self) -> os.stat_result:
        """Return an fstat(2) result for this emulated file.

        asyncio reads the file type in the result to distinguish pipes from sockets.
        """
        if self.is_socket:
            kind = stat.S_IFSOCK
        elif self.is_terminal:
            kind = stat.S_IFCHR
        else:
            kind = self.file_type
        return os.stat_result((kind | 0o600, min(self.fds, default=0), 0, 1, 0, 0, 0, 0, 0, 0))

    def wait(self, bits: int, timeout: float | None) -> None:
        """Wait until the file has one of the readiness ``bits``, such as READABLE or WRITABLE.

        Raises TimeoutError after ``timeout`` virtual seconds, or BlockingIOError if the timeout is 0.
        """
        if self.ready & bits:
            return
        if timeout == 0.0:
            count_busy_poll()  # the program may try again in a loop
            raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
        until = None if timeout is None else Clock.now + timeout
        if not wait_for(until, lambda: self.ready & bits):
            raise TimeoutError("timed out")


fd_table: dict[int, FileDescription] = {}
_next_fd = FIRST_FD


def allocate_fd(file: FileDescription) -> int:
    """Allocate a new virtual descriptor for a file, and return it."""
    global _next_fd
    fd = _next_fd
    _next_fd += 1
    fd_table[fd] = file
    file.fds.add(fd)
    return fd


def close(fd: int) -> None:
    """Close an emulated descriptor, and its file if no other descriptor refers to it.

    Raises OSError EBADF.
    """
    file = fd_table.pop(fd, None)
    if file is None:
        raise os_error(errno.EBADF)
    file.fds.discard(fd)
    if not file.fds:
        file.end()


def fd_of(fileobj: Any) -> int:
    """Return the descriptor for an int or an object with fileno(). Raises ValueError, TypeError."""
    fd = fileobj if isinstance(fileobj, int) else getattr(fileobj, "fileno", str)()
    if not isinstance(fd, int):
        raise TypeError("argument must be an int, or have a fileno() method.")
    if fd < 0:
        raise ValueError(f"file descriptor cannot be a negative integer ({fd})")
    return fd


class PipeEnd(FileDescription):
    """One end of an in-process pipe or Unix stream socket. Writes go to the buffer of ``peer``."""

    def __init__(self) -> None:
        super().__init__()
        self.peer: PipeEnd = self
        self.received = bytearray()
        self.has_ended = False
        """Whether EOF follows the buffered data."""
        self.is_closed = False

    @property
    def ready(self) -> int:
        if self.is_closed:
            return CLOSED
        room = self.peer.is_closed or len(self.peer.received) < PIPE_BYTES_MAX
        return (READABLE if self.received or self.has_ended else 0) | (WRITABLE if room else 0)

    def read(self, count: int, flags: int = 0) -> bytes:
        if not self.received and not self.has_ended:
            raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
        data = bytes(self.received[:count])
        if not flags & 2:
            del self.received[: len(data)]
        return data

    def write(self, data: bytes) -> int:
        if self.peer.is_closed or self.peer.has_ended:
            raise BrokenPipeError(errno.EPIPE, os.strerror(errno.EPIPE))
        room = PIPE_BYTES_MAX - len(self.peer.received)
        if room <= 0 and data:
            raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
        self.peer.received += data[:room]
        return min(len(data), room)

    def finish(self) -> None:
        """Shut down writing, so that the peer reads EOF."""
        self.peer.has_ended = True

    def end(self) -> None:
        self.finish()
        self.is_closed = True


def create_pipe_ends() -> tuple[PipeEnd, PipeEnd]:
    """Return two connected PipeEnds."""
    first, second = PipeEnd(), PipeEnd()
    first.peer, second.peer = second, first
    return first, second


def _patch_os(name: str, act: Callable[..., Any]) -> None:
    """Patch ``os.<name>`` to call ``act(file, ...)`` for virtual descriptors, and the original for others."""
    real = getattr(os, name)

    def dispatch_by_fd(fd: int, *arguments: Any) -> Any:
        file = fd_table.get(fd)
        return real(fd, *arguments) if file is None else act(file, *arguments)

    dispatch_by_fd.__name__ = dispatch_by_fd.__qualname__ = name
    setattr(os, name, dispatch_by_fd)


def _read(file: FileDescription, count: int) -> bytes:
    file.wait(READABLE, None if file.is_blocking else 0.0)
    return file.read(count)


def _write(file: FileDescription, data: Any) -> int:
    """Implement write(2). A blocking write returns only when all data is written."""
    whole = bytes(data)
    file.wait(WRITABLE, None if file.is_blocking else 0.0)
    count = file.write(whole)
    while file.is_blocking and count < len(whole):
        file.wait(WRITABLE, None)
        count += file.write(whole[count : count + PIPE_BYTES_MAX])
    return count


def _read_into(file: FileDescription, buffers: Any) -> int:
    views = [memoryview(buffer).cast("B") for buffer in buffers]
    rest = data = _read(file, sum(map(len, views)))
    for view in views:
        piece, rest = rest[: len(view)], rest[len(view) :]
        view[: len(piece)] = piece
    return len(data)


def _set_blocking(file: FileDescription, blocking: bool) -> None:
    file.is_blocking = blocking


def _pipe(flags: int = 0) -> tuple[int, int]:
    reading, writing = create_pipe_ends()
    reading.is_blocking = writing.is_blocking = not flags & os.O_NONBLOCK
    return allocate_fd(reading), allocate_fd(writing)


def _virtual_fcntl(file: FileDescription, command: int, argument: int = 0) -> int:
    """Implement fcntl(2) for a virtual descriptor. Only O_NONBLOCK has an effect."""
    if command == fcntl.F_SETFL:
        file.is_blocking = not argument & os.O_NONBLOCK
        return 0
    return 0 if command != fcntl.F_GETFL or file.is_blocking else os.O_NONBLOCK


def _ttyname(file: FileDescription) -> str:
    """Implement ttyname(3). Raises OSError ENOTTY."""
    if not file.is_terminal:
        raise os_error(errno.ENOTTY)
    return "/dev/pts/0"


class VirtualFileIO(io.RawIOBase):
    """The equivalent of io.FileIO for a virtual descriptor."""

    def __init__(self, fd: int, mode: str, *, closes: bool) -> None:
        self._fd = fd
        self._closes = closes
        self.mode = mode
        self.name = fd

    def fileno(self) -> int:
        return self._fd

    def isatty(self) -> bool:
        return os.isatty(self._fd)

    def readable(self) -> bool:
        return "r" in self.mode or "+" in self.mode

    def writable(self) -> bool:
        return "r" not in self.mode or "+" in self.mode

    def readinto(self, buffer: Any) -> int | None:
        view = memoryview(buffer).cast("B")
        try:
            data = os.read(self._fd, len(view))
        except BlockingIOError:
            return None
        view[: len(data)] = data
        return len(data)

    def write(self, data: Any) -> int | None:
        try:
            return os.write(self._fd, data)
        except BlockingIOError:
            return None

    def close(self) -> None:
        if not self.closed:
            super().close()
            if self._closes:
                os.close(self._fd)


def open_stream(  # noqa: PLR0913 - those of io.open
    fd: int,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    closefd: bool = True,
    opener: object = None,
) -> Any:
    """Return a file object for a virtual descriptor, as io.open does."""
    raw = VirtualFileIO(fd, mode, closes=closefd)
    if buffering == 0:
        return raw
    size = buffering if buffering > 1 else io.DEFAULT_BUFFER_SIZE
    buffered: Any
    if raw.readable() and raw.writable():
        buffered = io.BufferedRWPair(raw, raw, size)
    else:
        buffered = io.BufferedReader(raw, size) if raw.readable() else io.BufferedWriter(raw, size)
    if "b" in mode:
        return buffered
    return io.TextIOWrapper(buffered, encoding or "utf-8", errors, newline, line_buffering=buffering == 1)


def install() -> None:
    """Patch os, fcntl and open() to handle virtual descriptors."""
    real_close, real_control = os.close, fcntl.fcntl

    def close_fd(fileno: int) -> None:
        if fileno == simulation.connection:  # the shim's own socket is hidden from the program
            raise os_error(errno.EBADF)
        if fileno in fd_table:
            close(fileno)
        else:
            real_close(fileno)

    def patched_fcntl(fileobj: Any, command: int, argument: Any = 0) -> Any:
        file = fd_table.get(fd_of(fileobj))
        if file is None:
            return real_control(fileobj, command, argument)
        return _virtual_fcntl(file, command, argument)

    _patch_os("read", _read)
    _patch_os("write", _write)
    _patch_os("set_blocking", _set_blocking)
    _patch_os("get_blocking", lambda file: file.is_blocking)
    _patch_os("dup", allocate_fd)
    _patch_os("set_inheritable", lambda file, inheritable: None)
    _patch_os("get_inheritable", lambda file: False)
    _patch_os("pread", lambda file, count, offset: file.read_at(count))
    _patch_os("readv", _read_into)
    _patch_os("writev", lambda file, buffers: _write(file, b"".join(buffers)))
    if hasattr(os, "readinto"):
        _patch_os("readinto", lambda file, buffer: _read_into(file, [buffer]))
    _patch_os("isatty", lambda file: file.is_terminal)
    _patch_os("ttyname", _ttyname)
    real_close_range, real_duplicate = os.closerange, os.dup2

    def close_range(fd_low: int, fd_high: int) -> None:
        """Replace os.closerange. The shim's socket to the simulator is never closed."""
        for fileno in sorted(fd_table):
            if fd_low <= fileno < fd_high:
                close(fileno)
        for low, high in ((fd_low, simulation.connection), (simulation.connection + 1, fd_high)):
            if max(fd_low, low) < min(fd_high, high):
                real_close_range(max(fd_low, low), min(fd_high, high))

    def duplicate(fd: int, fd2: int, inheritable: bool = True) -> int:
        """Replace os.dup2. Either descriptor can be real or virtual."""
        file = fd_table.get(fd)
        if file is None or fd2 != fd:
            if fd2 in fd_table:
                close(fd2)
            if file is None:
                return real_duplicate(fd, fd2, inheritable)
            fd_table[fd2] = file
            file.fds.add(fd2)
        return fd2

    os.dup2, os.closerange = duplicate, close_range
    os.close, os.pipe, fcntl.fcntl = close_fd, _pipe, patched_fcntl  # type: ignore[assignment]
    os.pipe2 = _pipe
    real_open = io.open

    def open_real_or_virtual(
        file: Any, mode: str = "r", buffering: int = -1, *arguments: Any, **named: Any
    ) -> Any:
        """Replace io.open, so that it also accepts a virtual descriptor."""
        if type(file) is not int or file not in fd_table:
            return real_open(file, mode, buffering, *arguments, **named)
        return open_stream(file, mode, buffering, *arguments, **named)

    builtins.open = io.open = open_real_or_virtual
