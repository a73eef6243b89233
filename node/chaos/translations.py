"""Describes what the routers of a node do to TCP connections, so that the fast path can do the same.

The routers are the host, with its NAT, and the balancers.
"""

from collections.abc import Callable
from typing import NamedTuple

from ..datapath.segment import Segment
from ..datapath.switchboard import Switchboard
from ..stack.sandbox import Sandbox
from ..stack.translation.flow import Flow


class Translation(NamedTuple):
    """The NAT that a router applies to one connection, or to new connections if the client's port is 0."""

    router: Sandbox
    original: Flow
    """From the client to the address that it has called."""
    reply: Flow
    """From the server to the router."""
    timeout_s: float = 0.0
    """For new connections: how long the router keeps an idle one."""


class RouterSide(NamedTuple):
    """The link between a router and its next hop towards the client or the server."""

    segment: str
    node: str
    """The underlay address of the next hop's node."""
    mac: bytes
    router_mac: bytes
    mtu: int


class LocatedTranslation(NamedTuple):
    """A translation with the links on which its packets come and go."""

    translation: Translation
    client: RouterSide
    server: RouterSide
    keep_alive: Callable[[float], None] | None = None
    """Takes the seconds since the kernel has last forwarded a packet of the connection."""


class RouterSideFinder:
    """Finds the links of routers. It remembers its answers, so each statement needs a new one.

    ``locate`` returns the cluster-wide name of the segment on which a MAC address is, and its node.
    """

    def __init__(self, board: Switchboard, locate: Callable[[Segment, bytes], tuple[str, str]]) -> None:
        self._board, self._locate = board, locate
        self._found: dict[tuple[Sandbox, bytes], RouterSide | None] = {}

    def locate(self, translation: Translation) -> LocatedTranslation | None:
        """Return a translation with its links; None if a next hop is unknown, or a link is down."""
        client = self._side_towards(translation.router, translation.original.source[0])
        server = self._side_towards(translation.router, translation.reply.source[0])
        return None if client is None or server is None else LocatedTranslation(translation, client, server)

    def _side_towards(self, router: Sandbox, address: bytes) -> RouterSide | None:
        if (router, address) not in self._found:
            self._found[router, address] = self._look_up(router, address)
        return self._found[router, address]

    def _look_up(self, router: Sandbox, address: bytes) -> RouterSide | None:
        if (next_hop := router.find_next_hop(address)) is None:
            return None
        interface, mac = next_hop
        for segment in self._board.segments.values():
            port = segment.bridge.ports.get(f"{router.name}/{interface.name}")
            if port is not None and port.up:
                name, node = self._locate(segment, mac)
                return RouterSide(name, node, mac, port.mac, interface.mtu) if node else None
        return None
