"""Named pipes and eventfd. The kernel keeps them, but never blocks: the thread waits on virtual time."""

from __future__ import annotations

import errno
import os
import posix
import select
import sys
from typing import Any

from .clock import sleep
from .descriptors import CLOSED, FileDescription, add, refuse
from .simulation import READABLE, WRITABLE
from .threads import POLL_S, Threads, count_poll

_real_poll = select.poll


class KernelPipe(FileDescription):
    """A descriptor of the kernel that does not block."""

    def __init__(self, fd: int, *, is_blocking: bool) -> None:
        super().__init__()
        self.is_blocking = is_blocking
        self._fd = fd
        self._poll = _real_poll()
        self._poll.register(fd, select.POLLIN | select.POLLOUT)

    @property
    def ready(self) -> int:
        """See FileDescription."""
        if self._fd < 0:
            return CLOSED
        events = sum(events for _, events in self._poll.poll(0))
        is_readable = events & (select.POLLIN | select.POLLHUP)
        is_writable = events & (select.POLLOUT | select.POLLERR)
        return (READABLE if is_readable else 0) | (WRITABLE if is_writable else 0)

    def wait(self, bits: int, timeout: float | None) -> None:
        """See FileDescription. With timeout 0, the kernel decides: a pipe without a writer is at EOF."""
        count_poll() if timeout == 0.0 else super().wait(bits, timeout)

    def read(self, count: int, flags: int = 0) -> bytes:
        """See FileDescription."""
        return posix.read(self._fd, count)

    def write(self, data: bytes) -> int:
        """See FileDescription."""
        return posix.write(self._fd, data)

    def end(self) -> None:
        """See FileDescription."""
        Threads.polled.discard(self)
        posix.close(self._fd)
        self._fd = -1


def open_named(path: Any, flags: int, dir_fd: int | None) -> int:
    """Open a named pipe (fifo(7)). A writer waits here for a reader; a reader waits when it reads."""
    is_blocking = not flags & os.O_NONBLOCK
    while True:
        try:
            fd = posix.open(path, flags | os.O_NONBLOCK, dir_fd=dir_fd)
            break
        except OSError as error:
            if error.errno != errno.ENXIO or not is_blocking:
                raise
        sleep(POLL_S)
    pipe = KernelPipe(fd, is_blocking=is_blocking)
    Threads.polled.add(pipe)
    return add(pipe)


def _eventfd(initval: int, flags: int = os.O_CLOEXEC) -> int:
    """See os.eventfd."""
    fd = posix.eventfd(initval, flags | os.O_NONBLOCK)
    return add(KernelPipe(fd, is_blocking=not flags & os.O_NONBLOCK))


def _eventfd_write(fd: int, value: int) -> None:
    """See os.eventfd_write."""
    os.write(fd, value.to_bytes(8, sys.byteorder))


def _refuse_timer(*_: Any, **__: Any) -> None:
    refuse("a timerfd would run on real time: use the timeout of select, or signal.setitimer")


def install() -> None:
    """Replace the functions of os that this Python has."""
    replaced = {
        "eventfd": _eventfd,
        "eventfd_read": lambda fd: int.from_bytes(os.read(fd, 8), sys.byteorder),
        "eventfd_write": _eventfd_write,
        "timerfd_create": _refuse_timer,
    }
    vars(os).update({name: function for name, function in replaced.items() if hasattr(os, name)})
