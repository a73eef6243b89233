"""Makes file writes fail while the simulated disk is full or failing.

RLIMIT_FSIZE is set to 0, so the real kernel rejects the writes, including those of C libraries such as
SQLite. For Python code (file_writes.py), the limit is raised to the end of the blocks that a file has, and
EFBIG is translated to ENOSPC or EIO.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import errno
import os
import resource
from collections.abc import Callable
from typing import Any

error_number = 0
"""The errno of each write; 0 while the disk works."""
_refused = {"errors": 0, "signals": 0}
"""Counts of failed writes. Each one in Python raises an error. Those in C show only as SIGXFSZ, and several
in a row are coalesced.
"""


def pop_failed_write_count() -> int:
    """Return how many file writes have failed on a disk fault, and reset the count.

    The count may be too low, because consecutive failures in C code can be seen as one.
    """
    count = max(_refused.values())
    _refused.update(errors=0, signals=0)
    return count


def _count_sigxfsz(_number: int, _frame: object) -> None:
    _refused["signals"] += 1


def set_write_error(number: int) -> None:
    """Make the program's file writes fail with the errno ``number``, to simulate a disk fault.

    This works by setting RLIMIT_FSIZE to zero. If ``number`` is 0, writes are allowed again.
    """
    global error_number
    error_number = number
    pop_failed_write_count()
    _set_file_size_limit(0 if number else None)


def _set_file_size_limit(size: int | None) -> None:
    _, most = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (most if size is None or 0 <= most < size else size, most))


def count_write_error() -> OSError:
    """Count one write that fails on the current disk fault, and return the OSError to raise for it."""
    _refused["errors"] += 1
    return OSError(error_number, os.strerror(error_number))


def call_with_size_limit(call: Callable[[], Any], limit: int) -> Any:
    """During a disk fault, run ``call`` with file writes allowed up to the offset ``limit``.

    A write beyond the limit raises OSError with the fault's errno.
    """
    _set_file_size_limit(limit)
    try:
        return call()
    except OSError as error:
        if error.errno != errno.EFBIG:
            raise
    finally:
        _set_file_size_limit(0)
    raise count_write_error()


def install() -> None:
    """Install a SIGXFSZ handler, which counts the writes by C code that fail on a simulated disk fault."""
    _signal.signal(_signal.SIGXFSZ, _count_sigxfsz)
