"""Tries the bugs of libraries: python -m tests.tools.yardstick all"""

import subprocess
import sys
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import click

from tests.support.debian import NoPackages
from tests.tools.yardstick.runs import Run
from tests.tools.yardstick.score import Tried, are_enough, false_doubts, false_errors, score
from tests.tools.yardstick.table import BUGS, VARIANTS, Project


def try_project(run: Run) -> Tried:
    """Run `shoal try`, and print its findings."""
    began = time.monotonic()
    tried = run.try_project()
    lines = [f"{run}, after {time.monotonic() - began:.0f} s: {tried.gap or 'complete'}"]
    lines += [f"{found.severity:9} {found.id}: {found.summary}" for found in tried.findings]
    lines += [f"undecided {entry}" for entry in tried.undecided if entry != tried.stopped]
    click.echo("\n  ".join(lines))
    return tried


def check_trigger(run: Run) -> bool:
    """Play a bug's trigger, and return whether the bug fails or the repair passes."""
    seen = run.play(BUGS[run.name].trigger)
    is_right = seen == ("failed" if run.variant == "bug" else "passed")
    click.echo(f"{run}: {seen}, " + ("as it should" if is_right else f"UNEXPECTED: see {run.file('json')}"))
    return is_right


def print_table(names: list[str], results: Mapping[tuple[Project, str], Tried]) -> bool:
    """Print a row for each bug, false error and unexplained harm, and return whether the yardstick is met."""
    scores = {}
    for name in names:
        bug = BUGS[name]
        if buggy := results.get((bug.project, "bug")):
            result = scores[name] = score(bug, buggy, results.get((bug.project, "fixed")))
            note = f" (expected: {bug.expected_miss})" if bug.expected_miss and not result.is_found else ""
            click.echo(
                f"{name:23} {bug.report:26} {'found' if result.is_found else 'MISSED':7}{result.detail}{note}"
            )
    repairs = {project: tried for (project, variant), tried in results.items() if variant == "fixed"}
    false = [(project, found) for project, tried in repairs.items() for found in false_errors(project, tried)]
    for project, found in false:
        click.echo(f"{project.name:23} FALSE ERROR {found.id}: {found.summary}")
    doubts = [(project, seen) for project, tried in repairs.items() for seen in false_doubts(project, tried)]
    for project, seen in doubts:
        click.echo(f"{project.name:23} UNEXPLAINED {seen.id}: {seen.summary}")
    count = sum(result.is_found for result in scores.values())
    click.echo(
        f"bugs found: {count} of {len(scores)}; false errors: {len(false)}; unexplained: {len(doubts)}"
    )
    is_met = are_enough(scores) if scores else not any(tried.gap for tried in repairs.values())
    return is_met and not (false or doubts)


@click.command()
@click.argument("chosen", metavar="all|BUG,...")
@click.option("--jobs", type=click.IntRange(1), default=1, help="How many runs are made side by side.")
@click.option(
    "--variant", type=click.Choice(VARIANTS), help="Run only this one. A bug counts only with both."
)
@click.option(
    "--keep", "kept", type=Path, default="bench-results/yardstick", help="The folder for the output."
)
@click.option("--triggers", is_flag=True, help="Check the projects: play the known trigger of each bug.")
@click.option("--one-copy", is_flag=True, help="Give `shoal try` only one copy of each project.")
def main(chosen: str, jobs: int, variant: str | None, kept: Path, triggers: bool, one_copy: bool) -> None:
    """Run `shoal try` on known bugs. Exit with 1 if it finds too few, or accuses or doubts a repair."""
    names = list(BUGS if chosen == "all" else dict.fromkeys(chosen.split(",")))
    if unknown := [name for name in names if name not in BUGS]:
        raise click.UsageError(f'there is no bug "{unknown[0]}": choose all, or from {", ".join(BUGS)}')
    projects = {name if triggers else BUGS[name].project.name: BUGS[name].project for name in names}
    variants = (variant,) if variant else VARIANTS
    runs = [
        Run(name, project, each, kept, one_copy) for name, project in projects.items() for each in variants
    ]
    for run in runs:  # Runs share packages, so they must not install them side by side.
        try:
            run.project.variables(run.variant)
        except (NoPackages, subprocess.CalledProcessError, FileNotFoundError) as error:
            raise click.ClickException(f"the packages of {run} cannot be installed: {error}") from error
    kept.mkdir(parents=True, exist_ok=True)
    click.echo(f"the output of each run is in {kept}", err=True)
    with ThreadPoolExecutor(jobs) as pool:
        if triggers:
            checks = list(pool.map(check_trigger, runs))
            sys.exit(0 if all(checks) else 1)
        tried = list(pool.map(try_project, runs))
    results = {(run.project, run.variant): result for run, result in zip(runs, tried, strict=True)}
    click.echo()
    sys.exit(0 if print_table(names, results) else 1)


if __name__ == "__main__":
    main()
