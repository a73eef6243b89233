"""Observes the packets of a live cluster, to show them when a scenario fails.

Packets of different nodes arrive late and out of order, so they are only shown, not checked. The capture is
passive, so that a scenario does not change what it measures: it sees what passes the switchboards, which
includes all that a fault applies to. Under load a node leaves packets out, and the observer is told.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from collections.abc import Iterable
from typing import Protocol

from shoal.node.datapath.drops import Drop
from shoal.node.datapath.hop import Hop, ObservationPoint
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import Unreachable
from shoal.node.model import capture
from shoal.node.model.capture import CaptureFilter
from shoal.scenario.worlds.packets import FRAME_BYTES, KEPT
from shoal.scenario.worlds.testbed import RunObserver

RETRY_S = 0.5
"""The delay before reconnecting to a node."""
WANTED = CaptureFilter(frame_bytes_max=FRAME_BYTES, passive=True)


class ReachableNodes(Protocol):
    """Knows which nodes can answer now."""

    def nodes(self) -> tuple[str, ...]:
        """All nodes."""

    def since_start(self, monotonic: float) -> float:
        """Convert time.monotonic() to seconds since the start of the scenario."""

    def reachable(self) -> Iterable[tuple[str, NodeClient]]:
        """The nodes that can answer, each with its client."""


class PacketObservers:
    """Forwards the captured packets of every node to a RunObserver, until it is closed."""

    def __init__(self, hosts: ReachableNodes) -> None:
        self._hosts = hosts
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, observer: RunObserver) -> None:
        """Begin to observe all nodes."""
        self._tasks += [asyncio.ensure_future(self._observe(node, observer)) for node in self._hosts.nodes()]

    async def close(self) -> None:
        """Stop observing."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _observe(self, node: str, observer: RunObserver) -> None:
        while True:
            client = dict(self._hosts.reachable()).get(node)
            if client is not None:
                with contextlib.suppress(Unreachable, NodeError):  # the node may come back
                    async with client.capture(WANTED) as answers:
                        left_out: dict[str, int] = {}
                        async for caught, _ in answers:
                            for at, point, _, frame in deque(caught.rows(), maxlen=KEPT):
                                observer.late_hop(node, hop_of(at, point, frame), self._hosts.since_start(at))
                            if caught.left_out not in ({}, left_out):
                                left_out = caught.left_out
                                observer.missed_hops()
            await asyncio.sleep(RETRY_S)


def hop_of(at: float, point: capture.CapturePoint, frame: bytes) -> Hop:
    """Convert a captured frame to a Hop, whose segment is the user-visible interface name."""
    outer = point.outer
    peer = "" if outer is None else outer.destination if point.is_outgoing else outer.source
    place = ObservationPoint(
        stage=point.stage,
        segment=point.interface,
        peer=peer,
        vni=outer.vni if outer is not None else 0,
        drop=Drop(point.verdict) if point.verdict else None,
    )
    return Hop(at, place, frame)
