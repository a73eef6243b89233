"""shoal play: plays a scenario on a live cluster."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import click

from shoal.cli.output import json_option, print_error, python_option
from shoal.cli.parameter_types import CLUSTER
from shoal.cli.scenario_results import Reports, printed_result, report_options
from shoal.cli.start_progress import StartProgress
from shoal.suggestions import suggested


def _command_line(file: Path, given: Mapping[str, object], *, allow_local: bool) -> str:
    words = [str(word) for option, value in given.items() if value for word in (option, value)]
    if allow_local:
        words.append("--allow-local")
    return suggested(f"play {shlex.join([str(file), *words])}")


@click.command()
@click.argument("file", type=click.Path(path_type=Path))
@click.option("--name", type=CLUSTER, help="Use this running cluster.  [default: start one]")
@click.option(
    "--seed",
    type=click.IntRange(min=0),
    default=0,
    show_default=True,
    help="Seed of the random faults in `chaos`.",
)
@click.option("--allow-local", is_flag=True, help="Let the scenario run commands on this machine.")
@python_option
@report_options
@json_option
def command(
    file: Path, name: str | None, as_json: bool, reports: Reports, python: dict[str, str], **options: Any
) -> int:
    """Play a scenario on a live cluster, in real time.

    \b
    shoal play examples/partition.yaml                  on a new cluster
    shoal play examples/partition.yaml --name default   on a running one
    shoal play examples/project/lost-host.yaml          with a Compose project
    shoal play mine.yaml --keep run-1                   keep the logs and a report
    shoal play mine.yaml --python .venv/bin/python      with packages of your own

    At the end, and after Ctrl-C, Shoal heals the faults, removes the new networks and containers, and
    restarts killed nodes. Exit code 0: passed; 1: failed; 2: cannot be played on this cluster; 3: undecided.
    """
    from msgspec import structs

    from shoal.cluster.testbed.compose import read_model, variables_of
    from shoal.cluster.testbed.play import play
    from shoal.report.summary import moment
    from shoal.scenario.faults.chaos import drawn, is_random
    from shoal.scenario.files.load import ScenarioError, load
    from shoal.scenario.results.result import Result
    from shoal.scenario.worlds.testbed import Unsupported

    starting, seed = StartProgress(), options["seed"]

    def emit(at: float, what: str) -> None:
        starting.clear()
        if not as_json:
            click.echo(moment(at, what))

    def log(what: str) -> None:
        starting.clear()
        click.echo(what, err=True)

    def again() -> str:
        given = {"--name": name, "--seed": is_random(written) and str(seed), "--python": python.get("python")}
        variables = variables_of(written.compose_files) if written.compose else ()
        return " ".join([*variables, _command_line(file, given, allow_local=options["allow_local"])])

    interrupted: list[Result] = []
    try:
        written = load(file, read_model=read_model)
        written = structs.replace(written, settings={**written.settings, **python})
        scenario = drawn(written, seed)
        if not as_json:
            where = f"cluster {name}" if name else f"a new cluster of {scenario.nodes} nodes"
            click.echo(f"{scenario.title}: on {where}", err=True)
        result = play(
            written,
            name or "",
            emit=emit,
            progress=starting.show,
            log=log,
            beside=partial(reports.record, scenario),
            on_interrupt=interrupted.append if reports.folder else None,
            **options,
        )
    except KeyboardInterrupt:
        for result in interrupted:
            reports.write(scenario, result, again())
        raise
    except (ScenarioError, Unsupported) as error:
        print_error(str(error))
        return 2
    with printed_result(scenario, result, again(), as_json=as_json):
        reports.write(scenario, result, again())
    return result.verdict.exit_code
