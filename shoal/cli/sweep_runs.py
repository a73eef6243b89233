"""Plays a sweep for `shoal play` and `shoal sim`."""

import tempfile
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click

from shoal.cli.results import Report, ResultWriter
from shoal.cli.sweep_options import is_given
from shoal.cli.terminal import StatusLine, print_progress, print_stderr_line
from shoal.engines.engine import EngineOptions
from shoal.engines.progress import Progress
from shoal.engines.python_warning import warn_in_command
from shoal.engines.sweep.driver import SweepDriver, open_sweep
from shoal.engines.sweep.plan import FIRST_SEED, SweepRequest
from shoal.engines.sweep.points import PointReader
from shoal.scenario.files.grid import Grid


def play_sweep(
    file: Path, grid: Grid, writer: ResultWriter, options: Mapping[str, Any], *, is_live: bool
) -> int:
    """Play a sweep, and return the exit code. Raises ScenarioError, Unsupported, NodeError, UsageError."""
    if options["insecure"] and not options["on"]:
        raise click.UsageError("--insecure allows a scheduler without TLS: add --on")
    if is_live and options["on"] and options["name"]:
        raise click.UsageError("with --on, each machine starts clusters of its own: leave out --name")
    request = SweepRequest(
        file=file,
        grid=grid,
        repeat=options["repeat"] or 1,
        first_seed=options["seed"] if is_given("seed") else FIRST_SEED,
        is_live=is_live,
        options=EngineOptions(
            guest=options.get("guest", False),
            python=options["python"],
            allow_local=options["allow_local"],
            accept=options["accept"],
            cluster=options["name"] or "",
            local_images=not options["no_local_images"],
            keep=writer.folder,
            progress=Progress(print_stderr_line, StatusLine()),
        ),
        scheduler=options["on"],
        insecure=options["insecure"],
        outputs=[output for output in (writer.html, writer.junit) if output],
    )
    points = PointReader(request)
    if options["name"] and points.choice and not points.choice.is_guest:
        raise click.UsageError("--name is for the guest kernel: add --guest")
    warn_in_command(points.first.scenario, file, options["name"] if is_live else None)
    with ExitStack() as stack:
        path = writer.folder or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="shoal-sweep-")))
        progress = Progress(print_stderr_line, print_progress)
        return writer.run_and_write(
            _SweepCommand(stack.enter_context(open_sweep(request, points, path, progress)))
        )


@dataclass(frozen=True, slots=True)
class _SweepCommand:
    """A sweep as a ReportingCommand."""

    driver: SweepDriver

    def run(self) -> None:
        self.driver.run()

    def report(self, *, is_interrupted: bool) -> Report:
        outcome = self.driver.outcome(is_interrupted=is_interrupted)
        return Report(
            verdict=outcome.verdict,
            summary=["", *outcome.lines()],
            last_line=outcome.last_line,
            json=outcome.as_json,
            junit=outcome.as_junit,
            html=outcome.write_page,
            keep=lambda *_: None,  # each run was stored as it ended
            subject="this sweep",
        )
