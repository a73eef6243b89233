"""Changes the files of a data folder, and logs how to undo each change until the program syncs it.

The FUSE server may be killed between any two system calls. So each undo record is written before its change,
and a directory entry changes in a single system call. A sync only cancels undo records; the machine's real
disk is not synced.
"""

import contextlib
import errno
import os
import stat
import time
from collections.abc import Iterator

from shoal.system.linux import syscalls

from ...disk_faults.changed_names import UnsyncedDirectoryChanges
from ...disk_faults.torn_files import BLOCK_BYTES, UNDO_BYTES_MAX
from .inodes import Inode, VolumeInodeManager, check_empty, set_owner
from .journal import Ext4JournalEmulator
from .transaction import ZEROS, Entry
from .undo_log import UndoLog

BLOCK_BYTES_MAX = UNDO_BYTES_MAX
CHANGES_MAX = 100_000
"""The undo log's limits: bytes of old blocks and removed files, and changed files, names and owners.

Beyond a limit, changes become durable without a sync, as a kernel writes back when it has too many dirty
pages.
"""
_NEW = b"new"


class _UnsyncedChangeTracker:
    """Tracks the changes to a data folder that a power failure could still lose.

    A change becomes durable when the program syncs it, or when the undo log runs out of space. Any method may
    raise OSError.
    """

    def __init__(self, inodes: VolumeInodeManager, log: UndoLog) -> None:
        self.inodes, self.log = inodes, log
        self.journal = Ext4JournalEmulator(log, self._purge_trashed_file_if_unneeded)
        self.written_back = 0
        self.names: UnsyncedDirectoryChanges[Entry] = UnsyncedDirectoryChanges()
        self._removed: dict[int, int] = {}
        """The bytes of each file that stays in the trash only because its removal can be lost."""
        self._removed_bytes = 0

    def make_durable(self, inode: Inode, *, is_data_only: bool = False) -> None:
        """Emulate fsync, so that a power failure can no longer lose the changes to a file or directory.

        This covers its contents and the directory entries that point to it. As in a journaling file system,
        it also covers every pending chmod and chown in the data folder, which programs rarely sync
        explicitly. ``is_data_only`` means fdatasync.
        """
        log = self.log
        has_metadata = inode.is_directory or self.names.entries_persisted_by_fsync(inode.number)
        if has_metadata or not (is_data_only and self.journal.is_only_overwritten(inode.number)):
            self.journal.commit()
        log.mark_file_durable(inode.number)
        log.mark_owners_durable()
        self._make_directory_entries_durable(inode.number)

    def _make_directory_entries_durable(self, number: int) -> None:
        log = self.log
        if log.names and (
            entries := self.names.with_dependencies(self.names.entries_persisted_by_fsync(number))
        ):
            removed = {log.names[entry] for entry in entries}
            log.mark_directory_entries_durable(entries)
            for entry in entries:
                self.names.discard_change(entry)
            for removed_number in removed:
                self._purge_trashed_file_if_unneeded(removed_number)

    def sync_all(self) -> None:
        """Emulate a sync of the whole data folder, so that a power failure cannot undo any earlier change."""
        self.log.mark_all_durable()
        self.names = UnsyncedDirectoryChanges()
        for number in list(self.inodes.trashed):
            self._purge_trashed_file_if_unneeded(number)

    def purge_trashed_file_if_unneeded(self, number: int) -> None:
        """Finally delete a removed file, which was kept in the trash folder, if it is no longer needed.

        It is needed while the kernel refers to it, or while a power failure could undo its removal.
        """
        self._purge_trashed_file_if_unneeded(number)
        self.enforce_byte_limit()

    def _purge_trashed_file_if_unneeded(self, number: int) -> None:
        inodes = self.inodes
        self._removed_bytes -= self._removed.pop(number, 0)
        inode = inodes.trashed.get(number)
        if inode is None or inode.lookups:
            return
        found = os.stat(inode.name, dir_fd=inodes.file_descriptor_for(inodes.trash), follow_symlinks=False)
        is_last = inode.is_directory or found.st_nlink == 1
        if self.names.has_unsynced_name_removal(number) or self.log.transaction.unlinked[number]:
            if is_last:
                self._removed[number] = found.st_blocks * 512
                self._removed_bytes += self._removed[number]
            return
        if is_last:  # a new file can get its number
            self.journal.before_deletion(number)
            self.log.mark_file_durable(number)
            if number in self.log.owners:
                self.log.mark_owners_durable()
        inodes.delete_entry(inode, inodes.trash, inode.name)

    def enforce_byte_limit(self) -> None:
        """If the undo log exceeds its size limit, shrink it to 7/8 of that limit.

        This makes the largest unsynced changes durable, so that their undo records can be dropped.
        """
        log = self.log
        if log.block_bytes + log.transaction.block_bytes + self._removed_bytes <= BLOCK_BYTES_MAX:
            return
        self.written_back += 1
        self.journal.commit()
        costs = {number: synced.cost for number, synced in log.files.items()}
        costs |= {number: size + costs.get(number, 0) for number, size in self._removed.items()}
        for number in sorted(costs, key=costs.__getitem__, reverse=True):
            if log.block_bytes + self._removed_bytes <= BLOCK_BYTES_MAX * 7 // 8:
                return
            if number in self._removed:
                self._make_directory_entries_durable(number)
            else:
                log.mark_file_durable(number)

    def enforce_change_limit(self) -> None:
        """Sync the whole data folder if the number of unsynced changes has reached the limit CHANGES_MAX."""
        if len(self.log.files) + len(self.log.names) + len(self.log.owners) >= CHANGES_MAX:
            self.written_back += 1
            self.sync_all()


class UndoableFolder:
    """Performs the file operations on a data folder, and logs how a power failure could undo each.

    All methods raise OSError.
    """

    def __init__(self, inodes: VolumeInodeManager, log: UndoLog) -> None:
        self.inodes, self.log = inodes, log
        self._unsynced = unsynced = _UnsyncedChangeTracker(inodes, log)
        self.journal = unsynced.journal
        self.sync, self.sync_all, self.release = (
            unsynced.make_durable,
            unsynced.sync_all,
            unsynced.purge_trashed_file_if_unneeded,
        )

    @property
    def written_back(self) -> int:
        """The number of times that unsynced changes were made durable because the undo log was full."""
        return self._unsynced.written_back

    # -- content ----------------------------------------------------------------------------------

    def write(self, inode: Inode, offset: int, data: bytes | memoryview) -> int:
        """Write to a file, as pwrite(2) does."""
        file = self.inodes.file_descriptor_for(inode)
        size = self._record_old_content_in_undo_log(inode.number, file, offset, offset + len(data))
        self._record_size_in_undo_log(inode.number, offset, max(size, offset + len(data)))
        return os.pwrite(file, data, offset)

    def truncate_file(self, inode: Inode, size: int) -> None:
        """Set the size of a file."""
        file = self.inodes.file_descriptor_for(inode)
        if size > self._record_old_content_in_undo_log(inode.number, file, size, 1 << 63, is_cut=True):
            self._record_size_in_undo_log(inode.number, size, size)
        self.journal.before_resize(inode.number, file, size)
        os.ftruncate(file, size)
        self._record_size_in_undo_log(inode.number, size, size)

    def allocate_file_range(self, inode: Inode, mode: int, offset: int, length: int) -> None:
        """Allocate or zero a part of a file, as fallocate(2) does."""
        file, end = self.inodes.file_descriptor_for(inode), offset + length
        zeroes = mode & ~syscalls.FALLOC_FL_KEEP_SIZE
        size = self._record_old_content_in_undo_log(
            inode.number, file, offset, end if zeroes else offset, is_cut=True
        )
        if zeroes:
            self._record_size_in_undo_log(inode.number, offset, size)
            self.journal.write_back(inode.number)
        if end > size and not mode & syscalls.FALLOC_FL_KEEP_SIZE:
            self._record_size_in_undo_log(inode.number, end, end)
            self.journal.before_resize(inode.number, file, end)
        if mode or end <= size:  # the transaction can only take back a plain growth
            self.journal.commit()
        syscalls.fallocate(file, mode, offset, length)

    def _record_size_in_undo_log(self, number: int, start: int, size: int) -> None:
        """Record a file's new size in the undo log, as a size that the file may have after a power failure.

        Call this before growing a file, but after shrinking it. That order keeps the log valid even if the
        FUSE server is killed between logging and resizing.
        """
        if number in self.log.files:
            self.log.record_resize(number, min(start, size), size)

    def _record_old_content_in_undo_log(
        self, number: int, file: int, start: int, end: int, *, is_cut: bool = False
    ) -> int:
        """Back up part of a file in the undo log before it is modified, and return the file's current size.

        The backup holds the size and the blocks between the offsets ``start`` and ``end``. Blocks appended
        since the last sync are saved as zeros. Set ``is_cut`` for a truncate or fallocate, where those
        appended blocks need no backup.
        """
        log, size = self.log, os.lseek(file, 0, os.SEEK_END)
        self._unsynced.enforce_byte_limit()
        if (synced := log.files.get(number)) is None:
            self._unsynced.enforce_change_limit()
            synced = log.record_old_size(number, size)
        log.record_resize(number, size, size)  # the last call may have failed
        if synced.flushed.is_due(time.monotonic_ns()):
            self.journal.write_back(number)
            self.journal.commit()
        end = min(end, size, synced.size if is_cut else size)
        if end - start > BLOCK_BYTES_MAX:
            self._unsynced.written_back += 1
            self.journal.commit()
            log.mark_file_durable(number)
        elif start < end:
            blocks = {}
            for at in range(start - start % BLOCK_BYTES, end, BLOCK_BYTES):
                if at in synced.blocks:
                    continue
                if at < synced.size:
                    old = os.pread(file, min(BLOCK_BYTES, synced.size - at), at)
                    blocks[at] = old.ljust(BLOCK_BYTES, b"\0")
                else:
                    blocks[at] = ZEROS
            if blocks:
                log.record_old_blocks(number, blocks)
        return size

    def set_owner(self, inode: Inode, mode: int, uid: int, gid: int) -> None:
        """Change an inode's mode, uid and gid. A value of -1 leaves that attribute unchanged."""
        found = os.fstat(self.inodes.file_descriptor_for(inode))
        owner = stat.S_IMODE(found.st_mode), found.st_uid, found.st_gid
        if inode.number not in self.log.owners:
            self._unsynced.enforce_change_limit()
            self.log.record_old_owner(inode.number, owner)
        self.journal.before_change_of_owner(inode.number, owner)
        set_owner(self.inodes, inode, mode, uid, gid)

    # -- names ------------------------------------------------------------------------------------

    def create_entry(
        self, directory: Inode, name: bytes, mode: int, owner: tuple[int, int], target: bytes
    ) -> Inode:
        """Create a file, directory, symlink, FIFO or socket in ``directory``, depending on ``mode``.

        ``owner`` is (uid, gid). ``target`` is used only for a symlink.
        """
        inodes, kind, (uid, gid) = self.inodes, stat.S_IFMT(mode), owner
        above, trash = (
            os.fstat(inodes.file_descriptor_for(directory)),
            inodes.file_descriptor_for(inodes.trash),
        )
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
        inode = self._require_inode(inodes.trash, _NEW)
        try:
            set_owner(inodes, inode, stat.S_IMODE(mode), uid, gid)
            with self._record_entry_changes_in_undo_log((directory, name)):
                syscalls.rename(
                    trash, _NEW, inodes.file_descriptor_for(directory), name, syscalls.RENAME_NOREPLACE
                )
        except OSError:
            if inode.parent is inodes.trash:
                inodes.delete_entry(inode, inodes.trash, _NEW)
            raise
        return inode

    def create_hard_link(self, inode: Inode, directory: Inode, name: bytes) -> None:
        """Create a hard link to a file."""
        if inode.is_directory:
            raise OSError(errno.EPERM, "a directory has one name")
        with self._record_entry_changes_in_undo_log((directory, name)):
            self.inodes.link_into_directory(inode, directory, name)

    def remove_entry(self, directory: Inode, name: bytes) -> None:
        """Remove a file or an empty directory."""
        inode = self._require_inode(directory, name)
        check_empty(self.inodes, inode)
        with self._record_entry_changes_in_undo_log((directory, name)):
            self.inodes.unlink_and_keep_in_trash(inode, directory, name)

    def rename_entry(self, source: tuple[Inode, bytes], target: tuple[Inode, bytes], flags: int) -> None:
        """Rename a directory entry, as renameat2(2) does. ``source`` and ``target`` are (directory, name)."""
        inodes = self.inodes
        if flags not in (0, syscalls.RENAME_NOREPLACE, syscalls.RENAME_EXCHANGE):
            raise OSError(errno.EINVAL, "a volume has no whiteouts")
        moved, replaced = self._require_inode(*source), inodes.find(*target)
        if moved is replaced:
            return
        if replaced is not None:
            self.journal.write_back(moved.number)  # auto_da_alloc
        with (
            self._record_entry_changes_in_undo_log(source, target),
            _trash_replaced_inode(inodes, self.log, target, None if flags else replaced),
        ):
            syscalls.rename(
                inodes.file_descriptor_for(source[0]),
                source[1],
                inodes.file_descriptor_for(target[0]),
                target[1],
                flags,
            )

    def _require_inode(self, directory: Inode, name: bytes) -> Inode:
        if (inode := self.inodes.find(directory, name)) is None:
            raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))
        return inode

    @contextlib.contextmanager
    def _record_entry_changes_in_undo_log(self, *places: tuple[Inode, bytes]) -> Iterator[None]:
        """Wrap a change of directory entries, each given as (directory, name), so that it can be undone.

        Before the ``with`` block, the entries' old inodes go into the undo log. After the block, the entries
        that have changed are tracked as unsynced.
        """
        self._unsynced.enforce_change_limit()
        log, logged, before = self.log, [], {}
        try:
            for directory, name in places:
                entry, found = (directory.number, name), self.inodes.find(directory, name)
                before[entry] = found.number if found else 0
                if entry not in log.names:
                    log.record_old_entry(entry, before[entry])
                logged.append((directory, name))
            self.journal.before_change_of_names(before)
            yield
        finally:
            unchanged = []
            for directory, name in logged:
                entry, found = (directory.number, name), self.inodes.find(directory, name)
                now = found.number if found else 0
                self._unsynced.names.record_change(
                    entry, log.names[entry], now, is_directory=bool(found and found.is_directory)
                )
                self.journal.after_change_of_name(entry, now)
                if now == log.names[entry]:
                    unchanged.append(entry)
            if unchanged:
                log.mark_directory_entries_durable(unchanged)
                for entry in unchanged:
                    self._unsynced.names.discard_change(entry)


@contextlib.contextmanager
def _trash_replaced_inode(
    inodes: VolumeInodeManager, log: UndoLog, place: tuple[Inode, bytes], replaced: Inode | None
) -> Iterator[None]:
    """Wrap a rename, and first save the inode that it will overwrite in the trash folder.

    A file is saved by a hard link. A directory must be moved, so the undo log gets a record by which it can
    be moved back if the rename does not happen.
    """
    if replaced is None or not replaced.is_directory:
        if replaced is not None:
            inodes.put_in_trash(replaced)
        yield
        return
    check_empty(inodes, replaced)
    log.record_directory_replacement(entry := (place[0].number, place[1]), replaced.number)
    try:
        inodes.put_in_trash(replaced)
        yield
    finally:
        if inodes.find(*place) is None:
            inodes.link_into_directory(replaced, *place)
        log.record_directory_replacement(entry, 0)
