"""Describes a connection for the page: its ends by name, its fate, and the headers at each step."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from msgspec.structs import replace

from shoal.cluster.capture.connection import Connection, begins_connection
from shoal.cluster.capture.hops import HOST, Hop, Role
from shoal.cluster.capture.reasons import explain_hop
from shoal.node.internet.uplink import NAME as UPLINK
from shoal.node.model.address import format_ip, format_mac, join_address_and_port
from shoal.node.model.capture import Outer
from shoal.node.swarm.address_book import LAN
from shoal.node.topology import REAL_MACHINE
from shoal.node.wire import ip, ipv4
from shoal.testbed.packets import describe_layers
from shoal.web.calls import EPHEMERAL_FROM
from shoal.web.journal import ClusterEventJournal

STEPS_MAX = 80
VERBS = {
    "transmit": "sent by",
    "answer": "answered by the host, for",
    "encapsulate": "put into",
    "receive": "taken from",
    "deliver": "delivered to",
    "drop": "dropped at",
}
_ON_A_PARENT = ("macvlan", "ipvlan")
"""The drivers whose networks have no segment of their own."""


class Summary(NamedTuple):
    """A connection's line in the page's list."""

    caller: str
    callee: str
    what: str
    fate: str
    lost: str
    """The drop reason, if the fate is a drop."""
    has_direction: bool = True
    """Whether it is known which end has called. If not, the ends are in alphabetical order."""


@dataclass(frozen=True, slots=True)
class ConnectionDescriber:
    """Describes hops with the names and addresses of the page's drawing.

    ``nodes()`` returns the names of the nodes by underlay address.
    """

    journal: ClusterEventJournal
    nodes: Callable[[], Mapping[str, str]]

    def summarize(self, connection: Connection) -> Summary:
        """Return who has called whom, and what became of it."""
        first, last = connection.request[0], connection.parts[-1]
        protocol, _, (_, port) = first.original_flow
        what = {ipv4.PROTOCOL_TCP: f"TCP {port}", ipv4.PROTOCOL_UDP: f"UDP {port}"}.get(protocol, "ping")
        caller = REAL_MACHINE if _is_call_of_machine(first) else _name_at(first)
        if not _is_opening(first):
            one, other = sorted((caller, self._callee(last)))
            what = (
                "TCP data" if protocol == ipv4.PROTOCOL_TCP else "UDP data"
            )  # either port may be a client's
            return Summary(one, other, what, *_fate_of(last), has_direction=False)
        return Summary(caller, self._callee(last), what, *_fate_of(last))

    def _callee(self, connection: Connection) -> str:
        last = connection.request[-1]
        answer = connection.answer[0] if connection.answer else None
        is_own_answer = (
            answer and answer.siblings is last.siblings and answer.packet.role is not Role.REPORTS_ERROR
        )
        if is_own_answer and last.point.stage == "deliver":
            return _name_at(last)
        address, networks = format_ip(last.packet.flow.destination[0]), self.networks_of(last)
        for node, host in self.journal.latest_values_by_key("host").items():
            if address in (host["address"], host["address6"]):
                return node
            for name in host["networks"].keys() & networks:
                if node == last.node or host["networks"][name].driver != "bridge":
                    for container in host["containers"]:
                        if address in (container.addresses.get(name), container.addresses6.get(name)):
                            return str(container.name)
        return address

    def describe(self, connection: Connection, summary: Summary, gaps: list[str]) -> dict[str, Any]:
        """Return the journal's record of a connection."""
        there, back = ("Request", "Answer") if summary.has_direction else ("Packet", "Packet back")
        steps = [
            (
                f"{title} of docker-proxy"
                if part is not connection and part.request[0].is_from_docker_proxy
                else title,
                hop,
            )
            for part in connection.parts
            for title, way in ((there, part.request), (back, part.answer))
            for hop in way
        ]
        if len(steps) > STEPS_MAX:
            gaps = [*gaps, f"only the first {STEPS_MAX} of {len(steps)} steps are kept"]
        return {
            **summary._asdict(),
            "gaps": gaps,
            "steps": [self._step(title, hop) for title, hop in steps[:STEPS_MAX]],
        }

    def _step(self, title: str, hop: Hop) -> dict[str, Any]:
        after = self._headers(hop, in_tunnel=hop.point.stage != "receive")
        before = hop.previous and self._headers(hop.previous, in_tunnel=hop.previous.point.stage != "receive")
        if before is None and hop.original_flow != hop.packet.flow:
            _, source, destination = hop.original_flow
            before = [
                "",
                "",
                "",
                *(join_address_and_port(format_ip(at), n) for at, n in (source, destination)),
                "",
            ]
        return {
            "part": title,
            "node": hop.node,
            "network": self.networks_of(hop)[-1],
            "sandbox": hop.sandbox,
            "stage": hop.point.stage,
            "text": f"{VERBS[hop.point.stage]} {hop.point.interface}",
            "packet": describe_layers(hop.frame)[-1],
            "reason": explain_hop(hop, self.nodes()),
            "lost": hop.loss,
            "before": before,
            "after": after,
        }

    def _headers(self, hop: Hop, *, in_tunnel: bool) -> list[str]:
        """Return the values for the columns of page/connections.js."""
        head = ip.peek_ip_header_in_frame(hop.frame)
        assert head is not None, "only IP packets have connections"
        ends = [format_ip(head.source), format_ip(head.destination)]
        if head.ports:
            ends = [join_address_and_port(*end) for end in zip(ends, head.ports, strict=True)]
        tunnel = f"VLAN {hop.point.vlan}" if in_tunnel and hop.point.vlan else ""
        if in_tunnel and hop.point.outer is not None:
            outer = self.with_lan_addresses(hop.point.outer)
            carrier = "ESP" if outer.is_sealed else f"UDP {outer.udp_port}"
            tunnel = f"{outer.source} > {outer.destination}, {carrier}, VXLAN VNI {outer.vni}"
        return [tunnel, format_mac(hop.frame[6:12]), format_mac(hop.frame[0:6]), *ends, str(head.ttl)]

    def with_lan_addresses(self, outer: Outer) -> Outer:
        """Give a tunnel the addresses on the hosts' cards, instead of those of the hosts' processes."""
        nodes = self.nodes()
        source, destination = (
            (self.journal.get("host", nodes.get(end, "")) or {}).get("address") or end
            for end in (outer.source, outer.destination)
        )
        return replace(outer, source=source, destination=destination)

    def networks_of(self, hop: Hop) -> list[str]:
        """Return the networks that a hop is in. That of a macvlan is in the LAN too, which comes first."""
        segment = hop.point.segment.partition("/")[0]
        known = (self.journal.get("host", hop.node) or {}).get("networks", {})
        if segment in known:
            return [segment]
        by_subnet = [
            name
            for name, network in known.items()
            if (network.driver in _ON_A_PARENT or not segment)  # a drop can lack its segment
            and any(_is_in(end[0], network.subnet) for end in hop.packet.flow[1:])
        ]
        if segment and by_subnet and _joins_only_hosts(hop):  # a macvlan often has the LAN's subnet
            return [segment]
        return [segment, *by_subnet] if segment else by_subnet or [LAN]


@lru_cache(1024)
def _is_in(address: bytes, subnets: str) -> bool:
    if not address or not subnets:
        return False
    return any(ip_address(address) in ip_network(subnet, strict=False) for subnet in subnets.split(", "))


def _joins_only_hosts(hop: Hop) -> bool:
    """Whether a host has sent this frame, and no container has got it."""
    sent = next((other for other in reversed(hop.way_here()) if other.point.stage == "transmit"), hop)
    return sent.sandbox == HOST and sent.last(in_one_network=True).sandbox in (HOST, "")


def _is_opening(hop: Hop) -> bool:
    """Whether a packet opens its connection. Of UDP, the first does, unless its ports are a reply's."""
    protocol, (_, source_port), (_, port) = hop.original_flow
    if protocol == ipv4.PROTOCOL_UDP:
        return begins_connection(hop) and not source_port < EPHEMERAL_FROM <= port
    return hop.packet.role is Role.OPENS


def _is_call_of_machine(hop: Hop) -> bool:
    """Whether the user's machine has begun a connection. The internet shares its uplink, but begins none."""
    is_proxied_by_older_node = hop.decision is not None and not hop.decision.before
    return is_proxied_by_older_node or (hop.sandbox == UPLINK and _is_opening(hop))


def _name_at(hop: Hop) -> str:
    return hop.node if hop.sandbox == HOST else hop.sandbox


def _fate_of(connection: Connection) -> tuple[str, str]:
    lost = connection.request[-1].verdict
    if connection.has_answer:
        fates = {Role.RESETS: "refused", Role.REPORTS_ERROR: "unreachable"}
        fate = fates.get(connection.answer[-1].packet.role)
        if fate or not lost:
            first = connection.request[0]
            return fate or ("answered" if first is first.siblings[0] else "answered after a retry"), lost
    if lost:
        return "dropped", lost
    if connection.answer and (lost := connection.answer[-1].verdict):
        return "answer dropped", lost
    return "no answer seen", ""
