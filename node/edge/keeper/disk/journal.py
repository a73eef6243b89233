"""Records what ext4 would have stored of a folder without a sync (node/model/ext4.py).

The step that cuts the power chooses the disk model. So the undo log always has what both models need.
"""

from __future__ import annotations

import time
from collections.abc import Iterable

from ....model.ext4 import COMMIT_NS, Flushed
from .undo_log import Entry, UndoLog


class Journal:
    """Each method is called before the change that it is about. All raise OSError."""

    def __init__(self, log: UndoLog) -> None:
        self._log = log
        self._emptied: set[int] = set()
        """The files that were truncated to nothing, and not yet closed."""

    def names_change(self, entries: Iterable[Entry]) -> None:
        """Commit a change of logged entries, unless the undo log can take it back to the last commit."""
        log = self._log
        if any(entry not in log.uncommitted for entry in entries) or is_commit_due(log, time.monotonic_ns()):
            log.commit()

    def resizes(self, inode: int, size: int) -> None:
        """Commit the size that a truncate or fallocate sets."""
        synced = self._log.files.get(inode)
        self._log.commit(inode, synced.flushed._replace(size=size) if synced else None)
        if not size:
            self._emptied.add(inode)

    def flush(self, inode: int) -> None:
        """Store the present content of a file."""
        if (synced := self._log.files.get(inode)) is not None:
            self._log.commit(inode, Flushed(synced.sizes.now, time.monotonic_ns(), has_blocks=True))

    def closes(self, inode: int) -> None:
        """Store a file that was emptied and written again, as auto_da_alloc does."""
        if inode in self._emptied:
            self._emptied.remove(inode)
            self.flush(inode)


def is_commit_due(log: UndoLog, now_ns: int) -> bool:
    """Return whether the oldest uncommitted change has reached the commit interval."""
    return now_ns - next(iter(log.uncommitted.values()), now_ns) >= COMMIT_NS
