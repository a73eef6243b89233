"""Replaces select.epoll, which trio and some servers use."""

from __future__ import annotations

import errno
from typing import Any

from .descriptors import FileDescription, allocate_fd, close, fd_of, fd_table, os_error, raise_unsupported
from .polling import POLLERR, POLLHUP, POLLIN, POLLOUT, POLLPRI, is_open, poll_once

EPOLLET, EPOLLONESHOT = 1 << 31, 1 << 30
CONSTANTS = {
    "EPOLLIN": POLLIN, "EPOLLPRI": POLLPRI, "EPOLLOUT": POLLOUT, "EPOLLERR": POLLERR, "EPOLLHUP": POLLHUP,
    "EPOLLRDHUP": 0x2000, "EPOLLET": EPOLLET, "EPOLLONESHOT": EPOLLONESHOT, "EPOLLEXCLUSIVE": 1 << 28,
    "EPOLLRDNORM": 0x40, "EPOLLRDBAND": 0x80, "EPOLLWRNORM": 0x100, "EPOLLWRBAND": 0x200, "EPOLLMSG": 0x400,
    "EPOLL_CLOEXEC": 0o2000000,
}  # fmt: skip


class Epoll:
    """Replaces select.epoll for virtual descriptors. Only level-triggered mode is supported."""

    def __init__(self, sizehint: int = -1, flags: int = 0) -> None:
        if sizehint != -1 and sizehint <= 0:
            raise ValueError("negative sizehint")
        if flags not in (0, CONSTANTS["EPOLL_CLOEXEC"]):
            raise OSError(22, "Invalid argument")
        self._wanted: dict[int, int] = {}
        self._fd = allocate_fd(FileDescription())

    def fileno(self) -> int:
        self._check_open()
        return self._fd

    @property
    def closed(self) -> bool:
        """Whether this epoll object has been closed."""
        return self._fd < 0

    def close(self) -> None:
        if self._fd >= 0:
            close(self._fd)
            self._fd = -1

    def __enter__(self) -> Epoll:
        self._check_open()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _check_open(self) -> None:
        if self._fd < 0:
            raise ValueError("I/O operation on closed epoll object")

    def register(self, fd: Any, eventmask: int = POLLIN | POLLPRI | POLLOUT) -> None:
        """Start watching a virtual descriptor. Raises FileExistsError, or OSError EPERM for a real one."""
        self._check_open()
        fileno = fd_of(fd)
        if fileno in self._wanted:
            raise FileExistsError(17, "File exists")
        if fileno not in fd_table:
            raise os_error(errno.EPERM if is_open(fileno) else errno.EBADF)
        self._set_event_mask(fileno, eventmask)

    def modify(self, fd: Any, eventmask: int) -> None:
        """Change the event mask of a registered descriptor. Raises FileNotFoundError."""
        self._check_open()
        fileno = fd_of(fd)
        if fileno not in self._wanted:
            raise FileNotFoundError(2, "No such file or directory")
        self._set_event_mask(fileno, eventmask)

    def _set_event_mask(self, fd: int, eventmask: int) -> None:
        if eventmask & EPOLLET:
            raise_unsupported("edge-triggered epoll (EPOLLET) is not supported: use level-triggered mode")
        self._wanted[fd] = eventmask

    def unregister(self, fd: Any) -> None:
        """Stop watching a descriptor. Raises FileNotFoundError."""
        self._check_open()
        if self._wanted.pop(fd_of(fd), None) is None:
            raise FileNotFoundError(2, "No such file or directory")

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        """Wait up to ``timeout`` virtual seconds, and return the ready (descriptor, events) pairs."""
        self._check_open()
        if maxevents != -1 and maxevents <= 0:
            raise ValueError(f"maxevents must be greater than 0, got {maxevents}")
        for fd in [fd for fd in self._wanted if not is_open(fd)]:
            del self._wanted[fd]  # closing a descriptor unregisters it (epoll(7))
        found = poll_once(self._wanted, None if timeout is None or timeout < 0 else timeout)
        if maxevents > 0:
            found = found[:maxevents]
        for fd, _ in found:
            if self._wanted[fd] & EPOLLONESHOT:
                self._wanted[fd] = EPOLLONESHOT
        return found
