"""Applies a host's firewall to the swarm's control plane.

Docker's nodes gossip on port 7946, and reach managers on port 2377. Shoal's nodes call each other and etcd
instead. So a node shows its kernel such packets once a second, and turns what is blocked into faults:

    7946 is closed to a peer             no calls pass between the two
    2377 is closed to too many managers  no store: a worker needs one manager, and a manager needs a majority

A rule on one host also cuts off the other. So a node sends a notice to each peer for which 2377 is closed.
"""

from collections.abc import Collection
from dataclasses import dataclass, field

from ..chaos.faults import FAULT_S_MAX, SWARM_PORT, FaultInjectionRequest, Scope
from ..chaos.impairments.partition import Partition
from ..chaos.kinds import Plane
from ..chaos.table import FaultTable
from ..chaos.underlay import CUT_NOTICE, FaultyUnderlay
from ..config import NodeConfig
from ..errors import NodeError
from ..interfaces import Channel, Clock, Timer
from ..model.address import parse_ipv4
from ..model.member import Member, NodeRecord
from ..state.store_cache import StoreCache
from ..state.view import Changes
from ..wire import ipv4, tcp, udp
from .gate import FirewallGate

GOSSIP_PORT = 7946
ROUND_S = 1.0
FAILURES_MAX = 4
"""A port counts as closed after this many failed rounds in a row, so that some loss closes nothing."""
NOTICE_S = 3.0
CALLS_FAULT, STORE_FAULT = "firewall-7946", "firewall-2377"
_CLIENT_PORTS = range(61_000, 65_000)
"""Above Linux's ephemeral ports."""
_NO_ROOM = "its firewall closes a port of the swarm, but the host cannot have more faults: heal some"


class ControlPlaneCuts:
    """Keeps the faults in force that stand for closed ports, whether this host or a peer has closed them."""

    def __init__(
        self,
        config: NodeConfig,
        swarm: StoreCache,
        faults: FaultTable,
        underlay: FaultyUnderlay,
        clock: Clock,
        ineffective: list[str],
    ) -> None:
        self._name, self._swarm, self._faults, self._underlay = config.name, swarm, faults, underlay
        self._clock, self._ineffective = clock, ineffective
        self._hosts = {
            name: (neighbor.underlay_address, neighbor.lan_address)
            for name, neighbor in config.neighbors.items()
        }
        """The underlay and LAN address of each host. They outlast its lease, which a cut ends."""
        self._no_gossip: tuple[str, ...] = ()
        self._closed_here: Collection[str] = ()
        self._closed_there: dict[str, float] = {}
        """When the last notice of each peer expires."""
        self._timer: Timer | None = None
        underlay.on_cut_notice = self._on_notice
        swarm.listeners.append(self._remember_addresses)

    def _remember_addresses(self, changes: Changes) -> None:
        for change in changes.of_record_types(Member):
            if isinstance(member := change.after, Member):
                self._hosts[member.name] = member.underlay_address, member.lan_address

    def peers(self) -> list[NodeRecord]:
        """Return the other nodes of the swarm, alive or not."""
        nodes = self._swarm.view.nodes.values() if self._swarm.is_present else ()
        return [node for node in nodes if node.name != self._name]

    @property
    def is_manager(self) -> bool:
        """Whether this node is a manager."""
        own = self._swarm.view.nodes.get(self._name)
        return own is not None and own.role == "manager"

    def lan_address_of(self, underlay_address: str) -> bytes:
        """Return the LAN address of a host. A tunnel endpoint outside the LAN keeps its own address."""
        known = (lan for underlay, lan in self._hosts.values() if underlay == underlay_address)
        return parse_ipv4(next(known, underlay_address))

    def set_closed(self, gossip: Collection[str], management: Collection[str]) -> None:
        """Take the names of the peers for which this host's firewall closes 7946, and 2377."""
        self._no_gossip, self._closed_here = tuple(sorted(gossip)), management
        self._update()

    def _on_notice(self, source: str) -> None:
        for name, (underlay_address, _) in self._hosts.items():
            if underlay_address == source:
                self._closed_there[name] = self._clock.now() + NOTICE_S
        if self._timer is None:
            self._update()

    def _update(self) -> None:
        now, peers = self._clock.now(), self.peers()
        self._closed_there = {name: until for name, until in self._closed_there.items() if until > now}
        managers = {peer.name for peer in peers if peer.role == "manager"}
        reached = managers.difference(self._closed_here, self._closed_there)
        needed = (len(managers) + 1) // 2 if self.is_manager else min(1, len(managers))
        is_cut_off = len(reached) < needed
        self._keep_fault(STORE_FAULT, (Plane.STORE, ()) if is_cut_off else None)
        self._keep_fault(CALLS_FAULT, (Plane.CONTROL, self._no_gossip) if self._no_gossip else None)
        for peer in peers:
            # A manager without a majority is of no use to a worker.
            is_unserved = is_cut_off and self.is_manager and peer.name not in managers
            if (is_unserved or peer.name in self._closed_here) and peer.name in self._hosts:
                self._underlay.without_faults.send(Channel.CABLE, self._hosts[peer.name][0], 0, CUT_NOTICE)
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._clock.call_at(now + ROUND_S, self._update) if self._closed_there else None

    def _keep_fault(self, identity: str, wanted: tuple[Plane, tuple[str, ...]] | None) -> None:
        """Make the fault ``identity`` cut a plane to some peers, or end it. It comes back after a heal."""
        now = self._clock.now()
        scopes = {active.fault.id: active.fault.scope for active in self._faults.list_active_faults(now)}
        try:
            scope = None if wanted is None else Scope(peers=wanted[1], planes=(wanted[0],))
            if scopes.get(identity) != scope:
                self._faults.end_faults((identity,), now)
                if scope is not None:
                    request = FaultInjectionRequest(Partition(), scope, FAULT_S_MAX, identity)
                    self._faults.inject_fault(request, now)
        except NodeError:
            if _NO_ROOM not in self._ineffective:
                self._ineffective.append(_NO_ROOM)


@dataclass(eq=False)
class _Exchange:
    """A request and its reply between this host and a peer, repeated in each round."""

    gate: FirewallGate
    peer: bytes
    protocol: int
    port: int
    is_client: bool
    unanswered: int = 0
    is_established: bool = False
    connections: int = 0

    def repeat(self) -> None:
        # The connection to a manager stays open, so a rule for new connections spares it. Gossip has none.
        if self.unanswered or self.port != SWARM_PORT:
            self.is_established = False
            self.connections += 1
        self.unanswered += 1
        request, reply = self._payloads()

        def answer(has_passed: bool) -> None:
            if has_passed:
                self.gate.submit(self.peer, self.protocol, reply, finish, is_outgoing=not self.is_client)

        def finish(has_passed: bool) -> None:
            if has_passed:
                self.unanswered, self.is_established = 0, True

        self.gate.submit(self.peer, self.protocol, request, answer, is_outgoing=self.is_client)

    def _payloads(self) -> tuple[bytes, bytes]:
        client, server = (self.gate.address, self.peer) if self.is_client else (self.peer, self.gate.address)
        if self.protocol == ipv4.PROTOCOL_UDP:
            datagram = udp.Datagram(self.port, self.port, b"")
            return datagram.emit(client, server), datagram.emit(server, client)
        port = _CLIENT_PORTS[self.connections % len(_CLIENT_PORTS)]
        number, flags = (1, tcp.ACK) if self.is_established else (0, tcp.SYN)
        return (
            tcp.Segment(port, self.port, number, number, flags, 0xFFFF).emit(client, server),
            tcp.Segment(self.port, port, number, 1, flags | tcp.ACK, 0xFFFF).emit(server, client),
        )


_Way = tuple[bytes, int, int, bool]


@dataclass(eq=False, repr=False)
class SwarmPortProber:
    """Finds out for which peers the host's firewall closes the swarm's ports."""

    _gate: FirewallGate
    _cuts: ControlPlaneCuts
    _exchanges: dict[_Way, _Exchange] = field(default_factory=dict)

    def probe(self) -> None:
        """Apply the results of the earlier rounds, and begin a new round."""
        earlier, self._exchanges = self._exchanges, {}

        def is_closed(peer: NodeRecord, protocol: int, port: int, *, is_client: bool) -> bool:
            way = parse_ipv4(peer.lan_address), protocol, port, is_client
            exchange = self._exchanges[way] = earlier.get(way) or _Exchange(self._gate, *way)
            return exchange.unanswered >= FAILURES_MAX

        gossip, management = set(), set()
        for peer in self._cuts.peers():
            # If a ping over UDP fails, Docker's gossip tries TCP (hashicorp/memberlist: probeNode).
            over_tcp = [is_closed(peer, ipv4.PROTOCOL_TCP, GOSSIP_PORT, is_client=c) for c in (True, False)]
            if is_closed(peer, ipv4.PROTOCOL_UDP, GOSSIP_PORT, is_client=True) and any(over_tcp):
                gossip.add(peer.name)
            if peer.role == "manager" and is_closed(peer, ipv4.PROTOCOL_TCP, SWARM_PORT, is_client=True):
                management.add(peer.name)
            if self._cuts.is_manager and is_closed(peer, ipv4.PROTOCOL_TCP, SWARM_PORT, is_client=False):
                management.add(peer.name)
        self._cuts.set_closed(gossip, management)
        for exchange in self._exchanges.values():
            exchange.repeat()
