"""Runs one node as a process: starts all its components, and stops them at SIGTERM or SIGINT.

The log, the stores and the sockets to other nodes open first, then the agent, and last the gRPC server and
the Engine API. They close in reverse order. A signal during the start stops the node in the same way.
"""

import asyncio
import gc
import os
import random
import signal
import sys
from collections.abc import Callable, Mapping
from contextlib import AsyncExitStack, closing
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from shoal.kvstore.errors import StoreError
from shoal.kvstore.mvcc import FIRST_REVISION
from shoal.kvstore.sqlite import SqliteStore
from shoal.kvstore.store import Store
from shoal.system.advice.seen import claim_advice
from shoal.system.linux import syscalls
from shoal.system.machine import descriptor_limit, timeouts

from ..agent import Agent
from ..config import WAS_PAUSED, LanNeighborAddresses, NodeConfig
from ..containers.node_restart import STOP_TIMEOUT_S, wait_for_first_starts
from ..datapath.drops import EXPLANATIONS, DropReason
from ..dependencies import NodeIoDependencies
from ..errors import InvalidParameter, NodeError
from ..images.content import EmptyImageContentStore
from ..interfaces import Channel, Telemetry
from ..observe.swarm_events import SwarmEventEmitter
from ..rpc.v1.node_pb2_grpc import add_NodeServiceServicer_to_server
from ..state import keys
from ..tasks import exception_event_fields
from . import guest_loop
from .clock import SystemClock
from .cluster_start import wait_for_members, wait_until_closed
from .grpc.control import GrpcControlTransport, NodeService
from .grpc.server import RpcServer
from .grpc_services import make_operator_services
from .heap_trimming import HeapTrimmer
from .held_leases import STORE_IS_STALLED, doubt_stores, open_store
from .http.compose_builds import InlineDockerfileGuard
from .http.engine_server import Application, HttpServer
from .http.join_client import ensure_joined
from .http.plugin_client import HttpPluginClient
from .http.remote_mounts import MissingMountGuard
from .images.content import DiskImageStorage
from .link_queues import open_link_queues
from .oci.host_files import EmulatedHostFileProvider
from .outside_processes import OutsideProcesses
from .real_machine.forwarders import LanForwarders
from .runtime_setup import OPEN_TO_ALL, has_unauthenticated_tcp_api, make_runtime, prepare_storage
from .sockets.address_discovery import wait_for_address_change
from .sockets.host_ports import MachinePortPublisher
from .sockets.internet import RealInternetConnector
from .sockets.underlay import UdpUnderlay
from .stop_signals import StopSignalHandler
from .swarm_stores import SwarmEtcdManager
from .telemetry.call_reports import CallReportSender
from .telemetry.event_log import TelemetryEventLogger
from .telemetry.exporters import TelemetryExporter
from .telemetry.log_output import LogLineWriter
from .telemetry.output_journal import ContainerOutputJournalWriter
from .tls.authorization import AuthorizationInterceptor
from .tls.credentials import load_node_credentials
from .tls.handshake_errors import check_store_tls_handshake
from .veth.frame_time import CURRENT_FRAME
lazy from .http.join_server import JoinServer

GARBAGE_THRESHOLDS = (5_000, 1, 1)
"""For gc.set_threshold. Each gRPC call leaves a cycle, and so does each container that is removed. A node's
heap grows so slowly that, with Python's defaults, those of old objects would wait for half an hour."""
STOP_S = 3.0
"""How long a node may take to stop, beyond its containers' grace; the operating system cleans up the rest."""
CALLS_GRACE_S = 0.5
"""The grace period for gRPC calls in flight when the node stops."""


@dataclass(frozen=True, slots=True)
class SupervisorOptions:
    """The options that a node gets from the supervisor, the process that starts a local cluster's nodes."""

    pid: int = 0
    """The parent process, which revokes the node's leases when it dies (held_leases.py); 0: none."""
    members: tuple[str, ...] = ()
    """The node is ready only when it has joined, and sees these members."""
    wrap_api: Callable[[Application], Application] = lambda app: app
    """Wraps the Engine API on the user's socket. The sockets inside containers serve the unwrapped API."""
    report_joined: Callable[[], None] = lambda: None
    """Called when the node has done its own part of the start, and waits only for other nodes."""
    all_joined: int | None = None
    """While the whole cluster starts: a pipe that is closed when all its nodes have joined."""
    awaits_containers: bool = False
    """The node is ready only when it has tried to start the containers that have a restart policy."""
    is_durable: bool = True
    """Whether all that the node confirms must survive a power failure of the machine."""
    sigterm_grace_s: float = STOP_TIMEOUT_S
    """The limit of the containers' grace periods after SIGTERM. After SIGINT, it is always one second."""
    read_neighbors: Callable[[], Mapping[str, LanNeighborAddresses]] | None = None
    """Returns the other hosts that the LAN has now. The node calls it at each SIGHUP."""
    starts_broker: bool = False
    """Whether the supervisor will start the MQTT broker once all nodes are ready."""


ALONE = SupervisorOptions()


def run(
    config: NodeConfig, *, ready: Callable[[], None] = lambda: None, supervision: SupervisorOptions = ALONE
) -> int:
    """Run the node until a signal stops it. Return the exit code: 0, or 1 with the reason on stderr."""
    gc.set_threshold(*GARBAGE_THRESHOLDS)
    syscalls.make_malloc_keep_freed_memory()
    syscalls.limit_malloc_to_one_arena()
    os.umask(0o077)  # only the node's user can use its sockets and files
    try:
        config.directory.mkdir(parents=True, exist_ok=True)
        return guest_loop.run(serve(config, ready=ready, supervision=supervision))
    except (NodeError, StoreError, OSError) as error:
        print(f"host {config.name} cannot start: {error}", file=sys.stderr)  # noqa: T201
        return 1


async def serve(
    config: NodeConfig, *, ready: Callable[[], None], supervision: SupervisorOptions = ALONE
) -> int:
    """Run the node until it must stop, and return its exit code.

    ``ready`` is called once the Engine API answers. The exit code is 0 after SIGTERM or SIGINT. It is 1 if
    the machine's IP address has changed, which requires a restart. Raises NodeError, StoreError or OSError if
    the node cannot start.
    """
    descriptor_limit.raise_open_file_limit()
    stop = StopSignalHandler(supervision.sigterm_grace_s)
    async with AsyncExitStack() as opened:
        clock = SystemClock()
        output = LogLineWriter(config.log_path)
        log = TelemetryEventLogger(config.name, output, clock, config.log_level, config.log_format)
        opened.callback(log.close)
        telemetry = TelemetryExporter(config, clock, log, output)
        asyncio.get_running_loop().set_exception_handler(_make_exception_handler(telemetry))
        timeouts.listeners.append(lambda what: telemetry.emit("node.timed_out", waited_for=what))
        opened.callback(timeouts.listeners.pop)
        parts = AsyncExitStack()
        opened.push_async_callback(_close_components_with_timeout, parts, telemetry, stop)
        try:
            config = await ensure_joined(config)
            store = await _start_node_components(config, clock, telemetry, parts, supervision, stop)
            telemetry.emit("node.ready", pid=os.getpid())
            ready()
            # Otherwise only a signal ends it.
            await wait_for_address_change(config.listens_at, store)
            telemetry.emit("node.moved", was=config.underlay_address)
            reason = f"{config.listens_at} is no address of this machine any more: start it again"
            print(f"host {config.name} ends: {reason}", file=sys.stderr)  # noqa: T201
            return 1
        except asyncio.CancelledError:
            telemetry.emit("node.stopping")
        except (NodeError, StoreError, OSError) as error:
            telemetry.emit("node.failed_to_start", reason=error)
            raise
    return 0


async def _start_node_components(
    config: NodeConfig,
    clock: SystemClock,
    telemetry: TelemetryExporter,
    parts: AsyncExitStack,
    supervision: SupervisorOptions,
    stop: StopSignalHandler,
) -> Store | None:
    """Start all components of the node, and register their cleanup on the exit stack ``parts``.

    Returns the swarm's store, or None if none is configured.
    """
    own = SqliteStore(
        config.directory / "state.db", clock.now, keys.is_durable, is_temporary=not supervision.is_durable
    )
    parts.push_async_callback(own.close)
    credentials = load_node_credentials(config, clock.wall())
    shown = credentials.grpc_channel_credentials if credentials is not None else lambda: None
    store = _open_configured_store(config, shown, supervision.pid)
    if store is not None:
        parts.push_async_callback(store.close)
    ports = {Channel.DATA: config.data_port, Channel.CABLE: config.cable_port}
    underlay = UdpUnderlay(config.listens_at, ports)
    parts.callback(underlay.close)
    control = GrpcControlTransport(clock, credentials, telemetry)
    parts.push_async_callback(control.close)

    journals = ContainerOutputJournalWriter(config.directory)
    parts.callback(journals.close)
    runtime = make_runtime(config, telemetry)
    await prepare_storage(config, runtime, is_durable=supervision.is_durable)
    parts.push_async_callback(runtime.close)
    machine, listeners = os.uname().machine, _make_port_publisher(config, telemetry)
    deps = NodeIoDependencies(
        clock,
        underlay,
        control,
        store,
        own,
        telemetry,
        listeners,
        HttpPluginClient(config.plugin_directories),
        runtime.set_node_dependencies,
        swarm_stores=SwarmEtcdManager(config, shown, supervision.pid),
        content=EmptyImageContentStore(machine, f"this host has only built-in images: {OPEN_TO_ALL}"),
        architecture=machine,
        claim_advice=partial(claim_advice, config.directory.parent),
    )
    if not has_unauthenticated_tcp_api(config):  # otherwise any caller could use this machine's network
        deps = replace(deps, content=DiskImageStorage(config, runtime), internet=RealInternetConnector())
    if config.topology is not None:
        deps = replace(deps, link_queues=open_link_queues(config.directory.parent))
    agent = Agent(config, deps, _make_rng(config, (await own.list(keys.IDENTITY)).revision))
    forwarders = LanForwarders(runtime, agent.outside, telemetry)
    listeners.make_forwarder = forwarders.make_forwarder
    agent.machine.firewall.translator.offloads.on_change = forwarders.join_fast_path
    parts.push_async_callback(forwarders.close)
    _adapt_to_cluster(agent, supervision)
    _connect_measurements(agent, underlay)
    parts.push_async_callback(telemetry.close)
    reports = parts.enter_context(
        closing(
            CallReportSender(config.directory, agent.container_faults.calls.readers, forwarders.tap.readers)
        )
    )
    parts.enter_context(closing(OutsideProcesses(agent)))
    parts.push_async_callback(lambda: agent.stop(grace_s_max=stop.grace_s_max))
    runtime.host_files = EmulatedHostFileProvider(
        config.name, lambda: agent.backend.system.node_info().id, agent.api_for
    )
    parts.push_async_callback(runtime.host_files.stop)
    swarm_events = _enable_diagnostic_events(agent)
    _note_cluster_start(agent, supervision, swarm_events)
    journals.subscribe_to_output(agent)
    await agent.start()
    if config.store and not agent.membership.has_joined:
        await check_store_tls_handshake(config.store, credentials, clock.wall())
    await telemetry.start(agent, underlay, is_broker_pending=supervision.starts_broker)

    calls = RpcServer(
        config.listens_at,
        config.control_port,
        {
            add_NodeServiceServicer_to_server: NodeService(control),
            **make_operator_services(agent, telemetry, underlay, journals, reports, runtime),
        },
        AuthorizationInterceptor(credentials, agent.telemetry) if credentials is not None else None,
    )
    await calls.start()
    parts.push_async_callback(calls.stop, CALLS_GRACE_S)
    await _start_http_servers(config, agent, clock, parts, supervision)
    await _wait_until_ready(agent, supervision, swarm_events)
    telemetry.on_cluster_started()
    return store


def _note_cluster_start(agent: Agent, supervision: SupervisorOptions, events: SwarmEventEmitter) -> None:
    if supervision.all_joined is not None:
        agent.services.leader.ignore_downtimes()
        events.is_cluster_starting = True


async def _wait_until_ready(agent: Agent, supervision: SupervisorOptions, events: SwarmEventEmitter) -> None:
    """Wait for the node's own part of the start, and then for the other nodes. Raises TimedOut."""
    await wait_for_members(agent, (agent.config.name,) if supervision.members else ())
    if supervision.awaits_containers:
        await wait_for_first_starts(agent.instances, timeouts.NOTICE_S * timeouts.timeout_scale_factor())
    supervision.report_joined()
    if supervision.all_joined is not None:
        await wait_until_closed(supervision.all_joined)
        agent.services.leader.count_downtimes()
    await wait_for_members(agent, supervision.members)
    events.is_cluster_starting = False


def _connect_measurements(agent: Agent, underlay: UdpUnderlay) -> None:
    """Give the agent the times and drops that only the sockets know."""
    agent.faults.frame_sent_at = CURRENT_FRAME.sent_at
    lateness = underlay.lateness = agent.faults.lateness

    def record_resume(*_: object) -> None:
        lateness.resumed_at = agent.deps.clock.now()

    signal.signal(WAS_PAUSED, record_resume)  # the loop's own handlers would run after the overdue timers
    underlay.refused_late = lambda: agent.counters.count_segment_drops(DropReason.UNDERLAY_FULL)


async def _start_http_servers(
    config: NodeConfig,
    agent: Agent,
    clock: SystemClock,
    parts: AsyncExitStack,
    supervision: SupervisorOptions,
) -> None:
    """Start the Engine API server and, on a node that signs certificates, the join server."""
    if config.authority is not None:
        joins = JoinServer(config, agent.swarm, clock, agent.telemetry)
        await joins.start()
        parts.push_async_callback(joins.stop)
    api = supervision.wrap_api(InlineDockerfileGuard(agent.app))
    engine = HttpServer(
        api, config.socket_path, config.engine_address, config.certificates, names_clients=True
    )
    engine.is_traced = lambda: agent.recorder.is_on
    parts.push_async_callback(engine.stop)
    await engine.start()
    if config.operator_address:
        for_operators = HttpServer(MissingMountGuard(config, agent.app), config.remote_socket_path)
        for_operators.is_traced = engine.is_traced
        parts.push_async_callback(for_operators.stop)
        await for_operators.start()


def _make_port_publisher(config: NodeConfig, telemetry: TelemetryExporter) -> MachinePortPublisher:
    return MachinePortPublisher(
        config.listens_at,
        config.lan_address.partition("/")[0],
        lambda port, reason: telemetry.emit("port.not_open", port=port, reason=reason),
    )


def _open_configured_store(
    config: NodeConfig, credentials: Callable[[], Any], supervisor: int
) -> Store | None:
    try:
        return open_store(config, config.store, credentials, supervisor) if config.store else None
    except ValueError as error:
        raise InvalidParameter(f"the setting store is wrong: {error}") from None


def _enable_diagnostic_events(agent: Agent) -> SwarmEventEmitter:
    """Make the node emit telemetry events for changes in the swarm, and for the first drop of each kind."""
    agent.counters.first_drop_listeners.append(
        lambda name, segment: agent.telemetry.emit(
            "drop.first", drop=name, network=segment, meaning=EXPLANATIONS[name]
        )
    )
    return SwarmEventEmitter(agent.config.name, agent.swarm_cache, agent.telemetry)


def _make_rng(config: NodeConfig, revision: int) -> random.Random:
    """Create the node's random number generator. Without a configured seed, it differs at every start.

    ``revision`` is that of the node's own store. It keeps a restarted node from drawing its old ids again.
    """
    if config.seed is None:
        return random.Random()
    seed = f"{config.seed}/{config.name}"
    return random.Random(seed if revision == FIRST_REVISION else f"{seed}/{revision}")


def _adapt_to_cluster(agent: Agent, supervision: SupervisorOptions) -> None:
    agent.swarm_cache.listeners.append(HeapTrimmer().on_changes)
    _follow_neighbors(agent, supervision)
    if supervision.pid:
        asyncio.get_running_loop().add_signal_handler(STORE_IS_STALLED, doubt_stores)


def _follow_neighbors(agent: Agent, supervision: SupervisorOptions) -> None:
    """Have the node learn of added hosts at each SIGHUP, also at one that arrived while it was blocked."""
    if (read := supervision.read_neighbors) is not None:
        asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, lambda: agent.add_neighbors(read()))
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGHUP])


async def _close_components_with_timeout(
    parts: AsyncExitStack, telemetry: Telemetry, stop: StopSignalHandler
) -> None:
    """Shut down all components of the node.

    After the timeout, the shutdown step in progress is cancelled, and the remaining steps still run.
    """
    timeout_s = STOP_S + stop.grace_s_max
    try:
        async with timeouts.timeout(timeout_s):
            await parts.aclose()
    except TimeoutError:
        telemetry.emit("node.stopped_late", after_s=timeout_s)


def _make_exception_handler(
    telemetry: Telemetry,
) -> Callable[[asyncio.AbstractEventLoop, dict[str, Any]], None]:
    """Return a handler for unhandled exceptions: it emits an event, and prints them to stderr."""

    def emit(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        telemetry.emit("node.bug", message=context["message"], **exception_event_fields(context))
        loop.default_exception_handler(context)

    return emit
