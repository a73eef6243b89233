"""Prints the result of a scenario, and writes reports of it."""

from __future__ import annotations

import functools
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

if TYPE_CHECKING:
    from shoal.scenario.model import Scenario
    from shoal.scenario.result import Result
    from shoal.scenario.testbed import Testbed
    from shoal.web.runs import Recording


@dataclass(slots=True)
class Reports:
    """Writes the report files that the user asked for."""

    html: Path | None = None
    junit: Path | None = None
    recording: Recording | None = None

    def record(self, scenario: Scenario, name: str, testbed: Testbed) -> AbstractAsyncContextManager[None]:
        """Return a context that records a live cluster's journal, if an HTML report was requested."""
        if self.html is None:
            return nullcontext()
        from shoal.web.runs import Recording, recorded_live

        self.recording = Recording()
        return recorded_live(self.recording, scenario, name, testbed)

    def write(self, scenario: Scenario, result: Result, again: str) -> None:
        """Write the reports of one run. A simulated run is replayed to record its journal."""
        if self.html is not None:
            from shoal.web.document import page, whole
            from shoal.web.runs import about_run, record_simulation

            recording = self.recording or record_simulation(scenario, result.seed)[0]
            about = about_run(recording, scenario, result, again)
            self.html.write_text(page(whole(about, recording.journal)), "utf-8")
        self._junit([result])

    def write_many(self, scenario: Scenario, results: list[Result], again: str) -> None:
        """Write the reports of many seeds of one scenario."""
        from shoal.report import reconvergence

        if self.html is not None:
            self.html.write_text(reconvergence.page(scenario, results, again))
        self._junit(results)

    def _junit(self, results: list[Result]) -> None:
        from shoal.report.junit import junit

        if self.junit is not None:
            self.junit.write_text(junit(results))
        for written in (self.html, self.junit):
            if written is not None:
                click.echo(f"The report is in {written}.", err=True)


def report_options(command: Callable[..., int]) -> Callable[..., int]:
    """Add --report and --junit; the command gets them as ``reports``."""

    @functools.wraps(command)
    def wrapped(*, report: Path | None, junit: Path | None, **others: Any) -> int:
        return command(reports=Reports(report, junit), **others)

    place = click.Path(dir_okay=False, writable=True, path_type=Path)
    for option in (
        click.option("--junit", type=place, help="Write the results as JUnit XML."),
        click.option("--report", type=place, help="Write an HTML report that replays the run."),
    ):
        wrapped = option(wrapped)
    return wrapped


def print_result(scenario: Scenario, result: Result, again: str, *, as_json: bool) -> None:
    """Print a result as text or JSON. ``again`` is the command that plays it again."""
    import msgspec

    from shoal.report.summary import failure, summary

    if as_json:
        click.echo(msgspec.json.format(msgspec.json.encode(result.as_json()), indent=2).decode())
        return
    click.echo()
    for line in summary(scenario, result):
        click.echo(line)
    if not result.passed:
        click.echo()
        for line in failure(result, again):
            click.echo(line)
