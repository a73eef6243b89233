"""Gives each copy of a project a temporary cluster."""

import asyncio
import dataclasses
import os
import socket
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractAsyncContextManager, ExitStack, asynccontextmanager, closing
from pathlib import Path

from msgspec.structs import replace

from shoal.cluster import lifecycle
from shoal.cluster.directories import home
from shoal.cluster.folder_sync.client import FolderSync
from shoal.cluster.record import ClusterError, cluster_directory_path, require_running_cluster
from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose.binds import with_binds_in_copies
from shoal.docker.compose.names import Model
from shoal.docker.compose.program.project_files import locate_project
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.live.compose.copy_messages import finish_copies
from shoal.engines.live.compose.runner import ComposeProgressLogger
from shoal.engines.live.images.hosts import ImageTransferFailed
from shoal.engines.live.images.imitations import has_registry, preferring_original
from shoal.engines.live.images.supply import ImageSupplier, hosts_of_cluster
from shoal.engines.live.images.wanted import used_images
from shoal.engines.live.interrupts import run_until_interrupt
from shoal.engines.live.temporary import temporary_cluster
from shoal.node.edge.sockets.internet import open_connection
from shoal.node.edge.sockets.port_forwarding import TcpForwarder
from shoal.scenario.schema.model import Scenario
from shoal.system.machine.room import (
    SAMPLE_S,
    available_memory_bytes,
    free_disk_bytes,
    measure_idle_cores,
    used_cpu_s,
)
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.declaration import Declarations, Definition, ProjectRedefined
from shoal.trial.live.deployment import Deployment
from shoal.trial.live.discovery import discover_project
from shoal.trial.live.images import ImagesOfFirstCopy
from shoal.trial.live.own_servers import require_published_ports_free
from shoal.trial.live.preparation import describe_definition, place_definition
from shoal.trial.live.sharing import (
    shared_by_containers_of_tests,
    shared_by_services,
    shared_by_tests,
    written_by_tests,
)
from shoal.trial.live.views import Views, plugins_folder_of_view
from shoal.trial.plan.layout import published_ports, scenario_for_compose_project
from shoal.trial.runner import ExperimentRunner
from shoal.trial.stage.copies import StartProject
from shoal.trial.stage.stage import ExperimentsStopped, Stage

NOT_LOCALHOST = "127.0.0.2"
"""A port that is published here opens only at its host's own address. The first copy keeps localhost."""
COPY_BYTES_MIN, RESERVE_BYTES = 300 << 20, 500 << 20
IDLE_CORES_MIN = 0.5
STARTS_MAX = 8
"""Each Compose command of a script can add services to the project."""


def run_experiments_on_live_cluster(
    runner: ExperimentRunner,
    output: ComposeProgressLogger,
    progress: lifecycle.Progress,
    *,
    local_images: bool,
    named_files: Sequence[Path] = (),
) -> list[str]:
    """Run the experiments of `shoal try` on temporary live clusters.

    If the tests define another project, that project is started instead. ``named_files`` are the Compose
    files from the command line. Return the notes on images and mounts.
    Raises Unsupported, ClusterError and KeyboardInterrupt.
    """
    starts = _Starts(runner, output, progress, local_images, tuple(named_files))
    try:
        _run_until_defined(starts)
    finally:
        starts.add_notes(*finish_copies(starts.sync))
    return [*starts.notes]


def _run_until_defined(starts: _Starts) -> None:
    runner, output = starts.runner, starts.output
    definition = Definition(runner.project.model, tuple(runner.scenario.compose_files))
    scenario, project, result = runner.scenario, runner.project, runner.recorder.result
    for _ in range(STARTS_MAX):
        if (wanted := starts.run(definition, scenario, project)) is None:
            return
        output.log(f"Starting again, because {wanted.reason}")
        definition, runner.recorder.result = wanted, result
        scenario, project = place_definition(wanted, runner.options, runner.scenario.settings)
        require_published_ports_free(project, runner.recorder.add_notes)
        runner.recorder.add_notes(*describe_definition(wanted, scenario, project))
    raise Unsupported(
        f"the project has been started {STARTS_MAX} times, and still {definition.reason}: "
        "give its Compose files the same variables in each run of the tests"
    )


@dataclasses.dataclass(slots=True)
class _Starts:
    """Starts one definition of a project after the other."""

    runner: ExperimentRunner
    output: ComposeProgressLogger
    progress: lifecycle.Progress
    local_images: bool
    named_files: tuple[Path, ...]
    notes: dict[str, None] = dataclasses.field(default_factory=dict)
    sync: FolderSync = dataclasses.field(default_factory=FolderSync)
    _is_up: bool = False

    def run(
        self, definition: Definition, scenario: Scenario, project: DeployableComposeProject
    ) -> Definition | None:
        """Run the experiments, or return the project that the tests need instead."""
        self.notes.clear()
        try:
            self._run_experiments(definition, scenario, project)
        except ProjectRedefined as error:
            return error.definition
        except Unsupported as error:
            if discovered := self._discover(definition, str(error)):
                return discovered
            raise
        return self._discover(definition, self.runner.recorder.result.stopped)

    def _discover(self, failed: Definition, problem: str) -> Definition | None:
        """If the project that Shoal has chosen does not start, return the tests' own one, if it differs."""
        if self._is_up or self.named_files or failed.reason or not self.runner.options.has_local_tests:
            return None
        self.output.log(f"Shoal's own start has failed: {problem}")
        options, settings = self.runner.options, self.runner.scenario.settings
        found = discover_project(options, settings, self.output.log, local_images=self.local_images)
        if found and any(found.model[key] != failed.model[key] for key in ("name", "services")):
            return found
        return None

    def add_notes(self, *new: str) -> None:
        self.notes.update(dict.fromkeys(new))
        self.runner.recorder.add_notes(*new)

    def _run_experiments(
        self, definition: Definition, scenario: Scenario, project: DeployableComposeProject
    ) -> None:
        options, free_bytes = self.runner.options, available_memory_bytes()
        with ExitStack() as clusters:
            starting = temporary_cluster(scenario, self.progress, project.model, saves_cpu=True)
            cluster = clusters.enter_context(starting)
            used = [*map(preferring_original, used_images(scenario, project))]
            images = ImageSupplier(
                used,
                hosts_of_cluster(cluster),
                self.output.log,
                local_images=self.local_images,
                needs_originals=has_registry(scenario.settings, cluster),
            )
            images.prepare()
            self.add_notes(*images.notes)
            first = Deployment(
                cluster=cluster,
                scenario=scenario,
                project=project,
                options=options,
                output=self.output,
                add_notes=self.add_notes,
                is_first_copy=True,
                sync=self.sync,
                declarations=Declarations(definition, self.named_files) if options.has_local_tests else None,
                local_images=self.local_images,
            )
            try:
                run_until_interrupt(self.runner.run(LiveHosting(first, clusters, free_bytes)))
            finally:
                self._is_up = first.engine is not None


class LiveHosting:
    """Implements Hosting. ``clusters`` outlives the event loop, to delete what an interrupt leaves."""

    def __init__(self, first: Deployment, clusters: ExitStack, free_bytes: int) -> None:
        self._first, self._clusters, self._free_at_start = first, clusters, free_bytes
        self._has_local_tests = first.options.has_local_tests
        self._images = clusters.enter_context(closing(ImagesOfFirstCopy(first.cluster, first.project)))
        self._copy_bytes, self._free_disk_at_start = 0, free_disk_bytes(home())
        project_folder = locate_project(first.scenario.compose_files).compose_files[0].parent
        self._views = Views(project_folder, Path(first.options.folder))
        self._further_count = 0
        self._began = time.time()

    def start_first_copy(self) -> AbstractAsyncContextManager[Stage]:
        return self._first.start()

    @property
    def _folders_of_views(self) -> list[Path]:
        """The folders whose mounts a further copy takes from its view, so that they are not shared.

        A snapshot cannot read the folder of a server, so that must be a mount of its own, which each copy of
        the project copies for itself. A volume with the option `device` leads to her real folder.
        """
        first, volumes = self._first, self._first.project.model.get("volumes", {}).values()
        has_device = any("device" in (volume or {}).get("driver_opts", {}) for volume in volumes)
        writable = [bind.source for bind in first.real_binds if bind.is_writable]
        has_inner_store = any(source in store.parents for store in first.sync.stores() for source in writable)
        if first.has_data_folders or has_device or has_inner_store or not self._has_local_tests:
            return []
        return self._views.copied

    def reason_for_one_copy(self) -> str:
        first, copied = self._first, self._folders_of_views
        private = [*copied, *first.sync.stores()]
        binds = [bind for bind in first.real_binds if not any(map(bind.source.is_relative_to, private))]
        reasons = [*shared_by_services(first.project, binds)]
        if first.engine:
            reasons += shared_by_containers_of_tests(first.engine.engine.state, copied)
        if self._has_local_tests:
            reasons += shared_by_tests(first.options, self._views.private_folders)
            reasons += written_by_tests(binds, Path(first.options.folder), self._began)
        return next(iter(reasons), "")

    def used_cpu_s(self) -> float:
        return used_cpu_s()

    def core_count(self) -> int:
        return len(os.sched_getaffinity(0))

    async def prepare_further_copies(self) -> None:
        if not self._has_local_tests:
            return
        self._first.output.log("Taking a snapshot of your folder, for the tests of further copies")
        try:
            with self._first.sync.ignoring_reads():
                await asyncio.to_thread(
                    self._views.take_snapshot, cluster_directory_path(self._first.cluster)
                )
        except asyncio.CancelledError:
            self._views.cancelled.set()
            raise
        except OSError as error:
            raise ExperimentsStopped(str(error)) from None

    async def has_room(self) -> bool:
        # A copy that is still starting has not filled its private copies of folders yet.
        disk_bytes = self._free_disk_at_start - (1 + self._further_count) * self._first.copied_bytes
        if min(disk_bytes, free_disk_bytes(home())) < self._first.copied_bytes + RESERVE_BYTES:
            await asyncio.sleep(SAMPLE_S)  # the caller asks again at once
            return False
        free_bytes = available_memory_bytes()
        self._copy_bytes = self._copy_bytes or max(COPY_BYTES_MIN, self._free_at_start - free_bytes)
        # A copy that is still starting has not taken its memory yet.
        free_bytes = min(free_bytes, self._free_at_start - (1 + self._further_count) * self._copy_bytes)
        return await measure_idle_cores() >= IDLE_CORES_MIN and free_bytes >= self._copy_bytes + RESERVE_BYTES

    @asynccontextmanager
    async def further_cluster(self) -> AsyncIterator[StartProject]:
        self._further_count += 1
        owned = self._clusters.enter_context(ExitStack())
        try:
            deployment, listeners = await asyncio.to_thread(self._prepare_cluster, owned)
        except asyncio.CancelledError:
            self._images.is_cancelled = True
            self._views.cancelled.set()
            raise
        except (ClusterError, Unsupported, EngineApiError, ImageTransferFailed, OSError) as error:
            await asyncio.to_thread(owned.close)
            raise ExperimentsStopped(str(error)) from None
        forwarder = _forward_to_hosts(deployment, listeners)
        try:
            yield deployment.start
        except (ClusterError, Unsupported) as error:
            raise ExperimentsStopped(str(error)) from None
        finally:
            forwarder.close(ends_all=True)
            await asyncio.to_thread(owned.close)

    def _prepare_cluster(self, owned: ExitStack) -> tuple[Deployment, list[socket.socket]]:
        """Start a cluster with as few hosts as possible, because each host takes memory."""
        first = self._first
        model = without_localhost(first.project.model)
        scenario = scenario_for_compose_project(model, first.scenario.compose_files, hosts_max=1)
        scenario = replace(scenario, settings=first.scenario.settings, idle=first.scenario.idle)
        project = DeployableComposeProject.from_compose_model(model, scenario)
        cluster = owned.enter_context(temporary_cluster(scenario, lambda _: None, model, saves_cpu=True))
        sync = FolderSync(delivers=False)
        owned.callback(finish_copies, sync)
        deployment = dataclasses.replace(
            first,
            cluster=cluster,
            scenario=scenario,
            project=project,
            is_first_copy=False,
            sync=sync,
            _has_started=False,
        )
        ports = sorted({port.outside for port in published_ports(project)} - {0})
        listeners: list[socket.socket] = []
        if self._has_local_tests:
            directory = cluster_directory_path(cluster)
            view = self._views.open_view(directory, ports)
            deployment.tests_place, listeners = owned.enter_context(view)
            copies = self._views.copies_in(directory) if self._folders_of_views else {}
            deployment.view_copies, deployment.plugins_folder = copies, plugins_folder_of_view(directory)
            places = {store: store for store in first.sync.stores()} | copies
            deployment.project = dataclasses.replace(project, model=with_binds_in_copies(model, places))
        self._images.copy_to(cluster, project)
        return deployment, listeners


def without_localhost(model: Model) -> Model:
    """Return a project whose published ports leave the localhost of this machine free."""
    services = {}
    for name, service in model["services"].items():
        ports = {
            (port["target"], port.get("published"), port.get("protocol")): {**port, "host_ip": NOT_LOCALHOST}
            for port in service.get("ports", ())
        }
        services[name] = {**service, "ports": [*ports.values()]} if ports else service
    return {**model, "services": services}


def _forward_to_hosts(deployment: Deployment, listeners: list[socket.socket]) -> TcpForwarder:
    """Forward the ports at the localhost of a copy's tests to the hosts that publish them."""
    project = deployment.project
    configs = {entry.config.name: entry.config for entry in require_running_cluster(deployment.cluster).nodes}
    addresses = {
        port.outside: configs[project.node_of(port.service)].listens_at for port in published_ports(project)
    }
    forwarder = TcpForwarder(lambda local: open_connection("tcp", addresses[local[1]], local[1]))
    forwarder.serve(listeners)
    return forwarder
