"""Reports a program's syncs and truncations to the simulation, which decides what survives a power failure.

The real files are on a tmpfs, and are never synced. The simulation tracks what would be durable on a disk,
and may discard the rest when the host crashes.
"""

from __future__ import annotations

import builtins
import errno
import io
import json
import os
import posix
import stat
from typing import Any

from .....system.linux import syscalls
from ..link import simulation
from ..link.simulation import encode_path, queue_syscall
from ..threads.scheduler import count_busy_poll
from ..virtual_fds.descriptors import fd_of, fd_table, os_error
from . import crash_points, file_locks, file_times, file_writes
from .file_times import ModifiedPaths, absolute_path

SYNCED_WRITES = os.O_SYNC | os.O_DSYNC
SYNCED_WRITE = 2 | 4
"""RWF_DSYNC and RWF_SYNC of pwritev(2)."""
INODES_MAX = 65_536

_synchronous: dict[int, None] = {}
"""The inodes of the files that were opened with O_SYNC or O_DSYNC."""
_written: dict[str, None] = {}
"""The paths of those files that have been written since the last report to the simulation."""
_nameless: dict[int, None] = {}
"""The inodes of the files that were synced while they had no name (O_TMPFILE)."""


def _remember_inode(table: dict[int, None], inode: int) -> None:
    table[inode] = None
    if len(table) > INODES_MAX:
        del table[next(iter(table))]


def sync_path(path: str) -> None:
    """Sync the file or directory at an absolute path, or everything if the path is "". Raises OSError."""
    if simulation.connection >= 0:
        count_busy_poll()  # so time passes for a program that only syncs
        report_pending_writes()
        simulation.send_syscall_and_wait("synced", encode_path(path))


def sync_file(path: str, status: os.stat_result) -> None:
    """Report an fsync of the file with the stat result ``status`` to the simulator. Raises OSError.

    If the file is no longer at ``path``, it is looked up by its inode.
    """
    if simulation.connection < 0 or status.st_dev != ModifiedPaths.disk:
        return  # it is not on the simulated disk
    count_busy_poll()
    report_pending_writes()
    if not _is_same_file(path, status):
        path = _find_path_by_inode(status) if status.st_nlink else ""
    if path:
        simulation.send_syscall_and_wait("synced", encode_path(path))
    else:
        _remember_inode(_nameless, status.st_ino)


def _is_same_file(path: str, status: os.stat_result) -> bool:
    try:
        return os.path.samestat(posix.lstat(path), status)
    except OSError:
        return False


def _find_path_by_inode(status: os.stat_result) -> str:
    """Search the container's files for a path that has the inode of ``status``; "" if there is none."""
    locations = ["/"]
    for location in locations:
        try:
            there = posix.lstat(location)
            if os.path.samestat(there, status):
                return location
            if stat.S_ISDIR(there.st_mode) and there.st_dev == status.st_dev:
                locations += [os.path.join(location, name) for name in sorted(posix.listdir(location))]
        except PermissionError:
            continue
    return ""


def fsync(fd: Any) -> None:
    """Replace os.fsync and os.fdatasync: report the sync to the simulation."""
    fileno = fd_of(fd)
    if fileno not in fd_table:
        sync_file(file_times.path_of_fd(fileno), posix.fstat(fileno))
    elif fileno > 2:  # programs sync their output, too, which may be a file on a real host
        raise os_error(errno.EINVAL)


def sync() -> None:
    """Replace os.sync: report a sync of all files to the simulation."""
    sync_path("")


def mark_always_synced(path: str) -> None:
    """Treat all later writes as synced, for every file whose path starts with ``path``."""
    queue_syscall(json.dumps(["syncs_itself", encode_path(path)]))


def report_pending_writes() -> bool:
    """Give modified files their virtual timestamps, and tell the simulator about writes to O_SYNC files.

    The simulator treats those writes as synced. Return True if there were any to report, in which case this
    function has waited for the simulator's response.
    """
    file_times.timestamp_modified_files()
    if not _written:
        return False
    while _written:  # queued calls take no virtual time: the program may have acknowledged the writes
        queue_syscall(json.dumps(["synced", encode_path(_written.popitem()[0])]))
    simulation.send_syscall_and_wait("nothing")
    return True


def _record_synchronous_write(path: str, status: os.stat_result) -> None:
    if path and status.st_ino in _synchronous:
        fd = posix.open(path, os.O_RDONLY | syscalls.O_PATH)
        _written[file_times.path_of_fd(fd) or os.path.normpath(path)] = None  # with symlinks resolved
        posix.close(fd)


def _report_truncation(before: os.stat_result | None, fd: int) -> None:
    """Report to the simulator that opening ``fd`` has truncated its file.

    ``before`` is the file's stat result from before the open. If it is None, nothing is reported.
    """
    if before is not None:
        file_writes.report_resize(before, before.st_size, posix.fstat(fd).st_size)


def _os_open(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    """Replace os.open, tracking O_TRUNC, O_SYNC and files opened for writing."""
    crash_points.before_open(path, flags, dir_fd)
    before = file_writes.stat_if_regular(path, dir_fd) if flags & os.O_TRUNC else None
    fd = posix.open(path, flags, mode, dir_fd=dir_fd)
    _report_truncation(before, fd)
    if simulation.connection >= 0:
        file_locks.forget_stale_lock(fd)
        if flags & (file_times.WRITING | os.O_CREAT):
            file_times.record_open_for_writing(absolute_path(path, dir_fd))
        if flags & SYNCED_WRITES:
            _remember_inode(_synchronous, posix.fstat(fd).st_ino)
    return fd


def _link(src: Any, dst: Any, **named: Any) -> None:
    """Replace os.link. If an unnamed file (O_TMPFILE) was synced earlier, report its new path as synced."""
    posix.link(src, dst, **named)
    path = absolute_path(dst, named.get("dst_dir_fd"))
    if _nameless and posix.lstat(path).st_ino in _nameless:
        sync_path(os.path.realpath(path))


def install() -> None:
    """Patch the functions that sync or truncate files."""
    real_open, real_pwritev = io.open, os.pwritev

    def open_file(file: Any, mode: str = "r", *arguments: Any, **named: Any) -> Any:
        before = file_writes.stat_if_regular(file) if "w" in mode else None
        opened = real_open(file, mode, *arguments, **named)
        if not isinstance(file, int):
            _report_truncation(before, opened.fileno())
            file_locks.forget_stale_lock(opened.fileno())
        return opened

    def pwritev(fd: int, buffers: Any, offset: int, flags: int = 0, /) -> int:
        """Replace os.pwritev, honouring RWF_DSYNC and RWF_SYNC."""
        count = real_pwritev(fd, buffers, offset, flags)
        if flags & SYNCED_WRITE:
            fsync(fd)
        return count

    builtins.open = io.open = open_file
    os.open, os.link, os.pwritev = _os_open, _link, pwritev
    os.fsync = os.fdatasync = fsync
    os.sync = sync
    ModifiedPaths.on_write = _record_synchronous_write
    simulation.settle = report_pending_writes
