"""Checks that address allocation is linearizable: all operations on an address fit into one order.

transactions -> operations on one address -> those that have ended -> search for an order -> possible owners

An address is free, or it has an owner. Addresses are independent, so each is checked alone.
shoal/judge/search.py looks for the order.

    free --take(a)--> a --release(a)--> free          nothing else is legal
"""

from __future__ import annotations

import math
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass, field, replace

from shoal.checkers.checker import Checker, Operation
from shoal.checkers.leaks import is_reserved
from shoal.checkers.snapshot import SwarmSnapshot
from shoal.judge.history import Operation as Use
from shoal.judge.history import Outcome
from shoal.judge.models import IMPOSSIBLE, Model
from shoal.judge.search import Search, TooManySteps
from shoal.judge.verdict import Finding
from shoal.kvstore.store import Delete, Put
from shoal.node.state import keys
from shoal.node.state.ledger import CHANGE_TIMEOUT_S

FREE = ""
OPERATIONS_MAX = 24
"""In one search. Usually only a few operations overlap; longer histories are not checked."""

States = frozenset[Hashable]
"""The possible owners of a register."""
AddressKey = tuple[str, str, str]
"""Store, network id, address."""


class Address(Model):
    """An owner can take it if it is free. A release names the possible owners before it."""

    initial = FREE
    knows_clients = False

    def step(self, state: Hashable, operation: Use) -> Hashable:
        """See Model."""
        if operation.function == "take":
            return operation.argument if state in (FREE, operation.argument) else IMPOSSIBLE
        return FREE if state == FREE or state in operation.argument else IMPOSSIBLE


@dataclass(slots=True)
class Known:
    """Of one address: its possible owners after the last check, and the operations since then."""

    states: States = frozenset({FREE})
    uses: list[Use] = field(default_factory=list)


class Linear(Checker):
    """Operations are checked some seconds late: one that still runs can explain one that has ended."""

    name = "linear"
    sentence = "Taking and releasing addresses is linearizable, also during partitions."

    def __init__(self) -> None:
        super().__init__()
        self._registers: dict[AddressKey, Known] = {}
        self._changed: dict[AddressKey, None] = {}
        self._reserved: dict[AddressKey, str] = {}
        self._frozen: dict[str, tuple[float, float]] = {}
        """Nodes that are frozen, or were until a moment ago: the first and the last snapshot in which they
        were."""

    def operation(self, operation: Operation) -> Iterable[Finding]:
        """See Checker."""
        if operation.succeeded is False:
            return ()
        for place, use in self._uses(operation):
            self._registers.setdefault(place, Known()).uses.append(use)
            self._changed[place] = None
        return ()

    def _uses(self, operation: Operation) -> Iterator[tuple[AddressKey, Use]]:
        """Yield what a transaction does to addresses. The owner of a released address is the endpoint that
        the same transaction deletes, or the service that it deletes or changes."""

        def use(function: str, argument: str | frozenset[str]) -> Use:
            begun = Use(operation.client, function, argument=argument, begin=operation.start)
            return replace(begun, end=operation.end, outcome=Outcome.OK) if operation.succeeded else begun

        gone = frozenset(
            act.key.rpartition("/")[2]
            for act in operation.transaction.operations
            if act.key.startswith(keys.SERVICES)
            or (isinstance(act, Delete) and act.key.startswith(keys.ENDPOINTS))
        )
        for act in operation.transaction.operations:
            if not act.key.startswith(keys.ADDRESSES):
                continue
            network, _, address = act.key.removeprefix(keys.ADDRESSES).partition("/")
            place = operation.store, network, address
            if isinstance(act, Put):
                holder = act.value.decode()
                if is_reserved(holder):
                    self._reserved[place] = holder
                yield place, use("take", holder)
            else:
                reserved = self._reserved.get(place)
                yield place, use("release", gone | ({reserved} if reserved else set()))

    def check(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        """See Checker."""
        for node in snapshot.frozen:
            self._frozen[node] = self._frozen.get(node, (snapshot.at, snapshot.at))[0], snapshot.at
        for node, (_, last) in list(self._frozen.items()):
            if snapshot.at - last > CHANGE_TIMEOUT_S:
                del self._frozen[node]
        # Every operation that began before this has ended, or never gets an answer.
        until = min((snapshot.at, *(since for since, _ in self._frozen.values()))) - CHANGE_TIMEOUT_S
        names = {network.id: network.name for network in snapshot.networks}
        for place in list(self._changed):
            register = self._registers[place]
            if all(use.begin <= until for use in register.uses):
                del self._changed[place]
            if (what := _check(register, until)) is not None:
                _, network, address = place
                yield self.violation(
                    snapshot.at, f"{address} in network {names.get(network, network[:12])}: {what}"
                )


def _check(register: Known, until: float) -> str | None:
    """Check the operations that began before ``until``. Return what is wrong, or None."""
    known = [use for use in register.uses if use.begin <= until]
    if not any(math.isfinite(use.end) for use in known) or len(known) > OPERATIONS_MAX:
        return None
    ended = [use if use.end <= until else use.unanswered() for use in known]
    try:
        states = frozenset(Search(Address(), ended).final_states(register.states))
    except TooManySteps:
        return None
    if not states:
        operations = ", ".join(_words(use) for use in known)
        register.states = frozenset({use.argument if use.function == "take" else FREE for use in known})
        register.uses = [use for use in register.uses if use not in known]
        return f"no order of these operations is possible: {operations}"
    if all(math.isfinite(use.end) for use in ended):
        register.states = states
        register.uses = [use for use in register.uses if use not in known]
    return None


def _words(use: Use) -> str:
    owners = [use.argument] if use.function == "take" else sorted(use.argument) or ["nobody"]
    act = (
        f"{'taken' if use.function == 'take' else 'released'} by {', '.join(owner[:12] for owner in owners)}"
    )
    end = f"{use.end:.3f} s" if math.isfinite(use.end) else "an unknown time"
    return f"{act} between {use.begin:.3f} s and {end}"
