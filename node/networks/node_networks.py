"""Creates each node's local instance of a swarm-scoped network with a local driver, such as macvlan.

The swarm stores the network's name, driver and `--config-from`. The local instance holds the endpoints, and
takes its subnet and parent interface from the node's `--config-only` network. It exists only while a
container uses it, and has the same short id as the swarm's network.

Source: moby daemon/cluster/executor/container/adapter.go (createNetworks, removeNetworks).
"""

import asyncio
import contextlib
import hashlib
from collections.abc import AsyncIterator

from ..errors import Unavailable
from ..model.network import NetworkRecord, NetworkSpec
from ..state import transactions
from ..state.view import View
from .lifecycle import NetworkLifecycle

ID_LENGTH = 64


def local_network_for(own: View, network: NetworkRecord) -> NetworkRecord | None:
    """Return this node's local instance of a swarm-scoped network such as a macvlan; None if it has none."""
    found = own.index.named.get(network.name)
    return found if found is not None and found.swarm_id == network.id else None


class NodeLocalNetworkManager:
    """Manages this node's local instances of swarm-scoped networks with a local driver, such as macvlan.

    An instance is created when the first container connects, and removed when the last container disconnects.
    """

    def __init__(self, node: str, lifecycle: NetworkLifecycle) -> None:
        self._node = node
        self._lifecycle = lifecycle
        self._own = lifecycle.caches["local"]
        self._lock = asyncio.Lock()
        self._joining: list[str] = []
        """The id of a network for each container that is about to get an endpoint there."""

    @contextlib.asynccontextmanager
    async def use_local_network(self, network: NetworkRecord) -> AsyncIterator[NetworkRecord]:
        """Yield the network in which this node must create its endpoints for ``network``. Raises NodeError.

        Usually this is ``network`` itself. For a swarm-scoped network with a local driver, such as macvlan,
        it is the node's local instance of that network, which is created if needed.
        """
        if not network.node_local:
            yield network
            return
        async with self._lock:
            local = local_network_for(self._own.view, network) or await self._create_local_network(network)
            self._joining.append(local.id)
        try:
            yield local
        finally:
            self._joining.remove(local.id)
            await self.remove_unused()

    async def _create_local_network(self, network: NetworkRecord) -> NetworkRecord:
        spec = NetworkSpec(
            name=network.name,
            driver=network.driver,
            internal=network.internal,
            attachable=network.attachable,
            config_from=network.config_from,
            enable_ipv6=network.enable_ipv6,
            labels=network.labels,
        )
        driver = await self._lifecycle.drivers.find_and_activate(spec.driver)
        whole = transactions.inherit_network_config(self._own.view, spec)
        driver.validate_options(whole)
        identity = (network.id + hashlib.sha256(self._node.encode()).hexdigest())[:ID_LENGTH]
        skips_gateway = await driver.skips_gateway(whole)
        new = transactions.NewNetworkProperties(
            identity, network.created, "local", skips_gateway=skips_gateway, swarm_id=network.id
        )
        await self._lifecycle.create(spec, new)
        return self._own.view.networks[identity]

    def has_unused(self) -> bool:
        """Return whether an instance of a swarm-scoped network has no endpoint."""
        view = self._own.view
        return any(one.swarm_id and not view.network_endpoints(one.id) for one in view.networks.values())

    async def remove_unused(self) -> None:
        """Remove this node's instances of swarm-scoped networks, such as macvlan, that no container uses."""
        for network in [record for record in self._own.view.networks.values() if record.swarm_id]:
            async with self._lock:
                view = self._own.view
                is_used = network.id in self._joining or view.network_endpoints(network.id)
                if network.id in view.networks and not is_used:
                    with contextlib.suppress(Unavailable):  # the reconciler's next sweep tries again
                        await self._lifecycle.remove_network(network)
