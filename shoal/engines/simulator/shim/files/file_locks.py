"""Replaces flock, lockf and fcntl locks. The real kernel holds them, but threads wait on virtual time.

In the jail of an untrusted program, kernel locks succeed without effect (shoal/system/linux/seccomp.py).
There the shim tracks flock locks itself, so that they still work between threads.
"""

from __future__ import annotations

import errno
import fcntl
import os
import posix
from collections.abc import Callable
from typing import Any

from ..link.simulation import Clock
from ..threads.scheduler import POLL_S, count_busy_poll, wait_for
from ..virtual_fds.descriptors import fd_of, os_error

WITHOUT_WAITING = {fcntl.F_SETLKW: fcntl.F_SETLK, 38: 37}
"""The non-blocking variant of each blocking fcntl command. 38 is F_OFD_SETLKW, and 37 is F_OFD_SETLK."""

_flock, _lockf = fcntl.flock, fcntl.lockf
_held: dict[int, tuple[tuple[int, int], int]] | None = None
"""(file, LOCK_SH or LOCK_EX) by descriptor; None if the kernel keeps the locks."""


def _acquire_lock(attempt: Callable[[], Any], *, waits: bool) -> Any:
    """Take a file lock by calling ``attempt``, which must not block. Raises OSError.

    With ``waits``, retry on virtual time for as long as someone else holds the lock.
    """
    if not waits:
        count_busy_poll()
        return attempt()

    def try_lock() -> tuple[Any] | OSError | None:
        try:
            return (attempt(),)
        except OSError as failure:  # raise it in the waiting thread, not in the one that polls
            return None if failure.errno in (errno.EAGAIN, errno.EACCES) else failure

    result = try_lock()
    while not result:
        result = wait_for(Clock.now + POLL_S, try_lock)  # poll: another process's unlock causes no event
    if isinstance(result, OSError):
        raise result
    return result[0]


def _file_identity(fd: int) -> tuple[int, int] | None:
    try:
        status = posix.fstat(fd)
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _attempt_flock(fd: int, kind: int) -> None:
    _flock(fd, kind | fcntl.LOCK_NB)
    if _held is None or (file := _file_identity(fd)) is None:
        return
    _held.pop(fd, None)
    if kind == fcntl.LOCK_UN:
        return
    for other, (held_file, held_kind) in _held.items():
        if held_file == file == _file_identity(other) and fcntl.LOCK_EX in (kind, held_kind):
            raise os_error(errno.EAGAIN)
    _held[fd] = file, kind


def flock(fd: Any, operation: int, /) -> None:
    """Replace fcntl.flock, waiting on virtual time."""
    fileno, kind = fd_of(fd), operation & ~fcntl.LOCK_NB
    _acquire_lock(lambda: _attempt_flock(fileno, kind), waits=kind == operation)


def lockf(fd: Any, cmd: int, /, *region: int) -> None:
    """Replace fcntl.lockf, waiting on virtual time."""
    fileno, command = fd_of(fd), cmd if cmd == fcntl.LOCK_UN else cmd | fcntl.LOCK_NB
    _acquire_lock(lambda: _lockf(fileno, command, *region), waits=not cmd & fcntl.LOCK_NB)


def forget_stale_lock(fd: int) -> None:
    """Drop the flock recorded for a descriptor number that has just been reused for a new file."""
    if _held:
        _held.pop(fd, None)


def install() -> None:
    """Patch fcntl.flock, fcntl.lockf, fcntl.fcntl and os.lockf."""
    real_control = fcntl.fcntl

    def patched_fcntl(fd: Any, cmd: int, arg: Any = 0, /) -> Any:
        """Replace fcntl.fcntl, so that blocking lock commands wait on virtual time."""
        if cmd in WITHOUT_WAITING:
            fileno = fd_of(fd)
            return _acquire_lock(lambda: real_control(fileno, WITHOUT_WAITING[cmd], arg), waits=True)
        return real_control(fd, cmd, arg)

    def os_lockf(fd: int, command: int, length: int, /) -> None:
        """Replace os.lockf, waiting on virtual time."""
        waits = command == os.F_LOCK
        _acquire_lock(lambda: posix.lockf(fd, os.F_TLOCK if waits else command, length), waits=waits)

    vars(fcntl).update(flock=flock, lockf=lockf, fcntl=patched_fcntl)
    os.lockf = os_lockf


def configure_lock_tracking(*, has_locks: bool) -> None:
    """Make the shim emulate flock itself if ``has_locks`` is False, that is, if the jail disables locks."""
    global _held
    _held = None if has_locks else {}
