"""Infers the order of a register's versions from the start and end times of transactions.

If transaction A ended before B began, the version that B wrote or read is no older than A's. That holds only
at isolation levels that respect real time, or the order of each client's own transactions (its session).
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.versions import KeyVersionHistory

SUCCESSORS_MAX = 8
"""How many later uses of a key are compared with a version. The limit cannot make a wrong history pass."""


class VersionOrder(NamedTuple):
    """Two versions of a register, with the reason why the first is older than the second."""

    earlier: Any
    later: Any
    reason: str


class _VersionAccess(NamedTuple):
    transaction: Operation
    verb: str
    version: Any


def assign_sessions(history: Sequence[Operation]) -> dict[int, int]:
    """Map each transaction's index to the ID of its session, a sequence of transactions by one client.

    After a transaction with an unknown outcome, the client begins a new session.
    """
    current: dict[str, int] = {}
    found: dict[int, int] = {}
    for number, transaction in sorted(enumerate(history), key=lambda numbered: numbered[1].begin):
        found[number] = current.setdefault(transaction.client, number)
        if transaction.outcome is Outcome.UNKNOWN:
            del current[transaction.client]
    return found


def infer_version_orders(
    history: Sequence[Operation], key: KeyVersionHistory, groups: Mapping[int, int], *, by_later_reads: bool
) -> Iterator[VersionOrder]:
    """Yield (older, newer) pairs of a register's values, inferred from the times of transactions.

    If transaction A read or wrote a value, and ended before transaction B began, then the value that B wrote
    is newer. With ``by_later_reads``, so is a different value that B read. ``groups`` maps each transaction
    to a group, such as its client session; only transactions in the same group are compared.
    """
    last_writes = {writer: version for version, writer in key.writers.items()}
    versions = set(last_writes.values())
    uses: dict[int, list[_VersionAccess]] = defaultdict(list)
    for writer, version in last_writes.items():
        uses[groups[writer]].append(_VersionAccess(history[writer], "wrote", version))
    for reader, version, _ in key.reads:
        if version in versions:
            uses[groups[reader]].append(_VersionAccess(history[reader], "read", version))
    for group in uses.values():
        yield from _version_orders_in_group(
            group, [use for use in group if by_later_reads or use.verb == "wrote"]
        )


def _version_orders_in_group(
    earlier_uses: Sequence[_VersionAccess], later_uses: Sequence[_VersionAccess]
) -> Iterator[VersionOrder]:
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
                yield VersionOrder(*pair, reason)
