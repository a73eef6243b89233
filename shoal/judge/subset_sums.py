"""Solves subset sum with bit sets, to find which unanswered adds of a counter explain a value."""

from collections.abc import Sequence
from functools import reduce
from itertools import accumulate

BITS_MAX = 400_000_000
"""The size limit of one table: 50 MB."""


class SubsetSums:
    """The sums of all subsets of the amounts, stored as a bit set."""

    def __init__(self, amounts: Sequence[int]) -> None:
        self.least = sum(amount for amount in amounts if amount < 0)
        self.most = sum(amounts) - self.least
        self._sums = reduce(_extend_sums, amounts, 1 << -self.least)

    def has_subset_with_sum(self, total: int) -> bool:
        """Return whether some subset of the amounts sums to ``total``."""
        return self.least <= total <= self.most and bool(self._sums >> total - self.least & 1)


def table_size_in_bits(amounts: Sequence[int]) -> int:
    """Return the size in bits of the table that ``subset_with_sum`` needs."""
    return len(amounts) * sum(map(abs, amounts))


def subset_with_sum(amounts: Sequence[int], total: int) -> list[int] | None:
    """Return the indexes of a subset of ``amounts`` that sums to ``total``, preferring low indexes.

    Return None if there is no such subset, or if the table of all reachable sums would exceed BITS_MAX.
    """
    least = sum(amount for amount in amounts if amount < 0)
    if not least <= total <= sum(amounts) - least or table_size_in_bits(amounts) > BITS_MAX:
        return None
    rows = []
    for row in accumulate(amounts, _extend_sums, initial=1 << -least):
        if row >> total - least & 1:
            break
        rows.append(row)
    else:
        return None
    chosen = []
    for index in reversed(range(len(rows))):
        if not rows[index] >> total - least & 1:
            chosen.append(index)
            total -= amounts[index]
    return chosen


def _extend_sums(sums: int, amount: int) -> int:
    return sums | (sums << amount if amount > 0 else sums >> -amount)
