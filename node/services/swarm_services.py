"""Builds the parts of a node that serve the services of the swarm, and starts them."""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from ..config import NodeConfig
from ..containers.containers import Containers
from ..containers.instances import Instances
from ..images.transfers import Transfers
from ..interfaces import Clock, Control, Telemetry
from ..networks.routing_mesh import RoutingMesh
from ..state.store_cache import StoreCache
from ..swarm.membership import Membership
from ..tasks import TaskScope
from .leader import Leader
from .secret_access import SecretAccess
from .shared_files import SharedFiles
from .task_controller import TaskContext
from .task_logs import NodeAnswers, TaskLogs
from .task_reports import TaskReports
from .task_runner import TaskRunner


@dataclass(slots=True)
class SwarmServices:
    """All of it for one node. Its parts meet here, so that the agent needs to know only this object."""

    config: NodeConfig
    cache: StoreCache
    membership: Membership
    containers: Containers
    transfers: Transfers
    instances: Instances
    mesh: RoutingMesh
    clock: Clock
    rng: random.Random
    telemetry: Telemetry
    calls: Control
    key_rng: random.Random
    """Nobody can guess what it gives."""
    controllers: TaskScope
    """Runs the controllers of tasks, which may outlive the node's time in a swarm by seconds."""
    secrets: SecretAccess = field(init=False)
    logs: TaskLogs = field(init=False)
    leader: Leader = field(init=False)
    task_runner: TaskRunner = field(init=False)

    def __post_init__(self) -> None:
        cache, me, clock = self.cache, self.membership, self.clock
        self.secrets = SecretAccess(cache, me, clock, self.key_rng)
        self.leader = Leader(cache, me, clock, self.rng, self.telemetry, self.config.node_down_after_s)
        self.logs = TaskLogs(cache, me, self.instances, self.calls)
        self.calls.serve(NodeAnswers(me, self.logs))
        reports = TaskReports(cache, clock, self.telemetry)
        context = TaskContext(
            self.containers,
            self.transfers,
            self.instances,
            cache,
            self.secrets,
            self.config.name,
            reports,
            clock,
            self.controllers.report,
        )
        self.task_runner = TaskRunner(context, me, self.controllers)

    def shared_files(self, kind: str, managing: Callable[[], StoreCache]) -> SharedFiles:
        """Return what answers `docker secret` or `docker config`: see SharedFiles."""
        access = self.secrets if kind == "secret" else None
        return SharedFiles(managing, kind, self.clock, self.rng, access)

    def start(self, tasks: TaskScope) -> None:
        """Start what runs in the background."""
        clock = self.clock
        tasks.keep_running(partial(self.leader.run, tasks.report), "leader", clock)
        tasks.keep_running(self.secrets.run, "access to secrets", clock)
        tasks.keep_running(self.task_runner.run, "tasks of services", clock)
        tasks.keep_running(partial(self.mesh.run, clock, self.telemetry), "ports of services", clock)

    async def close(self) -> None:
        """Let tasks alone, because the node ends: what its containers do from now on is not told."""
        await self.controllers.close()
