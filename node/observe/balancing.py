"""Reads the state of a node's load balancers: their tasks, and each task's number of connections."""

from collections import Counter
from collections.abc import Mapping

from ..model.address import format_ipv4
from ..model.status import BackEndRow
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..stack.translation.balancer import Balancer
from ..wire import ipv4

PROTOCOLS = {ipv4.PROTOCOL_TCP: "tcp", ipv4.PROTOCOL_UDP: "udp"}


def balancer_table_rows(balancer: Balancer, now: float) -> tuple[BackEndRow, ...]:
    """Return a load balancer's table: one row per task of each service, with its number of connections.

    The rows are sorted by service and address.
    """
    services = {format_ipv4(address): back_ends for address, back_ends in balancer.virtual.items()}
    for (protocol, port), (back_ends, _) in balancer.published.items():
        services[f"{port}/{PROTOCOLS[protocol]}"] = back_ends
    connections: Counter[tuple[str, bytes]] = Counter()
    for connection in balancer.unexpired_connections(now):
        address, port = connection.original.destination
        is_virtual = address in balancer.virtual
        called = format_ipv4(address) if is_virtual else f"{port}/{PROTOCOLS[connection.original.protocol]}"
        connections[called, connection.reply.source[0]] += 1
    found = [
        BackEndRow(
            service=back_ends.service,
            called=called,
            task=format_ipv4(task),
            takes_new=takes_new,
            connections=connections[called, task],
        )
        for called, back_ends in services.items()
        for task, takes_new in back_ends.list_backend_states()
    ]
    return tuple(sorted(found, key=lambda row: (row.service, row.called, row.task)))


def back_end_addresses(balancing: Mapping[str, LoadBalancerSandbox]) -> dict[str, dict[str, tuple[str, ...]]]:
    """Return the IP addresses of the load balancers' back ends, keyed by network id and then by service."""
    found: dict[str, dict[str, tuple[str, ...]]] = {}
    for network, sandbox in balancing.items():
        balancer = sandbox.balancer
        known = (*balancer.virtual.values(), *(pool for pool, _ in balancer.published.values()))
        found[network] = {
            pool.service: tuple(format_ipv4(address) for address, _ in pool.list_backend_states())
            for pool in known
        }
    return found
