"""Decides which containers may use the kernel's fast path, and so bypass the switchboard.

Containers on the same network segment may use it, with these exceptions:

- While an observer, such as a packet capture, must see every frame, no container of this node may use it.
- Traffic in the scope of a fault may not use it, unless the fault is plain, which the kernel applies itself.
  The same goes for the link between two sites (node/sites).
- While there is any observer, the switchboard applies every loss, so that the observer sees the drops.
- Traffic on bridges and to other nodes may not use it while the host's kernel forwards (node/host_kernel).
- A container may not use it while its bridge has last seen its MAC address at another port.
- The host's NAT may not use it during a fault on published ports.
- The kernel does not encrypt. On an encrypted overlay it connects only hosts that encrypt with the same key.

The result depends only on the node's current state. Listeners are notified when observers or faults change,
and when a node is dropped, but not when nodes join.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from ..datapath.segment import Port, Segment
from ..datapath.switchboard import Switchboard
from ..drivers.machine import HostNetworkHardware
from ..interfaces import Channel, Clock, Timer
from ..model.delays import DelayTotals
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..swarm.address_book import LAN
from ..wire import esp, vxlan
from .connections import ConnectionTracker, FlowId
from .container_ports import ContainerFaultInterceptor
from .fast_path_allowlist import NONE, AllowlistDraft, FastPathAllowlist, ImpairedPath
from .faults import Direction, IpProtocol, TrafficAttributes
from .kernel_effects import Effects, FaultOffloader
from .kinds import PLANE_OF, Plane
from .lan_link import FaultyLanLink
from .runs import Applying
from .table import FaultTable
from .translations import LocatedTranslation, RouterSideFinder, Translation
from .underlay import NodeAndNetworkNameLookup

_DIRECTIONS = Direction.OUTGOING, Direction.INCOMING


class TranslatingHost(NamedTuple):
    """The parts of a host whose NAT the fast path can apply."""

    machine: HostNetworkHardware
    uplink: Port
    link: FaultyLanLink
    list_offers: Callable[[], Iterable[list[Translation]]]
    """Returns the translations of each port whose connections the fast path may open."""
    offload_machine_link: Callable[[Direction, int], Effects | None] = lambda direction, mtu: ()
    """Takes a direction and the MTU, and returns the effects of the link to the real machine's site."""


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
        self.offload_link: Callable[[str, int, int], Effects | None] = lambda address, headers, mtu: ()
        """Returns the effects of the link between sites that leads to a node (node/sites/links.py)."""
        self._offloader = FaultOffloader(self._faults, self._board.counters)
        self._end: Timer | None = None
        self._soon: Timer | None = None
        self.allows_tunnels = True
        """Whether traffic to and from other nodes may use the fast path at all."""
        self._faults.listeners.append(self._on_faults_changed)
        self._of_containers.listeners.append(self.notify_listeners)
        self._board.observers.listeners.append(self.notify_listeners)
        self._board.on_address_moved = self.notify_listeners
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

    def notify_listeners_soon(self) -> None:
        """Tell the listeners once of all changes in this round of the event loop, such as dropped nodes."""

        def notify() -> None:
            self._soon = None
            self.notify_listeners()

        if self._soon is None:
            self._soon = self._clock.call_at(self._clock.now(), notify)

    def set_frames_may_escape_faults(self, is_bypassed: bool) -> None:
        """Record whether the fast path is out of date, so that frames on it may escape the newest faults."""
        self._faults.is_bypassed = is_bypassed

    def follow_delay_line(self, catch_up: Callable[[], None]) -> None:
        """Have ``catch_up`` called before the node reports its delays or the traffic of its links."""
        self._faults.lateness.catch_up = catch_up

    def record_kernel_delays(self, totals: DelayTotals) -> None:
        """Add the delays that the kernel has applied, and their lateness, to the node's measure."""
        self._faults.lateness.add(totals, self._clock.now())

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

        ``catch_up`` fetches the counts of the kernel's effects. ``offloads_changed`` is called when a router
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
        allowed = AllowlistDraft()
        disturbed = self._of_containers.ports_subject_to_faults()
        for segment in self._board.segments.values():
            if segment.channel is Channel.CABLE:
                continue  # the hosts' LAN: only NAT crosses it, because its switches must learn addresses
            name = self._cluster_wide_segment_name(segment)
            for port in segment.bridge.ports.values():
                has_parent = port.macvlan is not None or port.ipvlan is not None
                is_special = has_parent or port.detour is not None or port.mac not in segment.bridge.static
                if port.up and not is_special and port.name not in disturbed:
                    allowed.add_port(port, name, self._path_at_port(port))
            allowed.nodes[name] = [self.address]
            if segment.vtep is not None and self.allows_tunnels:
                self._allow_peers(allowed, segment, name)
        if self.host is None or not self.allows_tunnels or self._has_fault_on_ports():
            return allowed.finish(has_host_nat=False)
        lan, uplink = self.host.machine.lan, self.host.uplink
        allowed.nodes[LAN] = []
        self._allow_peers(allowed, lan, LAN)
        if uplink.segment is not None and (path := self._path_of_real_machine(self.host)) is not None:
            name, _ = self._locate_mac(lan, uplink.mac)
            allowed.add_port(uplink, name, path)
            allowed.nodes[name] = []
        return allowed.finish(has_host_nat=True)

    def _path_at_port(self, port: Port) -> ImpairedPath | None:
        outgoing, incoming = (
            self._offloader.offload(self._of_containers.faults_at_port(port, direction))
            for direction in _DIRECTIONS
        )
        return self._join(port.mtu, [outgoing], [incoming])

    def _path_of_real_machine(self, host: TranslatingHost) -> ImpairedPath | None:
        """Return the path at the uplink's port. What the port sends is INCOMING for the host."""
        mtu = host.machine.lan_port.mtu
        from_host, to_host = (
            [
                self._offloader.offload(host.link.faults_of_real_machine(way)),
                host.offload_machine_link(way, mtu),
            ]
            for way in _DIRECTIONS
        )
        return self._join(mtu, to_host[::-1], from_host)

    def _allow_peers(self, allowed: AllowlistDraft, segment: Segment, name: str) -> None:
        assert segment.vtep is not None, "it has peers"
        mtu = min((port.mtu for port in segment.bridge.ports.values()), default=0)
        header_bytes = vxlan.OVERHEAD_BYTES + (esp.OVERHEAD_BYTES if segment.vtep.is_encrypted else 0)
        # Between sites, the hosts' LAN stands for a real network, which needs no tunnel.
        link_header_bytes = 0 if segment.channel is Channel.CABLE else header_bytes
        for peer in segment.vtep.peers:
            link = self.offload_link(peer, link_header_bytes, mtu)
            if self._faults.is_empty and link == ():
                allowed.nodes[name].append(peer)
                continue
            outgoing, incoming = (
                self._offloader.offload(self._faults_on_link(segment, peer, direction, header_bytes))
                for direction in _DIRECTIONS
            )
            allowed.add_peer(name, peer, self._join(mtu, [outgoing, link], [incoming]))

    def _join(
        self, mtu: int, outgoing: Sequence[Effects | None], incoming: Sequence[Effects | None]
    ) -> ImpairedPath | None:
        """Return the path with these effects in a row; None if the switchboard must apply one of them."""
        if None in outgoing or None in incoming:
            return None
        path = ImpairedPath(mtu, *(sum(filter(None, parts), ()) for parts in (outgoing, incoming)))
        has_loss = any(offloaded.effect.loss for offloaded in (*path.outgoing, *path.incoming))
        return None if has_loss and self._board.observers.emit is not None else path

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

    def _faults_on_link(
        self, segment: Segment, address: str, direction: Direction, header_bytes: int
    ) -> Applying:
        """Return the faults that an empty IP packet of a segment meets on its way to or from a node."""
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
        traffic = TrafficAttributes(
            PLANE_OF[segment.channel],
            direction,
            node,
            header_bytes,
            network,
            vni,
            node=self._faults.node,
            protocol=protocol,
            ports=ports,
        )
        return [(met, traffic) for met in self._faults.faults_matching_traffic(traffic, self._clock.now())]
