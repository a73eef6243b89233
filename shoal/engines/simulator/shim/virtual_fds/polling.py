"""Replaces select.select and select.poll, for the virtual file descriptors of descriptors.py."""

from __future__ import annotations

import errno
import math
import os
import posix
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from ..clocks.clock import sleep
from ..link.simulation import ENDED, READABLE, WRITABLE, Clock
from ..support.arguments import c_int
from ..threads.scheduler import BUSY_POLLS_MAX, Threads, count_busy_poll, wait_for
from .descriptors import CLOSED, fd_of, fd_table, os_error

Found = TypeVar("Found")
POLLIN, POLLPRI, POLLOUT, POLLERR, POLLHUP, POLLNVAL = 1, 2, 4, 8, 16, 32


def wait_for_ready_fds(wanted: Iterable[tuple[int, int]], timeout: float | None) -> list[tuple[int, int]]:
    """Wait up to ``timeout`` virtual seconds until one of the ``wanted`` descriptors is ready.

    Both ``wanted`` and the result are pairs of a descriptor and a mask of READABLE and WRITABLE.
    """
    files = [(fd, bits, fd_table.get(fd)) for fd, bits in wanted]

    def find_ready_fds() -> list[tuple[int, int]]:
        found = []
        for fd, bits, file in files:
            state = CLOSED if file is None else file.ready  # a real file is always ready
            if state & ENDED:
                state |= WRITABLE
            if state & bits:
                found.append((fd, state & bits))
        return found

    return wait_for_nonempty_result(find_ready_fds, timeout)


def wait_for_nonempty_result(find: Callable[[], list[Found]], timeout: float | None) -> list[Found]:
    """Wait until the callback ``find`` returns a non-empty list, and return that list.

    Return an empty list if ``timeout`` virtual seconds pass first.
    """
    if timeout is not None and timeout <= 0:
        count_busy_poll()
        if not Threads.waiting:
            return find()
        timeout = 0.0  # a non-blocking poll still yields to other threads
    return wait_for(None if timeout is None else Clock.now + timeout, find) or []


def is_open(fd: int) -> bool:
    """Return whether a descriptor, virtual or real, is open."""
    try:
        return fd in fd_table or posix.fstat(fd) is not None
    except OSError:
        return False


def select(
    rlist: Any, wlist: Any, xlist: Any, timeout: float | None = None
) -> tuple[list[Any], list[Any], list[Any]]:
    """Replace select.select, waiting on virtual time. Raises ValueError, TypeError, OSError EBADF."""
    if timeout is not None and not isinstance(timeout, (int, float)):
        raise TypeError("timeout must be a number or None")
    if timeout is not None and timeout < 0:
        raise ValueError("timeout must be non-negative")
    reading, writing, _ = ([(fd_of(file), file) for file in files] for files in (rlist, wlist, xlist))
    wanted = [(fd, READABLE) for fd, _ in reading] + [(fd, WRITABLE) for fd, _ in writing]
    if not all(is_open(fd) for fd, _ in wanted):
        raise os_error(errno.EBADF)
    if not wanted and timeout is not None:
        sleep(timeout)
        return [], [], []
    found = set(wait_for_ready_fds(wanted, timeout))
    if not found and timeout == 0:
        count_busy_poll(BUSY_POLLS_MAX)  # some programs spin on this, so each call costs a tick
    return (
        [file for fd, file in reading if (fd, READABLE) in found],
        [file for fd, file in writing if (fd, WRITABLE) in found],
        [],
    )


def poll_once(masks: Mapping[int, int], timeout: float | None) -> list[tuple[int, int]]:
    """Implement poll(2): wait up to ``timeout`` virtual seconds, and return (descriptor, events) pairs."""
    closed = [(fd, POLLNVAL) for fd in masks if not is_open(fd)]
    if closed:
        return closed
    wanted = [
        (fd, (READABLE if mask & (POLLIN | POLLPRI) else 0) | (WRITABLE if mask & POLLOUT else 0))
        for fd, mask in masks.items()
    ]
    return [
        (fd, (POLLIN if bits & READABLE else 0) | (POLLOUT if bits & WRITABLE else 0))
        for fd, bits in wait_for_ready_fds(wanted, timeout)
    ]


class Poll:
    """Replaces the object that select.poll returns."""

    def __init__(self) -> None:
        self._wanted: dict[int, int] = {}
        self._is_polling = False

    def register(self, fd: Any, eventmask: int = POLLIN | POLLPRI | POLLOUT) -> None:
        self._wanted[fd_of(fd)] = _validate_event_mask(eventmask)

    def modify(self, fd: Any, eventmask: int) -> None:
        fileno = fd_of(fd)
        if fileno not in self._wanted:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
        self._wanted[fileno] = _validate_event_mask(eventmask)

    def unregister(self, fd: Any) -> None:
        del self._wanted[fd_of(fd)]

    def poll(self, timeout: float | None = None) -> list[tuple[int, int]]:
        """Wait up to ``timeout`` virtual milliseconds, and return the ready (descriptor, events) pairs."""
        if self._is_polling:
            raise RuntimeError("concurrent poll() invocation")
        if timeout is not None:
            c_int(math.ceil(timeout))
        self._is_polling = True
        try:
            return poll_once(self._wanted, None if timeout is None or timeout < 0 else timeout / 1000)
        finally:
            self._is_polling = False


def _validate_event_mask(events: Any) -> int:
    """Validate an event mask as a C unsigned short, and return it. Raises ValueError, OverflowError."""
    mask = c_int(events)
    if mask < 0:
        raise ValueError("value must be positive")
    if mask > 0xFFFF:
        raise OverflowError("Python int too large for C unsigned short")
    return mask
