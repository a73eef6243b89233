"""Infers from a history which version of a key each transaction has read, and the order of the versions.

A list shows the order of its appends. A register shows only that a write follows what its transaction read.
Transactions are numbered by their place in the history.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.transactions import answer_matches_request


class Read(NamedTuple):
    """Records which version of a key a transaction has read, ignoring the transaction's own writes."""

    reader: int
    version: Any
    """The last value that another transaction wrote; None if there was none."""
    is_updated: bool
    """Whether the reader's first write to the key comes after this read."""


@dataclass(slots=True)
class KeyVersionHistory:
    """The values written to one key: who wrote and read them, and their order as far as it is known."""

    writers: dict[Any, int] = field(default_factory=dict)
    """Who wrote each value, among the transactions that have committed."""
    reads: list[Read] = field(default_factory=list)
    order: Sequence[Any] = ()
    """The values whose order is known, oldest first. All other values come after them."""
    is_contradicted: bool = False
    """Whether the reads of the key disagree on its order, and so cannot order the transactions."""

    def values_with_unknown_order(self) -> list[Any]:
        """Return the committed values whose position in the key's write order is unknown."""
        placed = set(self.order)
        return [value for value in self.writers if value not in placed]


def infer_versions(history: Sequence[Operation], *, has_lists: bool) -> dict[Hashable, KeyVersionHistory]:
    """Return, for each key, who wrote and read its values, and the known order of those values.

    A transaction with an unknown outcome counts as committed if one of its writes was read.
    """
    keys: dict[Hashable, KeyVersionHistory] = {}
    seen: dict[Hashable, set[Any]] = {}
    for number, transaction in enumerate(history):
        for name, value, own, is_updated in reads_in_transaction(transaction):
            if name not in keys:
                keys[name], seen[name] = KeyVersionHistory(), set()
            key = keys[name]
            if has_lists:
                _merge_observed_order(key, values := tuple(value or ()))
                seen[name].update(values)
                place = len(values) - len(own) - 1
                key.reads.append(Read(number, values[place] if place >= 0 else None, is_updated))
            elif not own:
                seen[name].add(value)
                key.reads.append(Read(number, value, is_updated))
    for number, transaction in enumerate(history):
        writes = [(name, value) for function, name, value in transaction.argument if function != "r"]
        is_seen = transaction.outcome is Outcome.UNKNOWN and any(
            value in seen.get(name, ()) for name, value in writes
        )
        if not is_seen and transaction.outcome is not Outcome.OK:
            continue
        for name, value in writes:
            if name not in keys:
                keys[name] = KeyVersionHistory()
            keys[name].writers[value] = number
    for key in keys.values():
        key.is_contradicted |= len(set(key.order)) < len(key.order)
        key.order = [value for value in key.order if value in key.writers]
    return keys


def reads_in_transaction(transaction: Operation) -> Iterator[tuple[Hashable, Any, tuple[Any, ...], bool]]:
    """Yield (key, value, own writes, is_updated) for each read of a successful transaction.

    The own writes are the values that the transaction wrote to the key before the read. ``is_updated`` is
    True if its first write to the key comes after the read.
    """
    if transaction.outcome is not Outcome.OK or not answer_matches_request(transaction):
        return
    written = {name for function, name, _ in transaction.result if function != "r"}
    own: dict[Hashable, tuple[Any, ...]] = {}
    for function, name, value in transaction.result:
        if function == "r":
            yield name, value, own.get(name, ()), name in written and name not in own
        else:
            own[name] = (*own.get(name, ()), value)


def _merge_observed_order(key: KeyVersionHistory, values: tuple[Any, ...]) -> None:
    shorter, key.order = sorted((values, key.order), key=len)
    key.is_contradicted |= key.order[: len(shorter)] != shorter
