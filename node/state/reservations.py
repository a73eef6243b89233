"""Keeps the endpoints that are created at one moment from choosing the same address.

    within a node    an address is reserved while its transaction is in flight
    between nodes    all choose the next address, as Docker does. A node that keeps losing that race moves to
                     its *lane*: of n nodes, the k-th takes only addresses whose number is k modulo n

A node in its lane can still lose to one that has never lost, because that one is closer to the store. So
each further loss of an endpoint thins its lane out, which puts its choice further ahead of the race. If a
lane is full, any free address is taken. All this is only an optimization: the transactions guarantee that no
address is allocated twice.
"""

from __future__ import annotations

import contextlib
from collections.abc import Container
from dataclasses import dataclass, field
from functools import partial

from ..errors import Failed
from ..model.network import FAMILIES, Family, NetworkRecord
from . import ipam
from .view import View

LOSSES_BEFORE_LANE = 3
"""So the few tasks of a small service, which start at one moment, still get consecutive addresses."""
THINNING = 4
"""Each further loss of an endpoint leaves it one in so many addresses of its lane."""
THINNINGS_MAX = 6


@dataclass(slots=True)
class _Race:
    """This node's transactions in flight in one network. It ends with the last of them."""

    addresses: dict[str, str] = field(default_factory=dict)
    """By endpoint."""
    losses: dict[str, int] = field(default_factory=dict)
    """By endpoint: how often another node has taken its address."""
    all_losses: int = 0


@dataclass(frozen=True, slots=True)
class _Unavailable:
    """The addresses that are committed or reserved."""

    taken: Container[str]
    reserved: Container[str]

    def __contains__(self, address: object) -> bool:
        return address in self.taken or address in self.reserved


class AddressReservations:
    """The addresses that the endpoints of the named node have chosen, until their transactions finish."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._races: dict[tuple[str, Family], _Race] = {}
        """By network and address family."""

    def choose(
        self,
        view: View,
        network: NetworkRecord,
        endpoint: str,
        taken: Container[str],
        last: str,
        family: Family = 4,
    ) -> str:
        """Reserve an address for an endpoint, replacing its reservation on a retry. Raises Failed."""
        race = self._races.setdefault((network.id, family), _Race())
        if race.addresses.pop(endpoint, "") in taken:
            race.losses[endpoint] = race.losses.get(endpoint, 0) + 1
            race.all_losses += 1
        reserved = frozenset(race.addresses.values())
        choose = partial(ipam.choose_address, network, serial=ipam.is_serial(network), family=family)
        # First, so that a full network is searched once. A transaction in flight may fail, so its address is
        # worth a try if no other is free.
        address = choose(taken, last)
        for lane in (*self._lanes(view, race, endpoint), ipam.WHOLE):
            with contextlib.suppress(Failed):  # the lane is full
                if lane != ipam.WHOLE or address in reserved:
                    address = choose(_Unavailable(taken, reserved), last, lane=lane)
                break
        race.addresses[endpoint] = address
        return address

    def _lanes(self, view: View, race: _Race, endpoint: str) -> list[ipam.Lane]:
        """Return the lanes to try, the thinnest first; none without contention."""
        if race.all_losses < LOSSES_BEFORE_LANE:
            return []
        nodes = sorted({*view.members, self._node})
        thinnings = min(max(race.losses.get(endpoint, 0) - LOSSES_BEFORE_LANE, 0), THINNINGS_MAX)
        return [(nodes.index(self._node), len(nodes) * THINNING**n) for n in range(thinnings, -1, -1)]

    def release(self, network: str, endpoint: str) -> None:
        """Drop an endpoint's reservation once its transaction has finished."""
        for family in FAMILIES:
            if (race := self._races.get((network, family))) is not None:
                race.addresses.pop(endpoint, None)
                race.losses.pop(endpoint, None)
                if not race.addresses:
                    del self._races[network, family]
