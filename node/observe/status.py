"""Reads the status of a node, the tables that it forwards frames by, and its drop counters."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

import msgspec

from ..config import NodeConfig
from ..containers.container_records import ContainerRecordStore
from ..containers.instances import ContainerInstanceRegistry
from ..datapath.counters import Counters
from ..datapath.segment import Port, Segment
from ..datapath.switchboard import Switchboard
from ..dns.zones import DnsZoneRegistry
from ..errors import NotFound
from ..interfaces import Clock, HostPort, RealMachinePortPublisher
from ..model.address import format_ip, format_ipv4, format_mac
from ..model.delays import DelayTotals, LinkTraffic
from ..model.status import (
    CheckerState,
    DropCount,
    ForwardingRow,
    MemberStatus,
    NeighborRow,
    NodeStatus,
    OpenPort,
    PortRow,
    SegmentTables,
    StoredItem,
)
from ..networks.balancers import BalancerSandboxManager
from ..networks.port_mapper import PortMapper
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..state import keys
from ..state.store_cache import StoreCache
from ..swarm.membership import Membership
from ..swarm.probes import MemberHealth
from ..swarm.reachability import PeerReachability
from .balancing import back_end_addresses
from .balancing import balancer_table_rows as balancing_rows

TUNNEL = "tunnel"
"""The port of a forwarding row that leads to other nodes."""


@dataclass(frozen=True, slots=True)
class NodeStatusReader:
    """Reads the status, the forwarding tables and the drop counters of a running node."""

    config: NodeConfig
    engine_id: str
    started: str
    """When the node started, RFC 3339."""
    switchboard: Switchboard
    swarm: StoreCache
    membership: Membership
    container_records: ContainerRecordStore
    outside: RealMachinePortPublisher
    balancing: Mapping[str, LoadBalancerSandbox]
    """The node's balancers, by network."""
    clock: Clock
    ineffective_changes: Sequence[str] = ()
    delays: Callable[[], DelayTotals] = DelayTotals
    recent_delays: Callable[[], DelayTotals] = DelayTotals
    link_traffic: Callable[[], tuple[LinkTraffic, ...]] = tuple

    def read(self) -> NodeStatus:
        """Return the node's status report: its identity, container counts, open ports and swarm state.

        This method leaves the report's ``memory_bytes`` and ``now`` fields at 0.
        """
        containers = self.container_records.all_newest_first()
        status = NodeStatus(
            name=self.config.name,
            id=self.engine_id,
            role=self.config.role,
            started=self.started,
            ineffective_changes=tuple(self.ineffective_changes),
            site=self.config.topology.site_of(self.config.name) if self.config.topology else "",
            delays=self.delays(),
            recent_delays=self.recent_delays(),
            links=self.link_traffic(),
            containers=len(containers),
            containers_running=sum(c.state.status in ("running", "paused") for c in containers),
            open_ports=tuple(
                OpenPort(container=name, protocol=port.protocol, address=port.address, number=port.number)
                for port in self.outside.list_open_ports()
                if (name := self._port_owner(port))
            ),
        )
        if not self.swarm.is_present:
            return status
        return _add_swarm_status(status, self.swarm, self.membership, self.clock.now())

    def note_look_at_probes(self) -> None:
        """Have the node probe other members soon, because somebody reads their round trips."""
        self.membership.probes.note_look()

    def _port_owner(self, port: HostPort) -> str:
        """Return the name of the container or service to which a port of the real machine is forwarded."""
        container = self.container_records.get(port.container)
        return container.name if container is not None else port.service

    def forwarding_tables(self, segment: str) -> tuple[SegmentTables, ...]:
        """Return the forwarding tables of the named network segment, or of all segments if the name is "".

        Raises NotFound.
        """
        chosen = [s for s in self.switchboard.segments.values() if segment in ("", s.name, *s.networks)]
        if segment and not chosen:
            raise NotFound(
                f"host {self.config.name} has no segment {segment}: no endpoint of that network is here"
            )
        return tuple(self._segment_tables(selected, self.clock.now()) for selected in chosen)

    def _segment_tables(self, segment: Segment, now: float) -> SegmentTables:
        tables, balancing = _segment_forwarding_tables(segment, now), self.balancing.get(segment.id)
        if balancing is None:
            return tables
        return msgspec.structs.replace(tables, back_ends=balancing_rows(balancing.balancer, now))

    def drop_counts(self) -> tuple[DropCount, ...]:
        """Return all drop counters, sorted by segment and reason."""
        return self.switchboard.counters.list_drop_counts()


def _add_swarm_status(
    status: NodeStatus, swarm: StoreCache, membership: Membership, now: float
) -> NodeStatus:
    seen = [
        _member_status(member.name, membership.probes.health.get(member.name, MemberHealth()), swarm, now)
        for member in swarm.view.members.values()
        if member.name != status.name
    ]
    return msgspec.structs.replace(
        status,
        id=membership.record.id,
        role=membership.record.role,
        revision=swarm.view.revision,
        revision_ago_s=max(0.0, now - swarm.folded_at),
        newest_announced=membership.probes.newest_announced,
        store_connected=swarm.connected,
        store_since_ago_s=max(0.0, now - swarm.since),
        store_reason=swarm.reason,
        members=tuple(seen),
    )


def _member_status(name: str, health: MemberHealth, swarm: StoreCache, now: float) -> MemberStatus:
    member = swarm.view.members[name]
    return MemberStatus(
        name=name,
        lan_address=member.lan_address,
        underlay_address=member.underlay_address,
        control_address=member.control_address,
        round_trip_s=health.round_trip_s,
        answered_ago_s=None if health.answered_at is None else now - health.answered_at,
        failures=health.failures,
    )


def _port_row(port: Port) -> PortRow:
    owners = {} if port.ipvlan is None else port.ipvlan.learned | port.ipvlan.static
    addresses = tuple(format_ip(address) for address, owner in owners.items() if owner is port)
    return PortRow(name=port.name, mac=format_mac(port.mac), mtu=port.mtu, addresses=addresses)


def _segment_forwarding_tables(segment: Segment, now: float) -> SegmentTables:
    bridge, vtep = segment.bridge, segment.vtep
    rows = [ForwardingRow(mac=format_mac(mac), port=port.name) for mac, port in bridge.static.items()]
    rows += [
        ForwardingRow(mac=format_mac(mac), port=entry.destination.name, age_s=now - entry.seen)
        for mac, entry in bridge.addresses.learned.items()
    ]
    if vtep is not None:
        rows += [
            ForwardingRow(mac=format_mac(mac), port=TUNNEL, vtep=endpoint)
            for mac, endpoint in vtep.static.items()
        ]
        rows += [
            ForwardingRow(mac=format_mac(mac), port=TUNNEL, vtep=entry.destination, age_s=now - entry.seen)
            for mac, entry in vtep.addresses.learned.items()
        ]
    neighbors = tuple(
        NeighborRow(
            address=format_ipv4(address),
            mac=format_mac(mac),
            vtep=vtep.static.get(mac, "") if vtep is not None else "",
        )
        for address, mac in segment.neighbors.entries.items()
    )
    ports = tuple(_port_row(port) for port in bridge.ports.values())
    return SegmentTables(
        segment=segment.name,
        vni=vtep.vni if vtep is not None else None,
        forwarding=tuple(rows),
        neighbors=neighbors,
        ports=ports,
    )


@dataclass(frozen=True, slots=True)
class InvariantStateReader:
    """Reads a node's in-memory state, so that invariants can compare it with the stores and other nodes."""

    own: StoreCache
    swarm: StoreCache
    container_records: ContainerRecordStore
    instances: ContainerInstanceRegistry
    zones: DnsZoneRegistry
    port_mapper: PortMapper
    counters: Counters
    balancers: BalancerSandboxManager
    balancing: Mapping[str, LoadBalancerSandbox]
    reachability: PeerReachability
    ineffective_changes: Sequence[str] = ()

    def read(self) -> CheckerState:
        """Return the node's in-memory state for invariant checks, without the records of its local store."""
        swarm = self.swarm
        instances = {key: instance for key, instance in self.instances.by_id.items() if instance.is_running}
        containers = [
            container for key in instances if (container := self.container_records.get(key)) is not None
        ]
        sandboxes = [instance.running_sandbox for instance in instances.values()]
        sandboxes += self.balancers.running.values()
        return CheckerState(
            revision=swarm.view.revision,
            store_connected=swarm.connected,
            zones={identity: zone.addresses_by_name() for identity, zone in self.zones.by_network.items()},
            running=tuple(instances),
            ineffective_changes=tuple(self.ineffective_changes),
            endpoints=tuple(
                attachment.endpoint
                for running in sandboxes
                if running is not None
                for attachment in running.attachments.values()
            ),
            taken=tuple(
                sorted({(protocol, port) for _, protocol, port in self.port_mapper.allocated_host_ports})
            ),
            published=tuple(sorted({(p.protocol, p.host_port) for c in containers for p in c.state.ports})),
            unaccounted=self.counters.unaccounted_frame_count(),
            back_ends=back_end_addresses(self.balancing),
            unreachable=tuple(self.reachability.unreachable),
        )

    async def read_state_and_store_records(self) -> CheckerState:
        """Return the node's in-memory state together with its local store's records, for invariant checks.

        The records are read first. The node's identity record is omitted, because it holds the private key
        that decrypts swarm secrets. Raises StoreError.
        """
        listing = await self.own.store.list(keys.ROOT)
        records = [
            StoredItem(key=stored.key, value=stored.value, revision=stored.modified)
            for stored in listing.items
            if stored.key != keys.IDENTITY
        ]
        return msgspec.structs.replace(self.read(), records=tuple(records))
