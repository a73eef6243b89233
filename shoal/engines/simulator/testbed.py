"""Adapts a simulated world to the Testbed interface of scenarios (shoal/testbed/interface.py)."""

import socket
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial

from shoal.engines.simulator.data_folders import SimulatedDataFolders, data_loss_of
from shoal.engines.simulator.kernel.disk import DiskFault
from shoal.engines.simulator.latencies import Timing, latencies_for_seed
from shoal.engines.simulator.node_requests import TIMEOUT_S, SimulatedDockerClient
from shoal.engines.simulator.snapshots import SimulationSnapshotter
from shoal.engines.simulator.task_owner import NO_NODE
from shoal.engines.simulator.world import World, WorldListener, rng_for_component
from shoal.judge.verdict import Verdict
from shoal.node.agent import Agent
from shoal.node.chaos.contact_tap import ContactTap
from shoal.node.chaos.container_ports import describe_unaffected_containers
from shoal.node.chaos.faults import FaultInjectionRequest
from shoal.node.chaos.table import FaultCount
from shoal.node.containers.output_tap import subscribe_to_container_output
from shoal.node.datapath.hop import ObservedFrameHop
from shoal.node.disk_faults.ext4 import DiskModel
from shoal.node.errors import Unavailable
from shoal.node.model.delays import DelayTotals
from shoal.node.model.gaps import GapLog
from shoal.scenario.results.outcomes import CheckOutcome
from shoal.scenario.results.result import Line
from shoal.scenario.schema.distance import request_allowance_s
from shoal.scenario.schema.model import DiskStep
from shoal.testbed.channel import ExecStreams
from shoal.testbed.command_output import CommandOutput
from shoal.testbed.computing import TimeLimit
from shoal.testbed.exchanges import NodeRequestRecord
from shoal.testbed.interface import (
    DataFolderFaultInjector,
    Outcome,
    PowerFailureDataLoss,
    TestbedObserver,
    Unsupported,
)
from shoal.testbed.response import Response
from shoal.testbed.snapshot import SwarmSnapshot
from shoal.testbed.transcript import ContainerOutput, ContainerOutputCollector

SMALL = 10
"""Up to this number of nodes, a snapshot is taken after every store change; above it, only periodically."""
EARLIER_MAX = 200
FORM_S = 1.0
"""How long the nodes of a new world get to discover each other."""
START_S = 1.0
"""A program that fails after this many seconds counts as started, since loading takes no virtual time."""


async def open_simulation(
    seed: int,
    nodes: int,
    *,
    swarm: bool = True,
    settings: Mapping[str, object] | None = None,
    timing: Timing | None = None,
    before_start: Callable[[World], None] = lambda _: None,
) -> tuple[World, SimulatedTestbed]:
    """Start a simulated swarm, let its nodes discover each other, and return it with its testbed.

    The caller must stop it with ``World.end``. Without ``timing``, the seed decides the latencies. Raises
    ConfigError.
    """
    world = World(seed, nodes, swarm=swarm, timing=timing or latencies_for_seed(seed), settings=settings)
    testbed = SimulatedTestbed(world)
    before_start(world)
    await world.__aenter__()
    await world.clock.sleep(FORM_S + request_allowance_s(testbed.topology))
    return world, testbed


class SimulatedTestbed(WorldListener):
    """The Testbed of a simulated world: sends requests, kills and freezes nodes, and injects faults."""

    world, can_stall = "simulated", False
    has_virtual_time, avoids_polling = True, False

    def __init__(self, world: World) -> None:
        self._world = world
        self.topology = world.topology
        self.clients = SimulatedDockerClient(world)
        self._state = SimulationSnapshotter(world)
        self._start = 0.0
        self._observer: TestbedObserver | None = None
        self._closely = self._follows_calls = False
        self._is_planned = False
        """Whether a snapshot is already scheduled on the loop."""
        self._earlier: deque[tuple[float, NodeRequestRecord]] = deque(maxlen=EARLIER_MAX)
        """The exchanges before the scenario began. They can explain what the first snapshot shows."""
        self._transcript = ContainerOutputCollector(START_S)
        """The containers' output. A node's own logs can have a skewed clock, and go down with the node."""
        world.listeners.append(self)

    async def read_delays(self, node: str) -> DelayTotals | None:
        return None  # the simulator's time waits for every packet

    def measure_computing(self, limit_s: float) -> None:
        self._world.computing.now = self.now

    def doubts_from_computing(self, limits: Sequence[TimeLimit]) -> Iterable[CheckOutcome]:
        return self._world.computing.doubts_about(limits)

    async def wait_for_change(self, node: str, polled_ago_s: float) -> None:
        return

    def start_scenario_clock(self) -> None:
        self._start = self._world.clock.now()

    def now(self) -> float:
        return round(self._world.clock.now() - self._start, 9)

    async def sleep_until(self, at: float) -> None:
        await self._world.clock.sleep(max(0.0, at + self._start - self._world.clock.now()))

    async def request(self, node: str, method: str, path: str, body: object = None) -> Response:
        return await self.clients.request(node, method, path, body)

    async def download(self, node: str, path: str, receive: Callable[[bytes], None]) -> Response:
        return await self.clients.download(node, path, receive)

    async def exec_in_container(
        self,
        node: str,
        container: str,
        command: tuple[str, ...],
        timeout_s: float = TIMEOUT_S,
        output: CommandOutput | None = None,
        environment: tuple[str, ...] = (),
    ) -> Outcome:
        return await self.clients.exec_in_container(node, container, command, timeout_s, output, environment)

    async def start_interactive_exec(
        self, node: str, container: str, command: tuple[str, ...]
    ) -> ExecStreams:
        return await self.clients.start_interactive_exec(node, container, command)

    async def open_requests(self, node: str, container: str) -> ExecStreams:
        return self.clients.open_requests(node, container)

    def connect_tunnel(self, node: str, container: str, tunnel: socket.socket, host: str, port: int) -> None:
        raise Unsupported("a ready client needs real programs: use a live cluster or the guest kernel")

    # -- nodes and faults -------------------------------------------------------------------------

    def node_names(self) -> tuple[str, ...]:
        return tuple(self._world.hosts)

    async def kill_node(self, node: str) -> None:
        await self._world.kill_node(node)
        self._transcript.on_node_down(node, self._world.clock.now())
        self.clients.cancel_requests_to(node)
        self._schedule_snapshot()

    async def freeze_nodes_simultaneously(self, nodes: Sequence[str]) -> None:
        """Do nothing, because a simulation need not halt nodes in order to kill or pause them simultaneously.

        Killing or pausing a simulated node takes no virtual time.
        """

    async def start(self, node: str) -> None:
        await self._world.start(node)

    async def restart_node(self, node: str) -> None:
        await self._world.stop(node)
        self.clients.cancel_requests_to(node)
        self._schedule_snapshot()
        await self._world.start(node)

    async def pause_node(self, node: str) -> None:
        self._world.freeze_node(node)
        self._schedule_snapshot()

    async def resume_node(self, node: str) -> None:
        """Thaw a frozen node. Do nothing if it was killed in the meantime."""
        self._world.thaw_node(node)
        self._schedule_snapshot()

    async def inject_fault(self, node: str, injection: FaultInjectionRequest) -> str:
        agent, warning = self._world.hosts[node].agent, ""
        if agent is not None:
            fault = agent.faults.inject_fault(injection, self._world.clock.now())
            warning = describe_unaffected_containers(fault, agent.container_records.all_newest_first())
        self._schedule_snapshot()
        return warning

    async def end_faults(self, ids: tuple[str, ...] = ()) -> None:
        now = self._world.clock.now()
        for host in self._world.hosts.values():
            for fault in [active for active in host.disk.faults if not ids or active.id in ids]:
                del host.disk.faults[fault]
            if host.agent is not None:
                faults = host.agent.faults
                listed = faults.list_active_faults(now, with_witnessed=True)
                faults.end_faults(ids or [seen.fault.id for seen in listed], now)
        self._schedule_snapshot()

    async def fault_counts(self, node: str) -> Sequence[FaultCount]:
        agent = self._world.hosts[node].agent
        return () if agent is None else agent.faults.fault_counts(self._world.clock.now())

    async def inject_disk_fault(self, node: str, step: DiskStep) -> Callable[[], int]:
        disk = self._world.hosts[node].disk
        fault = DiskFault(step.container, step.delay_s, step.injected_errno, id=step.id)
        disk.faults[fault] = None
        self._world.loop.call_later(step.lasts, disk.faults.pop, fault, None)
        return lambda: fault.hits

    async def inspect_disks(self, node: str) -> None:
        return

    async def data_folders(self, node: str, container: str) -> DataFolderFaultInjector:
        world, host = self._world, self._world.hosts[node]
        if host.agent is None or world.is_frozen(node):
            raise Unavailable(f"{node} is down or frozen: choose a time at which the host runs")
        rng = rng_for_component(world.seed, f"{container}/{self.now():.1f}/disk")
        return SimulatedDataFolders(container, host.disk, rng)

    def write_back_data_folders(self) -> None:
        for host in self._world.hosts.values():
            host.disk.write_back()

    def data_losses(self, node: str, model: DiskModel = "strict") -> dict[str, PowerFailureDataLoss]:
        losses = self._world.hosts[node].disk.last_losses
        return {container: data_loss_of(container, undone) for container, undone in losses.items()}

    async def lose_store_member(self, member: int, duration_s: float) -> None:
        raise Unsupported("the simulated store has no members that can be lost")

    # -- observing --------------------------------------------------------------------------------

    async def take_swarm_snapshot(self) -> SwarmSnapshot:
        return self._state.read(self._world.clock.now() - self._start)

    def count_own_exits(self) -> int:
        return self._transcript.own_exits

    def load(self) -> float:
        return 0.0

    def gaps(self) -> GapLog:
        return self._world.log.gaps

    def collect_new_node_crashes(self) -> Verdict:
        return self._world.log.crashes.pop_new_crashes_as_verdict(self._start)

    async def follow_calls(self) -> None:
        self._follows_calls = True
        for host in self._world.hosts.values():
            if host.agent is not None:
                host.agent.container_faults.calls.readers.attach(lambda _: None)

    def register_observer(self, observer: TestbedObserver, *, closely: bool) -> None:
        self._observer = observer
        self._closely = closely
        if closely:
            for at, exchange in self._earlier:
                observer.on_node_request_before_scenario(exchange, round(at - self._start, 9))
        self._earlier.clear()
        for name, host in self._world.hosts.items():
            if host.agent is not None:
                self._attach_observer(name, host.agent)

    def on_agent_created(self, node: str, agent: Agent) -> None:
        now = self._world.clock.now
        self._transcript.on_node_down(node, now())
        report = partial(self._transcript.record_event, node)
        subscribe_to_container_output(agent.instances, agent.container_records, agent.events, now, report)
        ContactTap(agent, now, partial(self._transcript.contacts.record_event, node)).start()
        if self._follows_calls:
            agent.container_faults.calls.readers.attach(lambda _: None)
        self._attach_observer(node, agent)

    def on_program_aborted(self, container: str, reason: str) -> None:
        self._transcript.record_program_abort(container, reason, self._world.clock.now())

    def _attach_observer(self, node: str, agent: Agent) -> None:
        if (observer := self._observer) is None:
            return
        if len(self._world.hosts) <= SMALL:
            for cache in agent.caches.values():
                cache.listeners.append(lambda _: self._schedule_snapshot())
        if self._closely:
            agent.switchboard.observers.add(
                lambda *moved: observer.on_frame_hop(node, ObservedFrameHop(*moved))
            )

    def on_node_request_ended(self, exchange: NodeRequestRecord) -> None:
        if self._observer is None:
            self._earlier.append((self._world.clock.now(), exchange))
        elif self._closely:
            self._observer.on_node_request_finished(exchange)

    def printed_lines(self) -> list[Line]:
        """Return the lines that containers have printed so far, for reports."""
        return list(self._transcript.read(self._start, self._world.clock.now()).lines)

    async def read_container_output(
        self, *, others: bool = False, with_lines: bool = True, after: int = 0
    ) -> ContainerOutput:
        """Return the output that the containers have printed during the run.

        The flag ``others``, which asks to include containers from outside the run, has no effect: a
        simulation has no such containers.
        """
        return self._transcript.read(self._start, self._world.clock.now(), with_lines=with_lines, after=after)

    def _schedule_snapshot(self) -> None:
        """Schedule a snapshot of the swarm's state for the run's observer, unless one is already pending."""
        if self._observer is not None and not self._is_planned and self._observer.each_change():
            self._is_planned = True
            self._world.loop.call_soon(self._send_snapshot, self._observer, context=NO_NODE.context)

    def _send_snapshot(self, observer: TestbedObserver) -> None:
        self._is_planned = False
        observer.on_snapshot(self._state.read(self._world.clock.now() - self._start))
