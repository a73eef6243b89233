"""Runs the background work of a node, from when it enters a swarm until it leaves.

The node watches the store, renews its lease, connects to the ingress network, runs services, and accepts join
requests. Leaving stops all this and clears the view, so network drivers and DNS servers see every swarm
record as deleted.

The store cache and the membership object live as long as the node. They are empty while it is in no swarm.
"""

import random
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial

from shoal.kvstore.errors import StoreError
from shoal.kvstore.optional import OptionalStore
from shoal.kvstore.store import Store
from shoal.system.machine import timeouts

from ..interfaces import Clock, Telemetry
from ..model.member import NodeRecord
from ..model.times import format_rfc3339
from ..networks import bootstrap
from ..networks.balancers import BalancerSandboxManager
from ..networks.lifecycle import NetworkLifecycle
from ..services.swarm_services import SwarmServiceComponents
from ..state.store_cache import StoreCache
from ..swarm.key_rotation import OverlayKeyRotator
from ..swarm.membership import Membership
from ..tasks import TaskScope
from .data_path import VxlanPortBinding
from .join_listener import JoinListener

TIMEOUT_S = 1.5
"""How long a node that enters a swarm waits for the store before it continues without."""
ROUND_TRIPS_TO_ENTER = 20
"""It waits for so many more round trips to a store in another site, some of them for conflicts."""


@dataclass(slots=True)
class SwarmBackgroundWorkRunner:
    """Starts a node's background work each time it enters a swarm, and stops that work when it leaves."""

    store: OptionalStore
    cache: StoreCache
    """The cache of ``store``."""
    membership: Membership
    balancers: BalancerSandboxManager
    join_listener: JoinListener
    services: SwarmServiceComponents
    networks: NetworkLifecycle
    data_path: VxlanPortBinding
    key_rotation: OverlayKeyRotator
    clock: Clock
    telemetry: Telemetry
    rng: random.Random
    failed: Callable[[str, BaseException], None]
    """Called with (task name, exception) when a task crashes."""
    store_round_trip_s: Callable[[], float] = lambda: 0.0
    _following: TaskScope | None = None
    _tasks: TaskScope | None = None

    async def enter_swarm(self, store: Store, record: NodeRecord, lease_s: float) -> None:
        """Register this node in a swarm's store, and start the background tasks of a swarm member.

        An unreachable store is not an error: the node registers once the store becomes reachable.
        """
        cache, clock, membership, name = self.cache, self.clock, self.membership, record.name
        self.store.current, cache.is_present = store, True
        membership.reset_for_new_swarm(record, format_rfc3339(clock.wall()), self.data_path.current_udp_port)
        await bootstrap.create_gateway_bridge(self.networks, clock, self.rng)
        self._following, self._tasks = TaskScope(self.failed), TaskScope(self.failed)
        self._following.start(cache.watch_store_changes(), "swarm store")
        tasks = self._tasks
        if record.role == "manager":
            creating = bootstrap.create_ingress_network(self.networks, clock, self.rng)
            tasks.start(creating, "ingress network")
        tasks.start_with_restarts(
            partial(self.balancers.follow_swarm_changes, clock, self.telemetry), "balancers", clock
        )
        timeout_s = TIMEOUT_S + ROUND_TRIPS_TO_ENTER * self.store_round_trip_s()
        try:
            async with timeouts.timeout(timeout_s):
                await cache.wait_until(lambda view: view.revision > 0)
                await membership.register_as_member(lease_s)
                await cache.wait_until(lambda view: name in view.members)
                await self.balancers.attempted.wait()  # before any container, so ingress-sbox is first
        except (TimeoutError, StoreError) as error:
            reason = str(error) or f"the store did not answer within {timeout_s:g} s"
            self.telemetry.emit("swarm.away", node=name, reason=reason)
        tasks.start(self.join_listener.listen_while_manager(tasks), "join listener")
        self.services.start(tasks)
        tasks.start_with_restarts(self.key_rotation.rotate_periodically, "key rotation", clock)
        tasks.start_with_restarts(
            partial(membership.renew_lease, lease_s, clock, self.telemetry), "lease", clock
        )
        tasks.start_with_restarts(membership.reachability.check_suspects, "suspects", clock)
        tasks.start(membership.probes.probe_other_members(clock, self.rng), "probes")

    async def leave_swarm(self, disconnect_containers: Callable[[], Awaitable[None]]) -> None:
        """Leave the swarm: remove this node's endpoints, then end its membership and clear the cache."""
        assert self._following is not None
        assert self._tasks is not None
        await self._tasks.close()
        await disconnect_containers()
        await self.balancers.disconnect_all()
        await self.membership.revoke_member_lease()
        await self._following.close()
        self.cache.clear_view()
        self.data_path.release_swarm_port()
        await self.store.close()
        self._following = self._tasks = None

    async def shut_down(self) -> None:
        """Stop the background work for the swarm when the node shuts down, without leaving the swarm."""
        for tasks in (self._tasks, self._following):
            if tasks is not None:
                await tasks.close()
        await self.store.close()
