"""Describes a fault: what it does (impairments/), to which traffic, and until when."""

import math
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

import msgspec

from ..errors import InvalidParameter
from .connections import PacketConntrackState
from .kinds import BETWEEN_NODES, Kind, Plane

FAULT_S_MAX = 3600.0
"""The longest duration, so that a forgotten fault ends within an hour."""
PEERS_MAX = 256
"""The most nodes that a fault may name."""
NETWORKS_MAX = 64
"""The most networks that a fault may name."""
CONTAINERS_MAX = 256
"""The most containers that a fault may name at each end."""
PORTS_MAX = 64
"""The most ports that a fault may name."""
SWARM_PORT = 2377
"""The TCP port of joins and of calls between nodes, as faults see it."""
GOSSIP_PORT = 7946
"""The port on which Docker's hosts check each other. Faults see the checks of suspects on it."""

_ID = re.compile(r"[a-zA-Z0-9_-]{1,16}")


class Direction(StrEnum):
    """Names the direction of traffic, seen from the node that has the fault."""

    BOTH = "both"
    OUTGOING = "outgoing"
    INCOMING = "incoming"


class IpProtocol(StrEnum):
    """Names the protocols that a fault can select."""

    TCP = "tcp"
    UDP = "udp"
    ICMP = "icmp"
    ESP = "esp"


class TrafficAttributes(msgspec.Struct, frozen=True, gc=False):
    """The attributes of one datagram, call, operation, query or connection that faults match on."""

    plane: Plane
    direction: Direction
    peer: str = ""
    """The node at the other end; "" for the store, and if the node is unknown."""
    bytes: int = 0
    """Length of the outer IP packet, if this is a datagram."""
    network: str = ""
    """The name of its network, if that is known."""
    vni: int = 0
    tracked: PacketConntrackState | None = None
    """The connection-tracking state; None if the traffic has no connection, or if no fault selects flows."""
    node: str = ""
    """The node that sends or receives it."""
    names: tuple[str, ...] = ()
    """On the containers plane: all names of the container, and of those that share its network namespace."""
    to: tuple[str, ...] = ()
    """The names of the container at the other end; empty if that is not a container."""
    protocol: IpProtocol | None = None
    """The IP protocol. Between hosts, ``protocol`` and ``ports`` describe the outer packet."""
    ports: tuple[int, ...] = ()
    """The ports of TCP or UDP."""
    is_error: bool = False
    """Whether it is an arriving reset or ICMP error, which a partition that rejects may have sent itself."""


@dataclass(frozen=True, slots=True)
class Cut:
    """A part of a partition: ``hosts`` drop their traffic with ``peers``, or with all if there are none."""

    hosts: tuple[str, ...]
    peers: tuple[str, ...] = ()
    direction: Direction = Direction.BOTH


@dataclass(frozen=True, slots=True)
class Scope:
    """A filter that selects the traffic to which a fault applies.

    ``peers`` names the nodes at the other end of the traffic; if it is empty, all other nodes match. The
    constructor raises InvalidParameter for an invalid filter.
    """

    peers: tuple[str, ...] = ()
    direction: Direction = Direction.BOTH
    planes: tuple[Plane, ...] = BETWEEN_NODES
    networks: tuple[str, ...] = ()
    """The selected networks, by name or by VNI as text.

    Empty selects all traffic, even outside any network.
    """
    containers: tuple[str, ...] = ()
    """Names of containers, tasks or services; none means all. It needs the containers or the clock plane."""
    to: tuple[str, ...] = ()
    """Names of containers at the other end, on any node; none means any peer."""
    protocols: tuple[IpProtocol, ...] = ()
    ports: tuple[int, ...] = ()
    """Ports of TCP or UDP, at either end."""
    hosts: tuple[str, ...] = ()
    """Restricts ``containers`` to those on these nodes; none means all.

    See ``selects_containers_and_peers``.
    """
    is_on_all_hosts: bool = False
    """Whether every host gets this fault. The real machine then has it too, as if it were one more host."""
    is_mutual: bool = False
    """Whether each of the peers gets this fault too, towards this node."""
    bridges: tuple[str, ...] = ()
    """In a large swarm: a few nodes that reach both this node and its peers."""
    cuts: tuple[Cut, ...] = ()
    """The whole partition, if it takes the store from hosts without a majority (majority.py).

    Every host gets such a fault. One that drops no packet is a witness, and has no ``planes``.
    """

    def __post_init__(self) -> None:
        if (nodes := max(len(self.peers), len(self.hosts))) > PEERS_MAX:
            raise InvalidParameter(f"a fault names at most {PEERS_MAX} hosts, not {nodes}")
        if len(self.networks) > NETWORKS_MAX:
            raise InvalidParameter(f"a fault names at most {NETWORKS_MAX} networks, not {len(self.networks)}")
        if "" in (*self.peers, *self.hosts):
            raise InvalidParameter("a fault names a host without a name")
        if not (self.planes or self.cuts):
            raise InvalidParameter(f"a fault needs a plane: {', '.join(Plane)}")
        if self.selects_packets or self.hosts:
            self._check_packet_filters()

    def _check_packet_filters(self) -> None:
        is_clock = self.planes == (Plane.CLOCK,) and not (self.to or self.protocols or self.ports)
        names_containers = bool(self.containers or self.to)
        is_of_hosts = {*self.planes} <= {*BETWEEN_NODES} and not (names_containers or self.hosts)
        if self.planes != (Plane.CONTAINERS,) and not is_clock and not is_of_hosts:
            raise InvalidParameter(
                "a fault of containers, protocols or ports applies to the containers plane, and to no other; "
                "without containers, it may apply to the hosts' planes data, cable and control instead"
            )
        if is_of_hosts and not any(_filters_can_match_on_plane(plane, self) for plane in self.planes):
            raise InvalidParameter(
                f"hosts send only udp to the data path port and esp (data), and tcp to port {SWARM_PORT} "
                "(control, cable): for the packets of containers, leave out the planes"
            )
        if names_containers and IpProtocol.ESP in self.protocols:
            raise InvalidParameter("esp is between hosts: name hosts or networks, not containers")
        if max(len(self.containers), len(self.to)) > CONTAINERS_MAX:
            raise InvalidParameter(f"a fault names at most {CONTAINERS_MAX} containers")
        if len(self.ports) > PORTS_MAX:
            raise InvalidParameter(f"a fault names at most {PORTS_MAX} ports, not {len(self.ports)}")
        wrong = next((port for port in self.ports if not 0 < port < 1 << 16), None)
        if wrong is not None:
            raise InvalidParameter(f"a port is 1 to 65535, not {wrong}")
        if self.ports and self.protocols and {*self.protocols} <= {IpProtocol.ICMP, IpProtocol.ESP}:
            raise InvalidParameter(
                f"{self.protocols[0]} has no ports: choose tcp or udp, or leave the ports out"
            )

    @property
    def is_witness(self) -> bool:
        """Whether the host only knows of a partition, whose packets other hosts drop."""
        return not self.planes

    @property
    def selects_packets(self) -> bool:
        """Return whether the fault is only for some containers, protocols or ports."""
        return bool(self.containers or self.to or self.protocols or self.ports)

    @property
    def selects_containers_and_peers(self) -> bool:
        """Whether the fault selects containers, and also names the containers or nodes that they talk to.

        Such a fault must be injected on every node, because any node may receive or forward a packet after
        NAT.
        """
        return Plane.CONTAINERS in self.planes and bool(self.to or self.peers)

    @property
    def selects_host_wide_port_or_esp(self) -> bool:
        """Whether the fault acts like a firewall rule: it selects a port or IPsec ESP, but no container.

        Such a fault applies to the hosts' own traffic as well as to the containers' traffic.
        """
        return (
            bool(self.ports or IpProtocol.ESP in self.protocols)
            and not (self.containers or self.to)
            and Plane.CONTAINERS in self.planes
        )

    def applies_to(self, traffic: TrafficAttributes) -> bool:
        """Return whether the fault applies to this traffic."""
        return (
            (
                traffic.plane in self.planes
                or (traffic.plane in BETWEEN_NODES and self.selects_host_wide_port_or_esp)
            )
            and self.direction in (Direction.BOTH, traffic.direction)
            and (not self.peers or traffic.peer in self.peers or traffic.plane is Plane.STORE)
            and (not self.networks or traffic.network in self.networks or str(traffic.vni) in self.networks)
            and (not self.containers or any(name in self.containers for name in traffic.names))
            and (not self.to or any(name in self.to for name in traffic.to))
            and (not self.hosts or traffic.node in self.hosts)
            and (not self.protocols or traffic.protocol in self.protocols)
            and (
                not self.ports
                or any(port in self.ports for port in traffic.ports)
                or self._covers_esp(traffic)
            )
        )

    def _covers_esp(self, traffic: TrafficAttributes) -> bool:
        """Return whether the traffic is IPsec ESP and the fault's protocol filter includes ESP.

        ESP has no ports, so such traffic matches regardless of any port filter.
        """
        return traffic.protocol is IpProtocol.ESP and IpProtocol.ESP in self.protocols


def _filters_can_match_on_plane(plane: Plane, scope: Scope) -> bool:
    """Return whether a fault's protocol and port filters can match any host-to-host traffic on ``plane``."""
    if plane is not Plane.DATA:
        is_tcp = not scope.protocols or IpProtocol.TCP in scope.protocols
        return is_tcp and (not scope.ports or SWARM_PORT in scope.ports)
    is_udp = not scope.protocols or IpProtocol.UDP in scope.protocols
    return IpProtocol.ESP in scope.protocols or (is_udp and max(scope.ports, default=1024) >= 1024)


@dataclass(frozen=True, slots=True)
class FaultInjectionRequest:
    """A request to start a fault.

    If ``id`` is empty, the fault table generates an id. Creating an invalid request raises InvalidParameter.
    """

    kind: Kind
    scope: Scope
    duration_s: float
    id: str = ""

    def __post_init__(self) -> None:
        if not (math.isfinite(self.duration_s) and 0 < self.duration_s <= FAULT_S_MAX):
            raise InvalidParameter(
                f"a fault lasts more than 0 and at most {FAULT_S_MAX:.0f} seconds, not {self.duration_s:g}"
            )
        if self.id and not _ID.fullmatch(self.id):
            raise InvalidParameter(f'fault id "{self.id}": use 1 to 16 letters, digits, - or _')
        unsupported = [plane for plane in self.scope.planes if plane not in self.kind.planes]
        if unsupported:
            raise InvalidParameter(
                f"{type(self.kind).__name__} makes no sense on the {unsupported[0]} plane: "
                f"it applies to {', '.join(self.kind.planes)}"
            )
        is_tcp = self.scope.protocols == (IpProtocol.TCP,)
        if Plane.CONTAINERS in self.scope.planes and self.kind.needs_connection_tracking and not is_tcp:
            raise InvalidParameter(
                "a partition of containers tracks only TCP: add the protocol tcp, or leave out the flows"
            )


@dataclass(frozen=True, slots=True)
class Fault:
    """An injected fault, which is active from the time ``start`` until just before ``end``.

    Both times are in seconds, on a clock that clock faults do not affect.
    """

    id: str
    kind: Kind
    scope: Scope
    start: float
    end: float

    @property
    def is_hidden(self) -> bool:
        """Whether the fault is hidden, so that users must diagnose it themselves.

        No list, log or capture names a hidden fault, and it can be healed only by its id.
        """
        return is_hidden(self.id)


def is_hidden(fault_id: str) -> bool:
    """Return whether an id belongs to a fault that lists and logs omit, so that users must diagnose it."""
    return fault_id.startswith("hidden")


def is_plain(kind: Kind, scope: Scope) -> bool:
    """Return whether a fault is plain, so that the kernel's fast path can apply it by itself.

    Besides its kind, that takes a scope which treats all frames of a container, or between two hosts, alike.
    """
    has_filter = bool(scope.protocols or scope.ports) or scope.selects_containers_and_peers
    return kind.kernel_effect is not None and not has_filter


def peers_cut_off_from(node: str, groups: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """Return the sorted names of the nodes that ``node`` cannot reach after a partition into ``groups``.

    Raises InvalidParameter if the groups overlap, if the node is in none of them, or if no other group has
    members.
    """
    names = [name for group in groups for name in group]
    twice = next((name for name, times in Counter(names).items() if times > 1), None)
    if twice is not None:
        raise InvalidParameter(f"host {twice} is in more than one group, or twice in one")
    if node not in names:
        raise InvalidParameter(f"host {node} is in none of the groups: there is nothing to cut it from")
    others = sorted(name for group in groups if node not in group for name in group)
    if not others:
        raise InvalidParameter(f"host {node} has all others in its own group: name a second group")
    return tuple(others)
