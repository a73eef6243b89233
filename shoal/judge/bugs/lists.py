"""Finds the lost writes of sets, logs and lists, the stale reads of a set, and the wrong order of a log."""

import math
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, pairwise
from typing import Any, NamedTuple

from shoal.judge.bugs import terms
from shoal.judge.bugs.terms import Detection, Evidence, Occurrence, wrong_answers
from shoal.judge.bugs.written_values import lists_read, with_lists_changed
from shoal.judge.by_model.missing import written_key_value_pairs
from shoal.judge.by_model.replicas import describe_missing_writes
from shoal.judge.by_model.terms import MissingWrites, Operations
from shoal.judge.history import Operation, Outcome, answered
from shoal.judge.jepsen import TRANSACTION
from shoal.judge.values import counted


class KeptAndLost(NamedTuple):
    """The writes of one key. Each has the time by which it had taken effect as its end."""

    kept: Operations
    lost: Operations


class _Collection:
    """The writes and reads of one key."""

    def __init__(self) -> None:
        self.writes: dict[Any, Operation] = {}
        self.reads: list[tuple[Operation, frozenset[Any]]] = []

    def last_seen(self, values: set[Any]) -> dict[Any, float]:
        """Return when the last read with each of these values began."""
        seen_at = dict.fromkeys(values, -math.inf)
        for read, seen in self.reads:
            seen_at |= dict.fromkeys(values & seen, read.begin)
        return seen_at

    def gaps(self) -> Iterator[tuple[Operation, frozenset[Any], set[Any]]]:
        """Yield each read with its values, and with those that it lacks although they had taken effect."""
        waiting = sorted(self.writes, key=lambda value: self.writes[value].end, reverse=True)
        known = set()
        for read, values in self.reads:
            while waiting and self.writes[waiting[-1]].end < read.begin:
                known.add(waiting.pop())
            yield read, values, known - values


def _collections(history: Operations) -> dict[Hashable, _Collection]:
    by_key: dict[Hashable, _Collection] = {}
    for operation in sorted(history, key=lambda operation: operation.begin):
        if operation.outcome is not Outcome.FAILED and operation.phase != "marker":
            for key, value in written_key_value_pairs(operation):
                by_key.setdefault(key, _Collection()).writes.setdefault(value, operation)
            for key, values in lists_read(operation):
                by_key.setdefault(key, _Collection()).reads.append((operation, frozenset(values)))
    for collection in by_key.values():
        unseen = set(collection.writes)
        for read, seen in sorted(collection.reads, key=lambda pair: pair[0].end):
            for value in unseen & seen:
                write = collection.writes[value]
                collection.writes[value] = replace(write, end=min(write.end, read.end))
            unseen -= seen
    for removal in history:
        if removal.function == "remove" and removal.key in by_key:  # only the judge can follow such a value
            by_key[removal.key].writes.pop(removal.argument, None)
    return by_key


def find_lost_values(evidence: Evidence) -> Detection:
    """Find the values that a set, log or list has lost for good, and the stale reads of a set."""
    early_losses, late_losses, gone, stale = [], [], set(), list[Occurrence]()
    for key, collection in _collections(evidence.history).items():
        lost, writes = _lost_values(collection, evidence), collection.writes
        if not evidence.may_lag:
            stale += _stale_reads(collection, lost)
        gone |= {(key, value) for value in lost}
        kept = [write for value, write in writes.items() if value not in lost and write.end < math.inf]
        earlier = _lost_earlier(collection, lost)
        later = [write for value, write in writes.items() if value in lost and value not in earlier]
        late_losses.append(KeptAndLost(kept, later))
        early_losses.append(KeptAndLost(kept + later, [writes[value] for value in earlier]))

    def without_lost(key: Hashable, values: tuple[Any, ...]) -> tuple[Any, ...]:
        return tuple(value for value in values if (key, value) not in gone)

    def without_lost_steps(steps: Any) -> Any:
        return steps and tuple(step for step in steps if step[0] == "r" or step[1:] not in gone)

    history = []
    for call in terms.without_answers(evidence.history, (entry.operations[0] for entry in stale)):
        operation = with_lists_changed(call, without_lost)
        if call.function == TRANSACTION:
            argument, result = without_lost_steps(operation.argument), without_lost_steps(operation.result)
            if argument:
                history.append(replace(operation, argument=argument, result=result))
        elif gone.isdisjoint(written_key_value_pairs(operation)):
            history.append(operation)
    losses = (name_losses(keys, evidence.history) for keys in (early_losses, late_losses))
    return [*chain(*losses), *stale], history


def _lost_values(collection: _Collection, evidence: Evidence) -> set[Any]:
    writes, reads = collection.writes, collection.reads
    final = [values for read, values in reads if read.phase == "final"]
    if final:
        lacked = {
            value for value in writes.keys() - frozenset().union(*final) if writes[value].end < math.inf
        }
        if evidence.is_loss_proven:
            return lacked
        if evidence.may_lag:
            return set()
        return {value for value in lacked if writes[value].outcome is not Outcome.OK}
    if evidence.may_lag and reads:
        last = reads[-1][1]
        newest = max((writes[value].begin for value in last & writes.keys()), default=-math.inf)
        return {value for value in writes.keys() - last if writes[value].end < newest}
    lacking, rows = Counter[Any](), []
    for _, values, gap in collection.gaps():
        if returned := [lacking.pop(value) for value in lacking.keys() & values]:
            rows.append(max(returned))
        lacking.update(gap)
    return {value for value, times in lacking.items() if times > terms.longest_by_chance(rows)}


def _lost_earlier(collection: _Collection, lost: set[Any]) -> list[Any]:
    """Return the values that were gone while a later one, which was lost too, was still there."""
    writes, seen_at = collection.writes, collection.last_seen(lost)
    seen_later = terms.least_after((writes[value].begin, -seen_at[value]) for value in lost)
    return [value for value in writes if value in lost and -seen_later(writes[value].end) > seen_at[value]]


def name_losses(
    keys: Sequence[KeptAndLost],
    history: Operations,
    taken_at: Callable[[Operation], float] = lambda _: math.inf,
) -> list[Occurrence]:
    """Name each row of lost writes by what has survived around it. ``taken_at`` says when an item left."""
    rows = []
    for key in keys:
        kept_after = terms.least_after((write.begin, write.end) for write in key.kept)
        kept_until = terms.greatest_before((write.end, taken_at(write)) for write in key.kept)
        rows += [(row, kept_after(row[-1].end), kept_until(row[0].begin)) for row in _rows(key)]
    # One rollback of several keys can take a single write from each.
    whole = KeptAndLost([*chain(*(key.kept for key in keys))], [*chain(*(key.lost for key in keys))])
    sizes: dict[int, int] = {}
    for row in _rows(whole):
        sizes |= dict.fromkeys(map(id, row), len({*row}))
    by_chance = terms.longest_by_chance([1] * sum(len(row) == 1 == sizes[id(row[0])] for row, *_ in rows))
    found, at = [], max(call.end for call in history if call.outcome is Outcome.OK)
    for row, next_at, earlier_until in rows:
        possible = []
        if earlier_until < next_at:
            possible.append(terms.EMPTIED)
        if next_at == math.inf:
            possible.append(terms.IGNORED)
        possible.append(terms.ROLLED_BACK)
        size = max(len(row), sizes[id(row[0])])
        if size > by_chance:
            names = possible[:1] if len(row) > 2 else possible
        else:
            names = [terms.SOME_LOST, *(possible if size > 1 else possible[:-1])]
        writes = describe_missing_writes(MissingWrites(len(row), tuple(row)))
        sentence = f"{terms.MEANINGS[names[0]]}, {counted(len(row), 'write')} in all{writes}"
        found.append(Occurrence(tuple(names), tuple(row), sentence, at))
    return found


def _rows(key: KeptAndLost) -> list[list[Operation]]:
    """Split the lost writes wherever a write has survived that certainly lies between two of them."""
    kept_after = terms.least_after((write.begin, write.end) for write in key.kept)
    rows: list[list[Operation]] = []
    ended = -math.inf
    for write in sorted(key.lost, key=lambda write: write.begin):
        if not rows or kept_after(ended) < write.begin:
            rows.append([])
        rows[-1].append(write)
        ended = max(ended, write.end)
    return rows


def _stale_reads(collection: _Collection, lost: set[Any]) -> Iterator[Occurrence]:
    """Yield the reads of a set that lack a value which it still had."""
    seen_at, sizes = collection.last_seen(lost), dict[str, int]()
    for read, values, gap in collection.gaps():
        is_blank = not values and sizes.get(read.client, 0) > 1
        sizes[read.client] = max(len(values), sizes.get(read.client, 0))
        if read.phase != "final" and any(seen_at.get(value, math.inf) > read.end for value in gap):
            names = [terms.STALE_EMPTY if is_blank else terms.STALE]
            if read is collection.reads[-1][0]:
                names.append(terms.EMPTIED if is_blank else terms.SOME_LOST)
            yield wrong_answers(names, read)


def find_reordered_appends(evidence: Evidence) -> Detection:
    """Find the values of a log that stand behind one which was sent after their confirmation."""
    ends: dict[int, float] = {}
    for operations in terms.split_by_key(evidence.history):
        appends = {append.argument: append for append in operations if append.function == "append"}
        lists = [values for read in answered(operations, "read") for _, values in lists_read(read)]
        before_losses = (log for log, later in pairwise(lists) if log and log[-1] not in later)
        for log in (max(lists, key=len, default=()), *before_losses):
            latest = -math.inf
            for append in filter(None, map(appends.get, log)):
                if append.end < (latest := max(latest, append.begin)):
                    ends[id(append)] = max(latest, ends.get(id(append), latest))
    return with_later_ends(evidence.history, ends)


def with_later_ends(history: Operations, ends: dict[int, float]) -> Detection:
    """Report reordered writes, and let each last long enough. ``ends`` has the new ends, by id()."""
    found = [wrong_answers([terms.REORDERED], write) for write in history if id(write) in ends]
    return found, [replace(write, end=ends[id(write)]) if id(write) in ends else write for write in history]
