"""shoal play: plays a scenario on a live cluster."""

import os
from pathlib import Path
from typing import Any

import click
lazy from msgspec import structs

from shoal.cli.exit_codes import OWN_TIMEOUTS, report_error
from shoal.cli.output import dask_options, local_images_option, python_interpreter_option
from shoal.cli.parameter_types import CLUSTER
from shoal.cli.results import ResultWriter, add_result_options
from shoal.cli.search_options import (
    accept_option,
    add_seed_search_options,
    search_request_from_options,
    with_accepted_ids,
)
from shoal.cli.sweep_options import add_sweep_options, grid_from_options, is_sweep
lazy from shoal.cli.compose_search import ProjectSurvey, with_default_seeds
lazy from shoal.cli.live_runs import LivePlayer
lazy from shoal.cli.scenario_results import GapsOfRun, no_gaps
lazy from shoal.cli.sweep_runs import play_sweep
lazy from shoal.cli.terminal import StatusLine
lazy from shoal.docker.compose.program.reading import read_model
lazy from shoal.docker.compose.scenario_project import ComposeReader
lazy from shoal.engines.live.command import LiveOptions
lazy from shoal.engines.live.play import play
lazy from shoal.engines.python_warning import warn_in_command
lazy from shoal.judge.values import counted
lazy from shoal.node.errors import NodeError
lazy from shoal.scenario.files.compose_files import is_compose_project
lazy from shoal.scenario.files.grid import Point
lazy from shoal.scenario.files.load import ScenarioError, load
lazy from shoal.scenario.results.result import Result
lazy from shoal.scenario.schema.model import Scenario
lazy from shoal.scenario.schema.variant import ScenarioWithChangedFaults
lazy from shoal.testbed.interface import Unsupported

FUSE_DEVICE = "/dev/fuse"


@click.command()
@click.argument("file", type=click.Path(path_type=Path))
@click.option("--name", type=CLUSTER, help="Use this running cluster.  [default: start a new cluster]")
@click.option(
    "--seed",
    type=click.IntRange(min=0),
    default=0,
    show_default=True,
    help="Seed for the random faults in the scenario's `chaos` section.",
)
@add_seed_search_options
@add_sweep_options
@accept_option
@click.option(
    "--allow-local", is_flag=True, help="Let the scenario's commands and settings act on this machine."
)
@python_interpreter_option
@local_images_option
@dask_options
@add_result_options
def command(file: Path, writer: ResultWriter, **options: Any) -> int:
    """Play a scenario on a live cluster, in real time.

    \b
    shoal play examples/partition.yaml                  on a new cluster
    shoal play examples/partition.yaml --name default   on a running one
    shoal play examples/project/lost-host.yaml          with a Compose project
    shoal play compose.yaml                             search a database cluster
    shoal play mine.yaml --seeds 20                     until a seed fails
    shoal play mine.yaml --keep run-1                   keep the logs and a report
    shoal play eval.yaml --repeat 5 --keep results      sweep over `vary`
    shoal play mine.yaml --python .venv/bin/python      with packages of your own

    FILE is a scenario, or a Compose project. For a project, Shoal finds the stores that run in it, saves a
    scenario for them beside it, and plays the seeds 1 to 10.

    At the end, and after Ctrl-C, Shoal heals the faults, removes the new networks and containers, and
    restarts killed hosts. Exit code 0: passed; 1: failed; 2: cannot be played on this cluster; 3: undecided.
    """
    try:
        grid = grid_from_options(file, options)
        if is_sweep(grid, options):
            return play_sweep(file, grid, writer, options, is_live=True)
    except (ScenarioError, Unsupported, NodeError, *OWN_TIMEOUTS) as error:
        return report_error(error)
    if options["on"] or options["insecure"]:
        raise click.UsageError("--on and --insecure spread a sweep over machines: add --repeat")
    return _play_point(file, next(grid.points()), writer, options)


def _play_point(file: Path, point: Point, writer: ResultWriter, options: dict[str, Any]) -> int:
    """Play one scenario, with one seed or in a search, and return the exit code."""
    writer.make_empty_folder()
    name, python, is_project = options["name"], options["python"], is_compose_project(file)
    if is_project:
        options = with_default_seeds(options)
    request = search_request_from_options(options)
    gaps_of: GapsOfRun = no_gaps
    try:
        if is_project:
            survey = _survey_of(file, name or "", python, options)
            if isinstance(derived := survey.scenario_file_or_exit_code(writer), int):
                return derived
            file, gaps_of = derived, survey.gaps_of
        scenario = load(
            file, allow_local=options["allow_local"], projects=ComposeReader(read_model), point=point
        )
        scenario = with_accepted_ids(scenario, options["accept"])
        scenario = structs.replace(scenario, settings={**scenario.settings, **python})
        warn_in_command(scenario, file, name)
        if not writer.as_json:
            where = f"cluster {name}" if name else f"a new cluster of {counted(scenario.nodes, 'host')}"
            click.echo(f"{scenario.title}: on {where}", err=True)
        runner = LivePlayer(
            file=file,
            scenario=scenario,
            request=request,
            writer=writer,
            options=LiveOptions(
                cluster=name or "",
                python=python.get("python", ""),
                accept=options["accept"],
                allow_local=options["allow_local"],
                local_images=not options["no_local_images"],
            ),
            point=point,
            gaps_of=gaps_of,
        )
        return writer.run_and_write(runner)
    except (ScenarioError, Unsupported, *OWN_TIMEOUTS) as error:
        return report_error(error)


def _survey_of(project: Path, cluster: str, python: dict[str, str], options: dict[str, Any]) -> ProjectSurvey:
    """Return the survey that finds a project's stores on a live cluster."""
    status = StatusLine()

    def survey(scenario: Scenario) -> Result:
        variant = ScenarioWithChangedFaults.from_scenario(with_accepted_ids(scenario, options["accept"]))
        return play(
            structs.replace(variant, surveys=True, settings=python),
            cluster,
            emit=lambda _, what: status(what),
            log=status,
            local_images=not options["no_local_images"],
        )

    has_fuse = bool(cluster) or os.access(FUSE_DEVICE, os.R_OK | os.W_OK)
    if not has_fuse:
        click.echo(f"Not tested: power failures, because they need access to {FUSE_DEVICE}.", err=True)
    return ProjectSurvey(project, "play", survey, has_fuse)
