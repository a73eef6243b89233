"""Polls the nodes of a cluster over gRPC for the page. Injected faults do not apply to these calls."""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from collections.abc import Callable, Collection, Coroutine, Hashable, Mapping, Sequence
from functools import partial

from shoal.cluster import remote
from shoal.cluster.connections import connect_node
from shoal.cluster.record import BENCH, Cluster, ClusterError, NodeEntry, existing
from shoal.node.chaos.table import ActiveFault
from shoal.node.config import NodeConfig
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import Unreachable
from shoal.node.model.capture import CaptureFilter
from shoal.node.model.overview import Overview
from shoal.scenario.worlds.packets import FRAME_BYTES
from shoal.web.journal import Journal
from shoal.web.recorder import Recorder, State
from shoal.web.walks import Walks

TICK_S = 0.1
POLL_S, POLL_MANY_S, MANY = 0.25, 0.7, 12
"""The polling interval per node: POLL_S, or POLL_MANY_S in a cluster of at least MANY nodes."""
ANSWER_S = 2.0
MEMBERS_S = 3.0
"""The polling interval for the member list of a remote swarm."""
_Answer = State | tuple[Overview, Sequence[ActiveFault]]
"""A node's overview and active faults, or the state that explains why it did not respond."""


class Collector:
    """Polls a cluster into a journal while `run` is running. Otherwise it puts no load on the nodes."""

    def __init__(
        self,
        name: str,
        journal: Journal,
        watched: Callable[[], Collection[str]],
        *,
        is_passive: bool = False,
        is_unchanged: Callable[[str, float], bool] = lambda _node, _for_s: False,
    ) -> None:
        """``watched`` returns the networks whose packets to capture. Raises ClusterError.

        With ``is_passive``, traffic stays on the fast path, where it is counted but not captured.
        A node is not asked while ``is_unchanged`` says so for the seconds since it was last asked.
        """
        self._is_passive, self._is_unchanged = is_passive, is_unchanged
        self.cluster = existing(name)
        self._journal, self._watched = journal, watched
        self._recorder = Recorder(journal)
        self._walks: dict[str, Walks] = {}
        self._tasks: dict[Hashable, asyncio.Task[None]] = {}
        self._wall_s = time.time() - time.monotonic()
        self._virtual_times: dict[str, float] = {}
        self._record_version = (0, 0)
        self._first_round: dict[str, _Answer] | None = None
        """The first responses, buffered until there is one for every node."""

    @property
    def now(self) -> float:
        """Unix time in seconds, derived from the monotonic clock so that it never goes back."""
        return self._wall_s + time.monotonic()

    async def run(self) -> None:
        """Collect until cancelled. Raises ClusterError when the cluster has stopped."""
        self._restart()  # reset the counters' baseline: skip what happened while no page was open
        try:
            while True:
                self._advance()
                self._keep_running(self._wanted())
                for walks in self._walks.values():
                    walks.flush(time.monotonic())
                await asyncio.sleep(TICK_S)
        finally:
            tasks, self._tasks = self._tasks.values(), {}
            for task in tasks:
                task.cancel()
            if not self.cluster.is_simulated:
                self._journal.set("unseen", "all", True)
            await asyncio.gather(*tasks, return_exceptions=True)

    def _restart(self) -> None:
        self._recorder, self._first_round = Recorder(self._journal), {}

    def _advance(self) -> None:
        if not self.cluster.is_simulated:
            self._recorder.advance(self.now)

    def _wanted(self) -> dict[Hashable, Callable[[], Coroutine[None, None, None]]]:
        """Return the tasks that should be running, by key. A restarted node gets a new key and connection."""
        if (version := _version(self.cluster)) != self._record_version:
            self.cluster, self._record_version = existing(self.cluster.name), version
        self._walks = {name: self._walks.get(name) or Walks(self._journal, name) for name in self._watched()}
        wanted: dict[Hashable, Callable[[], Coroutine[None, None, None]]] = {}
        for entry in self.cluster.nodes:
            life = entry.config.name, entry.config.underlay_address, entry.state, repr(entry.process)
            wanted[life] = partial(self._ask, entry)
            wanted |= {(life, name): partial(self._capture, entry.config, name) for name in self._walks}
        if self.cluster.is_remote:
            wanted["members"] = self._follow_members
        return wanted

    def _keep_running(self, wanted: Mapping[Hashable, Callable[[], Coroutine[None, None, None]]]) -> None:
        for key, task in list(self._tasks.items()):
            if task.done():
                task.result()  # a task only exits on an error: re-raise it
            if key not in wanted:
                self._tasks.pop(key).cancel()
        self._tasks |= {
            key: asyncio.create_task(work()) for key, work in wanted.items() if key not in self._tasks
        }

    async def _ask(self, entry: NodeEntry) -> None:
        node = entry.config.name
        async with connect_node(entry.config, ANSWER_S) as client:
            asked_at = -math.inf
            while True:
                if not self._is_unchanged(node, time.monotonic() - asked_at):
                    asked_at = time.monotonic()
                    self._record(node, await self._answer_of(entry, client))
                await asyncio.sleep(POLL_S if len(self.cluster.nodes) < MANY else POLL_MANY_S)

    async def _answer_of(self, entry: NodeEntry, client: NodeClient) -> _Answer:
        if not entry.is_alive:
            return "dead"
        if entry.is_paused:
            return "frozen"
        try:
            overview, faults, now = await client.overview()
        except (Unreachable, NodeError):
            return "silent"
        if self.cluster.is_simulated:
            self._follow_virtual_time(entry.config.name, now)
        return overview, faults

    def _record(self, node: str, answer: _Answer) -> None:
        """Record a node's response. The first round is batched, or hosts would pop up and shift around."""
        answers = {node: answer}
        if self._first_round is not None:
            answers = self._first_round = self._first_round | answers
            if any(one.config.name not in answers for one in self.cluster.nodes):
                return
            self._first_round = None
            self._journal.set("unseen", "all", None)
        for name, one in answers.items():
            if isinstance(one, str):
                self._recorder.absent(name, one)
            else:
                self._recorder.answered(name, *one)

    def _follow_virtual_time(self, node: str, now: float) -> None:
        if now < self._virtual_times.get(node, 0.0):  # `shoal rewind`
            self._virtual_times.clear()
            self._journal.clear()
            self._restart()
        self._virtual_times[node] = now
        self._recorder.advance(now)

    async def _capture(self, config: NodeConfig, network: str) -> None:
        walks, offset_s = self._walks[network], 0.0 if self.cluster.is_simulated else self._wall_s
        is_passive = self._is_passive
        wanted = CaptureFilter(network=network, passive=is_passive, frame_bytes_max=is_passive * FRAME_BYTES)
        async with connect_node(config, ANSWER_S) as client:
            while True:
                with contextlib.suppress(Unreachable, NodeError):  # the node, or its network, may come later
                    async with client.capture(wanted) as answers:
                        async for caught, _ in answers:
                            offset_s = caught.wall_offset_s if self.cluster.is_remote else offset_s
                            walks.take(config.name, caught, offset_s, time.monotonic())
                await asyncio.sleep(POLL_MANY_S)

    async def _follow_members(self) -> None:
        while True:
            known = self.cluster
            with contextlib.suppress(ClusterError):  # etcd is unreachable, which the nodes report too
                found = await remote.connect(
                    known.name, known.store, known.certificates and known.certificates / BENCH
                )
                self.cluster = found
                for node in self._journal.all("host").keys() - {one.config.name for one in found.nodes}:
                    self._recorder.absent(node, "silent")
            await asyncio.sleep(MEMBERS_S)


def _version(cluster: Cluster) -> tuple[int, int]:
    try:
        found = cluster.record_path.stat()
    except FileNotFoundError:
        raise ClusterError(f'cluster "{cluster.name}" has stopped') from None
    return found.st_ino, found.st_mtime_ns
