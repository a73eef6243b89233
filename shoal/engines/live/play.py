"""Plays a scenario on a live cluster, in real time. The cluster is running already, or started for it."""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import Any

from msgspec.structs import replace

from shoal.cluster import lifecycle
from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.live.compose.runner import ComposeProgressLogger, ComposeProjectRunner, Log
from shoal.engines.live.images.imitations import has_registry, with_originals_for_services
from shoal.engines.live.images.supply import ImageSupplier, hosts_of_cluster
from shoal.engines.live.images.wanted import used_images
from shoal.engines.live.interrupts import run_until_interrupt
from shoal.engines.live.refusals import (
    check_cluster_fits_scenario,
    check_machines_fit_scenario,
    check_scenario_is_playable,
    refuse_local_commands,
)
from shoal.engines.live.reused_cluster import ReusedCluster
from shoal.engines.live.temporary import temporary_cluster
from shoal.engines.live.testbed import LiveTestbed
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.runs.log import Emit, ignore_progress
from shoal.runs.timeline import TimelinePlayer
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import measures_throughput
from shoal.scenario.schema.variables import variable_values_for_seed
from shoal.testbed.interface import Unsupported

Beside = Callable[[str, LiveTestbed], AbstractAsyncContextManager[None]]
"""A hook that takes the cluster's name and testbed, and returns a context to play the scenario in."""


def refuse_if_unplayable(scenario: Scenario, name: str, *, allow_local: bool) -> None:
    """Raise Unsupported if the cluster ``name``, or else a temporary cluster, cannot play a scenario."""
    check_scenario_is_playable(scenario)
    if name:
        check_cluster_fits_scenario(scenario, name)
    if not allow_local:
        refuse_local_commands(scenario)


def play(  # noqa: PLR0913 - most are optional
    scenario: Scenario,
    name: str = "",
    *,
    seed: int = 0,
    emit: Emit = ignore_progress,
    progress: lifecycle.Progress = lambda _: None,
    log: Log | None = None,
    beside: Beside = lambda _name, _testbed: nullcontext(),
    on_interrupt: Callable[[Result], None] | None = None,
    allow_local: bool = False,
    local_images: bool = False,
    model: Mapping[str, Any] | None = None,
    observes: bool = True,
    reused: ReusedCluster | None = None,
) -> Result:
    """Play a scenario on the live cluster ``name``, or on a temporary cluster if no name is given.

    All changes to the cluster are undone afterwards. ``seed`` determines the scenario's random faults.
    With ``local_images``, hosts get images from the user's Docker or Podman engine. ``model`` is the parsed
    Compose project, if the caller has it. Without ``observes``, no packets are captured to explain failures.
    ``reused`` keeps the temporary cluster for the next run.

    The callback ``progress`` reports on the cluster's startup, and ``log`` on a Compose project's startup;
    without ``log``, Compose's warnings become Python warnings. On Ctrl-C, ``on_interrupt`` receives the
    partial result before KeyboardInterrupt is raised.

    Raises Unsupported before starting if the cluster cannot play the scenario, or if the scenario runs
    commands on the user's machine and ``allow_local`` is false. May also raise ClusterError.
    """
    refuse_if_unplayable(scenario, name, allow_local=allow_local)
    if scenario.finding is not None:
        raise Unsupported(
            "a saved finding has experiments in place of a timeline: call shoal.play(FILE, live=True)"
        )
    # After the checks, so that a refusal does not depend on the seed.
    scenario = generate_scenario_for_seed(scenario, seed)

    def build_timeline(whole: Scenario, testbed: LiveTestbed) -> TimelinePlayer:
        made = TimelinePlayer(whole, testbed, seed, emit=emit)
        if allow_local:
            made.allow_local_commands()
        if on_interrupt is not None:
            made.call_on_interrupt(on_interrupt)
        return made

    if scenario.compose and model is None:
        variables = variable_values_for_seed(scenario, seed)
        model = read_model(scenario.compose_files, ComposeProgressLogger(log).warn_once, variables=variables)

    finished: Result | None = None

    async def play_there(testbed: LiveTestbed) -> Result:
        nonlocal finished
        finished = await play_on_testbed(
            testbed, scenario, lambda whole: build_timeline(whole, testbed), log, model
        )
        return finished

    start = reused.lend if reused else temporary_cluster
    observes = observes and not measures_throughput(scenario)
    try:
        with nullcontext(name) if name else start(scenario, progress, model) as cluster:
            images = _supply_images(scenario, model, cluster, log, local_images=local_images)
            is_new = not name and not (reused and reused.has_served)
            result = run_until_interrupt(
                _open_testbed_and_play(cluster, beside, play_there, observes=observes, is_new=is_new)
            )
            return images.excuse_missing_images(replace(result, notes=(*images.notes, *result.notes)))
    except KeyboardInterrupt:
        if finished is not None and on_interrupt is not None:  # the signal came after the timeline
            on_interrupt(finished)
        raise


def _supply_images(
    scenario: Scenario, model: Mapping[str, Any] | None, cluster: str, log: Log | None, *, local_images: bool
) -> ImageSupplier:
    project = DeployableComposeProject.from_compose_model(model, scenario) if model else None
    used, hosts = used_images(scenario, project), hosts_of_cluster(cluster)
    if needs_originals := has_registry(scenario.settings, cluster):
        used = with_originals_for_services(used)
    images = ImageSupplier(
        used, hosts, log or (lambda _: None), local_images=local_images, needs_originals=needs_originals
    )
    images.prepare()
    return images


async def _open_testbed_and_play(
    name: str,
    beside: Beside,
    play_there: Callable[[LiveTestbed], Awaitable[Result]],
    *,
    observes: bool,
    is_new: bool,
) -> Result:
    async with LiveTestbed(name, observes=observes, is_new=is_new) as testbed, beside(name, testbed):
        result = await play_there(testbed)
    return replace(result, notes=(*result.notes, *testbed.closing_notes))


async def play_on_testbed(
    testbed: LiveTestbed,
    scenario: Scenario,
    timeline: Callable[[Scenario], TimelinePlayer],
    log: Log | None,
    model: Mapping[str, Any] | None = None,
) -> Result:
    """Start the scenario's Compose project, if it has one, and run the scenario's steps on the testbed.

    ``model`` is the parsed Compose configuration. Without it, the Compose files are read.
    """
    project, running, start, notes = None, None, None, []
    if scenario.compose:
        output = ComposeProgressLogger(log)
        project = DeployableComposeProject.from_compose_model(
            model or read_model(scenario.compose_files, output.warn_once), scenario
        )
        running = ComposeProjectRunner(
            project, testbed, output.log, output.warn_once, add_closing_note=testbed.closing_notes.append
        )
        testbed.undo_first.append(running.compose_down)
        notes = list(project.multi_host_notes(scenario))
        scenario, start = (
            project.add_networks_and_client_container(scenario),
            running.start_for(scenario),
        )
    check_machines_fit_scenario(testbed.hosts, scenario, project)
    result = await timeline(scenario).play(project=start)
    project_notes = running.notes if running else ()
    return replace(result, notes=(*notes, *project_notes, *result.notes))
