"""Gives simulated programs inode numbers that are the same in every run.

Real inode numbers would break replays, because they depend on which simulations this process ran before.
"""

INODES_MAX = 1 << 18
"""More files than the disk can hold at once."""


class VirtualInodeTable:
    """Maps real inode numbers to the deterministic numbers that programs on a simulated host see.

    Files are numbered in the order in which they are first accessed.
    """

    def __init__(self) -> None:
        self._numbers: dict[int, int] = {}
        self._last = 1

    def virtual_inode_for(self, real: int) -> int:
        """Return the deterministic inode number for a real inode, assigning the next number on first use."""
        if real not in self._numbers:
            if len(self._numbers) >= INODES_MAX:
                del self._numbers[next(iter(self._numbers))]
            self._last += 1
            self._numbers[real] = self._last
        return self._numbers[real]
