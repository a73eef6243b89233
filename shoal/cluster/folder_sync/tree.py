"""Reads and changes the files below one folder. No symlink is followed, since containers can make any."""

import errno
import fcntl
import os
import posixpath
import secrets
import shutil
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from shoal.system.linux import syscalls
from shoal.system.linux.reserved_space import data_extents

CHUNK_BYTES = 1 << 20
_ABSENT = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


class Entry(NamedTuple):
    """The state of a file, folder or symlink at one moment."""

    inode: tuple[int, int]
    mode: int
    owner: tuple[int, int]
    size: int
    modified_ns: int

    @classmethod
    def of(cls, status: os.stat_result) -> Entry:
        """Return the entry for a status. The size and time of a folder tell nothing, so they are 0."""
        inode, owner = (status.st_dev, status.st_ino), (status.st_uid, status.st_gid)
        if stat.S_ISDIR(status.st_mode):
            return cls(inode, status.st_mode, owner, 0, 0)
        return cls(inode, status.st_mode, owner, status.st_size, status.st_mtime_ns)


def is_folder(entry: Entry | None) -> bool:
    """Return whether an entry exists, and is a folder."""
    return entry is not None and stat.S_ISDIR(entry.mode)


def is_file(entry: Entry | None) -> bool:
    """Return whether an entry exists, and is a regular file."""
    return entry is not None and stat.S_ISREG(entry.mode)


def is_same_inode(one: Entry | None, other: Entry | None) -> bool:
    """Return whether two entries exist, and are the same file."""
    return one is not None and other is not None and one.inode == other.inode


def has_changed(before: Entry | None, now: Entry | None) -> bool:
    """Return whether a path has another content now. Its mode and owner do not count."""
    if before is None or now is None:
        return before is not now
    return (before.inode, before.size, before.modified_ns) != (now.inode, now.size, now.modified_ns)


class Tree:
    """The files below the folder ``root``, by their relative paths. The methods raise OSError."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self._root = os.open(root, os.O_PATH | os.O_DIRECTORY)

    def close(self) -> None:
        """Release the folder."""
        os.close(self._root)

    @contextmanager
    def opened(self, path: str, flags: int = os.O_PATH) -> Iterator[int]:
        """Open a path, or the root for ""."""
        opened = syscalls.open_beneath(self._root, path or ".", flags, follows_links=False)
        try:
            yield opened
        finally:
            os.close(opened)

    @contextmanager
    def _reached(self, path: str) -> Iterator[str]:
        """Yield a name for a path that no later symlink can lead to another folder."""
        parent, name = posixpath.split(path)
        with self.opened(parent) as folder:
            yield f"/proc/self/fd/{folder}/{name}"

    def entry(self, path: str) -> Entry | None:
        """Return the state of a path; None if it is missing."""
        try:
            with self._reached(path) as name:
                return Entry.of(os.lstat(name))
        except OSError as error:
            if error.errno in _ABSENT:
                return None
            raise

    def entries_in(self, path: str) -> dict[str, Entry]:
        """Return the entries of a folder by their paths; none if it is no folder."""
        found = {}
        try:
            with self.opened(path, os.O_RDONLY | os.O_DIRECTORY) as folder, os.scandir(folder) as entries:
                for entry in entries:
                    try:
                        found[f"{path}/{entry.name}"] = Entry.of(entry.stat(follow_symlinks=False))
                    except FileNotFoundError:
                        continue
        except OSError as error:
            if error.errno not in _ABSENT:
                raise
        return found

    def beginning_of(self, path: str, size: int) -> bytes:
        """Return the first bytes of a regular file."""
        with self.opened(path, os.O_RDONLY | os.O_NONBLOCK) as file:
            return os.read(file, size)

    def is_open_for_writing(self, path: str) -> bool:
        """Return whether any process may have a file open for writing. This process must ignore SIGIO."""
        try:
            with self.opened(path, os.O_RDONLY | os.O_NONBLOCK) as file:
                fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)  # closing the file ends the lease
        except OSError:
            return True
        return False

    def remove(self, path: str) -> None:
        """Remove a file, or a folder if it is empty."""
        with suppress(FileNotFoundError), self._reached(path) as name:
            try:
                os.unlink(name)
            except IsADirectoryError:
                os.rmdir(name)

    def remove_unchanged(self, path: str, entry: Entry | None) -> None:
        """Remove a path, unless somebody has written it since it had the state ``entry``."""
        self._require_state(path, entry)
        if entry is not None:
            self.remove(path)

    def _require_state(self, path: str, entry: Entry | None) -> None:
        if has_changed(entry, self.entry(path)):
            raise FileExistsError(errno.EEXIST, "it has changed meanwhile", path)

    def remove_all(self, path: str) -> None:
        """Remove a path with all that is in it."""
        if is_folder(entry := self.entry(path)):
            with self._reached(path) as name:
                shutil.rmtree(name)
        elif entry is not None:
            self.remove(path)

    def make_folder(self, path: str, like: Entry) -> None:
        """Create a folder with the mode and owner of another."""
        with self._reached(path) as name:
            os.mkdir(name, 0o700)
        self.set_rights(path, like)

    def set_rights(self, path: str, like: Entry) -> None:
        """Give a path the mode and owner of an entry."""
        with self._reached(path) as name, suppress(OSError):  # containers may lack that user
            os.lchown(name, *like.owner)
        if not stat.S_ISLNK(like.mode):
            with self.opened(path) as opened:
                os.chmod(f"/proc/self/fd/{opened}", stat.S_IMODE(like.mode))

    def link_from(self, source: Tree, path: str, *, replaces: bool | Entry) -> bool:
        """Give a file of another tree the same path in this one; return False if the disks forbid that."""
        with source._reached(path) as origin, self._creating(path, replaces=replaces) as name:
            try:
                os.link(origin, name, follow_symlinks=False)
            except OSError as error:
                if error.errno in (errno.EEXIST, *_ABSENT):
                    raise
                return False
        return True

    def copy_from(self, source: Tree, path: str, entry: Entry, *, replaces: bool | Entry) -> None:
        """Copy a file or a symlink of another tree to a new inode."""
        if not (stat.S_ISLNK(entry.mode) or is_file(entry)):
            raise OSError(errno.EXDEV, "a socket or a pipe cannot be copied", path)
        with source._reached(path) as origin, self._creating(path, replaces=replaces) as name:
            if stat.S_ISLNK(entry.mode):
                os.symlink(os.readlink(origin), name)
                return
            with source.opened(path, os.O_RDONLY | os.O_NONBLOCK) as read, open(name, "xb") as written:
                try:
                    with suppress(OSError):
                        os.fchown(written.fileno(), *entry.owner)
                    os.fchmod(written.fileno(), stat.S_IMODE(entry.mode))
                    _copy_content(read, written.fileno(), data_extents(read), entry)
                except OSError:
                    os.unlink(name)  # or the part would count as a new version, and replace the whole
                    raise

    def rewrite_from(self, source: Tree, path: str, entry: Entry) -> None:
        """Copy a file of another tree into the inode that its path has here, which programs may have open."""
        with (
            source.opened(path, os.O_RDONLY | os.O_NONBLOCK) as read,
            self.opened(path, os.O_WRONLY | os.O_NONBLOCK) as written,
        ):
            _copy_content(read, written, [(0, entry.size)], entry)

    @contextmanager
    def _creating(self, path: str, *, replaces: bool | Entry) -> Iterator[str]:
        """Yield the name under which to create a file. With ``replaces``, it is then renamed to the path.

        If that is an entry, the path must still have this state, since a copy can take long.
        """
        with self._reached(path) as name:
            if not replaces:
                yield name
                return
            new = f"{posixpath.dirname(name)}/.shoal-{secrets.token_hex(4)}"
            try:
                yield new
                if isinstance(replaces, Entry):
                    self._require_state(path, replaces)
                if os.path.lexists(new):
                    os.rename(new, name)
            finally:
                with suppress(FileNotFoundError):
                    os.unlink(new)


def _copy_content(read: int, written: int, extents: list[tuple[int, int]], entry: Entry) -> None:
    for start, end in extents:
        position = start
        while position < end and (data := os.pread(read, min(end - position, CHUNK_BYTES), position)):
            position += os.pwrite(written, data, position)
    os.ftruncate(written, entry.size)
    with suppress(PermissionError):
        os.utime(written, ns=(entry.modified_ns, entry.modified_ns))
