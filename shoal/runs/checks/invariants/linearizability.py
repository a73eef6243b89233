"""Checks that the allocation of IP addresses in the store is linearizable.

An address can be taken only while it is free, and released only by its owner. Store transactions are
translated into such operations, and shoal/judge/search.py looks for a legal order of them. Addresses are
independent, so each address is checked alone.
"""

import math
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass, field, replace

from shoal.judge.history import Operation as Use
from shoal.judge.history import Outcome
from shoal.judge.models import IMPOSSIBLE, Model
from shoal.judge.search import LinearizationSearch, SearchLimitExceeded
from shoal.judge.verdict import Finding
from shoal.kvstore.store import Delete, Put
from shoal.node.state import keys
from shoal.node.state.store_cache import CHANGE_TIMEOUT_S
from shoal.runs.checks.invariants.invariant import Invariant
from shoal.runs.checks.invariants.leaks import is_gateway_or_auxiliary_holder
from shoal.testbed.exchanges import StoreTransactionRecord
from shoal.testbed.snapshot import SwarmSnapshot

FREE = ""
OPERATIONS_MAX = 1000
"""The limit on unanswered or unchecked operations of one address. Beyond it, the check gives up on it."""
STEPS_MAX = 100_000
"""The step limit of one search."""
NAMED_MAX = 12
"""How many operations a message names."""

States = frozenset[tuple[Hashable, int]]
"""The possible owners of an address, each with a bit mask of the unanswered operations that led to it."""
AddressKey = tuple[str, str, str]
"""Store, network id, address."""


class AddressAllocationModel(Model):
    """The sequential model of one address: it can be taken if free, and released only by its owner."""

    initial = FREE
    knows_clients = False

    def step(self, state: Hashable, operation: Use) -> Hashable:
        if operation.function == "take":
            return operation.argument if state in (FREE, operation.argument) else IMPOSSIBLE
        return FREE if state == FREE or state in operation.argument else IMPOSSIBLE


@dataclass(slots=True)
class AddressOwnershipHistory:
    """The state of one address: its possible owners after the last check, and the operations since then."""

    states: States = frozenset({(FREE, 0)})
    unanswered: list[Use] = field(default_factory=list)
    """Unanswered operations from before the last check. They may still take effect, and keep their order."""
    uses: list[Use] = field(default_factory=list)


class LinearizabilityInvariant(Invariant):
    """Checks that address allocation is linearizable.

    Operations are checked a few seconds late, because an operation in flight can explain a completed
    operation.
    """

    name = "linear"
    description = "Taking and releasing addresses is linearizable, also during partitions."

    def __init__(self) -> None:
        super().__init__()
        self._registers: dict[AddressKey, AddressOwnershipHistory] = {}
        self._changed: dict[AddressKey, None] = {}
        self._reserved: dict[AddressKey, str] = {}
        self._given_up: dict[AddressKey, None] = {}
        self._names: dict[str, str] = {}
        self._frozen: dict[str, tuple[float, float]] = {}
        """Nodes that are frozen, or were until a moment ago: the first and the last snapshot in which they
        were."""

    def check_store_operation(self, operation: StoreTransactionRecord) -> Iterable[Finding]:
        if operation.succeeded is False:
            return ()
        for place, use in self._allocations_and_releases_in(operation):
            if place not in self._given_up:
                register = self._registers.setdefault(place, AddressOwnershipHistory())
                register.uses.append(use)
                self._changed[place] = None
                if len(register.uses) + len(register.unanswered) > OPERATIONS_MAX:
                    self._stop_checking_address(place)
        return ()

    def _stop_checking_address(self, place: AddressKey) -> None:
        del self._registers[place], self._changed[place]
        self._given_up[place] = None

    def _allocations_and_releases_in(
        self, operation: StoreTransactionRecord
    ) -> Iterator[tuple[AddressKey, Use]]:
        """Yield a "take" or "release" operation for each IP address that a store transaction changes.

        A release is attributed to the endpoints that the transaction deletes, and to the services that it
        deletes or changes.
        """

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
                if is_gateway_or_auxiliary_holder(holder):
                    self._reserved[place] = holder
                yield place, use("take", holder)
            else:
                reserved = self._reserved.get(place)
                yield place, use("release", gone | {reserved} if reserved else gone)

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        for node in snapshot.frozen:
            self._frozen[node] = self._frozen.get(node, (snapshot.at, snapshot.at))[0], snapshot.at
        for node, (_, last) in list(self._frozen.items()):
            if snapshot.at - last > CHANGE_TIMEOUT_S:
                del self._frozen[node]
        # Every operation that began before this has ended, or never gets an answer.
        until = min((snapshot.at, *(since for since, _ in self._frozen.values()))) - CHANGE_TIMEOUT_S
        self._names = {network.id: network.name for network in snapshot.networks}
        for place in list(self._changed):
            register = self._registers[place]
            try:
                conflict = _find_conflict(register, until)
            except SearchLimitExceeded:
                self._stop_checking_address(place)
                continue
            if not register.uses:
                del self._changed[place]
            if conflict:
                yield self.make_finding(
                    snapshot.at, f"{self._describe_address(place)}: {_describe_conflict(conflict)}"
                )

    def undecided_reasons(self) -> Iterable[str]:
        """Yield a message for each IP address whose allocations could not be checked for linearizability.

        Either the search was too large, or the last operations of the run have no legal order. The latter is
        no violation, because an unfinished transaction may explain it.
        """
        for place in self._given_up:
            yield f"{self._describe_address(place)} has too many operations that overlap or have no answer"
        for place in self._changed:
            where = f"{self._describe_address(place)}, just before the end of the run"
            try:
                if conflict := _find_conflict(replace(self._registers[place]), math.inf):
                    yield f"{where}: {_describe_conflict(conflict)}"
            except SearchLimitExceeded:
                yield f"{where}: the search for an order of its last operations gave up"

    def _describe_address(self, place: AddressKey) -> str:
        _, network, address = place
        return f"{address} in network {self._names.get(network, network[:12])}"


def _find_conflict(register: AddressOwnershipHistory, until: float) -> list[Use]:
    """Check that the allocations and releases of one IP address before time ``until`` are linearizable.

    Return these operations if they have no legal order, and otherwise []. ``register`` is updated to the
    address's state after the checked operations. Raises SearchLimitExceeded.
    """
    known = sorted((use for use in register.uses if use.begin <= until), key=lambda use: use.begin)
    if not known:
        return []
    ended = [use if use.end <= until else use.unanswered() for use in known]
    search = LinearizationSearch(AddressAllocationModel(), [*register.unanswered, *ended], STEPS_MAX)
    states = frozenset(search.final_states_with_used_operations(sorted(register.states)))
    if states and any(until < use.end < math.inf for use in known):
        return []  # they are checked again, with these answers
    register.uses = [use for use in register.uses if use.begin > until]
    register.unanswered = [
        *register.unanswered,
        *(replace(use, begin=-math.inf) for use in known if math.isinf(use.end)),
    ]
    register.states = states or frozenset(
        (use.argument if use.function == "take" else FREE, 0) for use in known
    )
    return [] if states else known


def _describe_conflict(uses: list[Use]) -> str:
    more = f", and {len(uses) - NAMED_MAX} more" if len(uses) > NAMED_MAX else ""
    described = ", ".join(map(_describe_operation, uses[:NAMED_MAX]))
    return f"no order of these operations is possible: {described}{more}"


def _describe_operation(use: Use) -> str:
    owners = [use.argument] if use.function == "take" else sorted(use.argument) or ["nobody"]
    act = (
        f"{'taken' if use.function == 'take' else 'released'} by {', '.join(owner[:12] for owner in owners)}"
    )
    end = f"{use.end:.3f} s" if math.isfinite(use.end) else "an unknown time"
    return f"{act} between {use.begin:.3f} s and {end}"
