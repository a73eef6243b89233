"""Takes snapshots of a live cluster over gRPC and from etcd, for checking invariants.

It lists etcd's records, reads each node's state, tables, drops and faults, and then checks that etcd is still
at the same revision.

A live cluster cannot be paused while it is read, so the read is retried if etcd has changed meanwhile.
"""

import asyncio
from collections.abc import Mapping

from shoal.kvstore.errors import StoreError
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.store import KeyValue, PrefixSnapshot
from shoal.node.config import NodeConfig
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.status import SegmentTables, StoredItem
from shoal.node.observe.status import TUNNEL
from shoal.node.state import keys
from shoal.runs.checks.invariants.records import (
    DecodedStoreCache,
    combine_stores,
    fault_snapshot,
    node_snapshot,
)
from shoal.testbed.snapshot import (
    SWARM,
    FaultSnapshot,
    ForwardingTablesSnapshot,
    NodeSnapshot,
    SwarmSnapshot,
)

TRIES = 3
EMPTY = PrefixSnapshot(0, ())


class ClusterStateReader:
    """Reads the state of a live cluster's nodes and store, for checking invariants.

    ``store`` is None if the cluster has no swarm.
    """

    def __init__(self, store: EtcdStore | None, configs: Mapping[str, NodeConfig]) -> None:
        self._store = store
        self._configs = configs
        self._last = EMPTY

    async def read(self, at: float, clients: Mapping[str, NodeClient]) -> SwarmSnapshot:
        """Return a snapshot of the store and of the nodes in ``clients``, which maps names to gRPC clients.

        ``at`` is the snapshot's timestamp, in seconds since the start of the run.
        """
        for _ in range(TRIES):
            before, reached = await self._list_store_keys()
            answers = await asyncio.gather(
                *(self._fetch_node_report(name, client) for name, client in clients.items())
            )
            after, _ = await self._list_store_keys()
            if before.revision == after.revision:
                break
        silent = (client for client, answer in zip(clients.values(), answers, strict=True) if answer is None)
        is_whole = not any(client.is_up() for client in silent)  # a starved node must not seem dead
        is_consistent = reached and is_whole and before.revision == after.revision
        return self._build_snapshot(
            at, before, [answer for answer in answers if answer is not None], is_consistent
        )

    async def _list_store_keys(self) -> tuple[PrefixSnapshot, bool]:
        """Read all of Shoal's keys from etcd, and return (snapshot, whether the snapshot is current).

        If etcd is unreachable, the previous snapshot is returned.
        """
        if self._store is None:
            return EMPTY, True
        try:
            self._last = await self._store.list(keys.ROOT)
        except StoreError:
            return self._last, False
        return self._last, True

    async def _fetch_node_report(self, name: str, client: NodeClient) -> NodeReport | None:
        try:
            state, tables, drops, faults = await asyncio.gather(
                client.checker_state(),
                client.forwarding_tables(),
                client.fetch_drop_counts(),
                client.list_active_faults(),
            )
        except NodeUnreachable, NodeError:
            return None
        node = node_snapshot(
            self._configs[name],
            state,
            tuple(_snapshot_forwarding_tables(segment) for segment in tables),
            ((drop.name, drop.count) for drop in drops),
        )
        return node, state.records, tuple(fault_snapshot(name, fault) for fault in faults)

    def _build_snapshot(
        self, at: float, listing: PrefixSnapshot, answers: list[NodeReport], is_consistent: bool
    ) -> SwarmSnapshot:
        swarm = DecodedStoreCache(SWARM)
        swarm.update_from_listing(listing)
        stores = [swarm]
        for node, items, _ in answers:
            own = DecodedStoreCache(node.name)
            own.update_from_listing(
                PrefixSnapshot(0, tuple(KeyValue(i.key, i.value, i.revision, i.revision) for i in items))
            )
            stores.append(own)
        records = combine_stores(stores)
        return SwarmSnapshot(
            at=at,
            revision=swarm.revision,
            members=swarm.members,
            networks=records.networks,
            endpoints=records.endpoints,
            addresses=records.addresses,
            services=records.services,
            tasks=records.tasks,
            managers=swarm.manager_names,
            secret_readers=swarm.secret_readers,
            leader=swarm.leader,
            nodes={node.name: node for node, _, _ in answers},
            faults=tuple(fault for _, _, faults in answers for fault in faults),
            is_consistent=is_consistent,
            keys=swarm.keys if listing.revision else None,
            lease_s=max(config.lease_s for config in self._configs.values()),
        )


NodeReport = tuple[NodeSnapshot, tuple[StoredItem, ...], tuple[FaultSnapshot, ...]]
"""One node's part of a snapshot: its state, the records of its local store, and its faults."""


def _snapshot_forwarding_tables(segment: SegmentTables) -> ForwardingTablesSnapshot:
    static = [row for row in segment.forwarding if row.age_s is None]
    return ForwardingTablesSnapshot(
        network=segment.segment,
        vni=segment.vni or 0,
        local=tuple(row.mac for row in static if row.port != TUNNEL),
        remote={row.mac: row.vtep for row in static if row.port == TUNNEL},
        neighbors={row.address: row.mac for row in segment.neighbors},
    )
