"""Defines the levels of isolation by the anomalies that they forbid, and judges a history against them."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.anomalies import OF_VALUES, Anomaly, of_cycle, of_finding, without_cycles
from shoal.judge.isolation.cycles import cycles
from shoal.judge.isolation.graph import Graph, Kind
from shoal.judge.isolation.versions import Key, versions
from shoal.judge.transactions import judge_lists, judge_registers
from shoal.judge.verdict import Finding, Verdict

_UNCOMMITTED = ("malformed-answer", "garbage-read", "duplicate-elements", "internal", "G0")
_COMMITTED = (*_UNCOMMITTED, "G1a", "G1b", "incompatible-order", "G1c")
_SNAPSHOT = (*_COMMITTED, "G-single", "G-nonadjacent", "lost-update", "non-repeatable-read")
_REAL_TIME = ("G0-realtime", "G1c-realtime", "G-single-realtime", "G-nonadjacent-realtime")
STRICT = "strict-serializable"
LEVELS: dict[str, tuple[str, ...]] = {
    "read-uncommitted": _UNCOMMITTED,
    "read-committed": _COMMITTED,
    "snapshot-isolation": _SNAPSHOT,
    "strong-snapshot-isolation": (*_SNAPSHOT, *_REAL_TIME),
    "serializable": (*_SNAPSHOT, "G2-item"),
    "repeatable-read": (*_SNAPSHOT, "G2-item"),  # Adya's PL-2.99, which differs only in reads by predicate
    STRICT: (*_SNAPSHOT, "G2-item", *_REAL_TIME, "G2-item-realtime"),
}
"""What each level forbids, the worst first."""
_ORDERS_ANY_WAY = ("read-uncommitted", "read-committed")
_ORDER_LISTS_ANY_WAY = (*_ORDERS_ANY_WAY, "serializable", "repeatable-read", STRICT)
"""Without a cycle, these levels have an order for the writes that nobody has read."""


@dataclass(frozen=True, slots=True)
class Isolation:
    """What a history shows."""

    anomalies: tuple[Anomaly, ...]
    """One example of each kind, the worst first."""
    allowed: tuple[str, ...]
    """The levels that explain the history."""

    @property
    def strongest(self) -> tuple[str, ...]:
        """The allowed levels that no other implies."""
        forbids = {name: {*LEVELS[name]} for name in self.allowed if name != "repeatable-read"}
        return tuple(name for name, own in forbids.items() if not any(own < one for one in forbids.values()))

    def breaking(self, level: str) -> list[Anomaly]:
        """Return the anomalies that a level forbids."""
        return [one for one in self.anomalies if one.name in LEVELS[level]]

    def verdict(self, level: str) -> Verdict:
        """Return whether the history has a level."""
        if found := self.breaking(level):
            return Verdict(tuple(Finding("anomaly", str(one), one.at, one.operations) for one in found))
        if level in self.allowed:
            return Verdict()
        reason = f"no anomaly breaks {level}, but the reads do not show an order of the writes that has it"
        return Verdict(
            undecided=(reason if self.allowed or self.anomalies else "no transaction was answered",)
        )


def judge_isolation(operations: Iterable[Operation], *, has_lists: bool = True) -> Isolation:
    """Judge transactions as judge_lists takes them, or else as judge_registers does. Raises ValueError."""
    history = list(operations)
    if not any(one.outcome is Outcome.OK for one in history):
        return Isolation((), ())
    found: dict[str, Anomaly] = {}
    for finding in (judge_lists if has_lists else judge_registers)(history).findings:
        if finding.kind in OF_VALUES and OF_VALUES[finding.kind] not in found:
            found[OF_VALUES[finding.kind]] = of_finding(finding)
    keys = versions(history, has_lists=has_lists)
    for anomaly in without_cycles(history, keys, has_lists=has_lists):
        found.setdefault(anomaly.name, anomaly)
    graph = Graph(history, keys)
    for name, cycle in cycles(graph).items():
        found[name] = of_cycle(name, cycle, history, has_lists=has_lists)
    possible = _without(LEVELS, found)
    allowed = {*possible}.intersection(_ORDER_LISTS_ANY_WAY if has_lists else _ORDERS_ANY_WAY)
    if not any(key.unordered() for key in keys.values()):
        allowed = {*possible}
    guesses = _guesses(history, keys, graph)
    while allowed != {*possible} and (guess := next(guesses, None)):
        allowed.update(_without(possible, cycles(Graph(history, guess))))
    anomalies = tuple(found[name] for name in LEVELS[STRICT] if name in found)
    return Isolation(anomalies, tuple(name for name in LEVELS if name in allowed))


def _without(levels: Iterable[str], anomalies: Collection[str]) -> list[str]:
    return [name for name in levels if not any(one in anomalies for one in LEVELS[name])]


def _guesses(
    history: Sequence[Operation], keys: Mapping[Hashable, Key], graph: Graph
) -> Iterator[dict[Hashable, Key]]:
    """Yield ways to order the writes that no read has ordered. One without a cycle proves a level."""
    ways: tuple[tuple[Kind, ...], ...] = (
        ("ww", "wr", "rw", "rt", "hub"),
        ("ww", "wr", "rw", "hub"),
        ("ww", "wr"),
    )
    for kinds in ways:
        for times in ([one.end for one in history], [one.begin for one in history]):
            ranks = graph.ranks(kinds, times.__getitem__)
            yield {name: _ordered(key, ranks) for name, key in keys.items()}


def _ordered(key: Key, ranks: Mapping[int, int]) -> Key:
    rest = sorted(key.unordered(), key=lambda value: ranks.get(key.writers[value], len(ranks)))
    return replace(key, order=[*key.order, *rest])
