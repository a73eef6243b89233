"""Creates and connects a node's swarm components, and bundles them into one object."""

import random
from collections.abc import Callable
from dataclasses import dataclass, field

from shoal.kvstore.optional import OptionalStore

from ..config import NodeConfig
from ..containers.connect import ContainerNetworkConnector
from ..containers.containers import Containers
from ..containers.instances import ContainerInstanceRegistry
from ..images.transfers import ImageTransferManager
from ..interfaces import Clock, ControlRpcTransport, SwarmStoreProvider, Telemetry
from ..networks.balancers import BalancerSandboxManager
from ..networks.lifecycle import NetworkLifecycle
from ..networks.routing_mesh import RoutingMesh
from ..services.swarm_services import SwarmServiceComponents
from ..stack.sandbox import Sandbox
from ..state.store_cache import StoreCache
from ..swarm.key_rotation import OverlayKeyRotator
from ..swarm.membership import Membership
from ..swarm.settings import SwarmSettingsEditor
from ..swarm.swarm import Swarm
from ..tasks import TaskScope
from .data_path import VxlanPortBinding
from .formation import SwarmLifecycle
from .join_listener import JoinListener
from .participation import SwarmBackgroundWorkRunner
from .warnings import IgnoredSwarmSettingReporter


@dataclass(slots=True)
class SwarmComponents:
    """Everything that a node needs to form, join and serve swarms."""

    config: NodeConfig
    stores: SwarmStoreProvider
    own: StoreCache
    store: OptionalStore
    cache: StoreCache
    """The cache of ``store``."""
    membership: Membership
    containers: Containers
    transfers: ImageTransferManager
    container_networks: ContainerNetworkConnector
    instances: ContainerInstanceRegistry
    balancers: BalancerSandboxManager
    mesh: RoutingMesh
    networks: NetworkLifecycle
    host: Sandbox
    data_path: VxlanPortBinding
    key_rotation: OverlayKeyRotator
    clock: Clock
    rng: random.Random
    key_rng: random.Random
    """An unpredictable rng, for keys, tokens and nonces."""
    telemetry: Telemetry
    calls: ControlRpcTransport
    failed: Callable[[str, BaseException], None]
    """Called with (task name, exception) when a task crashes."""
    swarm: Swarm = field(init=False)
    services: SwarmServiceComponents = field(init=False)
    formation: SwarmLifecycle = field(init=False)
    warnings: IgnoredSwarmSettingReporter = field(init=False)

    def __post_init__(self) -> None:
        config, cache, me, clock, rng = self.config, self.cache, self.membership, self.clock, self.rng
        settings = SwarmSettingsEditor(config, cache, self.stores, clock, self.key_rng)
        self.swarm = Swarm(cache, me, settings)
        self.warnings = IgnoredSwarmSettingReporter(cache, self.data_path, self.telemetry)
        self.services = SwarmServiceComponents(
            config,
            cache,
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
        participation = SwarmBackgroundWorkRunner(
            self.store,
            cache,
            me,
            self.balancers,
            JoinListener(self.host, cache, me, settings, clock, self.key_rng),
            self.services,
            self.networks,
            self.data_path,
            self.key_rotation,
            clock,
            self.telemetry,
            rng,
            self.failed,
            lambda: config.topology.round_trip_to_store_s(config.name) if config.topology else 0.0,
        )
        self.formation = SwarmLifecycle(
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
