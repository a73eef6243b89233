"""Computes the fast path's forwarding entries that apply effects or NAT, which are called ways.

A translated connection needs one entry for each direction, which does the work of all routers on its way
(chains.py). Any frame may go through the switchboards instead, whose routers apply the same NAT.

pairs.py computes the entries without effects or NAT.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

from .chains import Chain, ChainFinder, Passage, Step, between_ports
from .pairs import PAIRS_MAX, Effect, ForwardingRequest, TcpPeer, flow_name

WAYS_MAX = PAIRS_MAX // 8
"""Limit for the whole cluster: a fault may change all ways, and waits for that."""
SERVERS_MAX = 2048
"""Limit for all opened ports of the cluster.

Each server takes two chains and two marks. The connections to further ports pass the switchboard.
"""

type Pair = tuple[int, str]
"""Source interface and destination MAC address."""
type Flow = tuple[int, str, str, int, int]
"""Source interface, source and destination address, source and destination port."""


class NatRewrite(NamedTuple):
    """The addresses and ports that NAT writes into a frame.

    A port of 0 means "unchanged", which lets several connections share one NAT rule.
    """

    mac: str
    """The new destination MAC address."""
    source: str
    destination: str
    source_port: int
    destination_port: int


class FastPathEntry(NamedTuple):
    """A forwarding entry: a frame's effects and NAT, and the interface to which it goes."""

    to: int
    sides: tuple[tuple[Effect, ...], ...] = ()
    mtu: int = 0
    """Both as in Passage."""
    rewrite: NatRewrite | None = None
    replaced: tuple[str | int, ...] = ()
    """The old values of the rewritten fields. They keep two flows from becoming identical in nat.py."""

    @property
    def has_losses(self) -> bool:
        """Whether any of its effects is a loss."""
        return any(effect.loss for side in self.sides for effect in side)

    @property
    def stages(self) -> tuple[Effect, ...]:
        """The effects that need a lane of the delay line."""
        return tuple(effect for side in self.sides for effect in side if not effect.loss)


type Ways = Mapping[Pair | Flow, FastPathEntry]


class PortServer(NamedTuple):
    """A server behind an opened port."""

    there: FastPathEntry
    back: FastPathEntry
    reply: tuple[int, str, int, str]
    """Its interface, address and port, and the address to which it replies."""


class OpenedPort(NamedTuple):
    """A port whose connections the kernel opens for the client at ``interface`` (ports.py)."""

    interface: int
    address: str
    number: int
    servers: tuple[PortServer, ...]
    timeout_s: int

    @property
    def ways(self) -> list[FastPathEntry]:
        """The entries to and from all its servers."""
        return [way for server in self.servers for way in (server.there, server.back)]


@dataclass(slots=True)
class PermittedWays:
    """The entries with effects or NAT that all nodes on their way permit."""

    ways: dict[Pair | Flow, FastPathEntry] = field(default_factory=dict)
    ports: list[OpenedPort] = field(default_factory=list)
    flow_names: dict[Step, tuple[str, str]] = field(default_factory=dict)
    """For each translation that the kernel applies: its connection's two flows, as nft prints them."""


def permitted_ways(statements: Mapping[str, ForwardingRequest]) -> PermittedWays:
    """Return the entries with effects or NAT. ``statements`` maps each node to its latest message."""
    permitted = PermittedWays()
    has_effects = any(statement.has_effects for statement in statements.values())
    if not has_effects and not any(statement.translations for statement in statements.values()):
        return permitted
    finder = ChainFinder(statements)
    if has_effects:
        permitted.ways |= islice(_impaired_pairs(statements, finder), WAYS_MAX)
    for chains in finder.find_chains():
        if not chains[0].steps[0][1].client.peer.port:
            port = _opened_port(chains)
            # A loss sends super-frames to the switchboard, which does not know these connections.
            if not any(way.has_losses for way in port.ways):
                permitted.ports.append(port)
        elif len(permitted.ways) + 2 <= WAYS_MAX:
            _add_connection(permitted, chains[0])
    permitted.ports = list(_unambiguous_ports(permitted.ports))
    return permitted


def _impaired_pairs(
    statements: Mapping[str, ForwardingRequest], finder: ChainFinder
) -> Iterator[tuple[Pair, FastPathEntry]]:
    for node, statement in statements.items():
        for wanted in statement.wanted:
            if (port := statement.ports.get(wanted.interface)) is None:
                continue
            owner, interface = finder.places.get((port.segment, wanted.mac), ("", 0))
            if owner != wanted.node or interface == wanted.interface:
                continue
            receiver, between = statements[owner].ports[interface], finder.passage(port.segment, node, owner)
            if between is None or port.is_isolated or receiver.is_isolated:
                continue
            passage = between_ports(port, between, receiver)
            if passage.mtu and passage.is_possible:  # without an MTU, it is a pair
                yield (wanted.interface, wanted.mac), FastPathEntry(interface, *passage)


def _add_connection(permitted: PermittedWays, chain: Chain) -> None:
    permitted.ways |= _nat_entries(chain)
    first, last = chain.steps[0][1], chain.steps[-1][1]
    names = flow_name(first.client.peer, first.called), flow_name(last.server.peer, last.source)
    permitted.flow_names |= dict.fromkeys(chain.steps, names)


def _opened_port(chains: list[Chain]) -> OpenedPort:
    servers = []
    for chain in chains:
        (_, there), ((interface, address, source, port, _), back) = _nat_entries(chain)
        servers.append(PortServer(there, back, (interface, address, port, source)))
    steps = chains[0].steps
    called, timeout_s = steps[0][1].called, min(stated.timeout_s for _, stated in steps)
    return OpenedPort(chains[0].client_interface, called.address, called.port, tuple(servers), timeout_s)


def _unambiguous_ports(ports: list[OpenedPort]) -> Iterator[OpenedPort]:
    """Yield the ports within the limit that share no server. A reply would not say which port it is for."""
    uses, servers = Counter(server.reply for port in ports for server in port.servers), 0
    for port in ports:
        servers += len(port.servers)
        if servers <= SERVERS_MAX and all(uses[server.reply] == 1 for server in port.servers):
            yield port


def _nat_entries(chain: Chain) -> list[tuple[Flow, FastPathEntry]]:
    """Return the entries from the client to the server, and back."""
    first, last = chain.steps[0][1], chain.steps[-1][1]
    client, called, source, server = first.client.peer, first.called, last.source, last.server.peer
    there, back = chain.client_interface, chain.server_interface
    return [
        _nat_entry(there, back, (client, called), (source, server), chain.there),
        _nat_entry(back, there, (server, source), (called, client), chain.back),
    ]


def _nat_entry(
    interface: int, to: int, old: tuple[TcpPeer, TcpPeer], new: tuple[TcpPeer, TcpPeer], passage: Passage
) -> tuple[Flow, FastPathEntry]:
    ports = [0 if before.port == after.port else after.port for before, after in zip(old, new, strict=True)]
    rewrite = NatRewrite(new[1].mac, new[0].address, new[1].address, *ports)
    flow = interface, old[0].address, old[1].address, old[0].port, old[1].port
    old_ports = (peer.port for peer, new_port in zip(old, ports, strict=True) if new_port)
    return flow, FastPathEntry(to, *passage, rewrite, (old[0].address, old[1].address, *old_ports))
