"""Builds a node from its parts, starts it and stops it.

Each layer is built on the previous ones: the I/O interfaces, wrapped for fault injection; the store caches
and the host's networking; the network drivers; the network controller and containers; and the Engine API.
"""

import asyncio
import random
from collections.abc import Mapping, Sequence
from functools import partial

from shoal.kvstore.optional import OptionalStore

from .api.app import EngineApiApp
from .api.backend import EngineApiBackend
from .api.container_socket import RestrictedEngineApi
from .builder.builder import ImageBuilder
from .chaos.clock import FaultyClock
from .chaos.container_ports import ContainerFaultInterceptor
from .chaos.control import FaultyControlChannel
from .chaos.cut_peers import CutNotifier, follow_cut_peers
from .chaos.failpoints import apply_dns_faults, apply_published_port_faults, apply_stale_entry_faults
from .chaos.fast_path_policy import FastPathPolicy, TranslatingHost
from .chaos.fault_causes import FaultCauses
from .chaos.kinds import Plane
from .chaos.lan_link import FaultyLanLink
from .chaos.link_faults import LinkFaultApplier
from .chaos.majority_loss import MajorityWatcher
from .chaos.outside import FaultyTelemetry
from .chaos.places import ContainerLocator
from .chaos.store import FaultyStore
from .chaos.table import FaultTable
from .chaos.transit import NatSenderTracker
from .chaos.underlay import FaultyUnderlay
from .config import LanNeighborAddresses, NodeConfig
from .containers.access import AccessLimitChecker
from .containers.connect import ContainerNetworkConnector
from .containers.container_records import ContainerRecordStore
from .containers.containers import Containers
from .containers.execs import ContainerExecManager
from .containers.gaps import ContainerGapReporter
from .containers.instances import ContainerInstanceRegistry
from .containers.migration import migrate_containers
from .containers.node_restart import STOP_TIMEOUT_S, kill_containers, restore_containers, stop_containers
from .containers.programs import ContainerProcessApi
from .containers.runtimes import Runtimes
from .containers.sandbox_builder import SandboxBuilder
from .containers.supervisor import ContainerSupervisor
from .containers.volumes import Volumes
from .containers.writable_layers import VOLUMES, WritableLayerStore
from .datapath.counters import Counters
from .datapath.drops import DropReason
from .datapath.encryption import Encryption
from .datapath.switchboard import Switchboard
from .dependencies import NodeIoDependencies
from .dns.zones import DnsZoneRegistry
from .drivers.base import Driver, NetworkDriverRegistry
from .drivers.bridge import BridgeDriver
from .drivers.firewall import Firewall
from .drivers.ipvlan import IpvlanDriver
from .drivers.lan_routes import add_lan_routes
from .drivers.machine import LAN_INTERFACE, HostNetworkHardware
from .drivers.macvlan import MacvlanDriver
from .drivers.null import HostDriver, NullDriver
from .drivers.overlay import OverlayDriver
from .drivers.parents import ParentInterfaceManager
from .drivers.remote import RemoteDriver
from .forming.data_path import VxlanPortBinding
from .forming.swarm_mode import SwarmComponents
from .host_kernel.control import ControlPlaneCuts
from .host_kernel.parts import HostParts
from .images.images import Images
from .images.transfers import ImageTransferManager
from .interfaces import Channel
from .internet.egress import set_up_internet_access
from .internet.notices import NoInternetNotifier
from .internet.uplink import LanUplink
from .metering.meter import FlowMeter
from .metering.names import FlowNamer
from .model.causes import StepRecorder
from .model.container import ContainerRecord
from .model.times import format_rfc3339
from .networks import bootstrap
from .networks.balancers import BalancerSandboxManager
from .networks.controller import NetworkController
from .networks.endpoints import EndpointLifecycle
from .networks.ipam_drivers import IpamPluginManager
from .networks.lifecycle import NetworkLifecycle
from .networks.node_networks import NodeLocalNetworkManager
from .networks.plugin_discovery import PluginMembershipNotifier
from .networks.port_mapper import PortMapper
from .networks.reconciler import NetworkStateReconciler
from .networks.routing_mesh import RoutingMesh
from .observe.captures import PacketCaptureManager
from .observe.latency import LatencyRecorder, TimedControlRpcTransport, TimedStore
from .observe.metrics import MetricsReader
from .observe.overview import HostOverviewBuilder
from .observe.recorded_messages import RecordedCalls, RecordedTelemetry
from .observe.status import InvariantStateReader, NodeStatusReader
from .observe.step_reports import StepReporter
from .observe.system import SystemInfoProvider, describe_host
from .plugins.compensations import PluginUndoLog
from .plugins.plugin import PluginTable
from .real_machine.handover import Balancers
from .real_machine.publisher import LanPortPublisher
from .runtime.console import Console
from .runtime.runtime import Runtime
from .services.access_limits import (
    AccessLimitedPortPublisher,
    AccessLimitEnforcer,
    TaskContainerSpecPredictor,
)
from .services.manager_events import ManagerEventEmitter
from .services.service_logs import ServiceLogMerger
from .services.services import Services
from .services.task_list import Tasks
from .sites.links import NodeParts
from .sites.placement import SitePlacement
from .stack.balancing_sandbox import LoadBalancerSandbox
from .stack.sandbox import Sandbox
from .state.engine_events import EngineEventBus
from .state.ipam import DefaultSubnetPools
from .state.recorded_changes import ChangeRecorder
from .state.store_cache import StoreCache
from .state.unreadable import UnreadableRecordReporter
from .swarm.address_book import SwarmNameLookup
from .swarm.key_rotation import OverlayKeyRotator
from .swarm.membership import Membership
from .swarm.reachability import PeerReachability
from .tasks import TaskScope, exception_event_fields


class Agent:
    """One emulated Docker host. It constructs and wires the node's parts, and has no logic of its own."""

    def __init__(self, config: NodeConfig, deps: NodeIoDependencies, rng: random.Random) -> None:
        self.config = config
        self.deps = deps
        self.rng = rng
        self.tasks = TaskScope(self._report_task_failure)
        self.faults = FaultTable(rng, config.name)
        self.clock = FaultyClock(deps.clock, self.faults)
        self.recorder = StepRecorder(config.name, deps.clock.wall)
        self.recorded_events = RecordedTelemetry(deps.telemetry, self.recorder)
        self.telemetry = FaultyTelemetry(self.recorded_events, self.faults, deps.clock)
        self.counters = Counters()
        self.site = _place_in_site(self)
        self.ineffective_changes: list[str] = []
        self.answers = False
        """Whether the node's Engine API has been built yet."""
        self._build_caches()
        self._build_datapath()
        self._build_drivers()
        self._build_networks()
        self._build_containers()
        self._build_checker_state()
        self._build_swarm()
        self.steps = _connect_causes(self)

    # -- building ---------------------------------------------------------------------------------

    def _build_caches(self) -> None:
        deps, clock, wrap = self.deps, self.clock, self.deps.interceptors
        self.store_times, self.call_times = LatencyRecorder(deps.clock), LatencyRecorder(deps.clock)
        self.own = StoreCache("node's own", wrap.own(deps.own), clock, self.rng)
        self.swarm_store = OptionalStore()
        distant = self.site.wrap_store(self.swarm_store)
        store = TimedStore(FaultyStore(distant, self.faults, deps.clock), self.store_times)
        self.swarm_cache = StoreCache("swarm's", wrap.swarm(store), clock, self.rng, wrap.fold)
        self.swarm_cache.changes = ChangeRecorder(self.recorder, is_etcd=True)
        self.own.changes = ChangeRecorder(self.recorder, is_etcd=False)
        self.swarm_cache.is_present = deps.store is not None
        self.address_book = SwarmNameLookup(self.swarm_cache, self.config)
        self.caches = {"local": self.own, "swarm": self.swarm_cache}
        self.unreadable = UnreadableRecordReporter(self.caches, self.telemetry)
        name_of = self.address_book.node_at_control_address
        calls = FaultyControlChannel(
            self.site.wrap_control(deps.control, name_of), self.faults, deps.clock, name_of
        )
        timed = wrap.control(TimedControlRpcTransport(calls, self.call_times))
        self.calls = RecordedCalls(timed, self.recorder, name_of)
        self.peers = PeerReachability(
            self.config.name, self.swarm_cache, self.calls, deps.clock, self.telemetry
        )
        self.membership = Membership(self.swarm_cache, self.config, self.calls, self.peers, deps.architecture)
        MajorityWatcher(
            self.faults,
            self.swarm_cache,
            self.swarm_store,
            self.membership,
            self.config.topology,
            deps.clock,
            self.tasks,
        )
        self.key_rotation = OverlayKeyRotator(
            self.swarm_cache, self.membership, clock, deps.key_rng, self.telemetry, self.config.key_rotation_s
        )

    def _build_datapath(self) -> None:
        config, deps, counters = self.config, self.deps, self.counters
        encryption = Encryption(config.underlay_address, deps.key_rng)
        self.underlay = FaultyUnderlay(
            self.site.wrap_underlay(deps.underlay, self.address_book.node_at_underlay_address),
            self.faults,
            deps.clock,
            self.address_book,
            counters.count_fault_drop,
            counters.count_incoming_fault_drop,
            encryption,
        )
        self.swarm_cache.listeners.append(lambda _: encryption.set_key_ring(self.swarm_cache.view.key_ring))
        self.switchboard = Switchboard(self.underlay.send, self.counters, encryption)
        self.host = self._new_sandbox(config.name)
        firewall = Firewall(
            self.host,
            LAN_INTERFACE,
            partial(
                apply_published_port_faults, self.faults, deps.clock, self.address_book.node_at_lan_address
            ),
            partial(apply_stale_entry_faults, self.faults, deps.clock, Plane.TRACKING),
        )
        self.machine = HostNetworkHardware(config, self.switchboard, self.host, firewall, self.rng)
        places = ContainerLocator(
            config.name,
            self.caches,
            lambda container: self.instances.get_or_create(container).running_sandbox is not None,
        )
        namer = FlowNamer(places, self.swarm_cache, self.address_book, config.lan_address)
        transit = NatSenderTracker(
            self.host,
            firewall,
            lambda: (balancer.sandbox for balancer in self.balancers.running.values()),
            self.underlay.senders,
        )
        self.meter = FlowMeter(
            self.machine, namer, transit, deps.clock, config.topology, self.site.list_traffic
        )
        self.underlay.on_drop = counters.report_lost_in_transit
        self.container_faults = ContainerFaultInterceptor(
            self.switchboard, self.faults, deps.clock, self.clock.now, places, transit
        )
        self.own.listeners.append(lambda _: self.container_faults.on_containers_changed())
        link_faults = LinkFaultApplier(self.machine.links, self.faults, deps.clock, places)
        self.own.listeners.append(lambda _: link_faults.on_containers_changed())

    def _build_drivers(self) -> None:
        config, deps = self.config, self.deps
        self.plugins = plugins = PluginTable(deps.plugins, self.clock, config.plugin_timeout_s)
        self.compensations = PluginUndoLog(config.name, self.caches, plugins, self.clock, self.telemetry)
        self.ipams = IpamPluginManager(plugins, self.compensations, self.caches, self.telemetry, self.rng)
        add_lan_routes(self.machine.host, config)
        parents = ParentInterfaceManager(self.machine)
        built_in: list[Driver] = [
            NullDriver(),
            HostDriver(),
            BridgeDriver(self.machine),
            MacvlanDriver(self.machine, parents),
            IpvlanDriver(self.machine, parents),
            OverlayDriver(
                self.machine, config.static_peers, self._new_sandbox, self.key_rotation.ensure_key_ring
            ),
        ]
        self.drivers = NetworkDriverRegistry(
            built_in, lambda name: RemoteDriver(plugins[name], self.compensations, self.machine)
        )

    def _build_networks(self) -> None:
        config, clock, rng = self.config, self.clock, self.rng
        self.events = EngineEventBus(clock, self.telemetry)
        self.events.taps.append(self.container_faults.calls.on_engine_event)
        self.zones = DnsZoneRegistry()
        ipams, compensations = self.ipams, self.compensations
        self.network_lifecycle = NetworkLifecycle(
            self.caches, self.drivers, ipams, compensations, DefaultSubnetPools.from_config(config, rng)
        )
        name, parts = config.name, NodeLocalNetworkManager(config.name, self.network_lifecycle)
        self.endpoints = EndpointLifecycle(
            name, self.caches, self.drivers, ipams, compensations, self.zones, self.events, rng, parts
        )
        self.controller = NetworkController(
            config.name, self.network_lifecycle, self.events, clock, rng, self.membership
        )
        self.plugin_discovery = PluginMembershipNotifier(
            config.name, self.caches, self.drivers, ipams, self.telemetry, self.tasks
        )
        self.reconciler = NetworkStateReconciler(
            config.name,
            self.caches,
            self.drivers,
            self.endpoints,
            self.zones,
            self.machine,
            self.peers,
            self.address_book,
        )
        self.reconciler.services.failpoint = partial(
            apply_stale_entry_faults, self.faults, self.deps.clock, Plane.BALANCERS
        )
        self.balancers = BalancerSandboxManager(
            config.name,
            self.swarm_cache,
            self.endpoints,
            self.reconciler.services,
            lambda name: LoadBalancerSandbox(name, self.clock, self.rng, self.counters),
            rng,
        )

    def _build_containers(self) -> None:
        deps, clock, rng = self.deps, self.clock, self.rng
        self.container_records = records = ContainerRecordStore(self.own)
        self.layers = WritableLayerStore(deps.own, clock, self.tasks)
        self.simulated = self.deps.new_simulated_runtime(clock, rng, self.counters, self.tasks.report_failure)
        self.simulated.clock_of = clock.clock_for_container
        is_live = deps.new_runtime is not None
        self.machine.host.stack.tcp.sends_super_frames = self.simulated.sends_super_frames = is_live
        gaps = ContainerGapReporter(self.config.name, self.telemetry)
        if is_live:  # the simulator records these itself, with another remedy
            self.simulated.report_gap = gaps.on_unsupported_usage
        lan_link = FaultyLanLink(self.faults, deps.clock, self.counters)
        uplink = LanUplink(self.config, self.machine, lan_link, self.site.build_machine_link())
        self.meter.uplink_port = uplink.port
        uplink.on_arrival_at_machine = self.meter.count_arrival_at_machine
        self.outside = _build_port_publisher(self, uplink)
        runtimes = Runtimes(*_create_real_program_runtimes(self), self.simulated)
        self.instances = instances = ContainerInstanceRegistry(records, self.layers, runtimes, clock)
        self.port_mapper = PortMapper(self.machine, self.outside, self.drivers, clock, self.tasks)
        self.sandboxes = sandboxes = SandboxBuilder(
            self.host,
            self.controller.find,
            instances,
            self.endpoints,
            self.port_mapper,
            partial(
                apply_dns_faults,
                self.faults,
                deps.clock,
                lambda: self.counters.record_drop(DropReason.QUESTION_LOST),
            ),
            rng,
        )
        find = self.controller.find
        self.volumes = volumes = Volumes(self.own, runtimes, self.events, clock, rng, self.config)
        self.supervisor = ContainerSupervisor(
            records,
            instances,
            sandboxes,
            volumes,
            self.events,
            clock,
            rng,
            self.tasks,
            self.telemetry,
            self.config.container_environment,
        )
        self.images = Images(self.own, deps.content, self.events)
        self.transfers = ImageTransferManager(self.images, deps.content, None, self.telemetry)
        self.containers = Containers(
            records, instances, self.supervisor, sandboxes, volumes, self.images, find, clock, rng, gaps
        )
        next_tasks = TaskContainerSpecPredictor(self.transfers, self.swarm_cache, self.config.name)
        self.containers.access = AccessLimitChecker(records, volumes, next_tasks.tasks_mounting_volume)
        self.programs = ContainerProcessApi(self.instances, self.supervisor)
        self.builder = ImageBuilder(
            self.images,
            self.transfers,
            deps.content,
            self.containers,
            self.programs,
            clock,
            telemetry=self.telemetry,
        )
        self.execs = ContainerExecManager(
            self.container_records, self.instances, self.supervisor, clock, rng, self.tasks
        )
        sandboxes.host_names = set_up_internet_access(
            self.config,
            deps.internet,
            self.machine,
            uplink,
            NoInternetNotifier(instances, self.execs, self.telemetry),
            self.tasks,
        )
        self.container_networks = ContainerNetworkConnector(
            self.controller.find, self.container_records, self.instances, sandboxes, self.balancers, clock
        )

    def _build_checker_state(self) -> None:
        self.checker_state = InvariantStateReader(
            self.own,
            self.swarm_cache,
            self.container_records,
            self.instances,
            self.zones,
            self.port_mapper,
            self.counters,
            self.balancers,
            self.reconciler.services.balancing,
            self.peers,
            ineffective_changes=self.ineffective_changes,
        )

    def _build_swarm(self) -> None:
        deps = self.deps
        mode = SwarmComponents(
            self.config,
            deps.swarm_stores,
            self.own,
            self.swarm_store,
            self.swarm_cache,
            self.membership,
            self.containers,
            self.transfers,
            self.container_networks,
            self.instances,
            self.balancers,
            RoutingMesh(self.reconciler.services, self.balancers, self.port_mapper),
            self.network_lifecycle,
            self.host,
            VxlanPortBinding(self.config, self.underlay, self.switchboard, self.host),
            self.key_rotation,
            self.clock,
            self.rng,
            deps.key_rng,
            self.telemetry,
            self.calls,
            self._report_task_failure,
        )
        self.swarm, self.services, self.formation = mode.swarm, mode.services, mode.formation
        self.swarm_warnings = mode.warnings
        ManagerEventEmitter(self.swarm_cache, self.membership, self.events)

    def _new_sandbox(self, name: str) -> Sandbox:
        return Sandbox(name, self.clock, self.rng, self.counters)

    # -- starting ---------------------------------------------------------------------------------

    async def start(self) -> None:
        """Start the node. While the swarm's store is unreachable, the node runs standalone.

        Raises NodeError if the node cannot resume from the state in its local store.
        """
        following = self.tasks.start(self.own.watch_store_changes(), "own store")
        known = self.tasks.start(self.own.wait_until(lambda view: view.revision > 0), "own view")
        await asyncio.wait([following, known], return_when=asyncio.FIRST_COMPLETED)
        if following.done():
            following.result()
        self.own.report = self.swarm_cache.report = self.tasks.report_failure
        await bootstrap.check_no_records_from_newer_version(self.own)
        me = await bootstrap.load_identity(self.own, self.rng, self.deps.key_rng)
        self.services.secrets.set_private_key(me.private_key)
        self.network_lifecycle.derive_ipv6_pool(me.engine_id)
        await self.reconciler.release_stale_endpoints(self.telemetry)
        await bootstrap.create_predefined_networks(
            self.network_lifecycle, self.clock, self.rng, icc=self.config.icc
        )
        await migrate_containers(self.container_records)
        await self.layers.restore_from_store(self.container_records.stored_ids())
        self.layers.restore_layer_and_autosave(VOLUMES, Console(self.clock), self.simulated.volumes)
        self._build_api(me)
        self.underlay.register_receiver(self.site.wrap_receiver(self._receive_datagram))
        await self.formation.rejoin_on_startup(self.deps.store, me.node_id)
        self.tasks.start(self.reconciler.sweep_unused_endpoints(self.clock, self.telemetry), "sweep")
        self.tasks.start(self.compensations.run_undo_loop(), "compensations")
        self.tasks.start(follow_cut_peers(self.faults, self.peers, self.deps.clock), "cut peers")
        probes = self.membership.probes
        if probes.rests or self.deps.new_runtime is not None:  # a live node may have peers that rest
            notifier = CutNotifier(self.faults, self.swarm_cache, probes, self.deps.control, self.deps.clock)
            self.tasks.start(notifier.notify_cut_peers(), "notices of cuts")
        self.tasks.start(self.plugin_discovery.activate_and_notify_plugins(), "plugins")
        await restore_containers(self.container_records, self.instances, self.supervisor, self.clock.wall())
        await self.builder.clean_up_interrupted_builds()

    def _build_api(self, me: bootstrap.PersistentNodeIdentity) -> None:
        clock, config, board = self.clock, self.config, self.switchboard
        self.status = NodeStatusReader(
            config=config,
            engine_id=me.engine_id,
            started=format_rfc3339(clock.wall()),
            switchboard=board,
            swarm=self.swarm_cache,
            membership=self.membership,
            container_records=self.container_records,
            outside=self.deps.outside,
            balancing=self.reconciler.services.balancing,
            clock=clock,
            ineffective_changes=self.ineffective_changes,
            delays=lambda: self.faults.lateness.totals,
            recent_delays=lambda: self.faults.lateness.recent_totals(self.deps.clock.now()),
            link_traffic=self.site.list_traffic,
        )
        self.overview = HostOverviewBuilder(
            self.status, self.own, self.instances, self.host, self.sandboxes.failed_lookups, self.meter.read
        )
        self.captures = PacketCaptureManager(
            config, board, self.container_records, self.caches.values(), clock, clock.seconds_ahead
        )
        self.metrics = _build_metrics_reader(self)
        self.backend = _build_engine_api_backend(self, me)
        self.app = EngineApiApp(self.backend, clock)
        self.answers = True

    def api_for(self, caller: ContainerRecord) -> EngineApiApp:
        """Return the Engine API to serve to ``caller``, a container that mounts this host's docker.sock.

        This API refuses requests that would give the container more access to the real machine than it has.
        """
        rules = self.containers.access
        limit = AccessLimitEnforcer(
            rules.access_limit_of_container(caller), rules, self.transfers, self.swarm_cache, self.config.name
        )
        return RestrictedEngineApi(self.backend, self.clock, limit, caller)

    def add_neighbors(self, neighbors: Mapping[str, LanNeighborAddresses]) -> None:
        """Connect to the hosts that were added to the LAN after this node's start. Skip known hosts."""
        for name, neighbor in neighbors.items():
            if name not in self.config.neighbors:
                self.config.neighbors[name] = neighbor
                self.address_book.add_neighbor(name, neighbor)
                self.machine.add_to_lan(neighbor.underlay_address)

    def _receive_datagram(self, channel: Channel, source: str, datagram: bytes) -> None:
        self.switchboard.receive(channel, source, datagram, self.clock.now())

    # -- stopping ---------------------------------------------------------------------------------

    async def stop(self, *, graceful: bool = True, grace_s_max: float = STOP_TIMEOUT_S) -> None:
        """Stop the node. ``graceful=False`` imitates a crash: nothing is released, no peer is notified."""
        await self.services.close()
        if graceful:
            await stop_containers(self.container_records, self.instances, self.supervisor, grace_s_max)
            await self.membership.revoke_member_lease()
            await self.layers.write()
        self.layers.close()
        await self.formation.shut_down()
        await self.tasks.close()
        if not graceful:
            kill_containers(self.instances)
        self.balancers.close()
        self.outside.close()
        self.host.close()

    def _report_task_failure(self, name: str, error: BaseException) -> None:
        """Report a task that ended with an unexpected exception: a bug."""
        self.deps.telemetry.emit("node.bug", **exception_event_fields({"message": name, "exception": error}))


def _connect_causes(agent: Agent) -> StepReporter:
    faults, store = FaultCauses(agent.faults, agent.deps.clock), agent.membership.store_causes
    agent.peers.causes_of_loss = store.of_loss = faults.of_loss
    agent.peers.causes_of_return = store.of_return = faults.of_return
    agent.supervisor.recorder = agent.recorder
    agent.recorder.host_at = agent.address_book.node_at_underlay_address
    agent.recorder.wait_sources.append(lambda: () if agent.swarm_cache.connected else faults.list_waits())
    return StepReporter(agent.recorder, agent.swarm_cache, store)


def _place_in_site(agent: Agent) -> SitePlacement:
    parts = NodeParts(
        agent.deps.clock,
        agent.rng,
        agent.counters,
        agent.faults.lateness,
        agent.deps.link_queues,
        lambda now: agent.faults.frame_sent_at(now),  # noqa: PLW0108 - a live node replaces it later
    )
    return SitePlacement(agent.config, parts)


def _build_port_publisher(agent: Agent, uplink: LanUplink) -> LanPortPublisher:
    services = agent.reconciler.services
    publisher = LanPortPublisher(
        agent.config,
        agent.machine,
        uplink,
        AccessLimitedPortPublisher(agent.deps.outside, agent.own, agent.swarm_cache),
        agent.tasks,
        Balancers(
            services.balancing.values, lambda: agent.faults.clock_rate_and_offset(agent.deps.clock.now()).rate
        ),
    )
    services.on_ingress_tasks_changed = publisher.handover.on_servers_changed
    return publisher


def _create_real_program_runtimes(agent: Agent) -> Sequence[Runtime]:
    """Return the runtime for real programs, if the node's dependencies provide one."""
    deps, address = agent.deps, agent.config.underlay_address
    if deps.new_runtime is None:
        return ()
    fast_path_policy = FastPathPolicy(
        agent.switchboard, agent.faults, agent.container_faults, deps.clock, agent.address_book, address
    )
    fast_path_policy.balancers = agent.reconciler.services.balancing.values
    uplink, handover = agent.outside.uplink, agent.outside.handover
    fast_path_policy.host = TranslatingHost(
        agent.machine, uplink.port, uplink.link, handover.list_offers, uplink.offload_site_link
    )
    fast_path_policy.offload_link = agent.site.offload_link
    agent.site.on_links_changed = agent.machine.links.on_changed = fast_path_policy.notify_listeners
    agent.reconciler.on_tunnels_changed = fast_path_policy.notify_listeners_soon
    for cache in agent.caches.values():
        cache.listeners.append(lambda _: fast_path_policy.on_records_changed())
    changes = agent.ineffective_changes
    cuts = ControlPlaneCuts(
        agent.config, agent.swarm_cache, agent.faults, agent.underlay, deps.clock, changes
    )
    host = HostParts(
        agent.machine,
        agent.underlay,
        agent.outside,
        fast_path_policy,
        cuts,
        deps.clock,
        deps.telemetry,
        changes,
        agent.meter,
    )
    return (deps.new_runtime(agent.clock, agent.rng, agent.counters, host),)


def _build_engine_api_backend(agent: Agent, me: bootstrap.PersistentNodeIdentity) -> EngineApiBackend:
    return EngineApiBackend(
        networks=agent.controller,
        container_networks=agent.container_networks,
        containers=agent.containers,
        programs=agent.programs,
        execs=agent.execs,
        images=agent.images,
        transfers=agent.transfers,
        builder=agent.builder,
        volumes=agent.volumes,
        system=SystemInfoProvider(
            describe_host(agent.config, me.engine_id, agent.membership.resources),
            agent.drivers,
            agent.instances.runtimes,
            agent.unreadable,
            agent.swarm_warnings.warning_lines,
        ),
        swarm=agent.swarm,
        formation=agent.formation,
        services=Services(agent.swarm.require_manager, agent.controller.find, agent.clock, agent.rng),
        tasks=Tasks(agent.swarm.require_manager),
        service_logs=ServiceLogMerger(agent.swarm.require_manager, agent.services.logs.read),
        secrets=agent.services.shared_files("secret", agent.swarm.require_manager),
        configs=agent.services.shared_files("config", agent.swarm.require_manager),
        events=agent.events,
        caches=(agent.own, agent.swarm_cache),
        outside=agent.deps.outside,
        claim_advice=agent.deps.claim_advice,
    )


def _build_metrics_reader(agent: Agent) -> MetricsReader:
    return MetricsReader(
        node=agent.config.name,
        own=agent.own,
        swarm=agent.swarm_cache,
        membership=agent.membership,
        counters=agent.counters,
        faults=lambda: len(agent.faults.list_active_faults(agent.deps.clock.now())),
        store=agent.store_times,
        calls=agent.call_times,
        clock=agent.deps.clock,
        delays=agent.status.delays,
        link_traffic=agent.site.list_traffic,
    )
