"""Wires up and starts the components of a node that implement swarm services."""

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from ..config import NodeConfig
from ..containers.containers import Containers
from ..containers.instances import ContainerInstanceRegistry
from ..images.transfers import ImageTransferManager
from ..interfaces import Clock, ControlRpcTransport, Telemetry
from ..networks.routing_mesh import RoutingMesh
from ..state.ipam import DefaultSubnetPools
from ..state.store_cache import StoreCache
from ..swarm.membership import Membership
from ..tasks import TaskScope
from .leader import Leader
from .secret_access import SecretKeyManager
from .shared_files import SecretOrConfigBackend
from .task_controller import TaskControllerDependencies
from .task_logs import NodeControlRpcHandler, TaskLogReader
from .task_reports import TaskStatusWriter
from .task_runner import TaskRunner


@dataclass(slots=True)
class SwarmServiceComponents:
    """Bundles a node's components for swarm services: leader, task runner, secrets and logs."""

    config: NodeConfig
    cache: StoreCache
    membership: Membership
    containers: Containers
    transfers: ImageTransferManager
    instances: ContainerInstanceRegistry
    mesh: RoutingMesh
    clock: Clock
    rng: random.Random
    telemetry: Telemetry
    calls: ControlRpcTransport
    key_rng: random.Random
    """An unpredictable rng, for the keys of secrets."""
    controllers: TaskScope
    """Runs the task controllers, which may outlive the node's swarm membership by seconds."""
    secrets: SecretKeyManager = field(init=False)
    logs: TaskLogReader = field(init=False)
    leader: Leader = field(init=False)
    task_runner: TaskRunner = field(init=False)

    def __post_init__(self) -> None:
        cache, me, clock = self.cache, self.membership, self.clock
        self.secrets = SecretKeyManager(cache, me, clock, self.key_rng)
        down_after_s, pools = (
            self.config.node_down_after_s,
            DefaultSubnetPools.from_config(self.config, self.rng),
        )
        self.leader = Leader(
            cache,
            me,
            clock,
            self.rng,
            self.telemetry,
            down_after_s,
            pools,
            lambda: len(self.config.neighbors) + 1,
        )
        self.logs = TaskLogReader(cache, me, self.instances, self.calls)
        self.calls.serve_control_calls(NodeControlRpcHandler(me, self.logs))
        reports = TaskStatusWriter(cache, clock, self.telemetry)
        context = TaskControllerDependencies(
            self.containers,
            self.transfers,
            self.instances,
            cache,
            self.secrets,
            self.config.name,
            reports,
            clock,
            self.controllers.report_failure,
        )
        self.task_runner = TaskRunner(context, me, self.controllers)

    def shared_files(self, kind: str, managing: Callable[[], StoreCache]) -> SecretOrConfigBackend:
        """Return the backend of `docker secret` or `docker config`; ``kind`` is "secret" or "config"."""
        access = self.secrets if kind == "secret" else None
        return SecretOrConfigBackend(managing, kind, self.clock, self.rng, access)

    def start(self, tasks: TaskScope) -> None:
        """Start the loops for leader election, secret keys, task containers and the routing mesh."""
        clock = self.clock
        tasks.start_with_restarts(
            partial(self.leader.campaign_and_orchestrate, tasks.report_failure), "leader", clock
        )
        tasks.start_with_restarts(self.secrets.distribute_keys_forever, "access to secrets", clock)
        tasks.start_with_restarts(self.task_runner.run, "tasks of services", clock)
        tasks.start_with_restarts(
            partial(self.mesh.sync_ports_forever, clock, self.telemetry), "ports of services", clock
        )

    async def close(self) -> None:
        """Stop supervising this node's swarm tasks when the node shuts down.

        Containers that exit during the shutdown are therefore not reported to the swarm.
        """
        await self.controllers.close()
