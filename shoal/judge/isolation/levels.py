"""Defines the levels of isolation by the anomalies that they forbid, and judges a history against them."""

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.anomalies import (
    OF_VALUES,
    Anomaly,
    anomaly_from_cycle,
    anomaly_from_finding,
    find_non_cycle_anomalies,
)
from shoal.judge.isolation.cycles import Cycle, find_cycles
from shoal.judge.isolation.graph import DependencyGraph, EdgeKind
from shoal.judge.isolation.versions import KeyVersionHistory, infer_versions
from shoal.judge.transactions import judge_lists, judge_registers
from shoal.judge.verdict import Finding, Verdict

_UNCOMMITTED = ("malformed-answer", "garbage-read", "duplicate-elements", "internal", "G0")
_COMMITTED = (*_UNCOMMITTED, "G1a", "G1b", "incompatible-order", "G1c")
_SNAPSHOT = (*_COMMITTED, "G-single", "G-nonadjacent", "lost-update", "non-repeatable-read")
_REAL_TIME = ("G0-realtime", "G1c-realtime", "G-single-realtime", "G-nonadjacent-realtime")
_SESSION = ("G0-process", "G1c-process", "G-single-process", "G-nonadjacent-process")
_SESSION_SNAPSHOT, _SESSION_SERIAL = "strong-session-snapshot-isolation", "strong-session-serializable"
STRICT = "strict-serializable"
LEVELS: dict[str, tuple[str, ...]] = {
    "read-uncommitted": _UNCOMMITTED,
    "read-committed": _COMMITTED,
    "snapshot-isolation": _SNAPSHOT,
    _SESSION_SNAPSHOT: (*_SNAPSHOT, *_SESSION),
    "strong-snapshot-isolation": (*_SNAPSHOT, *_REAL_TIME, *_SESSION),
    "serializable": (*_SNAPSHOT, "G2-item"),
    "repeatable-read": (*_SNAPSHOT, "G2-item"),  # Adya's PL-2.99, which differs only in reads by predicate
    _SESSION_SERIAL: (*_SNAPSHOT, "G2-item", *_SESSION, "G2-item-process"),
    STRICT: (*_SNAPSHOT, "G2-item", *_REAL_TIME, "G2-item-realtime", *_SESSION, "G2-item-process"),
}
"""What each level forbids, the worst first."""
_NOT_RANKED = ("repeatable-read", _SESSION_SNAPSHOT, _SESSION_SERIAL)
_ORDERS_ANY_WAY = ("read-uncommitted", "read-committed")
_ORDER_LISTS_ANY_WAY = (*_ORDERS_ANY_WAY, "serializable", "repeatable-read", _SESSION_SERIAL, STRICT)
"""The levels that a history of lists satisfies if it has no cycle, even if some writes were never read."""


@dataclass(frozen=True, slots=True)
class Isolation:
    """The anomalies of a history, and the isolation levels that the history satisfies."""

    anomalies: tuple[Anomaly, ...]
    """One example of each kind, the worst first."""
    allowed: tuple[str, ...]
    """The levels that explain the history."""

    @property
    def strongest(self) -> tuple[str, ...]:
        """The strongest isolation levels that the history satisfies.

        "repeatable-read" and the "strong-session-..." levels are never listed.
        """
        forbids = {name: {*LEVELS[name]} for name in self.allowed if name not in _NOT_RANKED}
        return tuple(
            name for name, own in forbids.items() if not any(own < other for other in forbids.values())
        )

    def breaking(self, level: str) -> list[Anomaly]:
        """Return the history's anomalies that violate the isolation level ``level``."""
        return [anomaly for anomaly in self.shown(level) if anomaly.name in LEVELS[level]]

    def shown(self, *levels: str) -> list[Anomaly]:
        """Return the anomalies to report to a user who asked about the isolation levels ``levels``.

        The same kind of anomaly may be found twice: as a violation of real-time order ("G0-realtime"), and of
        one client's order ("G0-process"). The "-process" duplicate is reported only if the user asked about a
        "strong-session-..." level.
        """
        is_asked = _SESSION_SERIAL in levels or _SESSION_SNAPSHOT in levels
        repeated = {
            anomaly.name.replace("-realtime", "-process")
            for anomaly in self.anomalies
            if anomaly.name.endswith("-realtime")
        }
        return [anomaly for anomaly in self.anomalies if is_asked or anomaly.name not in repeated]

    def verdict(self, level: str) -> Verdict:
        """Return the verdict on whether the history satisfies an isolation level."""
        if found := self.breaking(level):
            return Verdict(
                tuple(Finding("anomaly", str(anomaly), anomaly.at, anomaly.operations) for anomaly in found)
            )
        if level in self.allowed:
            return Verdict()
        reason = f"no anomaly breaks {level}, but the reads do not show an order of the writes that has it"
        return Verdict(
            undecided=(reason if self.allowed or self.anomalies else "no transaction was answered",)
        )


def judge_isolation(operations: Iterable[Operation], *, has_lists: bool = True) -> Isolation:
    """Find the anomalies of transactions, and the isolation levels that they satisfy. Raises ValueError.

    Each transaction is a list of ("r", key, list) and ("append", key, value) steps. With ``has_lists=False``,
    the steps are ("r", key, value) and ("w", key, value).
    """
    history = list(operations)
    if not any(operation.outcome is Outcome.OK for operation in history):
        return Isolation((), ())
    found: dict[str, Anomaly] = {}
    of_values = judge_lists(history) if has_lists else judge_registers(history)
    for finding in of_values.findings:
        if finding.kind in OF_VALUES and OF_VALUES[finding.kind] not in found:
            found[OF_VALUES[finding.kind]] = anomaly_from_finding(finding)
    keys = infer_versions(history, has_lists=has_lists)
    for anomaly in find_non_cycle_anomalies(history, keys, has_lists=has_lists):
        found.setdefault(anomaly.name, anomaly)
    graph = DependencyGraph(history, keys)
    for name, cycle in _all_cycles(history, keys, graph).items():
        found[name] = anomaly_from_cycle(name, cycle, history, has_lists=has_lists)
    possible = _levels_not_violated(LEVELS, found)
    allowed = {*possible}.intersection(_ORDER_LISTS_ANY_WAY if has_lists else _ORDERS_ANY_WAY)
    if not any(key.values_with_unknown_order() for key in keys.values()):
        allowed = {*possible}
    guesses = _candidate_write_orders(history, keys, graph)
    while allowed != {*possible} and (guess := next(guesses, None)):
        allowed.update(
            _levels_not_violated(possible, _all_cycles(history, guess, DependencyGraph(history, guess)))
        )
    if not has_lists:
        for name, cycle in _cycles_from_register_timing(history, keys, {*possible} - allowed).items():
            if name.removesuffix("-realtime").removesuffix("-process") not in found:
                found.setdefault(name, anomaly_from_cycle(name, cycle, history, has_lists=False))
    anomalies = tuple(found[name] for name in LEVELS[STRICT] if name in found)
    return Isolation(anomalies, tuple(name for name in LEVELS if name in allowed))


def _all_cycles(
    history: Sequence[Operation], keys: Mapping[Hashable, KeyVersionHistory], graph: DependencyGraph
) -> dict[str, Cycle]:
    """Return the dependency cycles by anomaly name, including those that violate a client's own order.

    Such a cycle also violates real-time order, so it is searched for only if ``graph`` has a real-time cycle.
    """
    found = find_cycles(graph)
    if any(name.endswith(graph.suffix) for name in found):
        return find_cycles(DependencyGraph(history, keys, by_session=True)) | found
    return found


def _cycles_from_register_timing(
    history: Sequence[Operation], keys: Mapping[Hashable, KeyVersionHistory], undecided: set[str]
) -> dict[str, Cycle]:
    """Find more dependency cycles by inferring the order of register writes from the transactions' times.

    Return the cycles by anomaly name. ``undecided`` holds the isolation levels that are neither proved nor
    disproved yet; a search that cannot disprove any of them is skipped.
    """
    found: dict[str, Cycle] = {}
    for by_session, levels in (
        (False, {STRICT, "strong-snapshot-isolation"}),
        (True, {_SESSION_SERIAL, _SESSION_SNAPSHOT}),
    ):
        # By later writes first: that shows a stale read as such, and not as a cycle of writes.
        for by_later_reads in (False, True):
            if _levels_not_violated(levels & undecided, found):
                graph = DependencyGraph(history, keys, by_session=by_session)
                graph.infer_write_order_from_timing(by_later_reads=by_later_reads)
                found = find_cycles(graph) | found
    return found


def _levels_not_violated(levels: Iterable[str], anomalies: Collection[str]) -> list[str]:
    return [name for name in levels if not any(anomaly in anomalies for anomaly in LEVELS[name])]


def _candidate_write_orders(
    history: Sequence[Operation], keys: Mapping[Hashable, KeyVersionHistory], graph: DependencyGraph
) -> Iterator[dict[Hashable, KeyVersionHistory]]:
    """Yield guesses for the complete order of each key's writes, where the reads leave that order open.

    An isolation level is proved if some guess has none of the dependency cycles that the level forbids.
    """
    ways: tuple[tuple[EdgeKind, ...], ...] = (
        ("ww", "wr", "rw", "rt", "hub"),
        ("ww", "wr", "rw", "hub"),
        ("ww", "wr"),
    )
    for kinds in ways:
        yield from _topological_write_orders(history, keys, graph, kinds)
    yield from _topological_write_orders(
        history, keys, DependencyGraph(history, keys, by_session=True), ways[0]
    )


def _topological_write_orders(
    history: Sequence[Operation],
    keys: Mapping[Hashable, KeyVersionHistory],
    graph: DependencyGraph,
    kinds: Collection[EdgeKind],
) -> Iterator[dict[Hashable, KeyVersionHistory]]:
    for times in ([operation.end for operation in history], [operation.begin for operation in history]):
        ranks = graph.topological_ranks(kinds, times.__getitem__)
        yield {name: _complete_write_order(key, ranks) for name, key in keys.items()}


def _complete_write_order(key: KeyVersionHistory, ranks: Mapping[int, int]) -> KeyVersionHistory:
    rest = sorted(
        key.values_with_unknown_order(), key=lambda value: ranks.get(key.writers[value], len(ranks))
    )
    return replace(key, order=[*key.order, *rest])
