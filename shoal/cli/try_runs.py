"""Checks the input of `shoal try`, shows its progress, and builds its report."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import sys
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import click
from msgspec.structs import replace

from shoal.advice.suggestions import suggested_command
from shoal.cli.results import Report, ResultWriter
from shoal.cli.start_progress import ClusterStartProgress
from shoal.cli.terminal import set_status_line
from shoal.cluster.record import ClusterError
from shoal.cluster.testbed.compose.runner import (
    ComposeProgressLogger,
    project_env_var_assignments,
    read_model,
)
from shoal.cluster.testbed.compose_files import find_compose_files, locate_project
from shoal.engines.python_warning import warn_in_command
from shoal.masking.known import REFERENCE, known_secrets
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.schema.model import is_local_exec_step
from shoal.scenario.schema.saved_finding import ANY_FAILURE, FINDING_KINDS, OUTAGE_S_MAX, SavedFinding
from shoal.scenario.worlds.testbed import Unsupported
from shoal.trial.findings import TryFinding
from shoal.trial.judge.ids import UNEXPLAINED, broad_id
from shoal.trial.labels import for_display
from shoal.trial.live.deployment import require_published_ports_free
from shoal.trial.live.hosting import run_experiments_on_live_cluster
from shoal.trial.live.tests_service import refuse_compose_command, with_tests_service
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.layout import scenario_for_compose_project
from shoal.trial.report.formats import as_json, as_junit
from shoal.trial.report.groups import shared_cause
from shoal.trial.report.page import try_report_html
from shoal.trial.report.summary import finding_headline, format_duration, try_report_lines
from shoal.trial.result import ExperimentResultRow, TryCommandResult
from shoal.trial.runner import ExperimentRunner
from shoal.trial.saved import scenario_of_finding

FILES_FOLDER = "shoal-try-files"
"""It lies beside the scenarios, which CI jobs publish, because no secret in these files is masked."""


class ExperimentProgressPrinter:
    """Shows the progress of `shoal try` on stderr, with a line for each fault that has been tested.

    On a terminal, a status line also names the fault that is being tested now.
    """

    def __init__(self) -> None:
        self._running = ""
        self._finished = 0
        self._shown_causes: set[object] = set()

    def show_progress(self, text: str) -> None:
        set_status_line("")
        click.echo(for_display(text), err=True)
        set_status_line(for_display(self._running))

    def on_experiment_started(self, name: str) -> None:
        self._running = name
        set_status_line(for_display(name))

    def on_experiment_finished(self, row: ExperimentResultRow, left: int, left_s: float) -> None:
        self._finished += 1
        self._running = "" if self._running == row.name else self._running
        left_s = round(left_s, -1)
        estimate = f", about {format_duration(left_s)} left" if left_s > 0 else ""
        self.show_progress(f"[{self._finished}/{self._finished + left}{estimate}] {row.name}: {row.effect}")

    def on_finding(self, finding: TryFinding) -> None:
        if (cause := shared_cause(finding)) not in self._shown_causes:
            self._shown_causes.add(cause)
            self.show_progress(finding_headline(finding))


def create_experiment_runner(
    given: Sequence[Path], options: TryCommandOptions, settings: dict[str, str]
) -> tuple[ExperimentRunner, ComposeProgressLogger]:
    """Validate the Compose files and options of `shoal try`, and set up its fault experiments.

    Return the ExperimentRunner and a handler for Docker Compose's output. Raises Unsupported.
    """
    _check_options(given, options)
    progress = ExperimentProgressPrinter()
    files, output = find_compose_files(given), ComposeProgressLogger(progress.show_progress)
    model, idle = with_tests_service(read_model(files, output.warn_once), options.tester, options.command)
    scenario = replace(scenario_for_compose_project(model, files), settings=settings, idle=idle)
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
    warn_in_command(scenario, locate_project(files).compose_files[0], prefers_originals=True)
    runner = ExperimentRunner(scenario, project, options, progress)
    runner.recorder.add_notes(*project.multi_host_notes(scenario))
    if options.command and not options.tester:
        require_published_ports_free(project, runner.recorder.add_notes)
    progress.show_progress(f"Trying {', '.join(map(os.path.relpath, locate_project(files).compose_files))}")
    return runner, output


def _check_options(files: Sequence[Path], options: TryCommandOptions) -> None:
    for file in files:
        if shutil.which(file) and not (file.is_dir() or file.suffix in (".yaml", ".yml", ".json")):
            raise Unsupported(f"{file} is a program, not a Compose file: write -- before your command")
    if not options.tester:
        refuse_compose_command(options.command)
    if options.command and not options.tester and not shutil.which(options.command[0]):
        raise Unsupported(
            f'this machine has no program "{options.command[0]}": for a line of shell, write -- sh -c LINE'
        )
    if min(options.settle_s, options.budget_s) <= 0:
        raise Unsupported("--settle and --budget are longer than 0s")
    if not 0 < options.outage_s <= OUTAGE_S_MAX:
        raise Unsupported(f"--outage is longer than 0s, and at most {OUTAGE_S_MAX:g}s")
    if options.test_report and not (options.command or options.tester):
        raise Unsupported("--test-report needs tests: write their command after --")
    for accepted in options.accepted:
        kind, _, subject = accepted.partition(":")
        if kind not in (*FINDING_KINDS, UNEXPLAINED) or not subject:
            raise Unsupported(
                f'"{accepted}" is no id of a finding: copy one from the output, such as crash:web'
            )


@dataclass(slots=True)
class TryCommand:
    """Tests a Compose project under each fault that ``runner`` chooses (a ReportingCommand)."""

    runner: ExperimentRunner
    output: ComposeProgressLogger
    writer: ResultWriter
    scenario_folder: Path
    local_images: bool
    _assignments: Sequence[str] = ()

    def run(self) -> None:
        """Run the experiments. Raises Unsupported if not even the first experiment can run."""
        runner = self.runner
        self._assignments = project_env_var_assignments(runner.scenario.compose_files)
        try:
            run_experiments_on_live_cluster(
                runner, self.output, ClusterStartProgress().show_ready_count, local_images=self.local_images
            )
        except (ClusterError, Unsupported) as error:
            if isinstance(error, Unsupported) and not runner.recorder.result.rows:
                raise
            runner.recorder.update(stopped=f"Shoal could not go on: {error}")

    def report(self, *, is_interrupted: bool) -> Report:
        """Save a scenario for each finding, and return the report of the experiments so far."""
        set_status_line("")
        recorder = self.runner.recorder
        if is_interrupted:
            recorder.update(stopped="it was interrupted")
        recorder.explain_accepted_ids()
        self._save_named_files()
        result = self._with_saved_scenarios(recorder.result)
        again = " ".join([*self._assignments, suggested_command(known_secrets.shell_command(sys.argv[1:]))])
        *lines, last_line = try_report_lines(result)
        return Report(
            verdict=result.verdict,
            summary=["", *lines],
            last_line=last_line,
            json=lambda: as_json(result),
            junit=lambda: as_junit(result),
            html=lambda: try_report_html(result, again),
        )

    def _save_named_files(self) -> None:
        recorder, folder = self.runner.recorder, self.scenario_folder.parent / FILES_FOLDER
        outputs = [(row.name, row.output) for row in recorder.result.rows if row.is_bad or row.findings]
        outputs += [(seen.experiment, seen.output) for seen in recorder.result.unexplained]
        for name, output in outputs:
            target = folder / _as_file_name(known_secrets.mask_text(name))
            recorder.add_notes(*recorder.named_files.save_lost(output, target))

    def _with_saved_scenarios(self, result: TryCommandResult) -> TryCommandResult:
        files, counts = {}, Counter(broad_id(found.id) for found in result.findings)
        for found in result.findings:
            experiments = self.runner.recorder.reproductions[found.id]
            saved = SavedFinding(
                kind=found.kind, service=found.service, callee=found.callee, experiments=experiments
            )
            name = broad_id(found.id) if counts[broad_id(found.id)] == 1 else found.id
            files[found.id] = self._save_scenario(saved, name)
        failing = {found.id for found in result.findings if found.fails_run}
        rows = []
        for row in result.rows:
            file = next((files[name] for name in row.findings if name in failing), None)
            if row.is_bad and file is None:
                saved = SavedFinding(kind=ANY_FAILURE, service=row.service, experiments=(row.name,))
                file = self._save_scenario(saved, known_secrets.mask_text(row.name))
            rows.append(replace(row, **(file or {})))
        findings = tuple(replace(found, **files[found.id]) for found in result.findings)
        return replace(result, rows=tuple(rows), findings=findings)

    def _save_scenario(self, finding: SavedFinding, name: str) -> dict[str, str]:
        """Save the scenario of a finding, and return the fields `scenario` and `again` if that has worked."""
        runner, tester = self.runner, self.runner.options.tester
        container = next(iter(runner.project.containers_of(tester))) if tester else ""
        title = f"{runner.scenario.title}, {name}"
        scenario = scenario_of_finding(runner.scenario, runner.options, finding, title, container)
        file = self.scenario_folder / f"{_as_file_name(name)}.yaml"
        text = self.writer.save_scenario(scenario, file, is_compact=True)
        if text is None:
            return {}
        referenced = os.environ.keys() & {reference["name"] for reference in REFERENCE.finditer(text)}
        assignments = sorted({*self._assignments, *map(known_secrets.shell_assignment, referenced)})
        flags = " --allow-local" if any(map(is_local_exec_step, scenario.timeline)) else ""
        if not self.local_images:
            flags += " --no-local-images"
        play = suggested_command(f"play {shlex.quote(str(file))}{flags}")
        return {"scenario": str(file), "again": " ".join([*assignments, play])}


def _as_file_name(name: str) -> str:
    return "-".join(re.findall(r"[\w.-]+", name.replace("->", "to")))
