"""Learns the project from the tests' own Compose commands, if Shoal cannot find or start it by itself."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path

from shoal.cluster.folder_sync.client import FolderSync
from shoal.docker.compose.names import NAME
from shoal.docker.compose.program.project_files import compose_command, find_compose_files
from shoal.docker.compose.program.reading import InvalidComposeProject, read_model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.live.compose.copy_messages import finish_copies
from shoal.engines.live.compose.private_copies import CopyPolicy, PrivateCopies
from shoal.engines.live.compose.runner import ComposeProgressLogger
from shoal.engines.live.interrupts import run_until_interrupt
from shoal.engines.live.temporary import temporary_cluster
from shoal.engines.live.testbed import LiveTestbed
from shoal.runs.local_command import run_local_command
from shoal.scenario.schema.model import Scenario
from shoal.system.machine import timeouts
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.declaration import Declarations, Definition, ProjectRedefined
from shoal.trial.docker_proxy.state import EngineSettings
from shoal.trial.live.images import supply_image
from shoal.trial.live.own_servers import require_guard
from shoal.trial.live.tests_engine import engine_for_tests
from shoal.trial.options import TryCommandOptions
from shoal.trial.stage.fault_free import RUN_S_MAX

FIRST_CALL_S = 20.0
"""A command that has not called Docker after this time is taken to need a running project."""


def find_project(
    named: tuple[Path, ...],
    options: TryCommandOptions,
    settings: Mapping[str, str],
    output: ComposeProgressLogger,
    *,
    local_images: bool,
) -> Definition:
    """Read the project in the ``named`` files or in the usual ones, or else learn it from the tests.

    Raises Unsupported and ClusterError.
    """
    if options.has_local_tests:
        require_guard()
    try:
        files = named or find_compose_files()
        return Definition(read_model(files, output.warn_once), files)
    except Unsupported as error:  # the tests may use other files, or set the variables that these need
        if not options.has_local_tests or (named and isinstance(error, InvalidComposeProject)):
            raise
        compose_command()  # without it, the tests can start nothing either
        output.log(f"Shoal cannot read the project by itself: {error}")
        if found := discover_project(options, settings, output.log, local_images=local_images):
            return found
        raise


def discover_project(
    options: TryCommandOptions, settings: Mapping[str, str], say: Callable[[str], None], *, local_images: bool
) -> Definition | None:
    """Run the tests on an empty host until they start a Compose project, and return that project.

    Return None if they start none. Raises ClusterError and KeyboardInterrupt.
    """
    say("Running your command, to see whether it starts a Compose project by itself")
    scenario, empty = Scenario(title=NAME, nodes=1, settings=dict(settings)), {"name": NAME, "services": {}}
    project = DeployableComposeProject.from_compose_model(empty, scenario)
    with temporary_cluster(scenario, lambda _: None, saves_cpu=True) as cluster:
        engine_settings = EngineSettings(
            project=project,
            deployed=project,
            declarations=Declarations(Definition(empty, ())),
            add_notes=say,
            take_image=partial(supply_image, cluster, lambda *_: None, local_images=local_images),
        )
        sync = FolderSync()
        try:
            run_until_interrupt(_run_tests_on_copies(cluster, engine_settings, options, sync))
        finally:
            for note in finish_copies(sync):
                say(f"note: {note}")
    found = engine_settings.declarations.latest
    return found if found.model["services"] else None


async def _run_tests_on_copies(
    cluster: str, settings: EngineSettings, options: TryCommandOptions, sync: FolderSync
) -> None:
    """Run the tests. They may use `docker compose run` before they start the project."""
    async with LiveTestbed(cluster, observes=False, times_output=False) as testbed:
        copies = PrivateCopies(settings.project, testbed, CopyPolicy(sync))
        settings.private_copies = lambda: copies
        await _run_tests(cluster, settings, options)


async def _run_tests(cluster: str, settings: EngineSettings, options: TryCommandOptions) -> None:
    async with engine_for_tests(cluster, settings) as engine:
        tests = run_local_command(
            (*engine.prefix, *options.command), options.folder, RUN_S_MAX, variables=engine.variables
        )
        running = asyncio.ensure_future(engine.serve_run(tests))
        try:
            await asyncio.wait([running], timeout=FIRST_CALL_S * timeouts.timeout_scale_factor())
            if engine.engine.state.is_used:
                await asyncio.wait([running])
        finally:
            running.cancel()
            with suppress(ProjectRedefined, asyncio.CancelledError):
                await running
