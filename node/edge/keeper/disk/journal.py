"""Tracks which unsynced changes of a data folder ext4 would already have stored (node/model/ext4.py).

A power failure follows either the "ext4" or the "strict" disk model, and the choice is known only when it
happens. So this information is always recorded in the undo log.
"""

from __future__ import annotations

import time
from collections.abc import Iterable

from ....model.ext4 import COMMIT_NS, WritebackState
from .undo_log import Entry, UndoLog


class Ext4JournalEmulator:
    """Tracks which unsynced changes would survive a power failure on ext4, because of its journal.

    Call each method just before performing the corresponding file operation. Any method may raise OSError.
    """

    def __init__(self, log: UndoLog) -> None:
        self._log = log
        self._emptied: set[int] = set()
        """The files that were truncated to nothing, and not yet closed."""

    def commit_if_needed_before_change(self, entries: Iterable[Entry]) -> None:
        """Prepare for a change of directory entries, by committing the emulated ext4 journal if necessary.

        That is necessary when the commit interval has passed. It is also necessary if one of the entries has
        a committed but unsynced change, because the undo log keeps only one old state for each entry.
        """
        log = self._log
        if any(entry not in log.uncommitted for entry in entries) or is_commit_due(log, time.monotonic_ns()):
            log.record_journal_commit()

    def commit_new_file_size(self, inode: int, size: int) -> None:
        """Emulate ext4 committing a file's new size to its journal.

        Call this before a truncate or fallocate.
        """
        synced = self._log.files.get(inode)
        self._log.record_journal_commit(inode, synced.flushed._replace(size=size) if synced else None)
        if not size:
            self._emptied.add(inode)

    def mark_written_to_disk(self, inode: int) -> None:
        """Record that ext4 would have written a file's current content to the disk."""
        if (synced := self._log.files.get(inode)) is not None:
            self._log.record_journal_commit(
                inode, WritebackState(synced.sizes.current_size, time.monotonic_ns(), has_blocks=True)
            )

    def before_close(self, inode: int) -> None:
        """Emulate ext4's auto_da_alloc: a file that was truncated to zero is written to disk when closed."""
        if inode in self._emptied:
            self._emptied.remove(inode)
            self.mark_written_to_disk(inode)


def is_commit_due(log: UndoLog, now_ns: int) -> bool:
    """Return whether the oldest uncommitted change is at least as old as ext4's journal commit interval."""
    return now_ns - next(iter(log.uncommitted.values()), now_ns) >= COMMIT_NS
