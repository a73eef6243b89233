"""shoal incident"""

from __future__ import annotations

import shutil
import textwrap
from typing import TYPE_CHECKING

import click
from click.shell_completion import CompletionItem

from shoal.cli.output import CommandGroup, json_option, next_step, print_error, print_json, print_table
from shoal.cli.start_progress import StartProgress
from shoal.suggestions import extending_path, is_on_path, suggested

if TYPE_CHECKING:
    from shoal.scenario.incidents.incident import Command, Incident
    from shoal.scenario.model import Scenario
    from shoal.scenario.result import Result

WIDTH_MAX = 96


class IncidentName(click.ParamType[str]):
    """The name of an incident. Shells can complete it."""

    name = "incident"

    def shell_complete(
        self, ctx: click.Context, param: click.Parameter, incomplete: str
    ) -> list[CompletionItem]:
        """Return the incidents that begin with this text."""
        from shoal.scenario.incidents.incident import names

        return [CompletionItem(name) for name in names() if name.startswith(incomplete)]


@click.group(cls=CommandGroup)
def command() -> None:
    """Play failures that real Docker swarms had. Learn to find their causes, and to repair them.

    \b
    shoal incident list
    shoal incident show blocked-data-port            read about it
    shoal incident run blocked-data-port             watch the failure
    shoal incident run blocked-data-port --mended    watch the repaired swarm
    shoal incident run blocked-data-port --live      use a live cluster
    """


@command.command("list")
@json_option
def list_command(as_json: bool) -> None:
    """Show all incidents."""
    from shoal.scenario.incidents.incident import incident, names

    pages = {name: incident(name).page for name in names()}
    if as_json:
        shown = [{"name": n, "issue": p.issue, "url": p.url, "title": p.title} for n, p in pages.items()]
        print_json(shown)
    else:
        print_table(("NAME", "ISSUE", "SYMPTOM"), [(n, p.issue, p.title) for n, p in pages.items()])


@command.command()
@click.argument("name", type=IncidentName())
def show(name: str) -> int:
    """Explain an incident: its symptoms, how to reproduce and diagnose it, its cause and repair."""
    if (found := _find(name)) is None:
        return 2
    page = found.page
    click.echo(f"{page.title}\n{'=' * len(page.title)}\n{page.url}\n")
    _paragraph(page.sees)
    click.echo("Reproduce it on a live cluster:\n")
    if not is_on_path():
        click.echo(f"  $ {extending_path()}")
    click.echo("  $ shoal up -d")
    _commands(page.reproduce)
    click.echo("Diagnose it:\n")
    _commands(page.diagnosis)
    click.echo("The cause:\n")
    _paragraph(page.cause)
    click.echo("The repair:\n")
    _paragraph(page.remedy)
    _commands(page.mend)
    played = suggested(f"incident run {name}")
    click.echo(f"Play it: {played}\n--mended plays it with the repair, --live on a live cluster.")
    return 0


@command.command()
@click.argument("name", type=IncidentName())
@click.option("--mended", is_flag=True, help="Play it with the repair.")
@click.option("--live", is_flag=True, help="Play it on a live cluster, in real time.")
@click.option(
    "--seed",
    type=click.IntRange(min=0),
    default=0,
    show_default=True,
    help="Seed of all random choices; not for --live.",
)
@json_option
def run(name: str, mended: bool, live: bool, seed: int, as_json: bool) -> int:
    """Play an incident, with or without the repair, in a simulation or on a live cluster.

    \b
    shoal incident run stale-dns                    in a simulation
    shoal incident run stale-dns --mended --live    on a live cluster

    Exit code 0: the run shows what it should: the failure, or with --mended that everything works. 1: it does
    not; 3: undecided.
    """
    import msgspec

    from shoal.report.summary import summary

    if live and seed:
        raise click.UsageError("a live cluster has no seed: use --seed or --live, not both")
    if (found := _find(name)) is None:
        return 2
    scenario = found.mended if mended else found.faulty
    result = _played(scenario, None if live else seed, silent=as_json)
    right = found.shows(result, mended=mended)
    exit_code = 0 if right else result.verdict.exit_code or 1
    if as_json:
        shown = {"incident": name, "mended": mended, "as_told": right, **result.as_json()}
        click.echo(msgspec.json.format(msgspec.json.encode(shown), indent=2).decode())
        return exit_code
    click.echo()
    for line in summary(scenario, result):
        click.echo(line)
    if not right:
        again = "again" if live else "with another --seed"
        print_error(f"this run does not show {name} as expected: play it {again}, and please report this")
        return exit_code
    if mended:
        click.echo("With the repair, everything works.")
    else:
        click.echo("This is the incident. With --mended, it does not happen.")
        next_step(suggested(f"incident show {name}"), "to read why")
    return 0


def _played(scenario: Scenario, seed: int | None, *, silent: bool) -> Result:
    """Play a scenario in a simulation with this seed, or without one on a live cluster."""
    from shoal.report.summary import moment

    starting = StartProgress()

    def emit(at: float, what: str) -> None:
        starting.clear()
        if not silent:
            click.echo(moment(at, what))

    if seed is None:
        from shoal.cluster.testbed.play import play as play_live

        return play_live(scenario, emit=emit, progress=starting.show)
    from shoal.simulator.play import play

    return play(scenario, seed, emit=emit).result


def _find(name: str) -> Incident | None:
    from shoal.scenario.incidents.incident import incident, names

    try:
        return incident(name)
    except KeyError:
        print_error(f"there is no incident {name}. There are {', '.join(names())}")
        return None


def _commands(commands: tuple[Command, ...]) -> None:
    node = ""
    for one in commands:
        if one.on and one.on != node:
            node = one.on
            click.echo(f'  $ eval "$(shoal env {node})"')
        click.echo(f"  $ {one.run}")
        if one.shows:
            click.echo(textwrap.indent(textwrap.fill(one.shows, _width() - 8), " " * 8))
    click.echo()


def _width() -> int:
    """Characters of a line of prose: no more than the terminal has."""
    return min(WIDTH_MAX, shutil.get_terminal_size((WIDTH_MAX, 0)).columns)


def _paragraph(text: str) -> None:
    filled = textwrap.fill(" ".join(text.split()), _width() - 2, break_on_hyphens=False)
    click.echo(textwrap.indent(filled, "  ") + "\n")
