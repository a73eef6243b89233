"""Lets `shoal sim` and `shoal play` take a Compose file: finds its stores, and saves a scenario for them."""

import itertools
import os
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource
from msgspec.structs import replace

from shoal.cli.results import Report, ResultWriter
from shoal.cli.scenario_results import scenario_report
from shoal.cli.terminal import print_stderr_line, set_status_line
from shoal.docker.compose.program.reading import project_env_var_assignments, read_model
from shoal.docker.compose.scenario_project import ComposeReader
from shoal.node.keeper.disk.requests import DEVICE as FUSE_DEVICE
from shoal.node.model.gaps import Gap
from shoal.runs.survey.derivation import derive_scenario, describe_survey
from shoal.scenario.files.load import ScenarioError, resolve_references
from shoal.scenario.files.write import scenario_to_short_yaml
from shoal.scenario.results.outcomes import RUN_IS_COMPLETE
from shoal.scenario.results.result import Result
from shoal.scenario.results.survey import Survey
from shoal.scenario.schema.model import Scenario
from shoal.system.advice.suggestions import suggested_command
from shoal.system.machine.installation import manual_page

DEFAULT_SEEDS = "1-10"
"""One cycle of the common recipe's themes. It begins with failovers, which lose writes more often than the
power failures of seed 0."""
SINGLE_RUN_OPTIONS = ("debug", "stop_at", "without", "replay", "trace")


def with_default_seeds(options: dict[str, Any]) -> dict[str, Any]:
    """Return the options of a command for a Compose file, which searches unless it is told one seed."""
    if click.get_current_context().get_parameter_source("seed") is ParameterSource.COMMANDLINE:
        return options
    if (
        options["seeds"] is None
        and options["budget"] is None
        and not any(map(options.get, SINGLE_RUN_OPTIONS))
    ):
        return options | {"seeds": DEFAULT_SEEDS}
    return options


@dataclass(slots=True)
class ProjectSurvey:
    """Finds the stores of a Compose project, and saves the scenario that searches them.

    ``survey`` deploys a scenario in the engine of the command ``verb``. If no search can follow, this is the
    ReportingCommand that says why.
    """

    project: Path
    verb: str
    survey: Callable[[Scenario], Result]
    has_data_folders: bool = True
    _result: Result | None = None

    def scenario_file_or_exit_code(self, writer: ResultWriter) -> Path | int:
        """Return the saved scenario, or the exit code if the project has not started.

        Raises ScenarioError if it has no known store, and what ``survey`` raises.
        """
        scenario = resolve_references(
            self._bare_scenario, {}, self._beside("yaml"), projects=ComposeReader(read_model)
        )
        print_stderr_line(f"Starting {self.project} to see which stores it runs")
        self._result = result = self.survey(scenario)
        set_status_line("")
        if result.survey is None:
            return writer.run_and_write(self)
        for line in describe_survey(result.survey):
            print_stderr_line(line)
        if not result.survey.stores:
            raise ScenarioError(self._describe_lack_of_stores())
        file = self._save(result.survey)
        if not (problems := [store.problem for store in result.survey.stores if store.problem]):
            return file
        advice = f"If the cluster needs a command to form, add it as `setup` to {file}, and play that file"
        if self.verb == "sim":
            advice += (
                ". If a script does not wait for its server, it can lose that race in the guest kernel: "
                f'try "{self._command("play")}"'
            )
        unchecked = RUN_IS_COMPLETE.unchecked(problems[0], advice, *problems[1:])
        self._result = replace(result.with_further_outcome(unchecked), has_failed_set_up=True)
        return writer.run_and_write(self)

    def gaps_of(self, run: Result) -> list[Gap]:
        """Return in what a run of the saved scenario has been easier than the project calls for."""
        survey = self._result.survey if self._result else None
        gaps = list(survey.gaps if survey else ())
        if not self.has_data_folders:
            remedy = f'give access to {FUSE_DEVICE}, or use "{self._command("sim")}"'
            gaps.append(Gap("dropped", "no power failure was tested", remedy))
        restarted = run.coverage.restarted if run.coverage else {}
        for name, end in restarted.items():
            what = f"{name} {end}, and would have stayed down if Shoal had not started it again"
            remedy = "give it `restart: on-failure`, or play the saved scenario, which allows such restarts"
            gaps.append(Gap("dropped", what, remedy))
        return gaps

    def run(self) -> None:
        """Do nothing, because the survey is over."""

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the report of a project that has not started."""
        result = self._result
        assert result is not None, "the survey has ended"
        if is_interrupted:
            result = result.as_interrupted()
        return scenario_report(self._bare_scenario, result, lambda _: self._command(self.verb), None, None)

    @property
    def _bare_scenario(self) -> Scenario:
        return Scenario(
            title=str(self.project), nodes=1, compose="." if self.project.is_dir() else self.project.name
        )

    def _beside(self, suffix: str) -> Path:
        """Return a path in the project's folder, such as compose.shoal.yaml for compose.yaml."""
        if self.project.is_dir():
            return self.project / f"compose.{suffix}"
        return self.project.with_name(f"{self.project.stem}.{suffix}")

    def _command(self, verb: str) -> str:
        command = suggested_command(f"{verb} {shlex.quote(str(self.project))}")
        return " ".join([*project_env_var_assignments(self.project), command])

    def _describe_lack_of_stores(self) -> str:
        return (
            f"{self.project} runs no store that Shoal has a ready client for. To test the project with its "
            f'own tests, run "{self._command("try")}". For a store of your own, write a scenario with a '
            f"workload ({manual_page('reference/experiments/workloads.md')})"
        )

    def _save(self, survey: Survey) -> Path:
        """Print and save the derived scenario. A file that the user may have edited stays as it is."""
        folder, compose = self._beside("yaml").parent, self._bare_scenario.compose
        assert isinstance(compose, str), "it names one file or folder"
        if not os.access(folder, os.W_OK):
            folder, compose = Path(), str(self.project)
        text = scenario_to_short_yaml(
            derive_scenario(survey, compose, has_data_folders=self.has_data_folders)
        )
        suffixes = itertools.chain(["shoal.yaml"], (f"shoal-{number}.yaml" for number in itertools.count(2)))
        files = (folder / self._beside(suffix).name for suffix in suffixes)
        try:
            file = next(
                file for file in files if not os.path.lexists(file) or file.read_bytes() == text.encode()
            )
            file.write_text(text, "utf-8")
        except OSError as error:
            raise ScenarioError(
                f"the scenario cannot be saved in {folder.absolute()}: {error.strerror}"
            ) from None
        print_stderr_line(f"This scenario is in {file}, where you can edit it:\n")
        for line in [*text.splitlines(), ""]:
            print_stderr_line(f"  {line}".rstrip())
        return file
