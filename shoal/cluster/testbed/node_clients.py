"""Creates a testbed's gRPC clients, which keep waiting for a node that is running but short of CPU time."""

from __future__ import annotations

import asyncio
from functools import partial

from shoal.cluster.connections import connect_node
from shoal.cluster.live import node_processes
from shoal.cluster.record import ClusterError, require_running_cluster
from shoal.cluster.testbed.user_changes import POLL_S
from shoal.machine import timeouts
from shoal.node.config import NodeConfig
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError, TimedOut
from shoal.node.interfaces import NodeUnreachable


def is_up(cluster: str, node: str) -> bool:
    """Return whether a node's process is running on this machine and has not been frozen."""
    try:
        entry = require_running_cluster(cluster).node_by_name(node)
    except ClusterError:
        return False
    return node_processes.is_node_alive_and_unfrozen(entry.process, entry.config)


def connect(cluster: str, config: NodeConfig) -> NodeClient:
    """Return a gRPC client whose calls time out soon on a dead or paused node, but wait for a slow node."""
    return connect_node(config, is_up=partial(is_up, cluster, config.name))


async def wait_until_node_answers(node: str, client: NodeClient) -> None:
    """Wait until a node that has just started answers. Raises TimedOut."""
    deadline = timeouts.Deadline(what=node)
    while True:
        try:
            await client.fetch_status()
        except (NodeUnreachable, NodeError):
            if deadline.is_over():
                raise TimedOut(f"{node} has started, but does not answer") from None
            await asyncio.sleep(POLL_S)
        else:
            return
