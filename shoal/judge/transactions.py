"""Judges transactions on registers and on lists, as in Maelstrom's txn-rw-register and txn-list-append.

Each row below shows a kind of message, an example of its content, and its role in the history:

    request     [("r", 1, None), ("append", 1, 6)]        the argument of an operation
    response    [("r", 1, (4, 5)), ("append", 1, 6)]      its result

Each value is written to a key at most once, so a value identifies its writer. The anomalies checked are those
that every isolation level above "read uncommitted" forbids (Adya, 1999: G1a and G1b), and for lists also
incompatible orders and lost appends (Kingsbury and Alvaro, 2020). isolation/ adds the cycles.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from shoal.judge.history import Operation, Outcome
from shoal.judge.verdict import Finding, FindingKind, Verdict


@dataclass(frozen=True, slots=True)
class _Write:
    transaction: Operation
    is_last: bool
    """Whether this is the transaction's last write to the key."""


@dataclass(frozen=True, slots=True)
class _Read:
    transaction: Operation
    key: Hashable
    value: Any
    own: tuple[Any, ...]
    """What the same transaction had written to the key before."""

    def describe_read(self, value: object) -> str:
        """Return the start of a finding's message, such as "c1 read 4 for key 2 at 1.50 s"."""
        asked = self.transaction
        shown = "nothing" if value is None else value
        server_suffix = _format_server_suffix(asked)
        return f"{asked.client} read {shown} for key {self.key} at {asked.end:.2f} s{server_suffix}"


Writes = dict[tuple[Hashable, Hashable], _Write]
"""The writes of a history, by (key, value)."""


def judge_registers(operations: Iterable[Operation]) -> Verdict:
    """Check that transactions on registers read only valid values, and return the verdict.

    Each step of a transaction is ("r", key, value) or ("w", key, value). An unwritten key reads as None.
    """
    history = list(operations)
    writes, findings = _index_writes(history, "w"), list(_find_malformed_answers(history))
    wrong: dict[tuple[Hashable, Hashable], Finding | None] = {}
    for read in _answered_reads(history, "w"):
        if read.own:
            if read.value != read.own[-1]:
                findings.append(_ignored_write_finding(read, read.value))
        elif read.value is not None and wrong.get((read.key, read.value)) is None:
            wrong[read.key, read.value] = _check_read_value(read, read.value, writes, is_end=True)
    return _make_verdict(history, [*findings, *filter(None, wrong.values())])


def judge_lists(operations: Iterable[Operation]) -> Verdict:
    """Check transactions on lists for invalid reads, conflicting orders and lost appends.

    Each step of a transaction is ("r", key, list) or ("append", key, value). An unwritten key reads as None
    or as an empty list.
    """
    history = list(operations)
    writes, findings = _index_writes(history, "append"), list(_find_malformed_answers(history))
    wrong: dict[tuple[Hashable, Hashable], Finding | None] = {}
    by_key: dict[Hashable, list[_Read]] = {}
    for read in _answered_reads(history, "append"):
        by_key.setdefault(read.key, []).append(read)
        values = tuple(read.value or ())
        for index, value in enumerate(values):
            if wrong.get((read.key, value)) is None:
                is_end = index == len(values) - 1
                wrong[read.key, value] = _check_read_value(read, value, writes, is_end=is_end)
        if len({*values}) < len(values):
            twice = next(value for value in values if values.count(value) > 1)
            what = f"{read.describe_read(list(values))}: {twice} is in it twice, but was appended once"
            findings.append(_make_finding("doubled append", what, read.transaction))
        if read.own and values[-len(read.own) :] != read.own:
            what = f"{read.describe_read(list(values))}{_describe_own_append_mismatch(values, read.own)}"
            findings.append(_make_finding("own write ignored", what, read.transaction))
    for reads in by_key.values():
        findings += _find_contradicting_lists(reads)
    findings += _find_lost_appends(writes, by_key)
    return _make_verdict(history, [*findings, *filter(None, wrong.values())])


def _describe_own_append_mismatch(values: tuple[Any, ...], own: tuple[Any, ...]) -> str:
    """Explain how a list that a transaction read fails to end with that transaction's ``own`` appends."""
    if missing := [value for value in own if value not in values]:
        return f": it lacks {missing[0]}, which the same transaction had appended before"
    for earlier, later in pairwise(values):
        if earlier in own and later not in own:
            return f": {later} follows the transaction's own {earlier}, but it had not appended {later}"
    return f", but the same transaction had appended exactly {list(own)}, in this order"


def _ignored_write_finding(read: _Read, value: object) -> Finding:
    what = f"{read.describe_read(value)}, although the same transaction had written {read.own[-1]} before"
    return _make_finding("own write ignored", what, read.transaction)


def _check_read_value(read: _Read, value: Hashable, writes: Writes, *, is_end: bool) -> Finding | None:
    """Return a finding if a transaction has read a value that it should not have seen; otherwise None.

    That is a value that nobody had written yet, that an aborted transaction wrote, or that was only an
    intermediate state within another transaction.
    """
    reader, write = read.transaction, writes.get((read.key, value))
    if write is None:
        return _make_finding(
            "value from nowhere", f"{read.describe_read(value)}, but nobody ever wrote it", reader
        )
    writer = write.transaction
    if writer.outcome is Outcome.FAILED:
        what = (
            f"{read.describe_read(value)}, "
            f"although {writer.client}'s transaction that wrote it had failed for sure"
        )
        return _make_finding("aborted read", what, writer, reader)
    if writer.begin > reader.end:
        what = (
            f"{read.describe_read(value)}, but {writer.client} began to write it only at {writer.begin:.2f} s"
        )
        return _make_finding("value from nowhere", what, reader, writer)
    if is_end and not write.is_last and writer is not reader:
        what = (
            f"{read.describe_read(value)}, "
            f"although {writer.client}'s transaction wrote to that key again after it"
        )
        return _make_finding("intermediate read", what, writer, reader)
    return None


def _find_contradicting_lists(reads: Sequence[_Read]) -> Iterator[Finding]:
    """Yield a finding for the first read of a key whose list is not a prefix of the longest list read."""
    longest = max(reads, key=lambda read: len(read.value or ()))
    full = tuple(longest.value or ())
    for read in reads:
        values = tuple(read.value or ())
        if values != full[: len(values)]:
            place = next(index for index, value in enumerate(values) if value != full[index])
            other = (
                f"{longest.transaction.client} read {full[place]} there at {longest.transaction.end:.2f} s"
            )
            what = (
                f"{read.describe_read(list(values))}: "
                f"{values[place]} is number {place + 1} in it, but {other}"
            )
            yield _make_finding("contradicting lists", what, read.transaction, longest.transaction)
            return


def _find_lost_appends(writes: Writes, by_key: dict[Hashable, list[_Read]]) -> Iterator[Finding]:
    """Yield a finding for each confirmed append that no later read shows."""
    last = {
        key: {*(max(reads, key=lambda read: read.transaction.begin).value or ())}
        for key, reads in by_key.items()
    }
    for (key, value), write in writes.items():
        writer = write.transaction
        if writer.outcome is not Outcome.OK or value in last.get(key, ()):
            continue
        later = [read for read in by_key.get(key, ()) if read.transaction.begin > writer.end]
        if later and all(value not in (read.value or ()) for read in later):
            reader = later[0].transaction
            nobody = "the only later read does not show it"
            if len(later) > 1:
                nobody = f"none of {len(later)} later reads shows it"
            what = (
                f"{value} was appended to key {key} by {writer.client}, and confirmed at {writer.end:.2f} s"
                f", but {nobody}"
            )
            yield _make_finding("lost append", what, writer, reader)


def _index_writes(operations: Iterable[Operation], function: str) -> Writes:
    """Map each (key, value) pair that a transaction writes to a record of that write.

    ``function`` is the name of a write step: "w" or "append". Raises ValueError if a pair is written twice,
    or if a step is neither a read nor such a write.
    """
    writes: Writes = {}
    for transaction in operations:
        last = {key: index for index, (name, key, _) in enumerate(transaction.argument) if name == function}
        for index, (name, key, value) in enumerate(transaction.argument):
            if name != function:
                if name != "r":
                    raise ValueError(
                        f'{transaction.client}: a transaction has "r" and "{function}", not "{name}"'
                    )
                continue
            if (key, value) in writes:
                raise ValueError(
                    f"{transaction.client} writes {value} to key {key} again: each value must be written once"
                )
            writes[key, value] = _Write(transaction, last[key] == index)
    return writes


def _answered_reads(operations: Iterable[Operation], function: str) -> Iterator[_Read]:
    """Yield all reads of transactions that were answered."""
    for transaction in operations:
        if transaction.outcome is not Outcome.OK or not answer_matches_request(transaction):
            continue
        own: dict[Hashable, tuple[Any, ...]] = {}
        for name, key, value in transaction.result:
            if name == function:
                own[key] = (*own.get(key, ()), value)
            else:
                yield _Read(transaction, key, value, own.get(key, ()))


def answer_matches_request(operation: Operation) -> bool:
    """Return whether a response has the same steps as its request, apart from the values read."""
    try:
        answered = [(name, key, None if name == "r" else value) for name, key, value in operation.result]
    except TypeError, ValueError:
        return False
    return answered == [
        (name, key, None if name == "r" else value) for name, key, value in operation.argument
    ]


def _find_malformed_answers(operations: Iterable[Operation]) -> Iterator[Finding]:
    for operation in operations:
        if operation.outcome is Outcome.OK and not answer_matches_request(operation):
            what = (
                f"{operation.client} asked for {operation.argument} and "
                f"was answered {operation.result} at {operation.end:.2f} s"
            )
            yield _make_finding(
                "malformed answer",
                f"{what}{_format_server_suffix(operation)}: the steps are not the same",
                operation,
            )


def _format_server_suffix(operation: Operation) -> str:
    return f" from {operation.server}" if operation.server else ""


def _make_finding(kind: FindingKind, message: str, *operations: Operation) -> Finding:
    at = max(operation.end for operation in operations if operation.outcome is Outcome.OK)
    return Finding(kind, message, at, operations)


def _make_verdict(operations: Sequence[Operation], findings: Iterable[Finding]) -> Verdict:
    """Return a verdict with the findings sorted by time; undecided if no transaction was answered."""
    if not any(operation.outcome is Outcome.OK for operation in operations):
        return Verdict(undecided=("no transaction was answered, so there is nothing to judge",))
    return Verdict(tuple(sorted(findings, key=lambda finding: finding.at)))
