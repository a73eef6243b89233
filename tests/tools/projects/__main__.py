"""The command behind `make explore PROJECTS=...`."""

import shlex
import sys
from collections.abc import Mapping
from pathlib import Path

import click
import msgspec

from tests.support.debian import NoPackages
from tests.tools.projects.packages import NotPrepared
from tests.tools.projects.runs import PLANTED, UNCHANGED, VARIANTS, Run
from tests.tools.projects.score import Tried, finding_of
from tests.tools.projects.table import Project, read_table

ROW = "{:28} {:10} {:>11} {:>7} {:>11} {:>6} {:>8}  {}"
HEADINGS = "project", "variant", "experiments", "time", "first error", "errors", "warnings", "planted bug"


def try_project(run: Run, options: list[str]) -> Tried:
    """Run `shoal try`, and print its findings."""
    try:
        tried = run.try_project(options)
    except (NotPrepared, NoPackages) as error:
        tried = Tried(stopped=f"it cannot be prepared: {error}")
    lines = [f"{run}, after {tried.wall_s:.0f} s: {tried.stopped or 'complete'}"]
    lines += [f"{found.severity:9} {found.id}: {found.summary}" for found in tried.findings]
    lines += [f"undecided {entry}" for entry in tried.undecided if entry != tried.stopped]
    click.echo("\n  ".join(lines))
    return tried


def print_table(
    projects: Mapping[str, Project], results: Mapping[tuple[str, str], Tried], *, baseline: bool
) -> int:
    """Print a row for each run, and return how many planted bugs were missed."""
    click.echo(ROW.format(*HEADINGS))
    missed = 0
    for (name, variant), tried in results.items():
        outcome = ""
        if variant == PLANTED and not baseline:
            found = finding_of(projects[name].bug, tried, results.get((name, UNCHANGED)))
            outcome = f"found: {found.id}" if found else "MISSED"
            missed += found is None
        made = f"{len(tried.rows)} of {len(tried.rows) + len(tried.left_out)}"
        first = "-" if tried.first_error_s is None else f"{tried.first_error_s:.0f} s"
        errors = sum(found.severity == "error" for found in tried.findings)
        figures = f"{tried.wall_s:.0f} s", first, errors, len(tried.findings) - errors
        click.echo(
            ROW.format(name, variant, made if tried.has_baseline else "NO BASELINE", *figures, outcome)
        )
    return missed


@click.command()
@click.argument("chosen", metavar="all|PROJECT,...")
@click.option("--table", type=Path, required=True, help="The TOML file that describes the projects.")
@click.option("--variant", type=click.Choice(VARIANTS), help="Run only this one.")
@click.option("--baseline", is_flag=True, help="Only check that the tests pass without a fault.")
@click.option("--options", default="", help="Further arguments of `shoal try`.")
@click.option(
    "--keep", "kept", type=Path, default="bench-results/projects", help="The folder for the output."
)
def main(chosen: str, table: Path, variant: str | None, baseline: bool, options: str, kept: Path) -> None:
    """Run `shoal try` on public projects. Exit with 1 if one does not run, or too many bugs are missed."""
    try:
        projects = read_table(table)
    except (OSError, msgspec.DecodeError) as error:
        raise click.UsageError(f"{table} is no table of projects: {error}") from error
    names = list(projects if chosen == "all" else dict.fromkeys(chosen.split(",")))
    if unknown := [name for name in names if name not in projects]:
        raise click.UsageError(
            f'there is no project "{unknown[0]}": choose all, or from {", ".join(projects)}'
        )
    kept.mkdir(parents=True, exist_ok=True)
    click.echo(f"the output of each run is in {kept}", err=True)
    further = [*(("--budget", "1s") if baseline else ()), *shlex.split(options)]
    results = {
        (name, each): try_project(Run(name, projects[name], each, kept), further)
        for name in names
        for each in ((variant,) if variant else VARIANTS)
    }
    click.echo()
    missed = print_table(projects, results, baseline=baseline)
    have_run = all(tried.has_baseline for tried in results.values())
    sys.exit(0 if have_run and missed <= len(names) // 8 else 1)


if __name__ == "__main__":
    main()
