"""Prints the result of a scenario, and writes reports of it."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

if TYPE_CHECKING:
    from shoal.scenario.results.result import Result
    from shoal.scenario.schema.model import Scenario
    from shoal.scenario.worlds.testbed import Testbed
    from shoal.web.runs import RunRecording

FILE = click.Path(dir_okay=False, writable=True, path_type=Path)
report_option = click.option("--report", type=FILE, help="Write an HTML report that replays the run.")
junit_option = click.option("--junit", type=FILE, help="Write the results as JUnit XML.")
keep_option = click.option(
    "--keep",
    type=click.Path(file_okay=False, writable=True, path_type=Path),
    metavar="FOLDER",
    help="Save the logs, the history, the verdict and the report in this new or empty folder.",
)


@dataclass(slots=True)
class ReportWriter:
    """Writes the report files that the user asked for."""

    html: Path | None = None
    junit: Path | None = None
    folder: Path | None = None
    recording: RunRecording | None = None
    other_failures: Sequence[Result] = ()
    """The other failed runs that a search has found. Each becomes a test suite in the JUnit report."""

    @property
    def html_report_paths(self) -> list[Path]:
        """The output paths of the HTML report: the --report file, and a file in the --keep folder."""
        from shoal.report.folder import PAGE

        return [file for file in (self.html, self.folder and self.folder / PAGE) if file]

    def record_live_run(
        self, scenario: Scenario, name: str, testbed: Testbed
    ) -> AbstractAsyncContextManager[None]:
        """Return a context manager that records a live cluster's activity for the HTML report.

        ``name`` is the cluster's name. If no HTML report was requested, the context manager does nothing.
        """
        if not self.html_report_paths:
            return nullcontext()
        from shoal.web.runs import RunRecording, record_live_cluster

        self.recording = RunRecording(keeps_output=self.folder is not None)
        return record_live_cluster(self.recording, scenario, name, testbed)

    def write(self, scenario: Scenario, result: Result, again: str) -> None:
        """Write the files that --report, --junit and --keep request for one run.

        If the HTML report needs events and logs that were not recorded, the simulation is replayed to get
        them. ``again`` is the command that repeats the run.
        """
        if self.html_report_paths:
            from shoal.report.folder import write_run_folder
            from shoal.report.run_page import run_page_data
            from shoal.web.document import encode_initial_state, page_html
            from shoal.web.runs import replay_and_record_run

            recording = self.recording or replay_and_record_run(scenario, result)
            if self.folder is not None:
                write_run_folder(self.folder, scenario, result, recording.printed, again)
            text = page_html(
                encode_initial_state(
                    run_page_data(scenario, result, again, recording.origin), recording.journal
                )
            )
            for file in self.html_report_paths:
                file.write_text(text, "utf-8")
        self._write_junit_and_print_paths([result, *self.other_failures])
        if self.folder is not None:
            click.echo(f"The logs, the history, the verdict and the report are in {self.folder}.", err=True)

    def write_multi_seed_reports(self, scenario: Scenario, results: list[Result], again: str) -> None:
        """Write the reports for runs with many seeds: an HTML page of recovery times, and JUnit XML."""
        from shoal.report import reconvergence

        if self.html is not None:
            self.html.write_text(reconvergence.html_page(scenario, results, again))
        self._write_junit_and_print_paths(results)

    def _write_junit_and_print_paths(self, results: list[Result]) -> None:
        from shoal.report.junit import junit

        if self.junit is not None:
            self.junit.write_text(junit(results))
        for written in (self.html, self.junit):
            if written is not None:
                click.echo(f"The report is in {written}.", err=True)


def add_report_options(command: Callable[..., int]) -> Callable[..., int]:
    """Add the options --report, --junit and --keep to a click command.

    The command receives their values as a single ReportWriter, in its parameter ``reports``.
    """

    @functools.wraps(command)
    def wrapped(*, report: Path | None, junit: Path | None, keep: Path | None, **others: Any) -> int:
        make_empty_folder(keep)
        return command(reports=ReportWriter(report, junit, keep), **others)

    return report_option(junit_option(keep_option(wrapped)))


def make_empty_folder(folder: Path | None) -> None:
    """Create the folder for --keep. Raises BadParameter if the folder is unusable or not empty.

    Call this before the run, so that a bad folder does not waste a run.
    """
    if folder is None:
        return
    try:
        folder.mkdir(parents=True, exist_ok=True)
        problem = "is not empty: name a new folder, or remove this one" if any(folder.iterdir()) else ""
    except OSError as error:
        problem = f"cannot be used: {error.strerror}"
    if problem:
        raise click.BadParameter(f"{folder} {problem}", param_hint="--keep")


@contextmanager
def print_result_with_verdict_last(
    scenario: Scenario, result: Result, again: str, *, as_json: bool, search: dict[str, Any] | None = None
) -> Iterator[None]:
    """Print a run's summary on entering the `with` block, and its verdict line on leaving the block.

    ``again`` is the command that repeats the run. If ``as_json`` is true, the whole result is instead printed
    as JSON on entering the block. The JSON includes ``search``, the statistics over all seeds that were
    tried.
    """
    import msgspec

    from shoal.report.summary import summary

    if as_json:
        fields = result.as_json() | ({"search": search} if search else {})
        click.echo(msgspec.json.format(msgspec.json.encode(fields), indent=2).decode())
        yield
        return
    if result.world == "live" and search is None:  # its events have just been printed as they happened
        result = msgspec.structs.replace(result, story=())
    *lines, verdict = summary(scenario, result, "" if result.passed else again)
    click.echo("\n".join(["", *lines]))
    try:
        yield
    finally:
        click.echo(verdict)
