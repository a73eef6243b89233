"""Makes directory listings deterministic by sorting them by name: each file system has its own order."""

from __future__ import annotations

import os
from collections.abc import Iterator
from types import GenericAlias
from typing import Any

from ..threads.scheduler import count_busy_poll
from .file_status import inode_number
from .file_times import ModifiedPaths


class VirtualDirEntry:
    """Replaces os.DirEntry, whose stat() and inode() would return the real kernel's values."""

    __slots__ = ("_directory", "_real", "_status", "name", "path")

    def __init__(self, real: Any, directory: int | None) -> None:
        self.name, self.path = real.name, real.path
        self._real = real
        self._directory = directory
        self._status: dict[bool, os.stat_result] = {}

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def __fspath__(self) -> Any:
        return self.path

    def __repr__(self) -> str:
        return repr(self._real)

    def __class_getitem__(cls, kind: Any) -> Any:
        return GenericAlias(cls, kind)

    def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
        follows = follow_symlinks and self._real.is_symlink()
        if follows not in self._status:
            self._status[follows] = os.stat(self.path, dir_fd=self._directory, follow_symlinks=follows)
        return self._status[follows]

    def inode(self) -> int:
        try:
            return self.stat(follow_symlinks=False).st_ino
        except FileNotFoundError:  # it was removed after the listing
            return inode_number(ModifiedPaths.disk, self._real.inode())


class ScandirIterator:
    """The iterator and context manager that the patched os.scandir returns."""

    def __init__(self, entries: list[Any]) -> None:
        self._entries = iter(entries)

    def __iter__(self) -> Iterator[Any]:
        return self

    def __next__(self) -> Any:
        return next(self._entries)

    def __enter__(self) -> ScandirIterator:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._entries = iter(())


def install() -> None:
    """Patch os.listdir, os.scandir and os.DirEntry."""
    real_list, real_scan = os.listdir, os.scandir

    def sorted_listdir(path: Any = None) -> list[Any]:
        """Replace os.listdir, with sorted names."""
        count_busy_poll()  # the program may wait for a file in a loop
        return sorted(real_list(path))

    def sorted_scandir(path: Any = None) -> ScandirIterator:
        """Replace os.scandir, with entries sorted by name."""
        count_busy_poll()
        directory = path if isinstance(path, int) else None
        with real_scan(path) as entries:
            return ScandirIterator(
                [VirtualDirEntry(entry, directory) for entry in sorted(entries, key=lambda entry: entry.name)]
            )

    os.listdir, os.scandir = sorted_listdir, sorted_scandir  # type: ignore[assignment]
    os.DirEntry = VirtualDirEntry  # type: ignore[misc,assignment]
