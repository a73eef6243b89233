"""Keeps programs in different jails from talking through files that they all can read.

A lock on a file in /usr is a signal, and so is the news that somebody has opened one. So a filter lets each
attempt to lock succeed without a lock, and refuses to watch files. Source: seccomp(2).
"""

from __future__ import annotations

import errno
import os
import struct

from . import linux

_LOAD, _IF_EQUAL, _IF_AT_LEAST, _RETURN = 0x20, 0x15, 0x35, 0x06
_NUMBER, _ARCHITECTURE, _SECOND_ARGUMENT = 0, 4, 24
_PERMIT, _SKIP = 0x7FFF_0000, 0x0005_0000
_REFUSE = _SKIP | errno.ENOSYS
_X32 = 0x4000_0000
_SET_LOCK = (6, 7, 37, 38)
_SET_LEASE, _NOTIFY = 1024, 1026
_NUMBERS = {"x86_64": (0xC000_003E, 72, 73, 254, 301), "aarch64": (0xC000_00B7, 25, 32, 27, 263)}
"""Of the architecture, fcntl, flock, inotify_add_watch and fanotify_mark."""


def _instruction(code: int, value: int, if_true: int = 0, if_false: int = 0) -> bytes:
    return struct.pack("=HBBI", code, if_true, if_false, value)


def _when(value: int, action: int, test: int = _IF_EQUAL) -> bytes:
    return _instruction(test, value, 0, 1) + _instruction(_RETURN, action)


def _unless(value: int, action: int) -> bytes:
    return _instruction(_IF_EQUAL, value, 1, 0) + _instruction(_RETURN, action)


def silence() -> None:
    """Filter the calls of this process and its children, for ever. Raises OSError."""
    if (machine := os.uname().machine) not in _NUMBERS:
        raise OSError(errno.ENOSYS, f"jails for submissions need x86_64 or aarch64, not {machine}")
    architecture, fcntl, flock, *watches = _NUMBERS[machine]
    program = [
        _instruction(_LOAD, _ARCHITECTURE),
        _unless(architecture, _REFUSE),  # calls of 32 bits have other numbers
        _instruction(_LOAD, _NUMBER),
        _when(_X32, _REFUSE, _IF_AT_LEAST),
        _when(flock, _SKIP),
        *(_when(number, _REFUSE) for number in watches),
        _unless(fcntl, _PERMIT),
        _instruction(_LOAD, _SECOND_ARGUMENT),
        *(_when(command, _SKIP) for command in _SET_LOCK),
        *(_when(command, _REFUSE) for command in (_SET_LEASE, _NOTIFY)),
        _instruction(_RETURN, _PERMIT),
    ]
    linux.filter_calls(b"".join(program))
