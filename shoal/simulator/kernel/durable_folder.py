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
from shoal.simulator.kernel.durability import ROOT, Content, Entry, FileTree, after_power_failure, names_with
from shoal.simulator.kernel.opened_inside import OpenedInside


class DurableFolder:
    """The record of one folder. What is there at first counts as synced.

    The folder must lie in memory (tmpfs): other file systems soon use the number of a removed file again.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._names: dict[Entry, int] = {}
        self._contents: dict[int, Content] = {}
        self._statuses: dict[int, os.stat_result] = {}
        """The mode and times of what is on the disk."""
        self._emptied: set[int] = set()
        self.all_synced()

    def all_synced(self) -> None:
        """Everything is on the disk, as after sync(2)."""
        now, self._statuses = self._read()
        self._names, self._contents = dict(now.names), dict(now.contents)
        self._emptied.clear()

    def emptied(self, path: str) -> None:
        """A program truncates a file to nothing, as open(path, "w") does. Paths begin at the folder."""
        with suppress(OSError):
            self._emptied.add(self._number(path))

    def unlinked(self, path: str) -> None:
        """A program has removed a file, and that is on the disk. Other changes of the directory are not."""
        above, _, name = path.rpartition("/")
        with suppress(OSError):
            number = self._names.pop((self._number(above), name), None)
            if number is not None and number not in self._names.values():
                del self._contents[number], self._statuses[number]

    def synced(self, path: str) -> None:
        """A program has called fsync for a file or directory, or has written with O_SYNC.

        A new file's name comes to the disk with the file, the new name of an old one with its directory.
        """
        try:
            with OpenedInside(self._folder, path, os.O_RDONLY | os.O_NONBLOCK) as opened:
                number, content, status = self._number(path), _content_of(opened), os.fstat(opened)
        except OSError:
            return  # it was removed while it was open, or is no file
        if (content is None or number not in self._contents) and not self._adds_name(path, status):
            self._names_synced(path, number, with_all=content is None)
        self._contents[number], self._statuses[number] = content, status
        self._emptied.discard(number)

    def _adds_name(self, path: str, status: os.stat_result) -> bool:
        """Put the name of a new file on the disk, if no other change hangs on it. That needs no walk."""
        if not stat.S_ISREG(status.st_mode) or status.st_nlink > 1:
            return False
        *above, name = path.strip("/").split("/")
        directory = ROOT
        for depth, part in enumerate(above, 1):
            number = self._number("/".join(above[:depth]))
            if self._names.get((directory, part)) != number:
                return False
            directory = number
        if (directory, name) in self._names or self._place(path).is_symlink():
            return False
        self._names[directory, name] = status.st_ino
        return True

    def _names_synced(self, path: str, number: int, *, with_all: bool) -> None:
        """The name of a new file or directory is on the disk, and with it all that it depends on."""
        found = list(self._walk())
        names = {entry: inside.inode() for entry, inside in found}
        wanted = {entry for entry in {*names, *self._names} if with_all and entry[0] == number}
        while path.strip("/") and number not in self._contents:
            path, _, name = path.rstrip("/").rpartition("/")
            number = self._number(path)
            wanted.add((number, name))
        self._names = names_with(self._names, names, lambda change: not wanted.isdisjoint(change))
        kinds = {inside.inode(): inside for _, inside in found}
        for inside in {*self._names.values()} - {*self._contents}:
            status = self._statuses[inside] = kinds[inside].stat(follow_symlinks=False)
            self._contents[inside] = b"" if stat.S_ISREG(status.st_mode) else _content(kinds[inside].path)
        named = {*self._names.values()}
        self._contents = {inside: content for inside, content in self._contents.items() if inside in named}
        self._statuses = {inside: status for inside, status in self._statuses.items() if inside in named}

    def power_failed(self, chance: random.Random) -> None:
        """Change the folder into what is left, and begin anew with that."""
        durable = FileTree(self._names, self._contents)
        now, statuses = self._read()
        left = after_power_failure(durable, now, self._emptied, chance)
        kept = {self._place(path): content for path, _, content in left}
        for place in reversed([Path(inside.path) for _, inside in self._walk()]):
            if place not in kept or (kept[place] is None) != _is_directory(place):
                _remove(place)
        for place, content in kept.items():
            if not os.path.lexists(place) or _content(place) != content:
                _write(place, content)
        for path, number, content in [("", ROOT, None), *left]:
            is_old = number not in statuses or now.contents.get(number) != content == self._contents.get(
                number
            )
            _restore(self._place(path), (self._statuses if is_old else statuses)[number])
        self.all_synced()

    def _place(self, path: str) -> Path:
        return self._folder / path.strip("/")

    def _number(self, path: str) -> int:
        """The number of a file or directory. Raises OSError."""
        if not path.strip("/"):
            return ROOT
        with OpenedInside(self._folder, path, syscalls.O_PATH) as opened:
            return os.fstat(opened).st_ino

    def _walk(self) -> Iterator[tuple[Entry, os.DirEntry[str]]]:
        """Yield all that is there, directories before what they contain."""
        found = [(str(self._folder), ROOT)]
        while found:
            place, number = found.pop()
            with os.scandir(place) as entries:
                for entry in sorted(entries, key=lambda entry: entry.name):
                    yield (number, entry.name), entry
                    if entry.is_dir(follow_symlinks=False):
                        found.append((entry.path, entry.inode()))

    def _read(self) -> tuple[FileTree, dict[int, os.stat_result]]:
        names, contents, statuses = {}, {}, {ROOT: self._folder.stat()}
        for above, directories, files, opened in os.fwalk(self._folder):
            directory = ROOT if above == str(self._folder) else os.fstat(opened).st_ino
            for name in (*directories, *files):
                status = os.stat(name, dir_fd=opened, follow_symlinks=False)
                names[directory, name] = number = status.st_ino
                contents[number], statuses[number] = _content(name, opened), status
        return FileTree(names, contents), statuses


def _restore(place: Path, status: os.stat_result) -> None:
    """Give a file the mode and times that it had. To write it anew has changed them."""
    found = place.lstat()
    if found.st_mode != status.st_mode and stat.S_ISREG(found.st_mode):
        place.chmod(status.st_mode & 0o777)
    if found.st_mtime_ns != status.st_mtime_ns:
        os.utime(place, ns=(status.st_atime_ns, status.st_mtime_ns), follow_symlinks=False)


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
        elif not is_new:
            place.chmod(0o600)  # it may be read-only
        place.write_bytes(content)
    if is_new and os.geteuid() == 0:
        above = place.parent.stat()
        os.chown(place, above.st_uid, above.st_gid, follow_symlinks=False)
