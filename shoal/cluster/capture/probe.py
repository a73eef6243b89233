"""Finds the ping or connection of `shoal trace` among all hops, with the ARP that its packets needed."""

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from shoal.cluster.capture.connection import begins_connection
from shoal.cluster.capture.hops import Hop, Role
from shoal.cluster.capture.paths import PathBuilder
from shoal.node.model.address import format_ip
from shoal.node.wire import icmp, ip, ipv4

PING_BYTES = 61
"""The payload size that identifies the ping of a trace. No program uses it by default."""


@dataclass(frozen=True, slots=True)
class Probe:
    """What is known of the traced packet before it is sent."""

    node: str
    sandbox: str
    address: bytes
    next_hop: bytes
    port: int | None = None
    """The port of a connection; None for a ping."""
    source_port: int = 0
    """0 if the sender cannot choose it."""

    def find(self, hops: Sequence[Hop], *, has_succeeded: bool) -> list[Hop]:
        """Return the hops that can be the first of the traced packet."""
        found = [hop for hop in hops if self._matches(hop)]
        closed = [hop for hop in found if any(other.packet.role is Role.CLOSES for other in hop.siblings)]
        return closed if closed and has_succeeded else found  # nc closes its connection before it exits

    def _matches(self, hop: Hop) -> bool:
        if (hop.node, hop.sandbox, hop.packet.role) != (self.node, self.sandbox, Role.OPENS):
            return False
        protocol, (_, source_port), (address, port) = hop.original_flow
        if not begins_connection(hop) or address != self.address:
            return False
        if protocol == ipv4.PROTOCOL_ICMP:
            head = ip.peek_ip_header_in_frame(hop.frame)
            size = head.total_bytes - head.payload_at - icmp.HEADER_BYTES if head else 0
            return self.port is None and size == PING_BYTES
        if self.source_port:
            return (source_port, port) == (self.source_port, self.port)
        sent = (other.packet.role for other in hop.siblings if other.point.is_outgoing)
        return port == self.port and Role.CARRIES not in sent


def address_resolution(
    probe: Probe, own: Collection[Hop], hops: Sequence[Hop], paths: PathBuilder
) -> set[Hop]:
    """Return the hops of ARP and neighbour discovery in which senders ask for the next hops of ``own``."""
    needed_until: dict[tuple[str, str, bytes], float] = {}

    def need(node: str, sandbox: str, addresses: Collection[bytes], until: float) -> None:
        for address in addresses:
            key = node, sandbox, address
            needed_until[key] = min(until, needed_until.get(key, math.inf))

    sent = (hop.number for hop in own if hop.node == probe.node)
    need(probe.node, probe.sandbox, [probe.next_hop], min(sent, default=math.inf))
    for hop in own:
        flow = hop.packet.flow
        if hop.point.stage == "transmit":
            need(hop.node, hop.sandbox, {flow.destination[0], *paths.next_hops(hop.node, flow)}, hop.number)
        elif hop.packet.role is Role.OPENS and _is_stuck(hop):
            for way in (flow, flow.reversed):
                need(hop.node, hop.sandbox, {way.destination[0], *paths.next_hops(hop.node, way)}, math.inf)

    def is_needed(hop: Hop, role: Role, address: bytes) -> bool:
        return hop.packet.role is role and hop.number < needed_until.get((hop.node, hop.sandbox, address), 0)

    questions = [
        hop
        for hop in hops
        if hop.point.stage == "transmit"
        and is_needed(hop, Role.ASKS_NEIGHBOR, hop.packet.flow.destination[0])
    ]
    asked = {(hop.node, hop.sandbox, hop.packet.flow.reversed) for hop in questions}
    replies = [
        hop.way_here()[0]
        for hop in hops
        if is_needed(hop, Role.TELLS_NEIGHBOR, hop.packet.flow.source[0])
        and (hop.node, hop.sandbox, hop.packet.flow) in asked
    ]
    return {hop for first in (*questions, *replies) for hop in first.tree()}


def _is_stuck(hop: Hop) -> bool:
    """Whether a sandbox has got a packet, and has neither forwarded, dropped nor accepted it."""
    is_accepted = any(other.packet.role in (Role.ACCEPTS, Role.RESETS) for other in hop.siblings)
    is_addressee = hop.is_at_addressee or not hop.point.port_mac
    return hop.point.stage == "deliver" and is_addressee and not (hop.following or hop.verdict or is_accepted)


def describe_unanswered_arp(
    hops: Sequence[Hop], destination: str, *, is_free_of_faults: bool = True, cut_off: Sequence[str] = ()
) -> str:
    """Describe the ARP request or neighbour solicitation that got no reply; "" if there is none.

    ``is_free_of_faults`` says that no fault can have kept the reply away. ``cut_off`` are the hosts that a
    partition leaves without a majority.
    """
    asked: dict[bytes, Hop] = {}
    for hop in hops:
        if hop.packet.role is Role.TELLS_NEIGHBOR:
            asked.pop(hop.packet.flow.source[0], None)
        elif hop.packet.role is Role.ASKS_NEIGHBOR and hop.point.stage == "transmit":
            asked[hop.packet.flow.destination[0]] = hop
    if not asked:
        return ""
    packed, hop = asked.popitem()
    address, protocol = format_ip(packed), "ARP" if len(packed) == 4 else "neighbour discovery"
    who = f"nobody at {hop.point.interface} of {hop.node} answers {protocol} for {address}"
    if address == destination and is_free_of_faults and cut_off:
        return (
            f"{who}: no host or container within reach has this address. A partition cuts off "
            f"{', '.join(cut_off)}, and hosts remove the rows of the containers on the other side"
        )
    if address == destination:
        return f"{who}: no host or container there has this address" if is_free_of_faults else who
    return f"{who}, the next hop of {hop.node} to {destination}"
