"""Turns the options for a search over seeds into a request, and connects its driver to the terminal."""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

import click
from click.core import ParameterSource
lazy from msgspec.structs import replace

from shoal.cli.parameter_types import SPAN
from shoal.cli.seed_ranges import SEEDS_MAX, is_seed_count, parse_seeds
from shoal.cli.terminal import StatusLine, print_stderr_line
lazy from shoal.engines.progress import Progress
lazy from shoal.engines.search.driver import SearchDriver, SearchRequest, SeedPlayer
lazy from shoal.engines.search.replays import SeededRun
lazy from shoal.engines.search.seeds import SearchOptions
lazy from shoal.scenario.schema.model import Scenario
lazy from shoal.scenario.validation.problems import acceptance_problems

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


def search_request_from_options(options: Mapping[str, Any], option: str = "--seeds") -> SearchRequest:
    """Return the search or the single run that the options request. Raises UsageError."""
    text, first, budget_s = options[option[2:].replace("-", "_")], options["seed"], options["budget"]
    if budget_s is not None and budget_s <= 0:
        raise click.BadParameter("write a time above 0, as in 10m", param_hint="--budget")
    limits = SearchOptions(budget_s or math.inf, options["keep_going"])
    scheduler, insecure = options.get("on", ""), options.get("insecure", False)
    if insecure and not scheduler:
        raise click.UsageError("--insecure allows a scheduler without TLS: add --on")
    request = partial(
        SearchRequest, shrinks=options.get("shrink", False), scheduler=scheduler, insecure=insecure
    )
    if text is not None:
        return request(parse_seeds_option(text, first, option=option), limits)
    if budget_s is not None:
        return request(range(first, first + SEEDS_MAX), limits, is_endless=True)
    if scheduler:
        raise click.UsageError("--on distributes many seeds over machines: add --seeds or --repeat")
    if limits.keeps_going:
        raise click.UsageError("--keep-going plays more seeds after a failure: add --seeds or --budget")
    return request([first])


def create_driver[RunT: SeededRun, Record, Smaller](
    player: SeedPlayer[RunT, Record, Smaller], request: SearchRequest, *, err: bool
) -> SearchDriver[RunT, Record, Smaller]:
    """Return a driver that shows its progress on stderr, and its summary too if ``err`` is true."""
    progress = Progress(print_stderr_line, StatusLine())
    return SearchDriver(player, request, progress, partial(click.echo, err=err))
