"""Builds the graph of dependencies between transactions (Adya, 1999), with a linear number of edges.

Nodes from ``size`` on are hubs, which stand for the edges from many transactions to many others.
"""

from __future__ import annotations

import heapq
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from itertools import pairwise
from typing import Any, Literal, NamedTuple, TypeAlias

from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.time_order import SUCCESSORS_MAX, sessions, successions
from shoal.judge.isolation.versions import Key

Kind: TypeAlias = Literal["ww", "wr", "rw", "rt", "hub"]
"""The target overwrote the source's write, read it, overwrote what the source read, or began after its end.
An edge that leaves a hub continues the one that led to it."""


class Edge(NamedTuple):
    """The target must come after the source, because of a key."""

    target: int
    kind: Kind
    key: Hashable = None
    earlier: Any = None
    """The value that the source wrote or read."""
    later: Any = None
    """The value that the target wrote."""
    reason: str = ""
    """Why the earlier value is the older one, if only time shows that."""


class Graph:
    """The edges from each node. With ``by_session``, time orders only the transactions of one session."""

    def __init__(
        self, history: Sequence[Operation], keys: Mapping[Hashable, Key], *, by_session: bool = False
    ) -> None:
        self._history, self._keys = history, keys
        self._groups = sessions(history) if by_session else dict.fromkeys(range(len(history)), 0)
        self.suffix = "-process" if by_session else "-realtime"
        """Ends the name of an anomaly that depends on time."""
        self.size = len(history)
        self.edges: list[list[Edge]] = [[] for _ in history]
        for name, key in keys.items():
            for reader, version, _ in key.reads:
                if version in key.writers:
                    self._add(key.writers[version], Edge(reader, "wr", name, version))
            if not key.is_contradicted:
                self._add_overwrites(name, key)
        committed = {number for key in keys.values() for number in key.writers.values()}
        members: dict[int, dict[int, Operation]] = defaultdict(dict)
        for number, group in self._groups.items():
            members[group][number] = history[number]
        for transactions in members.values():
            self._add_real_time(transactions, committed)

    def order_registers_by_time(self, *, by_later_reads: bool) -> None:
        """Add the edges of versions that only time orders."""
        for name, key in self._keys.items():
            overwrites: dict[Any, list[Edge]] = defaultdict(list)
            for earlier, later, reason in successions(
                self._history, key, self._groups, by_later_reads=by_later_reads
            ):
                edge = Edge(key.writers[later], "ww", name, earlier, later, reason)
                self._add(key.writers[earlier], edge)
                overwrites[earlier].append(edge)
            for reader, version, _ in key.reads:
                for edge in overwrites[version][:SUCCESSORS_MAX]:
                    self._add(reader, edge._replace(kind="rw"))

    def _add(self, source: int, edge: Edge) -> None:
        if source != edge.target:
            self.edges[source].append(edge)

    def _hub(self, edges: list[Edge]) -> int:
        self.edges.append(edges)
        return len(self.edges) - 1

    def _add_overwrites(self, name: Hashable, key: Key) -> None:
        writers, last = key.writers, key.order[-1] if key.order else None
        rest = {writers[value]: value for value in key.unordered()}
        for earlier, later in (*pairwise(key.order), *((last, one) for one in rest.values() if key.order)):
            self._add(writers[earlier], Edge(writers[later], "ww", name, earlier, later))
        following = dict(zip((None, *key.order), key.order, strict=False))
        # Among unordered values, an update follows the version that it has read.
        for reader, version, is_updated in key.reads:
            if is_updated and reader in rest and version in writers and version != last:
                following.setdefault(version, rest[reader])
                self._add(writers[version], Edge(reader, "ww", name, version, rest[reader]))
        hub = self._hub([Edge(writer, "hub", later=value) for writer, value in rest.items()]) if rest else -1
        first = (
            -1
        )  # of the readers that are among the rest themselves, so that the hub would lead back to them
        for reader, version, _ in key.reads:
            if version in following:
                if (writer := writers[later := following[version]]) != writers.get(version):
                    self._add(reader, Edge(writer, "rw", name, version, later))
            elif version == last and reader not in rest and rest:
                self._add(reader, Edge(hub, "rw", name, version))
            elif version == last and reader in rest:
                for writer in rest if first < 0 else (first,):
                    self._add(reader, Edge(writer, "rw", name, version, rest[writer]))
                first = reader if first < 0 else first

    def _add_real_time(self, transactions: Mapping[int, Operation], committed: Collection[int]) -> None:
        """Add a chain of hubs, one for each answer. A transaction hangs on the last one before its begin."""
        ends = sorted((one.end, number) for number, one in transactions.items() if one.outcome is Outcome.OK)
        first = len(self.edges)
        for place, (_, number) in enumerate(ends, first):
            onward = [Edge(place + 1, "hub")] if place + 1 < first + len(ends) else []
            self._add(number, Edge(self._hub(onward), "rt"))
        for number, one in transactions.items():
            if (one.outcome is Outcome.OK or number in committed) and (
                before := bisect_left(ends, (one.begin, -1))
            ):
                self.edges[first + before - 1].append(Edge(number, "hub"))

    def ranks(self, kinds: Collection[Kind], priority: Callable[[int], float]) -> dict[int, int]:
        """Return the places in an order that follows these edges. Nodes behind a cycle have none."""
        targets = [[edge.target for edge in edges if edge.kind in kinds] for edges in self.edges]
        waiting = [0] * len(targets)
        for some in targets:
            for target in some:
                waiting[target] += 1

        def entry(node: int) -> tuple[float, int]:
            return priority(node) if node < self.size else float("-inf"), node

        free = sorted(entry(node) for node, count in enumerate(waiting) if not count)
        ranks: dict[int, int] = {}
        while free:
            ranks[node := heapq.heappop(free)[1]] = len(ranks)
            for target in targets[node]:
                waiting[target] -= 1
                if not waiting[target]:
                    heapq.heappush(free, entry(target))
        return ranks
