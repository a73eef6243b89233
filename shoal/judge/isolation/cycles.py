"""Finds a short cycle for each kind of anomaly in the dependency graph of transactions.

An edge says that one transaction must come before another (graph.py), so a cycle rules out a serial order.
An edge is a write-write (ww), write-read (wr) or read-write (rw) dependency, and a cycle's edges determine
Adya's name for the anomaly. G0 has only ww edges, and G1c also has wr edges. G-single has exactly one rw
edge, G-nonadjacent has several but never two in a row, and G2-item has two in a row.

Every cycle lies within one strongly connected component, and Tarjan's algorithm (1972) finds the components
in linear time. They are computed again for each anomaly, from the kinds of edges that it may use. To express
"no two rw edges in a row", each node is split into two states: reached by an rw edge, or not. A breadth-first
search from each transaction, confined to its component, then looks for a cycle that is shorter than the best
so far. All this is done first without real-time edges, and then with them for the remaining anomalies.

Every reported cycle consists of real dependencies, and visits no transaction twice. The graph's auxiliary
nodes (hubs) add nothing to a cycle's length, and are removed from it.

Each search has a budget of edge visits. When it runs out, a cycle may be longer than necessary, or an
additional kind of anomaly may go unreported. The budget never changes a verdict: a search that could rule out
a further isolation level goes on until it has a cycle, or has tried every transaction.
"""

import math
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import NamedTuple

from shoal.judge.isolation.graph import DependencyGraph, Edge, EdgeKind

type Cycle = tuple[Edge, ...]
"""Edges between transactions. Each begins where the one before it ends, and the first where the last ends."""
type _Path = tuple[Edge, _Path] | None
EDGES_MAX = 200_000
"""The budget of one search, beyond two visits of each edge."""


def find_cycles(graph: DependencyGraph) -> dict[str, Cycle]:
    """Return a cycle for each anomaly, by name. Cycles without real-time edges are preferred."""
    edges = graph.edges
    cyclic = strongly_connected_components(
        range(len(edges)), lambda node: [edge.target for edge in edges[node]]
    )
    inner = {
        node: [edge for edge in edges[node] if cyclic.get(edge.target) == part]
        for node, part in sorted(cyclic.items())
    }
    found = _CycleSearch(inner, graph.size, ()).find_new_anomalies({})
    found |= _CycleSearch(inner, graph.size, ("rt",)).find_new_anomalies({*found})
    return {
        name + graph.suffix if _cycle_relies_on_timing(cycle) else name: cycle
        for name, cycle in found.items()
    }


def _cycle_relies_on_timing(cycle: Cycle) -> bool:
    return any(edge.kind == "rt" or edge.reason for edge in cycle)


def strongly_connected_components(
    nodes: Iterable[int], targets: Callable[[int], Iterable[int]]
) -> dict[int, int]:
    """Map each node that lies on a cycle to the ID of its strongly connected component (Tarjan, 1972)."""
    low: dict[int, float] = {}
    found: dict[int, int] = {}
    stack: list[int] = []
    for root in nodes:
        if root in low:
            continue
        low[root] = len(stack)
        path = [(root, len(stack), iter(targets(root)))]
        stack.append(root)
        while path:
            node, place, rest = path[-1]
            for target in rest:
                if target not in low:
                    low[target] = len(stack)
                    path.append((target, len(stack), iter(targets(target))))
                    stack.append(target)
                    break
                low[node] = min(low[node], low[target])
            else:
                path.pop()
                if low[node] < place:
                    low[path[-1][0]] = min(low[path[-1][0]], low[node])
                    continue
                if len(stack) - place > 1:
                    found |= dict.fromkeys(stack[place:], node)
                while len(stack) > place:
                    low[stack.pop()] = math.inf
    return found


class _CyclePattern(NamedTuple):
    """The kinds of edges that a cycle must have to show a certain anomaly."""

    first: EdgeKind
    kinds: tuple[EdgeKind, ...]
    """The kinds that the edges after the first may have."""
    parts: dict[int, int]
    """The component of each state that can be on such a cycle."""
    is_adjacent: bool = False
    """Whether the second edge must be an rw edge. If not, no rw edge may follow another."""


class _CycleSearch:
    """Searches the dependency graph of transactions for one cycle of each kind of anomaly.

    It follows write-write, write-read and read-write edges, and the edge kinds in ``more``, such as real-time
    edges. A search state is encoded as ``2 * node``, plus 1 if the node was reached by a read-write edge.
    """

    def __init__(self, edges: Mapping[int, list[Edge]], size: int, more: tuple[EdgeKind, ...]) -> None:
        self._edges, self._size = edges, size
        self._more: tuple[EdgeKind, ...] = (*more, "hub")
        self._budget = 0

    def find_new_anomalies(self, known: Collection[str]) -> dict[str, Cycle]:
        """Return a dependency cycle for each anomaly found, by name. Skip the anomalies in ``known``."""
        found: dict[str, Cycle] = {}

        def search_for_anomaly_cycle(name: str, wanted: _CyclePattern, *, must: bool) -> None:
            if name not in known and (cycle := self._shortest_cycle(wanted, must=must)):
                found[name] = cycle

        writes: tuple[EdgeKind, ...] = ("ww", *self._more)
        flows: tuple[EdgeKind, ...] = ("wr", *writes)
        every: tuple[EdgeKind, ...] = ("rw", *flows)
        search_for_anomaly_cycle(
            "G0", _CyclePattern("ww", writes, self._strong_component_by_state(writes)), must=True
        )
        search_for_anomaly_cycle(
            "G1c", _CyclePattern("wr", flows, self._strong_component_by_state(flows)), must=True
        )
        # Snapshot isolation allows exactly the cycles with two rw edges in a row (Cerone and Gotsman, 2018).
        states = (2 * node + after_rw for node in self._edges for after_rw in (0, 1))
        apart = strongly_connected_components(
            states, lambda state: [to for _, to in self._outgoing_transitions(state, every, is_apart=True)]
        )
        search_for_anomaly_cycle("G-single", _CyclePattern("rw", flows, apart), must=False)
        if not {*found, *known} - {"G2-item"}:
            search_for_anomaly_cycle("G-nonadjacent", _CyclePattern("rw", every, apart), must=True)
        search_for_anomaly_cycle(
            "G2-item",
            _CyclePattern("rw", every, self._strong_component_by_state(every), is_adjacent=True),
            must=not (found or known),
        )
        return found

    def _strong_component_by_state(self, kinds: Collection[EdgeKind]) -> dict[int, int]:
        edges = self._edges
        parts = strongly_connected_components(
            edges, lambda node: [edge.target for edge in edges[node] if edge.kind in kinds]
        )
        return {2 * node + after_rw: part for node, part in parts.items() for after_rw in (0, 1)}

    def _outgoing_transitions(
        self, state: int, kinds: Collection[EdgeKind], *, is_apart: bool
    ) -> Iterator[tuple[Edge, int]]:
        """Yield (edge, next state) for each dependency edge that the cycle search may follow from ``state``.

        A state encodes a graph node, and whether a read-write edge led to that node. Only edges of the given
        ``kinds`` are followed. ``is_apart`` forbids two read-write edges in a row.
        """
        node, after_rw = divmod(state, 2)
        for edge in self._edges[node]:
            if edge.kind in kinds and not (is_apart and after_rw and edge.kind == "rw"):
                yield edge, 2 * edge.target + (after_rw if edge.kind == "hub" else edge.kind == "rw")

    def _shortest_cycle(self, wanted: _CyclePattern, *, must: bool) -> Cycle:
        """Return a short dependency cycle that matches the pattern ``wanted``, or () if none is found.

        The search normally stops after visiting a limited number of edges, and returns the shortest cycle so
        far. If ``must`` is set, it goes on until it has found a cycle or has tried every transaction.
        """
        best: Cycle = ()
        self._budget = EDGES_MAX + 2 * sum(map(len, self._edges.values()))
        for source in self._edges:
            if 2 * source in wanted.parts:
                best = self._shortest_cycle_through(source, wanted, len(best) or math.inf) or best
            if len(best) == 2 or (self._budget <= 0 and (best or not must)):
                break
        return best

    def _shortest_cycle_through(self, source: int, wanted: _CyclePattern, too_long: float) -> Cycle:
        """Return the shortest dependency cycle that starts at transaction ``source`` and matches ``wanted``.

        Return () if no such cycle with fewer than ``too_long`` edges is found.
        """
        part = wanted.parts[2 * source]
        # A path is (last edge, path before it). Edges from hubs add nothing to its length, so they go first.
        queue: deque[tuple[int, int, _Path]] = deque([(2 * source, 0, None)])
        visited: set[tuple[int, bool]] = set()
        while queue:
            state, length, path = queue.popleft()
            node, is_second = state // 2, wanted.is_adjacent and length == 1
            if node == source and path is not None:
                if wanted.is_adjacent or not state % 2 or wanted.first != "rw":
                    cycle = _path_to_cycle(path)
                    if len({edge.target for edge in cycle}) == len(cycle):  # else a shorter one is in it
                        return cycle
                continue
            if (state, is_second) in visited:
                continue
            visited.add((state, is_second))
            kinds = wanted.kinds if length else (wanted.first,)
            if is_second:
                kinds = ("rw", "hub")
            for edge, to in self._outgoing_transitions(state, kinds, is_apart=not wanted.is_adjacent):
                self._budget -= 1
                if wanted.parts.get(to) != part:
                    continue
                if node >= self._size:
                    queue.appendleft((to, length, (edge, path)))
                elif length + 1 < too_long:
                    queue.append((to, length + 1, (edge, path)))
        return ()


def _path_to_cycle(path: _Path) -> Cycle:
    """Convert a search path, a linked list from its last edge backwards, into a tuple of edges in order.

    The graph's auxiliary nodes (hubs) are removed, so that each edge joins two transactions.
    """
    edges: list[Edge] = []
    beyond: Edge | None = None
    while path is not None:
        edge, path = path
        if edge.kind == "hub":
            beyond = beyond or edge
        else:
            edges.append(edge._replace(target=beyond.target, later=beyond.later) if beyond else edge)
            beyond = None
    return tuple(reversed(edges))
