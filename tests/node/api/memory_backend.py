"""The node itself, its swarm, and the whole backend, in memory."""

from collections.abc import AsyncGenerator, Sequence
from random import Random

from msgspec import structs

from shoal.kvstore.memory import InMemoryEtcd
from shoal.node.api.backend import EngineApiBackend
from shoal.node.builder.builder import ImageBuilder
from shoal.node.errors import Unavailable
from shoal.node.images.content import EmptyImageContentStore
from shoal.node.images.images import Images
from shoal.node.images.transfers import ImageTransferManager
from shoal.node.model.facts import StaticNodeInfo, SwarmMembershipInfo, SwarmNodeWithStatus
from shoal.node.model.member import NodeSpec
from shoal.node.model.output import DockerLogsOptions, Output
from shoal.node.model.service import TaskRecord
from shoal.node.services.service_logs import ServiceLogMerger
from shoal.node.services.services import Services
from shoal.node.services.shared_files import SecretOrConfigBackend
from shoal.node.services.task_list import Tasks
from shoal.node.state.store_cache import StoreCache
from shoal.node.swarm import node_changes
from tests.node.api.memory import MemoryNetworks, Node
from tests.node.api.memory_containers import MemoryContainers, MemoryExecs, MemoryPrograms
from tests.node.api.memory_volumes import MemoryVolumes


class MemorySystem:
    """See node/api/backend.py: System."""

    def node_info(self) -> StaticNodeInfo:
        return StaticNodeInfo(
            id="8a3c3e6c-memory",
            name="memory",
            cpus=2,
            memory_bytes=4 * 1024**3,
            kernel="0.0.0-shoal",
            operating_system="Shoal in memory",
            architecture="x86_64",
            directory="/nowhere",
            network_drivers=("bridge", "host", "ipvlan", "macvlan", "null", "overlay"),
        )


class MemorySwarm:
    """See node/api/backend.py: Swarm."""

    def __init__(self, node: Node) -> None:
        self._node = node

    def state_for_docker_info(self) -> SwarmMembershipInfo:
        return self._node.swarm

    async def confirm_quorum_by_probing(self) -> None:
        """It is the only manager."""

    async def prepare_read_of_manager(self, *, needs_quorum: bool) -> None:
        """It has no store."""

    async def catch_up_with_store(self) -> bool:
        return False

    def require_manager(self) -> StoreCache:
        """An empty store: tests/node/services has a whole swarm."""
        self.nodes()
        store = InMemoryEtcd(self._node.clock.now).new_client("memory")
        return StoreCache("swarm's", store, self._node.clock, Random(1))

    def nodes(self) -> Sequence[SwarmNodeWithStatus]:
        if not self._node.swarm.manager:
            raise Unavailable(
                'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect '
                "this node to swarm and try again."
            )
        return self._node.nodes

    async def remove_node(self, identity: str, *, force: bool) -> None:
        seen = self._seen(identity)
        node_changes.check_node_removable(seen, force=force)
        self._node.nodes.remove(seen)

    async def update_node(self, identity: str, version: int, spec: NodeSpec) -> None:
        seen = self._seen(identity)
        node_changes.check_node_update(self._node.nodes, seen, version, spec)
        fields = {"role": spec.role, "availability": spec.availability, "labels": spec.labels}
        after = structs.replace(seen, record=structs.replace(seen.record, **fields), version=version + 1)
        self._node.nodes[self._node.nodes.index(seen)] = after

    def _seen(self, identity: str) -> SwarmNodeWithStatus:
        return next(seen for seen in self.nodes() if seen.record.id == identity)


class MemoryFormation:
    """See node/api/backend.py: SwarmLifecycle. It forms no swarm: tests/node/forming has whole nodes."""

    async def leave_swarm(self, *, force: bool) -> None:
        raise Unavailable("This node is not part of a swarm")


async def _no_log(_task: TaskRecord, _spec: DockerLogsOptions) -> AsyncGenerator[Output]:
    """There are no tasks."""
    return
    yield


def memory_backend(node: Node) -> EngineApiBackend:
    """All parts over one state."""
    networks, volumes, content = MemoryNetworks(node), MemoryVolumes(node), EmptyImageContentStore()
    own = StoreCache("node's own", InMemoryEtcd(node.clock.now).new_client("own"), node.clock, Random(1))
    images = Images(own, content, node.events)
    transfers = ImageTransferManager(images, content)
    containers, programs = MemoryContainers(node, networks, images, volumes), MemoryPrograms(node)
    swarm = MemorySwarm(node)
    return EngineApiBackend(
        networks=networks,
        container_networks=networks,
        containers=containers,
        programs=programs,
        execs=MemoryExecs(node),
        images=images,
        transfers=transfers,
        builder=ImageBuilder(images, transfers, content, containers, programs, node.clock),
        volumes=volumes,
        system=MemorySystem(),
        swarm=swarm,
        formation=MemoryFormation(),
        services=Services(
            swarm.require_manager, lambda term, _scope: networks.find(term), node.clock, Random(1)
        ),
        tasks=Tasks(swarm.require_manager),
        service_logs=ServiceLogMerger(swarm.require_manager, _no_log),
        secrets=SecretOrConfigBackend(swarm.require_manager, "secret", node.clock, Random(1)),
        configs=SecretOrConfigBackend(swarm.require_manager, "config", node.clock, Random(1)),
        events=node.events,
    )
