"""Decides which containers may use the kernel's fast path, and so bypass the switchboard.

Containers on the same network segment may use it, with these exceptions:

- While an observer, such as a packet capture, must see every frame, no container of this node may use it.
- A container that is the target of a fault may not use it.
- Traffic between two nodes may not use it during a fault between them, unless the fault is plain loss, which
  the kernel applies itself. While there is any observer, the switchboard applies even plain loss, so that
  the observer sees the drops.
- Traffic between two sites may not use it, because it must cross their link (node/sites).
- Traffic on bridges and to other nodes may not use it while the host's kernel forwards (node/host_kernel).
- The host's NAT may not use it during a fault on published ports, and the real machine not during a fault on
  its link.
- The kernel does not encrypt. On an encrypted overlay it connects only hosts that encrypt with the same key.

The result depends only on the node's current state. Listeners are notified when observers or faults change,
and when a node is dropped, but not when nodes join.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import filterfalse
from typing import NamedTuple

from ..datapath.drops import DropReason
from ..datapath.segment import Port, Segment
from ..datapath.switchboard import Switchboard
from ..drivers.machine import HostNetworkHardware
from ..interfaces import Channel, Clock, Timer
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..swarm.address_book import LAN
from .applier import FaultApplier
from .connections import ConnectionTracker, FlowId
from .container_ports import ContainerFaultInterceptor
from .faults import Direction, IpProtocol, TrafficAttributes, is_plain_loss
from .kinds import PLANE_OF, Plane
from .lan_link import FaultyLanLink
from .table import FaultTable
from .translations import LocatedTranslation, RouterSideFinder, Translation
from .underlay import NodeAndNetworkNameLookup


class LinkLossRates(NamedTuple):
    """The packet loss that the kernel must apply to a network's frames to and from one peer node.

    ``outgoing`` and ``incoming`` hold a (sequence number, loss rate) pair for each loss fault.
    """

    mtu: int
    outgoing: tuple[tuple[int, float], ...]
    incoming: tuple[tuple[int, float], ...]


class TranslatingHost(NamedTuple):
    """The parts of a host whose NAT the fast path can apply."""

    machine: HostNetworkHardware
    uplink: Port
    link: FaultyLanLink
    list_offers: Callable[[], Iterable[list[Translation]]]
    """Returns the translations of each port whose connections the fast path may open."""
    is_machine_in_other_site: bool = False


@dataclass(frozen=True, slots=True)
class FastPathAllowlist:
    """The switchboard ports and peer nodes whose traffic a node allows on the fast path.

    Peer nodes are identified by their underlay address.
    """

    ports: Mapping[str, tuple[str, bytes]] = field(default_factory=dict)
    """Segment and hardware address of each port. The name of a segment is the same on all nodes."""
    nodes: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """By segment: the nodes with which its ports may exchange frames."""
    lossy: Mapping[tuple[str, str], LinkLossRates] = field(default_factory=dict)
    """The losses by segment and peer node. These peers are allowed only if the kernel applies the losses."""
    isolated: Mapping[str, tuple[str, bytes]] = field(default_factory=dict)
    """Like ``ports``, for those that reach only routers, as on docker_gwbridge."""
    has_host_nat: bool = False
    """Whether the kernel may apply the host's NAT."""

    def allows_more_peers_than(self, earlier: FastPathAllowlist) -> bool:
        """Return whether this allowlist permits traffic to a peer that the ``earlier`` one did not."""
        more = (set(now) - set(earlier.nodes.get(segment, ())) for segment, now in self.nodes.items())
        return (
            any(more)
            or self.has_host_nat > earlier.has_host_nat
            or not self.lossy.keys() <= earlier.lossy.keys()
        )


NONE = FastPathAllowlist()


@dataclass(eq=False, repr=False)
class FastPathPolicy:
    """Decides which of a node's traffic may use the fast path, given its faults and packet observers.

    ``address`` is the node's underlay address.
    """

    _board: Switchboard
    _faults: FaultTable
    _of_containers: ContainerFaultInterceptor
    _clock: Clock
    _names: NodeAndNetworkNameLookup
    address: str

    def __post_init__(self) -> None:
        self.listeners: list[Callable[[], None]] = []
        self.balancers: Callable[[], Iterable[LoadBalancerSandbox]] = tuple
        """Returns the node's load balancers."""
        self.on_records_changed: Callable[[], None] = lambda: None
        """Called after each change in a store, which may have allowed more peers."""
        self.host: TranslatingHost | None = None
        self.is_in_other_site: Callable[[str], bool] = lambda address: False
        self._end: Timer | None = None
        self.allows_tunnels = True
        """Whether traffic to and from other nodes may use the fast path at all."""
        self._faults.listeners.append(self._on_faults_changed)
        self._of_containers.listeners.append(self.notify_listeners)
        self._board.observers.listeners.append(self.notify_listeners)
        self._board.encryption.listeners.append(self.notify_listeners)

    def _on_faults_changed(self) -> None:
        """Notify the listeners that the active faults have changed.

        The fault table does not report when a fault expires, or when a flapping partition switches on or off.
        So this method also sets a timer to run itself again at the next such moment.
        """
        if self._end is not None:
            self._end.cancel()
            self._end = None
        # Arm the timer first: listeners may block on the kernel, and a fault may expire meanwhile.
        end = self._faults.next_fault_change_time(self._clock.now())
        if end < math.inf:
            self._end = self._clock.call_at(end, self._on_faults_changed)
        self.notify_listeners()

    def notify_listeners(self) -> None:
        """Tell the listeners that the allowlist may have changed."""
        for listener in self.listeners:
            listener()

    def set_frames_may_escape_faults(self, is_bypassed: bool) -> None:
        """Record whether the fast path is out of date, so that frames on it may escape the newest faults."""
        self._faults.is_bypassed = is_bypassed

    def record_kernel_packet_losses(self, number: int, matched: int, hits: int) -> None:
        """Add the kernel's frame counts to the counters of the loss fault with sequence number ``number``.

        ``matched`` frames were in the fault's scope, and ``hits`` of them were dropped.
        """
        self._faults.add_match_and_hit_counts(number, matched, hits)
        if hits:
            self._board.counters.count_segment_drops(DropReason.UNDERLAY_FAULT, "", hits)

    @property
    def connection_tracker(self) -> ConnectionTracker:
        """The connection-tracking table that the node's faults use."""
        return self._faults.connections

    def track_fast_path_flows(self, flows: Iterable[tuple[FlowId, float]], before_fault: int) -> None:
        """Pass the fast path's flows to the connection tracker, so a new fault treats them as established.

        ``before_fault`` is that fault's sequence number. ``flows`` pairs each flow with its idle time in
        seconds.
        """
        self.connection_tracker.add_fast_path_flows(flows, before_fault, self._clock.now())

    def clock_rate(self) -> float:
        """Return the rate of the node's clock, which its balancers use, relative to the kernel's clock."""
        return self._faults.clock_rate_and_offset(self._clock.now()).rate

    def register_callbacks(
        self, catch_up: Callable[[], None], offloads_changed: Callable[[], None] | None
    ) -> None:
        """Register the fast path's callbacks with the fault table, the host and the existing balancers.

        ``catch_up`` fetches the kernel's loss counters. ``offloads_changed`` is called when a router
        changes which of its connections the kernel should forward.
        """
        self._faults.catch_up = catch_up
        if self._board.observers.need_all or self._of_containers.calls.readers.attached:
            offloads_changed = None  # no connection could leave the switchboard
        for sandbox in self.balancers():
            sandbox.balancer.offloads.on_change = offloads_changed
        if self.host is not None:
            self.host.machine.firewall.translator.offloads.on_change = offloads_changed

    def list_translations(self, permission: FastPathAllowlist) -> Iterator[LocatedTranslation]:
        """Yield the translations that the node's routers want the kernel to apply.

        The caller must still check that their links are allowed on the fast path.
        """
        finder = RouterSideFinder(self._board, self._locate_mac)
        for sandbox in self.balancers():
            balancer, now = sandbox.balancer, sandbox.clock.now()
            for connection in list(balancer.offloads.connections):
                if located := finder.locate(Translation(sandbox, connection.original, connection.reply)):
                    keep_alive = partial(balancer.extend_connection_timeout, connection, now=now)
                    yield located._replace(keep_alive=keep_alive)
                else:
                    balancer.offloads.remove(connection)
        if self.host is None or not permission.has_host_nat:
            return
        host, nat = self.host.machine.host, self.host.machine.firewall.translator
        for row in list(nat.offloads.connections):
            if row.other is not None and (
                located := finder.locate(Translation(host, row.flow, row.other.flow))
            ):
                yield located._replace(
                    keep_alive=partial(nat.extend_connection_timeout, row, now=host.clock.now())
                )
            else:
                nat.offloads.remove(row)
        for offer in self.host.list_offers():
            # With some tasks missing, the kernel would give their share to the others.
            if len(found := list(filter(None, map(finder.locate, offer)))) == len(offer):
                yield from found

    def current_allowlist(self) -> FastPathAllowlist:
        """Return the ports and peers that may use the fast path now."""
        if self._board.observers.need_all:
            return NONE
        ports: dict[str, tuple[str, bytes]] = {}
        isolated: dict[str, tuple[str, bytes]] = {}
        nodes, lossy, disturbed = {}, {}, self._of_containers.ports_subject_to_faults()
        for segment in self._board.segments.values():
            if segment.vtep is not None and segment.vtep.flood:
                continue  # the hosts' LAN: only NAT crosses it, because its switches must learn addresses
            name = self._cluster_wide_segment_name(segment)
            for port in segment.bridge.ports.values():
                has_parent = port.macvlan is not None or port.ipvlan is not None
                is_special = has_parent or port.detour is not None
                if port.up and not is_special and port.name not in disturbed:
                    (isolated if port.isolated else ports)[port.name] = name, port.mac
            fault_free = [self.address]
            if segment.vtep is not None and self.allows_tunnels:
                for peer in filterfalse(self.is_in_other_site, segment.vtep.peers):
                    outgoing, incoming = self._faults_on_link(segment, peer)
                    if not outgoing and not incoming:
                        fault_free.append(peer)
                    elif (losses := self._loss_rates_for_kernel(segment, outgoing, incoming)) is not None:
                        lossy[name, peer] = losses
            nodes[name] = tuple(fault_free)
        if self.host is None or not self.allows_tunnels or self._has_fault_on_ports():
            return FastPathAllowlist(ports, nodes, lossy)
        lan, uplink = self.host.machine.lan, self.host.uplink
        assert lan.vtep is not None, "the LAN joins the hosts"
        nearby = filterfalse(self.is_in_other_site, lan.vtep.peers)
        nodes[LAN] = tuple(peer for peer in nearby if not any(self._faults_on_link(lan, peer)))
        is_machine_nearby = uplink.segment is not None and not self.host.is_machine_in_other_site
        if is_machine_nearby and not self.host.link.disturbs_real_machine():
            name, _ = self._locate_mac(lan, uplink.mac)
            ports[uplink.name], nodes[name] = (name, uplink.mac), ()
        return FastPathAllowlist(ports, nodes, lossy, isolated, has_host_nat=True)

    def is_lan_untouched(self) -> bool:
        """Return whether no fault and no observer can need a frame that ends at the host's own port."""
        if self._board.observers.need_all or self._of_containers.calls.readers.attached:
            return False
        in_force = self._faults.list_active_faults(self._clock.now())
        return all(
            {Plane.CABLE, Plane.CONTAINERS}.isdisjoint(active.fault.scope.planes) for active in in_force
        )

    def _has_fault_on_ports(self) -> bool:
        in_force = self._faults.list_active_faults(self._clock.now())
        return any(Plane.PORTS in active.fault.scope.planes for active in in_force)

    def _locate_mac(self, segment: Segment, mac: bytes) -> tuple[str, str]:
        """Return the cluster-wide name of the segment on which a MAC address is, and its node, or ""."""
        if self.host is None or segment is not self.host.machine.lan:
            return self._cluster_wide_segment_name(segment), self._node_address_of_mac(segment, mac)
        if mac == self.host.uplink.mac:  # all hosts have an uplink with this address
            return f"{self.address} uplink", self.address
        assert segment.vtep is not None, "the LAN joins the hosts"
        now = self.host.machine.host.clock.now()
        return LAN, self._node_address_of_mac(segment, mac) or segment.vtep.addresses.find_destination(
            mac, now
        ) or ""

    def destination_node_address(self, port_name: str, mac: bytes) -> str:
        """Return the underlay address of the node to which a port's frames for ``mac`` go; "" if none."""
        for segment in self._board.segments.values():
            if port_name in segment.bridge.ports:
                return self._node_address_of_mac(segment, mac)
        return ""

    def _node_address_of_mac(self, segment: Segment, mac: bytes) -> str:
        if mac in segment.bridge.static:
            return self.address
        return segment.vtep.static.get(mac, "") if segment.vtep is not None else ""

    def _cluster_wide_segment_name(self, segment: Segment) -> str:
        vtep, ring = segment.vtep, self._board.encryption.ring
        if segment.channel is not Channel.DATA:
            return segment.id  # a VLAN, whose VNI an overlay may have too
        if vtep is not None and not vtep.is_encrypted:
            return f"vni {vtep.vni}"
        if vtep is not None and ring is not None:
            return f"vni {vtep.vni} key {ring.sending_key.tag}"
        return f"{self.address} {segment.id}"

    def _loss_rates_for_kernel(
        self, segment: Segment, outgoing: Sequence[FaultApplier], incoming: Sequence[FaultApplier]
    ) -> LinkLossRates | None:
        """Convert the faults on a link between nodes into loss rates for the kernel's fast path.

        Return None if the switchboard must apply the faults instead, for example if one is not plain loss.
        """
        out, back = _plain_losses(outgoing), _plain_losses(incoming)
        if self._board.observers.emit is not None or (len(out), len(back)) != (len(outgoing), len(incoming)):
            return None
        mtu = min((port.mtu for port in segment.bridge.ports.values()), default=0)
        return LinkLossRates(mtu, out, back) if mtu else None

    def _faults_on_link(self, segment: Segment, address: str) -> list[Sequence[FaultApplier]]:
        """Return the [outgoing, incoming] faults on a network segment's link to the node at ``address``."""
        if self._faults.is_empty:
            return [(), ()]
        assert segment.vtep is not None, "it has peers"
        vni = segment.vtep.vni
        node, network = (
            self._names.node_at_underlay_address(address),
            self._names.network_name_for_vni(segment.channel, vni),
        )
        is_esp = segment.vtep.is_encrypted
        protocol: IpProtocol | None
        protocol, ports = (IpProtocol.ESP, ()) if is_esp else (IpProtocol.UDP, (self._board.data_port,))
        if segment.channel is not Channel.DATA:
            protocol, ports = None, ()
        plane = PLANE_OF[segment.channel]
        ways = [
            TrafficAttributes(
                plane, direction, node, 0, network, vni, None, self._faults.node, (), (), protocol, ports
            )
            for direction in (Direction.OUTGOING, Direction.INCOMING)
        ]
        return [self._faults.faults_matching_traffic(way, self._clock.now()) for way in ways]


def _plain_losses(faults: Sequence[FaultApplier]) -> tuple[tuple[int, float], ...]:
    return tuple(
        (active.number, active.fault.kind.fast_path_loss_rate)
        for active in faults
        if is_plain_loss(active.fault.kind, active.fault.scope)
    )
