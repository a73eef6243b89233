"""Records who calls whom, from the TCP segments of watched networks."""

from __future__ import annotations

import struct
from ipaddress import ip_address

from shoal.node.wire import ethernet, ipv4, tcp
from shoal.web.journal import Journal

CALLS_MAX = 200
"""Beyond this number, a new call replaces the oldest."""
EPHEMERAL_FROM = 32_768
"""The first port that Linux chooses for a client (ip_local_port_range in ip(7))."""
_PORTS_AND_FLAGS = struct.Struct("!HH9xB")


def record_call(journal: Journal, node: str, network: str, frame: bytes) -> None:
    """Record the call that a frame shows, if a container on ``node`` has sent it as a client."""
    if (request := _request(frame)) is None:
        return
    source, destination, port = request
    names = _names(journal, node, network)
    if source not in names:
        return
    caller, callee = names[source], names.get(destination, destination)
    journal.set("call", f"{caller} {callee} {port}", {"caller": caller, "callee": callee, "port": port})
    if len(calls := journal.all("call")) > CALLS_MAX:
        journal.set("call", next(iter(calls)), None)


def _request(frame: bytes) -> tuple[str, str, int] | None:
    """Return the addresses and the server's port of a client's segment. The frame may be truncated."""
    packet = frame[ethernet.HEADER_BYTES :]
    if len(packet) < 40:  # the least that has a TCP header
        return None
    if ethernet.ethertype(frame) == ethernet.TYPE_IPV4:
        is_later_fragment = int.from_bytes(packet[6:8]) & 0x1FFF
        if is_later_fragment:
            return None
        protocol, source, destination = packet[9], packet[12:16], packet[16:20]
        segment = packet[4 * (packet[0] & 0xF) :]
    elif ethernet.ethertype(frame) == ethernet.TYPE_IPV6:
        protocol, source, destination, segment = packet[6], packet[8:24], packet[24:40], packet[40:]
    else:
        return None
    if protocol != ipv4.PROTOCOL_TCP or len(segment) < _PORTS_AND_FLAGS.size:
        return None
    source_port, port, flags = _PORTS_AND_FLAGS.unpack_from(segment)
    # Only the ports tell the client of a connection that was open before the capture.
    is_client = not flags & tcp.ACK if flags & tcp.SYN else port < EPHEMERAL_FROM <= source_port
    return (str(ip_address(source)), str(ip_address(destination)), port) if is_client else None


def _names(journal: Journal, node: str, network: str) -> dict[str, str]:
    """Return the container of each address. Those of ``node`` win, because hosts' bridges share subnets."""
    hosts = sorted(journal.all("host").items(), key=lambda item: item[0] == node)
    return {
        addresses[network]: container.name
        for _, host in hosts
        for container in host["containers"]
        for addresses in (container.addresses, container.addresses6)
        if network in addresses
    }
