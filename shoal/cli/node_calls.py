"""Calls nodes over gRPC, and reports errors to the user."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack

from shoal.cluster.connections import connect_node, describe_failed_call, timeout_for_many
from shoal.cluster.record import ClusterError, NodeEntry, is_simulated
from shoal.node.edge.grpc.client import TIMEOUT_S, NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable


def check_node_running(entry: NodeEntry) -> None:
    """Raise ClusterError if a node is dead or frozen, and suggest what to do."""
    if reason := entry.why_not_running():
        raise ClusterError(reason)


MANY_HOSTS = 16


def call_node[Answer](entry: NodeEntry, question: Callable[[NodeClient], Awaitable[Answer]]) -> Answer:
    """Connect to a node over gRPC, await ``question(client)``, and return its result. Raises ClusterError."""
    return call_nodes([entry], question)[0]


def call_nodes[Answer](
    entries: list[NodeEntry], question: Callable[[NodeClient], Awaitable[Answer]]
) -> list[Answer]:
    """Await ``question(client)`` with a gRPC client of each node, concurrently, and return the results.

    Raises ClusterError, which names the first node that fails. The others are still asked, so that a heal
    reaches all that it can.
    """

    async def call_all() -> list[Answer]:
        together = asyncio.Barrier(max(1, len(entries)))
        calls = [asyncio.create_task(_call(entry, question, together)) for entry in entries]
        await asyncio.gather(*calls, return_exceptions=True)
        return [call.result() for call in calls]

    return asyncio.run(call_all())


def try_node_calls[Answer](
    calls: Sequence[tuple[NodeEntry, Callable[[NodeClient], Awaitable[Answer]]]],
) -> list[Answer | ClusterError]:
    """Ask each node its own question, concurrently. Wait for all, and return each result or error."""

    async def try_call(
        entry: NodeEntry, question: Callable[[NodeClient], Awaitable[Answer]], together: asyncio.Barrier
    ) -> Answer | ClusterError:
        try:
            return await _call(entry, question, together)
        except ClusterError as error:
            return error

    async def call_all() -> list[Answer | ClusterError]:
        if any(is_simulated(entry.config) for entry, _ in calls):  # the order is part of its recording
            return [await try_call(*call, asyncio.Barrier(1)) for call in calls]
        together = asyncio.Barrier(max(1, len(calls)))
        return list(await asyncio.gather(*(try_call(*call, together) for call in calls)))

    return asyncio.run(call_all())


async def _call[Answer](
    entry: NodeEntry, question: Callable[[NodeClient], Awaitable[Answer]], together: asyncio.Barrier
) -> Answer:
    config = entry.config
    try:
        async with AsyncExitStack() as stack:
            # Hosts that are already at work would leave no processor for the handshakes with the others.
            is_one_of_many = together.parties > MANY_HOSTS and not is_simulated(config)
            try:
                check_node_running(entry)
                timeout_s = timeout_for_many(TIMEOUT_S, together.parties)
                client = await stack.enter_async_context(connect_node(config, timeout_s))
                if is_one_of_many:
                    await client.connect()
            finally:
                if is_one_of_many:
                    await together.wait()
            return await question(client)
    except NodeUnreachable as error:
        raise ClusterError(f"{config.name}: {await describe_failed_call(config, error)}") from None
    except (NodeError, OSError) as error:
        raise ClusterError(f"{config.name}: {error}") from None
