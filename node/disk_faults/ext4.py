"""Decides what a power failure leaves on ext4 with its defaults. torn_files.py has the strict model.

The idea
--------

The strict model trusts only syncs, so it also finds bugs that ext4 hides. This model answers the next
question: can the loss happen on an ordinary Linux server? It works on the same record of a file, and adds
what ext4 stores without being asked. Each row below shows a part of the file system's state and when it
reaches the disk:

    journal     keeps names, owners and truncates in order. It commits after 5 s, and at each sync but an
                fdatasync of overwritten blocks
    content     is written back after 30 s, or at once if the file replaces another one (auto_da_alloc)
    size        grows to the end of a write or of a block, at the commit after the writeback (data=ordered)

The caller tracks commits and writebacks. This module either draws an outcome for one file, or checks whether
an outcome of the strict model is possible here too.

It draws only states that ext4's documentation allows, but not all of them. The journal can commit at any
moment, so the model assumes a commit wherever it cannot tell. tests/node/keeper/test_real_ext4.py
compares it with a real ext4, which can also do the following:

- It can commit between emptying a file and writing it, and the fsync of an unchanged file may commit nothing.
- It can lose an overwrite of data that was written back but never synced, unsynced appends that a truncate
  has kept, and a hole that fallocate has punched.
- A lost truncate can leave zeros in the rest of the block that it cut. A lost append within a block can leave
  zeros where the model leaves a shorter file.

The exception is O_DIRECT. The model treats such writes as buffered, so it can lose more than a real disk.

Invariants
----------

1. The journal's last transaction is lost or kept as a whole. Without it, a file has its committed size, and
   the blocks that truncates have cut.
2. Appends that were not written back survive only if the journal has committed its last transaction.
3. A block that an append has allocated never has old content, because its data precedes the new size.
   Appended data can turn into zeros only in the last block that was allocated already.
4. Once overwritten blocks were written back, their content of the last sync cannot return.

Source: Linux Documentation/admin-guide/ext4.rst, and dirty_expire_centisecs in sysctl/vm.rst.
"""

import random
from typing import Literal, NamedTuple

from .torn_files import (
    BLOCK_BYTES,
    FileSizesSinceSync,
    FileVersion,
    Read,
    overwritten_blocks,
    truncated_block_offset,
)

type DiskModel = Literal["strict", "ext4"]
COMMIT_NS, WRITEBACK_NS = 5 * 10**9, 30 * 10**9


class WritebackState(NamedTuple):
    """How much of a changed file ext4 has written back to the disk by itself, without a sync."""

    size: int = 0
    dirty_since_ns: int = 0
    """The time of the oldest change that is not stored, in time.monotonic_ns()."""
    has_blocks: bool = False
    """Whether overwritten blocks were stored, so that those of the last sync cannot return."""

    def is_due(self, now_ns: int) -> bool:
        """Return whether the file has been dirty for so long that the kernel has written it to the disk."""
        return now_ns - self.dirty_since_ns >= WRITEBACK_NS

    def stored_size(self, sizes: FileSizesSinceSync) -> int:
        """Return the size that the file is sure to have after the journal's next commit."""
        return min(max(self.size, sizes.lowest), sizes.current_size)


class FileWithUnsyncedChanges(NamedTuple):
    """A file with unsynced changes: its last synced version, its later sizes, and its writeback state."""

    synced: FileVersion
    sizes: FileSizesSinceSync
    flushed: WritebackState
    read: Read
    committed: FileVersion | None = None
    """The file before the journal's last transaction, if that has changed its size."""

    def without_identical_blocks(self, version: FileVersion) -> FileVersion:
        """Return a version with only the blocks that differ from the present file."""
        blocks = {
            at: block
            for at, block in version.blocks.items()
            if at < version.size
            and not self.read(at).ljust(BLOCK_BYTES, b"\0").startswith(block[: version.size - at])
        }
        return FileVersion(version.size, blocks)

    def revertible_blocks(self) -> dict[int, bytes]:
        """Return the file's overwritten blocks that could get their old content back in a power failure.

        The result maps each block's offset to its old content.
        """
        if self.flushed.has_blocks:
            return {}
        blocks = overwritten_blocks(self.synced, self.sizes, self.read)
        blocks.pop(truncated_block_offset(self.synced, self.sizes), None)
        return {at: block for at, block in blocks.items() if not self._is_appended_block(at)}

    def _is_appended_block(self, at: int) -> bool:
        """Return whether the block at offset ``at`` was allocated by appending to the file.

        ext4 writes such a block to the disk before it updates the file's size.
        """
        if at < self.sizes.lowest:
            return False
        return any(max(start, at) < min(end, at + BLOCK_BYTES) for start, end in self.sizes.steps)

    def with_zeroed_tail(self) -> FileVersion | None:
        """Return the file as it would be if a power failure zeroed the data appended to its last block.

        On ext4, an append within an already allocated block can persist the new file size before the data.
        Return None if that cannot happen to this file.
        """
        old_size = self.flushed.stored_size(self.sizes)
        start = old_size - old_size % BLOCK_BYTES
        size = self.sizes.largest_surviving_size_up_to(start + BLOCK_BYTES, BLOCK_BYTES)
        if self.sizes.is_overwritten or not start < old_size < size:
            return None
        return FileVersion(size, {start: self.read(start)[: old_size - start].ljust(BLOCK_BYTES, b"\0")})


def choose_version_after_power_failure(
    file: FileWithUnsyncedChanges, rng: random.Random, *, has_committed: bool
) -> FileVersion | None:
    """Choose at random what ext4 leaves of a file after a power failure; None if nothing is lost.

    ``has_committed`` says whether the journal's latest transaction reached the disk. If it did not, the
    pending appends and truncates are lost.
    """
    size, blocks = file.flushed.stored_size(file.sizes), file.revertible_blocks()
    if rng.random() < 0.5:  # the writeback had begun
        blocks = {at: block for at, block in blocks.items() if rng.random() < 0.5}
        if has_committed:
            if rng.random() < 0.5 and (with_zeros := file.with_zeroed_tail()):
                return with_zeros
            limit = rng.choice((file.sizes.current_size, rng.randint(size, file.sizes.current_size)))
            size = max(size, file.sizes.largest_surviving_size_up_to(limit, BLOCK_BYTES))
    if file.committed and not has_committed:
        size, blocks = file.committed.size, {**blocks, **file.committed.blocks}
    left = file.without_identical_blocks(FileVersion(size, blocks))
    return left if left.blocks or size != file.sizes.current_size else None


def is_possible_after_power_failure(
    file: FileWithUnsyncedChanges, left: FileVersion, *, has_committed: bool
) -> bool:
    """Return whether a power failure on ext4 could leave ``file`` in the state ``left``."""
    if file.committed and not has_committed:
        committed = file.without_identical_blocks(file.committed)
        most = {**file.revertible_blocks(), **committed.blocks}
        return left.size == committed.size and committed.blocks.items() <= left.blocks.items() <= most.items()
    if left == file.with_zeroed_tail():
        return True
    size = max(
        file.flushed.stored_size(file.sizes), file.sizes.largest_surviving_size_up_to(left.size, BLOCK_BYTES)
    )
    return left.size == size and left.blocks.items() <= file.revertible_blocks().items()
