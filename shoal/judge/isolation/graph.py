"""Builds the graph of dependencies between transactions (Adya, 1999), with a linear number of edges.

The first nodes are the transactions. The rest are auxiliary nodes called hubs: where many transactions must
precede many others, their edges go through one hub instead of joining every pair.
"""

import heapq
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from itertools import pairwise
from typing import Any, Literal, NamedTuple

from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.time_order import SUCCESSORS_MAX, assign_sessions, infer_version_orders
from shoal.judge.isolation.versions import KeyVersionHistory

type EdgeKind = Literal["ww", "wr", "rw", "rt", "hub"]
"""The kind of a dependency: how the target transaction relates to the source.

With "ww" it overwrote the source's write, with "wr" it read that write, with "rw" it overwrote what the
source read, and with "rt" it began after the source ended. A "hub" edge continues the edge that led to the
hub.
"""


class Edge(NamedTuple):
    """A dependency: the target transaction must come after the source transaction."""

    target: int
    kind: EdgeKind
    key: Hashable = None
    earlier: Any = None
    """The value that the source wrote or read."""
    later: Any = None
    """The value that the target wrote."""
    reason: str = ""
    """Why the earlier value is the older one, if only time shows that."""


class DependencyGraph:
    """A graph of transactions, in which an edge means that one transaction must precede another.

    Edges come from reads and writes, and from one transaction ending before another begins. With
    ``by_session``, the latter edges are added only within a session: a sequence of one client's transactions.
    """

    def __init__(
        self,
        history: Sequence[Operation],
        keys: Mapping[Hashable, KeyVersionHistory],
        *,
        by_session: bool = False,
    ) -> None:
        self._history, self._keys = history, keys
        self._groups = assign_sessions(history) if by_session else dict.fromkeys(range(len(history)), 0)
        self.suffix = "-process" if by_session else "-realtime"
        """Ends the name of an anomaly that depends on time."""
        self.size = len(history)
        self.edges: list[list[Edge]] = [[] for _ in history]
        for name, key in keys.items():
            for reader, version, _ in key.reads:
                if version in key.writers:
                    self._add_edge(key.writers[version], Edge(reader, "wr", name, version))
            if not key.is_contradicted:
                self._add_overwrite_edges(name, key)
        committed = {number for key in keys.values() for number in key.writers.values()}
        members: dict[int, dict[int, Operation]] = defaultdict(dict)
        for number, group in self._groups.items():
            members[group][number] = history[number]
        for transactions in members.values():
            self._add_real_time_edges(transactions, committed)

    def infer_write_order_from_timing(self, *, by_later_reads: bool) -> None:
        """Infer the order of each register's values from the transactions' times, and add it to the graph.

        If one value is older than another, its writer and its readers get edges to the newer value's writer.
        """
        for name, key in self._keys.items():
            overwrites: dict[Any, list[Edge]] = defaultdict(list)
            for earlier, later, reason in infer_version_orders(
                self._history, key, self._groups, by_later_reads=by_later_reads
            ):
                edge = Edge(key.writers[later], "ww", name, earlier, later, reason)
                self._add_edge(key.writers[earlier], edge)
                overwrites[earlier].append(edge)
            for reader, version, _ in key.reads:
                for edge in overwrites[version][:SUCCESSORS_MAX]:
                    self._add_edge(reader, edge._replace(kind="rw"))

    def _add_edge(self, source: int, edge: Edge) -> None:
        if source != edge.target:
            self.edges[source].append(edge)

    def _add_auxiliary_node(self, edges: list[Edge]) -> int:
        self.edges.append(edges)
        return len(self.edges) - 1

    def _add_overwrite_edges(self, name: Hashable, key: KeyVersionHistory) -> None:
        writers, last = key.writers, key.order[-1] if key.order else None
        rest = {writers[value]: value for value in key.values_with_unknown_order()}
        overwrites = list(pairwise(key.order))
        if key.order:
            overwrites += [(last, value) for value in rest.values()]
        for earlier, later in overwrites:
            self._add_edge(writers[earlier], Edge(writers[later], "ww", name, earlier, later))
        following = dict(zip((None, *key.order), key.order, strict=False))
        # Among unordered values, an update follows the version that it has read.
        for reader, version, is_updated in key.reads:
            if is_updated and reader in rest and version in writers and version != last:
                following.setdefault(version, rest[reader])
                self._add_edge(writers[version], Edge(reader, "ww", name, version, rest[reader]))
        hub = (
            self._add_auxiliary_node([Edge(writer, "hub", later=value) for writer, value in rest.items()])
            if rest
            else -1
        )
        # The first reader that also wrote an unordered value. The hub would lead such readers to themselves.
        first = -1
        for reader, version, _ in key.reads:
            if version in following:
                if (writer := writers[later := following[version]]) != writers.get(version):
                    self._add_edge(reader, Edge(writer, "rw", name, version, later))
            elif version == last and reader not in rest and rest:
                self._add_edge(reader, Edge(hub, "rw", name, version))
            elif version == last and reader in rest:
                if first < 0:
                    for writer, value in rest.items():
                        self._add_edge(reader, Edge(writer, "rw", name, version, value))
                    first = reader
                else:
                    self._add_edge(reader, Edge(first, "rw", name, version, rest[first]))

    def _add_real_time_edges(self, transactions: Mapping[int, Operation], committed: Collection[int]) -> None:
        """Connect each transaction to all transactions that began after it ended.

        To keep the number of edges linear, the paths go through a chain of auxiliary nodes, one per response.
        A transaction gets an edge from the node of the last response before it began.
        """
        ends = sorted(
            (transaction.end, number)
            for number, transaction in transactions.items()
            if transaction.outcome is Outcome.OK
        )
        first = len(self.edges)
        for place, (_, number) in enumerate(ends, first):
            onward = [Edge(place + 1, "hub")] if place + 1 < first + len(ends) else []
            self._add_edge(number, Edge(self._add_auxiliary_node(onward), "rt"))
        for number, transaction in transactions.items():
            if (transaction.outcome is Outcome.OK or number in committed) and (
                before := bisect_left(ends, (transaction.begin, -1))
            ):
                self.edges[first + before - 1].append(Edge(number, "hub"))

    def topological_ranks(
        self, kinds: Collection[EdgeKind], priority: Callable[[int], float]
    ) -> dict[int, int]:
        """Sort the graph topologically, and return the position of each node.

        Only edges of the given ``kinds`` are considered. Ties go to the node with the lowest ``priority``.
        Nodes that lie on a cycle, or are reachable from a cycle, are omitted.
        """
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
