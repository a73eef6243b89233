"""Copies a folder of the user so that her tests find in the copy what they find in the folder."""

import os
import shutil
import stat
import threading
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from shoal.node.builtin_images.machine import mount_points
from shoal.system.linux.reserved_space import data_extents
from shoal.system.machine import timeouts
from shoal.system.machine.room import free_disk_bytes

FILES_MAX, BYTES_MAX, COPY_S_MAX = 200_000, 2 << 30, 60.0
"""Beyond these limits, a copy for each view would cost more than it saves."""
DISK_RESERVE_BYTES = 500 << 20
"""Copies leave this much of the disk to the first copy of the project, and to the user."""
BLOCK_BYTES, CHUNK_BYTES = 4096, 16 << 20
"""The least room that an entry is taken to need, and how much is copied between two looks at the time."""
Inode = tuple[int, int]
"""The numbers of a device, and of a file on it."""


class CannotCopy(OSError):
    """A copy would be too large or incomplete. The message says why."""


def require_disk_space(place: Path, needed_bytes: int, what: str) -> None:
    """Raise CannotCopy unless the disk of the folder ``place`` can spare so many bytes."""
    free_bytes = free_disk_bytes(place)
    if free_bytes < needed_bytes + DISK_RESERVE_BYTES:
        raise CannotCopy(
            f"{what} needs {needed_bytes >> 20} MiB and a reserve of {DISK_RESERVE_BYTES >> 20} MiB, "
            f"but the disk of {place} has only {free_bytes >> 20} MiB free"
        )


def copy_folder(source: Path, target: Path, emptied: Collection[Path], cancelled: threading.Event) -> None:
    """Copy a folder to the new path ``target``, but without the content of the folders ``emptied``.

    The copy keeps holes, hard links, symlinks, modes and times. Nobody listens at its sockets, and what the
    user cannot read is empty and unreadable. Files that vanish meanwhile are left out. Raises OSError.
    """
    for mount in mount_points():
        if source in mount.parents:
            raise CannotCopy(f"{source} cannot be copied for the tests, since it holds the mount {mount}")
    target.parent.mkdir(parents=True, exist_ok=True)
    try:
        _FolderCopy(source, target, {str(path) for path in emptied}, cancelled).make()
    except OSError:
        shutil.rmtree(target, ignore_errors=True)
        raise


def _inode_of(status: os.stat_result) -> Inode:
    return status.st_dev, status.st_ino


@dataclass
class _FolderCopy:
    source: Path
    target: Path
    emptied: set[str]
    cancelled: threading.Event
    deadline: timeouts.Deadline = field(default_factory=lambda: timeouts.Deadline(COPY_S_MAX))
    unreadable: set[Inode] = field(default_factory=set)
    first_links: dict[Inode, str] = field(default_factory=dict)
    """The copy of each file that has several names."""

    def make(self) -> None:
        entries = self._list_within_limits()
        for path, status in entries:
            self._check_time()
            with suppress(FileNotFoundError):
                self._copy_entry(path, status)
        for path, status in reversed(entries):  # a folder's mode may forbid changes inside
            with suppress(FileNotFoundError):
                self._copy_attributes(path, status)

    def _check_time(self) -> None:
        if self.cancelled.is_set():
            raise CannotCopy(f"the copy of {self.source} was cancelled")
        if self.deadline.is_over():
            raise CannotCopy(f"{self.source} cannot be copied within {COPY_S_MAX:g} s")

    def _list_within_limits(self) -> list[tuple[str, os.stat_result]]:
        """Return all entries, each folder before its content. Raises CannotCopy."""
        entries, counted, total_bytes = [], set(), 0
        for path, status in self._walk():
            self._check_time()
            entries.append((path, status))
            if _inode_of(status) not in counted:
                counted.add(_inode_of(status))
                total_bytes += max(BLOCK_BYTES, status.st_blocks * 512)
            if len(entries) > FILES_MAX or total_bytes > BYTES_MAX:
                raise CannotCopy(
                    f"{self.source} is too large to copy for the tests: "
                    f"it has more than {FILES_MAX:,} files or {BYTES_MAX >> 30} GiB"
                )
        require_disk_space(self.target.parent, total_bytes, f"a copy of {self.source}")
        return entries

    def _walk(self) -> Iterator[tuple[str, os.stat_result]]:
        paths = [str(self.source)]
        while paths:
            path = paths.pop()
            with suppress(FileNotFoundError, NotADirectoryError):
                status = os.lstat(path)
                if stat.S_ISDIR(status.st_mode) and path not in self.emptied:
                    paths += self._content_of(path, status)
                yield path, status

    def _content_of(self, folder: str, status: os.stat_result) -> list[str]:
        if not os.access(folder, os.X_OK):
            self.unreadable.add(_inode_of(status))
            return []
        try:
            return [os.path.join(folder, name) for name in os.listdir(folder)]
        except PermissionError:
            raise CannotCopy(
                f"your tests can use the files in {folder}, but Shoal cannot list them"
            ) from None

    def _copy_path(self, path: str) -> str:
        return f"{self.target}{path.removeprefix(str(self.source))}"

    def _copy_entry(self, path: str, status: os.stat_result) -> None:
        copy, inode, mode = self._copy_path(path), _inode_of(status), status.st_mode
        if stat.S_ISDIR(mode):
            os.mkdir(copy, 0o700)
            return
        if inode in self.first_links:
            os.link(self.first_links[inode], copy, follow_symlinks=False)
        elif stat.S_ISLNK(mode):
            os.symlink(os.readlink(path), copy)
        elif stat.S_ISREG(mode):
            self._copy_file(path, copy, status)
        else:
            os.mknod(copy, mode, status.st_rdev)
        if status.st_nlink > 1:
            self.first_links[inode] = copy

    def _copy_file(self, path: str, copy: str, status: os.stat_result) -> None:
        try:
            original = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)  # it may be a FIFO by now
        except PermissionError:
            self.unreadable.add(_inode_of(status))
            Path(copy).touch()
            return
        with open(original, "rb", buffering=0), open(copy, "xb", buffering=0) as written:
            for start, end in data_extents(original):
                position = written.seek(start)
                while sent := os.sendfile(
                    written.fileno(), original, position, min(end - position, CHUNK_BYTES)
                ):
                    position += sent
                    self._check_time()
            written.truncate(os.fstat(original).st_size)

    def _copy_attributes(self, path: str, status: os.stat_result) -> None:
        copy = self._copy_path(path)
        with suppress(OSError):  # only root can give a file away
            os.chown(copy, status.st_uid, status.st_gid, follow_symlinks=False)
        os.utime(copy, ns=(status.st_atime_ns, status.st_mtime_ns), follow_symlinks=False)
        if not stat.S_ISLNK(status.st_mode):
            is_unreadable = _inode_of(status) in self.unreadable
            os.chmod(copy, 0 if is_unreadable else stat.S_IMODE(status.st_mode))
