"""Decides which changed directory entries reach the disk together.

Simulations (shoal/simulator/kernel/durability.py) and data folders (node/edge/keeper/disk/) both use it.
torn_files.py decides about content. Indexes make a sync cost only as much as it keeps.
"""

from __future__ import annotations

import random
from collections.abc import Iterable
from typing import Generic, TypeVar

Entry = TypeVar("Entry", bound=tuple[int, bytes | str])
"""A directory entry: (inode of the directory, name)."""


class ChangedNames(Generic[Entry]):
    """The entries that differ from the disk. Each has an inode before and one now; 0 means none."""

    def __init__(self) -> None:
        self._changes: dict[Entry, tuple[int, int]] = {}
        self._before: dict[int, set[Entry]] = {}
        self._now: dict[int, set[Entry]] = {}
        self._inside: dict[int, set[Entry]] = {}
        self._directories: set[Entry] = set()
        """The entries that name a directory now."""

    def put(self, entry: Entry, before: int, now: int, *, is_directory: bool) -> None:
        """Add or replace the change of an entry."""
        self.remove(entry)
        self._changes[entry] = before, now
        for index, inode in ((self._before, before), (self._now, now), (self._inside, entry[0])):
            if inode:
                index.setdefault(inode, set()).add(entry)
        if is_directory:
            self._directories.add(entry)

    def remove(self, entry: Entry) -> None:
        """Forget the change of an entry, if it has one."""
        if entry not in self._changes:
            return
        before, now = self._changes.pop(entry)
        for index, inode in ((self._before, before), (self._now, now), (self._inside, entry[0])):
            if inode:
                index[inode].remove(entry)
                if not index[inode]:
                    del index[inode]
        self._directories.discard(entry)

    def can_return(self, inode: int) -> bool:
        """Return whether a power failure can give an inode an old name back."""
        return inode in self._before

    def of(self, inode: int) -> list[Entry]:
        """Return the changes that a sync of this inode covers: its names, and the entries in it."""
        return [*self._before.get(inode, ()), *self._now.get(inode, ()), *self._inside.get(inode, ())]

    def surviving(self, rng: random.Random) -> set[Entry]:
        """Choose the changes that survive a power failure.

        Each is lost or kept by itself, as POSIX allows. ext4 and XFS keep them in the order of the calls.
        """
        chosen, seen = [], set[int]()
        for entry in sorted(self._changes):
            inodes = {*self._changes[entry]} - {0}
            if seen.isdisjoint(inodes) and rng.random() < 0.5:  # one draw for both ends of a rename
                chosen.append(entry)
            seen |= inodes
        return self.together(chosen)

    def together(self, entries: Iterable[Entry]) -> set[Entry]:
        """Return these changes, and all without which they cannot be on the disk."""
        kept: set[Entry] = set()
        seen = {0}
        has_moves = False
        found = list(entries)
        while found:
            if (entry := found.pop()) in kept:
                continue
            kept.add(entry)
            before, now = self._changes[entry]
            # A rename is atomic, and a name needs the name of its directory.
            for inode in {before, now, entry[0] if now else 0} - seen:
                seen.add(inode)
                found += (*self._before.get(inode, ()), *self._now.get(inode, ()))
            if before not in self._now:  # a removed directory must have been empty
                found += self._inside.get(before, ())
            if not has_moves and self._moves_directory(entry):  # some without the others can make a cycle
                has_moves = True
                found += filter(self._moves_directory, self._directories)
        return kept

    def _moves_directory(self, entry: Entry) -> bool:
        return entry in self._directories and self._changes[entry][1] in self._before
