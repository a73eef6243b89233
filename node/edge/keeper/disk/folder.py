"""Changes the files of a folder, and logs how to undo each change until it is synced.

SIGKILL may come between any two system calls. So a name changes in one call, and its record comes first.
A sync only cancels records: the machine's own disk is not synced.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
import time
from collections.abc import Iterator

from shoal.linux import syscalls

from ....model.changed_names import ChangedNames
from ....model.torn_files import BLOCK_BYTES, UNDO_BYTES_MAX
from .inodes import Inode, Inodes
from .journal import Journal
from .undo_log import ZEROS, Entry, UndoLog

BLOCK_BYTES_MAX = UNDO_BYTES_MAX
CHANGES_MAX = 100_000
"""The limits of the log: old blocks and removed files; and changed files, names and owners. Beyond them it
keeps changes without a sync, as a kernel writes back when it has too many dirty pages."""
_NEW = b"new"


class _Unsynced:
    """The unsynced changes of a folder, until a sync or a limit keeps them. All methods raise OSError."""

    def __init__(self, inodes: Inodes, log: UndoLog) -> None:
        self.inodes, self.log = inodes, log
        self.written_back = 0
        self.names: ChangedNames[Entry] = ChangedNames()
        self._removed: dict[int, int] = {}
        """The bytes of each file that stays in the trash only because its removal can be lost."""
        self._removed_bytes = 0

    def sync(self, inode: Inode) -> None:
        """Keep the content and the names of an inode, and the entries of a directory.

        All modes and owners are kept too, as by the commit of a journal: hardly a program syncs after chown.
        """
        log = self.log
        log.commit()
        log.keep_file(inode.number)
        log.keep_owners()
        self._keep_names(inode.number)

    def _keep_names(self, number: int) -> None:
        log = self.log
        if log.names and (entries := self.names.together(self.names.of(number))):
            removed = {log.names[entry] for entry in entries}
            log.keep_names(entries)
            for entry in entries:
                self.names.remove(entry)
            for each in removed:
                self._release(each)

    def sync_all(self) -> None:
        """Keep everything."""
        self.log.keep_all()
        self.names = ChangedNames()
        for number in list(self.inodes.trashed):
            self._release(number)

    def release(self, number: int) -> None:
        """Delete an inode from the trash, unless the kernel uses it or a power failure can bring it back."""
        self._release(number)
        self.limit_bytes()

    def _release(self, number: int) -> None:
        inodes = self.inodes
        self._removed_bytes -= self._removed.pop(number, 0)
        inode = inodes.trashed.get(number)
        if inode is None or inode.lookups:
            return
        found = os.stat(inode.name, dir_fd=inodes.fd(inodes.trash), follow_symlinks=False)
        is_last = inode.is_directory or found.st_nlink == 1
        if self.names.can_return(number):
            if is_last:
                self._removed[number] = found.st_blocks * 512
                self._removed_bytes += self._removed[number]
            return
        if is_last:  # a new file can get its number
            self.log.keep_file(number)
            if number in self.log.owners:
                self.log.keep_owners()
        inodes.delete(inode, inodes.trash, inode.name)

    def limit_bytes(self) -> None:
        """Keep the changes that cost most, if the log is full. An eighth is freed, so that this is rare."""
        log = self.log
        if log.block_bytes + self._removed_bytes <= BLOCK_BYTES_MAX:
            return
        self.written_back += 1
        log.commit()
        costs = {number: synced.cost for number, synced in log.files.items()}
        costs |= {number: size + costs.get(number, 0) for number, size in self._removed.items()}
        for number in sorted(costs, key=costs.__getitem__, reverse=True):
            if log.block_bytes + self._removed_bytes <= BLOCK_BYTES_MAX * 7 // 8:
                return
            if number in self._removed:
                self._keep_names(number)
            else:
                log.keep_file(number)

    def make_room(self) -> None:
        """Keep everything, if the log has too many changes."""
        if len(self.log.files) + len(self.log.names) + len(self.log.owners) >= CHANGES_MAX:
            self.written_back += 1
            self.sync_all()


class Folder:
    """The operations that change a watched folder. All raise OSError."""

    def __init__(self, inodes: Inodes, log: UndoLog) -> None:
        self.inodes, self.log = inodes, log
        self.journal = Journal(log)
        self._unsynced = unsynced = _Unsynced(inodes, log)
        self.sync, self.sync_all, self.release = unsynced.sync, unsynced.sync_all, unsynced.release

    @property
    def written_back(self) -> int:
        """How often a limit of the log has made it keep changes."""
        return self._unsynced.written_back

    # -- content ----------------------------------------------------------------------------------

    def write(self, inode: Inode, offset: int, data: bytes | memoryview) -> int:
        """Write to a file, as pwrite(2) does."""
        file = self.inodes.fd(inode)
        size = self._save(inode.number, file, offset, offset + len(data))
        self._resized(inode.number, offset, max(size, offset + len(data)))
        return os.pwrite(file, data, offset)

    def truncate(self, inode: Inode, size: int) -> None:
        """Set the size of a file."""
        file = self.inodes.fd(inode)
        if size > self._save(inode.number, file, size, 1 << 63, is_cut=True):
            self._resized(inode.number, size, size)
        self.journal.resizes(inode.number, size)
        os.ftruncate(file, size)
        self._resized(inode.number, size, size)

    def allocate(self, inode: Inode, mode: int, offset: int, length: int) -> None:
        """Allocate or zero a part of a file, as fallocate(2) does."""
        file, end = self.inodes.fd(inode), offset + length
        zeroes = mode & ~syscalls.FALLOC_FL_KEEP_SIZE
        size = self._save(inode.number, file, offset, end if zeroes else offset, is_cut=True)
        if zeroes:
            self._resized(inode.number, offset, size)
            self.journal.flush(inode.number)
        if end > size and not mode & syscalls.FALLOC_FL_KEEP_SIZE:
            self._resized(inode.number, end, end)
            self.journal.resizes(inode.number, end)
        syscalls.fallocate(file, mode, offset, length)

    def _resized(self, number: int, start: int, size: int) -> None:
        """Log a size: a greater one before its call, a smaller one after it. So SIGKILL invents none."""
        if number in self.log.files:
            self.log.resized(number, min(start, size), size)

    def _save(self, number: int, file: int, start: int, end: int, *, is_cut: bool = False) -> int:
        """Log the size of a file, and its old blocks between two offsets. Return the size.

        Behind the synced size the old blocks are zeros, which matter only if the call brings data.
        """
        log, size = self.log, os.lseek(file, 0, os.SEEK_END)
        self._unsynced.limit_bytes()
        if (synced := log.files.get(number)) is None:
            self._unsynced.make_room()
            synced = log.file_changes(number, size)
        log.resized(number, size, size)  # the last call may have failed
        if synced.flushed.is_due(time.monotonic_ns()):
            self.journal.flush(number)
        end = min(end, size, synced.size if is_cut else size)
        if end - start > BLOCK_BYTES_MAX:
            self._unsynced.written_back += 1
            log.keep_file(number)
        elif start < end:
            blocks = {
                at: os.pread(file, min(BLOCK_BYTES, synced.size - at), at).ljust(BLOCK_BYTES, b"\0")
                if at < synced.size
                else ZEROS
                for at in range(start - start % BLOCK_BYTES, end, BLOCK_BYTES)
                if at not in synced.blocks
            }
            if blocks:
                log.blocks_change(number, blocks)
        return size

    def set_owner(self, inode: Inode, mode: int, uid: int, gid: int) -> None:
        """Change mode and owner; -1 leaves one as it is."""
        if inode.number not in self.log.owners:
            self._unsynced.make_room()
            found = os.fstat(self.inodes.fd(inode))
            self.log.owner_changes(inode.number, (stat.S_IMODE(found.st_mode), found.st_uid, found.st_gid))
        self.log.commit()
        set_owner(self.inodes, inode, mode, uid, gid)

    # -- names ------------------------------------------------------------------------------------

    def create(
        self, directory: Inode, name: bytes, mode: int, owner: tuple[int, int], target: bytes
    ) -> Inode:
        """Create an inode of the kind in ``mode``, for (uid, gid). A symlink leads to ``target``."""
        inodes, kind, (uid, gid) = self.inodes, stat.S_IFMT(mode), owner
        above, trash = os.fstat(inodes.fd(directory)), inodes.fd(inodes.trash)
        if above.st_mode & stat.S_ISGID:
            gid, mode = above.st_gid, mode | (stat.S_ISGID if kind == stat.S_IFDIR else 0)
        # It gets its name last, so that no power failure leaves it with the wrong owner.
        if kind == stat.S_IFDIR:
            os.mkdir(_NEW, 0o700, dir_fd=trash)
        elif kind == stat.S_IFLNK:
            os.symlink(target, _NEW, dir_fd=trash)
        elif kind in (stat.S_IFREG, stat.S_IFIFO, stat.S_IFSOCK):
            os.mknod(_NEW, kind | 0o600, dir_fd=trash)
        else:
            raise OSError(errno.EPERM, "a volume has no devices")
        inode = self._existing(inodes.trash, _NEW)
        try:
            set_owner(inodes, inode, stat.S_IMODE(mode), uid, gid)
            with self._changing((directory, name)):
                syscalls.rename(trash, _NEW, inodes.fd(directory), name, syscalls.RENAME_NOREPLACE)
        except OSError:
            if inode.parent is inodes.trash:
                inodes.delete(inode, inodes.trash, _NEW)
            raise
        return inode

    def link(self, inode: Inode, directory: Inode, name: bytes) -> None:
        """Give a file another name."""
        if inode.is_directory:
            raise OSError(errno.EPERM, "a directory has one name")
        with self._changing((directory, name)):
            self.inodes.add_name(inode, directory, name)

    def remove(self, directory: Inode, name: bytes) -> None:
        """Remove a file or an empty directory."""
        inode = self._existing(directory, name)
        _check_empty(self.inodes, inode)
        with self._changing((directory, name)):
            self.inodes.remove_name(inode, directory, name)

    def rename(self, source: tuple[Inode, bytes], target: tuple[Inode, bytes], flags: int) -> None:
        """Rename an entry, as renameat2(2) does. Each end is (directory, name)."""
        inodes = self.inodes
        if flags not in (0, syscalls.RENAME_NOREPLACE, syscalls.RENAME_EXCHANGE):
            raise OSError(errno.EINVAL, "a volume has no whiteouts")
        moved, replaced = self._existing(*source), inodes.find(*target)
        if moved is replaced:
            return
        if replaced is not None:
            self.journal.flush(moved.number)  # auto_da_alloc
        with (
            self._changing(source, target),
            _replacing(inodes, self.log, target, None if flags else replaced),
        ):
            syscalls.rename(inodes.fd(source[0]), source[1], inodes.fd(target[0]), target[1], flags)

    def _existing(self, directory: Inode, name: bytes) -> Inode:
        if (inode := self.inodes.find(directory, name)) is None:
            raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))
        return inode

    @contextlib.contextmanager
    def _changing(self, *places: tuple[Inode, bytes]) -> Iterator[None]:
        """Log entries before the block changes them, and look afterwards what they are."""
        self._unsynced.make_room()
        log, logged = self.log, []
        try:
            for directory, name in places:
                found = self.inodes.find(directory, name)
                if (directory.number, name) not in log.names:
                    log.name_changes((directory.number, name), found.number if found else 0)
                logged.append((directory, name))
            self.journal.names_change((directory.number, name) for directory, name in places)
            yield
        finally:
            unchanged = []
            for directory, name in logged:
                entry, found = (directory.number, name), self.inodes.find(directory, name)
                now = found.number if found else 0
                self._unsynced.names.put(
                    entry, log.names[entry], now, is_directory=bool(found and found.is_directory)
                )
                if now == log.names[entry]:
                    unchanged.append(entry)
            if unchanged:
                log.keep_names(unchanged)
                for entry in unchanged:
                    self._unsynced.names.remove(entry)


@contextlib.contextmanager
def _replacing(
    inodes: Inodes, log: UndoLog, place: tuple[Inode, bytes], replaced: Inode | None
) -> Iterator[None]:
    """Put an inode into the trash, before the block gives its name to another one.

    A directory loses its name by that. So a record lets a power failure give the name back.
    """
    if replaced is None or not replaced.is_directory:
        if replaced is not None:
            inodes.put_in_trash(replaced)
        yield
        return
    _check_empty(inodes, replaced)
    log.replaces(entry := (place[0].number, place[1]), replaced.number)
    try:
        inodes.put_in_trash(replaced)
        yield
    finally:
        if inodes.find(*place) is None:
            inodes.add_name(replaced, *place)
        log.replaces(entry, 0)


def _check_empty(inodes: Inodes, inode: Inode) -> None:
    if inode.is_directory and os.listdir(inodes.fd(inode)):
        raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY))


def set_owner(inodes: Inodes, inode: Inode, mode: int, uid: int, gid: int) -> None:
    """Change mode and owner without a record; -1 leaves one as it is. A symlink has no mode."""
    itself = f"/proc/self/fd/{inodes.fd(inode)}"  # for a symlink, that is the link and not its target
    if (uid, gid) != (-1, -1):
        os.chown(itself, uid, gid)
    if mode >= 0 and inode.kind != stat.S_IFLNK:
        os.chmod(itself, mode)
