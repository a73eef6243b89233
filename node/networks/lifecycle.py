"""Creates and removes networks, coordinating the store with network drivers and IPAM plugins.

Creation requests address pools, computes the network's record, calls the driver, and then commits the record
if it is still the same. Removal commits first, then calls the driver and releases the pools. Drivers and
plugins are never called while a transaction is being built, because that code is rerun on every conflict and
must not block (node/state/store_cache.py).

node/plugins/compensations.py undoes the plugin calls for a network whose record was not committed or has been
deleted. It checks whether the network exists, so a commit with an unknown outcome needs no special case.
"""

import asyncio
import dataclasses
from collections.abc import Mapping
from dataclasses import dataclass

import msgspec

from shoal.kvstore.store import Transaction

from ..drivers.base import Driver, NetworkDriverRegistry
from ..errors import NodeError, Unavailable
from ..model.network import NetworkRecord, NetworkSpec
from ..plugins.compensations import PluginUndoLog
from ..state import transactions
from ..state.ipam import SWARM_POOLS, DefaultSubnetPools
from ..state.store_cache import ATTEMPTS_MAX, StoreCache
from ..state.transactions import NewNetworkProperties
from ..state.view import View
from .ipam_drivers import IpamPluginManager
from .validate_network import check_ip_versions


class NetworkChangedConcurrently(Exception):
    """Raised when a concurrent write to the store changes the settings that a new network would get.

    The driver plugin accepts the network's settings before they are committed. If the settings differ at
    commit time, the plugin has accepted outdated settings, so the creation must be undone and retried.
    """


@dataclass(eq=False, repr=False)
class NetworkLifecycle:
    """Creates and removes the networks of a node and of its swarm.

    ``caches`` maps a network scope, "local" or "swarm", to the cache of the store that holds such networks.
    ``_pools`` supplies subnets when the user specifies none.
    """

    caches: Mapping[str, StoreCache]
    drivers: NetworkDriverRegistry
    _ipams: IpamPluginManager
    _compensations: PluginUndoLog
    _pools: DefaultSubnetPools
    _retrying: asyncio.Lock = dataclasses.field(init=False, default_factory=asyncio.Lock)

    def __post_init__(self) -> None:
        self.has_own_swarm_pools = self._pools.swarm != SWARM_POOLS

    def derive_ipv6_pool(self, engine_id: str) -> None:
        """If no default IPv6 address pool is configured, derive a pool from the node's Docker engine id."""
        self._pools = self._pools.with_ipv6_pool(engine_id)

    async def create(self, spec: NetworkSpec, new: NewNetworkProperties) -> None:
        """Create a network, and return once it exists on this node. Raises NodeError.

        If a concurrent write alters the network's record after a driver plugin has accepted it, the creation
        is retried. Only one network is retried at a time.
        """
        self._compensations.mark_resource_in_use(new.id)
        try:
            if await self._try_create(spec, new):
                return
            async with self._retrying:
                for _ in range(ATTEMPTS_MAX - 1):
                    if await self._try_create(spec, new):
                        return
        finally:
            self._compensations.mark_resource_unused(new.id)
        raise Unavailable(
            f"network {spec.name} conflicted with concurrent changes {ATTEMPTS_MAX} times: try again"
        )

    async def _try_create(self, spec: NetworkSpec, new: NewNetworkProperties) -> bool:
        """Make one attempt to create the network. On a concurrent change, roll back and return False."""
        driver, cache = self.drivers[transactions.driver_of(spec)], self.caches[new.scope]
        agreed: NetworkRecord | None = None
        try:
            if new.node_local:  # the driver and IPAM of each node come later (node_networks.py)
                await cache.commit_change(
                    lambda view: transactions.create_network(view, spec, new, self._pools)[1]
                )
                return True
            spec = transactions.inherit_network_config(self.caches["local"].view, spec)
            if not spec.config_only:
                check_ip_versions(spec, is_plugin=driver.is_plugin)
            if spec.enable_ipv6:
                new = dataclasses.replace(new, skips_gateway6=await driver.skips_gateway(spec, 6))
            spec = await self._ipams.request_pools(spec, new)
            agreed, _ = self._build_create_transaction(cache.view, spec, new)
            new = dataclasses.replace(new, driver_state=dict(await driver.prepare_new_network(agreed)))
        except NodeError:
            await self._undo_create(driver, new.id, agreed)
            raise

        def build_transaction(view: View) -> Transaction:
            record, transaction = self._build_create_transaction(view, spec, new)
            if driver.is_plugin and record != msgspec.structs.replace(agreed, driver_state=new.driver_state):
                raise NetworkChangedConcurrently
            return transaction

        try:
            await cache.commit_change(build_transaction)
        except Unavailable:
            raise  # outcome unknown: the compensations check later whether the network exists
        except (NetworkChangedConcurrently, NodeError) as error:
            await self._undo_create(driver, new.id, agreed)
            if isinstance(error, NetworkChangedConcurrently):
                return False
            raise
        return True

    async def _undo_create(self, driver: Driver, identity: str, agreed: NetworkRecord | None) -> None:
        if agreed is not None:
            await driver.release_network(agreed)
        await self._compensations.run_undo_calls(identity)

    def _build_create_transaction(
        self, view: View, spec: NetworkSpec, new: NewNetworkProperties
    ) -> tuple[NetworkRecord, Transaction]:
        """Return a new network's record, and the store transaction that would save it.

        Raises NodeError, for example if the network conflicts with an existing network in ``view``.
        """
        record, transaction = transactions.create_network(
            view, spec, new, self._pools.with_swarm_pools(view.swarm)
        )
        siblings = list(view.index.of_driver.get(record.driver, {}).values())
        self.drivers[record.driver].check_conflicts(record, siblings)
        return record, transaction

    async def remove_network(self, network: NetworkRecord) -> None:
        """Remove a network without endpoints. Raises NodeError."""
        cache = self.caches[network.scope]
        await cache.commit_change(lambda view: transactions.remove_network(view, network))
        while cache.view.network_endpoints(network.id) or cache.view.allocated_addresses(network.id):
            await cache.commit_change(
                lambda view: transactions.delete_remaining_network_keys(view, network.id)
            )
        if not network.node_local:
            await self.drivers[network.driver].release_network(network)
        await self._compensations.run_undo_calls(network.id)
