"""Ends a cluster's last run in its stores and files. It does so after etcd has started, and before any node.

etcd renews all leases when it starts, so the dead nodes would stay members, and one of them the leader, for
more than a minute. So all leases are revoked. Then each task is marked to return to its node.
"""

import asyncio
import shutil
from collections.abc import Callable

from shoal.cluster.live.enrolments import store_of_node
from shoal.cluster.live.lease_expiry import open_store_as_node
from shoal.cluster.live.start_steps import run_step_in_child
from shoal.cluster.record import Cluster
from shoal.kvstore.errors import StoreError
from shoal.kvstore.follow import Snapshot
from shoal.kvstore.store import Store
from shoal.node.edge import held_leases
from shoal.node.keeper.disk.fault_files import FAULTS
from shoal.node.services.orchestrator.resume import mark_returning_tasks
from shoal.node.state.keys import ROOT
from shoal.node.state.view import View
from shoal.system.machine import timeouts


def end_last_run(cluster: Cluster, prepare_child: Callable[[], None]) -> None:
    """Remove the leases and disk faults of the last run, and mark its tasks. Raises ClusterError."""
    failure = "the store of its swarm cannot be used"
    run_step_in_child(lambda: asyncio.run(_prepare_stores(cluster)), prepare_child, failure)
    for entry in cluster.nodes:
        shutil.rmtree(entry.config.directory / held_leases.FOLDER, ignore_errors=True)
    for faults in cluster.directory.glob(f"*/{FAULTS}"):
        shutil.rmtree(faults)


async def _prepare_stores(cluster: Cluster) -> None:
    """Prepare each store of a cluster. Raises StoreError after a timeout."""
    config = cluster.nodes[0].config
    stores = [config.store] if cluster.swarm else []
    stores += [(endpoint,) for endpoint in cluster.formed]
    stores_of_nodes = {entry.config.name: set(await store_of_node(entry.config)) for entry in cluster.nodes}
    for endpoints in stores:
        nodes = {name for name, own in stores_of_nodes.items() if own == set(endpoints)}
        store, deadline = open_store_as_node(config, endpoints), timeouts.Deadline()
        while True:
            try:
                await _prepare_store(store, nodes)
                break
            except StoreError:  # its members may be electing a leader
                if deadline.is_over():
                    raise
                await asyncio.sleep(timeouts.STEP_S)
        await store.close()


async def _prepare_store(store: Store, nodes: set[str]) -> None:
    snapshot, view = await store.list(ROOT), View()
    for lease in {item.lease for item in snapshot.items if item.lease}:
        await store.revoke(lease)
    view.apply_update(Snapshot(snapshot.revision, snapshot.items))
    for change in mark_returning_tasks(view, nodes):
        await store.commit(change)
