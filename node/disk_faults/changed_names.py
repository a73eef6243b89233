"""Decides which unsynced changes of directory entries survive a power failure.

Simulations (shoal/engines/simulator/kernel/durability.py) and data folders (node/keeper/disk/) both use it.
torn_files.py decides about the content of files.

The idea
--------

There is no log of calls. For each directory entry that differs from the disk, the model stores two inodes:
the inode on the disk, and the present inode. A create is (0, n), and an unlink is (n, 0). A rename changes
two entries, which are connected only by their common inode. After `mv new data`:

    entry    before   now
    new      7        0
    data     5        7

POSIX promises no order between unrelated changes, so a power failure keeps a random subset of them. But not
every subset is a valid file system: keeping only the first line above would lose file 7. So the subset is
extended until it has all changes on which its members depend. A sync uses the same closure, and starts from
the changes that concern its inode.

Invariants
----------

Every set that ``with_dependencies`` returns obeys these rules:

1. All changes of an inode's names are kept together. So a rename is atomic.
2. A new entry is kept only with the name of its directory. So the entry can be reached.
3. The removal of a directory is kept only with the changes inside it, which have emptied it.
4. If one move of a directory is kept, all such moves are. A part of them could form a cycle.

The indexes by old inode, new inode and directory always mirror the changes, and hold no empty sets. They make
the cost of a sync depend on the changes that it keeps, not on all pending changes. Random draws go through
the entries in sorted order, so the outcome depends only on the changes and the rng.
"""

import random
from collections.abc import Iterable, Iterator


class UnsyncedDirectoryChanges[Entry: tuple[int, bytes | str]]:
    """Tracks unsynced changes of directory entries, to decide which of them survive a power failure.

    Each change holds the inode that the entry has on the disk and its present inode; 0 means "no entry".
    """

    def __init__(self) -> None:
        self._changes: dict[Entry, tuple[int, int]] = {}
        self._before: dict[int, set[Entry]] = {}
        self._now: dict[int, set[Entry]] = {}
        self._inside: dict[int, set[Entry]] = {}
        self._directories: set[Entry] = set()
        """The entries that name a directory now."""

    def record_change(self, entry: Entry, before: int, now: int, *, is_directory: bool) -> None:
        """Record an unsynced change to a directory entry.

        ``before`` is the entry's inode number on the disk, and ``now`` is its inode number in memory.
        """
        self.discard_change(entry)
        self._changes[entry] = before, now
        for index, inode in ((self._before, before), (self._now, now), (self._inside, entry[0])):
            if inode:
                index.setdefault(inode, set()).add(entry)
        if is_directory:
            self._directories.add(entry)

    def discard_change(self, entry: Entry) -> None:
        """Discard the unsynced change that is recorded for a directory entry, if there is one."""
        if entry not in self._changes:
            return
        before, now = self._changes.pop(entry)
        for index, inode in ((self._before, before), (self._now, now), (self._inside, entry[0])):
            if inode:
                index[inode].remove(entry)
                if not index[inode]:
                    del index[inode]
        self._directories.discard(entry)

    def has_unsynced_name_removal(self, inode: int) -> bool:
        """Return whether a power failure could undo an unsynced unlink or rename of this inode."""
        return inode in self._before

    def entries_persisted_by_fsync(self, inode: int) -> list[Entry]:
        """Return the changed directory entries that an fsync of ``inode`` makes durable.

        These are the inode's old and new names and, if it is a directory, the entries inside it.
        """
        return [*self._before.get(inode, ()), *self._now.get(inode, ()), *self._inside.get(inode, ())]

    def choose_surviving_changes(self, rng: random.Random) -> set[Entry]:
        """Choose at random which unsynced changes of directory entries survive a power failure.

        Unrelated changes are kept or lost independently, as POSIX allows. This is harsher than ext4 and XFS,
        which persist changes in order.
        """
        chosen, seen = [], set[int]()
        for entry in sorted(self._changes):
            inodes = {*self._changes[entry]} - {0}
            if seen.isdisjoint(inodes) and rng.random() < 0.5:  # one draw for both ends of a rename
                chosen.append(entry)
            seen |= inodes
        return self.with_dependencies(chosen)

    def with_dependencies(self, entries: Iterable[Entry]) -> set[Entry]:
        """Extend a set of changed directory entries with all others that must reach the disk with them.

        For example, the old and the new name of a renamed file are always persisted together.
        """
        kept: set[Entry] = set()
        seen = {0}
        has_moves = False
        pending = list(entries)
        while pending:
            if (entry := pending.pop()) in kept:
                continue
            kept.add(entry)
            before, now = self._changes[entry]
            # A rename is atomic, and a name needs the name of its directory.
            for inode in {before, now, entry[0] if now else 0} - seen:
                seen.add(inode)
                pending += (*self._before.get(inode, ()), *self._now.get(inode, ()))
            if before not in self._now:  # a removed directory must have been empty
                pending += self._inside.get(before, ())
            if not has_moves and self._moves_directory(entry):  # some without the others can make a cycle
                has_moves = True
                pending += filter(self._moves_directory, self._directories)
        return kept

    def _moves_directory(self, entry: Entry) -> bool:
        return entry in self._directories and self._changes[entry][1] in self._before


def describe_changed_names(before: dict[str, int], now: dict[str, int]) -> Iterator[str]:
    """Describe how the inodes of paths have changed. The inode 0 means that the path does not exist."""
    old_paths, named = {number: path for path, number in before.items()}, set(now.values())
    for path, number in now.items():
        if number == before[path]:
            continue
        if not number:
            if before[path] not in named:
                yield f"the removal of {path}"
        elif number in old_paths:
            yield f"the rename of {old_paths[number]} to {path}"
        elif before[path] and before[path] not in named:
            yield f"the replacement of {path}"
        else:
            yield f"the creation of {path}"
