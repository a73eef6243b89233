"""Defines snapshots: the state of the store and of every node at one moment.

A simulation reads this state directly from its nodes. A live cluster fetches it over gRPC and from etcd. A
field that the current engine cannot provide is None or empty, and the invariants skip that field.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

SWARM = "swarm"
"""The scope of networks that all nodes share."""


@dataclass(frozen=True, slots=True)
class EndpointSnapshot:
    """An endpoint as it is recorded in the store. Addresses have no prefix length."""

    id: str
    network: str
    """The network's id."""
    node: str
    name: str
    address: str
    mac: str
    names: tuple[str, ...] = ()
    """Its DNS names in this network."""
    container: str = ""
    """The id of its container; "" for an endpoint of the node itself."""
    task: str = ""
    """The id of the task whose container it is."""
    address6: str = ""

    @property
    def addresses(self) -> tuple[str, ...]:
        """The endpoint's IP addresses, with the IPv4 address first."""
        return tuple(address for address in (self.address, self.address6) if address)


class ServicePort(NamedTuple):
    """A port that a service publishes."""

    protocol: str
    number: int
    mode: str
    """Either "ingress" or "host"."""


@dataclass(frozen=True, slots=True)
class ServiceSnapshot:
    """A service as it is recorded in the store."""

    id: str
    name: str
    addresses: Mapping[str, str] = field(default_factory=dict)
    """Network id -> its virtual address, without prefix length."""
    replicas: int | None = None
    """Its fixed replica count; None if the number depends on the nodes, or on how tasks exit."""
    ports: tuple[ServicePort, ...] = ()
    constraints: tuple[str, ...] = ()
    update: str = ""
    """The state of its last update: "updating", "completed", "paused" ...; "" if there was none."""


@dataclass(frozen=True, slots=True)
class TaskSnapshot:
    """A task as it is recorded in the store, with its desired and its current state."""

    id: str
    service: str
    """The service's id."""
    service_name: str
    desired: str
    state: str
    leaving: bool = False
    """Whether the task's node is about to stop the task."""
    aliases: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """Network id -> the service's aliases in that network."""
    slot: str = ""
    """The task's slot number as text or, for a global service, the id of its node."""
    node: str = ""
    """The name of its node; "" if it has none."""
    secrets: tuple[str, ...] = ()
    """The ids of the secrets that it has."""
    permitted: bool = True
    """Whether its node belongs to the swarm, is not drained, and meets the constraints."""


@dataclass(frozen=True, slots=True)
class NetworkSnapshot:
    """A network as it is recorded in a store.

    ``scope`` is SWARM, or the name of the only node that has it.
    """

    id: str
    name: str
    driver: str
    scope: str
    vnis: tuple[int, ...] = ()
    subnets: tuple[str, ...] = ()
    reserved: tuple[str, ...] = ()
    """Addresses that no endpoint gets: gateways, and those that the user reserved."""
    internal: bool = False
    ingress: bool = False
    lan: str = ""
    """For macvlan and ipvlan: the parent interface on the LAN, such as eth0 or eth0.10."""
    routed: tuple[int, ...] = ()
    """For a bridge: the address families in gateway mode routed, which other bridges may reach."""


@dataclass(frozen=True, slots=True)
class ForwardingTablesSnapshot:
    """The forwarding tables of one segment of one node."""

    network: str
    """The name of the network; further subnets have "/1", "/2" and so on after it."""
    vni: int
    local: tuple[str, ...]
    """The MAC addresses behind its own ports."""
    remote: Mapping[str, str]
    """MAC address -> underlay address of the node that frames for it are sent to."""
    neighbors: Mapping[str, str]
    """Address -> MAC address in the answers to ARP requests."""


@dataclass(frozen=True, slots=True)
class FaultSnapshot:
    """An active fault: the node that has it, its kind, and the traffic that it affects."""

    node: str
    id: str
    kind: str
    """The name of its class in node/chaos/impairments: "Partition", "Loss", ..."""
    peers: tuple[str, ...] = ()
    """The nodes whose traffic the fault affects. An empty tuple means all nodes."""
    incoming: bool = True
    planes: tuple[str, ...] = ()
    networks: tuple[str, ...] = ()
    whole: bool = True
    """Whether it is a total partition: of all flows, and not flapping."""
    rejects: bool = False
    """Whether it answers with errors, which arrive as if from the peer."""


@dataclass(frozen=True, slots=True)
class NodeSnapshot:
    """The state of one running node: its view of the store, tables, DNS zones, containers and ports."""

    name: str
    underlay_address: str
    revision: int
    """The revision of the swarm's store that the node has seen."""
    connected: bool
    """Whether the node is connected to the swarm's store."""
    tables: tuple[ForwardingTablesSnapshot, ...] = ()
    names: Mapping[str, Mapping[str, tuple[str, ...]]] = field(default_factory=dict)
    """Network id -> name -> sorted addresses: the answers of its name server."""
    running: tuple[str, ...] = ()
    """The ids of its running containers."""
    endpoints: tuple[EndpointSnapshot, ...] = ()
    """The endpoints of its running containers, and its own endpoint in the ingress network."""
    ports: tuple[tuple[str, int], ...] = ()
    """The host ports that are taken: protocol and number."""
    published: tuple[tuple[str, int], ...] = ()
    """The host ports that its running containers publish."""
    back_ends: Mapping[str, Mapping[str, tuple[str, ...]]] = field(default_factory=dict)
    """Network id -> service -> addresses of the tasks to which it sends connections."""
    unreachable: tuple[str, ...] = ()
    """The members whose names, tasks and tunnels it does not use."""
    ineffective_changes: tuple[str, ...] = ()
    """The changes to the host network since the node's start that do not work as on Docker."""
    drops: Mapping[str, int] = field(default_factory=dict)
    unaccounted: int = 0
    """Frames that were neither delivered nor counted as dropped: always 0, if the node has no bug."""
    delayed: int = 0
    """Datagrams that a delay holds back. Known only in a simulated world."""
    has_secrets_of: tuple[str, ...] = ()
    """The ids of tasks whose secrets it has in memory. Known only in a simulated world."""
    leaked_tasks: tuple[str, ...] = ()
    """Names of background tasks that serve a container or port that no longer exists, or that run twice."""
    keys: Mapping[str, int] | None = None
    """Its copy of the swarm's store: key -> revision of the last change."""


@dataclass(frozen=True, slots=True)
class SwarmSnapshot:
    """A whole swarm at one moment. ``at`` is in seconds since the start."""

    at: float
    revision: int
    """The revision of the swarm's store."""
    members: tuple[str, ...]
    """The nodes that the store counts as alive."""
    networks: tuple[NetworkSnapshot, ...]
    endpoints: tuple[EndpointSnapshot, ...]
    """The endpoints in the swarm's store and in the nodes' own stores."""
    addresses: Mapping[tuple[str, str], str]
    """(network id, address) -> its holder, as recorded in the store."""
    nodes: Mapping[str, NodeSnapshot]
    """The nodes that are alive and answer."""
    services: tuple[ServiceSnapshot, ...] = ()
    tasks: tuple[TaskSnapshot, ...] = ()
    managers: tuple[str, ...] = ()
    secret_readers: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The id of each secret -> the names of the nodes that can read it."""
    leader: str = ""
    """The node id of the leader; "" if there is none."""
    frozen: tuple[str, ...] = ()
    """The frozen nodes. Their operations can end later."""
    faults: tuple[FaultSnapshot, ...] = ()
    """All active faults."""
    is_consistent: bool = True
    """All values are from the same moment. False if a live cluster changed while it was read."""
    keys: Mapping[str, int] | None = None
    """The swarm's store: key -> revision of the last change."""
    lost_datagrams: int = 0
    """Datagrams that disappeared between the nodes without a reason: always 0, if there is no bug."""
    lease_s: float = 3.0
    """The lease TTL: a node that does not renew its lease for this long counts as dead."""
    leases: tuple[int, ...] = ()
    """The ids of the leases in the swarm's store that have not expired."""
