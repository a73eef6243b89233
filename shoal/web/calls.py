"""Works out from captured TCP segments which containers connect to each other, for the live page."""

from ipaddress import ip_address

from shoal.node.wire import tcp
from shoal.node.wire.tcp_head import TcpHeaderFields, peek_tcp_header
from shoal.web.journal import ClusterEventJournal

CALLS_MAX = 200
"""Beyond this number, a new call replaces the oldest."""
EPHEMERAL_FROM = 32_768
"""The first port that Linux chooses for a client (ip_local_port_range in ip(7))."""


def record_tcp_connection(journal: ClusterEventJournal, node: str, network: str, frame: bytes) -> None:
    """Record which container connects to which server and port, based on a frame that ``node`` sent.

    The frame is ignored unless it is a TCP segment from the client side, and its sender is a known container.
    """
    if (segment := peek_tcp_header(frame)) is None or not _is_from_client(segment):
        return
    source, destination = (str(ip_address(address)) for address, _ in (segment.source, segment.destination))
    _, port = segment.destination
    names = _container_names_by_address(journal, node, network)
    if source not in names:
        return
    caller, callee = names[source], names.get(destination, destination)
    journal.record_state(
        "call", f"{caller} {callee} {port}", {"caller": caller, "callee": callee, "port": port}
    )
    if len(calls := journal.latest_values_by_key("call")) > CALLS_MAX:
        journal.record_state("call", next(iter(calls)), None)


def _is_from_client(segment: TcpHeaderFields) -> bool:
    if segment.flags & tcp.SYN:
        return not segment.flags & tcp.ACK
    # Only the ports tell the client of a connection that was open before the capture.
    return segment.destination[1] < EPHEMERAL_FROM <= segment.source[1]


def _container_names_by_address(journal: ClusterEventJournal, node: str, network: str) -> dict[str, str]:
    """Map the IP addresses in a network to container names.

    Containers on ``node`` take precedence, because the bridges of different hosts use the same subnets.
    """
    hosts = sorted(journal.latest_values_by_key("host").items(), key=lambda item: item[0] == node)
    return {
        addresses[network]: container.name
        for _, host in hosts
        for container in host["containers"]
        for addresses in (container.addresses, container.addresses6)
        if network in addresses
    }
