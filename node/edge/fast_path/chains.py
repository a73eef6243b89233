"""Follows a connection through the NAT of several routers, from one real interface to another.

A client on one host may reach its server through its own host's NAT, the NAT of another host, and that host's
balancer. Each node states only what its own routers do. The kernel applies a whole chain in one step, if each
of its translations is stated and each of its links is permitted.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from .pairs import (
    Effect,
    ForwardingRequest,
    ImpairedLink,
    Neighbor,
    Port,
    RequestedForwardingEntry,
    StatedTranslation,
    interfaces_by_segment_and_mac,
    permits_lossless_forwarding,
)

ROUTERS_MAX = 4
"""The longest chain has three. The limit ends a circle."""

Step = tuple[str, StatedTranslation]
"""A translation, and the node that has stated it."""


class Passage(NamedTuple):
    """The effects that a frame meets on its way."""

    sides: tuple[tuple[Effect, ...], ...] = ()
    """Those of each port and node, in their order."""
    mtu: int = 0
    """The way's MTU if it has effects in either direction, else 0. A longer frame is a super-frame."""

    def followed_by(self, other: Passage) -> Passage:
        """Return the passage of two links in a row."""
        return Passage(self.sides + other.sides, min(filter(None, (self.mtu, other.mtu)), default=0))

    @property
    def is_possible(self) -> bool:
        """Whether the kernel can apply it. Its losses come first, so a lost frame loads no bandwidth."""
        has_bandwidth = False
        for side in self.sides:
            for effect in side:
                if effect.loss and has_bandwidth:
                    return False
                has_bandwidth |= effect.bits_per_s > 0
        return True


def between_ports(sender: Port, between: Passage, receiver: Port) -> Passage:
    """Return a passage with the effects of the ports at its ends."""
    leaving, arriving = (
        Passage((side,) if side else (), port.mtu)
        for port, side in ((sender, sender.outgoing), (receiver, receiver.incoming))
    )
    return leaving.followed_by(between).followed_by(arriving)


class Chain(NamedTuple):
    """The translations between a client's interface and a server's."""

    steps: tuple[Step, ...]
    client_interface: int
    server_interface: int
    there: Passage
    back: Passage


class ChainFinder:
    """Finds the chains that the latest statements of the nodes permit."""

    def __init__(self, statements: Mapping[str, ForwardingRequest]) -> None:
        self._statements = statements
        self.places = interfaces_by_segment_and_mac(statements)
        self._wanted = {wanted for statement in statements.values() for wanted in statement.wanted}
        self._by_arrival: dict[tuple[object, ...], list[StatedTranslation]] = {}
        for node, statement in statements.items():
            for stated in statement.translations:
                client, called = stated.client, stated.called
                key = client.segment, (client.node, *client.peer.ends), (node, *called.ends)
                self._by_arrival.setdefault(key, []).append(stated)

    def passage(self, segment: str, node: str, other: str) -> Passage | None:
        """Return what frames from ``node`` to ``other`` meet; None if either does not permit them."""
        if node not in self._statements or other not in self._statements:
            return None
        if node == other:
            return Passage()
        out, back = self._impaired_link(node, segment, other), self._impaired_link(other, segment, node)
        if not (out or permits_lossless_forwarding(self._statements[node], segment, other)):
            return None
        if not (back or permits_lossless_forwarding(self._statements[other], segment, node)):
            return None
        sides = tuple(filter(None, (out.outgoing if out else (), back.incoming if back else ())))
        return Passage(sides, min((link.mtu for link in (out, back) if link), default=0))

    def _impaired_link(self, node: str, segment: str, other: str) -> ImpairedLink | None:
        links = self._statements[node].impaired
        return next((link for link in links if link.segment == segment and other in link.nodes), None)

    def find_chains(self) -> Iterator[list[Chain]]:
        """Yield the chain of each connection, and for each offered port the chains to all its servers."""
        for node, statement in self._statements.items():
            for first in statement.translations:
                if not (interface := self._interface_of(first.client, first.called.mac, node)):
                    continue
                there = self.passage(first.client.segment, first.client.node, node)
                back = self.passage(first.client.segment, node, first.client.node)
                if there is None or back is None:
                    continue
                if chains := self._extend(Chain((), interface, 0, there, back), node, first):
                    yield chains

    def _interface_of(self, end: Neighbor, router_mac: str, router_node: str) -> int:
        """Return the interface of a real client or server, once it has sent to its router; else 0."""
        node, interface = self.places.get((end.segment, end.peer.mac), ("", 0))
        has_sent = RequestedForwardingEntry(interface, router_mac, router_node) in self._wanted
        return interface if node == end.node and has_sent else 0

    def _extend(self, chain: Chain, node: str, stated: StatedTranslation) -> list[Chain]:
        """Return all ways in which a chain goes on with a translation; none if one of them is incomplete."""
        server = stated.server
        there, back = (
            self.passage(server.segment, node, server.node),
            self.passage(server.segment, server.node, node),
        )
        if there is None or back is None or len(chain.steps) == ROUTERS_MAX:
            return []
        chain = chain._replace(
            steps=(*chain.steps, (node, stated)),
            there=chain.there.followed_by(there),
            back=back.followed_by(chain.back),
        )
        if interface := self._interface_of(server, stated.source.mac, node):
            return self._finish(chain._replace(server_interface=interface))
        key = server.segment, (node, *stated.source.ends), (server.node, *server.peer.ends)
        branches = [self._extend(chain, server.node, later) for later in self._by_arrival.get(key, ())]
        return [whole for branch in branches for whole in branch] if all(branches) else []

    def _finish(self, chain: Chain) -> list[Chain]:
        """Return a complete chain with the effects of its ends; nothing if the kernel cannot carry it."""
        client = self._statements[chain.steps[0][1].client.node].ports[chain.client_interface]
        server = self._statements[chain.steps[-1][1].server.node].ports[chain.server_interface]
        there, back = between_ports(client, chain.there, server), between_ports(server, chain.back, client)
        if _has_narrow_link(chain) or not there.is_possible or not back.is_possible:
            return []
        if there.mtu:  # TCP fits its segments to the narrowest link, even to one without effects
            mtu = min(side.mtu for _, stated in chain.steps for side in (stated.client, stated.server))
            there, back = there._replace(mtu=min(mtu, there.mtu)), back._replace(mtu=min(mtu, back.mtu))
        return [chain._replace(there=there, back=back)]


def _has_narrow_link(chain: Chain) -> bool:
    """Return whether a link on the way is narrower than both ends. Only its router can report that."""
    mtus = [side.mtu for _, stated in chain.steps for side in (stated.client, stated.server)]
    return min(mtus) < min(mtus[0], mtus[-1])
