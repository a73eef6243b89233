"""Plays scenarios on a live cluster: the Testbed of shoal/testbed/interface.py for real processes.

At the end the cluster is as before: the testbed heals its own faults, removes its networks and containers,
and starts the nodes that it killed.
"""

import asyncio
import socket
import sys
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import TracebackType

from shoal.cluster.connections import connect_store
from shoal.cluster.hosts.host import freeze_together, open_hosts
from shoal.cluster.live import cpu_use, idle_nodes
from shoal.cluster.record import ClusterError, ClusterTimedOut, require_live_cluster
from shoal.docker.api import attached, execs, tunnels
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.commands import COMMAND_S
from shoal.engines.live import node_clients, store_members
from shoal.engines.live.crash_logs import NodeCrashLogScanner
from shoal.engines.live.disks import LiveDiskFaultInjector
from shoal.engines.live.injected_faults import NodeFaultTracker
from shoal.engines.live.interrupts import await_uninterrupted
from shoal.engines.live.node_clients import connect, read_delays, wait_until_node_answers
from shoal.engines.live.output_follower import LiveOutputCollector
from shoal.engines.live.packet_observers import ClusterPacketMonitor, follow_calls_without_log
from shoal.engines.live.snapshots import ClusterStateReader
from shoal.engines.live.user_changes import UndoableApiClient, wait_until_nodes_catch_up
from shoal.judge.verdict import Verdict
from shoal.node.chaos.faults import FaultInjectionRequest
from shoal.node.chaos.table import FaultCount
from shoal.node.disk_faults.ext4 import DiskModel
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.errors import NodeError, TimedOut, Unavailable
from shoal.node.keeper.sync_barrier import call_with_folders_in_step
from shoal.node.model.delays import DelayTotals
from shoal.node.model.gaps import Gap, GapLog
from shoal.scenario.schema import model
from shoal.system.machine import timeouts
from shoal.testbed.channel import ExecStreams
from shoal.testbed.command_output import CommandOutput
from shoal.testbed.interface import (
    DataFolderFaultInjector,
    Outcome,
    PowerFailureDataLoss,
    TestbedObserver,
)
from shoal.testbed.response import Response
from shoal.testbed.snapshot import SwarmSnapshot
from shoal.testbed.transcript import ContainerOutput

REQUESTS_MAX = 200
"""The limit on concurrent requests; each takes a thread."""


class LiveTestbed:
    """Lets a scenario control a live cluster: send API requests, inject faults, and kill or freeze nodes.

    Use it as an async context manager, which undoes the changes on exit. Raises ClusterError.
    """

    world, can_stall, has_virtual_time = "live", True, False
    avoids_polling, mounts_real_files = False, True
    load = staticmethod(timeouts.load)

    def __init__(
        self,
        name: str,
        *,
        observes: bool = True,
        keeps: bool = False,
        follows: bool = True,
        is_new: bool = False,
        times_output: bool = True,
    ) -> None:
        """Connect to the running live cluster ``name``.

        With ``observes``, packets are captured to explain failures. With ``keeps``, the changes to the
        cluster are not undone at the end. With ``follows``, the containers' output is collected.

        ``is_new`` says that the cluster was started for this run, so crashes during its start count too. With
        ``times_output``, nodes measure the delay with which they read each output line, for the judge.
        """
        cluster = require_live_cluster(name, "real time")
        self._cluster, self.directory, self.topology = cluster.name, cluster.directory, cluster.topology
        self.configs = {entry.config.name: entry.config for entry in cluster.nodes}
        self.hosts = open_hosts(cluster)
        self._clients = {node: connect(host) for node, host in self.hosts.items()}
        self._retired: list[NodeClient] = []
        self._killed: dict[str, None] = {}
        self._paused: dict[str, None] = {}
        self._faults = {node: self._new_fault_tracker(node) for node in self._clients}
        self.is_node_idle, self.cpu = idle_nodes.IdleNodeCheck(cluster), cpu_use.ClusterCpuReader(cluster)
        self._one_by_one = ThreadPoolExecutor(max_workers=1)
        self._output = LiveOutputCollector(self.hosts, is_timed=times_output)
        self._disks = LiveDiskFaultInjector(self.hosts, self)
        self._start = time.monotonic()
        self._store = connect_store(cluster) if cluster.etcd_endpoints else None
        self._state = ClusterStateReader(self._store, self.configs)
        self._engines = {
            node: EngineClient(config.socket_path, timeouts.HANG_S, node, keeps_alive=True)
            for node, config in self.configs.items()
        }
        self._threads = ThreadPoolExecutor(REQUESTS_MAX)
        self.crash_logs = NodeCrashLogScanner(cluster, is_new=is_new, hosts=self.hosts)
        self._keeps, self._follows, self._observes = keeps, follows, observes
        self._observers, self._follows_calls, self._lost_members = ClusterPacketMonitor(self), False, False
        self._changes = UndoableApiClient(self._send_api_request)
        self.project = ""
        """The Compose project whose new containers belong to this run."""
        self.undo_first: list[Callable[[], Awaitable[list[str]]]] = []
        """Extra cleanup callbacks, run once all nodes are up again. Each returns its error messages."""
        self.closing_notes: list[str] = []
        """What the cleanup adds to the notes of the run's result."""
        self.sync_barrier = ""
        """The socket at which to wait for the private copies of the user's folders; "" if there are none."""
        self.further_gaps: Callable[[], Iterable[Gap]] = tuple
        self.is_disposable = False
        """Whether Ctrl-C may end the cleanup, because it also removes the whole cluster."""

    async def __aenter__(self) -> LiveTestbed:
        if self._follows:
            await self._output.start()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self.is_disposable and error is None:
            problems = await self._clean_up()
        else:
            problems = await await_uninterrupted(self._clean_up())
        if problems and any(host.failure for host in self.hosts.values()):  # the run's result says so
            sys.stderr.writelines(f"Left on the cluster: {problem}\n" for problem in problems)
        elif problems:
            changed = f"the cluster is not as it was before: {problems[0]}"
            raise ClusterError(self.crash_logs.full_disk or changed)

    async def wait_for_change(self, node: str, polled_ago_s: float) -> None:
        return

    def start_scenario_clock(self) -> None:
        self._start = time.monotonic()

    def now(self) -> float:
        return time.monotonic() - self._start

    def seconds_since_scenario_start(self, monotonic: float) -> float:
        """Convert time.monotonic(), which all processes of a machine share, to seconds since the start."""
        return monotonic - self._start

    async def sleep_until(self, at: float) -> None:
        await asyncio.sleep(max(0.0, at - self.now()))

    def node_names(self) -> tuple[str, ...]:
        return tuple(self.configs)

    def reachable_node_clients(self) -> Iterator[tuple[str, NodeClient]]:
        """Yield the name and gRPC client of each node that this testbed has neither killed nor frozen."""
        for node, client in self._clients.items():
            if node not in self._killed and node not in self._paused:
                yield node, client

    def _new_fault_tracker(self, node: str) -> NodeFaultTracker:
        return NodeFaultTracker(node, self._clients[node], lambda: self.hosts[node].state() != "dead")

    # -- lifecycle --------------------------------------------------------------------------------

    async def kill_node(self, node: str) -> None:
        await self._disks.prepare_for_node_stop(node)
        await self._freeze_and_drain_output(node)
        self._killed[node] = None
        self._paused.pop(node, None)
        if await self._run_serially_in_thread(self.hosts[node].power.kill) == "killed during a sync":
            self.crash_logs.killed_during_sync.append(node)
        self._output.record_node_killed(node)

    async def freeze_nodes_simultaneously(self, nodes: Sequence[str]) -> None:
        await self._freeze_and_drain_output(*nodes)
        self._paused |= dict.fromkeys(nodes)
        await self._run_serially_in_thread(lambda: freeze_together([self.hosts[node] for node in nodes]))

    async def start(self, node: str) -> None:
        """Start or restart a node, and wait until it answers. Raises Unavailable."""
        await self._disks.prepare_for_node_stop(node)
        since_ns = time.time_ns()
        self._output.record_node_resumed(node)  # a frozen node is resumed, to shut down gracefully
        try:
            await self._run_serially_in_thread(self.hosts[node].power.restart)
        except ClusterTimedOut as error:
            raise TimedOut(str(error)) from None
        except ClusterError as error:
            raise Unavailable(str(error)) from None
        self._killed.pop(node, None)
        self._paused.pop(node, None)
        self._retired.append(self._clients[node])  # a call may still be using it
        self._clients[node] = connect(self.hosts[node])
        self._faults[node] = self._new_fault_tracker(node)
        await wait_until_node_answers(node, self._clients[node])
        self._disks.mark_node_up(node, since_ns=since_ns)

    async def restart_node(self, node: str) -> None:
        await self.start(node)

    async def pause_node(self, node: str) -> None:
        await self._disks.prepare_for_node_stop(node)
        await self.freeze_nodes_simultaneously((node,))

    async def resume_node(self, node: str) -> None:
        """Resume a frozen node, and remove the faults that were healed while it was frozen.

        Raises NodeError if such a fault cannot be removed.
        """
        if node not in self._killed:
            self._disks.mark_node_up(node)
        self._output.record_node_resumed(node)
        self._paused.pop(node, None)
        await self._run_serially_in_thread(self.hosts[node].power.resume)
        await self._faults[node].heal_marked_faults()
        if node not in self._killed:
            await self._faults[node].inject_deferred_faults()

    async def _freeze_and_drain_output(self, *nodes: str) -> None:
        """Freeze the programs of nodes and read their output, so that a kill or pause loses none of it."""
        if not (held := [*filter(self._output.needs_draining, nodes)]):
            return
        try:
            await self._run_serially_in_thread(
                lambda: freeze_together([self.hosts[node] for node in held], programs_only=True)
            )
            await asyncio.gather(*map(self._output.drain_pipes, held))
        except asyncio.CancelledError:
            await self._run_serially_in_thread(lambda: [self.hosts[node].power.resume() for node in held])
            raise

    async def _run_serially_in_thread[Result](self, work: Callable[[], Result]) -> Result:
        """Run ``work`` on a single worker thread, so that calls never overlap, even if a caller is cancelled.

        This matters when a scenario is interrupted while it freezes a node. If the cleanup resumed the node
        concurrently, some of the node's processes would stay frozen.
        """
        return await asyncio.get_running_loop().run_in_executor(self._one_by_one, work)

    # -- faults -----------------------------------------------------------------------------------

    async def inject_fault(self, node: str, injection: FaultInjectionRequest) -> str:
        """Inject a fault into a node, unless the node has been killed. Raises NodeError.

        Return the node's warning if the fault cannot take full effect, and otherwise "".
        """
        if node in self._paused and injection.scope.cuts:  # all hosts get a partition, whomever it names
            self._faults[node].defer_fault(injection)
            return ""
        return "" if node in self._killed else await self._faults[node].inject_fault(injection)

    async def end_faults(self, ids: tuple[str, ...] = ()) -> None:
        """Heal the faults with these ids, or all faults that this testbed has injected.

        A frozen node is healed when it is resumed. Raises NodeError if a fault stays active; calling this
        method again retries it.
        """
        await self._disks.end_faults(ids)
        for faults in self._faults.values():
            faults.mark_for_healing(ids)
        calls = (self._faults[node].heal_marked_faults() for node, _ in self.reachable_node_clients())
        # One node that fails does not stop the others.
        for error in await asyncio.gather(*calls, return_exceptions=True):
            if error is not None:
                raise error

    async def fault_counts(self, node: str) -> Sequence[FaultCount]:
        return await node_clients.read_fault_counts(dict(self.reachable_node_clients()).get(node))

    async def read_delays(self, node: str) -> DelayTotals | None:
        return await read_delays(dict(self.reachable_node_clients()).get(node))

    async def inject_disk_fault(self, node: str, step: model.DiskStep) -> Callable[[], int]:
        return await self._disks.inject_fault(node, step)

    async def inspect_disks(self, node: str) -> None:
        await self._disks.prepare_for_node_stop(node)

    async def data_folders(self, node: str, container: str) -> DataFolderFaultInjector:
        return await self._disks.folders_of_container(node, container)

    def write_back_data_folders(self) -> None:
        self._disks.write_back()

    def count_own_exits(self) -> int:
        return self._output.count_own_exits()

    def data_losses(self, node: str, model: DiskModel = "strict") -> dict[str, PowerFailureDataLoss]:
        return self._disks.cut_power(node, model)

    async def lose_store_member(self, member: int, duration_s: float) -> None:
        await store_members.kill_store_member_temporarily(self._cluster, member, duration_s)
        self._lost_members = True

    # -- what a user does -------------------------------------------------------------------------

    async def request(self, node: str, method: str, path: str, body: object = None) -> Response:
        return await self._changes.send_request(node, method, path, body)

    async def _send_api_request(self, node: str, method: str, path: str, body: object) -> Response:
        timeout_s = node_clients.timeout_of_request(path)
        ask = partial(self._engines[node].request, method, path, body, timeout_s=timeout_s)
        return await self._call_engine_api_in_thread(node, ask)

    async def download(self, node: str, path: str, receive: Callable[[bytes], None]) -> Response:
        ask = partial(self._engines[node].request, "GET", path, receive=receive)
        return await self._call_engine_api_in_thread(node, ask)

    async def exec_in_container(
        self,
        node: str,
        container: str,
        command: tuple[str, ...],
        timeout_s: float = COMMAND_S,
        output: CommandOutput | None = None,
        environment: tuple[str, ...] = (),
    ) -> Outcome:
        ask = partial(self._engines[node].exec_and_capture, container, command, timeout_s, output)
        try:
            return await self._call_engine_api_in_thread(node, partial(ask, environment))
        except EngineApiError as error:
            return execs.outcome_of_error(error)

    async def start_interactive_exec(
        self, node: str, container: str, command: tuple[str, ...]
    ) -> ExecStreams:
        identity = await execs.create_interactive(partial(self._send_api_request, node), container, command)
        return await attached.start_exec(self.configs[node].socket_path, identity)

    async def open_requests(self, node: str, container: str) -> ExecStreams:
        return await attached.open_requests(self.configs[node].socket_path, container)

    def connect_tunnel(self, node: str, container: str, tunnel: socket.socket, host: str, port: int) -> None:
        tunnels.connect_tunnel(self.configs[node].socket_path, container, tunnel, host, port)

    async def read_container_output(
        self, *, others: bool = False, with_lines: bool = True, after: int = 0
    ) -> ContainerOutput:
        if not self._follows:
            return ContainerOutput()
        read = partial(self._output.read, self._start, self._changes.has_created, project=self.project)
        return await read(others=others, with_lines=with_lines, after=after)

    async def _call_engine_api_in_thread[Result](self, node: str, ask: Callable[[], Result]) -> Result:
        """Run the blocking Engine API call ``ask`` in a thread. Raises EngineApiError."""
        in_step = partial(call_with_folders_in_step, self.sync_barrier, ask)
        try:
            return await asyncio.get_running_loop().run_in_executor(self._threads, in_step)
        except EngineApiError as error:
            node_clients.record_lateness(error, self.hosts[node], self.crash_logs.gaps)
            raise

    # -- observing --------------------------------------------------------------------------------

    async def take_swarm_snapshot(self) -> SwarmSnapshot:
        self.crash_logs.scan_new_lines()
        return await self._state.read(self.now(), dict(self.reachable_node_clients()))

    def gaps(self) -> GapLog:
        self.crash_logs.scan_new_lines()
        self.crash_logs.gaps.extend(self.further_gaps())
        return self.crash_logs.gaps

    def collect_new_node_crashes(self) -> Verdict:
        return (
            self.crash_logs.verdict_for_new_crashes(self._start) + self._disks.collect_fuse_server_crashes()
        )

    async def follow_calls(self) -> None:
        if not self._follows_calls:
            self._follows_calls = True
            await follow_calls_without_log(self)

    def register_observer(self, observer: TestbedObserver, *, closely: bool) -> None:
        """Start passing captured packets to ``observer``, if ``closely`` is true and capturing is enabled.

        A live cluster reports only packets. To follow changes of the swarm's state, which a simulation would
        report too, poll ``take_swarm_snapshot``.
        """
        if closely and self._observes:
            self._observers.start(observer)

    # -- cleanup ----------------------------------------------------------------------------------

    async def undo_all_faults(self) -> list[str]:
        """Undo all faults, freezes and kills; return an error message for each that could not be undone."""
        problems = []
        for undo in (*(partial(self.resume_node, node) for node in self._paused), partial(self.end_faults)):
            try:
                await undo()
            except NodeError as error:
                problems.append(str(error))
        if self._lost_members:
            try:
                await store_members.restart_killed_store_members(self._cluster)
            except ClusterError as error:
                problems.append(str(error))
        for node in list(self._killed):
            try:
                await self.start(node)
            except Unavailable as error:
                problems.append(str(error))
        return problems

    async def _clean_up(self) -> list[str]:
        """Undo all changes to the cluster; return an error message for each that could not be undone."""
        try:
            self._output.close()
            await self._observers.close()
            steps = (self.undo_all_faults, *self.undo_first, self._changes.undo_all_changes)
            problems = [] if self._keeps else [problem for step in steps for problem in await step()]
            await wait_until_nodes_catch_up(self.take_swarm_snapshot)
            return problems
        finally:
            self.crash_logs.close()
            self._one_by_one.shutdown(wait=False)
            for client in (*self._clients.values(), *self._retired):
                await client.close()
            for engine in self._engines.values():
                engine.close()
            self._threads.shutdown(wait=False, cancel_futures=True)
            if self._store is not None:
                await self._store.close()
