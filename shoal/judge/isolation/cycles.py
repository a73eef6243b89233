"""Finds the shortest cycle of each kind in a graph of dependencies.

Strongly connected components (Tarjan, 1972) decide in linear time whether a level is broken. A breadth-first
search inside them finds the cycles. Once it has one, it looks for others only within a budget.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import NamedTuple, TypeAlias

from shoal.judge.isolation.graph import Edge, Graph, Kind

Cycle: TypeAlias = tuple[Edge, ...]
"""Edges between transactions. Each begins where the one before it ends, and the first where the last ends."""
_Path: TypeAlias = "tuple[Edge, _Path] | None"
EDGES_MAX = 200_000
"""The budget of one search, beyond two visits of each edge."""


def cycles(graph: Graph) -> dict[str, Cycle]:
    """Return a cycle for each anomaly, by its name. One with real time counts only if none is without."""
    edges = graph.edges
    cyclic = components(range(len(edges)), lambda node: [edge.target for edge in edges[node]])
    inner = {
        node: [edge for edge in edges[node] if cyclic.get(edge.target) == part]
        for node, part in sorted(cyclic.items())
    }
    found = _Search(inner, graph.size, ()).all({})
    found |= _Search(inner, graph.size, ("rt",)).all({*found})
    return {name + graph.suffix if _needs_time(cycle) else name: cycle for name, cycle in found.items()}


def _needs_time(cycle: Cycle) -> bool:
    return any(edge.kind == "rt" or edge.reason for edge in cycle)


def components(nodes: Iterable[int], targets: Callable[[int], Iterable[int]]) -> dict[int, int]:
    """Return a number for each node that is on a cycle: the same for nodes that reach each other."""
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


class _Wanted(NamedTuple):
    """A kind of cycle."""

    first: Kind
    kinds: tuple[Kind, ...]
    """Of the other edges."""
    parts: dict[int, int]
    """The component of each state that can be on such a cycle."""
    is_adjacent: bool = False
    """Whether its second edge is rw. If not, no rw edge follows another."""


class _Search:
    """Searches along dependencies, and along the ``more`` kinds of edges.

    A state is twice a node, plus 1 if an rw edge has led to it.
    """

    def __init__(self, edges: Mapping[int, list[Edge]], size: int, more: tuple[Kind, ...]) -> None:
        self._edges, self._size = edges, size
        self._more: tuple[Kind, ...] = (*more, "hub")
        self._budget = 0

    def all(self, known: Collection[str]) -> dict[str, Cycle]:
        """Return a cycle for each anomaly that is not known yet."""
        found: dict[str, Cycle] = {}

        def look(name: str, wanted: _Wanted, *, must: bool) -> None:
            if name not in known and (cycle := self._shortest(wanted, must=must)):
                found[name] = cycle

        writes: tuple[Kind, ...] = ("ww", *self._more)
        flows: tuple[Kind, ...] = ("wr", *writes)
        every: tuple[Kind, ...] = ("rw", *flows)
        look("G0", _Wanted("ww", writes, self._parts(writes)), must=True)
        look("G1c", _Wanted("wr", flows, self._parts(flows)), must=True)
        # Snapshot isolation allows exactly the cycles with two rw edges in a row (Cerone and Gotsman, 2018).
        states = (2 * node + after_rw for node in self._edges for after_rw in (0, 1))
        apart = components(states, lambda state: [to for _, to in self._steps(state, every, is_apart=True)])
        look("G-single", _Wanted("rw", flows, apart), must=False)
        if not {*found, *known} - {"G2-item"}:
            look("G-nonadjacent", _Wanted("rw", every, apart), must=True)
        look("G2-item", _Wanted("rw", every, self._parts(every), is_adjacent=True), must=not (found or known))
        return found

    def _parts(self, kinds: Collection[Kind]) -> dict[int, int]:
        edges = self._edges
        parts = components(edges, lambda node: [edge.target for edge in edges[node] if edge.kind in kinds])
        return {2 * node + after_rw: part for node, part in parts.items() for after_rw in (0, 1)}

    def _steps(self, state: int, kinds: Collection[Kind], *, is_apart: bool) -> Iterator[tuple[Edge, int]]:
        """Yield the edges from a state, each with the state that it leads to."""
        node, after_rw = divmod(state, 2)
        for edge in self._edges[node]:
            if edge.kind in kinds and not (is_apart and after_rw and edge.kind == "rw"):
                yield edge, 2 * edge.target + (after_rw if edge.kind == "hub" else edge.kind == "rw")

    def _shortest(self, wanted: _Wanted, *, must: bool) -> Cycle:
        """Return the shortest such cycle, or (). ``must``: go beyond the budget until there is one."""
        best: Cycle = ()
        self._budget = EDGES_MAX + 2 * sum(map(len, self._edges.values()))
        for source in self._edges:
            if 2 * source in wanted.parts:
                best = self._through(source, wanted, len(best) or math.inf) or best
            if len(best) == 2 or (self._budget <= 0 and (best or not must)):
                break
        return best

    def _through(self, source: int, wanted: _Wanted, too_long: float) -> Cycle:
        """Return the shortest cycle that begins at a transaction, or ()."""
        part = wanted.parts[2 * source]
        # A path is (last edge, path before it). Edges from hubs add nothing to its length, so they go first.
        queue: deque[tuple[int, int, _Path]] = deque([(2 * source, 0, None)])
        visited: set[tuple[int, bool]] = set()
        while queue:
            state, length, path = queue.popleft()
            node, is_second = state // 2, wanted.is_adjacent and length == 1
            if node == source and path is not None:
                if wanted.is_adjacent or not state % 2 or wanted.first != "rw":
                    cycle = _joined(path)
                    if len({edge.target for edge in cycle}) == len(cycle):  # else a shorter one is in it
                        return cycle
                continue
            if (state, is_second) in visited:
                continue
            visited.add((state, is_second))
            kinds = wanted.kinds if length else (wanted.first,)
            for edge, to in self._steps(
                state, ("rw", "hub") if is_second else kinds, is_apart=not wanted.is_adjacent
            ):
                self._budget -= 1
                if wanted.parts.get(to) != part:
                    continue
                if node >= self._size:
                    queue.appendleft((to, length, (edge, path)))
                elif length + 1 < too_long:
                    queue.append((to, length + 1, (edge, path)))
        return ()


def _joined(path: _Path) -> Cycle:
    """Return the edges of a path in their order, without its hubs."""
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
