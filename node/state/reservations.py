"""Keeps endpoints that are created concurrently from choosing the same IP address.

Within a node, an address is reserved while its transaction is in flight. Different nodes all choose the next
free address, as Docker does, so their transactions can conflict. After repeated conflicts a node moves to its
lane: the k-th of n nodes takes only addresses whose number is k modulo n.

It can still conflict with a node that uses no lane and reaches the store faster. So each further conflict of
an endpoint multiplies n, which moves its choice further ahead of the contended addresses. If a lane is full,
any free address is taken. All this is only an optimization: the transactions guarantee that no address is
allocated twice.
"""

import contextlib
from collections.abc import Container
from dataclasses import dataclass, field
from functools import partial

from ..errors import Failed
from ..model.network import FAMILIES, Family, NetworkRecord
from . import ipam
from .view import View

LOSSES_BEFORE_LANE = 3
"""The number of address conflicts after which a node takes addresses only from its lane.

It is high enough that the few tasks of a small service, which start together, get consecutive addresses.
"""
THINNING = 4
"""The factor by which each further conflict of an endpoint multiplies the modulus of its lane."""
THINNINGS_MAX = 6


@dataclass(slots=True)
class _PendingAllocations:
    """Tracks the IP addresses that this node has chosen in one network, but has not yet committed."""

    addresses: dict[str, str] = field(default_factory=dict)
    """The reserved address of each endpoint."""
    losses: dict[str, int] = field(default_factory=dict)
    """For each endpoint, how often another node has taken the address that it chose."""
    all_losses: int = 0


@dataclass(frozen=True, slots=True)
class _UnavailableAddresses:
    """The IP addresses that are allocated in the store, or reserved by a transaction still in flight."""

    taken: Container[str]
    reserved: Container[str]

    def __contains__(self, address: object) -> bool:
        return address in self.taken or address in self.reserved


class PendingAddressTracker:
    """Reserves the addresses chosen for a node's new endpoints until their transactions finish."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._races: dict[tuple[str, Family], _PendingAllocations] = {}
        """The allocations in flight, keyed by network id and address family."""

    def reserve_address(
        self,
        view: View,
        network: NetworkRecord,
        endpoint: str,
        taken: Container[str],
        last: str,
        family: Family = 4,
    ) -> str:
        """Choose a free IP address for a new endpoint, and reserve it while the endpoint is being stored.

        Calling this again for the same endpoint replaces its reservation. Raises Failed if the network is
        full.
        """
        race = self._races.setdefault((network.id, family), _PendingAllocations())
        if race.addresses.pop(endpoint, "") in taken:
            race.losses[endpoint] = race.losses.get(endpoint, 0) + 1
            race.all_losses += 1
        reserved = frozenset(race.addresses.values())
        choose = partial(
            ipam.choose_address, network, serial=ipam.allocates_ips_sequentially(network), family=family
        )
        # First, so that a full network is searched once. A transaction in flight may fail, so its address is
        # worth a try if no other is free.
        address = choose(taken, last)
        for lane in (*self._lanes_to_try(view, race, endpoint), ipam.WHOLE):
            with contextlib.suppress(Failed):  # the lane is full
                if lane != ipam.WHOLE or address in reserved:
                    address = choose(_UnavailableAddresses(taken, reserved), last, lane=lane)
                break
        race.addresses[endpoint] = address
        return address

    def _lanes_to_try(self, view: View, race: _PendingAllocations, endpoint: str) -> list[ipam.Lane]:
        """Return the shares of a subnet (lanes) in which this node should look for a free IP address.

        The smallest lane comes first. The list is empty until other nodes have repeatedly taken the addresses
        that this node chose.
        """
        if race.all_losses < LOSSES_BEFORE_LANE:
            return []
        nodes = sorted({*view.members, self._node})
        thinnings = min(max(race.losses.get(endpoint, 0) - LOSSES_BEFORE_LANE, 0), THINNINGS_MAX)
        return [(nodes.index(self._node), len(nodes) * THINNING**n) for n in range(thinnings, -1, -1)]

    def release(self, network: str, endpoint: str) -> None:
        """Stop reserving IP addresses for a new endpoint, once its store transaction has finished."""
        for family in FAMILIES:
            if (race := self._races.get((network, family))) is not None:
                race.addresses.pop(endpoint, None)
                race.losses.pop(endpoint, None)
                if not race.addresses:
                    del self._races[network, family]
