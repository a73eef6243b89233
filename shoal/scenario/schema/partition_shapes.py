"""Says who is cut off from whom in a ring, for the partitions of scenarios and of Maelstrom runs."""

from collections.abc import Sequence


def unreachable_peers_in_ring(members: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """Return the members that each member cannot reach, so that each sees a different majority.

    >>> unreachable_peers_in_ring("abcdefg")["a"]
    ('d', 'e')
    """
    size = len(members)
    neighbors_each_side = (size // 2 + 1) // 2
    distances = range(neighbors_each_side + 1, size - neighbors_each_side)
    return {
        member: tuple(members[(place + distance) % size] for distance in distances)
        for place, member in enumerate(members)
    }
