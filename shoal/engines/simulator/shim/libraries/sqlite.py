"""Gives SQLite virtual time, random numbers from the seed, and the simulated disk.

SQLite reaches the OS through tables of function pointers, its VFS (sqlite3_vfs and sqlite3_io_methods in
sqlite3.h). This module replaces some of them, so it does not matter how a database was opened.
"""

from __future__ import annotations

import ctypes
import os
import sys
from collections.abc import Callable
from ctypes import CFUNCTYPE, POINTER, c_char_p, c_double, c_int, c_int64, c_void_p
from functools import wraps
from typing import Any

from ..clocks import clock
from ..files import durability, file_times
from ..link import simulation
from ..process import randomness
from ..support.after_import import patch_after_import
from ..support.c_types import replace_methods
from ..threads.scheduler import Thread, Threads, count_busy_poll, defer_signal_handlers, wait_for

OK, SYNC_ERROR, DIRECTORY_SYNC_ERROR = 0, 1034, 1290
UNIX_EPOCH_MS, DAY_MS = 210_866_760_000_000, 86_400_000
"""In milliseconds. The epoch is counted from Julian day 0."""
WITHOUT_VFS = (
    "shoal: this Python hides the C functions of SQLite: its clock, random() and busy timeout are real, "
    "and a power failure can take what is in an attached database. Use your distribution's Python"
)
CONNECTION_METHODS = (
    "execute", "executemany", "executescript", "commit", "rollback", "close", "backup", "__exit__",
)  # fmt: skip
CURSOR_METHODS = ("execute", "executemany", "executescript", "fetchone", "fetchmany", "fetchall", "close")

_Open = CFUNCTYPE(c_int, c_void_p, c_void_p, c_void_p, c_int, c_void_p)
_Delete = CFUNCTYPE(c_int, c_void_p, c_char_p, c_int)
_Randomness = CFUNCTYPE(c_int, c_void_p, c_int, c_void_p)
_WithNumber = CFUNCTYPE(c_int, c_void_p, c_int)
_Days = CFUNCTYPE(c_int, c_void_p, POINTER(c_double))
_Milliseconds = CFUNCTYPE(c_int, c_void_p, POINTER(c_int64))


class _Vfs(ctypes.Structure):
    """The ctypes layout of the leading fields of sqlite3_vfs (version 2), SQLite's table of OS functions."""

    _fields_ = (
        ("numbers", c_int * 3),
        ("next", c_void_p),
        ("name", c_char_p),
        ("data", c_void_p),
        ("open", c_void_p),
        ("delete", c_void_p),
        ("others", c_void_p * 6),
        ("randomness", _Randomness),
        ("sleep", _WithNumber),
        ("days", _Days),
        ("last_error", c_void_p),
        ("milliseconds", _Milliseconds),
    )


class _IoMethods(ctypes.Structure):
    """The ctypes layout of sqlite3_io_methods (version 3), SQLite's table of functions for an open file."""

    _fields_ = (("version", c_int), ("before", c_void_p * 4), ("sync", _WithNumber), ("after", c_void_p * 13))


_kept: list[Any] = []
"""Keeps alive the objects that C code points to."""
_methods: dict[int, _IoMethods] = {}
"""Our copies of SQLite's tables, which are read-only, by the address of the original."""
_paths: dict[int, str] = {}
"""The path of each open file, by the address of its sqlite3_file."""
_synced: set[str] = set()
_users: dict[Any, Thread] = {}
"""The thread that is currently inside a call, by the id() of the connection."""


def _vfs_randomness(vfs: int, size: int, target: int) -> int:
    ctypes.memmove(target, randomness.random_bytes_for_c_library(size), size)
    return size


def _vfs_sleep(vfs: int, microseconds: int) -> int:
    with defer_signal_handlers():
        clock.sleep(microseconds / 1e6)
    return microseconds


def _julian_ms() -> int:
    with defer_signal_handlers():
        return UNIX_EPOCH_MS + int(clock.wall_time() * 1000)


def _vfs_current_time_ms(vfs: int, target: Any) -> int:
    target[0] = _julian_ms()
    return OK


def _vfs_current_time_days(vfs: int, target: Any) -> int:
    target[0] = _julian_ms() / DAY_MS
    return OK


def _sync_path(path: str, code: int) -> int:
    """Sync a path on the simulated disk. Return SQLITE_OK, or the SQLite error ``code`` on failure."""
    try:
        with defer_signal_handlers():
            durability.sync_path(path)
    except OSError:
        return code
    return OK


def _vfs_sync(file: int, flags: int) -> int:
    _synced.add(_paths[file])
    return _sync_path(_paths[file], SYNC_ERROR)


def _wrap_vfs_open(real: Any) -> Any:
    def open_file(vfs: int, name: int | None, file: int, flags: int, flags_out: int | None) -> int:
        code: int = real(vfs, name, file, flags, flags_out)
        table = c_void_p.from_address(file)
        if code == OK and name and table.value:  # a temporary file has no name
            if table.value not in _methods:
                _methods[table.value] = _IoMethods.from_buffer_copy(_IoMethods.from_address(table.value))
                _methods[table.value].sync = _WithNumber(_vfs_sync)
            table.value = ctypes.addressof(_methods[table.value])
            _paths[file] = os.fsdecode(ctypes.string_at(name))
            file_times.record_open_for_writing(_paths[file])
        return code

    return _Open(open_file)


def _wrap_vfs_delete(real: Any) -> Any:
    def delete(vfs: int, name: bytes, syncs_directory: int) -> int:
        code, path = int(real(vfs, name, 0)), os.fsdecode(name)
        file_times.record_directory_entry_change(path)
        if code == OK and path in _synced:
            # Only synchronous=EXTRA syncs the directory now. Otherwise the journal could come back, and undo
            # a commit. Make the unlink durable, so that programs with SQLite's defaults do not fail on that.
            _synced.remove(path)
            simulation.send_syscall_and_wait("unlinked", simulation.encode_path(path))
        if code == OK and syncs_directory:
            return _sync_path(os.path.dirname(path), DIRECTORY_SYNC_ERROR)
        return code

    return _Delete(delete)


def _replace_vfs(address: int | None) -> None:
    """Redirect SQLite's OS functions (its VFS) to virtual time, seeded randomness and the simulated disk.

    ``address`` points to the first sqlite3_vfs of SQLite's linked list. Only the "unix" entries are patched,
    since the in-memory VFS delegates to them.
    """
    while address:
        vfs = _Vfs.from_address(address)
        if vfs.name.startswith(b"unix"):
            opener, deleter = _wrap_vfs_open(_Open(vfs.open)), _wrap_vfs_delete(_Delete(vfs.delete))
            vfs.open, vfs.delete = ctypes.cast(opener, c_void_p), ctypes.cast(deleter, c_void_p)
            vfs.randomness, vfs.sleep = _Randomness(_vfs_randomness), _WithNumber(_vfs_sleep)
            vfs.days, vfs.milliseconds = _Days(_vfs_current_time_days), _Milliseconds(_vfs_current_time_ms)
            _kept.extend((vfs, opener, deleter))
        address = vfs.next


def _with_connection_lock(method: Any, connection_of: Callable[[Any], Any]) -> Any:
    """Wrap an sqlite3 method so that only one thread at a time uses a database connection.

    Other threads wait in the shim's scheduler, on virtual time, instead of blocking on SQLite's real mutex.
    """

    @wraps(method)
    def call(self: Any, /, *arguments: Any, **named: Any) -> Any:
        count_busy_poll()  # the program may poll the database in a loop
        key = id(connection_of(self))
        if _users.get(key) is Threads.current:
            return method(self, *arguments, **named)
        if key in _users:
            wait_for(None, lambda: key not in _users)
        _users[key] = Threads.current
        try:
            return method(self, *arguments, **named)
        finally:
            del _users[key]

    return call


def _mark_database_always_synced(event: str, arguments: tuple[Any, ...]) -> None:
    """An audit hook that makes all writes to a newly opened SQLite database count as synced.

    It is used only if this Python hides SQLite's C functions, so that the real syncs cannot be intercepted.
    """
    if event == "sqlite3.connect":
        name = os.fsdecode(arguments[0])
        if name.startswith("file:"):
            from urllib.parse import unquote, urlsplit

            name = unquote(urlsplit(name).path)
        if name and not name.startswith(":"):
            durability.mark_always_synced(os.path.realpath(name))


def _patch_sqlite_module(module: Any) -> None:
    for kind, names, connection_of in (
        (module.Connection, CONNECTION_METHODS, lambda connection: connection),
        (module.Cursor, CURSOR_METHODS, module.Cursor.connection.__get__),
    ):
        replace_methods(
            kind, {name: _with_connection_lock(getattr(kind, name), connection_of) for name in names}
        )
    find = getattr(ctypes.CDLL(getattr(module, "__file__", None)), "sqlite3_vfs_find", None)
    if find is None:
        print(WITHOUT_VFS, file=sys.stderr)
        sys.addaudithook(_mark_database_always_synced)
        return
    find.restype = c_void_p
    _replace_vfs(find(None))


def install() -> None:
    """Patch SQLite when a program imports it."""
    patch_after_import("_sqlite3", _patch_sqlite_module)
