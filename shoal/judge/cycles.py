"""Finds dependency cycles between transactions (Adya, 1999: G0 and G1c).

A transaction depends on another if it appends after it, or reads its write. "Read uncommitted" forbids
cycles of the first kind, and "read committed" cycles of both. Registers do not reveal their write order.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import Any

from shoal.judge.history import Operation, Outcome

Version = tuple[Hashable, Any]
"""A key, and a value that was written to it."""


def find_cycle(transactions: Sequence[Operation], *, with_reads: bool) -> tuple[Operation, ...]:
    """Return the transactions of a dependency cycle, each before its dependent, or () if there is none."""
    graph: TopologicalSorter[int] = TopologicalSorter()
    for earlier, later in _dependencies(transactions, with_reads):
        if earlier != later:
            graph.add(later, earlier)
    try:
        graph.prepare()
    except CycleError as error:
        return tuple(transactions[index] for index in error.args[1][:-1])
    return ()


def _dependencies(transactions: Sequence[Operation], with_reads: bool) -> Iterator[tuple[int, int]]:
    writers: dict[Version, int] = {
        (key, value): index
        for index, one in enumerate(transactions)
        for kind, key, value in one.argument
        if kind != "r" and one.outcome is not Outcome.FAILED
    }
    for index, one in enumerate(transactions):
        for kind, key, read in one.result if one.outcome is Outcome.OK else ():
            if kind != "r":
                continue
            values = read if isinstance(read, tuple) else (read,)
            order = [writers[key, value] for value in values if (key, value) in writers]
            yield from pairwise([*order, index] if with_reads else order)
