"""Filters the system calls of a program in a jail, or of a container. Source: seccomp(2)."""

from __future__ import annotations

import errno
import os
import struct
from collections.abc import Mapping, Sequence

from . import syscalls

_LOAD, _IF_EQUAL, _IF_AT_LEAST, _IF_ANY_BIT, _RETURN = 0x20, 0x15, 0x35, 0x45, 0x06
_NUMBER, _ARCHITECTURE, _FIRST_ARGUMENT, _SECOND_ARGUMENT = 0, 4, 16, 24
_RET_ALLOW, _RET_TRACE, _RET_USER_NOTIF, _RET_ERRNO = 0x7FFF_0000, 0x7FF0_0000, 0x7FC0_0000, 0x0005_0000
_RET_ENOSYS = _RET_ERRNO | errno.ENOSYS
_X32 = 0x4000_0000
_F_SETLK_COMMANDS = (6, 7, 37, 38)
_F_SETLEASE, _F_NOTIFY = 1024, 1026
_CLONE3 = 435
_NAMES = ("architecture", "fcntl", "flock", "inotify_add_watch", "fanotify_mark", "clone", "unshare")
_NUMBERS = {
    "x86_64": (0xC000_003E, 72, 73, 254, 301, 56, 272),
    "aarch64": (0xC000_00B7, 25, 32, 27, 263, 220, 97),
}


def _bpf_instruction(code: int, value: int, if_true: int = 0, if_false: int = 0) -> bytes:
    return struct.pack("=HBBI", code, if_true, if_false, value)


def _bpf_return_if(value: int, action: int, test: int = _IF_EQUAL) -> bytes:
    return _bpf_instruction(test, value, 0, 1) + _bpf_instruction(_RETURN, action)


def _bpf_return_unless(value: int, action: int) -> bytes:
    return _bpf_instruction(_IF_EQUAL, value, 1, 0) + _bpf_instruction(_RETURN, action)


def disable_file_locks_and_watches() -> None:
    """Stop programs in different jails from communicating through shared read-only files. Raises OSError.

    A lock on a file in /usr is a covert channel, and so is an inotify event for opening one. So every lock
    call succeeds without locking, and watching files fails with ENOSYS.
    """
    number = _syscall_numbers()
    _install_filter(
        _bpf_return_if(number["flock"], _RET_ERRNO),
        _bpf_return_if(number["inotify_add_watch"], _RET_ENOSYS),
        _bpf_return_if(number["fanotify_mark"], _RET_ENOSYS),
        _bpf_return_unless(number["fcntl"], _RET_ALLOW),
        _bpf_instruction(_LOAD, _SECOND_ARGUMENT),
        *(_bpf_return_if(command, _RET_ERRNO) for command in _F_SETLK_COMMANDS),
        *(_bpf_return_if(command, _RET_ENOSYS) for command in (_F_SETLEASE, _F_NOTIFY)),
    )


def forbid_user_namespaces() -> None:
    """Install a seccomp filter under which creating a user namespace fails with ENOSPC. Raises OSError.

    The sysctl user.max_user_namespaces=0 causes the same error.
    """
    number = _syscall_numbers()
    _install_filter(
        _bpf_return_if(_CLONE3, _RET_ENOSYS),  # seccomp cannot read its flags; libc falls back to clone
        _bpf_instruction(_IF_EQUAL, number["unshare"], 2, 0),
        _bpf_return_unless(number["clone"], _RET_ALLOW),
        _bpf_instruction(_LOAD, _FIRST_ARGUMENT),
        _bpf_return_if(syscalls.CLONE_NEWUSER, _RET_ERRNO | errno.ENOSPC, _IF_ANY_BIT),
    )


def build_user_notification_filter(calls: Mapping[int, Sequence[int]]) -> bytes:
    """Return a seccomp BPF program that hands some system calls to a supervisor, and allows all others.

    ``calls`` maps each architecture (an AUDIT_ARCH value) to the numbers of the calls to hand over.
    """
    return build_filter_by_architecture(
        {
            architecture: [_bpf_return_if(number, _RET_USER_NOTIF) for number in numbers]
            for architecture, numbers in calls.items()
        }
    )


def build_filter_by_architecture(rules: Mapping[int, Sequence[bytes]]) -> bytes:
    """Return a seccomp BPF program with rules for each AUDIT_ARCH value. It allows all other calls."""
    allow, program = _bpf_instruction(_RETURN, _RET_ALLOW), [_bpf_instruction(_LOAD, _ARCHITECTURE)]
    for architecture, own in rules.items():
        block = b"".join((_bpf_instruction(_LOAD, _NUMBER), *own, allow))
        program += [_bpf_instruction(_IF_EQUAL, architecture, 0, len(block) // len(allow)), block]
    return b"".join((*program, allow))


def fail_call(number: int, error: int) -> bytes:
    """Return the rule that makes a system call fail with an errno."""
    return _bpf_return_if(number, _RET_ERRNO | error)


def trace_call(number: int) -> bytes:
    """Return the rule that hands a system call to the program's tracer."""
    return _bpf_return_if(number, _RET_TRACE)


def trace_call_unless_zero(number: int, position: int) -> bytes:
    """Return the rule that hands a system call to the tracer, unless its 32-bit argument there is 0."""
    return b"".join(
        (
            _bpf_instruction(_IF_EQUAL, number, 0, 4),
            _bpf_instruction(_LOAD, _FIRST_ARGUMENT + 8 * position),
            _bpf_return_if(0, _RET_ALLOW),
            _bpf_instruction(_RETURN, _RET_TRACE),
        )
    )


def build_unusual_argument_filter(calls: Mapping[int, Sequence[int]], usual: Sequence[int]) -> bytes:
    """Return a seccomp BPF program that hands a call to a supervisor if an argument is not in ``usual``.

    ``calls`` maps this machine's numbers of calls to the positions of 32-bit arguments. A call without
    positions is always handed over. Raises OSError for an unknown processor.
    """
    allow, notify = _bpf_instruction(_RETURN, _RET_ALLOW), _bpf_instruction(_RETURN, _RET_USER_NOTIF)
    program = [
        _bpf_instruction(_LOAD, _ARCHITECTURE),
        _bpf_return_unless(_syscall_numbers()["architecture"], _RET_ALLOW),
        _bpf_instruction(_LOAD, _NUMBER),
    ]
    skip_next_if_usual = [
        _bpf_instruction(_IF_EQUAL, value, len(usual) - index) for index, value in enumerate(usual)
    ]
    for number, positions in calls.items():
        rules = []
        for position in positions:
            rules += [_bpf_instruction(_LOAD, _FIRST_ARGUMENT + 8 * position), *skip_next_if_usual, notify]
        rules.append(allow if positions else notify)
        program += [_bpf_instruction(_IF_EQUAL, number, 0, len(rules)), *rules]
    return b"".join((*program, allow))


def _syscall_numbers() -> dict[str, int]:
    if (machine := os.uname().machine) not in _NUMBERS:
        raise OSError(errno.ENOSYS, f"jails for submissions need x86_64 or aarch64, not {machine}")
    return dict(zip(_NAMES, _NUMBERS[machine]))


def _install_filter(*rules: bytes) -> None:
    """Install a permanent seccomp filter made of the BPF instructions in ``rules``.

    When the first rule runs, the system call number is already loaded. Calls that no rule decides are
    allowed.
    """
    program = [
        _bpf_instruction(_LOAD, _ARCHITECTURE),
        _bpf_return_unless(
            _syscall_numbers()["architecture"], _RET_ENOSYS
        ),  # 32-bit calls have other numbers
        _bpf_instruction(_LOAD, _NUMBER),
        _bpf_return_if(_X32, _RET_ENOSYS, _IF_AT_LEAST),
        *rules,
        _bpf_instruction(_RETURN, _RET_ALLOW),
    ]
    syscalls.set_seccomp_filter(b"".join(program))
