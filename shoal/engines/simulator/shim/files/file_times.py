"""Gives the files that a program modifies timestamps in virtual time.

The real kernel stamps each write with the real time. Before virtual time advances, the shim overwrites such
timestamps with utime(2), so they survive a rename and other programs see them.

Python's audit events tell the shim which files to check. A file that was modified without such an event is
corrected at its next stat.
"""

from __future__ import annotations

import os
import posix
import stat
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from fcntl import F_GETFL
from fcntl import fcntl as _control
from typing import Any

from ..clocks.clock import NANOSECONDS, seconds_to_nanoseconds
from ..link import simulation
from ..link.simulation import Clock
from ..threads.scheduler import count_busy_poll

WRITING = os.O_WRONLY | os.O_RDWR
WATCHED_MAX = 4096
CHANGE_TIMES_MAX = 65_536
SHIM_FDS = 4
"""The real descriptors of a program without open files: 0, 1, 2 and the connection."""

_real_ns = time.time_ns
_FIRST_REAL_NS = _real_ns() - NANOSECONDS
"""A lower bound on real timestamps of programs' files, less a second for the kernel's coarse clock."""


class ModifiedPaths:
    """Tracks the modified paths whose real timestamps must still be replaced with virtual ones."""

    disk = -1
    """The st_dev of the container's own files."""
    has_proc = False
    written: dict[str, None] = {}  # noqa: RUF012 - one program, one table
    """Files that are open for writing, or were since the last `timestamp_modified_files`."""
    touched: dict[str, None] = {}  # noqa: RUF012
    """Directories and links that have changed."""
    relabelled: dict[str, None] = {}  # noqa: RUF012
    """Files with a new name, mode or owner: only their ctime changes."""
    is_stale = False
    """Whether `written` may be out of date."""
    on_write: Callable[[str, os.stat_result], None] = staticmethod(lambda path, found: None)
    """Called for each file whose content has changed."""
    on_open: Callable[[str], None] = staticmethod(lambda path: None)
    """Called for each file that is opened for writing, or gets a new name."""


_change_times: dict[tuple[int, int], tuple[int, int]] = {}
"""Virtual (mtime, ctime) by (device, inode). A ctime cannot be set, so it cannot be stored in the file."""


def is_real_timestamp(nanoseconds: int) -> bool:
    """Return whether a file timestamp comes from the machine's real clock."""
    return _FIRST_REAL_NS <= nanoseconds <= _real_ns() + NANOSECONDS


def virtual_ctime(status: os.stat_result) -> int:
    """Return a file's ctime in virtual nanoseconds: its last recorded metadata change, or else its mtime.

    The mtime in ``status`` must already be in virtual time.
    """
    modified, changed = _change_times.get((status.st_dev, status.st_ino), (None, 0))
    return changed if modified == status.st_mtime_ns else status.st_mtime_ns


def path_of_fd(fd: int) -> str:
    """Return the path of a file descriptor; "" if the file is unlinked, or if there is no /proc."""
    try:
        path = posix.readlink(f"/proc/self/fd/{fd}")
    except OSError:
        return ""
    return path if path.startswith("/") and not path.endswith(" (deleted)") else ""


def _working_directory() -> str:
    """Return the working directory; "" if it cannot be read, for example because its path is too long.

    /proc is preferred to getcwd, which would scan every parent directory of such a long path.
    """
    try:
        return posix.readlink("/proc/self/cwd") if ModifiedPaths.has_proc else posix.getcwd()
    except OSError:
        return ""


def absolute_path(path: Any, dir_fd: int | None = None) -> str:
    """Return the absolute path of a path or file descriptor; "" if it has none."""
    if isinstance(path, int):
        return path_of_fd(path)
    name = os.fsdecode(bytes(path) if isinstance(path, (bytearray, memoryview)) else path)
    if not name.startswith("/"):
        directory = _working_directory() if dir_fd is None or dir_fd < 0 else path_of_fd(dir_fd)
        if not directory:
            return ""
        name = f"{directory.rstrip('/')}/{name}"
    return "" if "\0" in name else name.rstrip("/") or "/"


def set_virtual_mtime(path: Any, status: os.stat_result, **how: Any) -> None:
    """Set a file's mtime to the current virtual time. Raises OSError.

    Keyword arguments, such as ``dir_fd``, are passed on to os.utime.
    """
    now = seconds_to_nanoseconds(Clock.wall)
    posix.utime(path, ns=(now if is_real_timestamp(status.st_atime_ns) else status.st_atime_ns, now), **how)
    if stat.S_ISREG(status.st_mode):
        ModifiedPaths.on_write(absolute_path(path, how.get("dir_fd")), status)


def timestamp_modified_files() -> None:
    """Set the timestamps of all newly modified files to the current virtual time.

    Call this before virtual time advances.
    """
    _timestamp_written_files()
    if ModifiedPaths.is_stale:
        ModifiedPaths.is_stale = False
        _timestamp_metadata_changes()
        ModifiedPaths.written = _paths_open_for_writing()
        _timestamp_written_files()  # now including unlinked files


def _timestamp_written_files() -> None:
    for path in ModifiedPaths.written:
        try:
            status = posix.stat(path)
            if is_real_timestamp(status.st_mtime_ns) and stat.S_ISREG(status.st_mode):
                set_virtual_mtime(path, status)
        except OSError:
            continue  # it is gone, or could not be opened


def _timestamp_metadata_changes() -> None:
    for path in ModifiedPaths.touched:
        with suppress(OSError):
            status = posix.lstat(path)
            if is_real_timestamp(status.st_mtime_ns) and status.st_dev == ModifiedPaths.disk:
                set_virtual_mtime(path, status, follow_symlinks=False)
    for path in ModifiedPaths.relabelled:
        with suppress(OSError):
            status = posix.stat(path)
            _change_times[status.st_dev, status.st_ino] = (
                status.st_mtime_ns,
                seconds_to_nanoseconds(Clock.wall),
            )
        if len(_change_times) > CHANGE_TIMES_MAX:
            del _change_times[next(iter(_change_times))]
    ModifiedPaths.touched.clear()
    ModifiedPaths.relabelled.clear()


def _paths_open_for_writing() -> dict[str, None]:
    """Return the present paths of the files that are open for writing."""
    try:
        if posix.stat("/proc/self/fd").st_size == SHIM_FDS:  # since Linux 6.2; the listing is slow
            return {}
        fds = posix.listdir("/proc/self/fd")
    except OSError:  # there is no /proc, or no free descriptor
        return dict.fromkeys(list(ModifiedPaths.written)[-WATCHED_MAX // 16 :])
    # The names of the shim's own pipe and socket differ from run to run, and would move objects in memory.
    own = [fd for fd in map(int, fds) if fd > 2 and fd != simulation.connection]
    return {path_of_fd(fd) or f"/proc/self/fd/{fd}": None for fd in own if _is_writable(fd)}


def _is_writable(fd: int) -> bool:
    try:
        return bool(_control(fd, F_GETFL) & WRITING)
    except OSError:  # it was the descriptor of the listing
        return False


def _mark_path_modified(table: dict[str, None], path: str) -> None:
    if path:
        table[path] = None
        ModifiedPaths.is_stale = True


def record_directory_entry_change(path: str) -> None:
    """Note that an absolute path is being created or removed, so its directory gets a virtual mtime later."""
    _mark_path_modified(ModifiedPaths.touched, path and f"{path.rpartition('/')[0]}/.")


def record_open_for_writing(path: str) -> None:
    """Note that an absolute path is being opened for writing, so that it gets a virtual mtime later."""
    ModifiedPaths.on_open(path)
    _mark_path_modified(ModifiedPaths.written, path)
    record_directory_entry_change(path)


def _on_create(path: Any, dir_fd: int | None) -> None:
    record_directory_entry_change(made := absolute_path(path, dir_fd))
    _mark_path_modified(ModifiedPaths.touched, made)


def _on_metadata_change(path: Any, dir_fd: int | None) -> None:
    _mark_path_modified(ModifiedPaths.relabelled, absolute_path(path, dir_fd))


def _on_rename(source: Any, target: Any, source_dir: int, target_dir: int) -> None:
    simulation.settle()  # while the paths are still right
    record_directory_entry_change(absolute_path(source, source_dir))
    record_open_for_writing(absolute_path(target, target_dir))
    _on_metadata_change(target, target_dir)


def _on_open(path: Any, mode: str | None, flags: int) -> None:
    if flags & WRITING and mode is not None:  # the event of os.open lacks dir_fd: see durability.py
        record_open_for_writing(absolute_path(path))


_EVENTS: dict[str, Callable[..., None]] = {
    "open": _on_open,
    "os.truncate": lambda path, length: record_open_for_writing(absolute_path(path)),
    "os.rename": _on_rename,
    "os.link": _on_rename,
    "os.mkdir": lambda path, mode, dir_fd: _on_create(path, dir_fd),
    "os.symlink": lambda target, path, dir_fd: _on_create(path, dir_fd),
    "os.remove": lambda path, dir_fd: record_directory_entry_change(absolute_path(path, dir_fd)),
    "os.rmdir": lambda path, dir_fd: record_directory_entry_change(absolute_path(path, dir_fd)),
    "os.chmod": lambda path, mode, dir_fd: _on_metadata_change(path, dir_fd),
    "os.chown": lambda path, user, group, dir_fd: _on_metadata_change(path, dir_fd),
}


def _audit_hook(event: str, arguments: tuple[Any, ...]) -> None:
    if event in _EVENTS:
        if event != "open":  # special_files.py has counted that
            count_busy_poll()  # the program may try to make a lock file in a loop
        if (
            len(ModifiedPaths.written) + len(ModifiedPaths.touched) + len(ModifiedPaths.relabelled)
            > WATCHED_MAX
        ):
            timestamp_modified_files()
        _EVENTS[event](*arguments)


def _utime(path: Any, times: Any = None, **named: Any) -> None:
    """Replace os.utime, with the virtual time as the default."""
    if times is None and "ns" not in named:
        named["ns"] = (seconds_to_nanoseconds(Clock.wall),) * 2
    timestamp_modified_files()  # the new time would hide a write
    posix.utime(path, times, **named)
    _on_metadata_change(path, named.get("dir_fd"))


def install() -> None:
    """Replace os.utime."""
    os.utime = _utime


def start_tracking_file_changes() -> None:
    """Start tracking the program's file changes. The working directory must be the container's root."""
    ModifiedPaths.disk = posix.stat(".").st_dev
    ModifiedPaths.has_proc = posix.access("/proc/self", os.F_OK)
    sys.addaudithook(_audit_hook)
