"""Wraps Linux system calls that are missing from the standard library of some or all Python builds.

The wrappers raise OSError on failure.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import fcntl
import os
import struct

CLONE_NEWNS, CLONE_NEWUTS, CLONE_NEWIPC = 0x0002_0000, 0x0400_0000, 0x0800_0000
CLONE_NEWUSER, CLONE_NEWPID, CLONE_NEWNET = 0x1000_0000, 0x2000_0000, 0x4000_0000
CLONE_NEWCGROUP = 0x0200_0000
"""Kinds of namespaces (clone(2))."""

MS_RDONLY, MS_NOSUID, MS_NODEV, MS_NOEXEC = 1, 2, 4, 8
MS_BIND, MS_REC, MS_PRIVATE = 0x1000, 0x4000, 0x4_0000
"""Flags of mount(2)."""

O_PATH, F_SETPIPE_SZ, CLOCK_BOOTTIME = 0o1000_0000, 1031, 7
"""A Python that was built against an old C library lacks them, as conda-forge's 3.11.0 does."""

RENAME_NOREPLACE, RENAME_EXCHANGE, FALLOC_FL_KEEP_SIZE = 1, 2, 1
"""Flags of renameat2(2) and fallocate(2)."""

# These calls have the same number on every architecture.
_PIDFD_SEND_SIGNAL, _OPEN_TREE, _MOVE_MOUNT, _PIDFD_OPEN = 424, 428, 429, 434
_OPENAT2, _MOUNT_SETATTR = 437, 442
_NUMBERS = {
    "x86_64": (250, 316, 317, 200, 332),
    **dict.fromkeys(("aarch64", "riscv64", "loongarch64"), (219, 276, 277, 130, 291)),  # asm-generic/unistd.h
}
# On any other machine, those numbers mean other calls. The kernel refuses -1 with ENOSYS.
_KEYCTL, _RENAMEAT2, _SECCOMP, _TKILL, _STATX = _NUMBERS.get(os.uname().machine, (-1,) * 5)
_SIGSTOP = 19

_AT_FDCWD, _AT_EMPTY_PATH, _AT_RECURSIVE = -100, 0x1000, 0x8000
_AT_SYMLINK_NOFOLLOW, _STATX_BTIME, _STATX_ATTR_MOUNT_ROOT, _STATX_BYTES = 0x100, 0x800, 0x2000, 256
_OPEN_TREE_CLONE = 1
_MOVE_MOUNT_F_EMPTY_PATH, _MOVE_MOUNT_T_SYMLINKS = 4, 0x10
_MOUNT_ATTR_RDONLY = 1
_MNT_DETACH = 2
_RESOLVE_NO_SYMLINKS, _RESOLVE_BENEATH, _RESOLVE_IN_ROOT = 0x4, 0x8, 0x10
_PR_SET_DUMPABLE, _PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS = 4, 22, 38
_PR_SET_SECUREBITS, _SECBIT_NOROOT = 28, 1
_PR_SET_TIMERSLACK = 29
_PR_SET_CHILD_SUBREAPER = 36
_PR_SET_PDEATHSIG, _SIGKILL, _ADDR_NO_RANDOMIZE = 1, 9, 0x4_0000
_SECCOMP_MODE_FILTER, _SECCOMP_SET_MODE_FILTER = 2, 1
_LINUX_CAPABILITY_VERSION_3 = 0x2008_0522
_KEYCTL_JOIN_SESSION_KEYRING = 1
_MFD_CLOEXEC, _MFD_ALLOW_SEALING = 1, 2
_F_ADD_SEALS, _ALL_SEALS = 1033, 0b1111
_M_TRIM_THRESHOLD, _M_MMAP_THRESHOLD, _M_ARENA_MAX = -1, -3, -8

_libc = ctypes.CDLL(None, use_errno=True)
for _name in ("mount", "umount2", "pivot_root", "sethostname", "prctl", "capset", "syscall"):
    getattr(_libc, _name)  # looked up once here, and not again in each fork


def _check_syscall_result(result: int, *names: str) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), *names)
    return result


# --- namespaces ---------------------------------------------------------------------------------------------


def unshare(kinds: int) -> None:
    """Move this process into new namespaces, selected by the CLONE_NEW* flags in ``kinds`` (unshare(2)).

    A new PID namespace applies only to children that are forked afterwards, not to this process.
    """
    while (result := _libc.unshare(kinds)) < 0 and ctypes.get_errno() == errno.EINTR:
        pass  # a signal can interrupt it under a seccomp supervisor
    _check_syscall_result(result)


def setns(namespace: int, kind: int) -> None:
    """Move this process into the namespace that the file descriptor ``namespace`` refers to (setns(2)).

    A PID namespace applies only to children that are forked afterwards, not to this process.
    """
    _check_syscall_result(_libc.setns(namespace, kind))


def sethostname(name: str) -> None:
    """Set the host name of this UTS namespace."""
    data = name.encode()
    _check_syscall_result(_libc.sethostname(data, ctypes.c_size_t(len(data))))


# --- mounts and files ---------------------------------------------------------------------------------------


def mount(source: str, target: str, kind: str = "", flags: int = 0, options: str = "") -> None:
    """Mount a file system, bind a file or folder, or change a mount (mount(2))."""
    texts = (os.fsencode(source), os.fsencode(target), kind.encode())
    _check_syscall_result(_libc.mount(*texts, ctypes.c_ulong(flags), os.fsencode(options)), target)


def unmount(target: str) -> None:
    """Lazily unmount ``target`` and all its submounts (umount2(2) with MNT_DETACH)."""
    _check_syscall_result(_libc.umount2(os.fsencode(target), _MNT_DETACH), target)


def unmount_if_mounted(target: str) -> None:
    """Unmount the path ``target``. Do nothing if it is not a mount point."""
    try:
        unmount(target)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise


def syncfs(descriptor: int) -> None:
    """Write the file system of an open file to its disk (syncfs(2))."""
    _check_syscall_result(_libc.syncfs(descriptor), "syncfs")


def stop_thread(thread: int) -> None:
    """Send SIGSTOP to a thread, so that its process stops before that thread runs again (tkill(2))."""
    with contextlib.suppress(ProcessLookupError):
        _check_syscall_result(_libc.syscall(_TKILL, thread, _SIGSTOP), "tkill")


def open_tree(source: str, *, is_recursive: bool = True) -> int:
    """Return a detached bind mount of a path, by default with the mounts below it (open_tree(2))."""
    flags = ctypes.c_uint(_OPEN_TREE_CLONE | os.O_CLOEXEC | (_AT_RECURSIVE if is_recursive else 0))
    return _check_syscall_result(_libc.syscall(_OPEN_TREE, _AT_FDCWD, os.fsencode(source), flags), source)


def move_mount(tree: int, target: str) -> None:
    """Attach a mount that `open_tree` has returned (move_mount(2))."""
    flags = ctypes.c_uint(_MOVE_MOUNT_F_EMPTY_PATH | _MOVE_MOUNT_T_SYMLINKS)
    _check_syscall_result(
        _libc.syscall(_MOVE_MOUNT, tree, b"", _AT_FDCWD, os.fsencode(target), flags), target
    )


def make_read_only(mounted: int) -> None:
    """Make a mount and all its submounts read-only (mount_setattr(2), Linux 5.12).

    ``mounted`` is a file descriptor that refers to the mount.
    """
    attributes = struct.pack("=QQQQ", _MOUNT_ATTR_RDONLY, 0, 0, 0)
    flags, size = _AT_EMPTY_PATH | _AT_RECURSIVE, ctypes.c_size_t(len(attributes))
    _check_syscall_result(_libc.syscall(_MOUNT_SETATTR, mounted, b"", flags, attributes, size))


def pivot_root_here() -> None:
    """Make the current working directory the root directory.

    The old root stays mounted on top of the new root until the caller unmounts it (pivot_root(2), NOTES).
    """
    _check_syscall_result(_libc.pivot_root(b".", b"."))


def open_in_root(root: int, path: str, flags: int = os.O_RDONLY) -> int:
    """Open a path with ``root`` as the root directory, so that no symlink can escape it (openat2(2))."""
    return _open_at(root, path, flags, _RESOLVE_IN_ROOT)


def open_beneath(root: int, path: str, flags: int, *, follows_links: bool = True) -> int:
    """Open a path relative to the directory descriptor ``root``, without leaving that directory.

    Raises OSError: EXDEV if the path leads outside, or ELOOP if it contains a symlink and ``follows_links``
    is False.
    """
    return _open_at(root, path, flags, _RESOLVE_BENEATH | (0 if follows_links else _RESOLVE_NO_SYMLINKS))


def _open_at(root: int, path: str, flags: int, resolve: int) -> int:
    how = struct.pack("=QQQ", flags | os.O_CLOEXEC, 0, resolve)
    return _check_syscall_result(
        _libc.syscall(_OPENAT2, root, os.fsencode(path), how, ctypes.c_size_t(len(how))), path
    )


def rename(directory: int, name: bytes, new_directory: int, new_name: bytes, flags: int) -> None:
    """Rename an entry of an open directory (renameat2(2))."""
    _check_syscall_result(_libc.syscall(_RENAMEAT2, directory, name, new_directory, new_name, flags))


def _statx(path: str) -> ctypes.Array[ctypes.c_char]:
    status = ctypes.create_string_buffer(_STATX_BYTES)
    result = _libc.syscall(_STATX, _AT_FDCWD, os.fsencode(path), _AT_SYMLINK_NOFOLLOW, _STATX_BTIME, status)
    _check_syscall_result(result, path)
    return status


def birth_time_ns(path: str) -> int | None:
    """Return when a file was created; None if its file system does not record that (statx(2))."""
    mask, seconds, nanoseconds = struct.unpack_from("=I76xqI", _statx(path))
    return seconds * 10**9 + nanoseconds if mask & _STATX_BTIME else None


def is_mount_point(path: str) -> bool:
    """Return whether something is mounted at a path (statx(2)).

    os.path.ismount compares devices, and so says that of every file in an overlay of several file systems.
    """
    (attributes,) = struct.unpack_from("=8xQ", _statx(path))
    return bool(attributes & _STATX_ATTR_MOUNT_ROOT)


def fallocate(file: int, mode: int, offset: int, length: int) -> None:
    """Allocate, zero or free a part of a file (fallocate(2))."""
    _check_syscall_result(_libc.fallocate(file, mode, ctypes.c_int64(offset), ctypes.c_int64(length)))


def memfd_create(name: str) -> int:
    """Create an anonymous in-memory file that can be sealed, and return its descriptor (memfd_create(2))."""
    return _check_syscall_result(_libc.memfd_create(os.fsencode(name), _MFD_CLOEXEC | _MFD_ALLOW_SEALING))


def seal_memfd(memfd: int) -> None:
    """Seal a memfd against all further changes (fcntl(2), F_ADD_SEALS)."""
    fcntl.fcntl(memfd, _F_ADD_SEALS, _ALL_SEALS)


# --- processes ----------------------------------------------------------------------------------------------


def pidfd_open(process: int) -> int:
    """Return a pidfd for a process. It becomes readable when the process exits (pidfd_open(2)).

    Raises ProcessLookupError if no process has this PID, also if a thread has taken the number over.
    """
    try:
        return _check_syscall_result(_libc.syscall(_PIDFD_OPEN, process, 0))
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.EINVAL):  # for a thread; older kernels answer EINVAL
            raise ProcessLookupError(errno.ESRCH, os.strerror(errno.ESRCH)) from None
        raise


def pidfd_send_signal(pidfd: int, signal: int) -> None:
    """Send a signal to the process of a pidfd (pidfd_send_signal(2))."""
    _check_syscall_result(_libc.syscall(_PIDFD_SEND_SIGNAL, pidfd, signal, None, 0))


def prlimit(process: int, kind: int, most: int) -> None:
    """Set another process's soft and hard limit for the resource ``kind`` to ``most`` (prlimit(2))."""
    _check_syscall_result(_libc.prlimit64(process, kind, struct.pack("=QQ", most, most), None))


def _prctl(option: int, value: int) -> None:
    zero = ctypes.c_ulong(0)
    _check_syscall_result(_libc.prctl(option, ctypes.c_ulong(value), zero, zero, zero))


def set_dumpable() -> None:
    """Make this process dumpable again after a UID change, so that its user owns its files in /proc."""
    _prctl(_PR_SET_DUMPABLE, 1)


def make_timers_exact() -> None:
    """Wake the calling thread on time. Linux otherwise adds up to 50 microseconds to each sleep."""
    _prctl(_PR_SET_TIMERSLACK, 1)


def set_parent_death_signal() -> None:
    """Have this process killed when the thread that started it ends (prctl(2), PR_SET_PDEATHSIG)."""
    _prctl(_PR_SET_PDEATHSIG, _SIGKILL)


def adopt_orphans() -> None:
    """Make this process the parent of its descendants whose parents end (PR_SET_CHILD_SUBREAPER)."""
    _prctl(_PR_SET_CHILD_SUBREAPER, 1)


def ptrace(request: int, thread: int, address: int, data: int) -> int:
    """Make a request of ptrace(2), and return its result, which may be a word of the traced thread."""
    _libc.ptrace.restype = ctypes.c_long
    ctypes.set_errno(0)
    result = int(_libc.ptrace(request, thread, ctypes.c_long(address), ctypes.c_long(data)))
    return _check_syscall_result(result, "ptrace") if ctypes.get_errno() else result


def disable_aslr() -> bool:
    """Turn off address space randomization for the next exec (personality(2)). Return True on success."""
    return bool(_libc.personality(_ADDR_NO_RANDOMIZE) >= 0)


def current_processor() -> int:
    """Return the number of the processor that runs this thread (sched_getcpu(3))."""
    return _check_syscall_result(_libc.sched_getcpu())


def set_no_new_privs() -> None:
    """Keep all programs that this process starts from gaining privileges (prctl(2), PR_SET_NO_NEW_PRIVS)."""
    _prctl(_PR_SET_NO_NEW_PRIVS, 1)


def set_seccomp_filter(program: bytes) -> None:
    """Install a BPF program as the seccomp filter of this process (seccomp(2))."""
    kept = ctypes.create_string_buffer(program)
    described = struct.pack("HP", len(program) // 8, ctypes.addressof(kept))
    _check_syscall_result(_libc.prctl(_PR_SET_SECCOMP, ctypes.c_ulong(_SECCOMP_MODE_FILTER), described))


def add_seccomp_listener(program: bytes, flags: int) -> int:
    """Install a BPF program as a seccomp filter of this thread.

    Return the file descriptor on which a supervisor receives the filtered calls (seccomp_unotify(2)).
    """
    kept = ctypes.create_string_buffer(program)
    described = struct.pack("HP", len(program) // 8, ctypes.addressof(kept))
    return _check_syscall_result(_libc.syscall(_SECCOMP, _SECCOMP_SET_MODE_FILTER, flags, described))


def drop_capabilities() -> None:
    """Give up all capabilities (capset(2))."""
    # Else each exec by root would try to regain them, and reset the personality. Others have none to lose.
    with contextlib.suppress(PermissionError):
        _prctl(_PR_SET_SECUREBITS, _SECBIT_NOROOT)
    _check_syscall_result(_libc.capset(struct.pack("=Ii", _LINUX_CAPABILITY_VERSION_3, 0), bytes(24)))


def join_session_keyring() -> None:
    """Switch this process to a new, empty session keyring (keyctl(2)).

    The process thereby gives up the keys of the user's session, such as those for encrypted directories.
    """
    try:
        _check_syscall_result(_libc.syscall(_KEYCTL, _KEYCTL_JOIN_SESSION_KEYRING, None))
    except OSError as error:
        # Docker's seccomp profile refuses keyctl, and some kernels lack it. Then no child can use keys.
        if error.errno not in (errno.EPERM, errno.ENOSYS):
            raise


def make_malloc_keep_freed_memory() -> None:
    """Let malloc keep up to 16 MiB of freed memory for reuse.

    By default, glibc returns freed memory beyond 128 KiB to the kernel. Queues of large frames constantly
    grow and shrink by more than that, so that copying a frame would cause a page fault for each page.
    """
    if hasattr(_libc, "mallopt"):
        _libc.mallopt(_M_TRIM_THRESHOLD, 16 << 20)
        _libc.mallopt(_M_MMAP_THRESHOLD, 1 << 20)


def return_freed_memory() -> None:
    """Have malloc give its free pages back to the kernel (malloc_trim(3))."""
    if hasattr(_libc, "malloc_trim"):
        _libc.malloc_trim(0)


def limit_malloc_to_one_arena() -> None:
    """Limit malloc to one arena. Otherwise glibc reserves 64 MiB of address space for each thread."""
    if hasattr(_libc, "mallopt"):
        _libc.mallopt(_M_ARENA_MAX, 1)
