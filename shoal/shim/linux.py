"""System calls that Python's standard library does not offer in all its versions. All raise OSError."""

from __future__ import annotations

import ctypes
import os
import struct

NEW_MOUNT, NEW_UTS, NEW_IPC = 0x0002_0000, 0x0400_0000, 0x0800_0000
NEW_USER, NEW_PID, NEW_NETWORK = 0x1000_0000, 0x2000_0000, 0x4000_0000
"""Kinds of namespaces (clone(2))."""

NO_SETUID, NO_DEVICES, NO_EXECUTION = 2, 4, 8
BIND, RECURSIVE, PRIVATE = 0x1000, 0x4000, 0x4_0000
"""Flags of mount(2)."""

_OPEN_TREE, _MOVE_MOUNT, _PIDFD_OPEN, _MOUNT_SETATTR = 428, 429, 434, 442  # on every processor
_HERE = -100
_CLONE, _CLOSE_ON_EXECUTION = 1, os.O_CLOEXEC
_OPENED, _THROUGH_LINKS = 4, 0x10
_EMPTY_PATH, _WITH_ALL_BELOW, _READ_ONLY = 0x1000, 0x8000, 1
_UNMOUNT_LATER = 2
_SET_DUMPABLE, _NO_NEW_PRIVILEGES = 4, 38
_SET_SECCOMP, _FILTER = 22, 2
_CAPABILITIES_VERSION = 0x2008_0522
_KEYCTL = 250 if os.uname().machine == "x86_64" else 219
_JOIN_SESSION_KEYRING = 1
_ARENAS_MAX = -8

_libc = ctypes.CDLL(None, use_errno=True)
for _name in ("mount", "umount2", "pivot_root", "sethostname", "prctl", "capset", "syscall"):
    getattr(_libc, _name)  # found once here, and not again in each child


def _check(result: int, *names: str) -> None:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), *names)


def unshare(kinds: int) -> None:
    """Move this process into new namespaces; with NEW_PID, its children."""
    _check(_libc.unshare(kinds))


def enter(namespace: int, kind: int) -> None:
    """Move this process into the namespace that an open file stands for; with NEW_PID, its children."""
    _check(_libc.setns(namespace, kind))


def open_process(process: int) -> int:
    """Open a file that stands for a process (pidfd_open(2))."""
    opened: int = _libc.syscall(_PIDFD_OPEN, process, 0)
    _check(opened)
    return opened


def mount(source: str, target: str, kind: str = "", flags: int = 0, options: str = "") -> None:
    """Mount a file system, or with BIND a file or folder."""
    texts = (os.fsencode(source), os.fsencode(target), kind.encode())
    _check(_libc.mount(*texts, ctypes.c_ulong(flags), os.fsencode(options)), target)


def take(source: str) -> int:
    """Return a file or folder, with all that is mounted below it, as a mount that has no place yet.

    It is an open file (open_tree(2), Linux 5.2).
    """
    flags = ctypes.c_uint(_CLONE | _CLOSE_ON_EXECUTION | _WITH_ALL_BELOW)
    taken: int = _libc.syscall(_OPEN_TREE, _HERE, os.fsencode(source), flags)
    _check(taken, source)
    return taken


def put(taken: int, target: str) -> None:
    """Mount what `take` has returned (move_mount(2))."""
    flags = ctypes.c_uint(_OPENED | _THROUGH_LINKS)
    _check(_libc.syscall(_MOVE_MOUNT, taken, b"", _HERE, os.fsencode(target), flags), target)


def make_read_only(target: str) -> None:
    """Forbid to write in a mount and in all below it (mount_setattr(2), Linux 5.12)."""
    folder = os.open(target, os.O_PATH | os.O_CLOEXEC)
    try:
        make_taken_read_only(folder)
    finally:
        os.close(folder)


def make_taken_read_only(taken: int) -> None:
    """The same for what `take` has returned."""
    attributes = struct.pack("=QQQQ", _READ_ONLY, 0, 0, 0)
    size = ctypes.c_size_t(len(attributes))
    _check(_libc.syscall(_MOUNT_SETATTR, taken, b"", _EMPTY_PATH | _WITH_ALL_BELOW, attributes, size))


def pivot_root_here() -> None:
    """Make the working directory the root. The old one stays mounted on top of it (pivot_root(2), NOTES)."""
    _check(_libc.pivot_root(b".", b"."))


def unmount_here() -> None:
    """Unmount the working directory and all below it, as soon as nobody uses them."""
    _check(_libc.umount2(b".", _UNMOUNT_LATER))


def set_host_name(name: str) -> None:
    """Name the host, in this UTS namespace."""
    data = name.encode()
    _check(_libc.sethostname(data, ctypes.c_size_t(len(data))))


def _control(option: int, value: int) -> None:
    zero = ctypes.c_ulong(0)
    _check(_libc.prctl(option, ctypes.c_ulong(value), zero, zero, zero))


def set_dumpable() -> None:
    """Let the owner of this process read and write its files in /proc, after it has changed its user."""
    _control(_SET_DUMPABLE, 1)


def forbid_new_privileges() -> None:
    """No program that this process starts gets more rights than it has."""
    _control(_NO_NEW_PRIVILEGES, 1)


def filter_calls(program: bytes) -> None:
    """Let a BPF program judge each system call from now on (seccomp(2))."""
    kept = ctypes.create_string_buffer(program)
    described = struct.pack("HP", len(program) // 8, ctypes.addressof(kept))
    _check(_libc.prctl(_SET_SECCOMP, ctypes.c_ulong(_FILTER), described))


def drop_capabilities() -> None:
    """Give up all rights of root (capset(2))."""
    header = struct.pack("=Ii", _CAPABILITIES_VERSION, 0)
    _check(_libc.capset(header, bytes(24)))


def leave_keys() -> None:
    """Forget the session's keys, such as those to encrypted folders (session-keyring(7))."""
    _check(_libc.syscall(_KEYCTL, _JOIN_SESSION_KEYRING, None))


def use_one_arena() -> None:
    """Let all threads take memory from one place. Else glibc reserves 64 MiB of addresses for each."""
    if hasattr(_libc, "mallopt"):
        _libc.mallopt(_ARENAS_MAX, 1)
