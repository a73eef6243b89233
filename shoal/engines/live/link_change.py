"""Gives a running cluster other links between the same sites."""

import asyncio

import msgspec

from shoal.cluster.command import NEW_TOPOLOGY
from shoal.cluster.connections import connect_node
from shoal.cluster.record import Cluster, ClusterError, require_running_cluster
from shoal.cluster.supervisor_client import send_supervisor_command
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.topology import Topology


def change_links(name: str, topology: Topology) -> None:
    """Give all hosts and the record of an idle cluster the links of a topology.

    Raises ClusterError. The hosts may then disagree on the links, so the cluster must not be used again.
    """
    cluster = require_running_cluster(name)
    try:
        asyncio.run(_tell_hosts(cluster, topology))
        (cluster.directory / NEW_TOPOLOGY).write_bytes(msgspec.json.encode(topology))
    except (NodeError, NodeUnreachable, OSError) as error:
        raise ClusterError(f'the links of cluster "{name}" cannot change: {error}') from None
    send_supervisor_command(cluster, command="record-links")


async def _tell_hosts(cluster: Cluster, topology: Topology) -> None:
    for entry in cluster.nodes:
        async with connect_node(entry.config) as client:
            await client.change_links(topology)
