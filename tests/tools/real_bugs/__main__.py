"""Searches for published bugs: python -m tests.tools.real_bugs all"""

import json
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

import click

from shoal.cli.parameter_types import SPAN
from tests.support.debian import NoPackages
from tests.tools.bench import versions
from tests.tools.real_bugs.builds import Build
from tests.tools.real_bugs.measure import Subject, search
from tests.tools.real_bugs.table import BUGS, SCENARIOS, Bug


@dataclass(frozen=True)
class Options:
    """The options of the command."""

    budget_s: float
    builds: str
    seed: int
    kept: Path
    as_json: bool


@dataclass(frozen=True)
class Row:
    """The result for one bug and one build."""

    bug: str
    report: str
    build: str
    is_fixed: bool
    seed: int | None
    """The first that shows the bug."""
    cpu_s: float
    replays: bool
    command: str
    verdicts: dict[str, int]
    unexplained: list[int]

    @property
    def is_as_expected(self) -> bool:
        """Whether the bug was found and replays, or a fixed build has passed seeds without showing it."""
        if self.is_fixed:
            return self.seed is None and "passed" in self.verdicts
        return self.replays

    def __str__(self) -> str:
        result = "not found" if self.seed is None else f"FOUND by seed {self.seed}"
        verdicts = (
            ", ".join(f"{count} {word}" for word, count in self.verdicts.items()) or "no seed has ended"
        )
        kind = "fixed" if self.is_fixed else "buggy"
        lines = [f"{self.bug}, {kind} build {self.build}: {result} in {self.cpu_s:.0f} CPU s ({verdicts})"]
        if self.unexplained:
            lines.append(f"seeds that failed without this cause: {', '.join(map(str, self.unexplained))}")
        if self.command:
            lines.append(f"it {'replays' if self.replays else 'DOES NOT REPLAY'}: {self.command}")
        return "\n  ".join(lines)


def searches(names: list[str], builds: str) -> dict[tuple[str, Build], dict[str, Bug]]:
    """Return the bugs of each scenario and build. Those share a search."""
    planned: dict[tuple[str, Build], dict[str, Bug]] = {}
    for name in names:
        bug = BUGS[name]
        for kind, build in (("buggy", bug.buggy), ("fixed", bug.fixed)):
            if build is not None and builds in (kind, "both"):
                planned.setdefault((bug.scenario, build), {})[name] = bug
    return planned


def rows(scenario: str, build: Build, bugs: dict[str, Bug], options: Options) -> Iterator[Row]:
    """Search one build, and replay what was found."""
    file, kept = SCENARIOS / scenario, options.kept.resolve() / Path(scenario).with_suffix("") / str(build)
    subject = Subject(file, build.variables())
    click.echo(f"searching {scenario} with {build}; each seed's evidence is in {kept}", err=True)
    outcome = search(subject.runs(options.seed, kept), bugs, options.budget_s)
    for name, bug in bugs.items():
        run = outcome.found.get(name)
        yield Row(
            bug=name,
            report=bug.report,
            build=str(build),
            is_fixed=build == bug.fixed,
            seed=run.seed if run else None,
            cpu_s=run.cpu_s if run else outcome.cpu_s,
            replays=run is not None and subject.replays(run),
            command=subject.command(run) if run else "",
            verdicts=dict(outcome.verdicts),
            unexplained=outcome.unexplained,
        )


@click.command()
@click.argument("chosen", metavar="all|BUG,...")
@click.option("--budget", "budget_s", type=SPAN, default="15m", help="CPU time for each build.")
@click.option("--builds", type=click.Choice(("buggy", "fixed", "both")), default="both")
@click.option("--seed", default=0, help="The first seed.")
@click.option("--keep", "kept", type=Path, default="bench-results/bugs", help="The folder for the evidence.")
@click.option("--json", "as_json", is_flag=True, help="Print a line of JSON for each result.")
def main(chosen: str, **given: object) -> None:
    """Search builds with published bugs. Exit with 1 if a bug is missed, or shows in its fixed build."""
    options, names = Options(**given), list(BUGS) if chosen == "all" else chosen.split(",")
    if unknown := [name for name in names if name not in BUGS]:
        raise click.UsageError(f'there is no bug "{unknown[0]}": choose all, or from {", ".join(BUGS)}')
    if not (planned := searches(names, options.builds)):
        raise click.UsageError(f"{chosen} has no {options.builds} build")
    versions.CHECKOUT.build_guest_kernel()
    is_as_expected = True
    for (scenario, build), bugs in planned.items():
        try:
            for row in rows(scenario, build, bugs, options):
                click.echo(json.dumps(asdict(row)) if options.as_json else row)
                is_as_expected &= row.is_as_expected
        except (NoPackages, subprocess.CalledProcessError) as error:
            click.echo(f"{scenario} was not searched with {build}: {error}", err=True)
            is_as_expected = False
    sys.exit(0 if is_as_expected else 1)


if __name__ == "__main__":
    main()
