"""Tracks which state of a directory is durable, and rolls back unsynced changes on a power failure."""

import os
import random
import shutil
import stat
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from shoal.engines.simulator.kernel.durability import (
    ROOT,
    Content,
    Entry,
    FileTree,
    UndoneChanges,
    apply_directory_entry_changes,
    files_after_power_failure,
    find_undone_changes,
)
from shoal.engines.simulator.kernel.fd_in_root import ChrootedFileDescriptor
from shoal.node.disk_faults.changed_names import UnsyncedDirectoryChanges
from shoal.node.disk_faults.torn_files import UNDO_BYTES_MAX, FileSizesSinceSync
from shoal.system.linux import syscalls

RESIZED_MAX = 100_000
"""The maximum number of unsynced files on a host whose size history is kept."""


class FolderSyncTracker:
    """Remembers the synced state of a directory tree, so that a power failure can undo unsynced changes.

    The initial content counts as synced. The directory must be on a tmpfs, because other file systems quickly
    reuse inode numbers. ``sizes`` maps the inode of each unsynced file to its size history, and is shared by
    all directories of a host.
    """

    def __init__(self, folder: Path, sizes: dict[int, FileSizesSinceSync]) -> None:
        self._folder, self._sizes = folder, sizes
        self._names: dict[Entry, int] = {}
        self._contents: dict[int, Content] = {}
        self._statuses: dict[int, os.stat_result] = {}
        """The durable mode and timestamps, by inode."""
        self._grown = 0
        """The bytes that were synced since the last look for removed files."""
        self.record_full_sync()

    def record_full_sync(self) -> None:
        """Record the whole current state as durable, as after sync(2)."""
        now, self._statuses = self._read_tree()
        self._names, self._contents = dict(now.names), dict(now.contents)
        for inode in now.contents:
            self._sizes.pop(inode, None)

    def record_resize(self, inode: int, before: int, start: int, size: int) -> None:
        """Record that a write or truncation has changed a file's size from ``before`` to ``size`` bytes.

        ``start`` is the offset at which the change began.
        """
        if inode not in self._sizes:
            if len(self._sizes) >= RESIZED_MAX:
                self._sizes.clear()
            self._sizes[inode] = FileSizesSinceSync(before)
        sizes = self._sizes[inode]
        sizes.record_write(min(sizes.current_size, before), before)  # C code may have changed it
        sizes.record_write(min(start, size), size)

    def record_unlink(self, path: str) -> None:
        """Record the removal of a file as durable. Other changes to its directory stay unsynced."""
        parent, _, name = path.rpartition("/")
        with suppress(OSError):
            inode = self._names.pop((self._inode_number(parent), name), None)
            if inode is not None and inode not in self._names.values():
                del self._contents[inode], self._statuses[inode]

    def record_sync(self, path: str) -> None:
        """Record an fsync or an O_SYNC write, which makes the content and the directory entries durable."""
        try:
            with ChrootedFileDescriptor(self._folder, path, os.O_RDONLY | os.O_NONBLOCK) as fd:
                inode, content, status = self._inode_number(path), _read_fd_content(fd), os.fstat(fd)
            parent, _, name = path.rstrip("/").rpartition("/")
            is_named = self._names.get((self._inode_number(parent), name)) == inode
        except OSError:
            return  # it was unlinked while open, or is not a file
        if inode in self._contents:
            is_done = is_named and content is not None and status.st_nlink == 1
        else:
            is_done = self._try_sync_new_directory_entry(path, status)
        if not is_done:
            self._sync_directory_entries(lambda changed: changed.entries_persisted_by_fsync(inode))
        self._grown += len(content or "") - len(self._contents.get(inode) or "")
        self._contents[inode], self._statuses[inode] = content, status
        self._sizes.pop(inode, None)
        if self._grown > UNDO_BYTES_MAX // 8:
            self._grown = 0
            self._limit_memory_for_deleted_files()

    def _limit_memory_for_deleted_files(self) -> None:
        """Limit the memory used for the contents of deleted files that a power failure could bring back.

        While they exceed UNDO_BYTES_MAX, the deletion of the largest file is treated as synced.
        """
        present = {inside.inode() for _, inside in self._walk_entries()}
        removed = {
            inode: len(content or "") for inode, content in self._contents.items() if inode not in present
        }
        left, kept = sum(removed.values()), []
        for inode in sorted(removed, key=removed.__getitem__, reverse=True):
            if left > UNDO_BYTES_MAX:
                left -= removed[inode]
                kept.append(inode)
        if kept:
            self._sync_directory_entries(
                lambda changed: [
                    entry for inode in kept for entry in changed.entries_persisted_by_fsync(inode)
                ]
            )

    def _try_sync_new_directory_entry(self, path: str, status: os.stat_result) -> bool:
        """Try to record a new file's directory entry as synced, without scanning the whole tree.

        Return False if a full scan is needed, for example because a parent directory is unsynced too.
        """
        if not stat.S_ISREG(status.st_mode) or status.st_nlink > 1:
            return False
        *parent, name = path.strip("/").split("/")
        directory = ROOT
        for depth, part in enumerate(parent, 1):
            inode = self._inode_number("/".join(parent[:depth]))
            if self._names.get((directory, part)) != inode:
                return False
            directory = inode
        if (directory, name) in self._names or self._real_path(path).is_symlink():
            return False
        self._names[directory, name] = status.st_ino
        return True

    def _sync_directory_entries(
        self, choose: Callable[[UnsyncedDirectoryChanges[Entry]], Iterable[Entry]]
    ) -> None:
        """Mark selected file creations, renames and removals as synced, so that they survive a power failure.

        The callback ``choose`` receives all unsynced directory changes, and returns the entries to sync. Any
        change that a selected change depends on is synced too.
        """
        entries = list(self._walk_entries())
        self._names = apply_directory_entry_changes(
            self._names, {entry: inside.inode() for entry, inside in entries}, choose
        )
        kinds = {inside.inode(): inside for _, inside in entries}
        for inside in {*self._names.values()} - {*self._contents}:
            status = self._statuses[inside] = kinds[inside].stat(follow_symlinks=False)
            self._contents[inside] = (
                b"" if stat.S_ISREG(status.st_mode) else _read_content(kinds[inside].path)
            )
        named = {*self._names.values()}
        self._contents = {inside: content for inside, content in self._contents.items() if inside in named}
        self._statuses = {inside: status for inside, status in self._statuses.items() if inside in named}

    def unsynced_files(self) -> list[str]:
        """Return the paths of the files whose content differs from that of their last sync."""
        now, _ = self._read_tree()
        return [
            path
            for path, inode, content in now.entries()
            if isinstance(content, bytes) and content != self._contents.get(inode, b"")
        ]

    def simulate_power_failure(self, rng: random.Random) -> UndoneChanges:
        """Simulate a power failure by undoing a random part of the unsynced changes in the directory.

        Everything that remains then counts as synced.
        """
        durable = FileTree(self._names, self._contents)
        now, statuses = self._read_tree()
        left = files_after_power_failure(durable, now, self._sizes, rng)
        kept = {self._real_path(path): content for path, _, content in left}
        for location in reversed([Path(inside.path) for _, inside in self._walk_entries()]):
            if location not in kept or (kept[location] is None) != _is_directory(location):
                _remove(location)
        for location, content in kept.items():
            if not os.path.lexists(location) or _read_content(location) != content:
                _write_file_system_entry(location, content)
        for path, inode, content in [("", ROOT, None), *left]:
            is_old = inode not in statuses or now.contents.get(inode) != content == self._contents.get(inode)
            _restore_metadata(self._real_path(path), (self._statuses if is_old else statuses)[inode])
        self.record_full_sync()
        return find_undone_changes(now, left)

    def _real_path(self, path: str) -> Path:
        return self._folder / path.strip("/")

    def _inode_number(self, path: str) -> int:
        """Return the inode number of a path. Raises OSError."""
        if not path.strip("/"):
            return ROOT
        with ChrootedFileDescriptor(self._folder, path, syscalls.O_PATH) as fd:
            return os.fstat(fd).st_ino

    def _walk_entries(self) -> Iterator[tuple[Entry, os.DirEntry[str]]]:
        """Yield every directory entry in the tree, parents first."""
        pending = [(str(self._folder), ROOT)]
        while pending:
            path, inode = pending.pop()
            with os.scandir(path) as entries:
                for entry in sorted(entries, key=lambda entry: entry.name):
                    yield (inode, entry.name), entry
                    if entry.is_dir(follow_symlinks=False):
                        pending.append((entry.path, entry.inode()))

    def _read_tree(self) -> tuple[FileTree, dict[int, os.stat_result]]:
        names, contents, statuses = {}, {}, {ROOT: self._folder.stat()}
        for parent, directories, files, fd in os.fwalk(self._folder):
            directory = ROOT if parent == str(self._folder) else os.fstat(fd).st_ino
            for name in (*directories, *files):
                status = os.stat(name, dir_fd=fd, follow_symlinks=False)
                names[directory, name] = inode = status.st_ino
                contents[inode], statuses[inode] = _read_content(name, fd), status
        return FileTree(names, contents), statuses


def _restore_metadata(path: Path, status: os.stat_result) -> None:
    """Set a file's mode and timestamps back to the values in ``status``."""
    current = path.lstat()
    if current.st_mode != status.st_mode and stat.S_ISREG(current.st_mode):
        path.chmod(status.st_mode & 0o777)
    if current.st_mtime_ns != status.st_mtime_ns:
        os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns), follow_symlinks=False)


def _is_directory(path: Path) -> bool:
    return stat.S_ISDIR(path.lstat().st_mode)


def _read_content(name: str | Path, directory: int | None = None) -> Content:
    """Return a file's bytes, a symlink's target, or None for a directory. Raises OSError."""
    mode = os.stat(name, dir_fd=directory, follow_symlinks=False).st_mode
    if stat.S_ISLNK(mode):
        return os.readlink(name, dir_fd=directory)
    if stat.S_ISDIR(mode):
        return None
    if not stat.S_ISREG(mode):
        return b""  # a FIFO or socket has no persistent content
    fd = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=directory)
    try:
        return _read_fd_content(fd)
    finally:
        os.close(fd)


def _read_fd_content(fd: int) -> Content:
    """Read a file through its descriptor; return None for a directory."""
    if stat.S_ISDIR(os.fstat(fd).st_mode):
        return None
    with open(fd, "rb", closefd=False) as file:
        return file.read() or b""


def _remove(path: Path) -> None:
    if _is_directory(path):
        shutil.rmtree(path)
    else:
        path.unlink()


def _write_file_system_entry(path: Path, content: Content) -> None:
    """Create or overwrite the file, symlink or directory at ``path``.

    When running as root, give a newly created entry the same owner as its parent directory.
    """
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
