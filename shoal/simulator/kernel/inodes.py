"""Numbers the files of a host. The kernel's numbers depend on all earlier worlds of this process."""

from __future__ import annotations

INODES_MAX = 1 << 18
"""More than the disk can have at one time."""


class Inodes:
    """The inode numbers that programs see, in the order in which they meet the files."""

    def __init__(self) -> None:
        self._numbers: dict[int, int] = {}
        self._last = 1

    def number(self, real: int) -> int:
        """Return the number of the file that programs know by this key, which follows from its real inode."""
        if real not in self._numbers:
            if len(self._numbers) >= INODES_MAX:
                del self._numbers[next(iter(self._numbers))]
            self._last += 1
            self._numbers[real] = self._last
        return self._numbers[real]
