"""Chooses the translated TCP connections that the kernel's fast path may carry (node/edge/fast_path/ways.py).

The translator still sees every SYN, FIN and RST of such an "offloaded" connection.
"""

from collections.abc import Callable
from typing import Protocol

OFFLOAD_AFTER = 8
"""The number of packets after which an established connection is offloaded.

A single request and its response have fewer, and would gain nothing.
"""
OFFLOADED_MAX = 1024
"""For each translator, because every statement lists them all. Further ones pass the switchboard."""
OFFLOADED_IDLE_S = 20.0
"""An offloaded connection that is idle for longer makes room for others."""
MACHINE_PORTS = range(10_000, 32_768)
"""The source ports of the real machine's connections: below those that Linux and Shoal's stacks choose.

The fast path opens those connections without a translator, so it must be able to keep their ports.
"""


class Countable(Protocol):
    """A connection whose packets are counted."""

    packets: int
    """Counts up to OFFLOAD_AFTER."""


class OffloadedConnections[Connection: Countable]:
    """Holds a translator's offloaded connections. ``is_eligible`` is asked once a connection is busy."""

    def __init__(self, is_eligible: Callable[[Connection], bool] = lambda connection: True) -> None:
        self._is_eligible = is_eligible
        self.connections: dict[Connection, None] = {}
        self.on_change: Callable[[], None] | None = None
        """Called when ``connections`` changes. While it is None, no connection is offloaded."""

    def count_packet(self, connection: Connection) -> None:
        """Count a packet of an established connection, and offload the connection if it is busy."""
        if self.on_change is None or connection.packets >= OFFLOAD_AFTER:
            return
        if len(self.connections) < OFFLOADED_MAX:
            connection.packets += 1
            if connection.packets == OFFLOAD_AFTER and self._is_eligible(connection):
                self.connections[connection] = None
                self.on_change()

    def remove(self, connection: Connection) -> None:
        """Take a connection off the fast path, until it becomes busy enough to qualify again."""
        connection.packets = 0
        if connection in self.connections:
            del self.connections[connection]
            if self.on_change is not None:
                self.on_change()
