"""shoal incident: lists, explains and plays failures that real swarms had."""

import shutil
import textwrap

import click
from click.shell_completion import CompletionItem
lazy import msgspec

from shoal.cli.output import (
    CommandGroup,
    json_option,
    print_error,
    print_json,
    print_next_step,
    print_table,
    seed_option,
)
from shoal.cli.search_options import parse_seeds_option
from shoal.cli.start_progress import ClusterStartProgress
from shoal.cli.terminal import StatusLine
from shoal.system.advice.suggestions import export_path_command, is_shoal_on_path, suggested_command
lazy from shoal.engines.live.play import play as play_live
lazy from shoal.engines.search.driver import iter_runs_showing_progress
lazy from shoal.engines.simulator.explore import explore
lazy from shoal.engines.simulator.play import play
lazy from shoal.report.summary import format_timed_event, summary
lazy from shoal.scenario.incidents.incident import Incident, WalkthroughCommand, incident, names
lazy from shoal.scenario.results.result import Result
lazy from shoal.scenario.schema.model import Scenario

WIDTH_MAX = 96


class IncidentNameParam(click.ParamType[str]):
    """A click parameter type for the name of an incident, with tab completion."""

    name = "incident"

    def shell_complete(
        self, ctx: click.Context, param: click.Parameter, incomplete: str
    ) -> list[CompletionItem]:
        """Return the incident names that start with ``incomplete``, for tab completion."""
        return [CompletionItem(name) for name in names() if name.startswith(incomplete)]


@click.group(cls=CommandGroup)
def command() -> None:
    """Play failures that real Docker swarms had. Learn to find their causes, and to fix them.

    \b
    shoal incident list
    shoal incident show blocked-data-port            read about it
    shoal incident run blocked-data-port             watch the failure
    shoal incident run blocked-data-port --fixed     watch it with the fix
    shoal incident run blocked-data-port --live      use a live cluster
    """


@command.command("list")
@json_option
def list_command(as_json: bool) -> None:
    """Show all incidents."""
    pages = {name: incident(name).page for name in names()}
    if as_json:
        shown = [
            {"name": n, "issue": p.issue, "url": p.issue_url, "title": p.title} for n, p in pages.items()
        ]
        print_json(shown)
    else:
        print_table(("NAME", "ISSUE", "SYMPTOM"), [(n, p.issue, p.title) for n, p in pages.items()])


@command.command()
@click.argument("name", type=IncidentNameParam())
def show(name: str) -> int:
    """Explain an incident: its symptoms, how to reproduce and diagnose it, its cause and fix."""
    if (incident := _find_incident(name)) is None:
        return 2
    page = incident.page
    click.echo(f"{page.title}\n{'=' * len(page.title)}\n{page.issue_url}\n")
    _print_paragraph(page.sees)
    click.echo("Reproduce it on a live cluster:\n")
    if not is_shoal_on_path():
        click.echo(f"  $ {export_path_command()}")
    click.echo("  $ shoal up -d")
    _print_walkthrough_commands(page.reproduce)
    click.echo("Diagnose it:\n")
    _print_walkthrough_commands(page.diagnosis)
    click.echo("The cause:\n")
    _print_paragraph(page.cause)
    click.echo("The fix:\n")
    _print_paragraph(page.remedy)
    _print_walkthrough_commands(page.fix)
    play = suggested_command(f"incident run {name}")
    click.echo(f"Play it: {play}\n--fixed plays it with the fix, --live on a live cluster.")
    return 0


@command.command()
@click.argument("name", type=IncidentNameParam())
@click.option("--fixed", is_flag=True, help="Play the incident with its fix applied.")
@click.option("--live", is_flag=True, help="Play the incident on a live cluster, in real time.")
@seed_option("Seed for all random choices. Cannot be combined with --live.")
@click.option(
    "--seeds",
    metavar="COUNT|RANGES",
    help="Play many seeds, and stop at the first unexpected result. Give a count (starting at --seed), or "
    "ranges such as 1-100.",
)
@json_option
def run(name: str, fixed: bool, live: bool, seed: int, seeds: str | None, as_json: bool) -> int:
    """Play an incident, with or without the fix, in a simulation or on a live cluster.

    \b
    shoal incident run stale-dns                    in a simulation
    shoal incident run stale-dns --fixed --live     on a live cluster

    The run is expected to show the failure, or to pass if you give --fixed. Exit code 0: as expected; 1: not
    as expected; 3: undecided.
    """
    if live and (seed or seeds is not None):
        option = "--seed" if seed else "--seeds"
        raise click.UsageError(f"a live cluster has no seed: use {option} or --live, not both")
    if (incident := _find_incident(name)) is None:
        return 2
    scenario = incident.fixed if fixed else incident.faulty
    if seeds is not None:
        chosen = parse_seeds_option(seeds, seed)
        runs = iter_runs_showing_progress(explore(scenario, chosen), len(chosen), StatusLine())
        seed = next(
            (result.seed for result in runs if not incident.is_expected_result(result, fixed=fixed)),
            chosen[-1],
        )
        runs.close()
        last = f"The last was {seed}{'.' if as_json else ':'}"
        click.echo(f"Played {chosen.index(seed) + 1} of {len(chosen)} seeds. {last}", err=True)
    result = _play_scenario(scenario, None if live else seed, silent=as_json)
    is_as_expected = incident.is_expected_result(result, fixed=fixed)
    exit_code = 0 if is_as_expected else result.verdict.exit_code or 1
    if as_json:
        shown = {"incident": name, "fixed": fixed, "as_expected": is_as_expected, **result.as_json()}
        click.echo(msgspec.json.format(msgspec.json.encode(shown), indent=2).decode())
        return exit_code
    click.echo()
    for line in summary(scenario, result):
        click.echo(line)
    if not is_as_expected:
        again = "again" if live else "with another --seed"
        print_error(f"this run does not show {name} as expected: play it {again}, and please report this")
        return exit_code
    if fixed:
        click.echo("With the fix, everything works.")
    else:
        click.echo("This is the incident. With --fixed, it does not happen.")
        print_next_step(suggested_command(f"incident show {name}"), "to read why")
    return 0


def _play_scenario(scenario: Scenario, seed: int | None, *, silent: bool) -> Result:
    """Play a scenario in a simulation, or on a live cluster if ``seed`` is None."""
    starting = ClusterStartProgress()

    def emit(at: float, what: str) -> None:
        starting.erase_line()
        if not silent:
            click.echo(format_timed_event(at, what))

    if seed is None:
        return play_live(scenario, emit=emit, progress=starting.show_ready_count)
    return play(scenario, seed, emit=emit).result


def _find_incident(name: str) -> Incident | None:
    try:
        return incident(name)
    except KeyError:
        print_error(f"there is no incident {name}. There are {', '.join(names())}")
        return None


def _print_walkthrough_commands(commands: tuple[WalkthroughCommand, ...]) -> None:
    node = ""
    for step in commands:
        if step.on and step.on != node:
            node = step.on
            click.echo(f'  $ eval "$(shoal env {node})"')
        click.echo(f"  $ {step.run}")
        if step.shows:
            click.echo(textwrap.indent(textwrap.fill(step.shows, _wrap_width() - 8), " " * 8))
    click.echo()


def _wrap_width() -> int:
    """Return the width for wrapping prose: the terminal's, but at most WIDTH_MAX."""
    return min(WIDTH_MAX, shutil.get_terminal_size((WIDTH_MAX, 0)).columns)


def _print_paragraph(text: str) -> None:
    filled = textwrap.fill(" ".join(text.split()), _wrap_width() - 2, break_on_hyphens=False)
    click.echo(textwrap.indent(filled, "  ") + "\n")
