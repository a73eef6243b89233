"""Decodes the contents of a store into the snapshots that invariants check, in every engine.

It reads the store itself, because the nodes' cached views of the store may be wrong.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from shoal.kvstore.store import PrefixSnapshot
from shoal.node.chaos.faults import Direction
from shoal.node.chaos.table import ActiveFault as FaultListed
from shoal.node.config import NodeConfig
from shoal.node.drivers.bridge import MODE_OPTIONS
from shoal.node.drivers.firewall import ROUTED
from shoal.node.model.member import NodeRecord
from shoal.node.model.network import FAMILIES, EndpointRecord, NetworkRecord
from shoal.node.model.service import (
    LeaderRecord,
    ServiceRecord,
    TaskRecord,
    TaskStatusRecord,
    status_furthest_in_lifecycle,
)
from shoal.node.model.status import CheckerState
from shoal.node.services.constraints import meets_constraints
from shoal.node.services.secret_access import secret_ids_of_task
from shoal.node.state import keys
from shoal.node.state.codec import UndecodableRecord, decode
from shoal.testbed.snapshot import (
    EndpointSnapshot,
    FaultSnapshot,
    ForwardingTablesSnapshot,
    NetworkSnapshot,
    NodeSnapshot,
    ServicePort,
    ServiceSnapshot,
    TaskSnapshot,
)


class DecodedStoreCache:
    """Decodes the records of one store. An update decodes only what has changed.

    ``scope`` is "swarm", or the name of the node that owns the store. A record that cannot be decoded is left
    out.
    """

    def __init__(self, scope: str) -> None:
        self.revision = 0
        self.keys: dict[str, int] = {}
        """Key -> revision of its last change."""
        self.members: tuple[str, ...] = ()
        self.networks: dict[str, NetworkSnapshot] = {}
        self.endpoints: dict[str, EndpointSnapshot] = {}
        self.addresses: dict[tuple[str, str], str] = {}
        self.services: dict[str, ServiceSnapshot] = {}
        self.leader = ""
        """The node id of the leader."""
        self._nodes: dict[str, NodeRecord] = {}
        self._tasks: dict[str, TaskRecord] = {}
        self._statuses: dict[str, TaskStatusRecord] = {}
        self._scope = scope

    def update_from_listing(self, listing: PrefixSnapshot) -> None:
        """Update the records from a full listing of the store."""
        before, self.keys = self.keys, {item.key: item.modified for item in listing.items}
        self.revision = listing.revision
        for item in listing.items:
            if before.get(item.key) != item.modified:
                try:
                    self._decode_and_store_record(item.key, item.value)
                except UndecodableRecord:
                    self._remove_record(item.key)
        for key in before.keys() - self.keys.keys():
            self._remove_record(key)
        self.members = tuple(
            key.removeprefix(keys.MEMBERS) for key in self.keys if key.startswith(keys.MEMBERS)
        )

    @property
    def service_tasks(self) -> Iterator[TaskSnapshot]:
        """All tasks of services."""
        nodes = {node.id: node for node in self._nodes.values()}
        for key, task in self._tasks.items():
            reported = self._statuses.get(keys.TASK_STATUS + key.removeprefix(keys.TASKS))
            status = status_furthest_in_lifecycle(
                task.assigned, None if reported is None else reported.status
            )
            node, service = nodes.get(task.node), self.services.get(keys.SERVICES + task.service)
            yield TaskSnapshot(
                id=task.id,
                service=task.service,
                service_name=task.service_name,
                desired=task.desired,
                state=status.state,
                leaving=status.leaving,
                aliases={attached.target: attached.aliases for attached in task.spec.networks},
                slot=str(task.slot or task.node),
                node=node.name if node is not None else "",
                secrets=secret_ids_of_task(task),
                permitted=not task.node or _may_run_task(node, task, service),
            )

    @property
    def manager_names(self) -> tuple[str, ...]:
        """The names of all managers."""
        return tuple(node.name for node in self._nodes.values() if node.role == "manager")

    @property
    def secret_readers(self) -> dict[str, tuple[str, ...]]:
        """A mapping from each secret to the names of the nodes that hold a key to decrypt it.

        A node that has been removed from the swarm appears under its id.
        """
        names = {node.id: node.name for node in self._nodes.values()}
        readers: dict[str, tuple[str, ...]] = {}
        for key in self.keys:
            if key.startswith(keys.SECRET_KEYS):
                secret, _, node = key.removeprefix(keys.SECRET_KEYS).partition("/")
                readers[secret] = (*readers.get(secret, ()), names.get(node, node))
        return readers

    def _decode_and_store_record(self, key: str, value: bytes) -> None:
        if key.startswith(keys.NETWORKS):
            self.networks[key] = network_snapshot(decode(value, NetworkRecord), self._scope)
        elif key.startswith(keys.ENDPOINTS):
            self.endpoints[key] = endpoint_snapshot(decode(value, EndpointRecord))
        elif key.startswith(keys.ADDRESSES):
            self.addresses[_network_and_address(key)] = value.decode(errors="replace")
        elif key.startswith(keys.NODES):
            self._nodes[key] = decode(value, NodeRecord)
        elif key == keys.LEADER:
            self.leader = decode(value, LeaderRecord).node
        elif key.startswith(keys.SERVICES):
            self.services[key] = _service_snapshot(decode(value, ServiceRecord))
        elif key.startswith(keys.TASKS):
            self._tasks[key] = decode(value, TaskRecord)
        elif key.startswith(keys.TASK_STATUS):
            self._statuses[key] = decode(value, TaskStatusRecord)

    def _remove_record(self, key: str) -> None:
        for records in (
            self.networks,
            self.endpoints,
            self.services,
            self._tasks,
            self._statuses,
            self._nodes,
        ):
            records.pop(key, None)
        if key == keys.LEADER:
            self.leader = ""
        if key.startswith(keys.ADDRESSES):
            self.addresses.pop(_network_and_address(key), None)


@dataclass(frozen=True, slots=True)
class CombinedStoreRecords:
    """The records of several stores together."""

    networks: tuple[NetworkSnapshot, ...]
    endpoints: tuple[EndpointSnapshot, ...]
    addresses: Mapping[tuple[str, str], str]
    services: tuple[ServiceSnapshot, ...]
    tasks: tuple[TaskSnapshot, ...]


def combine_stores(stores: Iterable[DecodedStoreCache]) -> CombinedStoreRecords:
    """Put the records of several stores together, in the order of the stores."""
    stores = tuple(stores)
    return CombinedStoreRecords(
        tuple(network for store in stores for network in store.networks.values()),
        tuple(endpoint for store in stores for endpoint in store.endpoints.values()),
        {address: holder for store in stores for address, holder in store.addresses.items()},
        tuple(service for store in stores for service in store.services.values()),
        tuple(task for store in stores for task in store.service_tasks),
    )


def _network_and_address(key: str) -> tuple[str, str]:
    network, _, address = key.removeprefix(keys.ADDRESSES).partition("/")
    return network, address


def endpoint_snapshot(record: EndpointRecord) -> EndpointSnapshot:
    """Convert an endpoint's store record into the snapshot that invariants check."""
    return EndpointSnapshot(
        id=record.id,
        network=record.network,
        node=record.node,
        name=record.name,
        address=record.address.partition("/")[0],
        mac=record.mac,
        names=tuple(name.lower() for name in record.dns_names),
        container=record.container,
        task=record.task,
        address6=record.ip_for_family(6),
    )


def _service_snapshot(record: ServiceRecord) -> ServiceSnapshot:
    replicated, policy = record.spec.mode.replicated, record.spec.task_template.restart_policy
    is_always_replaced = policy is None or (policy.condition in ("", "any") and not policy.max_attempts)
    placement = record.spec.task_template.placement
    return ServiceSnapshot(
        id=record.id,
        name=record.spec.name,
        addresses={network: text.partition("/")[0] for network, text in record.virtual_addresses.items()},
        replicas=replicated.replicas if replicated is not None and is_always_replaced else None,
        ports=tuple(
            ServicePort(port.protocol, port.published_port, port.publish_mode)
            for port in record.ports
            if port.published_port
        ),
        constraints=placement.constraints if placement is not None else (),
        update=record.update.state if record.update is not None else "",
    )


def _may_run_task(node: NodeRecord | None, task: TaskRecord, service: ServiceSnapshot | None) -> bool:
    """Return whether a node may run a task, under the constraints of either the task or its service."""
    if node is None or node.availability == "drain":
        return False
    placement = task.spec.placement
    constraints = placement.constraints if placement is not None else ()
    return meets_constraints(node, constraints) or (
        service is not None and meets_constraints(node, service.constraints)
    )


def network_snapshot(record: NetworkRecord, scope: str) -> NetworkSnapshot:
    """Convert a network's store record into the snapshot that invariants check.

    ``scope`` is "swarm", or the name of the only node that has the network.
    """
    return NetworkSnapshot(
        id=record.id,
        name=record.name,
        driver=record.driver,
        scope=scope,
        vnis=record.vnis,
        subnets=tuple(subnet.subnet for subnet in record.used_subnets),
        reserved=tuple(
            address
            for subnet in record.used_subnets
            for address in (subnet.gateway, *subnet.auxiliary.values())
            if address
        ),
        internal=record.internal,
        ingress=record.ingress,
        lan=record.options.get("parent", "") if _is_on_lan(record) else "",
        routed=tuple(family for family in FAMILIES if record.options.get(MODE_OPTIONS[family]) == ROUTED),
    )


def _is_on_lan(record: NetworkRecord) -> bool:
    """Return whether a network's containers are directly on the LAN: macvlan, or ipvlan in L2 mode."""
    is_l2 = record.options.get("ipvlan_mode", "") in ("", "l2")
    return record.driver == "macvlan" or (record.driver == "ipvlan" and is_l2)


def node_snapshot(
    config: NodeConfig,
    state: CheckerState,
    tables: tuple[ForwardingTablesSnapshot, ...],
    drops: Iterable[tuple[str, int]],
) -> NodeSnapshot:
    """Build the snapshot of a node. ``drops`` are the reasons and counts of dropped frames."""
    counts: dict[str, int] = {}
    for name, count in drops:
        counts[name] = counts.get(name, 0) + count
    return NodeSnapshot(
        name=config.name,
        underlay_address=config.underlay_address,
        revision=state.revision,
        connected=state.store_connected,
        tables=tables,
        names=state.zones,
        back_ends=state.back_ends,
        unreachable=state.unreachable,
        running=state.running,
        endpoints=tuple(endpoint_snapshot(endpoint) for endpoint in state.endpoints),
        ports=state.taken,
        published=state.published,
        drops=counts,
        ineffective_changes=state.ineffective_changes,
        unaccounted=state.unaccounted,
    )


def fault_snapshot(node: str, listed: FaultListed) -> FaultSnapshot:
    """Convert a fault that is active on a node into the snapshot that invariants check."""
    kind, scope = listed.fault.kind, listed.fault.scope
    is_whole = kind.is_steady_cut
    return FaultSnapshot(
        node=node,
        id=listed.fault.id,
        kind=type(kind).__name__,
        peers=scope.peers,
        incoming=scope.direction is not Direction.OUTGOING,
        planes=tuple(plane.value for plane in scope.planes),
        networks=scope.networks,
        whole=is_whole and not (scope.protocols or scope.ports),
        rejects=kind.rejects,
    )
