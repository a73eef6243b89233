"""Builds the parts of a node that have to do with swarms, so that the agent needs to know only one object."""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass, field

from shoal.kvstore.optional import OptionalStore
from shoal.node.config import NodeConfig
from shoal.node.containers.connect import ContainerNetworks
from shoal.node.containers.containers import Containers
from shoal.node.containers.instances import Instances
from shoal.node.forming.formation import Formation
from shoal.node.forming.join_listener import Entrance
from shoal.node.forming.participation import Participation
from shoal.node.images.transfers import Transfers
from shoal.node.interfaces import Clock, Control, SwarmStores, Telemetry
from shoal.node.networks.balancers import Balancers
from shoal.node.networks.lifecycle import NetworkLifecycle
from shoal.node.networks.routing_mesh import RoutingMesh
from shoal.node.services.swarm_services import SwarmServices
from shoal.node.stack.sandbox import Sandbox
from shoal.node.state.store_cache import Ledger
from shoal.node.swarm.membership import Membership
from shoal.node.swarm.settings import SwarmSettings
from shoal.node.swarm.swarm import Swarm
from shoal.node.tasks import TaskScope


@dataclass(slots=True)
class SwarmMode:
    """Everything that a node needs to form, join and serve swarms."""

    config: NodeConfig
    stores: SwarmStores
    own: Ledger
    store: OptionalStore
    ledger: Ledger
    """The ledger of ``store``."""
    membership: Membership
    containers: Containers
    transfers: Transfers
    container_networks: ContainerNetworks
    instances: Instances
    balancers: Balancers
    mesh: RoutingMesh
    networks: NetworkLifecycle
    host: Sandbox
    clock: Clock
    rng: random.Random
    key_rng: random.Random
    """Nobody can guess what it gives."""
    telemetry: Telemetry
    calls: Control
    failed: Callable[[str, BaseException], None]
    """Hears of tasks that crash: (name, error)."""
    swarm: Swarm = field(init=False)
    services: SwarmServices = field(init=False)
    formation: Formation = field(init=False)

    def __post_init__(self) -> None:
        config, ledger, me, clock, rng = self.config, self.ledger, self.membership, self.clock, self.rng
        settings = SwarmSettings(config, ledger, self.stores, clock, self.key_rng)
        self.swarm = Swarm(ledger, me, settings)
        self.services = SwarmServices(
            config,
            ledger,
            me,
            self.containers,
            self.transfers,
            self.instances,
            self.mesh,
            clock,
            rng,
            self.telemetry,
            self.calls,
            self.key_rng,
            TaskScope(self.failed),
        )
        participation = Participation(
            self.store,
            ledger,
            me,
            self.balancers,
            Entrance(self.host, ledger, me, settings, clock, self.key_rng),
            self.services,
            self.networks,
            clock,
            self.telemetry,
            rng,
            self.failed,
        )
        self.formation = Formation(
            config,
            self.own,
            self.swarm,
            participation,
            self.stores,
            self.host,
            clock,
            rng,
            TaskScope(self.failed),
            self.container_networks.leave_swarm,
        )
