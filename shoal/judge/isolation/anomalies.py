"""Describes isolation anomalies for the user, and finds the anomalies that need no dependency graph."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.cycles import Cycle
from shoal.judge.isolation.graph import Edge
from shoal.judge.isolation.versions import KeyVersionHistory, reads_in_transaction
from shoal.judge.values import short_repr
from shoal.judge.verdict import Finding

OF_VALUES = {
    "aborted read": "G1a",
    "intermediate read": "G1b",
    "contradicting lists": "incompatible-order",
    "doubled append": "duplicate-elements",
    "own write ignored": "internal",
    "value from nowhere": "garbage-read",
    "malformed answer": "malformed-answer",
}
"""The anomaly for each kind of finding in transactions.py. Other checks find lost appends."""
VALUES_SHOWN = 3


class ExplainedDependency(NamedTuple):
    """An edge of a dependency cycle, with a sentence on why one transaction must precede the next."""

    kind: str
    key: str
    sentence: str


@dataclass(frozen=True, slots=True)
class Anomaly:
    """One occurrence of an isolation anomaly, such as a lost update, with the transactions involved."""

    name: str
    sentence: str
    """The explanation, which calls the transactions T1, T2 and so on, or names their clients."""
    operations: tuple[Operation, ...]
    links: tuple[ExplainedDependency, ...] = ()
    """For a cycle: from each transaction to the next, and from the last to the first."""

    @property
    def at(self) -> float:
        """The time at which the anomaly became visible, in seconds."""
        return max(
            operation.end if operation.outcome is Outcome.OK else operation.begin
            for operation in self.operations
        )

    def __str__(self) -> str:
        named = (
            f"  T{number} = {describe_transaction(operation)}"
            for number, operation in enumerate(self.operations, 1)
        )
        return "\n".join((f"{self.name}: {self.sentence}", *named))


def describe_transaction_steps(transaction: Operation) -> list[str]:
    """Describe the steps of a transaction, such as "read 3: [4, 7]"."""
    is_answered, words = transaction.outcome is Outcome.OK, {"r": "read", "w": "write"}
    steps = transaction.result if is_answered else transaction.argument
    try:
        return [
            f"{words.get(function, function)} {key}: "
            f"{_format_value(value) if is_answered or function != 'r' else '?'}"
            for function, key, value in steps
        ]
    except TypeError, ValueError:  # a client that prints its history can print anything
        return [short_repr(steps)]


def describe_client_and_time(transaction: Operation) -> str:
    """Say who ran a transaction, and when."""
    who = transaction.client + (f" on {transaction.server}" if transaction.server else "")
    if transaction.outcome is Outcome.UNKNOWN:
        return f"{who}, at {transaction.begin:.3f} s, without an answer"
    failed = ", failed" if transaction.outcome is Outcome.FAILED else ""
    return f"{who}, {transaction.begin:.3f} to {transaction.end:.3f} s{failed}"


def describe_transaction(transaction: Operation) -> str:
    """Describe a transaction in one line."""
    return f"{'; '.join(describe_transaction_steps(transaction))} ({describe_client_and_time(transaction)})"


def _format_value(value: Any) -> str:
    if not isinstance(value, tuple | list):
        return "nothing" if value is None else str(value)
    omitted = "..., " if len(value) > VALUES_SHOWN else ""
    return f"[{omitted}{', '.join(map(str, value[-VALUES_SHOWN:]))}]"


def anomaly_from_finding(finding: Finding) -> Anomaly:
    """Convert a finding about a wrong value (transactions.py) into an Anomaly with its standard name."""
    is_whole = finding.kind != "malformed answer"
    operations = tuple(operation if is_whole else operation.unanswered() for operation in finding.operations)
    return Anomaly(OF_VALUES[finding.kind], finding.sentence, operations)


def anomaly_from_cycle(name: str, cycle: Cycle, history: Sequence[Operation], *, has_lists: bool) -> Anomaly:
    """Convert a dependency cycle into an Anomaly, with a sentence for each edge."""
    links = tuple(
        _explain_edge(edge, f"T{place + 1}", f"T{(place + 1) % len(cycle) + 1}", has_lists)
        for place, edge in enumerate(cycle)
    )
    sentence = f"{'; '.join(link.sentence for link in links)}. So T1 would come before itself"
    return Anomaly(name, sentence, tuple(history[edge.target] for edge in (cycle[-1], *cycle[:-1])), links)


def _explain_edge(edge: Edge, source: str, target: str, has_lists: bool) -> ExplainedDependency:
    wrote, key = "appended" if has_lists else "wrote", f"key {edge.key}"
    sentences = {
        "ww": f"in {key}, {source}'s {edge.earlier} stands before {target}'s {edge.later}",
        "wr": f"{source} {wrote} {edge.earlier} to {key}, and {target} read it",
        "rw": f"{source} read {key} without {edge.later}, which {target} {wrote}",
        "rt": f"{source} had ended before {target} began",
    }
    sentence = f"{sentences[edge.kind]} ({edge.reason})" if edge.reason else sentences[edge.kind]
    return ExplainedDependency(edge.kind, "" if edge.kind == "rt" else str(edge.key), sentence)


def find_non_cycle_anomalies(
    history: Sequence[Operation], keys: Mapping[Hashable, KeyVersionHistory], *, has_lists: bool
) -> Iterator[Anomaly]:
    """Yield the anomalies that can be found without a dependency graph, such as lost updates."""
    for name, key in keys.items():
        first: dict[int, Any] = {}
        updaters: dict[Any, int] = {}
        for reader, version, is_updated in key.reads:
            if first.setdefault(reader, version) != version:
                ends = " and then ".join(
                    "nothing" if value is None else str(value) for value in (first[reader], version)
                )
                sentence = f"T1 read key {name} twice, and the last write of others in it was {ends}"
                yield Anomaly("non-repeatable-read", sentence, (history[reader],))
            if is_updated and (other := updaters.setdefault(version, reader)) != reader:
                sentence = f"T1 and T2 read the same state of key {name}, and then both wrote to it"
                yield Anomaly("lost-update", sentence, (history[other], history[reader]))
    places = {name: {value: place for place, value in enumerate(key.order)} for name, key in keys.items()}
    for transaction in history:
        yield from _own_write_anomalies(transaction, places, has_lists)


def _own_write_anomalies(
    transaction: Operation, places: Mapping[Hashable, Mapping[Any, int]], has_lists: bool
) -> Iterator[Anomaly]:
    written: dict[Hashable, list[Any]] = {}
    for function, name, value in transaction.argument:
        if function != "r":
            written.setdefault(name, []).append(value)
    if not written:
        return
    for name, value, own, _ in reads_in_transaction(transaction):
        for future in written.get(name, [])[len(own) :]:
            if future in ((value or ()) if has_lists else (value,)):
                yield Anomaly(
                    "internal", f"T1 read {future} in key {name} before it wrote it", (transaction,)
                )
    for name, values in written.items():
        order = places.get(name, {})
        for earlier, later in pairwise(values):
            if later in order and order.get(earlier, len(order)) > order[later]:
                sentence = (
                    f"T1 appended {earlier} and then {later} to key {name}, but {later} came first in it"
                )
                yield Anomaly("incompatible-order", sentence, (transaction,))
