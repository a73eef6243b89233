"""Gives simulated nodes in-memory stores in place of etcd (SwarmStoreProvider in node/interfaces.py).

`docker swarm init` creates a new store, which outlives the node that has created it.
"""

import base64
import random
from collections.abc import Callable

from shoal.kvstore.memory import InMemoryEtcd, InMemoryEtcdClient
from shoal.kvstore.store import Store
from shoal.node.errors import Unavailable
from shoal.node.interfaces import NullSwarmStoreProvider
from shoal.node.model.choices import new_id

GIVEN = "simulated"
"""The address of the store that a world starts with."""


class SwarmStoreRegistry:
    """The stores of all swarms in one world, by address."""

    def __init__(self, now: Callable[[], float], given: InMemoryEtcd) -> None:
        self.by_address = {GIVEN: given}
        self._now = now
        self._formed = 0

    def start_empty_store(self) -> str:
        """Start an empty store; return its address."""
        self._formed += 1
        address = f"{GIVEN}-{self._formed}"
        self.by_address[address] = InMemoryEtcd(self._now)
        return address


class SimulatedSwarmStoreProvider(NullSwarmStoreProvider):
    """Lets a simulated node create, open and remove the in-memory stores of swarms.

    ``delayed`` is a function that wraps each store connection to add network latency.
    """

    def __init__(
        self,
        node: str,
        stores: SwarmStoreRegistry,
        delayed: Callable[[InMemoryEtcdClient], Store],
        rng: random.Random,
    ) -> None:
        self._node = node
        self._stores = stores
        self.delayed = delayed
        self._rng = rng
        self._sessions: list[InMemoryEtcdClient] = []

    async def start(self) -> tuple[str, ...]:
        return (self._stores.start_empty_store(),)

    def create_store_client(self, addresses: tuple[str, ...]) -> Store:
        if (cluster := self._stores.by_address.get(addresses[0])) is None:
            raise Unavailable(f"the store {addresses[0]} does not exist any more")
        session = cluster.new_client(self._node)
        self._sessions.append(session)
        return self.delayed(session)

    async def remove_stores(self, addresses: tuple[str, ...]) -> None:
        for address in addresses:
            self._stores.by_address.pop(address, None)

    def create_certificate_authority(self, name: str) -> str:
        """Return a placeholder CA certificate that only looks like PEM. A simulation never parses it."""
        serial = new_id(self._rng, lambda rng: f"{rng.getrandbits(128):032x}", "a certificate authority")
        text = base64.b64encode(f"{name} {serial}".encode()).decode()
        return f"-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n"

    def cut_off_node(self, reason: str) -> None:
        """Break all of this simulated node's connections to swarm stores."""
        for session in self._sessions:
            session.cut_off_client(reason)
