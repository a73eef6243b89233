"""Calls nodes over gRPC, and reports errors to the user."""

import asyncio
from collections.abc import Awaitable, Callable

from shoal.cluster.connections import connect_node, describe_failed_call, timeout_for_many
from shoal.cluster.record import ClusterError, NodeEntry
from shoal.node.edge.grpc.client import TIMEOUT_S, NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable


def check_node_running(entry: NodeEntry) -> None:
    """Raise ClusterError if a node is dead or frozen, and suggest what to do."""
    if reason := entry.why_not_running():
        raise ClusterError(reason)


def call_node[Answer](entry: NodeEntry, question: Callable[[NodeClient], Awaitable[Answer]]) -> Answer:
    """Connect to a node over gRPC, await ``question(client)``, and return its result. Raises ClusterError."""
    return call_nodes([entry], question)[0]


def call_nodes[Answer](
    entries: list[NodeEntry], question: Callable[[NodeClient], Awaitable[Answer]]
) -> list[Answer]:
    """Await ``question(client)`` with a gRPC client of each node, concurrently, and return the results.

    Raises ClusterError, which names the first node that fails.
    """

    async def call_one_node(entry: NodeEntry) -> Answer:
        config = entry.config
        check_node_running(entry)
        try:
            async with connect_node(config, timeout_for_many(TIMEOUT_S, len(entries))) as client:
                return await question(client)
        except NodeUnreachable as error:
            raise ClusterError(f"{config.name}: {await describe_failed_call(config, error)}") from None
        except (NodeError, OSError) as error:
            raise ClusterError(f"{config.name}: {error}") from None

    async def call_all() -> list[Answer]:
        return list(await asyncio.gather(*(call_one_node(entry) for entry in entries)))

    return asyncio.run(call_all())
