"""Extracts the path of one packet and its replies from the capture of a whole cluster.

First, the packets of other pings and connections are filtered out. NAT changes a packet's addresses, so the
rest is matched by time: frames with the same timestamp on one node have the same cause. Each address pair
seen at the same instant as the traced packet therefore belongs to its path too.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from shoal.cluster.capture.packets import is_same_frame_reported_again
from shoal.node.model.capture import CapturedFrames, CapturePoint
from shoal.node.model.network import BALANCER_PREFIX, INGRESS_SANDBOX
from shoal.node.model.times import NANOSECONDS
from shoal.node.wire import discovery, ethernet, icmp, ip, ipv4, tcp

PASSES = 3
"""How often to repeat the search with newly found addresses. A packet passes NAT only a few times."""
PING_BYTES = 61
"""The payload size that identifies the ping of a trace. No program uses it by default, and NAT keeps it."""
HOST = "host "
"""Prefix of the interfaces of a host."""
Ends = frozenset[bytes]
"""A packet's source and destination addresses, unordered."""
Connection = frozenset[tuple[bytes, int]]
"""The address and port of both ends of a TCP connection."""


@dataclass(frozen=True, slots=True)
class PacketTraceStep:
    """One hop in a packet trace: a frame, where and when it was captured, and whether it was dropped."""

    node: str
    at_ns: int
    """Time of the monotonic clock, which all nodes of a machine share."""
    point: CapturePoint
    frame: bytes
    verdict: str = ""
    """The drop reason, if it was dropped."""


def trace_steps_from_frames(node: str, caught: CapturedFrames) -> list[PacketTraceStep]:
    """Convert a node's captured frames to the steps (hops) of a packet trace.

    The report of a dropped frame is not a separate step: it sets the drop reason of that frame's step.
    """
    steps: list[PacketTraceStep] = []
    for at, point, _, frame in caught.iter_frames():
        at_ns = round(at * NANOSECONDS)
        before = steps[-1] if steps else None
        if (
            before is not None
            and (before.at_ns, before.frame, before.point.interface) == (at_ns, frame, point.interface)
            and is_same_frame_reported_again(before.point, point)
        ):
            steps[-1] = replace(before, verdict=point.verdict or before.verdict)
            continue
        steps.append(PacketTraceStep(node, at_ns, point, frame, point.verdict))
    return steps


def select_traced_ping(steps: Iterable[PacketTraceStep]) -> list[PacketTraceStep]:
    """Select the captured hops that belong to the ping sent by `shoal trace`.

    The ping is recognised by its unusual payload size. Its reply, ICMP errors about it, and all non-IP frames
    such as ARP are kept too.
    """

    def is_traced_ping(head: ip.IpHeaderFields, payload: bytes) -> bool:
        is_echo = head.protocol == ipv4.PROTOCOL_ICMP and head.is_first and icmp.is_echo(payload, head.source)
        return is_echo and head.total_bytes - head.payload_at == icmp.HEADER_BYTES + PING_BYTES

    return [
        step
        for step in steps
        if (packet := _ip_packet_or_quoted_packet(step.frame)) is None or is_traced_ping(*packet)
    ]


def select_traced_connection(
    steps: Sequence[PacketTraceStep], node: str, container: str, target: bytes, port: int
) -> list[PacketTraceStep]:
    """Select the captured hops that belong to the TCP connection opened by `shoal trace`.

    This is taken to be the first connection from ``container`` to TARGET:PORT on which the container sends no
    data. NAT rewrites addresses, so the connection is recognised by its initial sequence number. All non-IP
    frames, such as ARP, are kept too.
    """
    subjects = [
        (step, _ip_packet_or_quoted_packet(step.frame)) for step in sorted(steps, key=lambda step: step.at_ns)
    ]
    opened: dict[Connection, bytes] = {}
    """The sequence number of each SYN."""
    candidates: dict[Connection, bool] = {}
    """The container's connections to the port, and whether they are without data."""
    for step, packet in subjects:
        if (
            packet is None
            or (connection := _tcp_connection_key(packet[0])) is None
            or len(packet[1]) < tcp.HEADER_BYTES
        ):
            continue
        head, segment = packet
        if segment[13] & (tcp.SYN | tcp.ACK) == tcp.SYN:
            opened.setdefault(connection, segment[4:8])
        is_sent = step.node == node and step.point.interface.startswith(f"{container} ")
        if (
            is_sent
            and connection in opened
            and head.ports
            and (head.destination, head.ports[1]) == (target, port)
        ):
            is_empty = head.total_bytes - head.payload_at <= (segment[12] >> 4) * 4
            candidates[connection] = candidates.get(connection, True) and is_empty
    number = next((opened[connection] for connection, is_empty in candidates.items() if is_empty), None)
    own = {connection for connection, syn_number in opened.items() if syn_number == number}
    connections = [(step, _tcp_connection_key(packet[0])) for step, packet in subjects if packet is not None]
    moments = {(step.at_ns, step.node) for step, connection in connections if connection in own}
    first = {connection: step for step, connection in reversed(connections) if connection in opened}
    own |= {  # docker-proxy opens a connection of its own
        connection
        for connection, step in first.items()
        if connection and step.point.interface.startswith(HOST) and (step.at_ns, step.node) in moments
    }
    return [step for step, packet in subjects if packet is None or _tcp_connection_key(packet[0]) in own]


def _ip_packet_or_quoted_packet(frame: bytes) -> tuple[ip.IpHeaderFields, bytes] | None:
    """Return the header fields and payload of the IP packet in an Ethernet frame, or None.

    For an ICMP error, return those of the original packet that is embedded in the error.
    """
    data = frame[ethernet.HEADER_BYTES :]
    if discovery.is_ipv6_discovery_frame(frame) or (head := ip.peek_ip_header_in_frame(frame)) is None:
        return None
    payload = data[head.payload_at :]
    if head.protocol == ipv4.PROTOCOL_ICMP and head.is_first and icmp.is_error(payload, head.source):
        data = payload[icmp.HEADER_BYTES :]
        if (quoted := ip.peek_ip_header(data)) is not None:
            return quoted, data[quoted.payload_at :]
    return head, payload


def _tcp_connection_key(head: ip.IpHeaderFields) -> Connection | None:
    if head.protocol != ipv4.PROTOCOL_TCP or head.ports is None:
        return None
    return frozenset(zip((head.source, head.destination), head.ports, strict=True))


def select_packet_path(
    steps: Iterable[PacketTraceStep], node: str, container: str, target: bytes
) -> list[PacketTraceStep]:
    """Return the captured hops of a container's packets to the IP address ``target``, and of the replies."""
    moments = [
        list(group)
        for _, group in groupby(
            sorted(steps, key=lambda step: (step.at_ns, step.node)), key=lambda step: (step.at_ns, step.node)
        )
    ]
    known: set[Ends] = {
        address_pair_of(step.frame)
        for moment in moments
        for step in moment
        if step.node == node
        and step.point.interface.startswith(f"{container} ")
        and target in address_pair_of(step.frame)
    }
    for _ in range(PASSES):
        known |= {
            address_pair_of(step.frame)
            for moment in moments
            if any(address_pair_of(other.frame) in known for other in moment)
            for step in moment
        } - {Ends()}
    return [step for moment in moments for step in moment if address_pair_of(step.frame) in known]


def steps_before_tcp_close(steps: list[PacketTraceStep]) -> list[PacketTraceStep]:
    """Return the hops of a packet trace up to, but not including, the first TCP FIN."""
    for number, step in enumerate(steps):
        packet = ip_packet_in_frame(step.frame)
        is_tcp = packet is not None and packet.protocol == ipv4.PROTOCOL_TCP
        if packet is not None and is_tcp and tcp.FIN & int.from_bytes(packet.payload[13:14], "big"):
            return steps[:number]
    return steps


def hop_names_on_request_path(steps: Iterable[PacketTraceStep], container: str, target: bytes) -> list[str]:
    """Return the places that a traced request passes, such as "web", "node-1", "tunnel", "node-2", "db"."""
    places, caller = [container], b""
    for step in steps:
        packet = ip_packet_in_frame(step.frame)
        if packet is None:
            continue  # requests of ARP and neighbour discovery are flooded
        caller = caller or packet.source
        if packet.source == target != caller:
            break  # this is the reply
        here = [step.node]
        if step.point.stage == "encapsulate":
            here.append("LAN" if step.point.outer is None else "tunnel")
        is_delivered = step.point.stage == "deliver" and not step.point.interface.startswith(HOST)
        if is_delivered:
            here.append(step.point.interface.rpartition(" ")[0])
        places += [place for place in here if place not in places]
        if is_delivered and not is_hop_at_balancer(step):
            break
    return places


def is_hop_at_balancer(step: PacketTraceStep) -> bool:
    """Return whether this hop of a traced packet was captured at the load balancer for swarm services."""
    return step.point.interface.startswith((f"{INGRESS_SANDBOX} ", BALANCER_PREFIX))


def ip_packet_in_frame(frame: bytes) -> ipv4.Packet | None:
    """Return the IP packet in a frame; None if it has no complete packet, or is IPv6 neighbour discovery."""
    return None if discovery.is_ipv6_discovery_frame(frame) else ip.parse_frame(frame)


def address_pair_of(frame: bytes) -> Ends:
    """Return the sender's and target's IP addresses in an IP, ARP or neighbour discovery frame.

    The result is empty for any other frame.
    """
    if discovery.is_ipv6_discovery_frame(frame):
        return Ends(discovery.sender_and_target(frame)) - {b""}
    if (head := ip.peek_ip_header_in_frame(frame)) is not None:
        return Ends((head.source, head.destination))
    if frame[12:14] == ethernet.ARP:
        return Ends((frame[28:32], frame[38:42]))
    return Ends()
