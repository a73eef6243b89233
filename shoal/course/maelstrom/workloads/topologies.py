"""The neighbours that the broadcast workload suggests to each node."""

import math
from collections.abc import Callable, Sequence

Topology = dict[str, list[str]]


def line(nodes: Sequence[str]) -> Topology:
    """Return a chain: each node's neighbours are its predecessor and its successor."""
    return {node: [*nodes[max(0, at - 1) : at], *nodes[at + 1 : at + 2]] for at, node in enumerate(nodes)}


def grid(nodes: Sequence[str]) -> Topology:
    """Return a square grid: each node's neighbours are those above, below and beside it."""
    width = math.ceil(math.sqrt(len(nodes)))
    place = {divmod(at, width): node for at, node in enumerate(nodes)}
    beside = ((1, 0), (-1, 0), (0, 1), (0, -1))
    return {
        node: [
            place[row + down, column + right]
            for down, right in beside
            if (row + down, column + right) in place
        ]
        for (row, column), node in place.items()
    }


def tree(children: int) -> Callable[[Sequence[str]], Topology]:
    """Return a function that builds a tree with at most ``children`` children per node."""

    def build(nodes: Sequence[str]) -> Topology:
        found: Topology = {node: [] for node in nodes}
        for at, node in enumerate(nodes[1:]):
            parent = nodes[at // children]
            found[node].append(parent)
            found[parent].append(node)
        return found

    return build


def full_mesh(nodes: Sequence[str]) -> Topology:
    """Return a full mesh: each node is a neighbour of all others."""
    return {node: [other for other in nodes if other != node] for node in nodes}


TOPOLOGIES: dict[str, Callable[[Sequence[str]], Topology]] = {
    "grid": grid,
    "line": line,
    "tree": tree(2),
    "tree2": tree(2),
    "tree3": tree(3),
    "tree4": tree(4),
    "total": full_mesh,
}
