"""Plays a scenario with many seeds, and shows how far it is and how fast."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

import click

from shoal.cli.terminal import live_line

if TYPE_CHECKING:
    from concurrent.futures import Executor

    from shoal.scenario.model import Scenario
    from shoal.scenario.result import Result


def played(scenario: Scenario, seeds: range, *, silent: bool, machines: Executor | None) -> Iterator[Result]:
    """Play the seeds on all processors or on other machines, and yield the results in their order."""
    from shoal.simulator.explore import explore

    begun = time.monotonic()
    if not silent:
        live_line(f"playing {len(seeds):,} seeds: a moment, until the first one ends")
    try:
        for count, result in enumerate(explore(scenario, seeds, machines=machines), start=1):
            if not silent:
                live_line(f"{count:,} of {len(seeds):,} seeds, {_rate(count, begun)}")
            yield result
    finally:
        if not silent:
            live_line("")


def until_one_fails(scenario: Scenario, seeds: range, *, silent: bool, machines: Executor | None) -> Result:
    """Play the seeds until one fails. Return that run; else the first undecided one, or else the last."""
    from shoal.report.seeds import Seeds

    begun, seen = time.monotonic(), Seeds["Result"]()
    for result in played(scenario, seeds, silent=silent, machines=machines):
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
