"""The memory that a node shares with the delay line: a cell of counters for each effect of the node.

The delay line only adds to the counters, and the node only reads them, so neither waits for the other.
"""

import mmap
import os
from enum import IntEnum

from shoal.system.linux import syscalls

from ....chaos.kernel_effects import Account, KernelCounts
from ....datapath.counters import Counters
from ....datapath.drops import DropReason
from ....model.delays import DelayTotals

CELLS = 4096
"""For each node. Traffic whose effects find no cell takes the switchboard."""
REUSED_AFTER_S = 300.0
"""Until then, the cell of an effect that has ended can still count frames that wait for a slow link."""
CHANGES = 0
"""Cell 0 belongs to no effect. Its first number grows whenever another cell changes."""


class Field(IntEnum):
    """The numbers of a cell. From DELIVERED on, only the first effect of a lane has them, for all of it."""

    EMPTY_AT = 0
    """When the queue of a bandwidth is empty. The switchboard writes this, too."""
    MATCHED = 1
    PASSED = 2
    """The packets that no effect of the lane has dropped. A dropped one is a hit only of its dropper."""
    DROPPED = 3
    ARRIVED = 4
    ARRIVED_BYTES = 5
    DELIVERED = 6
    DELAY_S = 7
    LATE_S = 8
    OVERFLOWED = 9
    ORPHANED = 10
    """The packets whose receiver has gone while they waited."""


_FIELDS = len(Field)
_BYTES = 8 * _FIELDS * CELLS


def create_cells() -> int:
    """Return the file descriptor of a node's cells. They take memory only once they are used."""
    fd = syscalls.memfd_create("cells")
    os.ftruncate(fd, _BYTES)
    return fd


def map_cells(fd: int) -> memoryview[float]:
    """Return all numbers of a node's cells. They stay valid when the descriptor is closed."""
    return memoryview(mmap.mmap(fd, _BYTES, trackfd=False)).cast("d")


def cell_at(numbers: memoryview[float], cell: int) -> memoryview[float]:
    """Return the numbers of one cell."""
    return numbers[cell * _FIELDS : (cell + 1) * _FIELDS]


class CellTable:
    """Gives cells to a node's accounts, and passes the counts on to them."""

    def __init__(self, numbers: memoryview[float], counters: Counters) -> None:
        self._numbers, self._counters = numbers, counters
        self._cells: dict[Account, int] = {}
        """The account that was stated longest ago comes first."""
        self._accounts: dict[int, Account] = {}
        self._read: dict[int, list[float]] = {}
        self._stated: set[Account] = set()
        self._stated_until: dict[int, float] = {}
        """By cell: when the last statement that had its account was replaced."""
        self._changes = self._now = 0.0

    def begin_statement(self, now: float) -> None:
        """Let the cells of earlier statements be used again: after a while, or if others run out."""
        self._now = now
        self._stated_until |= {self._cells[account]: now for account in self._stated}
        self._stated.clear()

    def cell_of(self, account: Account) -> int | None:
        """Return the cell of an account in the current statement; None if the statement has used them all."""
        if (cell := self._cells.pop(account, None)) is None:
            if (cell := self._take_free_cell()) is None:
                return None
            self._accounts[cell], self._read[cell] = account, list(cell_at(self._numbers, cell))
            account.share_queue(self._numbers, cell * _FIELDS + Field.EMPTY_AT)
        self._cells[account] = cell
        self._stated.add(account)
        return cell

    def _take_free_cell(self) -> int | None:
        is_full = len(self._cells) == CELLS - 1
        oldest = next(iter(self._cells), None)
        if oldest is not None and oldest not in self._stated:
            unused_s = self._now - self._stated_until[self._cells[oldest]]
            if is_full or unused_s >= REUSED_AFTER_S:
                oldest.take_queue_back()
                return self._cells.pop(oldest)
        return None if is_full else len(self._cells) + 1

    def account_at(self, cell: int) -> Account:
        """Return the account that has a cell."""
        return self._accounts[cell]

    def pass_counts_on(self) -> DelayTotals:
        """Give each account what was counted since the last call, and return the delays of that time."""
        delays = DelayTotals()
        if not self._accounts or self._numbers[CHANGES] == self._changes:
            return delays
        self._changes = self._numbers[CHANGES]
        for cell, account in self._accounts.items():
            before, now = self._read[cell], list(cell_at(self._numbers, cell))
            if now == before:
                continue
            self._read[cell] = now
            more = [new - old for new, old in zip(now, before, strict=True)]
            matched, passed, dropped, arrived, arrived_bytes, delivered = map(
                int, more[Field.MATCHED : Field.DELAY_S]
            )
            account.add(KernelCounts(matched, passed + dropped, dropped, arrived, arrived_bytes))
            lost = int(more[Field.OVERFLOWED])
            delays += DelayTotals(
                delay_s=more[Field.DELAY_S], delivered=delivered, late_s=more[Field.LATE_S], lost=lost
            )
            self._counters.count_fast_path_drops(DropReason.DELAY_LINE_FULL, lost)
            self._counters.count_fast_path_drops(DropReason.PORT_DOWN, int(more[Field.ORPHANED]))
        return delays
