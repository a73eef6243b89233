"""Finds the lowest free address block, quickly even with ten thousand networks.

Two CIDR blocks are either nested or disjoint. So two queries find every overlap: does a taken block begin
within this one, and does a larger taken block contain it? Neither scans all blocks.
"""

from bisect import bisect_left, insort
from collections.abc import Iterable
from ipaddress import IPv4Network, IPv6Network

from ..model.network import Family

Pools = tuple[tuple[str, int], ...]
"""Address pools, each as a base CIDR and the prefix length of the subnets that it is cut into."""

Block = IPv4Network | IPv6Network
_Block = tuple[int, int]
"""An address block, as its first address and its prefix length."""


class AllocatedSubnets:
    """The address blocks of all networks of one scope, in one address family.

    Several networks may have the same block (moby#46756).
    """

    def __init__(self, family: Family = 4) -> None:
        self._family = family
        self._bits = 32 if family == 4 else 128
        self._firsts: list[int] = []
        """The first address of each taken block, in order."""
        self._users: dict[_Block, int] = {}
        self._floors: dict[tuple[str, int], int] = {}
        """For each pool, an address below which the whole pool is taken. Searches start there."""

    def independent_copy(self) -> AllocatedSubnets:
        """Return an independent copy."""
        fork = AllocatedSubnets(self._family)
        fork._firsts, fork._users, fork._floors = self._firsts.copy(), self._users.copy(), self._floors.copy()
        return fork

    def add(self, block: Block) -> None:
        """Record that a network uses this address block. Several networks may use the same block."""
        key = _subnet_start_and_prefix_length(block)
        self._users[key] = self._users.get(key, 0) + 1
        insort(self._firsts, key[0])

    def remove(self, block: Block) -> None:
        """Record that one network fewer uses this address block. It is free when no network uses it."""
        key = _subnet_start_and_prefix_length(block)
        self._users[key] -= 1
        if not self._users[key]:
            del self._users[key]
        del self._firsts[bisect_left(self._firsts, key[0])]
        for pool, floor in self._floors.items():
            size = 1 << (self._bits - pool[1])
            self._floors[pool] = min(floor, key[0] // size * size)

    def overlaps(self, block: Block) -> bool:
        """Return whether ``block`` overlaps any allocated subnet."""
        return self._enclosing_subnet(
            *_subnet_start_and_prefix_length(block)
        ) is not None or self._has_subnet_starting_within(*_subnet_start_and_prefix_length(block))

    def _enclosing_subnet(self, first: int, length: int) -> _Block | None:
        """Return an allocated subnet that contains the given subnet, or None.

        The subnet is given by its first address, as an integer, and its prefix length.
        """
        for shorter in range(length + 1):
            bits = self._bits - shorter
            if (key := (first >> bits << bits, shorter)) in self._users:
                return key
        return None

    def _has_subnet_starting_within(self, first: int, length: int) -> bool:
        index = bisect_left(self._firsts, first)
        return index < len(self._firsts) and self._firsts[index] < first + (1 << (self._bits - length))

    def lowest_free_subnet(self, pools: Pools, reserved: Iterable[Block] = ()) -> Block | None:
        """Return the lowest free subnet in the first of ``pools`` that has one, or None if all are full.

        A subnet is free if it overlaps neither an allocated subnet nor a block in ``reserved``.
        """
        reserved_ranges = [(int(block.network_address), int(block.broadcast_address)) for block in reserved]
        kind = IPv4Network if self._family == 4 else IPv6Network
        for pool in pools:
            base, length = kind(pool[0]), pool[1]
            first = max(self._floors.get(pool, 0), int(base.network_address))
            first = self._skip_allocated_subnets(first, int(base.broadcast_address), length)
            self._floors[pool] = first
            size = 1 << (self._bits - length)
            while first <= int(base.broadcast_address):
                ends = [high for low, high in reserved_ranges if low < first + size and first <= high]
                if not ends:
                    return kind((first, length))
                first = self._skip_allocated_subnets(
                    (max(ends) // size + 1) * size, int(base.broadcast_address), length
                )
        return None

    def _skip_allocated_subnets(self, first: int, last: int, length: int) -> int:
        """Return the first address of the next free subnet with prefix ``length``, at or after ``first``.

        Addresses are integers. The result is greater than ``last`` if no such subnet is free.
        """
        size = 1 << (self._bits - length)
        while first <= last:
            if (holder := self._enclosing_subnet(first, length)) is not None:
                first = holder[0] + (1 << (self._bits - holder[1]))
            elif self._has_subnet_starting_within(first, length):
                first += size
            else:
                return first
        return first


def _subnet_start_and_prefix_length(block: Block) -> _Block:
    return int(block.network_address), block.prefixlen
