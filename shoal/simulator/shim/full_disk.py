"""Lets writes to files fail while the simulation says that the disk is full.

The kernel refuses them, because files may have no bytes then (RLIMIT_FSIZE). So libraries in C, such as
SQLite, fail too. Python code gets the error of a full disk in place of "File too large".
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import builtins
import errno
import io
import os
import resource
from _weakref import ref
from collections.abc import Callable
from typing import Any

OTHER_PARAMETERS = ("encoding", "errors", "newline", "closefd", "opener")
"""Of io.open, after buffering."""
is_full = False
_refused = {"errors": 0, "signals": 0}
"""Failed writes. Python code sees each as an error. Those of C code show only as SIGXFSZ, of which several
in a row arrive as one."""


def take_refused() -> int:
    """Return how many writes have failed since the last call, at least."""
    count = max(_refused.values())
    _refused.update(errors=0, signals=0)
    return count


def _count_signal(_number: int, _frame: object) -> None:
    _refused["signals"] += 1


def change(full: bool) -> None:
    """The disk is full from now on, or has room again."""
    global is_full
    is_full = full
    take_refused()
    _, most = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (0 if full else most, most))


def _with_enospc(write: Callable[..., Any]) -> Callable[..., Any]:
    def checked(*arguments: Any) -> Any:
        try:
            return write(*arguments)
        except OSError as error:
            if not (is_full and error.errno == errno.EFBIG):
                raise
        _refused["errors"] += 1
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    return checked


class Unbuffered(io.FileIO):
    """See io.FileIO."""

    write = _with_enospc(io.FileIO.write)


def _writer(raw: io.FileIO) -> Callable[[Any], Any]:
    """Return what writes to a file, and does not hold it: or a file that nobody uses would stay open."""
    weak, same = ref(raw), Unbuffered(raw.fileno(), "w", closefd=False)

    def write(data: Any) -> Any:
        if (file := weak()) is not None and file.closed:
            raise ValueError("I/O operation on closed file")
        return same.write(data)

    return write


def install() -> None:
    """Replace what writes to real files."""
    _signal.signal(_signal.SIGXFSZ, _count_signal)
    real_open: Any = io.open

    def open_file(file: Any, mode: str = "r", buffering: int = -1, *arguments: Any, **named: Any) -> Any:
        if buffering == 0 and "b" in mode:
            given = {**dict(zip(OTHER_PARAMETERS, arguments)), **named}  # noqa: B905 - some are not given
            path = file if isinstance(file, int) else os.fspath(file)
            return Unbuffered(path, mode, given.get("closefd", True), given.get("opener"))
        opened = real_open(file, mode, buffering, *arguments, **named)
        if opened.writable():
            raw = getattr(opened, "buffer", opened).raw
            raw.write = _writer(raw)  # the buffer writes through this name
        return opened

    builtins.open = io.open = open_file
    for name in ("write", "writev", "pwrite", "pwritev", "ftruncate", "posix_fallocate"):
        setattr(os, name, _with_enospc(getattr(os, name)))
