"""Formats the figures of a sweep as tables: the mean and its interval at each point."""

import itertools
import math
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from shoal.judge.values import counted
from shoal.report.plots.estimates import Estimate
from shoal.report.plots.points import GENERATOR, LABELS, Figure, SweepFigures
from shoal.report.tables import Row
from shoal.report.tables.varied import Varied
from shoal.scenario.results.traffic_figures import COMMAND_START_NOTE, VIRTUAL_TIME_NOTE

POINTS_SHOWN = 40
FIGURES_MAX = 6
"""How many figures stand side by side. Further ones get a further table."""


class SweepTable(NamedTuple):
    """The figures of one source, with a row for each point."""

    source: int
    heads: tuple[str, ...]
    rows: list[tuple[str, ...]]


def sweep_tables(sweep: SweepFigures, points_max: int) -> Iterator[SweepTable]:
    """Yield a table for each source of figures, with the first ``points_max`` points."""
    points = sweep.points[:points_max]
    for source, own in itertools.groupby(sweep.figures, key=lambda figure: figure.source):
        for figures in itertools.batched(own, FIGURES_MAX, strict=False):
            labels = (figure.name if source == GENERATOR else LABELS[figure.name] for figure in figures)
            rows = []
            for point in points:
                runs = sweep.sound[point]
                cells = (format_estimate(sweep.estimates[one.column][point], one, runs) for one in figures)
                rows.append((*point, str(runs), *cells))
            yield SweepTable(source, (*sweep.varied, "runs", *labels), rows)


def format_estimate(estimate: Estimate, figure: Figure, runs: int) -> str:
    """Format an estimate as in "12.5 ± 0.4 ms". It says so if only some of the ``runs`` have the figure."""
    if estimate.not_recovered:
        return f"never in {estimate.not_recovered} of {runs}"
    if (mean := estimate.mean) is None:
        return "-"
    scale, unit = 1, ""
    if figure.source != GENERATOR and figure.is_time:
        scale, unit = (1000, " ms") if 0 < mean < 0.9995 else (1, " s")
    elif figure.source != GENERATOR and figure.name == "rate_per_s":
        unit = "/s"
    numbers = [scale * number for number in (mean, estimate.margin) if number is not None]
    largest = float(f"{max(map(abs, numbers)):.3g}")
    is_whole = figure.name == "errors" and all(number == round(number) for number in numbers)
    digits = 0 if is_whole or not largest else max(0, 2 - math.floor(math.log10(largest)))
    text = " ± ".join(f"{number:,.{digits}f}" for number in numbers) + unit
    return text if estimate.runs == runs else f"{text} ({estimate.runs} of {runs})"


def table_notes(sweep: SweepFigures, points_max: int) -> Iterator[str]:
    """Yield the sentences that a reader of the tables needs."""
    if (more := len(sweep.sound) - points_max) > 0:
        yield f"and {counted(more, 'more point')}: runs.csv has all"
    if max(sweep.sound.values(), default=0) > 1:
        yield "each figure is the mean of the runs ± half of its 95 % confidence interval"
    if sweep.distorted:
        yield f"left out as distorted: {counted(len(sweep.distorted), 'run')}, marked in runs.csv"
    if sweep.is_virtual:
        yield VIRTUAL_TIME_NOTE
    if sweep.has_command_start:
        yield f"{COMMAND_START_NOTE}, where the column timing of seconds.csv says so"


def sweep_lines(runs: Iterable[Row], varied: Varied) -> Iterator[str]:
    """Yield the tables for the terminal; nothing without figures. ``runs`` are the rows of runs.csv."""
    sweep = SweepFigures(runs, varied)
    tables = [*sweep_tables(sweep, POINTS_SHOWN)]
    has_one_source = len({table.source for table in tables}) == 1
    for source, heads, rows in tables:
        if not has_one_source:
            yield "your generator:" if source == GENERATOR else f"traffic {source}:"
        widths = [max(map(len, column)) for column in zip(heads, *rows, strict=True)]
        for row in (heads, *rows):
            yield "  ".join(cell.rjust(width) for cell, width in zip(row, widths, strict=True))
    if tables or sweep.distorted:
        yield from table_notes(sweep, POINTS_SHOWN)
