"""Builds a simulated swarm, whose nodes run on virtual time in one process.

Each node runs the same Agent code as in a live cluster. Only its dependencies are simulated, such as the
network, the clock and the store. The same seed gives the same events in the same order.
"""

import asyncio
import json
import random
from collections.abc import Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import batched
from pathlib import Path
from types import TracebackType
from typing import Any

import msgspec

from shoal.engines.simulator.event_log import WORLD, EventLog
from shoal.engines.simulator.exchange_reporter import NodeRequestTracer, TracingControlClient, TracingStore
from shoal.engines.simulator.kernel.disk import SimulatedDisk
from shoal.engines.simulator.kernel.runtime import VirtualTimeRuntime
from shoal.engines.simulator.latencies import Timing
from shoal.engines.simulator.loop import NodeClock, VirtualClock, VirtualTimeLoop
from shoal.engines.simulator.shared_views import SharedViewCache
from shoal.engines.simulator.store_latency import DelayedStore
from shoal.engines.simulator.stub_gaps import MissingStubFeatureTracker, StubOnlyRuntime
from shoal.engines.simulator.swarm_stores import GIVEN, SimulatedSwarmStoreProvider, SwarmStoreRegistry
from shoal.engines.simulator.task_owner import NodeTaskContext, new_node_task_context, node_task_context_of
from shoal.engines.simulator.transport import SimulatedUnderlay, Transport
from shoal.kvstore.memory import InMemoryEtcd, InMemoryEtcdClient
from shoal.node.agent import Agent
from shoal.node.api.http import Request, Response
from shoal.node.config import LanNeighborAddresses, NodeConfig
from shoal.node.dependencies import NodeIoDependencies, StoreAndRpcInterceptors
from shoal.node.interfaces import NullPluginTransport, NullPortPublisher, Plugins, RealMachinePortPublisher
from shoal.node.model.advice import ClaimAdvice, always_advise
from shoal.node.model.mount import MountPoint
from shoal.node.tasks import exception_event_fields
from shoal.node.topology import Topology
from shoal.testbed.computing import ComputingLog
from shoal.testbed.exchanges import OWN, SWARM, NodeRequestRecord

LARGE = 40
"""Above this number of nodes, watch events are delivered in batches (store_latency.py)."""
BATCH_S = 0.05
STARTED_AT_ONCE = 20
"""How many nodes of a large world start concurrently. They race for the next ingress network address."""

NODES_PER_SUBNET = 250
"""How many nodes share the first three octets of their addresses."""


class WorldListener:
    """The base class for observers of a simulation. A subclass overrides the callbacks that it needs."""

    def on_agent_created(self, node: str, agent: Agent) -> None:
        """Called just before a simulated node starts, with the Agent object that implements the node."""

    def on_program_aborted(self, container: str, reason: str) -> None:
        """Called when the program of the container with this id hits a simulation limit, or crashes."""

    def on_node_request_ended(self, exchange: NodeRequestRecord) -> None:
        """Called when a node's request to a store or another node has completed, failed or been cancelled."""


def rng_for_component(seed: int, component: str) -> random.Random:
    """Return a random number generator for one named component of a simulation.

    Separate generators keep components from affecting each other's numbers. The same seed and name give the
    same numbers on every machine.
    """
    return random.Random(f"{seed}/{component}")


@dataclass(frozen=True, slots=True)
class RunningSimulatedNode:
    """The agent and the connections of a running simulated node. They are recreated at every restart."""

    agent: Agent
    owner: NodeTaskContext
    session: InMemoryEtcdClient
    """Its session with the swarm's store."""
    underlay: SimulatedUnderlay
    stores: SimulatedSwarmStoreProvider


@dataclass(slots=True)
class Host:
    """One simulated host: its configuration, local store and disk, which survive restarts of its agent.

    ``run`` holds the running agent, and is None while the node is down.
    """

    config: NodeConfig
    own: InMemoryEtcd
    """The node's own store."""
    disk: SimulatedDisk = field(default_factory=SimulatedDisk)
    """The files of users' programs."""
    run: RunningSimulatedNode | None = None
    starts: int = 0
    outside: RealMachinePortPublisher = field(default_factory=NullPortPublisher)
    has_python: bool = True
    """Whether it may run users' Python programs, which can mount files of this machine."""
    bind_source: Callable[[MountPoint], str] = lambda mount: mount.source
    """Returns the path of this machine that a bind mount shows."""
    claim_advice: ClaimAdvice = always_advise

    @property
    def agent(self) -> Agent | None:
        """The Agent object that implements this host's running node, or None if the node is down."""
        return self.run.agent if self.run is not None else None


class World:
    """Starts, stops and freezes the agents of a simulated swarm.

    Use it as an async context manager inside shoal.engines.simulator.loop.run. ``settings`` override the
    configuration of every node, with values as text. Raises ConfigError for an invalid setting.
    """

    def __init__(
        self,
        seed: int = 0,
        nodes: int = 3,
        *,
        swarm: bool = True,
        timing: Timing | None = None,
        settings: Mapping[str, object] | None = None,
    ) -> None:
        loop = asyncio.get_running_loop()
        assert isinstance(loop, VirtualTimeLoop), "a simulated world runs on virtual time"
        self.loop = loop
        self.listeners: list[WorldListener] = []
        self.seed = seed
        self.timing = timing or Timing()
        self.clock = VirtualClock(loop)
        self.log = EventLog(self.clock.now)
        self.computing = ComputingLog()
        self.stub_gaps = MissingStubFeatureTracker(self.log.gaps)
        loop.set_exception_handler(partial(_log_unhandled_exception, self.log))
        self.transport = Transport(self.clock, rng_for_component(seed, "fabric"), self.timing.transport)
        self.new_rng: Callable[[str, str], random.Random] = lambda node, component: rng_for_component(
            seed, component
        )
        """Makes the rngs from which a node draws ids and tokens. A recorded cluster has its own."""
        self.plugins: Plugins = NullPluginTransport()
        """Used by the agents that start from now on."""
        self.store = InMemoryEtcd(self.clock.now)
        self.stores = SwarmStoreRegistry(self.clock.now, self.store)
        self._views = SharedViewCache()
        lan_bits = 24 if nodes < NODES_PER_SUBNET else 20
        configs = [_node_config(number, swarm, lan_bits) for number in range(1, nodes + 1)]
        if not swarm:
            configs = [_config_with_lan_neighbors(config, configs) for config in configs]
        if settings:
            configs = [config.with_overrides(settings) for config in configs]
        self.hosts = {config.name: Host(config, InMemoryEtcd(self.clock.now)) for config in configs}
        self._names = {config.underlay_address: config.name for config in configs}

    async def __aenter__(self) -> World:
        at_once = STARTED_AT_ONCE if len(self.hosts) > LARGE else 1
        for some in batched(list(self.hosts), at_once, strict=False):
            await asyncio.gather(*(self.start(name) for name in some))
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        for name, host in reversed(self.hosts.items()):
            if host.run is not None:
                await self.stop(name)
            host.disk.close()

    async def end(self) -> None:
        """Kill all nodes. This is faster than a graceful stop, in which each node notifies all others."""
        for name, host in self.hosts.items():
            host.disk.close()
            if host.run is not None:
                await self.kill_node(name)

    def running_agent(self, name: str) -> Agent:
        """Return the agent of a running node."""
        return self.running_node(name).agent

    def running_node(self, name: str) -> RunningSimulatedNode:
        """Return the agent and the connections of a node, which must be running."""
        run = self.hosts[name].run
        assert run is not None, f"{name} is down"
        return run

    async def start(self, name: str) -> Agent:
        """Start a simulated node that is down, and return the new Agent object that implements it."""
        host = self.hosts[name]
        assert host.run is None, f"{name} is up already"
        host.starts += 1
        owner = new_node_task_context(name)
        self.transport.attach_node(host.config.underlay_address, owner.context)
        session = self.store.new_client(name)
        underlay = self.transport.underlay_for_node(host.config.underlay_address)
        stores = _create_swarm_stores(self, host, owner)
        deps = self._build_agent_dependencies(host, owner, session, underlay, stores)
        rng = self.new_rng(name, f"{name}/{host.starts}")
        agent = Agent(host.config, deps, rng)
        self.transport.order.watch_faults(agent.faults)
        if host.config.topology is not None:
            self.transport.order.keep_order()
        host.run = RunningSimulatedNode(agent, owner, session, underlay, stores)
        for listener in self.listeners:
            listener.on_agent_created(name, agent)
        await self.start_task_on_node(name, agent.start())
        return agent

    def _create_interceptors(self, name: str) -> StoreAndRpcInterceptors:
        reporter = NodeRequestTracer(name, self.clock, self._notify_node_request_ended)
        return StoreAndRpcInterceptors(
            own=lambda store: TracingStore(store, OWN, reporter),
            swarm=lambda store: TracingStore(store, SWARM, reporter),
            control=lambda control: TracingControlClient(control, self._names, reporter),
            fold=self._views.apply_update,
        )

    def _notify_node_request_ended(self, exchange: NodeRequestRecord) -> None:
        for listener in self.listeners:
            listener.on_node_request_ended(exchange)

    def _build_agent_dependencies(
        self,
        host: Host,
        owner: NodeTaskContext,
        session: InMemoryEtcdClient,
        underlay: SimulatedUnderlay,
        stores: SimulatedSwarmStoreProvider,
    ) -> NodeIoDependencies:
        name = host.config.name

        def report_abort(container: str, reason: str) -> None:
            for listener in self.listeners:
                listener.on_program_aborted(container, reason)

        with_python = partial(
            VirtualTimeRuntime,
            disk=host.disk,
            computing=self.computing,
            python=host.config.python,
            aborted=report_abort,
            bind_source=host.bind_source,
            report_gap=self.stub_gaps.record_unsupported_usage,
        )
        return NodeIoDependencies(
            outside=host.outside,
            claim_advice=host.claim_advice,
            clock=NodeClock(self.loop, owner),
            underlay=underlay,
            control=self.transport.control_interface_for(host.config.underlay_address),
            store=stores.delayed(session) if host.config.store else None,
            own=host.own.new_client(name),
            telemetry=self.log.telemetry_for_node(name),
            plugins=self.plugins,
            key_rng=self.new_rng(name, f"{name}/{host.starts}/keys"),
            swarm_stores=stores,
            new_simulated_runtime=with_python
            if host.has_python
            else partial(StubOnlyRuntime, self.stub_gaps),
            interceptors=self._create_interceptors(name),
            link_queues=self.transport.link_queues,
        )

    @property
    def topology(self) -> Topology | None:
        """The sites and links of the hosts, if they have any."""
        return next(iter(self.hosts.values())).config.topology

    def start_task_on_node[Result](
        self, name: str, work: Coroutine[Any, Any, Result]
    ) -> asyncio.Task[Result]:
        """Start a coroutine as an asyncio task of the node ``name``. Freezing the node suspends the task."""
        return self._start_task(self.running_node(name).owner, work)

    def _start_task[Result](
        self, owner: NodeTaskContext, work: Coroutine[Any, Any, Result]
    ) -> asyncio.Task[Result]:
        return owner.context.run(self.loop.create_task, work)

    async def stop(self, name: str) -> None:
        """Stop the agent of a node gracefully."""
        host, run = self.hosts[name], self.running_node(name)
        self.thaw_node(name)
        host.run = None
        await self._start_task(run.owner, run.agent.stop())
        self.transport.detach_node(host.config.underlay_address)

    async def kill_node(self, name: str) -> None:
        """Kill the agent of a node as SIGKILL does: it notifies no peer, and releases nothing."""
        host, run = self.hosts[name], self.running_node(name)
        run.session.cut_off_client("was killed")
        run.stores.cut_off_node("was killed")
        run.underlay.disable_sending()
        self.thaw_node(name)
        host.run = None
        self.transport.detach_node(host.config.underlay_address)
        await self._start_task(run.owner, run.agent.stop(graceful=False))
        host.disk.simulate_power_failure(rng_for_component(self.seed, f"{name}/{host.starts}/disk"))

    # -- freezing ---------------------------------------------------------------------------------

    def freeze_node(self, name: str) -> None:
        """Freeze a node as SIGSTOP does: nothing runs, its socket buffers fill, its lease expires."""
        self.loop.suspend_node_tasks(self.running_node(name).owner)
        self.transport.freeze_node(self.hosts[name].config.underlay_address)

    def thaw_node(self, name: str) -> None:
        """Resume a frozen node, as SIGCONT would. Its buffered datagrams arrive, and overdue timers fire."""
        if self.is_frozen(name):
            self.loop.resume_node_tasks(self.running_node(name).owner)
            self.transport.thaw_node(self.hosts[name].config.underlay_address)

    def is_frozen(self, name: str) -> bool:
        """Return whether a node is frozen. Return False for a node that is down."""
        run = self.hosts[name].run
        return run is not None and self.loop.is_frozen(run.owner)

    async def request(self, name: str, method: str, path: str, body: object = None) -> Response:
        """Send a request to the Engine API of a node."""
        content = b"" if body is None else json.dumps(body).encode()
        headers = {"content-type": "application/json"} if content else {}
        answer = await self.running_agent(name).app.handle_request(
            Request.from_request_target(method, path, headers, content)
        )
        assert isinstance(answer, Response), f"{method} {path} streams"
        return answer


def _log_unhandled_exception(log: EventLog, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Log an unhandled exception as a node.bug event, as a live node does."""
    handle = context.get("handle")
    callback_context = None if handle is None else handle.get_context()
    log.emit(
        node_task_context_of(callback_context).name or WORLD, "node.bug", exception_event_fields(context)
    )
    loop.default_exception_handler(context)


def _node_config(number: int, swarm: bool, lan_bits: int) -> NodeConfig:
    third, rest = divmod(number, NODES_PER_SUBNET)
    octet = rest + 1
    return NodeConfig(
        name=f"node-{number}",
        cluster="sim",
        directory=Path("/nonexistent"),
        underlay_address=f"10.99.{third}.{octet}",
        lan_address=f"192.168.{65 + third}.{octet}/{lan_bits}",
        role="manager" if number <= 3 else "worker",
        store=(GIVEN,) if swarm else (),
        seed=number,
        idle_pause_s=0.0,  # probes are cheap here, and seeds and recordings depend on their random draws
    )


def _config_with_lan_neighbors(config: NodeConfig, others: Sequence[NodeConfig]) -> NodeConfig:
    """Return ``config`` with all other hosts listed as its LAN neighbors.

    Only hosts outside a swarm need this list. The nodes of a swarm find each other through the store.
    """
    neighbors = {
        other.name: LanNeighborAddresses(other.underlay_address, other.lan_address.partition("/")[0])
        for other in others
        if other is not config
    }
    return msgspec.structs.replace(config, neighbors=neighbors)


def _create_swarm_stores(world: World, host: Host, owner: NodeTaskContext) -> SimulatedSwarmStoreProvider:
    name = host.config.name
    clock = NodeClock(world.loop, owner)
    rng = world.new_rng(name, f"{name}/{host.starts}/store")
    batch_s = BATCH_S if len(world.hosts) > LARGE else 0.0
    return SimulatedSwarmStoreProvider(
        name, world.stores, lambda session: DelayedStore(session, clock, rng, world.timing, batch_s), rng
    )
