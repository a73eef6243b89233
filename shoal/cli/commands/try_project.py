"""shoal try: finds out which faults break a Compose project."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from shoal.cli.output import json_option, print_error, python_interpreter_option
from shoal.cli.parameter_types import SPAN
from shoal.cli.results import FILE, ResultWriter, junit_option


class _CommandWithTestArguments(click.Command):
    """A click command that passes the arguments after `--` as ``command``, instead of as more files."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        end = args.index("--") if "--" in args else len(args)
        rest = super().parse_args(ctx, args[:end])
        ctx.params["command"] = tuple(args[end + 1 :])
        return rest


@click.command("try", cls=_CommandWithTestArguments)
@click.argument("files", nargs=-1, type=click.Path(path_type=Path), metavar="[FILE]... [-- COMMAND...]")
@click.option("--in", "tester", default="", metavar="SERVICE", help="Run the command in this service.")
@click.option(
    "--service",
    "services",
    multiple=True,
    metavar="NAME",
    help="Break only this service and its links. Can be repeated.",
)
@click.option(
    "--fail-on",
    type=click.Choice(["broken", "hangs", "fails"]),
    default="broken",
    show_default=True,
    help="Fail the run if an experiment has this result or a worse result.",
)
@click.option(
    "--settle",
    "settle_s",
    type=SPAN,
    default="30s",
    show_default=True,
    help="How long the application may take to recover from a fault.",
)
@click.option(
    "--budget",
    "budget_s",
    type=SPAN,
    default="1h",
    show_default=True,
    help="Stop starting new experiments after this much time.",
)
@click.option(
    "--scenarios",
    type=click.Path(file_okay=False, writable=True, path_type=Path),
    default="shoal-try",
    show_default=True,
    metavar="FOLDER",
    help="Folder for the scenarios that reproduce failed experiments.",
)
@python_interpreter_option
@click.option("--report", type=FILE, help="Write the call graph and the table of results as HTML.")
@junit_option
@json_option
def command(
    files: tuple[Path, ...],
    *,
    scenarios: Path,
    report: Path | None,
    junit: Path | None,
    as_json: bool,
    python: dict[str, str],
    **options: Any,
) -> int:
    """Find out which faults break a Compose project, using its existing tests.

    \b
    shoal try compose.yaml -- pytest tests/    tests on this machine
    shoal try --in tests -- npm test           tests in a service
    shoal try                                  only health checks and HTTP ports
    shoal try --service db --fail-on hangs -- ./smoke.sh

    Shoal learns which services call each other, breaks each service and each link in turn, and runs COMMAND
    during and after each fault. Exit code 0: passed; 1: failed; 2: invalid input; 3: undecided.
    """
    from shoal.cli.try_runs import TryRunner, create_experiment_planner
    from shoal.scenario.planner.planner import TryCommandOptions
    from shoal.scenario.worlds.testbed import Unsupported

    for option, file in (("--report", report), ("--junit", junit)):
        if file is not None and file.suffix in (".yaml", ".yml"):  # the option has taken the next argument
            raise click.BadParameter(
                f"it would overwrite {file}: name a file for the report", param_hint=option
            )
    writer = ResultWriter(report, junit, as_json=as_json)
    try:
        planner, output = create_experiment_planner(
            files, TryCommandOptions(folder=str(Path.cwd()), **options), python
        )
        return writer.run_and_write(TryRunner(planner, output, writer, scenarios))
    except Unsupported as error:
        print_error(str(error))
        return 2
