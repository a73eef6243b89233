"""shoal try: finds out which faults break a Compose project."""

from pathlib import Path
from typing import Any

import click

from shoal.cli.output import json_option, local_images_option, print_error, python_interpreter_option
from shoal.cli.parameter_types import SPAN
from shoal.cli.results import FILE, ResultWriter, junit_option
lazy from shoal.cli.try_runs import TryCommand, terminal_progress
lazy from shoal.testbed.interface import Unsupported
lazy from shoal.trial.entry import ProjectTrial, TryCommandOptions


class _CommandWithTestArguments(click.Command):
    """A click command that passes the arguments after `--` as ``command``, instead of as more files."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        end = args.index("--") if "--" in args else len(args)
        rest = super().parse_args(ctx, args[:end])
        ctx.params["command"] = tuple(args[end + 1 :])
        return rest


@click.command("try", cls=_CommandWithTestArguments)
@click.argument("files", nargs=-1, type=click.Path(path_type=Path), metavar="[FILE]... [-- COMMAND...]")
@click.option("--in", "tester", default="", metavar="SERVICE", help="Run the tests in this service.")
@click.option(
    "--service",
    "services",
    multiple=True,
    metavar="NAME",
    help="Break only this service and its links. Can be repeated.",
)
@click.option(
    "--fail-on",
    type=click.Choice(["broken", "warnings", "hangs", "fails"]),
    default="broken",
    show_default=True,
    help="What fails the run besides errors: nothing, any warning, a missing timeout, or any failed test.",
)
@click.option(
    "--accept",
    "accepted",
    multiple=True,
    metavar="ID",
    help="Do not fail the run for this known finding. Can be repeated.",
)
@click.option(
    "--test-report",
    default="",
    metavar="PATH",
    help="The JUnit file or folder that your tests write, if the command does not name it.",
)
@click.option(
    "--outage",
    "outage_s",
    type=SPAN,
    default="60s",
    show_default=True,
    help="The length of a long outage, and the longest timeout that counts as one.",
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
    "--copies",
    type=click.IntRange(1, 16),
    default=5,
    show_default=True,
    metavar="N",
    help="The most copies of the project that run side by side, while cores and memory are free.",
)
@click.option(
    "--all-tests",
    is_flag=True,
    help="Run all tests in each experiment, and not only those that cause its call.",
)
@click.option(
    "--scenarios",
    type=click.Path(file_okay=False, writable=True, path_type=Path),
    default="shoal-try",
    show_default=True,
    metavar="FOLDER",
    help="Folder for the scenarios that check each finding again.",
)
@python_interpreter_option
@local_images_option
@click.option("--report", type=FILE, help="Write the findings and the table of all experiments as HTML.")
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
    shoal try -- make test                     a script that calls docker compose
    shoal try --in tests -- npm test           tests in a service
    shoal try --in tests                       a service that runs the tests once
    shoal try                                  only health checks and HTTP ports
    shoal try --service db --fail-on warnings -- ./smoke.sh

    Shoal reads the calls between the services, breaks services and single calls while COMMAND runs, and
    reports each weakness with its evidence. Exit code 0: passed; 1: failed; 2: invalid input; 3: undecided.
    """
    for option, file in (("--report", report), ("--junit", junit)):
        if file is not None and file.suffix in (".yaml", ".yml"):  # the option has taken the next argument
            raise click.BadParameter(
                f"it would overwrite {file}: name a file for the report", param_hint=option
            )
    local_images = not options.pop("no_local_images")
    writer = ResultWriter(report, junit, as_json=as_json)
    try:
        chosen = TryCommandOptions(folder=str(Path.cwd()), **options)
        trial = ProjectTrial.prepare(files, chosen, python, terminal_progress(), local_images=local_images)
        return writer.run_and_write(TryCommand(trial, writer, scenarios))
    except Unsupported as error:
        print_error(str(error))
        return 2
