"""Checks a set history for linearizability in linear time, apart from sorting.

    It applies up to three tests: of each element alone, of the order of the reads, and a heuristic search.

The first test sweeps through the reads in the order in which they began. For each element it keeps proofs:
operations that have shown the element to be present, or absent. The invariant is that every proof ended
before the current read began. A read that disagrees with a proof therefore needs an opposite write between
the two. If no such write can have taken effect, the history is wrong.

The second test compares elements with each other. Elements that are never removed only accumulate, so of any
two reads, one must contain all such elements of the other. That puts the reads, and the adds between them,
into a chain, which must agree with real time. Both tests check necessary conditions, so their findings hold.

Without removes, the first two tests are exact. With removes a history can pass both and still be wrong, so it
passes only if the search (witness.py) finds a linearization.
"""

import math
from bisect import bisect_right
from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import accumulate

from shoal.judge.explanations import (
    describe_operation_and_response,
    describe_operation_in_past_tense,
    format_value,
)
from shoal.judge.history import Operation, Outcome
from shoal.judge.models import Set
from shoal.judge.set_guide import SetSearchHeuristic, elements_seen_by
from shoal.judge.verdict import Finding, FindingKind
from shoal.judge.witness import heuristic_finds_linearization

Conflicts = dict[Hashable, tuple[Operation, Operation]]
"""By element: the operation that proved it present or absent, and a later read that contradicts it."""


def check_set(model: Set, operations: Sequence[Operation]) -> list[Finding] | None:
    """Return the findings for the operations on one set, or None if this checker cannot decide."""
    if model.initial != frozenset():
        return None
    history = _SetHistory(operations)
    if (malformed := next(filter(_is_malformed, history.reads), None)) is not None:
        what = "no set" if malformed.function == "read" else "neither True nor False"
        return [
            Finding(
                "impossible answer",
                f"{describe_operation_and_response(malformed)}, which is {what}",
                malformed.end,
                (malformed,),
            )
        ]
    missing, returned = history.find_conflicts()
    findings = [
        *history.find_invented_elements(),
        *history.find_lost_elements(missing),
        *_report_reappeared_elements(returned),
    ] or [*history.find_order_conflict()]
    if findings or not history.removes.by_element or not history.reads:
        return findings
    return [] if heuristic_finds_linearization(SetSearchHeuristic(history.writes, history.reads)) else None


class _WritesByElement:
    """An index of one kind of set write (either adds or removes), grouped by the element written."""

    def __init__(self, writes: Sequence[Operation], function: str) -> None:
        self.by_element: dict[Hashable, list[Operation]] = {}
        for write in writes:
            if write.function == function:
                self.by_element.setdefault(write.argument, []).append(write)
        self._indexes: dict[Hashable, tuple[list[float], list[float]]] = {}
        self._used: dict[Hashable, tuple[int, float]] = {}
        """By element: how many unanswered writes are used up, and the end of the last one's interval."""

    def has_write_begun_by(self, element: Hashable, at: float) -> bool:
        """Return whether a write of the element had begun by the time ``at``."""
        return element in self.by_element and self.by_element[element][0].begin <= at

    def overlapping_writes(self, element: Hashable, since: float, until: float) -> tuple[bool, int]:
        """Look for writes of ``element`` that overlap the time from ``since`` to ``until``.

        Return whether a confirmed write overlaps it, and the number of unanswered writes that do.
        """
        if not self.has_write_begun_by(element, until):
            return False, 0
        found = self.by_element[element]
        if len(found) == 1:
            return (found[0].end >= since, 0) if found[0].outcome is Outcome.OK else (False, 1)
        if element not in self._indexes:
            ends = (write.end if write.outcome is Outcome.OK else -math.inf for write in found)
            begins = [write.begin for write in found if write.outcome is Outcome.UNKNOWN]
            self._indexes[element] = [*accumulate(ends, max)], begins
        last_ends, unanswered = self._indexes[element]
        return last_ends[bisect_right(found, until, key=_begin_time) - 1] >= since, bisect_right(
            unanswered, until
        )

    def can_write_explain_change(self, element: Hashable, since: float, until: float) -> bool:
        """Return whether a write of ``element`` could have taken effect between ``since`` and ``until``.

        This method has a side effect. An unanswered write can take effect only once, so if the answer relies
        on such a write, the write is marked as used, and cannot explain a later, non-overlapping interval.
        """
        is_confirmed, begun = self.overlapping_writes(element, since, until)
        if is_confirmed:
            return True
        used, used_until = self._used.get(element, (0, -math.inf))
        if since <= used_until:
            return begun > 0
        if begun > used:
            self._used[element] = used + 1, until
        return begun > used


class _SetHistory:
    """The operations on one set. ``reads`` holds the answered `read` and `contains` operations."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        began = sorted(
            (operation for operation in operations if operation.outcome is not Outcome.FAILED),
            key=_begin_time,
        )
        self._operations = operations
        self.writes = [operation for operation in began if operation.function not in Set.reads]
        self.reads = [
            operation
            for operation in began
            if operation.function in Set.reads and operation.outcome is Outcome.OK
        ]
        self.adds, self.removes = (
            _WritesByElement(self.writes, "add"),
            _WritesByElement(self.writes, "remove"),
        )

    def _read_showing_each_element(self, *, last: bool) -> dict[Hashable, Operation]:
        """Map each element to the earliest read that returned it, or to the latest if ``last`` is set."""
        found: dict[Hashable, Operation] = {}
        for read in sorted(self.reads, key=_end_time, reverse=not last):
            found.update(dict.fromkeys(elements_seen_by(read), read))
        return found

    def find_invented_elements(self) -> Iterator[Finding]:
        """Yield a finding if a read shows an element before any add of it began."""
        early = {
            element: read
            for element, read in self._read_showing_each_element(last=False).items()
            if not self.adds.has_write_begun_by(element, read.end)
        }
        if not early:
            return
        element, read = min(early.items(), key=lambda pair: (pair[1].end, repr(pair[0])))
        claim, more = _describe_read(read, element, "with"), _format_count(len(early))
        adds = [
            operation
            for operation in self._operations
            if operation.function == "add" and operation.argument == element
        ]
        if refused := [add for add in adds if add.outcome is Outcome.FAILED and add.begin <= read.end]:
            request = f"{refused[0].client}'s request of {refused[0].begin:.2f} s to add it"
            message = f"{claim}, although {request} had failed for sure{more}"
            yield Finding("failed write that happened", message, read.end, (refused[0], read))
        else:
            yield Finding("value from nowhere", f"{claim}, but nobody had added it{more}", read.end, (read,))

    def find_conflicts(self) -> tuple[Conflicts, Conflicts]:
        """Return the elements that vanished without a remove, and those that reappeared without an add.

        Each element maps to the operation that showed its earlier state, and the read that contradicts it.
        """
        confirmed = (write for write in self.writes if write.outcome is Outcome.OK)
        ended = sorted((*confirmed, *self.reads), key=_end_time, reverse=True)
        present: dict[Hashable, Operation] = {}
        absent: dict[Hashable, Operation] = {}
        missing: Conflicts = {}
        returned: Conflicts = {}
        for read in self.reads:
            while ended[-1].end < read.begin:
                proof = ended.pop()
                if proof.function == "read":
                    present.update(dict.fromkeys(elements_seen_by(proof), proof))
                elif proof.function == "add" or (proof.function == "contains" and proof.result):
                    present[proof.argument] = proof
                else:
                    absent[proof.argument] = proof
            seen = frozenset(elements_seen_by(read))
            asked = present.keys() if read.function == "read" else present.keys() & {read.argument}
            _record_conflicts(read, asked - seen, present, self.removes, missing)
            _record_conflicts(read, absent.keys() & seen, absent, self.adds, returned)
        return missing, returned

    def find_lost_elements(self, missing: Conflicts) -> Iterator[Finding]:
        """Report the elements that are ``missing`` from a read of the set, although nobody removed them.

        Yield one "lost write" finding for the confirmed elements that never appear again, and one "stale
        value" finding for the rest. A finding that would cover no element is omitted.
        """
        if not missing:
            return
        last = self._read_showing_each_element(last=True)
        lost: Conflicts = {}
        for element, (_, read) in missing.items():
            adds = [add for add in self.adds.by_element.get(element, ()) if add.end < read.begin]
            if adds and (element not in last or last[element].end < read.begin):
                lost[element] = adds[-1], read
        if lost:
            element, (add, read) = _earliest_conflict(lost)
            confirmed = sum(write.function == "add" and write.outcome is Outcome.OK for write in self.writes)
            key, verb = "" if add.key == "" else f" for key {add.key}", "is" if len(lost) == 1 else "are"
            message = (
                f"{len(lost):,} of {confirmed:,} confirmed adds{key} {verb} lost; "
                f"the first is {format_value(element)}, confirmed at {add.end:.2f} s"
            )
            yield Finding("lost write", message, read.end, (add, read))
        if stale := {element: pair for element, pair in missing.items() if element not in lost}:
            element, (proof, read) = _earliest_conflict(stale)
            although = describe_operation_in_past_tense(proof, "added" if proof.function == "add" else "read")
            message = (
                f"{_describe_read(read, element, 'without')}, "
                f"although it {although}{_format_count(len(stale))}"
            )
            yield Finding("stale value", message, read.end, (proof, read))

    def find_order_conflict(self) -> Iterator[Finding]:
        """Yield a finding if the reads of a set disagree on the order in which elements were added.

        Only elements that are never removed are considered, so a read with more of them must come later. Each
        add must take effect between the last read without its element and the first read with it.
        """
        removed = frozenset(self.removes.by_element)
        contains: dict[Hashable, list[Operation]] = {}
        for operation in self.reads:
            if operation.function == "contains":
                contains.setdefault(operation.argument, []).append(operation)
        whole = [operation for operation in self.reads if operation.function == "read"]
        whole.sort(key=lambda read: len(frozenset(elements_seen_by(read)) - removed))
        before: frozenset[Hashable] = frozenset()
        latest: Operation | None = None
        """Of the operations that must have taken effect so far, the one that began last."""
        for place, read in enumerate([*whole, None]):
            now = frozenset(self.adds.by_element if read is None else elements_seen_by(read)) - removed
            if read is not None and not before <= now:
                yield _incomparable_reads_finding(whole[place - 1], read, before, now)
                return
            opening: list[Operation] = []
            closing: list[Operation] = []
            for element in now - before:
                adds, asked = self.adds.by_element[element], contains.get(element, ())
                opening += adds[0], *(query for query in asked if not query.result)
                closing += *adds, *(query for query in asked if query.result)
            stages = [(opening, closing)]
            if read is not None:
                stages.append(([read], [read]))
            for group, following in stages:
                first = min(following, key=_end_time, default=None)
                if latest is not None and first is not None and first.end < latest.begin:
                    yield _out_of_order_finding(latest, first)
                    return
                latest = max((*group, latest) if latest else group, key=_begin_time, default=None)
            before = now


def _record_conflicts(
    read: Operation,
    elements: Collection[Hashable],
    proofs: dict[Hashable, Operation],
    undoing: _WritesByElement,
    conflicts: Conflicts,
) -> None:
    """Find elements that appeared or vanished without a matching write, and add them to ``conflicts``.

    For each of ``elements``, the dict ``proofs`` holds an earlier operation that showed the opposite of
    ``read``: present instead of absent, or the reverse. ``undoing`` holds the writes that could explain the
    change. Entries of ``proofs`` that no longer apply are deleted.
    """
    for element in elements:
        proof = proofs[element]
        if not undoing.can_write_explain_change(element, proof.begin, read.end):
            conflicts[element] = proofs.pop(element), read
        elif any(undoing.overlapping_writes(element, proof.begin, read.begin)):
            del proofs[element]


def _report_reappeared_elements(returned: Conflicts) -> Iterator[Finding]:
    if returned:
        element, (proof, read) = _earliest_conflict(returned)
        although = describe_operation_in_past_tense(
            proof, "removed" if proof.function == "remove" else "found absent"
        )
        message = (
            f"{_describe_read(read, element, 'with')}, although it {although}{_format_count(len(returned))}"
        )
        kind: FindingKind = "removed element" if proof.function == "remove" else "value from nowhere"
        yield Finding(kind, message, read.end, (proof, read))


def _incomparable_reads_finding(
    read: Operation, other: Operation, elements: frozenset[Hashable], other_elements: frozenset[Hashable]
) -> Finding:
    first, second = min(elements - other_elements, key=repr), min(other_elements - elements, key=repr)
    message = (
        f"{_describe_read(read, first, 'with')} but without {format_value(second)}, "
        f"and {other.server or other.client} "
        f"the opposite at {other.end:.2f} s; nobody removed either"
    )
    return Finding("contradiction", message, max(read.end, other.end), (read, other))


def _out_of_order_finding(latest: Operation, first: Operation) -> Finding:
    def label(operation: Operation) -> str:
        element = "" if operation.function == "read" else f" {format_value(operation.argument)}"
        return f"{operation.client}'s {operation.function}{element}"

    key = "" if first.key == "" else f" for key {first.key}"
    message = (
        f"the reads{key} put {label(latest)}, begun at {latest.begin:.2f} s, "
        f"before {label(first)}, which had ended at {first.end:.2f} s"
    )
    return Finding("contradiction", message, latest.begin, (first, latest))


def _describe_read(read: Operation, element: Hashable, word: str) -> str:
    """Describe a read as "with" or "without" an element, omitting the rest of its result."""
    if read.function == "contains":
        return describe_operation_and_response(read)
    key = "" if read.key == "" else f" for key {read.key}"
    who = f"{read.server} answered" if read.server else f"{read.client} read"
    return f"{who} a set {word} {format_value(element)}{key} at {read.end:.2f} s"


def _earliest_conflict(conflicts: Conflicts) -> tuple[Hashable, tuple[Operation, Operation]]:
    return min(conflicts.items(), key=lambda item: (item[1][0].end, repr(item[0])))


def _format_count(count: int) -> str:
    return f" (the first of {count:,} such elements)" if count > 1 else ""


def _is_malformed(read: Operation) -> bool:
    if read.function == "contains":
        return read.result not in (True, False)
    return not (read.result is None or isinstance(read.result, tuple | frozenset))


def _begin_time(operation: Operation) -> float:
    return operation.begin


def _end_time(operation: Operation) -> float:
    return operation.end
