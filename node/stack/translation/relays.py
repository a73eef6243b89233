"""Maps each outgoing flow of docker-proxy to the incoming flow whose data it relays.

The proxy sends from its own sockets, so faults need this map to find the container that sent the data.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from .flow import End, Flow

SWEEP_MIN = 256
"""The table drops the entries of closed sockets whenever it has doubled, but not below this size."""


class ProxiedFlowOrigin(NamedTuple):
    """Records which incoming flow a socket of docker-proxy relays, and whether the socket is still open."""

    came: Flow | None
    """The incoming flow; None if the data comes from a program on the real machine."""
    is_open: Callable[[], bool]
    """Whether the socket may still send. A TCP connection does so for a while after it was closed."""


class ProxiedFlowTable:
    """Maps the outgoing flows of a host's docker-proxy to the incoming flows that they relay.

    There is one entry per proxy socket, so the host's socket limit bounds the size.
    """

    def __init__(self) -> None:
        self._relays: dict[tuple[int, int, End], ProxiedFlowOrigin] = {}
        """Keyed by protocol, local port and remote end: a socket may send from any address of the host."""
        self._opening: dict[End, ProxiedFlowOrigin] = {}
        self._sweep_at = SWEEP_MIN

    def record_relayed_flow(self, goes: Flow, came: Flow | None, is_open: Callable[[], bool]) -> None:
        """Record that the proxy's outgoing flow ``goes`` relays the data of the incoming flow ``came``."""
        if len(self._relays) >= self._sweep_at:
            self._relays = {key: relay for key, relay in self._relays.items() if relay.is_open()}
            self._sweep_at = max(SWEEP_MIN, 2 * len(self._relays))
        self._relays[goes.protocol, goes.source[1], goes.destination] = ProxiedFlowOrigin(came, is_open)

    @contextmanager
    def track_pending_connect(self, server: End, came: Flow | None) -> Iterator[None]:
        """While docker-proxy connects to ``server``, record that it acts for the incoming flow ``came``.

        Wrap connect() in this context manager, because the SYN is sent before the proxy knows its local port
        and can register the outgoing flow.
        """
        self._opening[server] = ProxiedFlowOrigin(came, lambda: True)
        try:
            yield
        finally:
            del self._opening[server]

    def find_flow_origin(self, goes: Flow) -> ProxiedFlowOrigin | None:
        """Return the incoming flow that docker-proxy relays through the outgoing flow ``goes``.

        Return None if the outgoing flow does not belong to the proxy.
        """
        relay = self._relays.get((goes.protocol, goes.source[1], goes.destination))
        return relay if relay is not None and relay.is_open() else self._opening.get(goes.destination)
