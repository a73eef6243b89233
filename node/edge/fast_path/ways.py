"""Computes the fast path's forwarding entries that apply packet loss or NAT, which are called ways.

A connection to a service needs one entry for each direction. Packets from the client to the service's address
are rewritten to go from the balancer to the task, and replies are rewritten back. Any frame may go through
the switchboard instead, whose balancer applies the same NAT.

pairs.py computes the entries without loss or NAT.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple, TypeAlias

from .pairs import (
    PAIRS_MAX,
    ForwardingRequest,
    LoadBalancedConnection,
    Loss,
    RequestedForwardingEntry,
    TcpPeer,
    interfaces_by_segment_and_mac,
    permits_lossless_forwarding,
)

WAYS_MAX = PAIRS_MAX // 8
"""Limit for the whole cluster: a fault may change all ways, and waits for that."""

Pair: TypeAlias = tuple[int, str]
"""Source interface and destination MAC address."""
Flow: TypeAlias = tuple[int, str, str, int, int]
"""Source interface, source and destination address, source and destination port."""


class NatRewrite(NamedTuple):
    """The addresses and ports that NAT writes into a frame.

    A port of 0 means "unchanged", which lets several connections share one NAT rule.
    """

    mac: str
    """The new destination MAC address."""
    source: str
    destination: str
    source_port: int
    destination_port: int


class FastPathEntry(NamedTuple):
    """A forwarding entry: the losses and NAT that the kernel applies to a frame, and the output interface."""

    to: int
    losses: tuple[tuple[Loss, ...], ...] = ()
    """The loss faults of the sending node, then the loss faults of the receiving node."""
    mtu: int = 0
    """The link's MTU if it has losses in either direction, else 0. A longer frame is a super-frame."""
    rewrite: NatRewrite | None = None
    replaced: tuple[str | int, ...] = ()
    """The old values of the rewritten fields. They keep two flows from becoming identical in nat.py."""


Ways: TypeAlias = Mapping[Pair | Flow, FastPathEntry]


def permitted_loss_and_nat_entries(statements: Mapping[str, ForwardingRequest]) -> Ways:
    """Return the forwarding entries with loss or NAT that the sending and the receiving node both permit.

    ``statements`` maps each node to its latest list of permitted traffic.
    """
    if not any(statement.lossy or statement.connections for statement in statements.values()):
        return {}
    finder = _ForwardingEntryFinder(statements)
    return dict(way for way, _ in zip(finder.find_entries(), range(WAYS_MAX), strict=False))


class _ForwardingEntryFinder:
    def __init__(self, statements: Mapping[str, ForwardingRequest]) -> None:
        self._statements = statements
        self._places = interfaces_by_segment_and_mac(statements)
        self._wanted = {wanted for statement in statements.values() for wanted in statement.wanted}
        self._lossy = {
            (node, link.segment, link.node): link
            for node, statement in statements.items()
            for link in statement.lossy
        }

    def find_entries(self) -> Iterator[tuple[Pair | Flow, FastPathEntry]]:
        for node, statement in self._statements.items():
            if self._lossy:
                for wanted in statement.wanted:
                    port = statement.ports.get(wanted.interface)
                    way = port and self._entry_if_permitted(node, port.segment, wanted.mac, wanted.node)
                    if way and way.mtu:  # else it is a pair
                        yield (wanted.interface, wanted.mac), way
            for connection in statement.connections:
                yield from self._nat_entries_for_connection(node, connection)

    def _entry_if_permitted(self, node: str, segment: str, mac: str, other: str) -> FastPathEntry | None:
        """Build the fast path entry for frames that ``node`` sends to a MAC address on the node ``other``.

        Returns None if ``other`` has no interface with that address, or if either node does not allow these
        frames on the fast path.
        """
        owner, interface = self._places.get((segment, mac), ("", 0))
        if owner != other:
            return None
        out, back = self._lossy.get((node, segment, other)), self._lossy.get((other, segment, node))
        if not (out or permits_lossless_forwarding(self._statements[node], segment, other)):
            return None
        if not (back or permits_lossless_forwarding(self._statements[other], segment, node)):
            return None
        losses = tuple(filter(None, (out.outgoing if out else (), back.incoming if back else ())))
        return FastPathEntry(interface, losses, min((link.mtu for link in (out, back) if link), default=0))

    def _nat_entries_for_connection(
        self, node: str, connection: LoadBalancedConnection
    ) -> Iterator[tuple[Flow, FastPathEntry]]:
        client, service, balancer, task = connection.peers
        there = self._entry_if_permitted(node, connection.segment, task.mac, connection.task_node)
        back = there and self._entry_if_permitted(connection.task_node, connection.segment, client.mac, node)
        if there is None or back is None:
            return
        if RequestedForwardingEntry(back.to, service.mac, node) in self._wanted:
            yield _nat_entry(back.to, (client, service), (balancer, task), there)
        if RequestedForwardingEntry(there.to, balancer.mac, node) in self._wanted:
            yield _nat_entry(there.to, (task, balancer), (service, client), back)


def _nat_entry(
    interface: int, old: tuple[TcpPeer, TcpPeer], new: tuple[TcpPeer, TcpPeer], way: FastPathEntry
) -> tuple[Flow, FastPathEntry]:
    ports = [0 if before.port == after.port else after.port for before, after in zip(old, new, strict=True)]
    rewrite = NatRewrite(new[1].mac, new[0].address, new[1].address, *ports)
    flow = interface, old[0].address, old[1].address, old[0].port, old[1].port
    old_ports = (peer.port for peer, new_port in zip(old, ports, strict=True) if new_port)
    return flow, way._replace(rewrite=rewrite, replaced=(old[0].address, old[1].address, *old_ports))
