"""Finds the anomalies of a history, and says each in sentences with the user's keys."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.cycles import Cycle
from shoal.judge.isolation.graph import Edge
from shoal.judge.isolation.versions import Key, reads_of
from shoal.judge.values import short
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
"""The names of the findings of transactions.py. A lost append is left to real time and final reads."""
VALUES_SHOWN = 3


class Link(NamedTuple):
    """Why one transaction of a cycle comes before the next."""

    kind: str
    key: str
    sentence: str


@dataclass(frozen=True, slots=True)
class Anomaly:
    """One example of something that a level of isolation forbids."""

    name: str
    sentence: str
    """It calls the transactions T1, T2 and so on, or names their clients."""
    operations: tuple[Operation, ...]
    links: tuple[Link, ...] = ()
    """For a cycle: from each transaction to the next, and from the last to the first."""

    @property
    def at(self) -> float:
        """When it became visible, in seconds."""
        return max(one.end if one.outcome is Outcome.OK else one.begin for one in self.operations)

    def __str__(self) -> str:
        named = (f"  T{number} = {described(one)}" for number, one in enumerate(self.operations, 1))
        return "\n".join((f"{self.name}: {self.sentence}", *named))


def steps_of(transaction: Operation) -> list[str]:
    """Describe the steps of a transaction, such as "read 3: [4, 7]"."""
    is_answered, words = transaction.outcome is Outcome.OK, {"r": "read", "w": "write"}
    steps = transaction.result if is_answered else transaction.argument
    try:
        return [
            f"{words.get(function, function)} {key}: "
            f"{_shown(value) if is_answered or function != 'r' else '?'}"
            for function, key, value in steps
        ]
    except (TypeError, ValueError):  # a client that prints its history can print anything
        return [short(steps)]


def when(transaction: Operation) -> str:
    """Say who ran a transaction, and when."""
    who = transaction.client + (f" on {transaction.server}" if transaction.server else "")
    if transaction.outcome is Outcome.UNKNOWN:
        return f"{who}, at {transaction.begin:.3f} s, without an answer"
    failed = ", failed" * (transaction.outcome is Outcome.FAILED)
    return f"{who}, {transaction.begin:.3f} to {transaction.end:.3f} s{failed}"


def described(transaction: Operation) -> str:
    """Describe a transaction in one line."""
    return f"{'; '.join(steps_of(transaction))} ({when(transaction)})"


def _shown(value: Any) -> str:
    if not isinstance(value, tuple | list):
        return "nothing" if value is None else str(value)
    return f"[{'..., ' * (len(value) > VALUES_SHOWN)}{', '.join(map(str, value[-VALUES_SHOWN:]))}]"


def of_finding(finding: Finding) -> Anomaly:
    """Name a finding about single values."""
    is_whole = finding.kind != "malformed answer"
    operations = tuple(one if is_whole else one.unanswered() for one in finding.operations)
    return Anomaly(OF_VALUES[finding.kind], finding.sentence, operations)


def of_cycle(name: str, cycle: Cycle, history: Sequence[Operation], *, has_lists: bool) -> Anomaly:
    """Explain a cycle."""
    links = tuple(
        _link(edge, f"T{place + 1}", f"T{(place + 1) % len(cycle) + 1}", has_lists)
        for place, edge in enumerate(cycle)
    )
    sentence = f"{'; '.join(link.sentence for link in links)}. So T1 would come before itself"
    return Anomaly(name, sentence, tuple(history[edge.target] for edge in (cycle[-1], *cycle[:-1])), links)


def _link(edge: Edge, source: str, target: str, has_lists: bool) -> Link:
    wrote, key = "appended" if has_lists else "wrote", f"key {edge.key}"
    sentences = {
        "ww": f"in {key}, {source}'s {edge.earlier} stands before {target}'s {edge.later}",
        "wr": f"{source} {wrote} {edge.earlier} to {key}, and {target} read it",
        "rw": f"{source} read {key} without {edge.later}, which {target} {wrote}",
        "rt": f"{source} had ended before {target} began",
    }
    sentence = f"{sentences[edge.kind]} ({edge.reason})" if edge.reason else sentences[edge.kind]
    return Link(edge.kind, "" if edge.kind == "rt" else str(edge.key), sentence)


def without_cycles(
    history: Sequence[Operation], keys: Mapping[Hashable, Key], *, has_lists: bool
) -> Iterator[Anomaly]:
    """Yield the anomalies of one or two transactions that need no graph."""
    for name, key in keys.items():
        first: dict[int, Any] = {}
        updaters: dict[Any, int] = {}
        for reader, version, is_updated in key.reads:
            if first.setdefault(reader, version) != version:
                ends = " and then ".join(
                    "nothing" if one is None else str(one) for one in (first[reader], version)
                )
                sentence = f"T1 read key {name} twice, and the last write of others in it was {ends}"
                yield Anomaly("non-repeatable-read", sentence, (history[reader],))
            if is_updated and (other := updaters.setdefault(version, reader)) != reader:
                sentence = f"T1 and T2 read the same state of key {name}, and then both wrote to it"
                yield Anomaly("lost-update", sentence, (history[other], history[reader]))
    places = {name: {value: place for place, value in enumerate(key.order)} for name, key in keys.items()}
    for one in history:
        yield from _of_own_writes(one, places, has_lists)


def _of_own_writes(
    one: Operation, places: Mapping[Hashable, Mapping[Any, int]], has_lists: bool
) -> Iterator[Anomaly]:
    written: dict[Hashable, list[Any]] = {}
    for function, name, value in one.argument:
        if function != "r":
            written.setdefault(name, []).append(value)
    for name, value, own, _ in reads_of(one) if written else ():
        for future in written.get(name, [])[len(own) :]:
            if future in ((value or ()) if has_lists else (value,)):
                yield Anomaly("internal", f"T1 read {future} in key {name} before it wrote it", (one,))
    for name, values in written.items():
        order = places.get(name, {})
        for earlier, later in pairwise(values):
            if later in order and order.get(earlier, len(order)) > order[later]:
                sentence = (
                    f"T1 appended {earlier} and then {later} to key {name}, but {later} came first in it"
                )
                yield Anomaly("incompatible-order", sentence, (one,))
