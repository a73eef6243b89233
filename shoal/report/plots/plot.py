"""Defines a plot by its numbers, and splits the points of a sweep into plots of a few series each."""

import itertools
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from shoal.report.plots.estimates import Estimate
from shoal.report.plots.points import GENERATOR, Figure, SweepFigures, Values
from shoal.report.tables import Row
from shoal.report.tables.cells import format_line
from shoal.report.tables.varied import number_columns, varied_cells
from shoal.scenario.results.traffic_figures import REAL_TIME, VIRTUAL_TIME, WITH_COMMAND_START

SERIES_MAX = 8
TITLES = {
    "rate_per_s": "Successful answers a second",
    "errors": "Failed requests",
    "p50_s": "Median latency",
    "p95_s": "95th percentile of latency",
    "p99_s": "99th percentile of latency",
    "recovery_s": "Time to recover",
}


class Mark(NamedTuple):
    """One estimate, at its place on the horizontal axis."""

    x: float
    point: Values
    estimate: Estimate


class Series(NamedTuple):
    """The marks of one line, from left to right."""

    label: str
    marks: Sequence[Mark]


class Panel(NamedTuple):
    """The points of one plot, by the labels of their series."""

    caption: str
    """The values that all its points share, as in "members=3"."""
    series: dict[str, list[Values]]


@dataclass(frozen=True, kw_only=True)
class Plot:
    """All that one plot shows."""

    file_name: str
    figure: Figure
    caption: str
    x_label: str
    series: Sequence[Series]
    legend_title: str
    is_virtual: bool
    has_command_start: bool = False
    """Whether latencies of the sweep include the start of a command."""
    ticks: Sequence[tuple[float, str]] = ()
    """The varied values as they were written; empty if the axis is the time."""
    is_numeric: bool = True
    fault: tuple[float, float] | None = None
    """When the fault began and ended, on an axis of time. Both are equal if the ends differ."""
    width_s: float = 0.0
    """The length of an interval, on an axis of time."""

    @property
    def title(self) -> str:
        """What it shows against what."""
        name = self.figure.name if self.figure.source == GENERATOR else TITLES[self.figure.name]
        return f"{name} against {self.x_label}" if self.ticks else f"{name} over time"


def panels_of(sweep: SweepFigures, points: Iterable[Values], names: Sequence[str]) -> Iterator[Panel]:
    """Group points into series by the first of ``names``, and into plots by the others."""
    places = [[*sweep.varied].index(name) for name in names]
    grouped: dict[str, dict[str, list[Values]]] = {}
    for point in points:
        label, *others = [point[place] for place in places] or [""]
        caption = ", ".join(f"{name}={value}" for name, value in zip(names[1:], others, strict=True))
        grouped.setdefault(caption, {}).setdefault(label, []).append(point)
    for caption, series in grouped.items():
        for some in itertools.batched(series.items(), SERIES_MAX, strict=False):
            yield Panel(caption, dict(some))


def file_name_of(figure: Figure, suffix: str, panel_number: int) -> str:
    """Return a plot's file name without its extension, such as p50_s or p50_s-over-time-2."""
    name = re.sub(r"\W", lambda found: f"%{ord(found[0]):02x}", figure.column[:80])
    return name + suffix + (f"-{panel_number + 1}" if panel_number else "")


def plot_as_csv(plot: Plot, sweep: SweepFigures) -> str:
    """Return the numbers of a plot as CSV, with a row for each mark."""
    numbers, name, rows = number_columns(sweep.varied), plot.figure.column, []
    live_timing = WITH_COMMAND_START if plot.has_command_start else REAL_TIME
    for series in plot.series:
        for x, point, estimate in series.marks:
            row: Row = {**varied_cells(dict(zip(sweep.varied, point, strict=True)), numbers)}
            if not plot.ticks:
                row |= {"since_fault_s" if plot.fault else "time_s": x, "interval_s": plot.width_s}
            low, high = estimate.interval or (None, None)
            for head, value in (("mean", estimate.mean), ("low95", low), ("high95", high)):
                row[f"{head}_{name}"] = None if value is None else float(f"{value:.9g}")
            row["runs_with_value"] = estimate.runs
            if plot.figure.name == "recovery_s":
                row["runs_not_recovered"] = estimate.not_recovered
            rows.append(row | {"timing": VIRTUAL_TIME if plot.is_virtual else live_timing})
    return "".join(map(format_line, (rows[0], *(row.values() for row in rows))))
