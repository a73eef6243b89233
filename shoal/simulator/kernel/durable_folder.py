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
from shoal.simulator.kernel.fd_in_root import FdInRoot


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
            self._emptied.add(self._inode(path))

    def unlinked(self, path: str) -> None:
        """A program has removed a file, and that is on the disk. Other changes of the directory are not."""
        parent, _, name = path.rpartition("/")
        with suppress(OSError):
            inode = self._names.pop((self._inode(parent), name), None)
            if inode is not None and inode not in self._names.values():
                del self._contents[inode], self._statuses[inode]

    def synced(self, path: str) -> None:
        """A program has called fsync for a file or directory, or has written with O_SYNC.

        A new file's name comes to the disk with the file, the new name of an old one with its directory.
        """
        try:
            with FdInRoot(self._folder, path, os.O_RDONLY | os.O_NONBLOCK) as fd:
                inode, content, status = self._inode(path), _content_of(fd), os.fstat(fd)
        except OSError:
            return  # it was removed while it was open, or is no file
        if (content is None or inode not in self._contents) and not self._adds_name(path, status):
            self._names_synced(path, inode, with_all=content is None)
        self._contents[inode], self._statuses[inode] = content, status
        self._emptied.discard(inode)

    def _adds_name(self, path: str, status: os.stat_result) -> bool:
        """Put the name of a new file on the disk, if no other change hangs on it. That needs no walk."""
        if not stat.S_ISREG(status.st_mode) or status.st_nlink > 1:
            return False
        *parent, name = path.strip("/").split("/")
        directory = ROOT
        for depth, part in enumerate(parent, 1):
            inode = self._inode("/".join(parent[:depth]))
            if self._names.get((directory, part)) != inode:
                return False
            directory = inode
        if (directory, name) in self._names or self._real_path(path).is_symlink():
            return False
        self._names[directory, name] = status.st_ino
        return True

    def _names_synced(self, path: str, inode: int, *, with_all: bool) -> None:
        """The name of a new file or directory is on the disk, and with it all that it depends on."""
        found = list(self._walk())
        names = {entry: inside.inode() for entry, inside in found}
        wanted = {entry for entry in {*names, *self._names} if with_all and entry[0] == inode}
        while path.strip("/") and inode not in self._contents:
            path, _, name = path.rstrip("/").rpartition("/")
            inode = self._inode(path)
            wanted.add((inode, name))
        self._names = names_with(self._names, names, lambda change: not wanted.isdisjoint(change))
        kinds = {inside.inode(): inside for _, inside in found}
        for inside in {*self._names.values()} - {*self._contents}:
            status = self._statuses[inside] = kinds[inside].stat(follow_symlinks=False)
            self._contents[inside] = b"" if stat.S_ISREG(status.st_mode) else _content(kinds[inside].path)
        named = {*self._names.values()}
        self._contents = {inside: content for inside, content in self._contents.items() if inside in named}
        self._statuses = {inside: status for inside, status in self._statuses.items() if inside in named}

    def power_failed(self, rng: random.Random) -> None:
        """Change the folder into what is left, and begin anew with that."""
        durable = FileTree(self._names, self._contents)
        now, statuses = self._read()
        left = after_power_failure(durable, now, self._emptied, rng)
        kept = {self._real_path(path): content for path, _, content in left}
        for location in reversed([Path(inside.path) for _, inside in self._walk()]):
            if location not in kept or (kept[location] is None) != _is_directory(location):
                _remove(location)
        for location, content in kept.items():
            if not os.path.lexists(location) or _content(location) != content:
                _write(location, content)
        for path, inode, content in [("", ROOT, None), *left]:
            is_old = inode not in statuses or now.contents.get(inode) != content == self._contents.get(inode)
            _restore(self._real_path(path), (self._statuses if is_old else statuses)[inode])
        self.all_synced()

    def _real_path(self, path: str) -> Path:
        return self._folder / path.strip("/")

    def _inode(self, path: str) -> int:
        """The number of a file or directory. Raises OSError."""
        if not path.strip("/"):
            return ROOT
        with FdInRoot(self._folder, path, syscalls.O_PATH) as fd:
            return os.fstat(fd).st_ino

    def _walk(self) -> Iterator[tuple[Entry, os.DirEntry[str]]]:
        """Yield all that is there, directories before what they contain."""
        found = [(str(self._folder), ROOT)]
        while found:
            path, inode = found.pop()
            with os.scandir(path) as entries:
                for entry in sorted(entries, key=lambda entry: entry.name):
                    yield (inode, entry.name), entry
                    if entry.is_dir(follow_symlinks=False):
                        found.append((entry.path, entry.inode()))

    def _read(self) -> tuple[FileTree, dict[int, os.stat_result]]:
        names, contents, statuses = {}, {}, {ROOT: self._folder.stat()}
        for parent, directories, files, fd in os.fwalk(self._folder):
            directory = ROOT if parent == str(self._folder) else os.fstat(fd).st_ino
            for name in (*directories, *files):
                status = os.stat(name, dir_fd=fd, follow_symlinks=False)
                names[directory, name] = inode = status.st_ino
                contents[inode], statuses[inode] = _content(name, fd), status
        return FileTree(names, contents), statuses


def _restore(path: Path, status: os.stat_result) -> None:
    """Give a file the mode and times that it had. To write it anew has changed them."""
    found = path.lstat()
    if found.st_mode != status.st_mode and stat.S_ISREG(found.st_mode):
        path.chmod(status.st_mode & 0o777)
    if found.st_mtime_ns != status.st_mtime_ns:
        os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns), follow_symlinks=False)


def _is_directory(path: Path) -> bool:
    return stat.S_ISDIR(path.lstat().st_mode)


def _content(name: str | Path, directory: int | None = None) -> Content:
    """Read a file or link; None for a directory. Raises OSError."""
    mode = os.stat(name, dir_fd=directory, follow_symlinks=False).st_mode
    if stat.S_ISLNK(mode):
        return os.readlink(name, dir_fd=directory)
    if stat.S_ISDIR(mode):
        return None
    if not stat.S_ISREG(mode):
        return b""  # a pipe or socket: nothing in it outlives its programs
    fd = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=directory)
    try:
        return _content_of(fd)
    finally:
        os.close(fd)


def _content_of(fd: int) -> Content:
    """Read an open file; None for a directory."""
    if stat.S_ISDIR(os.fstat(fd).st_mode):
        return None
    with open(fd, "rb", closefd=False) as file:
        return file.read() or b""


def _remove(path: Path) -> None:
    if _is_directory(path):
        shutil.rmtree(path)
    else:
        path.unlink()


def _write(path: Path, content: Content) -> None:
    """Write a file in its place, with its owner; a new one belongs to the owner of its directory."""
    is_new = not os.path.lexists(path)
    if content is None:
        path.mkdir()
    elif isinstance(content, str):
        path.unlink(missing_ok=True)
        path.symlink_to(content)
    else:
        if path.is_symlink():
            path.unlink()
        elif not is_new:
            path.chmod(0o600)  # it may be read-only
        path.write_bytes(content)
    if is_new and os.geteuid() == 0:
        parent = path.parent.stat()
        os.chown(path, parent.st_uid, parent.st_gid, follow_symlinks=False)
