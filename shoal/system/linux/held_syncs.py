"""Suspends a program's sync(2) and syncfs(2) calls until a supervising process lets them continue.

It uses seccomp's user-space notifications: see seccomp_unotify(2).
"""

import errno
import fcntl
import struct
from typing import NamedTuple

from . import seccomp, syscalls

_CALLS = {0xC000_003E: (162, 306), 0x4000_0003: (36, 344), 0xC000_00B7: (81, 267), 0x4000_0028: (36, 373)}
"""The numbers of sync and syncfs on x86-64, x86, AArch64 and ARM, by AUDIT_ARCH."""
_NEW_LISTENER, _WAIT_KILLABLE = 8, 32
_RECEIVE, _SEND, _CONTINUE = 0xC050_2100, 0xC018_2101, 1
_NOTIFICATION = struct.Struct("=QI4xiI8xQ40x")


class BlockedSyncCall(NamedTuple):
    """A call of sync(2) or syncfs(2) that is blocked until the supervisor releases it."""

    id: int
    thread: int
    fd: int
    """The argument of syncfs; -1 for sync."""


def intercept_sync_syscalls() -> int:
    """Install a seccomp filter that blocks the sync calls of this thread and its future children.

    Return the listener descriptor, on which the supervisor receives the calls. Raises OSError.
    """
    return add_listener(seccomp.build_user_notification_filter(_CALLS))


def add_listener(program: bytes) -> int:
    """Install a seccomp filter that hands calls to a supervisor, and return its listener. Raises OSError."""
    try:
        return syscalls.add_seccomp_listener(program, _NEW_LISTENER | _WAIT_KILLABLE)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
    return syscalls.add_seccomp_listener(program, _NEW_LISTENER)  # before Linux 5.19


def receive(listener: int) -> BlockedSyncCall | None:
    """Wait for the next blocked sync call. Return None if a signal has interrupted that call meanwhile."""
    while True:
        notification = bytearray(_NOTIFICATION.size)
        try:
            fcntl.ioctl(listener, _RECEIVE, notification)
        except InterruptedError:  # we were stopped
            continue
        except FileNotFoundError:
            return None
        identity, thread, number, architecture, argument = _NOTIFICATION.unpack(notification)
        return BlockedSyncCall(
            identity, thread, argument & 0xFFFF_FFFF if number == _CALLS[architecture][1] else -1
        )


def release(listener: int, call: BlockedSyncCall, error: int = 0) -> None:
    """Let a blocked sync call continue, or make it fail with the errno ``error``."""
    answer = struct.pack("=QqiI", call.id, 0, -error, 0 if error else _CONTINUE)
    while True:
        try:
            fcntl.ioctl(listener, _SEND, answer)
        except InterruptedError:
            continue
        except FileNotFoundError:  # its caller was killed
            pass
        return
