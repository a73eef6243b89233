"""System calls that some builds of Python lack, such as conda's: they are made for old kernels.

All raise OSError.
"""

from __future__ import annotations

import ctypes
import fcntl
import os

_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434  # on every processor
_CLOSE_ON_EXECUTION, _ALLOW_SEALING = 1, 2
_ADD_SEALS, _ALL_SEALS = 1033, 0b1111

_libc = ctypes.CDLL(None, use_errno=True)


def _check(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result


def pidfd_open(process: int) -> int:
    """Open a file that stands for a process, and can be read when it has ended (pidfd_open(2))."""
    return _check(_libc.syscall(_PIDFD_OPEN, process, 0))


def pidfd_send_signal(opened: int, signal: int) -> None:
    """Send a signal to the process of such a file (pidfd_send_signal(2))."""
    _check(_libc.syscall(_PIDFD_SEND_SIGNAL, opened, signal, None, 0))


def memfd_create(name: str) -> int:
    """Open a new file that is only in memory, and can be sealed (memfd_create(2))."""
    return _check(_libc.memfd_create(os.fsencode(name), _CLOSE_ON_EXECUTION | _ALLOW_SEALING))


def seal(opened: int) -> None:
    """Forbid all changes of such a file, for ever (fcntl(2))."""
    fcntl.fcntl(opened, _ADD_SEALS, _ALL_SEALS)
