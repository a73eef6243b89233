"""Follows a process and its descendants, and decides the system calls that their seccomp filter hands over.

A call that waits for a tracer cannot be interrupted by a signal, unlike one that waits for a listener of
seccomp_unotify(2). Sources: ptrace(2), and SECCOMP_RET_TRACE in seccomp(2).
"""

import ctypes
import errno
import os
import signal
import struct
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import NamedTuple

from .syscalls import ptrace

_PEEKUSER, _POKEUSER, _CONT = 3, 6, 7
_SETREGSET, _SEIZE, _LISTEN, _GET_SYSCALL_INFO = 0x4205, 0x4206, 0x4208, 0x420E
_OPTIONS = 0x2 | 0x4 | 0x8 | 0x80
"""PTRACE_O_TRACEFORK, PTRACE_O_TRACEVFORK, PTRACE_O_TRACECLONE and PTRACE_O_TRACESECCOMP."""
_EVENT_SECCOMP, _EVENT_STOP = 7, 128
_WAIT_FOR_THREADS = 0x4000_0000
_SYSCALL_INFO = struct.Struct("=4xI16x7Q")
"""linux/ptrace.h, ptrace_syscall_info: architecture, number and arguments."""
_ARCHITECTURE_64_BIT = 0x8000_0000
_IS_X86 = os.uname().machine == "x86_64"
_RAX, _ORIG_RAX = 80, 120
"""Where user_regs_struct of x86-64 has the result and the number of a call."""
_NT_PRSTATUS, _NT_ARM_SYSTEM_CALL = 1, 0x404
_ERESTARTNOHAND = 514


class HeldCall(NamedTuple):
    """A system call that has not begun yet. ``architecture`` is an AUDIT_ARCH value."""

    thread: int
    architecture: int
    number: int
    arguments: tuple[int, ...]

    @property
    def word_bytes(self) -> int:
        """The size of a pointer in the calling program."""
        return 8 if self.architecture & _ARCHITECTURE_64_BIT else 4


def attach(process: int) -> None:
    """Become the tracer of a process, and of all that it starts. Raises OSError."""
    ptrace(_SEIZE, process, 0, _OPTIONS)


def follow(decide: Callable[[HeldCall], int | None]) -> Iterator[tuple[int, int]]:
    """Keep the traced processes going until none is left, and yield the id and wait status of each that ends.

    ``decide`` returns None to let a call happen, or else the result that stands for it, such as -EPERM.
    """
    while True:
        try:
            thread, status = os.waitpid(-1, _WAIT_FOR_THREADS)
        except ChildProcessError:
            return
        if not os.WIFSTOPPED(status):
            yield thread, status
            continue
        with suppress(ProcessLookupError):  # it has been killed meanwhile
            _resume(thread, status, decide)


def _resume(thread: int, status: int, decide: Callable[[HeldCall], int | None]) -> None:
    event, number = status >> 16, os.WSTOPSIG(status)
    if event == _EVENT_STOP and number != signal.SIGTRAP:
        ptrace(_LISTEN, thread, 0, 0)  # it stays stopped until SIGCONT
        return
    if event == _EVENT_SECCOMP:
        call = _read_call(thread)
        if (result := decide(call)) is not None:
            _skip(call, result)
    elif not event and number == signal.SIGCHLD and _IS_X86:
        _restart_unless_handled(thread)
    ptrace(_CONT, thread, 0, 0 if event else number)


def _read_call(thread: int) -> HeldCall:
    buffer = ctypes.create_string_buffer(_SYSCALL_INFO.size)
    ptrace(_GET_SYSCALL_INFO, thread, len(buffer), ctypes.addressof(buffer))
    architecture, number, *arguments = _SYSCALL_INFO.unpack(buffer.raw)
    return HeldCall(thread, architecture, number, tuple(arguments))


def _skip(call: HeldCall, result: int) -> None:
    """Give a call the number -1, so that the kernel leaves it out and keeps the register of its result."""
    if _IS_X86:
        ptrace(_POKEUSER, call.thread, _ORIG_RAX, -1)
        ptrace(_POKEUSER, call.thread, _RAX, result)
    else:
        _set_first_register(call.thread, _NT_ARM_SYSTEM_CALL, -1, 4)
        _set_first_register(call.thread, _NT_PRSTATUS, result, call.word_bytes)


def _set_first_register(thread: int, register_set: int, value: int, size: int) -> None:
    register = ctypes.c_int64(value)
    vector = (ctypes.c_size_t * 2)(ctypes.addressof(register), size)
    ptrace(_SETREGSET, thread, register_set, ctypes.addressof(vector))


def _restart_unless_handled(thread: int) -> None:
    """Keep a signal that the program ignores from failing a call with EINTR, as it would under a tracer."""
    if ptrace(_PEEKUSER, thread, _ORIG_RAX, 0) >= 0 and ptrace(_PEEKUSER, thread, _RAX, 0) == -errno.EINTR:
        ptrace(_POKEUSER, thread, _RAX, -_ERESTARTNOHAND)
