"""Decides what a power failure leaves on ext4 with its defaults. torn_files.py has the strict model.

It draws only states that ext4's documentation allows, but not all of them. The journal can commit at any
moment, so the model assumes a commit wherever it does not know the order of two changes.

    journal     keeps names, owners and truncates in order. It commits at each sync, and after 5 s
    content     is written back after 30 s, or at once if the file replaces another one (auto_da_alloc)
    size        grows to the end of a write or of a block, after the data is written (data=ordered)

Source: Linux Documentation/admin-guide/ext4.rst, and dirty_expire_centisecs in sysctl/vm.rst.
"""

from __future__ import annotations

import random
from typing import Literal, NamedTuple, TypeAlias

from .torn_files import BLOCK_BYTES, Read, Sizes, Version, cut_block, overwritten_blocks

DiskModel: TypeAlias = Literal["strict", "ext4"]
COMMIT_NS, WRITEBACK_NS = 5 * 10**9, 30 * 10**9


class Flushed(NamedTuple):
    """What ext4 has stored of a changed file without a sync."""

    size: int = 0
    dirty_since_ns: int = 0
    """The time of the oldest change that is not stored, in time.monotonic_ns()."""
    has_blocks: bool = False
    """Whether overwritten blocks were stored, so that those of the last sync cannot return."""

    def is_due(self, now_ns: int) -> bool:
        """Return whether the kernel has written the file back because of its age."""
        return now_ns - self.dirty_since_ns >= WRITEBACK_NS


class ChangedFile(NamedTuple):
    """A file with unsynced changes. ``sizes`` ends with its present size."""

    synced: Version
    sizes: Sizes
    flushed: Flushed
    read: Read

    @property
    def least_size(self) -> int:
        """The size that the journal has at least."""
        return min(max(self.flushed.size, self.sizes.lowest), self.sizes.now)

    def old_blocks(self) -> dict[int, bytes]:
        """Return the overwritten blocks that can return, by offset."""
        if self.flushed.has_blocks:
            return {}
        blocks = overwritten_blocks(self.synced, self.sizes, self.read)
        blocks.pop(cut_block(self.synced, self.sizes), None)
        return {at: block for at, block in blocks.items() if not self._is_appended(at)}

    def _is_appended(self, at: int) -> bool:
        """Return whether an append has allocated the block at this offset. No size comes before its data."""
        if at < self.sizes.lowest:
            return False
        return any(max(start, at) < min(end, at + BLOCK_BYTES) for start, end in self.sizes.steps)

    def zero_tail(self) -> Version | None:
        """Return the file with zeros in place of the appends to its last block, if ext4 can leave that.

        That block is allocated already, so the new size does not wait for the data.
        """
        old_size = self.least_size
        start = old_size - old_size % BLOCK_BYTES
        size = self.sizes.at_most(start + BLOCK_BYTES, BLOCK_BYTES)
        if self.sizes.is_overwritten or not start < old_size < size:
            return None
        return Version(size, {start: self.read(start)[: old_size - start].ljust(BLOCK_BYTES, b"\0")})


def left_of(file: ChangedFile, rng: random.Random, *, has_committed: bool) -> Version | None:
    """Choose what is left of a file. Return None if that is the present file.

    ``has_committed``: the journal has its last transaction. If not, no append has reached the disk.
    """
    size, blocks = file.least_size, file.old_blocks()
    if rng.random() < 0.5:  # the writeback had begun
        blocks = {at: block for at, block in blocks.items() if rng.random() < 0.5}
        if has_committed:
            if rng.random() < 0.5 and (with_zeros := file.zero_tail()):
                return with_zeros
            limit = rng.choice((file.sizes.now, rng.randint(size, file.sizes.now)))
            size = max(size, file.sizes.at_most(limit, BLOCK_BYTES))
    blocks = {at: block for at, block in blocks.items() if at < size}
    return Version(size, blocks) if blocks or size != file.sizes.now else None


def can_leave(file: ChangedFile, left: Version) -> bool:
    """Return whether this model has an outcome that the strict model has chosen."""
    if left == file.zero_tail():
        return True
    size = max(file.least_size, file.sizes.at_most(left.size, BLOCK_BYTES))
    return left.size == size and left.blocks.items() <= file.old_blocks().items()
