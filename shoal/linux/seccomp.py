"""Filters the system calls of a program in a jail. Source: seccomp(2)."""

from __future__ import annotations

import errno
import os
import struct

from . import syscalls

_LOAD, _IF_EQUAL, _IF_AT_LEAST, _IF_ANY_BIT, _RETURN = 0x20, 0x15, 0x35, 0x45, 0x06
_NUMBER, _ARCHITECTURE, _FIRST_ARGUMENT, _SECOND_ARGUMENT = 0, 4, 16, 24
_PERMIT, _SKIP = 0x7FFF_0000, 0x0005_0000
_REFUSE = _SKIP | errno.ENOSYS
_X32 = 0x4000_0000
_SET_LOCK = (6, 7, 37, 38)
_SET_LEASE, _NOTIFY = 1024, 1026
_CLONE3 = 435
_NAMES = ("architecture", "fcntl", "flock", "inotify_add_watch", "fanotify_mark", "clone", "unshare")
_NUMBERS = {
    "x86_64": (0xC000_003E, 72, 73, 254, 301, 56, 272),
    "aarch64": (0xC000_00B7, 25, 32, 27, 263, 220, 97),
}


def _instruction(code: int, value: int, if_true: int = 0, if_false: int = 0) -> bytes:
    return struct.pack("=HBBI", code, if_true, if_false, value)


def _when(value: int, action: int, test: int = _IF_EQUAL) -> bytes:
    return _instruction(test, value, 0, 1) + _instruction(_RETURN, action)


def _unless(value: int, action: int) -> bytes:
    return _instruction(_IF_EQUAL, value, 1, 0) + _instruction(_RETURN, action)


def hide_locks() -> None:
    """Keep programs in different jails from talking through files that they all can read. Raises OSError.

    A lock on a file in /usr is a signal, and so is the event that somebody has opened one. So each attempt to
    lock succeeds without a lock, and to watch files is refused.
    """
    number = _numbers()
    _install(
        _when(number["flock"], _SKIP),
        _when(number["inotify_add_watch"], _REFUSE),
        _when(number["fanotify_mark"], _REFUSE),
        _unless(number["fcntl"], _PERMIT),
        _instruction(_LOAD, _SECOND_ARGUMENT),
        *(_when(command, _SKIP) for command in _SET_LOCK),
        *(_when(command, _REFUSE) for command in (_SET_LEASE, _NOTIFY)),
    )


def forbid_user_namespaces() -> None:
    """Refuse new user namespaces with ENOSPC, as a limit of 0 does. Raises OSError."""
    number = _numbers()
    _install(
        _when(_CLONE3, _REFUSE),  # a filter cannot read its flags; the C library then calls clone
        _instruction(_IF_EQUAL, number["unshare"], 2, 0),
        _unless(number["clone"], _PERMIT),
        _instruction(_LOAD, _FIRST_ARGUMENT),
        _when(syscalls.NEW_USER, _SKIP | errno.ENOSPC, _IF_ANY_BIT),
    )


def _numbers() -> dict[str, int]:
    if (machine := os.uname().machine) not in _NUMBERS:
        raise OSError(errno.ENOSYS, f"jails for submissions need x86_64 or aarch64, not {machine}")
    return dict(zip(_NAMES, _NUMBERS[machine]))  # noqa: B905 - Python 3.9 has no strict


def _install(*rules: bytes) -> None:
    """Filter the calls of this process and its children, for ever. The rules begin with the call's number."""
    program = [
        _instruction(_LOAD, _ARCHITECTURE),
        _unless(_numbers()["architecture"], _REFUSE),  # calls of 32 bits have other numbers
        _instruction(_LOAD, _NUMBER),
        _when(_X32, _REFUSE, _IF_AT_LEAST),
        *rules,
        _instruction(_RETURN, _PERMIT),
    ]
    syscalls.filter_calls(b"".join(program))
