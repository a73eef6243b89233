"""Supports named pipes and eventfd, through real kernel objects that are opened in non-blocking mode.

A thread that would block on them waits on virtual time instead.
"""

from __future__ import annotations

import errno
import os
import posix
import select
import sys
from typing import Any

from ..clocks.clock import sleep
from ..link.simulation import READABLE, WRITABLE
from ..threads.scheduler import POLL_S, Threads, count_busy_poll
from .descriptors import CLOSED, FileDescription, allocate_fd, raise_unsupported

_real_poll = select.poll


class RealPipeWrapper(FileDescription):
    """Wraps a real, non-blocking named pipe or eventfd, so that threads wait for it on virtual time."""

    def __init__(self, fd: int, *, is_blocking: bool) -> None:
        super().__init__()
        self.is_blocking = is_blocking
        self._fd = fd
        self._poll = _real_poll()
        self._poll.register(fd, select.POLLIN | select.POLLOUT)

    @property
    def ready(self) -> int:
        if self._fd < 0:
            return CLOSED
        events = sum(events for _, events in self._poll.poll(0))
        is_readable = events & (select.POLLIN | select.POLLHUP)
        is_writable = events & (select.POLLOUT | select.POLLERR)
        return (READABLE if is_readable else 0) | (WRITABLE if is_writable else 0)

    def wait(self, bits: int, timeout: float | None) -> None:
        """Wait until the pipe is readable or writable, as ``bits`` asks.

        With a timeout of 0, return at once. The real read or write that follows then gives EAGAIN or EOF.
        """
        if timeout == 0.0:
            count_busy_poll()
        else:
            super().wait(bits, timeout)

    def read(self, count: int, flags: int = 0) -> bytes:
        return posix.read(self._fd, count)

    def write(self, data: bytes) -> int:
        return posix.write(self._fd, data)

    def end(self) -> None:
        Threads.polled.discard(self)
        posix.close(self._fd)
        self._fd = -1


def open_named_pipe(path: Any, flags: int, dir_fd: int | None) -> int:
    """Open a named pipe (fifo(7)), and return a descriptor on which threads wait in virtual time.

    A blocking open for writing waits until the pipe has a reader. An open for reading returns at once, and
    the reader waits in read() instead.
    """
    is_blocking = not flags & os.O_NONBLOCK
    while True:
        try:
            fd = posix.open(path, flags | os.O_NONBLOCK, dir_fd=dir_fd)
            break
        except OSError as error:
            if error.errno != errno.ENXIO or not is_blocking:
                raise
        sleep(POLL_S)
    pipe = RealPipeWrapper(fd, is_blocking=is_blocking)
    Threads.polled.add(pipe)
    return allocate_fd(pipe)


def _eventfd(initval: int, flags: int = os.O_CLOEXEC) -> int:
    """Replace os.eventfd: return a virtual descriptor."""
    fd = posix.eventfd(initval, flags | os.O_NONBLOCK)
    return allocate_fd(RealPipeWrapper(fd, is_blocking=not flags & os.O_NONBLOCK))


def _eventfd_write(fd: int, value: int) -> None:
    """Replace os.eventfd_write, for a virtual descriptor."""
    os.write(fd, value.to_bytes(8, sys.byteorder))


def _refuse_timerfd(*_: Any, **__: Any) -> None:
    raise_unsupported("a timerfd would run on real time: use the timeout of select, or signal.setitimer")


def install() -> None:
    """Patch the eventfd and timerfd functions of os, where this Python has them."""
    replaced = {
        "eventfd": _eventfd,
        "eventfd_read": lambda fd: int.from_bytes(os.read(fd, 8), sys.byteorder),
        "eventfd_write": _eventfd_write,
        "timerfd_create": _refuse_timerfd,
    }
    vars(os).update({name: function for name, function in replaced.items() if hasattr(os, name)})
