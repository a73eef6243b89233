"""shoal sim: plays a scenario in the simulator, with one seed or many."""

from __future__ import annotations

import shlex
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from shoal.cli.output import json_option, machines_options, print_error, python_option, seed_option
from shoal.cli.scenario_results import Reports, print_result, report_options
from shoal.cli.seed_ranges import is_count
from shoal.cli.seeds import SEEDS_HELP, chosen_seeds, played, until_one_fails
from shoal.cli.terminal import live_line
from shoal.suggestions import suggested

if TYPE_CHECKING:
    from shoal.scenario.results.result import Result
    from shoal.scenario.schema.model import Scenario


@click.command()
@click.argument("file", type=click.Path(path_type=Path))
@seed_option("Seed of all random choices; 0 uses no random delays.")
@click.option("--seeds", metavar="COUNT|RANGES", help=SEEDS_HELP)
@click.option(
    "--shrink",
    is_flag=True,
    help="After a failure, write the smallest scenario that fails to FILE.smaller.yaml.",
)
@click.option("--trace", type=click.Path(path_type=Path), help="Write a log of all events to this file.")
@click.option(
    "--reconvergence",
    is_flag=True,
    help="With --seeds: measure how long the swarm needs to recover from each fault.",
)
@click.option(
    "--debug",
    is_flag=True,
    help="Open a prompt at the first failure. breakpoint() in your programs opens a debugger.",
)
@click.option(
    "--without",
    multiple=True,
    metavar="STEP@SECONDS",
    help="Fork the run: from this time on, leave out the fault of this step. Steps count from 1.",
)
@python_option
@machines_options
@report_options
@json_option
def command(file: Path, seed: int, seeds: str | None, as_json: bool, reports: Reports, **options: Any) -> int:
    """Play a scenario in a simulation, on virtual time.

    \b
    shoal sim examples/partition.yaml
    shoal sim examples/partition.yaml --seed 7 --trace trace.txt
    shoal sim examples/partition.yaml --seeds 1000 --shrink
    shoal sim examples/partition.yaml --seeds 3,7,20-25
    shoal sim examples/node-crash.yaml --seeds 100 --reconvergence --report t.html
    shoal sim mine.yaml --seed 412 --debug       stop at the failure
    shoal sim mine.yaml --python .venv/bin/python      with packages of your own

    The same file and seed give the same run.

    Exit code 0: passed; 1: failed; 2: invalid file; 3: undecided.
    """
    from msgspec import structs

    from shoal.cli.debug_prompt import debug
    from shoal.dask_pool import machines_at
    from shoal.node.config import ConfigError
    from shoal.node.errors import NodeError
    from shoal.scenario.faults.chaos import drawn
    from shoal.scenario.faults.fork import forked
    from shoal.scenario.files.load import ScenarioError, load
    from shoal.scenario.worlds.testbed import Unsupported
    from shoal.simulator.play import replayed, with_messages

    trace: Path | None = options["trace"]
    _check_options(seeds, options, reports)
    chosen = () if seeds is None else chosen_seeds(seeds, seed)
    again = command_for(file, options["python"])
    try:
        scenario = load(file, simulated=True)
        scenario = structs.replace(scenario, settings={**scenario.settings, **options["python"]})
        if options["without"]:
            scenario = forked(drawn(scenario, seed), options["without"])
        if options["debug"]:
            return debug(scenario, seed).exit_code
        if seeds is None:
            result = _one(scenario, seed, trace, silent=as_json)
        else:
            with machines_at(options["on"], insecure=options["insecure"]) as machines:
                if options["reconvergence"]:
                    results = list(played(scenario, chosen, silent=as_json, machines=machines))
                    return _reconvergence(scenario, again, seeds, results, reports, as_json=as_json)
                result = until_one_fails(scenario, chosen, silent=as_json, machines=machines)
    except (ScenarioError, Unsupported, ConfigError, NodeError) as error:
        print_error(str(error))
        return 2
    if seeds is not None and reports.pages and result.passed:
        result = _one(scenario, result.seed, None, silent=True)  # passed runs of --seeds keep no events
    result = replayed(scenario, result)
    scenario = drawn(scenario, result.seed)
    again = " --without ".join([f"{again} --seed {result.seed}", *options["without"]])
    if not result.passed or reports.pages:
        result = structs.replace(result, versions=_versions(scenario))
    if result.verdict.findings and result.versions and not result.replay_differs:
        result = with_messages(scenario, result)
    if seeds is None or not result.passed or as_json:  # if all seeds passed, the summary is enough
        print_result(scenario, result, again, as_json=as_json)
    exit_code = result.verdict.exit_code
    if options["shrink"] and result.replay_differs:
        click.echo("\nNothing is shrunk, because the run does not repeat.", err=True)
    elif options["shrink"] and result.verdict.findings:
        scenario, result, again = _shrink(scenario, result, file, options["python"])
    reports.write(scenario, result, again)
    return exit_code


def _check_options(seeds: str | None, options: dict[str, Any], reports: Reports) -> None:
    if reports.folder is not None and (options["reconvergence"] or options["debug"]):
        raise click.UsageError("--keep keeps one whole run: use it without --reconvergence and --debug")
    if options["reconvergence"] and (seeds is None or options["shrink"]):
        raise click.UsageError("--reconvergence needs --seeds, and does not work with --shrink")
    if seeds is not None and options["debug"]:
        raise click.UsageError("--debug plays a single seed: use it without --seeds")
    if seeds is not None and options["trace"] is not None:
        raise click.UsageError("--trace shows a single run: use it without --seeds")
    if seeds is not None and options["without"]:
        raise click.UsageError("--without forks a single run: use it without --seeds")
    if seeds is None and options["on"]:
        raise click.UsageError("--on distributes many seeds over machines: add --seeds")


def command_for(file: Path, python: dict[str, str]) -> str:
    """Return the command that plays this file with this Python."""
    interpreter = f" --python {shlex.quote(python['python'])}" if python else ""
    return suggested(f"sim {shlex.quote(str(file))}{interpreter}")


def _versions(scenario: Scenario) -> str:
    """Return the versions needed to reproduce a run of a scenario's programs; "" if it has no programs."""
    from shoal.scenario.validation.problems import all_programs
    from shoal.simulator.versions import versions

    folders = {program.files for _, program in all_programs(scenario) if program.files}
    return versions(scenario.settings.get("python", sys.executable), sorted(folders)) if folders else ""


def _one(scenario: Scenario, seed: int, trace: Path | None, *, silent: bool) -> Result:
    from shoal.report.summary import moment
    from shoal.simulator.play import play

    def emit(at: float, what: str) -> None:
        if not silent:
            click.echo(moment(at, what))

    played = play(scenario, seed, emit=emit, trace=trace is not None)
    if trace is not None:
        trace.write_text(played.trace)
    return played.result


def _reconvergence(
    scenario: Scenario,
    again: str,
    seeds: str,
    results: list[Result],
    reports: Reports,
    *,
    as_json: bool,
) -> int:
    """Show how long the swarm needed to recover."""
    from shoal.cli.output import next_step, print_json, print_table
    from shoal.report import reconvergence
    from shoal.report.seeds import Seeds

    found = reconvergence.measured(results)
    runs = Seeds(results)
    worst = runs.worst
    first = f" --seed {results[0].seed}" if is_count(seeds) else ""
    all_again = f"{again}{first} --seeds {shlex.quote(seeds)} --reconvergence"
    if as_json:
        print_json(reconvergence.figures(found))
    else:
        if found:
            print_table([head.upper() for head in reconvergence.HEADS], reconvergence.rows(found))
        elif worst.passed:
            click.echo("There is nothing to recover from: the scenario has no fault, pause or restart.")
        click.echo(f"{runs}.")
        if not worst.passed:
            next_step(f"{again} --seed {worst.seed}")
        elif found and reports.html is None:
            next_step(f"{all_again} --report times.html", "to see the distribution")
    reports.write_many(scenario, results, all_again)
    return worst.verdict.exit_code


def _shrink(
    scenario: Scenario, result: Result, file: Path, python: dict[str, str]
) -> tuple[Scenario, Result, str]:
    """Shrink a failing scenario into FILE.smaller.yaml; return it, its result and its command line."""
    from msgspec.structs import replace

    from shoal.report.messages import text
    from shoal.scenario.files.load import with_relative_folders, written
    from shoal.simulator.play import play, with_messages
    from shoal.simulator.shrink import Shrinker

    shrunk = Shrinker(result.seed, result.failures[0], live_line).shrink(scenario)
    live_line("")
    into = file.with_name(f"{file.stem}.smaller.yaml")
    settings = {name: value for name, value in scenario.settings.items() if name not in python}
    smallest = with_relative_folders(replace(shrunk, settings=settings), file.parent)
    into.write_text(written(smallest))
    before, after = len(scenario.timeline), len(shrunk.timeline)
    click.echo(f"\nThe smallest scenario that fails has {after} of {before} steps. It is in {into}.")
    smaller = play(shrunk, result.seed).result
    if result.messages:
        smaller = with_messages(shrunk, smaller)
        for line in text(smaller):
            click.echo(line)
    again = f"{command_for(into, python)} --seed {result.seed}"
    click.echo(f"Play it: {again}")
    return shrunk, smaller, again
