"""Tracks which unsynced changes of a data folder ext4 would already have stored (node/disk_faults/ext4.py).

A power failure follows either the "ext4" or the "strict" disk model, and the choice is known only when it
happens. So this information is always recorded in the undo log.
"""

import os
import time
from collections.abc import Callable, Mapping
from functools import partial

from ...disk_faults.ext4 import FileWithUnsyncedChanges, WritebackState
from ...disk_faults.torn_files import BLOCK_BYTES, UNDO_BYTES_MAX, FileVersion
from . import transaction
from .transaction import ZEROS, Entry, Owner, Record
from .undo_log import COMMIT, UndoLog


class Ext4JournalEmulator:
    """Follows the commits of ext4's journal, and the writebacks of its files. Any method may raise OSError.

    After a commit, ``release`` gets each inode that the transaction could have brought back.
    """

    def __init__(self, log: UndoLog, release: Callable[[int], None]) -> None:
        self._log, self._release = log, release
        self._emptied: set[int] = set()
        """The files that were truncated to nothing, and not yet closed."""

    def commit(self) -> None:
        """Commit the running transaction."""
        running = self._log.transaction
        if running.began_ns is not None:
            self._log.record_in_transaction([COMMIT])
            for inode in running.unlinked:
                self._release(inode)

    def is_only_overwritten(self, inode: int) -> bool:
        """Return whether a file has surely got no new size or block, so that fdatasync commits nothing."""
        if (synced := self._log.files.get(inode)) is None:
            return True
        is_resized = synced.sizes.steps or synced.sizes.lowest < synced.size
        may_fill_holes = synced.flushed.has_blocks or ZEROS in synced.blocks.values()
        return not (is_resized or may_fill_holes or inode in self._log.transaction.sizes)

    def before_change_of_names(self, inodes: Mapping[Entry, int]) -> None:
        """Record the present inodes of the entries that one call changes."""
        running = self._join_transaction()
        self._log.record_in_transaction(
            Record(transaction.OLD_NAME, directory, inode, name)
            for (directory, name), inode in inodes.items()
            if (directory, name) not in running.names
        )

    def after_change_of_name(self, entry: Entry, inode: int) -> None:
        """Forget an entry if it has its committed inode again."""
        if self._log.transaction.names.get(entry) == inode:
            self._log.record_in_transaction([Record(transaction.NAME_RESTORED, entry[0], 0, entry[1])])

    def before_change_of_owner(self, inode: int, owner: Owner) -> None:
        """Record the present mode and owner of an inode."""
        if inode not in self._join_transaction().owners:
            fields = transaction.OWNER_FIELDS.pack(*owner)
            self._log.record_in_transaction([Record(transaction.OLD_OWNER, inode, 0, fields)])

    def before_resize(self, inode: int, opened: int, size: int) -> None:
        """Record what a truncate or fallocate to ``size`` changes. ``opened`` is the file's descriptor."""
        if not size:
            self._emptied.add(inode)
        if (synced := self._log.files.get(inode)) is None:  # it is beyond the limit of the log
            return
        committed = self._committed_version(inode)
        if committed.size - size > UNDO_BYTES_MAX:
            self.commit()
        elif size < committed.size:
            read = partial(os.pread, opened, BLOCK_BYTES)
            version = FileVersion(synced.size, synced.blocks)
            stored = FileWithUnsyncedChanges(version, synced.sizes, synced.flushed, read).revertible_blocks()
            self._log.record_in_transaction(
                transaction.block_record(inode, at, stored.get(at) or read(at))
                for at in range(size - size % BLOCK_BYTES, committed.size, BLOCK_BYTES)
                if at not in committed.blocks
            )
        self._log.record_writeback(inode, synced.flushed._replace(size=size))

    def write_back(self, inode: int) -> None:
        """Record that a file's content is on the disk. Its new size still needs the next commit."""
        if (synced := self._log.files.get(inode)) is not None:
            self._committed_version(inode)
            flushed = WritebackState(synced.sizes.current_size, time.monotonic_ns(), has_blocks=True)
            self._log.record_writeback(inode, flushed)

    def before_close(self, inode: int) -> None:
        """Emulate ext4's auto_da_alloc: a file that was truncated to zero is written back when closed."""
        if inode in self._emptied:
            self._emptied.remove(inode)
            self.write_back(inode)

    def before_deletion(self, inode: int) -> None:
        """Forget an inode, because a new file can get its number."""
        self._emptied.discard(inode)
        if inode in self._log.transaction.sizes or inode in self._log.transaction.owners:
            self._log.record_in_transaction([Record(transaction.DELETED, inode)])

    def _committed_version(self, inode: int) -> FileVersion:
        """Make a changed file a part of the running transaction, and return its version before that."""
        running, synced = self._join_transaction(), self._log.files[inode]
        if inode not in running.sizes:
            size = synced.flushed.stored_size(synced.sizes)
            self._log.record_in_transaction([Record(transaction.OLD_SIZE, inode, size)])
        return FileVersion(running.sizes[inode], running.blocks[inode])

    def _join_transaction(self) -> transaction.Transaction:
        now_ns = time.monotonic_ns()
        if self._log.transaction.is_due(now_ns):
            self.commit()
        if self._log.transaction.began_ns is None:
            self._log.record_in_transaction([Record(transaction.BEGAN, 0, now_ns)])
        return self._log.transaction
