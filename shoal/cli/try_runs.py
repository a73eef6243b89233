"""Checks the input of `shoal try`, shows its progress, and writes its results."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import click
from msgspec.structs import replace

from shoal.advice.suggestions import suggested_command
from shoal.cli.output import print_error, print_json
from shoal.cli.start_progress import ClusterStartProgress
from shoal.cli.terminal import set_status_line
from shoal.cluster.record import ClusterError
from shoal.cluster.testbed.compose import ComposeProgressLogger, project_env_var_assignments, read_model
from shoal.cluster.testbed.compose_files import find_compose_files
from shoal.cluster.testbed.stages import require_published_ports_free, run_experiments_on_live_cluster
from shoal.report.experiment_formats import as_json, as_junit
from shoal.report.experiment_table import format_duration, try_report_lines
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.files.load import with_relative_folders
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.planner.layout import scenario_for_compose_project
from shoal.scenario.planner.planner import FaultExperimentRunner, TryCommandOptions
from shoal.scenario.results.experiments import ExperimentResultRow
from shoal.scenario.schema.model import Scenario, is_local_exec_step
from shoal.scenario.worlds.testbed import Unsupported
from shoal.web.try_page import try_report_html


@dataclass(frozen=True, slots=True)
class OutputOptions:
    """The output options of `shoal try`: the paths for reports and failing scenarios, and the --json flag."""

    scenarios: Path
    report: Path | None
    junit: Path | None
    as_json: bool


class ExperimentProgressPrinter:
    """Shows the progress of `shoal try` on stderr, with a line for each fault that has been tested.

    On a terminal, a status line also names the fault that is being tested now.
    """

    def __init__(self) -> None:
        self._running = ""

    def show_progress(self, text: str) -> None:
        set_status_line("")
        click.echo(text, err=True)
        set_status_line(self._running)

    def on_experiment_started(self, name: str, number: int, count: int, left_s: float) -> None:
        self._running = f"[{number}/{count}, about {format_duration(max(10, round(left_s, -1)))} left] {name}"
        set_status_line(self._running)

    def on_experiment_finished(self, row: ExperimentResultRow) -> None:
        ended, self._running = self._running, ""
        self.show_progress(f"{ended}: {row.effect}")


def create_experiment_planner(
    given: Sequence[Path], options: TryCommandOptions, settings: dict[str, str]
) -> tuple[FaultExperimentRunner, ComposeProgressLogger]:
    """Validate the Compose files and options of `shoal try`, and set up its fault experiments.

    Return the FaultExperimentRunner and a handler for Docker Compose's output. Raises Unsupported.
    """
    _check_options(given, options)
    progress = ExperimentProgressPrinter()
    files, output = find_compose_files(given), ComposeProgressLogger(progress.show_progress)
    model = read_model(files, output.warn_once)
    scenario = replace(scenario_for_compose_project(model, files), settings=settings)
    project = DeployableComposeProject.from_compose_model(model, scenario)
    started = [name for name in project.services_in_dependency_order if project.hosts_of(name)]
    for name in (*options.services, options.tester):
        if name and name not in started:
            raise Unsupported(
                f'there is no service "{name}": the project starts {", ".join(started)}. '
                "If it has a profile, set COMPOSE_PROFILES"
            )
    if problem := next(iter(project.find_scenario_errors(scenario)), None):
        _, reason = problem
        raise Unsupported(f"this project cannot be tried: {reason}")
    planner = FaultExperimentRunner(scenario, project, options, progress)
    planner.add_notes(*project.multi_host_notes(scenario))
    if options.command and not options.tester:
        require_published_ports_free(project, planner.add_notes)
    progress.show_progress(f"Trying {', '.join(map(os.path.relpath, files))}")
    return planner, output


def _check_options(files: Sequence[Path], options: TryCommandOptions) -> None:
    for file in files:
        if shutil.which(file) and not (file.is_dir() or file.suffix in (".yaml", ".yml", ".json")):
            raise Unsupported(f"{file} is a program, not a Compose file: write -- before your command")
    if options.tester and not options.command:
        raise Unsupported("--in needs a command: write it after --")
    if options.command and not options.tester and not shutil.which(options.command[0]):
        raise Unsupported(
            f'this machine has no program "{options.command[0]}": for a line of shell, write -- sh -c LINE'
        )
    if min(options.settle_s, options.budget_s) <= 0:
        raise Unsupported("--settle and --budget are longer than 0s")


def run_experiments(
    planner: FaultExperimentRunner, output: ComposeProgressLogger, outputs: OutputOptions
) -> int:
    """Test a Compose project under each fault that ``planner`` chooses, and return the exit code.

    The results are printed and written to the report files, even after Ctrl-C.
    """
    try:
        run_experiments_on_live_cluster(planner, output, ClusterStartProgress().show_ready_count)
    except KeyboardInterrupt:
        planner.result = replace(planner.result, stopped="it was interrupted")
        _write_results(planner, outputs)
        raise
    except (ClusterError, Unsupported) as error:
        if isinstance(error, Unsupported) and not planner.result.rows:
            raise
        planner.result = replace(planner.result, stopped=f"Shoal could not go on: {error}")
    _write_results(planner, outputs)
    return planner.result.verdict.exit_code


def _write_results(planner: FaultExperimentRunner, outputs: OutputOptions) -> None:
    set_status_line("")
    variables, rows = project_env_var_assignments(planner.scenario.compose_files), list(planner.result.rows)
    for place, row in enumerate(rows):
        if row.is_bad:
            rows[place] = _save_scenario(row, planner.scenarios[row.name], outputs.scenarios, variables)
    result = replace(planner.result, rows=tuple(rows))
    again = " ".join([*variables, suggested_command(shlex.join(sys.argv[1:]))])
    if outputs.report is not None and _try_write_file(outputs.report, try_report_html(result, again)):
        click.echo(f"The report is in {outputs.report}.", err=True)
    if outputs.junit is not None and _try_write_file(outputs.junit, as_junit(result)):
        click.echo(f"The report is in {outputs.junit}.", err=True)
    if outputs.as_json:
        print_json(as_json(result))
    else:
        click.echo("\n".join(("", *try_report_lines(result))))


def _save_scenario(
    row: ExperimentResultRow, scenario: Scenario, folder: Path, variables: Sequence[str]
) -> ExperimentResultRow:
    """Write a scenario file into ``folder`` that reproduces a failure found by `shoal try`.

    ``row`` is the failure's row in the results table. Return the row with the file's path and a `shoal play`
    command added, or unchanged if the file cannot be written.
    """
    words = re.findall(r"[\w.-]+", row.name.partition(" (")[0].replace("->", "to"))
    file = folder / f"{'-'.join(words)}.yaml"
    if not _try_write_file(file, scenario_to_yaml(with_relative_folders(scenario, folder), is_compact=True)):
        return row
    allowance = " --allow-local" if any(map(is_local_exec_step, scenario.timeline)) else ""
    play = suggested_command(f"play {shlex.quote(str(file))}{allowance}")
    return replace(row, scenario=str(file), again=" ".join([*variables, play]))


def _try_write_file(file: Path, content: str) -> bool:
    """Write a file, and return whether that succeeded.

    An error is printed instead of raised, so that the results of a long run are still shown.
    """
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content, "utf-8")
    except OSError as error:
        print_error(f"{file} cannot be written: {error.strerror}")
        return False
    return True
