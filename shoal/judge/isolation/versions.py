"""Infers from a history which version of a key each transaction has read, and the order of the versions.

A list shows the order of its appends. A register shows only that a write follows what its transaction read.
Transactions are numbered by their place in the history.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.transactions import fits


class Read(NamedTuple):
    """What a transaction saw of the others' writes to a key."""

    reader: int
    version: Any
    """The last value that another transaction wrote; None if there was none."""
    is_updated: bool
    """The reader wrote to the key afterwards, for the first time."""


@dataclass(slots=True)
class Key:
    """The versions of one key."""

    writers: dict[Any, int] = field(default_factory=dict)
    """Who wrote each value, among the transactions that have committed."""
    reads: list[Read] = field(default_factory=list)
    order: Sequence[Any] = ()
    """The first values, in their order. All others come later."""
    is_contradicted: bool = False
    """Its reads have no common order, so they say nothing about the order of transactions."""

    def unordered(self) -> list[Any]:
        """Return the committed values whose place is not known."""
        placed = set(self.order)
        return [value for value in self.writers if value not in placed]


def versions(history: Sequence[Operation], *, has_lists: bool) -> dict[Hashable, Key]:
    """Return the versions of each key. An unanswered transaction has committed if somebody read from it."""
    keys: dict[Hashable, Key] = {}
    seen: dict[Hashable, set[Any]] = {}
    for number, one in enumerate(history):
        for name, value, own, is_updated in reads_of(one):
            if name not in keys:
                keys[name], seen[name] = Key(), set()
            key = keys[name]
            if has_lists:
                _take_list(key, values := tuple(value or ()))
                seen[name].update(values)
                place = len(values) - len(own) - 1
                key.reads.append(Read(number, values[place] if place >= 0 else None, is_updated))
            elif not own:
                seen[name].add(value)
                key.reads.append(Read(number, value, is_updated))
    for number, one in enumerate(history):
        writes = [(name, value) for function, name, value in one.argument if function != "r"]
        is_seen = one.outcome is Outcome.UNKNOWN and any(
            value in seen.get(name, ()) for name, value in writes
        )
        for name, value in writes if is_seen or one.outcome is Outcome.OK else ():
            if name not in keys:
                keys[name] = Key()
            keys[name].writers[value] = number
    for key in keys.values():
        key.is_contradicted |= len(set(key.order)) < len(key.order)
        key.order = [value for value in key.order if value in key.writers]
    return keys


def reads_of(transaction: Operation) -> Iterator[tuple[Hashable, Any, tuple[Any, ...], bool]]:
    """Yield for each answered read: its key and value, the own writes before it, and Read.is_updated."""
    if transaction.outcome is not Outcome.OK or not fits(transaction):
        return
    written = {name for function, name, _ in transaction.result if function != "r"}
    own: dict[Hashable, tuple[Any, ...]] = {}
    for function, name, value in transaction.result:
        if function == "r":
            yield name, value, own.get(name, ()), name in written and name not in own
        else:
            own[name] = (*own.get(name, ()), value)


def _take_list(key: Key, values: tuple[Any, ...]) -> None:
    shorter, key.order = sorted((values, key.order), key=len)
    key.is_contradicted |= key.order[: len(shorter)] != shorter
