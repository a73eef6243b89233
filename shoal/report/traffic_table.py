"""Lays out the figures of traffic as a table, for the terminal and for the page."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from shoal.scenario.results.traffic_figures import Figures, TrafficResult, latency_text, share_text

HEADS = ("requests", "errors", "p50", "p95", "p99")
FAULTS_SHOWN = 5
"""In the terminal."""


class Row(NamedTuple):
    """The figures of one phase. Only the first row of a fault names it."""

    fault: str
    phase: str
    cells: tuple[str, ...]
    has_errors: bool


def rows_of(traffic: TrafficResult, faults_max: int) -> Iterator[Row]:
    """Yield a row for the whole run, and three for each of the first faults."""
    yield _row("", "in all", traffic.total)
    for fault in traffic.faults[:faults_max]:
        yield _row(f"{fault.at:.1f} s: {fault.what}", "before", fault.before)
        yield _row("", "during", fault.during)
        yield _row("", "after", fault.after)


def _row(fault: str, phase: str, figures: Figures | None) -> Row:
    if figures is None:
        return Row(fault, phase, ("0", "-", "-", "-", "-"), has_errors=False)
    latencies = map(latency_text, (figures.p50_s, figures.p95_s, figures.p99_s))
    cells = f"{figures.requests:,}", share_text(figures.failed, figures.requests), *latencies
    return Row(fault, phase, cells, has_errors=figures.failed > 0)


def table_lines(traffic: TrafficResult) -> Iterator[str]:
    """Yield the table as indented text."""
    yield _line("", HEADS)
    for row in rows_of(traffic, FAULTS_SHOWN):
        if row.fault:
            yield f"  at {row.fault}"
        yield _line(row.phase, row.cells)
    if more := traffic.faults[FAULTS_SHOWN:]:
        yield f"  and {len(more):,} more: --json has all faults"


def _line(phase: str, cells: tuple[str, ...]) -> str:
    return f"    {phase:6}" + "".join(f"{cell:>10}" for cell in cells)
