"""The entry of this package. Commands and scripts import nothing else from it."""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from shoal.cluster import lifecycle
from shoal.cluster.record import ClusterError
from shoal.docker.compose.program.project_files import find_compose_files, locate_project
from shoal.docker.compose.program.reading import project_env_var_assignments
from shoal.engines.live.compose.runner import ComposeProgressLogger
from shoal.engines.python_warning import warn_in_command
from shoal.testbed.interface import Unsupported
from shoal.trial.live.discovery import find_project
from shoal.trial.live.hosting import run_experiments_on_live_cluster
from shoal.trial.live.own_servers import require_published_ports_free
from shoal.trial.live.preparation import check_options, place_project
from shoal.trial.live.saved_findings import play_finding
from shoal.trial.options import TryCommandOptions
from shoal.trial.report.formats import as_json, as_junit
from shoal.trial.report.page import try_report_html
from shoal.trial.report.progress import ProgressLines
from shoal.trial.report.saved_files import FindingFiles, WriteScenario
from shoal.trial.report.summary import try_report_lines
from shoal.trial.result import TryCommandResult
from shoal.trial.runner import ExperimentRunner

__all__ = ["ProgressLines", "ProjectTrial", "TrialReport", "TryCommandOptions", "play_finding"]


@dataclass(frozen=True, slots=True)
class TrialReport:
    """The result of `shoal try` in each format."""

    result: TryCommandResult

    def lines(self) -> list[str]:
        """Return the summary for a terminal. Its last line is the verdict."""
        return list(try_report_lines(self.result))

    def json(self) -> object:
        """Return the value that `--json` prints."""
        return as_json(self.result)

    def junit(self) -> str:
        """Return JUnit XML."""
        return as_junit(self.result)

    def html(self, again: str) -> str:
        """Return a page, which names the command ``again`` that repeats the run."""
        return try_report_html(self.result, again)


@dataclass(slots=True)
class ProjectTrial:
    """One run of `shoal try`: prepare it, run it, and finish it. It can be finished after an interrupt."""

    runner: ExperimentRunner
    output: ComposeProgressLogger
    local_images: bool
    named_files: Sequence[Path] = ()
    assignments: Sequence[str] = ()
    """NAME=VALUE, for a shell, of each variable that the project takes from the environment."""

    @classmethod
    def prepare(
        cls,
        given: Sequence[Path],
        options: TryCommandOptions,
        settings: dict[str, str],
        progress: ProgressLines,
        *,
        local_images: bool,
    ) -> ProjectTrial:
        """Validate the Compose files and the options. Raises Unsupported."""
        check_options(given, options)
        output = ComposeProgressLogger(progress.show_progress)
        named = find_compose_files(given) if given else ()
        definition = find_project(named, options, settings, output, local_images=local_images)
        files = definition.files
        scenario, project = place_project(definition.model, files, options, settings)
        paths = locate_project(files).compose_files
        warn_in_command(scenario, paths[0], prefers_originals=True)
        runner = ExperimentRunner(scenario, project, options, progress)
        runner.recorder.add_notes(*project.multi_host_notes(scenario))
        if options.has_local_tests:
            require_published_ports_free(project, runner.recorder.add_notes)
        progress.show_progress(f"Trying {', '.join(map(os.path.relpath, paths))}")
        return cls(runner, output, local_images, named_files=paths if named else ())

    def run(self, progress: lifecycle.Progress) -> None:
        """Run the experiments. Raises Unsupported if not even the first experiment can run."""
        runner = self.runner
        self.assignments = project_env_var_assignments(runner.scenario.compose_files)
        try:
            run_experiments_on_live_cluster(
                runner, self.output, progress, local_images=self.local_images, named_files=self.named_files
            )
        except (ClusterError, Unsupported) as error:
            if isinstance(error, Unsupported) and not runner.recorder.result.rows:
                raise
            runner.recorder.update(stopped=f"Shoal could not go on: {error}")

    def finish(self, folder: Path, write: WriteScenario, *, is_interrupted: bool) -> TrialReport:
        """Save a scenario for each finding in a folder, and return the report of the experiments so far."""
        if is_interrupted:
            self.runner.recorder.update(stopped="it was interrupted")
        self.runner.recorder.explain_accepted_ids()
        return TrialReport(
            FindingFiles(self.runner, folder, write, self.assignments, self.local_images).save()
        )
