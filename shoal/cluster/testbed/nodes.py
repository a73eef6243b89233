"""Kills, freezes and starts the nodes of a live cluster, and injects faults, for scenarios.

restore() undoes all this, so that the cluster is as before.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TypeVar

from shoal.cluster import lifecycle
from shoal.cluster.connections import connect_node
from shoal.cluster.live import node_processes
from shoal.cluster.record import Cluster, ClusterError, NodeEntry, existing
from shoal.cluster.testbed.injected_faults import InjectedFaults
from shoal.node.chaos.faults import Injection
from shoal.node.chaos.table import FaultCount
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError, Unavailable
from shoal.node.interfaces import Unreachable
from shoal.scenario.worlds.testbed import Unsupported

ANSWER_S = 10.0
"""The timeout for a node to answer gRPC calls after it has started."""
POLL_S = 0.05

Result = TypeVar("Result")


class LiveNodes:
    """Controls the nodes of a live cluster. Implements Hosts (shoal/scenario/worlds/testbed.py)."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster.name
        self.configs = {entry.config.name: entry.config for entry in cluster.nodes}
        self._clients = {node: connect_node(config) for node, config in self.configs.items()}
        self._retired: list[NodeClient] = []
        self._killed: dict[str, None] = {}
        self._paused: dict[str, None] = {}
        self._faults = {node: _no_faults(self, node, client) for node, client in self._clients.items()}
        self._unfinished: list[str] = []
        """The nodes that were killed while their data folders were busy, until the verdict takes them."""
        self._lost_members = False
        self._one_by_one = ThreadPoolExecutor(max_workers=1)

    def nodes(self) -> tuple[str, ...]:
        return tuple(self.configs)

    def reachable(self) -> Iterator[tuple[str, NodeClient]]:
        """Yield the nodes that can answer, each with its client."""
        for node, client in self._clients.items():
            if node not in self._killed and node not in self._paused:
                yield node, client

    def entry(self, node: str) -> NodeEntry:
        """Return a node's entry, freshly read from the cluster's record."""
        return existing(self._cluster).node(node)

    # -- lifecycle --------------------------------------------------------------------------------

    async def kill(self, node: str) -> None:
        self._killed[node] = None
        self._paused.pop(node, None)
        await self._signal(
            lambda: node_processes.kill(self.entry(node), partial(self._unfinished.append, node))
        )

    async def start(self, node: str) -> None:
        """Start or restart a node, and wait until it answers. Raises Unavailable."""
        try:
            await self._signal(lambda: lifecycle.restart(self._cluster, node))
        except ClusterError as error:
            raise Unavailable(str(error)) from None
        self._killed.pop(node, None)
        self._paused.pop(node, None)
        self._retired.append(self._clients[node])  # a call may still be using it
        self._clients[node] = connect_node(self.configs[node])
        self._faults[node] = _no_faults(self, node, self._clients[node])
        await _answering(node, self._clients[node])

    async def restart(self, node: str) -> None:
        await self.start(node)

    async def pause(self, node: str) -> None:
        self._paused[node] = None
        await self._signal(lambda: node_processes.freeze(self.entry(node)))

    async def resume(self, node: str) -> None:
        """Resume a frozen node, and send the heals that it missed. Raises NodeError if a fault remains."""
        self._paused.pop(node, None)
        await self._signal(lambda: node_processes.resume(self.entry(node)))
        await self._faults[node].send_heals()

    async def _signal(self, work: Callable[[], Result]) -> Result:
        """Run ``work`` in a thread, after all earlier work has finished, even if that was cancelled.

        A scenario can be interrupted while a node is being frozen. If resuming raced with that, some of the
        node's processes would stay frozen.
        """
        return await asyncio.get_running_loop().run_in_executor(self._one_by_one, work)

    # -- faults -----------------------------------------------------------------------------------

    async def inject(self, node: str, injection: Injection) -> str:
        """Inject a fault unless the node is killed; return its warning, or "". Raises NodeError."""
        return "" if node in self._killed else await self._faults[node].inject(injection)

    async def heal(self, ids: tuple[str, ...] = ()) -> None:
        """Heal faults that this object injected; on a frozen node, as soon as it is resumed.

        Raises NodeError if a fault remains. The next call retries.
        """
        for faults in self._faults.values():
            faults.mark_healed(ids)
        calls = (self._faults[node].send_heals() for node, _ in self.reachable())
        # One node that fails does not stop the others.
        for error in await asyncio.gather(*calls, return_exceptions=True):
            if error is not None:
                raise error

    async def fault_counts(self, node: str) -> Sequence[FaultCount]:
        if node in self._killed or node in self._paused:
            return ()
        try:
            return await self._clients[node].fault_counts()
        except Unreachable:
            return ()

    async def lose_store_member(self, member: int, duration_s: float) -> None:
        try:
            await asyncio.to_thread(
                lifecycle.send_command,
                existing(self._cluster),
                command="lose-store-member",
                member=str(member),
                duration_s=f"{duration_s:g}",
            )
        except ClusterError as error:
            raise Unsupported(str(error)) from None
        self._lost_members = True

    # -- cleanup ----------------------------------------------------------------------------------

    async def restore(self) -> list[str]:
        """Undo all faults, freezes and kills; return an error message for each that could not be undone."""
        problems = []
        for undo in (*(partial(self.resume, node) for node in self._paused), partial(self.heal)):
            try:
                await undo()
            except NodeError as error:
                problems.append(str(error))
        if self._lost_members:
            try:
                await asyncio.to_thread(
                    lifecycle.send_command, existing(self._cluster), command="restore-store-members"
                )
            except ClusterError as error:
                problems.append(str(error))
        for node in list(self._killed):
            try:
                await self.start(node)
            except Unavailable as error:
                problems.append(str(error))
        return problems

    async def close_clients(self) -> None:
        """Close all connections."""
        self._one_by_one.shutdown(wait=False)
        for client in (*self._clients.values(), *self._retired):
            await client.close()


def _no_faults(nodes: LiveNodes, node: str, client: NodeClient) -> InjectedFaults:
    return InjectedFaults(node, client, lambda: nodes.entry(node).is_alive)


async def _answering(node: str, client: NodeClient) -> None:
    deadline = time.monotonic() + ANSWER_S
    while True:
        try:
            await client.status()
        except (Unreachable, NodeError):
            if time.monotonic() > deadline:
                raise Unavailable(f"{node} has started, but does not answer") from None
            await asyncio.sleep(POLL_S)
        else:
            return
