"""Takes snapshots of a simulated swarm's stores and nodes, on which the invariants are checked.

Snapshots are frequent, and a swarm can have hundreds of nodes. So a snapshot reuses the previous snapshot's
objects for the store records and forwarding tables that have not changed.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import lru_cache

from shoal.engines.simulator.world import RunningSimulatedNode, World
from shoal.node.agent import Agent
from shoal.node.datapath.drops import LINK_DROPS, DropReason
from shoal.node.datapath.segment import Segment
from shoal.node.model.address import format_ipv4, format_mac
from shoal.node.model.network import ANY_IPV4
from shoal.node.state import keys
from shoal.runs.checks.invariants.records import (
    CombinedStoreRecords,
    DecodedStoreCache,
    combine_stores,
    fault_snapshot,
    node_snapshot,
)
from shoal.testbed.snapshot import (
    SWARM,
    FaultSnapshot,
    ForwardingTablesSnapshot,
    NodeSnapshot,
    SwarmSnapshot,
)

_mac = lru_cache(65_536)(format_mac)
_ipv4 = lru_cache(65_536)(format_ipv4)


class SimulationSnapshotter:
    """Takes snapshots of the stores and nodes of one simulation, for checking the invariants."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._stores = {SWARM: world.store} | {name: host.own for name, host in world.hosts.items()}
        self._records = {scope: DecodedStoreCache(scope) for scope in self._stores}
        self._all: CombinedStoreRecords | None = None
        self._tables: dict[tuple[str, str], CachedForwardingTables] = {}
        self._nodes: dict[str, tuple[object, NodeSnapshot]] = {}
        """By node name: the state from which the node's last snapshot was built, and that snapshot."""

    def read(self, at: float) -> SwarmSnapshot:
        """Return a snapshot of the simulated swarm's stores and running nodes.

        ``at`` is the current time in seconds since the start of the scenario.
        """
        world, records = self._world, self._read_stores()
        swarm = self._records[SWARM]
        running = [
            (name, host.run)
            for name, host in world.hosts.items()
            if host.run is not None and not world.is_frozen(name)
        ]
        return SwarmSnapshot(
            at=at,
            revision=swarm.revision,
            members=swarm.members,
            networks=records.networks,
            endpoints=records.endpoints,
            addresses=records.addresses,
            services=records.services,
            tasks=records.tasks,
            managers=swarm.manager_names,
            secret_readers=swarm.secret_readers,
            leader=swarm.leader,
            nodes={name: self._node_snapshot(name, run) for name, run in running},
            frozen=tuple(name for name in world.hosts if world.is_frozen(name)),
            faults=tuple(fault for name, run in running for fault in _fault_snapshots(name, run.agent)),
            keys=swarm.keys,
            lost_datagrams=world.transport.unaccounted_datagram_count,
            lease_s=max(host.config.lease_s for host in world.hosts.values()),
            leases=world.store.lease_ids,
        )

    def _read_stores(self) -> CombinedStoreRecords:
        """Return the combined records of the swarm's shared store and of each node's local store.

        The result is cached until one of the stores changes.
        """
        for scope, store in self._stores.items():
            if store.revision != self._records[scope].revision:
                self._records[scope].update_from_listing(store.list_prefix_nowait(keys.ROOT))
                self._all = None
        if self._all is None:
            self._all = combine_stores(self._records.values())
        return self._all

    def _node_snapshot(self, name: str, run: RunningSimulatedNode) -> NodeSnapshot:
        agent, state = run.agent, run.agent.checker_state.read()
        drops = ((drop.value, count) for (_, drop), count in agent.counters.drops.items())
        tables = tuple(self._segment_snapshots(name, agent))
        made_of = state, tables, tuple(drops)
        known = self._nodes.get(name)
        if known is None or known[0] != made_of:
            known = self._nodes[name] = made_of, node_snapshot(agent.config, *made_of)
        return replace(
            known[1],
            unaccounted=state.unaccounted + count_unaccounted_frames(run),
            delayed=agent.underlay.held,
            has_secrets_of=tuple(_tasks_with_secrets(agent)),
            leaked_tasks=tuple(leaked_tasks(agent, state.running)),
            keys=agent.swarm_cache.view.revisions if agent.swarm_cache.is_present else None,
        )

    def _segment_snapshots(self, name: str, agent: Agent) -> Iterator[ForwardingTablesSnapshot]:
        for identity, segment in agent.switchboard.segments.items():
            place = name, identity
            known = self._tables.get(place)
            if known is None or known.is_outdated(segment):
                known = self._tables[place] = CachedForwardingTables(segment)
            yield known.snapshot


class CachedForwardingTables:
    """A snapshot of one network's forwarding tables on a node, which can tell when it is out of date."""

    def __init__(self, segment: Segment) -> None:
        self._entries = _forwarding_entries_of(segment)
        local, remote, neighbors = self._entries
        self.snapshot = ForwardingTablesSnapshot(
            network=segment.name,
            vni=segment.vtep.vni if segment.vtep is not None else 0,
            local=tuple(_mac(mac) for mac in local),
            remote={_mac(mac): endpoint for mac, endpoint in remote.items()},
            neighbors={_ipv4(address): _mac(mac) for address, mac in neighbors.items()},
        )

    def is_outdated(self, segment: Segment) -> bool:
        """Return whether the network's forwarding tables on this node have changed since they were cached."""
        local, remote, neighbors = self._entries
        vtep = segment.vtep
        return (
            segment.neighbors.entries != neighbors
            or (vtep is not None and vtep.static != remote)
            or tuple(segment.bridge.static) != local
        )


def _forwarding_entries_of(
    segment: Segment,
) -> tuple[tuple[bytes, ...], dict[bytes, str], dict[bytes, bytes]]:
    remote = dict(segment.vtep.static) if segment.vtep is not None else {}
    return tuple(segment.bridge.static), remote, dict(segment.neighbors.entries)


def leaked_tasks(agent: Agent, running: Sequence[str]) -> Iterator[str]:
    """Yield the names of a node's leaked asyncio tasks.

    A task has leaked if its container has stopped, if the port that it proxies is no longer published, or if
    it is a duplicate. ``running`` has the ids of the running containers.
    """
    containers = (agent.container_records.get(identity) for identity in running)
    needed = {f"container {container.name}" for container in containers if container is not None}
    of_services = ((ANY_IPV4, port.protocol, port.number) for port in agent.services.mesh.open_ports)
    for address, protocol, port in (*agent.port_mapper.allocated_host_ports, *of_services):
        needed.add(f"proxy {address}:{port}" + ("" if protocol == "tcp" else f"/{protocol}"))
    seen: set[str] = set()
    for name in agent.tasks.running_task_names:
        if not name.startswith(("container ", "proxy ")) or name.startswith("proxy for "):
            continue
        if name not in needed or name in seen:
            yield name
        seen.add(name)


def _tasks_with_secrets(agent: Agent) -> Iterator[str]:
    """Yield the ID of each swarm task for which this node holds Docker secrets in memory."""
    for identity, instance in agent.instances.by_id.items():
        container = agent.container_records.get(identity)
        if instance.private_files and container is not None:
            yield container.spec.task


def _fault_snapshots(node: str, agent: Agent) -> Iterator[FaultSnapshot]:
    for listed in agent.faults.list_active_faults(agent.deps.clock.now()):
        yield fault_snapshot(node, listed)


def count_unaccounted_frames(run: RunningSimulatedNode) -> int:
    """Return how many frames a node's fault injection (node/chaos/underlay.py) cannot account for.

    Each frame must be passed on, counted as dropped, or still delayed. So any result but 0 is a bug.
    """
    counters, faulty, wire = run.agent.counters, run.agent.underlay, run.underlay
    reasons = DropReason.UNDERLAY_FAULT, DropReason.UNDERLAY_FULL, *LINK_DROPS
    lost = sum(map(counters.total_dropped, reasons))
    gone = wire.sent + counters.received + lost + faulty.held + run.agent.site.held
    return abs(counters.encapsulated + wire.arrived + faulty.copied - gone)
