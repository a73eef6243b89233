"""Polls the nodes of a cluster over gRPC for the page. Injected faults do not apply to these calls."""

import asyncio
import contextlib
import math
import time
from collections.abc import Awaitable, Callable, Collection, Coroutine, Hashable, Mapping, Sequence
from functools import partial

from shoal.cluster.connections import connect_node, timeout_for_many
from shoal.cluster.live.node_processes import seconds_in_state
from shoal.cluster.record import Cluster, ClusterError, NodeEntry, load, require_running_cluster
from shoal.node.chaos.table import ActiveFault
from shoal.node.config import NodeConfig
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.capture import CaptureFilter
from shoal.node.model.overview import Overview
from shoal.testbed.packets import FRAME_BYTES
from shoal.web.durations import record_call_durations
from shoal.web.fault_spans import FaultRecorder
from shoal.web.journal import ClusterEventJournal
from shoal.web.load_samples import Sampling
from shoal.web.recorder import NodeStateRecorder, State
from shoal.web.walks import PacketPathRecorder

TICK_S = 0.1
POLL_S, POLL_MANY_S, MANY = 0.25, 0.7, 12
"""The polling interval per node: POLL_S, or POLL_MANY_S in a cluster of at least MANY nodes."""
POLL_S_PER_NODE = 0.015
"""In a very large cluster, the interval grows with the number of nodes."""
ANSWER_S = 2.0
MEMBERS_S = 1.0
"""The polling interval for the member list of a remote swarm."""
STEP_S = 1.0
COUNT_S = 5.0
"""A node counts flows for so long after a poll, and a sample waits so long for a node."""
LAST_POLL_S = 0.05
"""The time in which a node gets the counts of the fast path, after a poll has asked for them."""
_Answer = State | tuple[Overview, Sequence[ActiveFault], float]
"""A node's overview, its faults and the journal's time of them, or the state that explains its silence."""


class ClusterPoller:
    """Polls a cluster's nodes, and records their states and packets in the event log of the live page.

    Polling happens only during a call of run(), so an idle instance puts no load on the nodes.
    """

    def __init__(
        self,
        name: str,
        journal: ClusterEventJournal,
        watched: Callable[[], Collection[str]],
        *,
        is_passive: bool = False,
        batch_s: Callable[[], float] = lambda: 0.0,
        wait_for_change: Callable[[str, float], Awaitable[None]] | None = None,
    ) -> None:
        """Prepare to poll the cluster ``name``, and to record its activity in ``journal``.

        The callback ``watched`` returns the networks whose packets should be captured. With ``is_passive``,
        traffic on the fast path is only counted, not diverted for capture. A node's next poll waits for
        ``wait_for_change(node_name, seconds_since_last_poll)``. ``batch_s`` returns how long a passive
        capture may collect packets. Raises ClusterError.
        """
        self._is_passive, self._wait_for_change, self._batch_s = is_passive, wait_for_change, batch_s
        self._has_updates = asyncio.Event()
        self.cluster = require_running_cluster(name)
        self._journal, self._watched = journal, watched
        self.times_calls: Callable[[], bool] = lambda: False
        """Calls are followed while this returns True."""
        # Virtual time can pass without a poll.
        self._count_s = math.inf if wait_for_change or self.cluster.is_simulated else COUNT_S
        self._sampling = Sampling(STEP_S, self._count_s)
        self._recorder = NodeStateRecorder(journal, self._sampling)
        self._walks = PacketPathRecorder(journal, self._names_by_underlay_address)
        self._tasks: dict[Hashable, asyncio.Task[None]] = {}
        self._wall_s = time.time() - time.monotonic()
        self._virtual_times: dict[str, float] = {}
        self._node_times: dict[str, float] = {}
        """The time of each node's last answer, by its own clock."""
        self._record_version = (0, 0)
        self._first_round: dict[str, _Answer] | None = None
        """The first responses, buffered until there is one for every node."""

    @property
    def monotonic_unix_time(self) -> float:
        """Unix time in seconds, derived from the monotonic clock so that it never goes back."""
        return self._wall_s + time.monotonic()

    async def run(self, step_s: float = STEP_S) -> None:
        """Poll the nodes and capture packets until cancelled. Raises ClusterError if the cluster stops.

        ``step_s`` is the length of a sample of throughput.
        """
        self._sampling = Sampling(step_s, self._count_s)
        self._reset_recorder()  # reset the counters' baseline: skip what happened while no page was open
        try:
            while True:
                self._advance_clock()
                self._reconcile_tasks(self._desired_polling_tasks())
                self._walks.record_completed_paths(time.monotonic())
                self._has_updates.clear()
                await asyncio.sleep(max(TICK_S, self._batch_s()))
                if self._wait_for_change and not self._walks.has_open_paths:
                    await self._has_updates.wait()
        finally:
            tasks, self._tasks = self._tasks.values(), {}
            for task in tasks:
                task.cancel()
            if not self.cluster.is_simulated:
                self._journal.record_state("unseen", "all", True)
            await asyncio.gather(*tasks, return_exceptions=True)

    def _reset_recorder(self) -> None:
        self._recorder, self._first_round = NodeStateRecorder(self._journal, self._sampling), {}
        self._walks = PacketPathRecorder(self._journal, self._names_by_underlay_address)

    def _names_by_underlay_address(self) -> dict[str, str]:
        return {entry.config.underlay_address: entry.config.name for entry in self.cluster.nodes}

    def _advance_clock(self) -> None:
        if not self.cluster.is_simulated:
            self._recorder.advance_time(self.monotonic_unix_time)

    def _desired_polling_tasks(self) -> dict[Hashable, Callable[[], Coroutine[None, None, None]]]:
        """Return the tasks that should now be polling nodes and capturing packets, as coroutine functions.

        The dict's keys identify the tasks. A node's keys change when it restarts, so its tasks are replaced.
        """
        if (version := _cluster_file_inode_and_mtime(self.cluster)) != self._record_version:
            self.cluster, self._record_version = load(self.cluster.name) or self.cluster, version
        FaultRecorder(self._journal).record_lost_members(self.cluster.lost_members)
        self._walks.watched = self._watched()
        wanted: dict[Hashable, Callable[[], Coroutine[None, None, None]]] = {}
        for entry in self.cluster.nodes:
            life = entry.config.name, entry.config.underlay_address, entry.state, repr(entry.process)
            wanted[life] = partial(self._poll_node, entry)
            if self._walks.watched and entry.state != "silent":
                wanted[life, "packets", self._batch_s()] = partial(self._capture_packets, entry.config)
        if self.cluster.is_remote:
            wanted["members"] = self._poll_swarm_members
        if self.times_calls():
            wanted["calls", len(self.cluster.nodes)] = partial(
                record_call_durations, self.cluster, self._journal, self._wall_s
            )
        return wanted

    def _reconcile_tasks(self, wanted: Mapping[Hashable, Callable[[], Coroutine[None, None, None]]]) -> None:
        for key, task in list(self._tasks.items()):
            if task.done():
                task.result()  # a task only exits on an error: re-raise it
            if key not in wanted:
                self._tasks.pop(key).cancel()
        self._tasks |= {
            key: asyncio.create_task(work()) for key, work in wanted.items() if key not in self._tasks
        }

    async def _poll_node(self, entry: NodeEntry) -> None:
        node = entry.config.name
        async with connect_node(entry.config, timeout_for_many(ANSWER_S, len(self.cluster.nodes))) as client:
            while True:
                asked_at = time.monotonic()
                answer = await self._query_node(entry, client)
                self._advance_clock()
                self._record_response(node, answer)
                self._has_updates.set()
                count = len(self.cluster.nodes)
                await asyncio.sleep(POLL_S if count < MANY else max(POLL_MANY_S, POLL_S_PER_NODE * count))
                if self._wait_for_change:
                    await self._wait_for_change(node, time.monotonic() - asked_at)

    async def poll_for_last_samples(self) -> None:
        """Poll all nodes out of turn, so that the samples reach up to now."""
        if not self._wait_for_change:
            return
        for pause_s in (LAST_POLL_S, 0.0):
            for entry in self.cluster.nodes:
                async with connect_node(entry.config, ANSWER_S) as client:
                    answer = await self._query_node(entry, client)
                self._advance_clock()
                self._record_response(entry.config.name, answer)
            await asyncio.sleep(pause_s)

    async def _query_node(self, entry: NodeEntry, client: NodeClient) -> _Answer:
        if not entry.is_alive:
            return "silent" if entry.state == "silent" else "dead"
        if entry.is_paused:
            return "frozen"
        node = entry.config.name
        try:
            overview, faults, now = await client.fetch_overview(
                self._recorder.counting_request(self._count_s), self._node_times.get(node, math.inf)
            )
        except NodeUnreachable, NodeError:
            return "silent"
        self._node_times[node] = now
        if self.cluster.is_simulated:
            self._sync_to_virtual_time(node, now)
            return overview, faults, now
        return overview, faults, self.monotonic_unix_time

    def _record_response(self, node: str, answer: _Answer) -> None:
        """Record the result of polling a node, for display on the live page.

        Results are held back until every node has been polled once, so that all hosts appear together.
        """
        answers = {node: answer}
        if self._first_round is not None:
            answers = self._first_round = self._first_round | answers
            if any(entry.config.name not in answers for entry in self.cluster.nodes):
                return
            self._first_round = None
            self._journal.record_state("unseen", "all", None)
        for name, response in answers.items():
            if isinstance(response, str):
                in_state_s = self._seconds_in_new_state(name, response)
                self._recorder.record_unresponsive_node(name, response, in_state_s=in_state_s)
            else:
                overview, faults, at = response
                in_state_s = self._seconds_in_new_state(name, "alive")
                self._recorder.record_polled_state(name, overview, faults, at=at, in_state_s=in_state_s)

    def _seconds_in_new_state(self, node: str, state: State) -> float:
        """Return how long ago a node was killed, frozen or resumed, if the journal does not show that yet."""
        before = (self._journal.get("host", node) or {"state": "alive"})["state"]
        config = next((entry.config for entry in self.cluster.nodes if entry.config.name == node), None)
        if config is None or before == state:
            return 0.0
        if state != "alive":
            return seconds_in_state(config, "down")
        return seconds_in_state(config, "up") if before == "frozen" else 0.0

    def _sync_to_virtual_time(self, node: str, now: float) -> None:
        if now < self._virtual_times.get(node, 0.0):  # `shoal rewind`
            self._virtual_times.clear()
            self._journal.clear()
            self._reset_recorder()
        self._virtual_times[node] = now
        self._recorder.advance_time(now)

    async def _capture_packets(self, config: NodeConfig) -> None:
        """Capture in all networks of a node, because a connection can pass several."""
        offset_s = 0.0 if self.cluster.is_simulated else self._wall_s
        is_passive = self._is_passive
        frame_bytes_max = FRAME_BYTES if is_passive else 0
        wanted = CaptureFilter(
            with_decisions=True, passive=is_passive, frame_bytes_max=frame_bytes_max, batch_s=self._batch_s()
        )
        async with connect_node(config, ANSWER_S) as client:
            while True:
                with contextlib.suppress(NodeUnreachable, NodeError):  # the node may come later
                    async with client.capture_packets(wanted) as answers:
                        async for caught, _ in answers:
                            offset_s = caught.wall_offset_s if self.cluster.is_remote else offset_s
                            self._walks.add_captured_frames(config.name, caught, offset_s, time.monotonic())
                            self._has_updates.set()
                await asyncio.sleep(POLL_MANY_S)
                if self._wait_for_change:
                    await self._wait_for_change(config.name, POLL_MANY_S)

    async def _poll_swarm_members(self) -> None:
        while True:
            self.cluster = await asyncio.to_thread(require_running_cluster, self.cluster.name)
            names = {entry.config.name for entry in self.cluster.nodes}
            for node in self._journal.latest_values_by_key("host").keys() - names:
                self._recorder.record_unresponsive_node(node, "silent")
            await asyncio.sleep(MEMBERS_S)


def _cluster_file_inode_and_mtime(cluster: Cluster) -> tuple[int, int]:
    try:
        found = cluster.record_path.stat()
    except FileNotFoundError:
        raise ClusterError(f'cluster "{cluster.name}" has stopped') from None
    return found.st_ino, found.st_mtime_ns
