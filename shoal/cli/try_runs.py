"""Connects `shoal try` to the terminal and to the files of its reports."""

import sys
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import click

from shoal.cli.results import Report, ResultWriter
from shoal.cli.start_progress import ClusterStartProgress
from shoal.cli.terminal import set_status_line
from shoal.system.advice.suggestions import suggested_command
from shoal.system.masking.known import known_secrets
from shoal.trial.entry import ProgressLines, ProjectTrial


def terminal_progress() -> ProgressLines:
    """Return a listener that prints to stderr. On a terminal, a status line names the current fault."""
    return ProgressLines(partial(click.echo, err=True), set_status_line)


@dataclass(slots=True)
class TryCommand:
    """Tests a Compose project under faults (a ReportingCommand)."""

    trial: ProjectTrial
    writer: ResultWriter
    scenario_folder: Path

    def run(self) -> None:
        """Run the experiments. Raises Unsupported if not even the first experiment can run."""
        self.trial.run(ClusterStartProgress().show_ready_count)

    def report(self, *, is_interrupted: bool) -> Report:
        """Save a scenario for each finding, and return the report of the experiments so far."""
        set_status_line("")
        write = partial(self.writer.save_scenario, is_compact=True)
        report = self.trial.finish(self.scenario_folder, write, is_interrupted=is_interrupted)
        command = suggested_command(known_secrets.shell_command(sys.argv[1:]))
        *lines, last_line = report.lines()
        return Report(
            verdict=report.result.verdict,
            summary=["", *lines],
            last_line=last_line,
            json=report.json,
            junit=report.junit,
            html=partial(report.html, " ".join([*self.trial.assignments, command])),
        )
