"""Parses the options for a search over many seeds, and prints the search's progress and summary."""

import math
import time
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Any

import click
from click.core import ParameterSource
lazy from msgspec.structs import replace

from shoal.cli.parameter_types import SPAN
from shoal.cli.seed_ranges import SEEDS_MAX, is_seed_count, parse_seeds
from shoal.cli.terminal import StatusLine, print_stderr_line
lazy from shoal.engines.search.replays import SeededRun
lazy from shoal.engines.search.seeds import SearchOptions, SeedSearch, format_runs_per_hour
lazy from shoal.scenario.schema.model import Scenario
lazy from shoal.scenario.validation.problems import acceptance_problems

type _SearchOptions = SearchOptions  # named directly in a dataclass, it would be imported at once

SEEDS_HELP = (
    "Play many seeds, and stop at the first failure. "
    "Give a count (starting at --seed), or ranges such as 1-100 or 3,7,20-25."
)


def parse_seeds_option(
    text: str, first: int, *, limit: int = SEEDS_MAX, option: str = "--seeds"
) -> Sequence[int]:
    """Parse the value of --seeds into a sequence of seeds. Raises UsageError.

    The value is either a list such as "3,7,20-25", or a count such as "100". A count stands for that many
    consecutive seeds, starting at ``first``.
    """
    try:
        seeds = parse_seeds(text, limit=limit, count_from=first)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=f"'{option}'") from None
    has_seed = click.get_current_context().get_parameter_source("seed") is ParameterSource.COMMANDLINE
    if has_seed and not is_seed_count(text):
        raise click.UsageError(f"{option} {text} names the seeds already: leave out --seed, or give a count")
    return seeds


@dataclass(frozen=True, slots=True)
class SeedSearchRequest:
    """Which seeds to try in search of a failure, and when to stop (--seeds, --budget, --keep-going)."""

    seeds: Sequence[int]
    options: _SearchOptions
    is_endless: bool = False
    """Whether only a time budget limits the search, and no number of seeds."""

    def new_search(self, accepted_ids: Sequence[str] = ()) -> SeedSearch[Any]:
        """Return the statistics of this search before its first run."""
        search = SeedSearch[Any](None if self.is_endless else len(self.seeds), self.options)
        search.accepted.ids = accepted_ids
        return search


def search_for_failures[RunT: SeededRun](
    search: SeedSearch[RunT], runs: Generator[RunT], again: Callable[[RunT], str], *, err: bool
) -> None:
    """Count the results of ``runs`` in ``search`` until the search is over, and show the progress.

    A summary is printed at the end, even after Ctrl-C; it goes to stderr if ``err`` is true. The callback
    ``again`` gives the command line that repeats a run.
    """
    try:
        with closing(
            iter_runs_showing_progress(search.yield_runs_until_limit(runs), search.planned)
        ) as counted:
            for run in counted:
                for group in search.groups.values():
                    if group.first is run and search.options.keeps_going:
                        print_stderr_line(f"seed {run.seed} has failed: {group.failure_description}")
    except BaseException:
        search.is_interrupted = True
        raise
    finally:
        if search.run_count:
            click.echo("\n".join(search.summary_lines(again)), err=err)


def add_seed_search_options(command: Callable[..., int]) -> Callable[..., int]:
    """Add the options for running many seeds to a click command: --seeds, --budget and --keep-going."""
    seeds = click.option("--seeds", metavar="COUNT|RANGES", help=SEEDS_HELP)
    budget = click.option(
        "--budget", type=SPAN, metavar="TIME", help="Keep playing seeds for this much real time, such as 10m."
    )
    keep_going = click.option(
        "--keep-going",
        is_flag=True,
        help="Continue after a seed fails, and group the seeds that fail in the same way.",
    )
    return seeds(budget(keep_going(command)))


accept_option = click.option(
    "--accept",
    multiple=True,
    metavar="ID",
    help="Search past the known failure with this id. Can be repeated.",
)


def with_accepted_ids(scenario: Scenario, ids: Sequence[str]) -> Scenario:
    """Add the values of --accept to a scenario. Raises BadParameter."""
    scenario = replace(scenario, accept=tuple(dict.fromkeys((*scenario.accept, *ids))))
    for _, message in acceptance_problems(scenario):
        raise click.BadParameter(message, param_hint="--accept")
    return scenario


def seed_search_from_options(options: Mapping[str, Any], option: str = "--seeds") -> SeedSearchRequest | None:
    """Return the seed search that the options request, or None for a single run. Raises UsageError."""
    text, first, budget_s = options[option[2:].replace("-", "_")], options["seed"], options["budget"]
    if budget_s is not None and budget_s <= 0:
        raise click.BadParameter("write a time above 0, as in 10m", param_hint="--budget")
    limits = SearchOptions(budget_s or math.inf, options["keep_going"])
    if text is not None:
        return SeedSearchRequest(parse_seeds_option(text, first, option=option), limits)
    if budget_s is not None:
        return SeedSearchRequest(range(first, first + SEEDS_MAX), limits, is_endless=True)
    if limits.keeps_going:
        raise click.UsageError("--keep-going plays more seeds after a failure: add --seeds or --budget")
    return None


def iter_runs_showing_progress[RunT: SeededRun](
    runs: Generator[RunT], planned: int | None
) -> Generator[RunT]:
    """Yield each of ``runs`` unchanged, while showing on stderr how many seeds have run and failed."""
    began, status, failed = time.monotonic(), StatusLine(), 0
    of_all = "" if planned is None else f" of {planned:,}"
    status("waiting for the result of the first seed")
    try:
        for count, run in enumerate(runs, start=1):
            failed += bool(run.verdict.findings)
            took_s = time.monotonic() - began
            status(
                f"{count:,}{of_all} seeds in {took_s:,.0f} s, {failed:,} failed, "
                f"{format_runs_per_hour(count, took_s)}"
            )
            yield run
    finally:
        runs.close()
        status("")
