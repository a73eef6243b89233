"""Defines the nodes' messages to the fast path, and computes plain forwarding entries from them.

Such an entry, called a pair, lets the kernel pass frames from one container's interface to another's, without
effects or NAT. It exists only if both the sending and the receiving node permit it.
"""

from collections.abc import Mapping
from typing import Annotated

import msgspec

PAIRS_MAX = 65_536
"""Limit for the whole cluster. The frames of further pairs pass the switchboards."""
CELL_BITS = 16

type Mac = Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{2}(:[0-9a-f]{2}){5}$")]
type Address = Annotated[str, msgspec.Meta(pattern=r"^[0-9]{1,3}(\.[0-9]{1,3}){3}$")]
type Short = Annotated[int, msgspec.Meta(ge=0, lt=1 << 16)]
type Interface = Annotated[int, msgspec.Meta(gt=0, lt=1 << 31)]
"""An interface index in the fast path's network namespace."""
type Pairs = Mapping[tuple[int, str], int]
"""Maps (source interface, destination MAC address) to the interface that receives the frames."""


class Effect(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True, cache_hash=True):
    """What the kernel must do to frames: lose each with the probability ``loss``, or else pass a lane.

    The other fields are those of KernelEffect and OffloadedEffect (node/chaos).
    """

    id: Annotated[int, msgspec.Meta(ge=0)]
    """The number of its node, followed by CELL_BITS of the cell that has its counters (delays/cells.py)."""
    loss: Annotated[float, msgspec.Meta(ge=0, le=1)] = 0.0
    bits_per_s: Annotated[float, msgspec.Meta(ge=0)] = 0.0
    queue_bytes: int = 0
    delay_s: Annotated[float, msgspec.Meta(ge=0)] = 0.0
    header_bytes: Short = 0
    link: Short | None = None


class Port(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A container's switchboard port, identified by its Ethernet segment and its MAC address.

    A segment has the same name on all nodes that share it.
    """

    segment: str
    mac: Mac
    is_isolated: bool = False
    """Whether it may only be an end of translated connections."""
    outgoing: tuple[Effect, ...] = ()
    incoming: tuple[Effect, ...] = ()
    mtu: Annotated[int, msgspec.Meta(ge=0, lt=1 << 31)] = 0
    """0 unless it has effects."""


class RequestedForwardingEntry(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A node's request to use the fast path for frames sent from ``interface`` to the address ``mac``.

    ``node`` identifies the destination's node, which may be the same as the sender's.
    """

    interface: Interface
    mac: Mac
    node: str


class ImpairedLink(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Permission for the kernel to forward a segment's frames to and from ``nodes``, with these effects."""

    segment: str
    nodes: frozenset[str]
    mtu: Annotated[int, msgspec.Meta(gt=0, lt=1 << 31)]
    outgoing: tuple[Effect, ...]
    incoming: tuple[Effect, ...]


class TcpPeer(msgspec.Struct, frozen=True, array_like=True):
    """One end of a TCP connection."""

    mac: Mac
    address: Address
    port: Short

    @property
    def ends(self) -> tuple[str, str, int]:
        """Its MAC address, IP address and port."""
        return self.mac, self.address, self.port


class Neighbor(msgspec.Struct, frozen=True, array_like=True):
    """The client or the server of a connection, as a router sees it. The MAC address is the next hop's."""

    peer: TcpPeer
    segment: str
    node: str
    mtu: Annotated[int, msgspec.Meta(gt=0, lt=1 << 31)]


class StatedTranslation(msgspec.Struct, frozen=True, array_like=True):
    """The NAT of a TCP connection by a host or a balancer, which its node wants the kernel to apply.

    Packets from ``client`` to ``called`` go on from ``source`` to ``server``. If the client's port is 0, the
    kernel may open new connections like this, and keeps their source ports.
    """

    client: Neighbor
    called: TcpPeer
    source: TcpPeer
    server: Neighbor
    timeout_s: Annotated[int, msgspec.Meta(ge=0, lt=1 << 21)] = 0
    """For new connections: how long the router keeps an idle one."""


def flow_name(source: TcpPeer, destination: TcpPeer) -> str:
    """Format the addresses and ports of one direction of a TCP connection, as nftables prints them."""
    return f"{source.address} . {destination.address} . {source.port} . {destination.port}"


class ForwardingRequest(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A node's message to the fast path process, which lists all traffic that the kernel may forward for it.

    Nodes are identified by their underlay addresses. A node may state effects only if the process has said
    ``has_ways`` in its first response, and ``translations`` only if that has said ``has_nat``.
    """

    number: int
    """A sequence number, echoed in the response."""
    ports: dict[Interface, Port] = {}
    nodes: dict[str, tuple[str, ...]] = {}
    """Maps each segment to the nodes with which its ports may exchange frames directly."""
    wanted: tuple[RequestedForwardingEntry, ...] = ()
    impaired: tuple[ImpairedLink, ...] = ()
    translations: tuple[StatedTranslation, ...] = ()
    asks_idle_times: bool = False
    """Whether the response shall say for how long the connection of each translation has been idle."""
    asks_flows: bool = False
    """Whether the response shall list the recent flows."""
    counted_ports: tuple[Short, ...] | None = None
    """The published ports, while the kernel shall count frames."""
    asks_counts_of: tuple[str, ...] | None = None
    """The names of the interfaces whose counts the response shall have."""

    @property
    def has_effects(self) -> bool:
        """Whether the kernel must apply an effect to any of its traffic."""
        return bool(self.impaired) or any(port.mtu for port in self.ports.values())

    @property
    def ids_counted_by_rules(self) -> set[int]:
        """The ids of all losses, and of the effects beside them, which also match the lost frames."""
        places: list[ImpairedLink | Port] = [*self.impaired, *self.ports.values()]
        sides = [side for place in places for side in (place.outgoing, place.incoming)]
        return {effect.id for side in sides if any(one.loss for one in side) for effect in side}


def interfaces_by_segment_and_mac(
    statements: Mapping[str, ForwardingRequest],
) -> dict[tuple[str, str], tuple[str, int]]:
    """Build an index for locating container interfaces, from the nodes' messages to the fast path.

    The index maps (Ethernet segment, MAC address) to (node, interface index).
    """
    return {
        (port.segment, port.mac): (node, interface)
        for node, statement in statements.items()
        for interface, port in statement.ports.items()
    }


def permitted_lossless_entries(statements: Mapping[str, ForwardingRequest]) -> Pairs:
    """Return the requested lossless forwarding entries that the sending and the receiving node both permit.

    ``statements`` maps each node to its latest message. The result maps a source interface and a destination
    MAC address to the receiving interface.
    """
    places = interfaces_by_segment_and_mac(statements)
    pairs: dict[tuple[int, str], int] = {}
    for node, statement in statements.items():
        for wanted in statement.wanted:
            port = statement.ports.get(wanted.interface)
            if port is None or port.is_isolated or port.mtu or len(pairs) >= PAIRS_MAX:
                continue
            other, interface = places.get((port.segment, wanted.mac), ("", 0))
            if (
                other == wanted.node
                and interface != wanted.interface
                and not statements[other].ports[interface].is_isolated
                and not statements[other].ports[interface].mtu
                and permits_lossless_forwarding(statement, port.segment, other)
                and permits_lossless_forwarding(statements[other], port.segment, node)
            ):
                pairs[wanted.interface, wanted.mac] = interface
    return pairs


def permits_lossless_forwarding(statement: ForwardingRequest, segment: str, node: str) -> bool:
    """Return whether the sender of a forwarding request allows fast path traffic to and from ``node``.

    Only the given Ethernet segment is considered. The result is False if the traffic is allowed only with
    effects.
    """
    return node in statement.nodes.get(segment, ())
