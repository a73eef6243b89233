"""Calls the nodes of a testbed, and keeps waiting for one that is running but short of CPU time."""

import asyncio
from collections.abc import Sequence

from shoal.cluster.connections import connect_node
from shoal.cluster.hosts.host import Host
from shoal.docker.api.errors import EngineApiError
from shoal.docker.api.recognition import grace_of_stop_s
from shoal.engines.live.user_changes import POLL_S
from shoal.node.chaos.table import FaultCount
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError, TimedOut
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.delays import DelayTotals
from shoal.node.model.gaps import Gap, GapLog
from shoal.system.machine import timeouts


def connect(host: Host) -> NodeClient:
    """Return a gRPC client whose calls time out soon on a dead or paused node, but wait for a slow node."""
    return connect_node(host.config, is_up=host.is_up)


async def wait_until_node_answers(node: str, client: NodeClient) -> None:
    """Wait until a node that has just started answers. Raises TimedOut."""
    deadline = timeouts.Deadline(what=node)
    while True:
        try:
            await client.fetch_status()
        except NodeUnreachable, NodeError:
            if deadline.is_over():
                raise TimedOut(f"{node} has started, but does not answer") from None
            await asyncio.sleep(POLL_S)
        else:
            return


async def read_delays(client: NodeClient | None) -> DelayTotals | None:
    """Return a node's sums over delayed packets; None if it is down, or does not answer."""
    try:
        return None if client is None else (await client.fetch_status()).delays
    except NodeUnreachable, NodeError:
        return None


async def read_fault_counts(client: NodeClient | None) -> Sequence[FaultCount]:
    """Return what a node's faults have hit; nothing if it is down, or does not answer."""
    try:
        return () if client is None else await client.fault_counts()
    except NodeUnreachable:
        return ()


def timeout_of_request(path: str) -> float | None:
    """Return the timeout in seconds of a stop with a long grace period; None for any other request."""
    grace_s = grace_of_stop_s(path)
    if grace_s is None or grace_s < timeouts.HANG_S / 2:
        return None
    return grace_s + timeouts.HANG_S * timeouts.timeout_scale_factor()


def record_lateness(error: EngineApiError, host: Host, gaps: GapLog) -> None:
    """Record a gap if a running host was too slow for a call. The error of any other host is not late."""
    error.is_late = error.is_late and host.is_up()
    if error.is_late:
        gaps.record(Gap("trouble", f"{host.config.name} has not answered in time", timeouts.REMEDY))
