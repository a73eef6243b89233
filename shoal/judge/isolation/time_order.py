"""Infers what the order of transactions in time says about sessions, and about the versions of registers.

If one transaction wrote or read a version, and ended before another began, the other's version is no older.
That holds only at the levels that respect real time, or the order within a session.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.versions import Key

SUCCESSORS_MAX = 8
"""How many later uses of a key are compared with a version. One that is left out never makes a pass."""


class Succession(NamedTuple):
    """One version of a register is older than another."""

    earlier: Any
    later: Any
    reason: str


class _Use(NamedTuple):
    transaction: Operation
    verb: str
    version: Any


def sessions(history: Sequence[Operation]) -> dict[int, int]:
    """Return the session of each transaction. After an unknown outcome, a client begins a new one."""
    current: dict[str, int] = {}
    found: dict[int, int] = {}
    for number, transaction in sorted(enumerate(history), key=lambda numbered: numbered[1].begin):
        found[number] = current.setdefault(transaction.client, number)
        if transaction.outcome is Outcome.UNKNOWN:
            del current[transaction.client]
    return found


def successions(
    history: Sequence[Operation], key: Key, groups: Mapping[int, int], *, by_later_reads: bool
) -> Iterator[Succession]:
    """Yield the pairs of versions that time orders, within each group of transactions."""
    last_writes = {writer: version for version, writer in key.writers.items()}
    versions = set(last_writes.values())
    uses: dict[int, list[_Use]] = defaultdict(list)
    for writer, version in last_writes.items():
        uses[groups[writer]].append(_Use(history[writer], "wrote", version))
    for reader, version, _ in key.reads:
        if version in versions:
            uses[groups[reader]].append(_Use(history[reader], "read", version))
    for group in uses.values():
        yield from _successions(group, [use for use in group if by_later_reads or use.verb == "wrote"])


def _successions(earlier_uses: Sequence[_Use], later_uses: Sequence[_Use]) -> Iterator[Succession]:
    by_begin = sorted(later_uses, key=lambda use: use.transaction.begin)
    pairs: set[tuple[Any, Any]] = set()
    for earlier in earlier_uses:
        end = earlier.transaction.end
        first = bisect_right(by_begin, end, key=lambda use: use.transaction.begin)
        for later in by_begin[first : first + SUCCESSORS_MAX]:
            pair = earlier.version, later.version
            if earlier.version != later.version and pair not in pairs:
                pairs.add(pair)
                reason = (
                    f"{earlier.transaction.client} {earlier.verb} {earlier.version} by {end:.3f} s, and "
                    f"{later.transaction.client} {later.verb} {later.version} after that"
                )
                yield Succession(*pair, reason)
