"""Explains why a packet took each step of its path, using the network tables of the node that handled it.

Each row below shows what happened to the packet, and the information that explains that step:

    sent            the container's route, any NAT by its host, and the task that a load balancer chose
    answered        the neighbor (ARP) entry that supplied the answer
    into a tunnel   the forwarding entry that says which node has the destination MAC address
    delivered       the forwarding entry that says which bridge port has the destination MAC address
    dropped         the reason for the drop, such as a firewall rule
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address

from shoal.cluster.capture.packets import MEANINGS
from shoal.cluster.capture.walk import HOST, PacketTraceStep, ip_packet_in_frame, is_hop_at_balancer
from shoal.node.datapath.drops import DropReason
from shoal.node.datapath.ipvlan import source_and_destination_ips
from shoal.node.model.address import BROADCAST_MAC, format_ip, format_mac, join_address_and_port
from shoal.node.model.status import ForwardingRow, SegmentTables
from shoal.node.wire import ipv4, tcp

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


@dataclass(frozen=True, slots=True)
class ClusterForwardingTables:
    """The data needed to explain a traced packet's path: all nodes' tables, and the sender's IP route."""

    tables: Mapping[str, Sequence[SegmentTables]]
    """The tables of each node's network segments, keyed by node name."""
    nodes: Mapping[str, str]
    """Node names by underlay address."""
    route: str = ""


def explain_packet_hops(steps: Sequence[PacketTraceStep], known: ClusterForwardingTables) -> list[str]:
    """Return, for each hop of a traced packet, the route, table entry or drop reason behind it, or ""."""
    texts, last_received = [], dict[tuple[str, str], ipv4.Packet]()
    """The last packet that each host and balancer received."""
    for number, step in enumerate(steps):
        packet = ip_packet_in_frame(step.frame)
        text = _explain_packet_hop(step, known)
        translates = step.point.interface.startswith(HOST) or is_hop_at_balancer(step)
        place = step.node, step.point.interface.partition(" ")[0]
        if packet is not None and step.point.stage == "transmit":
            if number == 0 or not any(ip_packet_in_frame(before.frame) for before in steps[:number]):
                text = text or known.route
            elif translates and place in last_received:
                rows = known.tables.get(step.node, ())
                text = (
                    text
                    or _explain_balancer_choice(last_received[place], packet, rows)
                    or _describe_nat_or_routing(last_received[place], packet)
                )
        if packet is not None and translates and step.point.stage == "deliver":
            last_received[place] = packet
        texts.append(text)
    return texts


def _explain_packet_hop(step: PacketTraceStep, known: ClusterForwardingTables) -> str:
    if step.verdict:
        by = "firewall: " if step.verdict in RULES else ""
        return by + MEANINGS.get(step.verdict, "")
    to_all = bool(step.frame[0] & 1)
    mac = format_mac(step.frame[0:6])
    match step.point.stage:
        case "answer":
            address, owner = format_ip(step.frame[28:32]), format_mac(step.frame[22:28])
            return f"neighbour row: {address} has {owner}; no ARP question is necessary"
        case "encapsulate":
            if step.point.outer is None:
                return f"{_describe_group_address(step)}: to every host" if to_all else ""
            outer = step.point.outer
            where = known.nodes.get(outer.destination, outer.destination)
            why = "a broadcast: to" if to_all else f"forwarding row: {mac} is on"
            if outer.is_sealed:
                return f"{why} {where}; ESP {outer.source} > {outer.destination}, VNI {outer.vni}"
            ends = f"{outer.source} > {outer.destination}:{outer.udp_port}"
            return f"{why} {where}; UDP {ends}, VNI {outer.vni}"
        case "deliver" if to_all:
            return f"{_describe_group_address(step)}: to every port"
        case "deliver" if shared := _explain_ipvlan_delivery(known.tables.get(step.node, ()), step):
            return shared
        case "deliver":
            segment, row = _find_forwarding_row(known.tables.get(step.node, ()), mac)
            return f"forwarding row of {segment}: {mac} is behind this port" if row is not None else ""
    return ""


def _explain_ipvlan_delivery(tables: Sequence[SegmentTables], step: PacketTraceStep) -> str:
    """Return the explanation that `shoal trace` shows for a packet's hop on an ipvlan network.

    Either the destination IP address selected the port, or the host routed the packet in L3 mode. Return ""
    for any other hop.
    """
    frame, packed = step.frame, source_and_destination_ips(step.frame)[1]
    if step.point.interface.startswith(HOST):
        return "ipvlan in mode l3: the host routes it" if frame[0:6] == frame[6:12] else ""
    address, mac = str(ip_address(packed)) if packed else "", format_mac(frame[0:6])
    for table in tables:
        if any(port.mac == mac and address in port.addresses for port in table.ports):
            return f"ipvlan row of {table.segment}: {address} is behind this port"
    return ""


def _describe_group_address(step: PacketTraceStep) -> str:
    return "a broadcast" if step.frame[0:6] == BROADCAST_MAC else "a multicast"


def _find_forwarding_row(tables: Sequence[SegmentTables], mac: str) -> tuple[str, ForwardingRow | None]:
    for table in tables:
        for row in table.forwarding:
            if row.mac == mac:
                return table.segment, row
    return "", None


def _explain_balancer_choice(
    incoming: ipv4.Packet, outgoing: ipv4.Packet, tables: Sequence[SegmentTables]
) -> str:
    """Explain why a load balancer chose this task; "" unless the packet is a TCP SYN to a service."""
    if outgoing.protocol != ipv4.PROTOCOL_TCP or outgoing.payload[13] & (tcp.SYN | tcp.ACK) != tcp.SYN:
        return ""
    task, port = format_ip(outgoing.destination), int.from_bytes(incoming.payload[2:4], "big")
    called = {format_ip(incoming.destination), f"{port}/tcp"}
    for table in tables:
        rows = [row for row in table.back_ends if row.called in called]
        if task in (row.task for row in rows):
            active_tasks = [row.task for row in rows if row.takes_new]
            return (
                f"balancer: {rows[0].service} has {len(active_tasks)} tasks, and it is the turn of {task}"
                if len(active_tasks) > 1
                else f"balancer: {task} is the only task of {rows[0].service}"
            )
    return ""


def _describe_nat_or_routing(incoming: ipv4.Packet, outgoing: ipv4.Packet) -> str:
    """Describe the NAT or routing that a host applied to a packet; "" if it did neither."""
    if {incoming.source, incoming.destination} == {outgoing.source, outgoing.destination}:
        return (
            "routed by the host" if incoming.source == outgoing.source and outgoing.ttl < incoming.ttl else ""
        )
    if outgoing.ttl >= incoming.ttl:
        return ""  # a packet of the host itself, such as an ICMP error
    return f"translation: {_format_flow(incoming)} became {_format_flow(outgoing)}"


def _format_flow(packet: ipv4.Packet) -> str:
    ends = [format_ip(packet.source), format_ip(packet.destination)]
    if packet.protocol in (ipv4.PROTOCOL_TCP, ipv4.PROTOCOL_UDP) and len(packet.payload) >= 4:
        ports = (int.from_bytes(packet.payload[at : at + 2], "big") for at in (0, 2))
        ends = [join_address_and_port(address, port) for address, port in zip(ends, ports, strict=True)]
    return " > ".join(ends)
