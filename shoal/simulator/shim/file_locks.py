"""Replaces flock, lockf and the locks of fcntl. The kernel keeps them, but a thread waits on virtual time.

In the jail of a program that nobody trusts, each lock of the kernel succeeds without effect (seccomp.py).
There the shim keeps the locks of flock, so that they still hold between threads.
"""

from __future__ import annotations

import errno
import fcntl
import os
import posix
from collections.abc import Callable
from typing import Any

from .descriptors import error, fd_of
from .simulation import Clock
from .threads import POLL_S, count_poll, wait_for

WITHOUT_WAITING = {fcntl.F_SETLKW: fcntl.F_SETLK, 38: 37}
"""Commands of fcntl; the numbers are F_OFD_SETLKW and F_OFD_SETLK."""

_flock, _lockf = fcntl.flock, fcntl.lockf
_held: dict[int, tuple[tuple[int, int], int]] | None = None
"""(file, LOCK_SH or LOCK_EX) by descriptor; None if the kernel keeps the locks."""


def _take(attempt: Callable[[], Any], *, waits: bool) -> Any:
    """Take a lock, and return the result of the attempt that succeeds. Raises OSError."""
    if not waits:
        count_poll()
        return attempt()

    def outcome() -> tuple[Any] | OSError | None:
        try:
            return (attempt(),)
        except OSError as failure:  # it is raised in the thread that waits, not in the one that looks
            return None if failure.errno in (errno.EAGAIN, errno.EACCES) else failure

    found = outcome()
    while not found:
        found = wait_for(Clock.now + POLL_S, outcome)  # nothing tells when another process unlocks
    if isinstance(found, OSError):
        raise found
    return found[0]


def _file_of(fd: int) -> tuple[int, int] | None:
    try:
        found = posix.fstat(fd)
    except OSError:
        return None
    return found.st_dev, found.st_ino


def _attempt_flock(fd: int, kind: int) -> None:
    _flock(fd, kind | fcntl.LOCK_NB)
    if _held is None or (file := _file_of(fd)) is None:
        return
    _held.pop(fd, None)
    if kind == fcntl.LOCK_UN:
        return
    for other, (its_file, its_kind) in _held.items():
        if its_file == file == _file_of(other) and fcntl.LOCK_EX in (kind, its_kind):
            raise error(errno.EAGAIN)
    _held[fd] = file, kind


def flock(fd: Any, operation: int, /) -> None:
    """See fcntl.flock."""
    fileno, kind = fd_of(fd), operation & ~fcntl.LOCK_NB
    _take(lambda: _attempt_flock(fileno, kind), waits=kind == operation)


def lockf(fd: Any, cmd: int, /, *region: int) -> None:
    """See fcntl.lockf."""
    fileno, command = fd_of(fd), cmd if cmd == fcntl.LOCK_UN else cmd | fcntl.LOCK_NB
    _take(lambda: _lockf(fileno, command, *region), waits=not cmd & fcntl.LOCK_NB)


def opened(fd: int) -> None:
    """A file has got this descriptor: the one that had it is closed, and has lost its lock."""
    if _held:
        _held.pop(fd, None)


def install() -> None:
    """Replace the functions of fcntl, and os.lockf."""
    real_control = fcntl.fcntl

    def control(fd: Any, cmd: int, arg: Any = 0, /) -> Any:
        """See fcntl.fcntl."""
        if cmd in WITHOUT_WAITING:
            fileno = fd_of(fd)
            return _take(lambda: real_control(fileno, WITHOUT_WAITING[cmd], arg), waits=True)
        return real_control(fd, cmd, arg)

    def os_lockf(fd: int, command: int, length: int, /) -> None:
        """See os.lockf."""
        waits = command == os.F_LOCK
        _take(lambda: posix.lockf(fd, os.F_TLOCK if waits else command, length), waits=waits)

    vars(fcntl).update(flock=flock, lockf=lockf, fcntl=control)
    os.lockf = os_lockf


def begin(*, has_locks: bool) -> None:
    """Keep the locks of flock here, unless the jail lets the kernel keep them."""
    global _held
    _held = None if has_locks else {}
