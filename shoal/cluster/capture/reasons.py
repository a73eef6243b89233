"""Explains why a packet took each step of its path, from what its node has recorded.

Each row below shows what happened to the packet, and the information that explains that step:

    sent            the rule of NAT, the relay of docker-proxy, or the task that a load balancer chose
    answered        the neighbor (ARP) entry that supplied the answer
    into a tunnel   the forwarding entry that says which node has the destination MAC address
    delivered       the forwarding entry that says which bridge port has the destination MAC address
    dropped         the reason for the drop, such as a firewall rule
"""

from collections.abc import Mapping

from shoal.cluster.capture.hops import HOST, Hop
from shoal.cluster.capture.packets import MEANINGS
from shoal.node.datapath.drops import DropReason
from shoal.node.datapath.ipvlan import source_and_destination_ips
from shoal.node.model.address import BROADCAST_MAC, format_ip, format_mac, join_address_and_port
from shoal.node.model.capture import DecisionKind, FlowDecision
from shoal.node.stack.translation.flow import Flow
from shoal.node.wire import ipv4

RULES = {
    drop.value
    for drop in (
        DropReason.ISOLATED_NETWORKS,
        DropReason.INTERNAL_NETWORK,
        DropReason.NOT_PUBLISHED,
        DropReason.PORT_CLOSED,
        DropReason.PORT_ISOLATED,
    )
}
"""The drop reasons that come from a host's firewall."""


def explain_hop(hop: Hop, nodes: Mapping[str, str]) -> str:
    """Return the rule, table row or drop reason behind a hop, or "".

    ``nodes`` has the names of the nodes by underlay address.
    """
    if hop.loss:
        return ("firewall: " if hop.verdict in RULES else "") + MEANINGS.get(hop.verdict, "")
    if hop.decision is not None:
        return _explain_rewrite(hop, hop.decision)
    outer = hop.point.outer
    match hop.point.stage:
        case "transmit" if hop.previous is not None:
            return f"routed by {'the host' if hop.sandbox == HOST else hop.sandbox}"
        case "answer":
            address, owner = format_ip(hop.frame[28:32]), format_mac(hop.frame[22:28])
            return f"neighbour row: {address} has {owner}; the host answers by itself"
        case "encapsulate":
            spare = f"; a copy was dropped ({hop.verdict})" if hop.verdict else ""
            return _explain_departure(hop, nodes) + spare
        case "receive" if outer is not None and hop.point.segment:
            return f"VNI {outer.vni} is the network {hop.point.segment}"
        case "deliver":
            return _explain_delivery(hop)
    return ""


def _explain_departure(hop: Hop, nodes: Mapping[str, str]) -> str:
    to_all, mac = hop.frame[0] & 1, format_mac(hop.frame[0:6])
    if (outer := hop.point.outer) is not None:
        why = "a broadcast: to" if to_all else f"forwarding row: {mac} is on"
        return f"{why} {nodes.get(outer.destination, outer.destination)}"
    if to_all:
        return f"{_describe_group_address(hop)}: to every host"
    if hop.copies > 1 or hop.verdict:
        return f"no forwarding row has {mac}: to every host"
    return f"no port of this host has {mac}"


def _explain_delivery(hop: Hop) -> str:
    frame, point = hop.frame, hop.point
    if frame[0] & 1:
        return f"{_describe_group_address(hop)}: to every port"
    if hop.sandbox == HOST and frame[0:6] == frame[6:12]:
        return "ipvlan in mode l3: the host routes it"
    if not hop.is_at_addressee:
        return ""
    if point.is_ipvlan and (address := source_and_destination_ips(frame)[1]):
        return f"ipvlan row of {point.segment}: {format_ip(address)} is behind this port"
    return f"forwarding row of {point.segment}: {point.port_mac} is behind this port"


def _describe_group_address(hop: Hop) -> str:
    return "a broadcast" if hop.frame[0:6] == BROADCAST_MAC else "a multicast"


def _explain_rewrite(hop: Hop, decision: FlowDecision) -> str:
    before, after = hop.original_flow, hop.packet.flow
    came = _format_flow(before) if decision.before else "a call from your machine"
    if hop.is_from_docker_proxy:
        return f"docker-proxy: it relays {came} as {_format_flow(after)}"
    if decision.is_new and decision.kind == DecisionKind.BALANCER:
        task = format_ip(after.destination[0])
        if decision.tasks > 1:
            return f"balancer: {decision.service} has {decision.tasks} tasks, and it is the turn of {task}"
        return f"balancer: {task} is the only task of {decision.service}"
    if decision.kind == DecisionKind.PROXY:  # the routing mesh, whose balancer has the published port too
        rule = "conntrack row" if decision.is_reply else f"DNAT rule of port {after.destination[1]}"
    elif not decision.is_new:
        rule = "the balancer's connection row" if decision.kind == DecisionKind.BALANCER else "conntrack row"
    elif decision.kind == DecisionKind.DNAT:
        rule = f"DNAT rule of port {before.destination[1]}"
    else:
        rule = f"{decision.kind.upper()} rule"
    return f"{rule}, translation: {came} became {_format_flow(after)}"


def _format_flow(flow: Flow) -> str:
    ends = flow.source, flow.destination
    if flow.protocol == ipv4.PROTOCOL_ICMP:
        return " > ".join(format_ip(address) for address, _ in ends)
    return " > ".join(join_address_and_port(format_ip(address), port) for address, port in ends)
