"""Says what faults must do to one request and its reply.

It follows docs/reference/cluster/faults.md, and imports no Shoal.

A packet passes points: its sender's interface, both ends of each leg between hosts, perhaps a published port,
and its receiver's interface. The first point at which a fault stops it decides the outcome.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from itertools import permutations
from typing import NamedTuple

from tests.tools.fault_model.cases import Fault
from tests.tools.fault_model.routes import HOST_OF, HOSTS, NETWORK_OF, PORT, Route

ANSWERED, LOST, UNANSWERED, REFUSED = "answered", "lost", "delivered without a reply", "refused or reset"
FAILURES = {LOST, UNANSWERED, REFUSED}
OUT, IN = "outgoing", "incoming"
_OTHER = {OUT: IN, IN: OUT}


class Exchange(NamedTuple):
    route: Route
    protocol: str
    size: int
    opened_after: int
    """How many faults of the case had begun when its connection was opened."""
    opens: bool
    """Whether it is the first on its connection."""


class Active(NamedTuple):
    fault: Fault
    number: int
    """Its place in the case, from 1."""
    forgotten_by: str = ""
    """A host that has restarted since."""


@dataclass
class Expected:
    outcomes: set[str] = field(default_factory=set)
    """Any of these is right."""
    shortest_s: float = 0.0
    longest_s: float = 0.0
    """The bounds of the time that faults add."""
    replies: int = 1
    """How often a datagram is answered."""
    is_touched: bool = False


@dataclass(frozen=True)
class Point:
    plane: str
    host: str
    direction: str
    peer: str = ""
    network: str = ""
    protocol: str = ""
    port: int = 0
    container: str = ""
    other: str = ""
    """The container at the other end."""


class Packet(NamedTuple):
    is_reply: bool
    size: int
    """Of its payload; 0 in a handshake."""


def _points(exchange: Exchange, *, is_reply: bool) -> list[Point]:
    route, protocol = exchange.route, exchange.protocol
    client, server, network = route.client, route.server, NETWORK_OF.get(route.way, "")
    first, last = HOST_OF[client], HOST_OF[server]
    points = [Point("containers", first, OUT, last, network, protocol, route.port, client, server)]
    for leg in route.legs:
        outer = {"sealed": ("esp", 0), "lan": ("", 0)}.get(leg.network, ("udp", 4789))
        points.append(Point(leg.plane, leg.source, OUT, leg.destination, leg.network, *outer))
        points.append(Point(leg.plane, leg.destination, IN, leg.source, leg.network, *outer))
    points.append(Point("containers", last, IN, first, network, protocol, PORT, server, client))
    if is_reply:
        return [replace(point, direction=_OTHER[point.direction]) for point in reversed(points)]
    if route.entry:
        points.insert(1 if route.entry == first else 3, Point("ports", route.entry, IN))
    return points


def _planes(fault: Fault) -> Sequence[str]:
    if fault.do == "port-dead":
        return ["ports"]
    if fault.planes:
        return fault.planes
    if fault.containers:
        return ["containers"]
    if fault.ports or "esp" in fault.protocols:  # "Firewalls between hosts"
        return ["containers", "data", "cable"]
    return ["containers"] if fault.protocols else ["data", "cable", "control"]


def _covers(fault: Fault, point: Point, called_port: int = 0) -> bool:
    filters = [
        (_planes(fault), point.plane),
        (fault.on, point.host),
        (fault.peers, point.peer),
        (fault.networks, point.network),
        (fault.containers, point.container),
        (fault.to, point.other),
        (fault.protocols, point.protocol),
    ]
    ports = {called_port, PORT} if fault.to else {point.port}
    if any(named and value not in named for named, value in filters):
        return False
    if fault.ports and ports.isdisjoint(fault.ports):
        return False
    if fault.groups:
        left, right = fault.groups
        is_left = point.host in left and point.peer in right
        if fault.one_way:
            return is_left and point.direction == OUT
        return is_left or (point.host in right and point.peer in left)
    if fault.direction != "both":
        return fault.direction == point.direction
    hits_once = not (fault.on or fault.containers) and fault.do != "partition"
    return point.direction == OUT or not hits_once


def _stops(active: Active, exchange: Exchange, packet: Packet) -> bool:
    fault = active.fault
    if fault.do == "mtu":
        return packet.size > fault.mtu
    if fault.do not in ("partition", "port-dead"):
        return fault.do == "loss" and fault.rate == 1
    is_established = exchange.opened_after < active.number
    return {
        "all": True,
        "established": is_established,
        "new": not is_established and not packet.is_reply,
        "payload": exchange.protocol == "tcp" and packet.size > 0,
    }[fault.flows]


def _tells_client(fault: Fault, point: Point, exchange: Exchange, packet: Packet) -> bool:
    """The section "Rejecting"."""
    if fault.mode != "reject" or point.protocol == "esp":
        return False
    if packet.is_reply:
        return point.plane == "containers" and fault.flows != "all"
    return exchange.protocol == "tcp" or point.plane in ("containers", "ports")


def _add_effects(expected: Expected, faults: Sequence[Fault], packet: Packet) -> None:
    if any(fault.do == "duplicate" for fault in faults):
        expected.replies *= 2
    for fault in faults:
        expected.shortest_s += fault.delay - fault.jitter + fault.hold
        expected.longest_s += fault.delay + fault.jitter + fault.hold
        if fault.do == "bandwidth":
            expected.shortest_s += 8 * packet.size / fault.bits_per_second
            expected.longest_s = float("inf")  # it shares the queue with other exchanges
        if fault.do == "corrupt" or (fault.do == "loss" and fault.rate < 1):
            expected.outcomes |= FAILURES


def _follow(exchange: Exchange, faults: Sequence[Active]) -> Expected:
    """Follow each packet of an exchange from point to point, until one is stopped."""
    expected = Expected()
    packets = [Packet(False, exchange.size), Packet(True, exchange.size)]
    if exchange.protocol == "tcp" and exchange.opens:
        packets = [Packet(False, 0), Packet(True, 0), *packets]
    for packet in packets:
        for point in _points(exchange, is_reply=packet.is_reply):
            here = [active for active in faults if active.forgotten_by != point.host]
            met = [active for active in here if _covers(active.fault, point, exchange.route.port)]
            stopping = [active.fault for active in met if _stops(active, exchange, packet)]
            silence = UNANSWERED if packet.is_reply and packet.size else LOST
            for fault in stopping:
                expected.outcomes.add(REFUSED if _tells_client(fault, point, exchange, packet) else silence)
                if (fault.mode, silence, exchange.protocol) == ("reject", UNANSWERED, "tcp"):
                    expected.outcomes.add(REFUSED)  # if the server was reset, and the client retransmits
            _add_effects(expected, [active.fault for active in met], packet)
            if stopping:
                return expected
    expected.outcomes.add(ANSWERED)
    return expected


def dropped_hosts(faults: Sequence[Fault]) -> set[tuple[str, str]]:
    """Return each (host, peer that it drops) if the faults last: the section "Long partitions"."""
    total = [
        fault
        for fault in faults
        if (fault.do, fault.flows) == ("partition", "all") or (fault.do, fault.rate) == ("loss", 1)
    ]
    without_store = {host for fault in total if "store" in fault.planes for host in fault.on or HOSTS}

    def can_talk(*pair: str) -> bool:
        points = [Point("control", host, way, peer) for host, peer in permutations(pair) for way in (OUT, IN)]
        return not any(_covers(fault, point) for fault in total for point in points)

    return {
        (host, peer)
        for host, peer, third in permutations(HOSTS)
        if not (can_talk(host, peer) or (can_talk(host, third) and can_talk(third, peer)))
        or (peer in without_store and host not in without_store)
    }


def lacks_tunnel(route: Route, dropped: Collection[tuple[str, str]]) -> bool:
    """Return whether a route needs a tunnel that one of its ends has removed."""
    return any(pair in dropped for leg in route.legs if leg.plane == "data" for pair in permutations(leg[:2]))


def expect(
    exchange: Exchange, faults: Sequence[Active], dropped: Collection[tuple[str, str]] = ()
) -> Expected:
    """Return what may happen to an exchange while these faults are in force, and hosts have dropped peers."""
    route = exchange.route
    if lacks_tunnel(route, dropped):
        return Expected(set(FAILURES), is_touched=True)
    points = _points(exchange, is_reply=False) + _points(exchange, is_reply=True)
    faults = [
        active for active in faults if any(_covers(active.fault, point, route.port) for point in points)
    ]
    expected = _follow(exchange, faults)
    expected.is_touched = bool(faults)
    forgotten = [active.fault for active in faults if active.forgotten_by in route.hosts]
    if any(fault.to for fault in forgotten):  # the other container's host may still apply it
        return Expected({ANSWERED, *FAILURES}, is_touched=True)
    if route.is_proxied and exchange.protocol == "tcp":  # the proxy has a handshake of its own
        expected.shortest_s = _follow(exchange._replace(opens=False), faults).shortest_s
    # It is open how an exchange fails if a second fault can stop the error, or if ARP or a proxy is stopped.
    rejects_twice = len(faults) > 1 and any(active.fault.mode == "reject" for active in faults)
    if ANSWERED not in expected.outcomes and (rejects_twice or forgotten or route.is_proxied):
        expected.outcomes |= FAILURES
    return expected
