"""Replaces stat and related functions, so that timestamps, inode numbers and devices are deterministic.

Real inode numbers depend on the earlier simulations in the process. The simulation numbers a host's files in
order of first access, so a number stays valid across programs.
"""

from __future__ import annotations

import os
import posix
from contextlib import suppress
from typing import Any

from ..clocks.clock import NANOSECONDS
from ..link import simulation
from ..support.arguments import c_int
from ..threads.scheduler import count_busy_poll
from ..virtual_fds.descriptors import fd_table
from . import file_times
from .file_times import ModifiedPaths, is_real_timestamp

MACHINE_NS = 1_735_689_600 * NANOSECONDS
"""The timestamp shown for the machine's own files: 2025-01-01, a year before a simulation begins."""
INODES_MAX = 1 << 18
OWN_DEVICE = 1
PADDING = 10**12
"""Added to real inode numbers so that their ints have one size. Otherwise they would shift heap addresses."""

_devices: dict[int, int] = {}
_inodes: dict[tuple[int, int], int] = {}
_last_inode = 1


def inode_number(device: int, inode: int) -> int:
    """Return the deterministic inode number that the program sees for a real inode."""
    global _last_inode
    key = device + PADDING, inode + PADDING
    if key not in _inodes:
        if len(_inodes) >= INODES_MAX:
            del _inodes[next(iter(_inodes))]
        _last_inode += 1
        _inodes[key] = (
            simulation.send_syscall_and_wait("inode", key[1]) if device == ModifiedPaths.disk else _last_inode
        )
    return _inodes[key]


def _is_read_only(path: Any, how: dict[str, Any]) -> bool:
    if isinstance(path, int):
        return bool(posix.statvfs(path).f_flag & os.ST_RDONLY)
    location = file_times.absolute_path(path, how.get("dir_fd"))
    try:
        mount = posix.statvfs(
            location if how.get("follow_symlinks", True) else os.path.dirname(location) or "/"
        )
    except OSError:  # dir_fd has no path
        return True
    return bool(mount.f_flag & os.ST_RDONLY)


def _virtual_timestamps(path: Any, real_status: os.stat_result, how: dict[str, Any]) -> tuple[int, int, int]:
    """Return the virtual atime, mtime and ctime of a file."""
    is_own = real_status.st_dev == ModifiedPaths.disk
    if not is_own and _is_read_only(path, how):
        return MACHINE_NS, MACHINE_NS, MACHINE_NS
    if ModifiedPaths.relabelled or (not is_own and is_real_timestamp(real_status.st_mtime_ns)):
        file_times.timestamp_modified_files()
        real_status = posix.stat(path, **how)
    if is_own and is_real_timestamp(real_status.st_mtime_ns):
        with suppress(OSError):  # it is on a read-only mount, or the jail setup created it
            file_times.set_virtual_mtime(path, real_status, **how)
            real_status = posix.stat(path, **how)
    if is_real_timestamp(real_status.st_mtime_ns):
        return MACHINE_NS, MACHINE_NS, MACHINE_NS
    accessed = (
        real_status.st_mtime_ns if is_real_timestamp(real_status.st_atime_ns) else real_status.st_atime_ns
    )
    return accessed, real_status.st_mtime_ns, file_times.virtual_ctime(real_status)


def virtual_stat(path: Any, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> os.stat_result:
    """Replace os.stat, with virtual timestamps and deterministic inode and device numbers."""
    how: dict[str, Any] = {"dir_fd": dir_fd, "follow_symlinks": follow_symlinks}
    if simulation.connection < 0:
        return posix.stat(path, **how)
    count_busy_poll()  # the program may wait for a file in a loop
    if isinstance(path, int) and path in fd_table:
        return fd_table[path].status()
    real_status = posix.stat(path, **how)
    times = _virtual_timestamps(path, real_status, how)
    fields: dict[str, float] = {
        name: getattr(real_status, name) for name in ("st_blksize", "st_blocks", "st_rdev")
    }
    for name, nanoseconds in zip(("st_atime", "st_mtime", "st_ctime"), times):
        fields[name], fields[f"{name}_ns"] = nanoseconds / NANOSECONDS, nanoseconds
    device = OWN_DEVICE
    if real_status.st_dev != ModifiedPaths.disk:
        device = _devices.setdefault(real_status.st_dev, OWN_DEVICE + 1 + len(_devices))
    seconds = (nanoseconds // NANOSECONDS for nanoseconds in times)
    inode = inode_number(real_status.st_dev, real_status.st_ino)
    return os.stat_result((real_status.st_mode, inode, device, *real_status[3:7], *seconds), fields)


def _lstat(path: Any, *, dir_fd: int | None = None) -> os.stat_result:
    """Replace os.lstat, with virtual timestamps and deterministic inode and device numbers."""
    return virtual_stat(path, dir_fd=dir_fd, follow_symlinks=False)


def _fstat(fd: int) -> os.stat_result:
    """Replace os.fstat, with virtual timestamps and deterministic inode and device numbers."""
    return virtual_stat(c_int(fd))


def _access(path: Any, mode: int, **named: Any) -> bool:
    """Replace os.access, so that virtual time advances if a program calls it in a busy loop."""
    count_busy_poll()
    return posix.access(path, mode, **named)


def install() -> None:
    """Patch os.stat, os.lstat, os.fstat and os.access."""
    os.stat, os.lstat, os.fstat = virtual_stat, _lstat, _fstat
    os.access = _access
