"""Finds the reads of a register that return an overwritten value, and tells a stale read from a loss.

A read was only stale if a later one shows that the store still had a newer value. A single read of an old
value, which is then overwritten, fits both bugs. More of them in a row, or a final read, show a loss.
"""

import math
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from shoal.judge.bugs import terms
from shoal.judge.bugs.terms import Detection, Evidence, Occurrence, wrong_answers
from shoal.judge.by_model.terms import Operations
from shoal.judge.history import Operation, Outcome


@dataclass(eq=False, slots=True)
class _Version:
    """One write of a value, and the times at which the register must have had it."""

    write: Operation
    known_at: float
    """By this time, the write had taken effect."""
    needed_at: float
    """The begin of the write, or of the latest right read of it."""
    last_read_at: float = -math.inf


class _OldRead(NamedTuple):
    read: Operation
    version: _Version
    newer: list[_Version]
    """The versions that were written after it, and before the read. Empty if only reads show the order."""
    has_recovered: bool
    is_blank: bool
    """Whether the register was empty, although no lag explains that."""
    is_last: bool


def find_old_register_values(evidence: Evidence) -> Detection:
    """Find stale reads, rollbacks and wipes of registers."""
    old = [read for key in terms.split_by_key(evidence.history) for read in _old_reads(key, evidence)]
    stale = [read for read in old if read.has_recovered and read.read.function == "read"]
    found = [
        wrong_answers([terms.STALE_EMPTY if read.is_blank else terms.STALE], read.read) for read in stale
    ]
    by_chance = terms.longest_by_chance(Counter(read.version for read in stale).values())
    rows: dict[Hashable, list[_OldRead]] = {}
    for read in old:
        if read.read.function == "cas":
            names = [terms.STALE_CAS, terms.ROLLED_BACK]
            # If only reads show the order of the writes, one of those may have been stale instead.
            if not read.newer:
                names.append(terms.STALE)
            found.append(wrong_answers(names, read.read))
        elif not read.has_recovered:
            # A wipe of many keys can show in one read of each.
            rows.setdefault(read.version if read.read.result is not None else None, []).append(read)
    found += (_name_row(row, by_chance) for row in rows.values())
    return found, terms.without_answers(evidence.history, (read.read for read in old))


def _name_row(row: list[_OldRead], by_chance: float) -> Occurrence:
    """Name the bug behind reads of one old value, after which the newer values were never seen."""
    row = sorted(row, key=lambda old: old.read.end)
    reads, certain = [old.read for old in row], [old for old in row if old.newer]
    if reads[0].result is None:
        loss = terms.EMPTIED
    elif any(version.write.begin > reads[0].end for version in row[-1].newer):
        loss = terms.IGNORED
    else:
        loss = terms.ROLLED_BACK
    is_blank = any(old.is_blank for old in row)
    if len(certain) > by_chance or any(old.read.phase == "final" for old in certain):
        names = [loss]
    elif is_blank:
        names = [loss, terms.STALE_EMPTY] if len(row) == 1 else [loss]
    else:
        names = [terms.STALE, loss]
    if loss == terms.EMPTIED and not is_blank:  # going back by one write can empty a register
        names.append(terms.ROLLED_BACK)
    if any(old.is_last and all(version.last_read_at == -math.inf for version in old.newer) for old in row):
        names.append(terms.IGNORED)
    return wrong_answers(names, *reads, since=(row[0].newer or [row[0].version])[-1].write)


def _old_reads(operations: Operations, evidence: Evidence) -> Iterator[_OldRead]:
    """Yield the reads of one key whose value had been overwritten when they began."""
    versions, reads = _versions_and_reads(operations)
    times = [version.known_at for version in versions]
    current: list[_Version] = []
    """Of the versions that have taken effect so far, the two that were needed last."""
    entered, readers, old = 0, set(), []
    for read, version in reads:
        until = bisect_left(times, read.begin)
        current = sorted({*current, *versions[entered:until]}, key=lambda other: other.needed_at)[-2:]
        entered = until
        if any(other is not version and other.needed_at > version.known_at for other in current):
            since = versions[
                max(bisect_left(times, version.write.begin), until - terms.NEIGHBOURS_MAX) : until
            ]
            others = [other for other in since if other is not version]
            newer = [other for other in others if other.write.begin > version.known_at]
            has_recovered = any(other.last_read_at > read.end for other in others)
            is_blank = read.result is None and len(newer) > 1 and read.client in readers
            old.append(_OldRead(read, version, newer, has_recovered, is_blank, read is reads[-1][0]))
        else:
            version.needed_at = max(version.needed_at, read.begin)
            if version.known_at < read.begin:
                current.append(version)
        if read.result is not None:
            readers.add(read.client)
    # The judge compares the replicas. Here, final reads count only if all of them lack a write.
    final = [read for read, _ in reads if read.phase == "final"]
    lacking = [entry for entry in old if entry.read.phase == "final" and entry.newer]
    is_lost = evidence.is_loss_proven and len(lacking) == len(final)
    return (entry for entry in old if is_lost or entry.read.phase != "final" or not entry.newer)


def _versions_and_reads(operations: Operations) -> tuple[list[_Version], list[tuple[Operation, _Version]]]:
    """Return the versions of a key by the time of their effect, and the version that each answer has seen."""
    start = Operation("", "write", begin=-math.inf, end=-math.inf)
    by_value: dict[Any, list[_Version]] = {None: [_Version(start, -math.inf, -math.inf)]}
    for write in operations:
        if write.function != "read" and write.result is not False:
            value = write.argument[1] if write.function == "cas" else write.argument
            by_value.setdefault(value, []).append(_Version(write, write.end, write.begin))
    reads = []
    for read in operations:
        is_cas = read.function == "cas" and read.result is not False
        if read.outcome is not Outcome.OK or not (is_cas or read.function == "read"):
            continue
        sources = by_value.get(read.argument[0] if is_cas else read.result, [])
        if begun := sources[: bisect_right(sources, read.end, key=lambda source: source.write.begin)]:
            version = max(begun[-terms.NEIGHBOURS_MAX :], key=lambda version: version.known_at)
            version.last_read_at = read.begin
            if len(begun) == 1:
                version.known_at = min(version.known_at, read.end)
            reads.append((read, version))
    versions = [version for sources in by_value.values() for version in sources]
    return sorted(versions, key=lambda version: version.known_at), reads
