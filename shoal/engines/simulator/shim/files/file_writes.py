"""Wraps the calls that write or truncate a file, so that they fail on a full disk and report the new size.

The simulator needs the sizes for power failures, which cut a file back to an earlier size or to the end of a
sector.
"""

from __future__ import annotations

import builtins
import errno
import io
import os
import posix
import stat
from _weakref import ref
from collections.abc import Callable
from fcntl import F_GETFL
from fcntl import fcntl as _control
from typing import Any

from .....system.linux import reserved_space
from ..link import full_disk, simulation
from . import crash_points
from .file_status import PADDING
from .file_times import ModifiedPaths

OTHER_PARAMETERS = ("encoding", "errors", "newline", "closefd", "opener")
"""The positional parameters of io.open after ``buffering``."""
ANY_SIZE = 1 << 62


def stat_if_regular(file: Any, dir_fd: int | None = None) -> os.stat_result | None:
    """Return the status of a path or file descriptor, if it is a regular file."""
    try:
        status = posix.stat(file, dir_fd=dir_fd)
    except (OSError, TypeError, ValueError, OverflowError):
        return None  # the real function raises the error
    return status if stat.S_ISREG(status.st_mode) else None


def report_resize(status: os.stat_result, before: int, size: int, written: int = 0) -> None:
    """Report to the simulation that a write or truncation took a file from ``before`` to ``size`` bytes."""
    if (written or size != before) and status.st_dev == ModifiedPaths.disk and simulation.connection >= 0:
        simulation.queue_syscall(
            f'["resized",{status.st_ino + PADDING},{before},{max(0, size - written)},{size}]'
        )


def _write_limit_on_full_disk(fd: int, _data: Any = None, offset: int = -1, *_flags: int) -> int:
    """Return the file offset up to which a write needs no new blocks, and so succeeds even on a full disk."""
    if _control(fd, F_GETFL) & os.O_APPEND:
        offset = posix.fstat(fd).st_size
    elif offset < 0:
        offset = posix.lseek(fd, 0, os.SEEK_CUR)
    return offset + reserved_space.bytes_writable_without_allocating(fd, offset, ANY_SIZE)


def _fallocate_limit_on_full_disk(fd: int, offset: int, length: int) -> int:
    if reserved_space.bytes_writable_without_allocating(fd, offset, length) < length:
        raise full_disk.count_write_error()
    return ANY_SIZE


def _no_size_limit(*_arguments: Any) -> int:
    return ANY_SIZE  # a hole needs no block


def _wrap_write_call(call: Callable[..., Any], limit: Callable[..., int]) -> Callable[..., Any]:
    def write_and_report(*arguments: Any, **named: Any) -> Any:
        file: Any = arguments[0] if arguments else named.get("path")
        if isinstance(file, _FileIO):
            file = _FileIO.fileno(file)
        if (status := stat_if_regular(file)) is None:
            return call(*arguments, **named)
        crash_points.before_change("truncate" if limit is _no_size_limit else "write", file)
        if full_disk.error_number:
            most = limit(file, *arguments[1:]) if full_disk.error_number == errno.ENOSPC else 0
            result = full_disk.call_with_size_limit(lambda: call(*arguments, **named), most)
        else:
            result = call(*arguments, **named)
        report_resize(
            status,
            status.st_size,
            posix.stat(file).st_size,
            result if limit is _write_limit_on_full_disk else 0,
        )
        return result

    return write_and_report


_FileIO = io.FileIO


class TrackedFileIO(io.FileIO):
    """An io.FileIO whose writes and truncations obey disk faults, and are reported to the simulation."""

    write = _wrap_write_call(io.FileIO.write, _write_limit_on_full_disk)
    truncate = _wrap_write_call(io.FileIO.truncate, _no_size_limit)


def _patch_write_and_truncate(raw: Any) -> None:
    """Patch write and truncate on one raw file object, so that they obey simulated disk faults.

    The patches refer to the file only weakly, so that it is still closed when the program drops it.
    """
    weak, fd = ref(raw), raw.fileno()

    def raw_file() -> Any:
        return weak() or _FileIO(fd, "w", closefd=False)  # GC clears the reference before the last flush

    raw.write = lambda data: TrackedFileIO.write(
        raw_file(), data
    )  # the buffered layer looks up these attributes
    raw.truncate = lambda size=None: TrackedFileIO.truncate(raw_file(), size)


def install() -> None:
    """Patch the functions that write to real files."""
    real_open: Any = io.open

    def open_file(file: Any, mode: str = "r", buffering: int = -1, *arguments: Any, **named: Any) -> Any:
        if buffering == 0 and "b" in mode:
            given = {**dict(zip(OTHER_PARAMETERS, arguments)), **named}
            path = file if isinstance(file, int) else os.fspath(file)
            return TrackedFileIO(path, mode, given.get("closefd", True), given.get("opener"))
        opened = real_open(file, mode, buffering, *arguments, **named)
        if opened.writable():
            _patch_write_and_truncate(getattr(opened, "buffer", opened).raw)
        return opened

    builtins.open = io.open = open_file
    for name in ("write", "writev", "pwrite", "pwritev"):
        setattr(os, name, _wrap_write_call(getattr(os, name), _write_limit_on_full_disk))
    os.truncate, os.ftruncate = (
        _wrap_write_call(os.truncate, _no_size_limit),
        _wrap_write_call(os.ftruncate, _no_size_limit),
    )
    os.posix_fallocate = _wrap_write_call(os.posix_fallocate, _fallocate_limit_on_full_disk)
