"""Observes the packets of a live cluster, to show them when a scenario fails.

Packets from different nodes arrive late and out of order, so they are only shown, not checked. To leave the
scenario's measurements unaffected, the capture sees only the packets that pass the switchboards anyway, which
include those that faults apply to. An overloaded node skips packets, and reports that it did.
"""

import asyncio
import contextlib
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import Protocol

from shoal.cluster.hosts.host import Host
from shoal.cluster.record import ClusterError
from shoal.node.datapath.drops import DropReason
from shoal.node.datapath.hop import ObservationPoint, ObservedFrameHop
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model import capture
from shoal.node.model.capture import CapturedFrames, CaptureFilter
from shoal.testbed.interface import TestbedObserver
from shoal.testbed.packets import FRAME_BYTES, KEPT

RETRY_S = 0.5
"""The delay before reconnecting to a node."""
WANTED = CaptureFilter(frame_bytes_max=FRAME_BYTES, passive=True)
FrameHandler = Callable[[CapturedFrames], None]


class NodeClientProvider(Protocol):
    """The part of a live testbed that packet capturing needs: its nodes, their gRPC clients and its clock."""

    @property
    def hosts(self) -> Mapping[str, Host]:
        """The host of each node."""

    def node_names(self) -> tuple[str, ...]:
        """Return the names of all nodes, whether they can answer or not."""

    def seconds_since_scenario_start(self, monotonic: float) -> float:
        """Convert time.monotonic() to seconds since the start of the scenario."""

    def reachable_node_clients(self) -> Iterable[tuple[str, NodeClient]]:
        """Return the name and gRPC client of each node that is neither killed nor frozen."""


class ClusterPacketMonitor:
    """Captures packets on every node of a live cluster, and passes them to an observer."""

    def __init__(self, hosts: NodeClientProvider) -> None:
        self._hosts = hosts
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, observer: TestbedObserver) -> None:
        """Start capturing packets on all nodes, and report them to ``observer``."""
        for node in self._hosts.node_names():
            take = self._frame_handler_for(node, observer)
            self._tasks.append(asyncio.ensure_future(self._capture_forever(node, take)))

    async def close(self) -> None:
        """Stop capturing packets on all nodes."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _frame_handler_for(self, node: str, observer: TestbedObserver) -> FrameHandler:
        left_out: dict[str, int] = {}

        def report_frames_to_observer(caught: CapturedFrames) -> None:
            nonlocal left_out
            for host_time, point, _, frame in deque(caught.iter_frames(), maxlen=KEPT):
                at = self._hosts.hosts[node].clock.latest(host_time)
                observer.on_frame_hop_reported_late(
                    node, frame_to_hop(at, point, frame), self._hosts.seconds_since_scenario_start(at)
                )
            if caught.left_out not in ({}, left_out):
                left_out = caught.left_out
                observer.on_frame_hop_reports_lost()

        return report_frames_to_observer

    async def _capture_forever(self, node: str, take: FrameHandler) -> None:
        while True:
            client = dict(self._hosts.reachable_node_clients()).get(node)
            if client is not None:
                with contextlib.suppress(NodeUnreachable, NodeError):  # the node may come back
                    async with client.capture_packets(WANTED) as answers:
                        async for caught, _ in answers:
                            take(caught)
            await asyncio.sleep(RETRY_S)


def frame_to_hop(at: float, point: capture.CapturePoint, frame: bytes) -> ObservedFrameHop:
    """Convert a captured frame to an ObservedFrameHop, which records when and where the frame was seen.

    The location is the name of the capture interface, such as "web eth0".
    """
    outer = point.outer
    peer = ""
    if outer is not None:
        peer = outer.destination if point.is_outgoing else outer.source
    place = ObservationPoint(
        stage=point.stage,
        segment=point.interface,
        peer=peer,
        vni=outer.vni if outer is not None else 0,
        drop=DropReason(point.verdict) if point.verdict else None,
    )
    return ObservedFrameHop(at, place, frame)


async def follow_calls_without_log(testbed: NodeClientProvider) -> None:
    """Make all hosts read connections from their start, which faults of calls need. Raises ClusterError."""
    try:
        for host in testbed.hosts.values():
            host.output.follow_calls()
        for _, client in list(testbed.reachable_node_clients()):
            await client.follow_calls()
    except (OSError, NodeError, NodeUnreachable) as error:
        raise ClusterError(f"the calls of containers cannot be followed: {error}") from None
