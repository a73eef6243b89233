"""Starts a Compose project on a live cluster, as often as the experiments need a fresh start."""

import dataclasses
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from shoal.cluster.calls.call_log import CallLog
from shoal.cluster.calls.follower import CallFollower
from shoal.cluster.folder_sync.client import FolderSync
from shoal.docker.compose.binds import Bind, binds_of
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.live.compose.private_copies import CopyPolicy
from shoal.engines.live.compose.runner import ComposeProgressLogger, ComposeProjectRunner
from shoal.engines.live.temporary import IDLE_PAUSE_S
from shoal.engines.live.testbed import LiveTestbed
from shoal.runs.run import Run
from shoal.scenario.schema import model
from shoal.scenario.schema.values import Seconds
from shoal.trial.docker_proxy.declaration import Declarations
from shoal.trial.docker_proxy.state import EngineSettings
from shoal.trial.live.images import supply_image
from shoal.trial.live.running_services import RunningServices
from shoal.trial.live.sharing import describe_changed_binds
from shoal.trial.live.stops_of_tests import StopsOfTests
from shoal.trial.live.tests_engine import (
    LiveTestsEngine,
    engine_for_tests,
)
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.layout import services_by_container
from shoal.trial.result import TESTS
from shoal.trial.stage.plugins.link import PluginLink, temporary_plugin_link
from shoal.trial.stage.stage import REAL_FOLDERS, Stage, TestsPlace


@dataclass(kw_only=True)
class Deployment:
    """A project on one cluster. Only the first start of the first copy builds images, and shows progress."""

    cluster: str
    scenario: model.Scenario
    project: DeployableComposeProject
    options: TryCommandOptions
    output: ComposeProgressLogger
    add_notes: Callable[..., None]
    is_first_copy: bool
    sync: FolderSync
    tests_place: TestsPlace = REAL_FOLDERS
    real_binds: list[Bind] = field(default_factory=list)
    """The mounts that read from the user's paths, and whose new files arrive there."""
    has_data_folders: bool = False
    """Whether a path of the user has been copied into a volume."""
    plugins_folder: Path | None = None
    """Where the plugins for the tests must lie; None for any temporary folder."""
    view_copies: Mapping[Path, Path] | None = None
    """For each folder of the user, the copy that tests in a view see there; None without a view."""
    copied_bytes: int = 0
    """What the private copies of one start take on the disk."""
    declarations: Declarations | None = None
    """What the tests say about the project; None if they do not run on this machine."""
    local_images: bool = False
    engine: LiveTestsEngine | None = None
    """The Docker engine of the tests, from the moment at which the project has first come up."""
    _has_started: bool = False

    @asynccontextmanager
    async def start(self) -> AsyncIterator[Stage]:
        """Start the project, and remove it with its volumes afterwards. Raises ExperimentsStopped."""
        scenario = self.project.add_networks_and_client_container(self.scenario)
        scenario = replace(scenario, settle=Seconds(self.options.settle_s))
        calls = CallLog(services_by_container(self.project), TESTS)
        is_new = not self._has_started
        async with LiveTestbed(self.cluster, observes=False, is_new=is_new, times_output=False) as testbed:
            testbed.is_disposable = True
            run, follower = Run(scenario, testbed), CallFollower(testbed, calls)
            run.executor.allow_local_commands()  # by the command line of `try`, or by `play --allow-local`
            try:
                await follower.start()  # pools connect while the project starts
                services = await self._start_services(run, testbed)
                await run.recovery.wait_for_propagation()
                calls.reset_time_origin(testbed.now())
                testbed.start_scenario_clock()
                await run.start_observers_and_traffic(snapshot_every_s=IDLE_PAUSE_S, records_outages=False)
                stage = Stage(run, calls, self.project, self.options, self.tests_place)
                stage.renew = services.renew
                with temporary_plugin_link(self.plugins_folder) as stage.plugins:
                    async with self._serving_tests(stage, services, stage.plugins):
                        yield stage
            finally:
                await follower.close()
                await run.tasks.close()

    @asynccontextmanager
    async def _serving_tests(
        self, stage: Stage, services: RunningServices, plugins: PluginLink
    ) -> AsyncIterator[None]:
        """Lead the Docker clients of tests on this machine to the project."""
        if self.declarations is None:
            yield
            return
        stops = StopsOfTests(stage, services, self.options.settle_s)
        settings = EngineSettings(
            record_gap=stage.run.testbed.gaps().record,
            ignoring_reads=self.sync.ignoring_reads,
            is_held_down=stops.is_held_down,
            copy_files=lambda name: stage.run.docker.hooks.copy_files(name),  # noqa: PLW0108 - a renewal replaces them
            find_written_mount=lambda since: next(describe_changed_binds(binds_of(self.project), since), ""),
            have_tests_called=stops.have_tests_called,
            project=self.project,
            deployed=services.runner.project,
            private_copies=lambda: services.runner.copies,
            declarations=self.declarations,
            add_notes=self.add_notes,
            variables_for=plugins.container_variables,
            mounts=plugins.container_mounts,
            view_copies=self.view_copies,
            take_image=partial(supply_image, self.cluster, self.add_notes, local_images=self.local_images),
        )
        async with engine_for_tests(self.cluster, settings) as engine:
            engine.check_start, stage.engine, self.engine = services.check_postponed, engine, engine
            engine.review = stops.review
            stage.run.executor.commands.variables.update(engine.variables)
            yield

    async def _start_services(self, run: Run, testbed: LiveTestbed) -> RunningServices:
        is_first, self._has_started = self.is_first_copy and not self._has_started, True

        def new_runner(*, is_first: bool = False) -> ComposeProjectRunner:
            log = self.output.log if is_first else _ignore
            warn = self.output.warn_once if self.is_first_copy else _ignore
            private = tuple((self.view_copies or {}).values())
            policy = CopyPolicy(self.sync, self.options.tester, private)
            return ComposeProjectRunner(self.project, testbed, log, warn, builds=is_first, policy=policy)

        first = new_runner(is_first=is_first)
        services = RunningServices(run, first, new_runner, self.options.has_local_tests)
        testbed.undo_first.append(services.remove)
        try:
            await services.start(self.options.tester if is_first else "")
        finally:
            if self.is_first_copy:
                self.add_notes(*first.notes)
        if copies := first.copies:
            self.real_binds, self.copied_bytes = copies.binds, copies.copied_bytes
            self.has_data_folders = bool(copies.volumes.copies)
        self.project = dataclasses.replace(self.project, idle=first.project.idle)
        self.scenario = replace(self.scenario, idle=first.project.idle)
        return services


def _ignore(_text: str) -> None:
    """Discard a line that the first start has already shown."""
