"""The option --seeds: reads it, plays a scenario with those seeds, and shows the progress."""

from __future__ import annotations

import time
from collections.abc import Generator, Sequence
from typing import TYPE_CHECKING

import click
from click.core import ParameterSource

from shoal.cli.seed_ranges import SEEDS_MAX, is_count, parse_seeds
from shoal.cli.terminal import live_line

if TYPE_CHECKING:
    from shoal.scenario.results.result import Result

SEEDS_HELP = "Play many seeds until one fails: a count (starting at --seed), or ranges: 1-100, 3,7,20-25."


def chosen_seeds(text: str, first: int, *, limit: int = SEEDS_MAX, option: str = "--seeds") -> Sequence[int]:
    """Return the seeds of a --seeds value. A count starts at ``first``. Raises UsageError."""
    try:
        seeds = parse_seeds(text, limit=limit, count_from=first)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=f"'{option}'") from None
    has_seed = click.get_current_context().get_parameter_source("seed") is ParameterSource.COMMANDLINE
    if has_seed and not is_count(text):
        raise click.UsageError(f"{option} {text} names the seeds already: leave out --seed, or give a count")
    return seeds


def played(
    results: Generator[Result, None, None], seeds: Sequence[int], *, silent: bool
) -> Generator[Result, None, None]:
    """Yield the results of the seeds, and show the progress."""
    begun = time.monotonic()
    if not silent:
        live_line(f"playing {len(seeds):,} seeds: waiting for the first result")
    try:
        for count, result in enumerate(results, start=1):
            if not silent:
                live_line(f"{count:,} of {len(seeds):,} seeds, {_rate(count, begun)}")
            yield result
    finally:
        results.close()
        if not silent:
            live_line("")


def until_one_fails(results: Generator[Result, None, None], seeds: Sequence[int], *, silent: bool) -> Result:
    """Play the seeds until one fails. Return that run; else the first undecided one, or else the last."""
    from shoal.report.seeds import Seeds

    begun, seen = time.monotonic(), Seeds["Result"]()
    for result in played(results, seeds, silent=silent):
        seen.add(result)
        if result.verdict.findings:
            break
    if not silent:
        rest = len(seeds) - seen.counts.total()
        stopped = f"; {rest} were not played" if rest else ""
        click.echo(f"{seen}{stopped} ({_rate(seen.counts.total(), begun)}).")
    return seen.worst


def _rate(count: int, begun: float) -> str:
    return f"{count / max(time.monotonic() - begun, 0.001) * 3600:,.0f} an hour"
