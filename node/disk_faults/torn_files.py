"""Decides what a power failure leaves of a file's content. Simulations and data folders both use it.

This is the strict model. docs/reference/experiments/disks.md says where a real disk can lose more. ext4.py
has the milder model, and changed_names.py decides about directory entries.

The idea
--------

Writes go to the file at once, and nothing imitates a page cache. Instead, the caller keeps an undo record
since the file's last sync: the old content of each block that was overwritten or cut off, and the history of
the file's size. Appended data needs no copy. At a power failure, this module draws a state that the disk
could have had, and returns it as a patch to the present file. It does no I/O of its own.

The extremes would be rare if each block were drawn by itself. So a quarter of the draws lose all changes, and
a quarter keep all, unless the caller demands a loss. The other draws tear the file. Each row below shows an
aspect of a torn file and its possible state afterwards:

    size      is a size that the file has had since its sync, or a multiple of 512 within an appending write
    blocks    each overwritten block is old or new. An old block has zeros behind the old size
    the end   can be zeros: ext4 does not order size and data within a block that is allocated already
    truncate  is lost or kept as a whole

Invariants
----------

1. Synced data that the program has not overwritten or cut off since then always survives.
2. Each byte of the outcome is the synced byte, the present byte, or zero. There is no garbage.
3. Appends are lost from the end of the file, while overwritten blocks are lost in any order.
4. The outcome depends only on the record, the present content and the rng, so a seed repeats it.

The record has neither the order of overwrites nor the content between two of them, and a long history of
sizes is merged. Where an outcome would need such knowledge, it is not drawn: missing a possible state is
better than blaming a correct program for an impossible state.

Sources: Linux Documentation/admin-guide/ext4.rst; fsync(2); Pillai et al., All File Systems Are Not Created
Equal, OSDI 2014.
"""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

SECTOR_BYTES, BLOCK_BYTES = 512, 4096
STEPS_MAX = 32
"""How many growing calls are remembered for a file. Beyond that, earlier ones are merged."""
UNDO_BYTES_MAX = 64 << 20
"""How much old data is held for a folder, so that a power failure can bring it back."""

Read = Callable[[int], bytes]
"""Returns the block at an offset, as the file has it now. The last one is short."""


@dataclass(slots=True)
class FileSizesSinceSync:
    """The sizes that a file has had since its last sync."""

    lowest: int
    steps: list[tuple[int, int]] = field(default_factory=list)
    """The byte range (start, end) that each growing call has written. A gap before ``start`` is a hole."""
    is_overwritten: bool = False

    @property
    def current_size(self) -> int:
        """The file's current size in bytes."""
        return self.steps[-1][1] if self.steps else self.lowest

    def would_change_on_write(self, start: int, size: int) -> bool:
        """Return whether a write needs to be recorded, because it would change this size history.

        ``start`` is the write's offset, and ``size`` is the file's size after the write.
        """
        return size != self.current_size or (start < size and not self.is_overwritten)

    def record_write(self, start: int, size: int) -> None:
        """Record a write at offset ``start`` after which the file has ``size`` bytes.

        For a truncate, pass the new size as both arguments.
        """
        now = self.current_size
        self.is_overwritten |= start < min(now, size)
        if size < now:
            kept = []
            if size > self.lowest:
                kept = [step for step in self.steps if step[1] < size]
                cut_start = next(first for first, end in self.steps if end >= size)
                kept.append((min(cut_start, size), size))
            self.steps = kept
            self.lowest = min(self.lowest, size)
        elif size > now:
            if len(self.steps) >= STEPS_MAX:
                self.steps = list(
                    map(_merge_appended_ranges, self.steps[::2], self.steps[1::2], strict=False)
                )
            self.steps.append((max(start, now), size))

    def largest_surviving_size_up_to(self, limit: int, unit: int = SECTOR_BYTES) -> int:
        """Return the largest size, up to ``limit``, that the file could have after a power failure.

        An append can be cut short at a multiple of ``unit`` bytes. The result is never below the smallest
        size that the file has had since its last sync.
        """
        size, sector = self.lowest, limit - limit % unit
        for start, end in self.steps:
            if end > limit:
                return sector if sector > start else size
            size = end
        return size

    def synced_and_hole_ranges(self) -> list[tuple[int, int]]:
        """Return the byte ranges of a file that hold no data appended since the last sync.

        These are the part that already existed at that sync, and any holes after it.
        """
        ends = [self.lowest, *(end for _, end in self.steps)]
        holes = [(end, start) for end, (start, _) in zip(ends, self.steps, strict=False) if end < start]
        return [(0, self.lowest), *holes]


def _merge_appended_ranges(first: tuple[int, int], second: tuple[int, int]) -> tuple[int, int]:
    return (first[0], second[1]) if first[1] == second[0] < second[1] else second


@dataclass(frozen=True, slots=True)
class FileVersion:
    """A version of a file, as a patch to its present content: write ``blocks``, then truncate to ``size``."""

    size: int
    blocks: Mapping[int, bytes]
    """The differing blocks by offset. Each has BLOCK_BYTES, with zeros behind the end of the file."""


def choose_version_after_power_failure(
    synced: FileVersion,
    sizes: FileSizesSinceSync,
    size: int,
    read: Read,
    rng: random.Random,
    *,
    must_lose: bool,
) -> FileVersion | None:
    """Choose at random what a file contains after a power failure. Return None if nothing is lost.

    ``synced`` must hold the old content of every block that was overwritten or truncated since the last sync,
    including holes beyond the synced size. With ``must_lose``, at least one change is lost.

    ``size`` is the file's current size. If the history ``sizes`` ends at a different size, the difference is
    recorded as one more write or truncation.
    """

    def diff_from_current_file(version: FileVersion) -> FileVersion | None:
        blocks = {
            at: block
            for at, block in version.blocks.items()
            if at < version.size and block[: version.size - at] != _pad_block(read(at))[: version.size - at]
        }
        return FileVersion(version.size, blocks) if blocks or version.size != size else None

    sizes.record_write(min(sizes.current_size, size), size)
    old = diff_from_current_file(synced)
    if old is None and sizes.lowest == size:
        return None
    fate = rng.random()
    if fate < 0.25:
        return old
    if fate < 0.5 and not must_lose:
        return None
    if sizes.lowest < synced.size and rng.random() < 1 / 3:
        left = diff_from_current_file(_random_version_with_truncate_undone(synced, sizes.lowest, rng))
    else:
        # The last few bytes may be unconfirmed, and a live run has no thousand seeds to find the loss.
        most = sizes.lowest + (size - sizes.lowest) * 9 // 10 if must_lose else size
        left = diff_from_current_file(_random_partly_written_version(synced, sizes, most, read, rng))
    return old if left is None and must_lose else left


def _random_version_with_truncate_undone(synced: FileVersion, lowest: int, rng: random.Random) -> FileVersion:
    """Generate a random outcome of a power failure that undoes a file's truncation to ``lowest`` bytes.

    All later writes beyond that size are lost too.
    """
    blocks = {at: old for at, old in synced.blocks.items() if at + BLOCK_BYTES > lowest or rng.random() < 0.5}
    return FileVersion(synced.size, blocks)


def overwritten_blocks(synced: FileVersion, sizes: FileSizesSinceSync, read: Read) -> dict[int, bytes]:
    """Find the blocks of a file that were overwritten since its last sync.

    Return a dict from each block's offset to its old content. If the file was truncated in the meantime, the
    truncation is assumed to be durable, so the old content has zeros in place of the removed bytes.
    """
    overwritten, filled = {}, sizes.synced_and_hole_ranges()
    for at, block in synced.blocks.items():
        old, new = _pad_block(block[: max(0, sizes.lowest - at)]), _pad_block(read(at))
        parts = (slice(max(0, start - at), end - at) for start, end in filled if end > at)
        if any(old[part] != new[part] for part in parts):
            overwritten[at] = old
    return overwritten


def truncated_block_offset(synced: FileVersion, sizes: FileSizesSinceSync) -> int:
    """If a truncation cut through a block of the file, return that block's offset; otherwise -1.

    A simulated power failure must not revert this block, because it is unknown whether the block was
    overwritten before or after the truncation.
    """
    cut = (
        sizes.lowest - sizes.lowest % BLOCK_BYTES
        if sizes.lowest < min(synced.size, sizes.current_size)
        else -1
    )
    return cut if cut < sizes.lowest else -1


def _random_partly_written_version(
    synced: FileVersion, sizes: FileSizesSinceSync, most: int, read: Read, rng: random.Random
) -> FileVersion:
    """Generate a random outcome of a power failure in which a file's changes are only partly on the disk.

    All truncations survive, and so does a random subset of the overwrites. If appended data is cut short, the
    cut is at or before the offset ``most``.
    """
    overwritten, cut = overwritten_blocks(synced, sizes, read), truncated_block_offset(synced, sizes)
    unknown = cut if cut in overwritten else -1
    blocks = {at: old for at, old in overwritten.items() if at != unknown and rng.random() < 0.5}
    if overwritten and rng.random() < 0.5:
        return FileVersion(sizes.current_size, blocks)
    end = sizes.largest_surviving_size_up_to(rng.randint(sizes.lowest, most))
    last = end - end % BLOCK_BYTES
    # After an overwrite, nobody knows what the block had at the end of an earlier call.
    is_known = end == sizes.lowest or not (sizes.is_overwritten or last in overwritten)
    if end > last and last != unknown and is_known and rng.random() < 0.5:
        blocks[last] = overwritten.get(last) or _pad_block(read(last)[: end - last])
        most = min(sizes.current_size, last + BLOCK_BYTES)
        end = sizes.largest_surviving_size_up_to(rng.choice((most, rng.randint(end, most))))
    return FileVersion(end, blocks)


def _pad_block(block: bytes) -> bytes:
    return block.ljust(BLOCK_BYTES, b"\0")
