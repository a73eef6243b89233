"""Named pipes and eventfd. The kernel keeps them, but never blocks: the thread waits on virtual time."""

from __future__ import annotations

import errno
import os
import posix
import select
import sys
from typing import Any

from .clock import sleep
from .descriptors import CLOSED, OpenFile, add, refuse
from .simulation import READABLE, WRITABLE
from .threads import POLL_S, Threads, look

_real_poll = select.poll


class KernelPipe(OpenFile):
    """A descriptor of the kernel that does not block."""

    def __init__(self, number: int, *, is_blocking: bool) -> None:
        super().__init__()
        self.is_blocking = is_blocking
        self._number = number
        self._poll = _real_poll()
        self._poll.register(number, select.POLLIN | select.POLLOUT)

    @property
    def ready(self) -> int:
        """See OpenFile."""
        if self._number < 0:
            return CLOSED
        events = sum(events for _, events in self._poll.poll(0))
        is_readable = events & (select.POLLIN | select.POLLHUP)
        is_writable = events & (select.POLLOUT | select.POLLERR)
        return (READABLE if is_readable else 0) | (WRITABLE if is_writable else 0)

    def wait(self, bits: int, timeout: float | None) -> None:
        """See OpenFile. Without a timeout, the kernel decides: a pipe without a writer reads as empty."""
        look() if timeout == 0.0 else super().wait(bits, timeout)

    def read(self, count: int, flags: int = 0) -> bytes:
        """See OpenFile."""
        return posix.read(self._number, count)

    def write(self, data: bytes) -> int:
        """See OpenFile."""
        return posix.write(self._number, data)

    def end(self) -> None:
        """See OpenFile."""
        Threads.polled.discard(self)
        posix.close(self._number)
        self._number = -1


def open_named(path: Any, flags: int, dir_fd: int | None) -> int:
    """Open a named pipe (fifo(7)). A writer waits here for a reader; a reader waits when it reads."""
    is_blocking = not flags & os.O_NONBLOCK
    while True:
        try:
            number = posix.open(path, flags | os.O_NONBLOCK, dir_fd=dir_fd)
            break
        except OSError as error:
            if error.errno != errno.ENXIO or not is_blocking:
                raise
        sleep(POLL_S)
    pipe = KernelPipe(number, is_blocking=is_blocking)
    Threads.polled.add(pipe)
    return add(pipe)


def _eventfd(initval: int, flags: int = os.O_CLOEXEC) -> int:
    """See os.eventfd."""
    number = posix.eventfd(initval, flags | os.O_NONBLOCK)
    return add(KernelPipe(number, is_blocking=not flags & os.O_NONBLOCK))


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
