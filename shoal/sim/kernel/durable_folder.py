"""Remembers what of a folder is on the disk, and takes the rest away when the power fails."""

from __future__ import annotations

import os
import random
import shutil
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from shoal.linux import syscalls
from shoal.sim.kernel.durability import (
    ROOT,
    Content,
    Entry,
    FileTree,
    after_power_failure,
    names_with,
)
from shoal.sim.kernel.opened_inside import OpenedInside


class DurableFolder:
    """The record of one folder. What is there at first counts as synced.

    The folder must lie in memory (tmpfs): other file systems soon use the number of a removed file again.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._names: dict[Entry, int] = {}
        self._contents: dict[int, Content] = {}
        self._emptied: set[int] = set()
        self.all_synced()

    def all_synced(self) -> None:
        """Everything is on the disk, as after sync(2)."""
        now = self._read()
        self._names, self._contents = dict(now.names), dict(now.contents)
        self._emptied.clear()

    def emptied(self, path: str) -> None:
        """A program truncates a file to nothing, as open(path, "w") does. Paths begin at the folder."""
        with suppress(OSError):
            self._emptied.add(self._number(path))

    def synced(self, path: str) -> None:
        """A program has called fsync for a file or directory, or has written with O_SYNC.

        A new file's name comes to the disk with the file, the new name of an old one with its directory.
        """
        try:
            with OpenedInside(self._folder, path, os.O_RDONLY | os.O_NONBLOCK) as opened:
                number, content = self._number(path), _content_of(opened)
        except OSError:
            return  # it was removed while it was open, or is no file
        if content is None or number not in self._contents:
            self._names_synced(path, number, with_all=content is None)
        self._contents[number] = content
        self._emptied.discard(number)

    def _names_synced(self, path: str, number: int, *, with_all: bool) -> None:
        """The name of a new file or directory is on the disk, and with it all that it depends on."""
        names = {entry: inside for _, entry, inside in self._walk()}
        wanted = {entry for entry in {*names, *self._names} if with_all and entry[0] == number}
        while path.strip("/") and number not in self._contents:
            path, _, name = path.rstrip("/").rpartition("/")
            number = self._number(path)
            wanted.add((number, name))
        self._names = names_with(self._names, names, lambda change: not wanted.isdisjoint(change))
        kinds = {inside: place for place, _, inside in self._walk()}
        for inside in {*self._names.values()} - {*self._contents}:
            self._contents[inside] = None if kinds[inside].is_dir() else b""
        named = {*self._names.values()}
        self._contents = {inside: content for inside, content in self._contents.items() if inside in named}

    def power_failed(self, chance: random.Random) -> None:
        """Change the folder into what is left, and begin anew with that."""
        durable = FileTree(self._names, self._contents)
        left = after_power_failure(durable, self._read(), self._emptied, chance)
        kept = {self._place(path): content for path, content in left.items()}
        for place in reversed([place for place, _, _ in self._walk()]):
            if place not in kept or (kept[place] is None) != _is_directory(place):
                _remove(place)
        for place, content in kept.items():
            if not os.path.lexists(place) or _content(place) != content:
                _write(place, content)
        self.all_synced()

    def _place(self, path: str) -> Path:
        return self._folder / path.strip("/")

    def _number(self, path: str) -> int:
        """The number of a file or directory. Raises OSError."""
        if not path.strip("/"):
            return ROOT
        with OpenedInside(self._folder, path, syscalls.O_PATH) as opened:
            return os.fstat(opened).st_ino

    def _walk(self) -> Iterator[tuple[Path, Entry, int]]:
        """Yield the path, entry and number of all that is there, directories before what they contain."""
        found = [(self._folder, ROOT)]
        while found:
            place, number = found.pop()
            with os.scandir(place) as entries:
                for entry in sorted(entries, key=lambda entry: entry.name):
                    yield Path(entry.path), (number, entry.name), entry.inode()
                    if entry.is_dir(follow_symlinks=False):
                        found.append((Path(entry.path), entry.inode()))

    def _read(self) -> FileTree:
        names, contents = {}, {}
        for above, directories, files, opened in os.fwalk(self._folder):
            directory = ROOT if above == str(self._folder) else os.fstat(opened).st_ino
            for name in (*directories, *files):
                number = os.stat(name, dir_fd=opened, follow_symlinks=False).st_ino
                names[directory, name] = number
                contents[number] = _content(name, opened)
        return FileTree(names, contents)


def _is_directory(place: Path) -> bool:
    return stat.S_ISDIR(place.lstat().st_mode)


def _content(name: str | Path, directory: int | None = None) -> Content:
    """Read a file or link; None for a directory. Raises OSError."""
    mode = os.stat(name, dir_fd=directory, follow_symlinks=False).st_mode
    if stat.S_ISLNK(mode):
        return os.readlink(name, dir_fd=directory)
    if stat.S_ISDIR(mode):
        return None
    if not stat.S_ISREG(mode):
        return b""  # a pipe or socket: nothing in it outlives its programs
    opened = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=directory)
    try:
        return _content_of(opened)
    finally:
        os.close(opened)


def _content_of(opened: int) -> Content:
    """Read an open file; None for a directory."""
    if stat.S_ISDIR(os.fstat(opened).st_mode):
        return None
    with open(opened, "rb", closefd=False) as file:
        return file.read() or b""


def _remove(place: Path) -> None:
    if _is_directory(place):
        shutil.rmtree(place)
    else:
        place.unlink()


def _write(place: Path, content: Content) -> None:
    """Write a file in its place, with its owner; a new one belongs to the owner of its directory."""
    is_new = not os.path.lexists(place)
    if content is None:
        place.mkdir()
    elif isinstance(content, str):
        place.unlink(missing_ok=True)
        place.symlink_to(content)
    else:
        if place.is_symlink():
            place.unlink()
        place.write_bytes(content)
    if is_new and os.geteuid() == 0:
        above = place.parent.stat()
        os.chown(place, above.st_uid, above.st_gid, follow_symlinks=False)
