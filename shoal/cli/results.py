"""Writes the results of `try`, `play`, `sim` and `maelstrom test`, also after Ctrl-C or SIGTERM."""

import functools
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol

import click

from shoal.cli.output import json_option, print_error
from shoal.cli.terminal import set_status_line
from shoal.cluster.processes import ignore_interrupts
from shoal.node.model.visible import escape_control_characters
from shoal.system.masking.known import known_secrets
from shoal.system.masking.private_folder import PrivateFolder
lazy from shoal.judge.verdict import Verdict
lazy from shoal.report.folder import PAGE, format_json
lazy from shoal.scenario.files.paths import with_relative_folders
lazy from shoal.scenario.files.secret_references import with_secret_references
lazy from shoal.scenario.files.write import scenario_to_yaml
lazy from shoal.scenario.schema.model import Scenario
lazy from shoal.system.machine.own_files import write_unless_edited

type _Verdict = Verdict  # named directly in a dataclass, it would be imported at once

FILE = click.Path(dir_okay=False, writable=True, path_type=Path)
junit_option = click.option("--junit", type=FILE, help="Write the results as JUnit XML.")
_report_option = click.option("--report", type=FILE, help="Write an HTML report that replays the run.")
_keep_option = click.option(
    "--keep",
    type=click.Path(file_okay=False, writable=True, path_type=Path),
    metavar="FOLDER",
    help="Save the logs, the history, the verdict and the report in this new or empty folder.",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """A command's result in every format. A format is rendered only if the user has asked for it."""

    verdict: _Verdict
    summary: Sequence[str]
    last_line: str = ""
    """The verdict as text, which is printed after the names of the written files."""
    json: Callable[[], object]
    junit: Callable[[], str]
    html: Callable[[], str]
    keep: Callable[[Path, PrivateFolder], None] | None = None
    """Writes all files of --keep but the HTML report into a folder."""
    subject: str = "this run"


class ReportingCommand(Protocol):
    """The work of a command, which can say at any time what it has found so far."""

    def run(self) -> None:
        """Do all that takes time, including replays for the report."""

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the result so far, without playing anything. An interrupted command never passes."""


@dataclass(slots=True)
class ResultWriter:
    """Prints a command's result, and writes the files that --report, --junit and --keep name."""

    html: Path | None = None
    junit: Path | None = None
    folder: Path | None = None
    as_json: bool = False
    private: PrivateFolder = field(init=False)
    """Takes the files of --keep that cannot be searched for secrets."""
    _unwritten_files: int = 0

    def __post_init__(self) -> None:
        """Check the paths before the run, so that a typo does not waste it. Raises BadParameter."""
        known_secrets.add_environment(sys.argv[1:])
        self.private = PrivateFolder(self.folder or Path())
        for option, file in (("--report", self.html), ("--junit", self.junit)):
            if not (file and self.folder and self.folder.resolve().is_relative_to(file.parent.resolve())):
                require_parent_folder(file, option)

    def make_empty_folder(self) -> None:
        """Create the folder of --keep, as all commands but a sweep must. Raises BadParameter."""
        if self.folder is not None:
            _make_empty_folder(self.folder)

    @property
    def needs_recording(self) -> bool:
        """Whether an HTML report is written, for which the run must be recorded."""
        return bool(self.html or self.folder)

    def run_and_write(self, command: ReportingCommand) -> int:
        """Run a command, write its results, and return its exit code: 2 for a pass that was not written.

        After a signal, write the results so far, and then raise KeyboardInterrupt.
        """
        interrupt: BaseException | None = None
        try:
            command.run()
        except (KeyboardInterrupt, BrokenPipeError) as error:  # a signal also ends readers such as `tee`
            interrupt = error
        with ignore_interrupts():
            report = command.report(is_interrupted=interrupt is not None)
            notes = self._write_files(report)  # first, since printing fails without a reader
            self._print(report, notes)
        if interrupt is not None:
            raise interrupt
        if self._unwritten_files and report.verdict:
            return 2
        return report.verdict.exit_code

    def save_scenario(self, scenario: Scenario, file: Path, *, is_compact: bool = False) -> Path | None:
        """Save a scenario without its secrets, as ``file`` unless a person has written or changed that.

        Return the path of the saved file, or None if it cannot be written.
        """
        portable = with_secret_references(with_relative_folders(scenario, file.parent))
        text = scenario_to_yaml(portable, is_compact=is_compact)
        with self.printing_write_error(file):
            file.parent.mkdir(parents=True, exist_ok=True)
            return write_unless_edited(file, text)
        return None

    def _write_files(self, report: Report) -> list[str]:
        """Write the requested files, and return a sentence for each file that says where it is."""
        notes, render_html = [], functools.cache(report.html)
        for file, render in ((self.junit, report.junit), (self.html, render_html)):
            if file is not None:
                with self.printing_write_error(file):
                    file.write_text(render(), "utf-8")
                    notes.append(f"The report is in {file}.")
        if self.folder is not None:
            assert report.keep is not None, "a command without such files refuses --keep"
            with self.printing_write_error(self.folder):
                report.keep(self.folder, self.private)
                (self.folder / PAGE).write_text(render_html(), "utf-8")
                notes.append(f"The files of {report.subject} are in {self.folder}.")
        return [*notes, *self.private.notes()]

    def _print(self, report: Report, notes: Sequence[str]) -> None:
        set_status_line("")
        if self.as_json:
            # As bytes, because masking the document once more, as plain text, could break its syntax.
            masked = known_secrets.mask_json(format_json(report.json()))
            click.echo(escape_control_characters(masked).encode())
        elif report.summary:
            click.echo("\n".join(report.summary))
        for note in notes:
            click.echo(note, err=True)
        if report.last_line and not self.as_json:
            click.echo(report.last_line)

    @contextmanager
    def printing_write_error(self, path: Path) -> Iterator[None]:
        """Print an OSError instead of raising it, so that the other results of a long run survive."""
        try:
            yield
        except OSError as error:
            self._unwritten_files += 1
            print_error(f"{error.filename or path} cannot be written: {error.strerror}")


def add_result_options(command: Callable[..., int]) -> Callable[..., int]:
    """Add --report, --junit, --keep and --json to a command, which gets a ResultWriter as ``writer``."""

    @functools.wraps(command)
    def wrapped(
        *, report: Path | None, junit: Path | None, keep: Path | None, as_json: bool, **others: Any
    ) -> int:
        return command(writer=ResultWriter(report, junit, keep, as_json), **others)

    return _report_option(junit_option(_keep_option(json_option(wrapped))))


def require_parent_folder(file: Path | None, option: str) -> None:
    """Raise BadParameter if an option names a file in a folder that does not exist."""
    if file is not None and not file.parent.is_dir():
        raise click.BadParameter(f"there is no folder {file.parent}", param_hint=option)


def _make_empty_folder(folder: Path) -> None:
    try:
        folder.mkdir(parents=True, exist_ok=True)
        problem = "is not empty: name a new folder, or remove this one" if any(folder.iterdir()) else ""
    except OSError as error:
        problem = f"cannot be used: {error.strerror}"
    if problem:
        raise click.BadParameter(f"{folder} {problem}", param_hint="--keep")
