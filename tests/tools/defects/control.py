"""Deliberate defects of the control plane: allocation, membership, views."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import ExitStack
from typing import Any

from shoal.engines.simulator.exchange_reporter import TracingStore
from shoal.kvstore import mvcc
from shoal.kvstore.follow import Snapshot, list_and_watch_prefix
from shoal.kvstore.store import Delete, Transaction, WatchEventBatch
from shoal.node.networks import reconciler
from shoal.node.networks.endpoints import EndpointLifecycle
from shoal.node.state import keys, store_cache, transactions, view, vni
from shoal.node.swarm import membership
from shoal.testbed.exchanges import SWARM
from tests.tools.defects.planting import defect, swap

# -- allocation -----------------------------------------------------------------------------------


@defect("outages")
def address_without_compare(stack: ExitStack) -> None:
    """A node gives out an address without a check that it is still free."""

    def make(create: Any) -> Any:
        def careless(*arguments: Any) -> Any:
            record, transaction = create(*arguments)
            return record, Transaction((), transaction.operations)

        return careless

    swap(stack, transactions, "create_endpoint", make)


@defect("churn")
def gateway_not_set_aside(stack: ExitStack) -> None:
    """A container can get the gateway address of its network."""
    swap(stack, transactions, "_reserved_address_writes", lambda _: lambda network: [])


@defect("churn")
def vni_without_a_look(stack: ExitStack) -> None:
    """Every new overlay gets the same VNI."""
    swap(stack, vni, "choose", lambda _: lambda taken, last: vni.VNI_FIRST + 1)


@defect("churn", seeds=8)
def network_without_compare(stack: ExitStack) -> None:
    """A new network takes its VNI and its subnet without a check that they are still free."""

    def make(create: Any) -> Any:
        def careless(*arguments: Any) -> Any:
            record, transaction = create(*arguments)
            return record, Transaction((), transaction.operations)

        return careless

    swap(stack, transactions, "create_network", make)


@defect("churn")
def released_twice(stack: ExitStack) -> None:
    """A node releases an endpoint twice. By the second time, somebody else can have its address."""

    def make(release: Any) -> Any:
        async def again(self: EndpointLifecycle, network: Any, endpoint: Any) -> None:
            await asyncio.sleep(0.3)
            address = endpoint.address.partition("/")[0]
            gone = Delete(keys.endpoint(network.id, endpoint.id)), Delete(keys.address(network.id, address))
            await self._caches["swarm"].store.commit(Transaction((), gone))

        async def twice(self: EndpointLifecycle, network: Any, endpoint: Any) -> None:
            await release(self, network, endpoint)
            if network.scope == "swarm":
                late.append(asyncio.get_running_loop().create_task(again(self, network, endpoint)))

        late: list[asyncio.Task[None]] = []
        return twice

    swap(stack, EndpointLifecycle, "_release_endpoint", make)

    def lowest(choose: Any) -> Any:
        return lambda network, taken, last, serial, **rest: choose(network, taken, "", serial=False, **rest)

    swap(stack, transactions.ipam, "choose_address", lowest)


@defect("churn")
def address_not_released(stack: ExitStack) -> None:
    """An endpoint is removed, but its address stays taken."""

    def make(release: Any) -> Any:
        def half(*arguments: Any) -> Any:
            transaction = release(*arguments)
            return Transaction(transaction.compares, transaction.operations[:1])

        return half

    swap(stack, transactions, "release_endpoint", make)


@defect("churn")
def network_leaves_keys(stack: ExitStack) -> None:
    """A network is removed, but some of its keys stay in the store."""

    def make(remove: Any) -> Any:
        def half(*arguments: Any) -> Any:
            transaction = remove(*arguments)
            kept = (keys.ADDRESSES, keys.LAST_ADDRESS)
            operations = tuple(act for act in transaction.operations if not act.key.startswith(kept))
            return Transaction(transaction.compares, operations)

        return half

    swap(stack, transactions, "remove_network", make)


@defect("outages")
def held_endpoint_swept(stack: ExitStack) -> None:
    """The sweeper releases an endpoint that a container still uses."""

    def make(sweep: Any) -> Any:
        async def careless(self: Any, telemetry: Any) -> None:
            in_use = self._endpoints.in_use
            if len(in_use) > 2:
                self._endpoints._compensations.mark_resource_unused(next(iter(in_use)))
            await sweep(self, telemetry)

        return careless

    swap(stack, reconciler.NetworkStateReconciler, "release_stale_endpoints", make)


@defect("churn", seeds=6)
def held_too_late(stack: ExitStack) -> None:
    """A node protects a new endpoint from the sweeper only after the store has confirmed it."""

    def make(record: Any) -> Any:
        async def late(self: EndpointLifecycle, network: Any, draft: Any, address: str = "") -> Any:
            recording = asyncio.get_running_loop().create_task(record(self, network, draft, address))
            await asyncio.sleep(0)
            self._compensations.mark_resource_unused(draft.id)
            try:
                return await recording
            finally:
                self._compensations.mark_resource_in_use(draft.id)

        return late

    swap(stack, EndpointLifecycle, "_allocate_endpoint", make)


@defect("outages")
def left_overs_not_swept(stack: ExitStack) -> None:
    """A node never releases what it could not release while the store was away."""

    async def idle(self: Any, telemetry: Any) -> None:
        return

    swap(stack, reconciler.NetworkStateReconciler, "release_stale_endpoints", lambda _: idle)


# -- membership -----------------------------------------------------------------------------------


@defect("outages")
def lease_that_never_ends(stack: ExitStack) -> None:
    """The lease of a node lasts a thousand times too long."""

    def make(join: Any) -> Any:
        async def forever(self: Any, lease_s: float) -> None:
            await join(self, 1000 * lease_s)

        return forever

    swap(stack, membership.Membership, "register_as_member", make)


@defect("outages")
def lapsed_for_good(stack: ExitStack) -> None:
    """A node that has lost its lease once never becomes a member again."""

    def make(join: Any) -> Any:
        joined: dict[int, None] = {}

        async def once(self: Any, lease_s: float) -> None:
            if id(self) in joined:
                raise StoreUnavailableForGood("no more")
            joined[id(self)] = None
            await join(self, lease_s)

        return once

    swap(stack, membership.Membership, "register_as_member", make)


class StoreUnavailableForGood(membership.StoreUnavailable):
    """See lapsed_for_good."""


# -- views ----------------------------------------------------------------------------------------

Updates = AsyncIterator[Snapshot | WatchEventBatch]


def _has_deletion(updates: Snapshot | WatchEventBatch) -> bool:
    return isinstance(updates, WatchEventBatch) and any(event.item is None for event in updates.events)


def _twisted(stack: ExitStack, twist: Callable[[Updates], Updates]) -> None:
    swap(
        stack,
        store_cache,
        "list_and_watch_prefix",
        lambda _: (
            lambda store, *arguments, **options: (
                twist(list_and_watch_prefix(store, *arguments, **options))
                if isinstance(store, TracingStore) and store.name == SWARM
                else list_and_watch_prefix(store, *arguments, **options)
            )
        ),
    )


@defect("churn")
def watch_skips_a_revision(stack: ExitStack) -> None:
    """A node misses every second deletion in the store."""

    async def skip(updates: Updates) -> Updates:
        count = 0
        async for update in updates:
            count += _has_deletion(update)
            if count % 2 or not _has_deletion(update):
                yield update

    _twisted(stack, skip)


@defect("churn")
def events_out_of_order(stack: ExitStack) -> None:
    """A node processes a deletion in the store after the change that follows it."""

    async def exchange(updates: Updates) -> Updates:
        late = None
        async for update in updates:
            if late is None and _has_deletion(update):
                late = update
                continue
            yield update
            if late is not None:
                yield late
                late = None

    _twisted(stack, exchange)


@defect("outages")
def relist_forgets_deletions(stack: ExitStack) -> None:
    """When a node lists the store again after lost history, it keeps keys that were deleted meanwhile."""
    swap(stack, mvcc, "HISTORY_BATCHES_MAX", lambda _: 2)

    def make(fold: Any) -> Any:
        def lenient(self: view.View, updates: Snapshot | WatchEventBatch) -> Any:
            if isinstance(updates, Snapshot):
                events = tuple(mvcc.KeyChangeEvent(item.key, item) for item in updates.items)
                updates = WatchEventBatch(updates.revision, events)
            return fold(self, updates)

        return lenient

    swap(stack, view.View, "apply_update", make)


@defect("outages")
def deaf_after_an_outage(stack: ExitStack) -> None:
    """A node does not watch the store again after the connection broke."""

    async def once(updates: Updates) -> Updates:
        async for update in updates:
            yield update

    def make(_: Any) -> Any:
        def deaf(*arguments: Any, sleep: Any, **options: Any) -> Updates:
            async def forever(seconds: float) -> None:
                await sleep(1e6)

            return once(list_and_watch_prefix(*arguments, sleep=forever, **options))

        return deaf

    swap(stack, store_cache, "list_and_watch_prefix", make)
