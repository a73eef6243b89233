"""Reports to the simulation the syncs that mmap, dbm.gnu and dbm.ndbm do in C. For SQLite, see sqlite.py."""

from __future__ import annotations

import os
import posix
from typing import Any

from ..files import durability, file_times, file_writes
from ..support.after_import import patch_after_import

NDBM_SUFFIXES = (".db", ".dir", ".pag")


def _patch_mmap(module: Any) -> None:
    real = module.mmap

    class Mapping(real):  # type: ignore[misc,valid-type]
        """Replaces mmap.mmap."""

        _file: tuple[str, os.stat_result] | None = None

        def __new__(cls, fileno: int, length: int, *arguments: Any, **named: Any) -> Any:
            self = super().__new__(cls, fileno, length, *arguments, **named)
            given = {**dict(zip(("flags", "prot", "access"), arguments)), **named}
            is_private = given.get("flags", 0) & module.MAP_PRIVATE
            if fileno >= 0 and not is_private and given.get("access") != module.ACCESS_COPY:
                self._file = file_times.path_of_fd(fileno), posix.fstat(fileno)
            return self

        def flush(self, *arguments: Any, **named: Any) -> None:
            """Flush the mapping, and report the whole file as synced."""
            super().flush(*arguments, **named)
            if self._file is not None:
                durability.sync_file(*self._file)

        def resize(self, size: int, /) -> None:
            """Resize the memory map and its file, and report the file's new size to the simulator."""
            before = 0 if self._file is None else self.size()
            super().resize(size)
            if self._file is not None:
                file_writes.report_resize(self._file[1], before, self.size())

    Mapping.__module__, Mapping.__name__ = "mmap", "mmap.mmap"  # as repr shows it
    module.mmap = Mapping


class SyncReportingDbm:
    """Wraps an open dbm.gnu or dbm.ndbm database, and tells the simulator whenever its files are synced.

    Closing the database counts as a sync.
    """

    def __init__(self, real: Any, paths: list[str], *, syncs_writes: bool) -> None:
        self._real = real
        self._paths = paths
        self._syncs_writes = syncs_writes

    def _sync(self) -> None:
        for path in self._paths:
            durability.sync_path(path)

    def __getattr__(self, name: str) -> Any:
        method = getattr(self._real, name)
        if name not in ("sync", "reorganize") and not (
            self._syncs_writes and name in ("setdefault", "clear")
        ):
            return method

        def call_and_sync(*arguments: Any) -> Any:
            result = method(*arguments)
            self._sync()
            return result

        return call_and_sync

    def close(self) -> None:
        self._real.close()
        self._sync()
        self._paths = []

    def __getitem__(self, key: Any) -> Any:
        return self._real[key]

    def __setitem__(self, key: Any, value: Any) -> None:
        self._real[key] = value
        if self._syncs_writes:
            self._sync()

    def __delitem__(self, key: Any) -> None:
        del self._real[key]
        if self._syncs_writes:
            self._sync()

    def __contains__(self, key: Any) -> bool:
        return key in self._real

    def __len__(self) -> int:
        return len(self._real)

    def __enter__(self) -> SyncReportingDbm:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()


def _patch_dbm(module: Any, suffixes: tuple[str, ...]) -> None:
    real_open = module.open

    def open_database(filename: Any, flags: str = "r", mode: int = 0o666, /) -> Any:
        """Replace dbm's open function, so that a writable database reports its syncs to the simulator."""
        real = real_open(filename, flags, mode)
        if flags.startswith("r"):
            return real
        names = [os.path.realpath(os.fsdecode(filename) + suffix) for suffix in suffixes]
        paths = [path for path in names if os.access(path, os.F_OK)]
        for path in paths:
            file_times.record_open_for_writing(path)
        return SyncReportingDbm(real, paths, syncs_writes="s" in flags)

    module.open = open_database


def install() -> None:
    """Patch mmap, dbm.gnu and dbm.ndbm when a program imports them."""
    patch_after_import("mmap", _patch_mmap)
    patch_after_import("_gdbm", lambda module: _patch_dbm(module, ("",)))
    patch_after_import("_dbm", lambda module: _patch_dbm(module, NDBM_SUFFIXES))
