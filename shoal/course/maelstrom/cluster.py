"""The nodes of a run: starts and initializes them, and restarts them after a crash."""

import asyncio
from collections.abc import Callable, Sequence

from shoal.course.maelstrom.client import Client
from shoal.course.maelstrom.messages import Body
from shoal.course.maelstrom.node import Node
from shoal.course.maelstrom.programs.launcher import ProgramStartSpec


class Cluster:
    """Starts, kills and pauses the programs of all nodes."""

    def __init__(
        self,
        nodes: Sequence[Node],
        new_client: Callable[[], Client],
        start_of: Callable[[str, int], ProgramStartSpec],
    ) -> None:
        """Set up the cluster without starting its nodes.

        ``start_of(name, n)`` must return the launch parameters for the n-th start of a node, counted from 1.
        """
        self.nodes = {node.name: node for node in nodes}
        self.names = tuple(self.nodes)
        self._new_client = new_client
        self._start_of = start_of
        self._starts = dict.fromkeys(self.nodes, 0)
        """How often each node has started."""
        self.preparation: Body | None = None
        """The workload's setup request, sent to each node after ``init``."""

    async def start(self) -> None:
        """Start all nodes, and send ``init`` and the setup request. Raises StartError, ProgramFailure."""
        await asyncio.gather(*(self._start_node(node) for node in self.nodes.values()))
        await asyncio.gather(*(self._send_init(node) for node in self.nodes.values()))
        await asyncio.gather(*(self._send_setup_request(node) for node in self.nodes.values()))

    async def restart_node(self, name: str) -> None:
        """Restart and initialize a crashed node. Raises StartError, ProgramFailure."""
        node = self.nodes[name]
        await self._start_node(node)
        await self._send_init(node)
        await self._send_setup_request(node)

    async def close(self) -> None:
        """Kill the programs of all nodes."""
        for node in self.nodes.values():
            await node.crash()

    async def _start_node(self, node: Node) -> None:
        self._starts[node.name] += 1
        await node.start(self._start_of(node.name, self._starts[node.name]))

    async def _send_init(self, node: Node) -> None:
        client = self._new_client()
        await node.perform_init_handshake(client, list(self.nodes))
        client.close()

    async def _send_setup_request(self, node: Node) -> None:
        if self.preparation is None:
            return
        client = self._new_client()
        await node.set_up(client, self.preparation)
        client.close()
