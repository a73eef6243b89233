"""Draws a plot as SVG, with Matplotlib. Importing that takes a second, so import this module lazily."""

import io
import math
import re
import textwrap
import warnings
from collections.abc import Callable, Sequence
from html import escape
from typing import Any

import matplotlib as mpl
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import FuncFormatter, LogLocator, NullLocator

from shoal.report.markup import SafeHtml
from shoal.report.plots.plot import Plot, Series
from shoal.report.plots.points import GENERATOR, LABELS
from shoal.scenario.results.traffic_figures import COMMAND_START_NOTE, VIRTUAL_TIME_NOTE

INK, SOFT, GRID, PAPER, FAULT = "#1f2328", "#5d6670", "#d9dce0", "#fffffe", "#eef0f2"
_IN_PAGE = {INK: "--ink", SOFT: "--soft", GRID: "--line", PAPER: "--card", FAULT: "--faint"}
"""In the page, these colours follow its light or dark theme."""
COLOURS = ("#2a7fc9", "#d55e00", "#009e73", "#c25fa0", "#b38600", "#8470d8", "#1c9db0", "#858585")
"""These can be read on white and on black. Each series also has its own marker or dashes."""
MARKERS = "osD^vPXh"
DASHES: Sequence[Any] = ("-", (0, (5, 1.5)), (0, (1.5, 1.2)), (0, (6, 1.5, 1.5, 1.5)))
STYLE: dict[Any, Any] = {
    "svg.fonttype": "none",
    "text.parse_math": False,
    "font.sans-serif": ["DejaVu Sans", "Helvetica", "Arial"],
    "font.size": 10,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.grid": True,
    "axes.axisbelow": True,
    "axes.edgecolor": SOFT,
    "grid.color": GRID,
    "grid.linewidth": 0.5,
    "legend.frameon": False,
    **dict.fromkeys(("figure.facecolor", "axes.facecolor"), PAPER),
    **dict.fromkeys(("text.color", "axes.labelcolor", "xtick.color", "ytick.color"), INK),
}
X_LOG_FROM, Y_LOG_FROM, POWER_LAW_FROM = 20, 50, 3
"""An axis is logarithmic from this ratio of its largest to its smallest value. The last holds for the
vertical axis if the horizontal one is logarithmic, so that a power law is a straight line."""
CHARACTERS = 62
"""About so many characters fit along the horizontal axis."""
LABEL_MAX = 24


def draw(plot: Plot) -> str:
    """Return a plot as an SVG file, black on white. The same numbers give the same file."""
    with mpl.rc_context(), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing")  # the reader's fonts draw the text
        mpl.rcdefaults()
        mpl.rcParams.update(STYLE | {"svg.hashsalt": plot.file_name})
        figure = Figure(figsize=(6.4, 4.2), layout="constrained")
        axes = figure.add_subplot()
        scale = _lay_out_y(axes, plot, _lay_out_x(axes, plot))
        handles = [
            _draw_series(axes, plot, series, number, scale) for number, series in enumerate(plot.series)
        ]
        _draw_missing_recoveries(axes, plot)
        if plot.legend_title:
            labels = [_shorten(series.label, LABEL_MAX) for series in plot.series]
            axes.legend(handles, labels, title=plot.legend_title, loc="upper left", bbox_to_anchor=(1, 1))
        figure.suptitle(_shorten(plot.title, CHARACTERS), x=0.015, ha="left", fontweight="bold", fontsize=11)
        axes.set_title(_shorten(plot.caption, CHARACTERS), loc="left", color=SOFT, fontsize=9)
        figure.supxlabel(_footnote(plot), x=0.015, ha="left", color=SOFT, fontsize=8.5)
        text = io.StringIO()
        figure.savefig(text, format="svg", metadata=dict.fromkeys(("Date", "Creator", "Format", "Type")))
    label = escape(f"{plot.title}: {plot.caption}. {_footnote(plot)}".replace("\n", " "))
    svg = re.sub(r'<g id="\w+_\d+"|<g id="matplotlib[^"]*"', "<g", text.getvalue())  # a page has many plots
    return svg[svg.index("<svg") :].replace("<svg", f'<svg role="img" aria-label="{label}"', 1)


def for_page(svg: str) -> SafeHtml:
    """Return the result of ``draw`` with the colours of the page."""
    for colour, variable in _IN_PAGE.items():
        svg = svg.replace(f": {colour}", f": var({variable})")
    return SafeHtml(svg)


def _shorten(text: str, most: int) -> str:
    return text if len(text) <= most else f"{text[: most // 2]}…{text[-(most // 2) + 1 :]}"


def _footnote(plot: Plot) -> str:
    counts = [
        mark.estimate.runs
        for series in plot.series
        for mark in series.marks
        if mark.estimate.mean is not None
    ]
    least, most = min(counts, default=0), max(counts, default=0)
    runs = f"{least} to {most}" if least < most else str(most)
    sentences = [
        f"Mean of {runs} runs, with 95 % confidence interval." if most > 1 else "One run, so no interval."
    ]
    if not most:
        sentences = []
    if any(mark.estimate.not_recovered for series in plot.series for mark in series.marks):
        sentences.append("× counts the runs that never recovered: such a point has no mean.")
    if plot.width_s:
        sentences.append(f"Steps of {plot.width_s:g} s.")
    if plot.fault and plot.fault[1]:
        sentences.append("Grey: the fault.")
    if plot.has_command_start:
        sentences.append(f"In this sweep, {COMMAND_START_NOTE}.")
    lines = textwrap.wrap(" ".join(sentences), 90)
    return "\n".join([*lines, f"Measured {VIRTUAL_TIME_NOTE}."] if plot.is_virtual else lines)


def _lay_out_x(axes: Axes, plot: Plot) -> bool:
    """Set up the horizontal axis, and return whether it is logarithmic."""
    axes.set_xlabel(plot.x_label)
    if not plot.ticks:
        axes.margins(x=0)
        if plot.fault:
            axes.axvspan(*plot.fault, color=FAULT, linewidth=0, zorder=0)
            axes.axvline(plot.fault[0], color=SOFT, linewidth=1, linestyle=":")
        return False
    places = [x for x, _ in plot.ticks]
    positive = [x for x in places if x > 0]
    is_log = plot.is_numeric and places[0] >= 0 and len(positive) > 2 and _spans_decades(positive)
    if is_log and places[0] == 0:
        axes.set_xscale("symlog", linthresh=positive[0], linscale=0.4)
    elif is_log:
        axes.set_xscale("log")
    axes.xaxis.set_minor_locator(NullLocator())
    transform = axes.xaxis.get_transform()
    shown = [float(x) for x in transform.transform(places)]
    room = (shown[-1] - shown[0]) * (0.06 if plot.is_numeric else 0.5 / max(1, len(places) - 1)) or 1.0
    axes.set_xlim(*transform.inverted().transform([shown[0] - room, shown[-1] + room]))
    labels = [_shorten(label, LABEL_MAX) for _, label in plot.ticks]
    is_slanted = not plot.is_numeric and max(map(len, labels)) * len(labels) > 0.8 * CHARACTERS
    kept = _with_room(shown, lambda number: 2 if is_slanted else len(labels[number]) + 1)
    slant: dict[str, Any] = {"rotation": 35, "ha": "right"} if is_slanted else {}
    axes.set_xticks([places[number] for number in kept], [labels[number] for number in kept], **slant)
    return is_log


def _spans_decades(values: Sequence[float]) -> bool:
    """Return whether sorted positive values are spread more evenly on a logarithmic axis."""
    middle = values[(len(values) - 1) // 2]
    return values[-1] >= X_LOG_FROM * values[0] and middle < values[-1] / 3


def _with_room(places: Sequence[float], characters: Callable[[int], int]) -> list[int]:
    """Return the ticks whose labels do not touch each other."""
    per_character, kept = (places[-1] - places[0]) / (0.75 * CHARACTERS), [0]
    for number in range(1, len(places)):
        if (
            places[number] - places[kept[-1]]
            >= per_character * (characters(number) + characters(kept[-1])) / 2
        ):
            kept.append(number)
    return kept


def _lay_out_y(axes: Axes, plot: Plot, has_log_x: bool) -> float:
    """Set up the vertical axis, and return the factor from the figure's unit to that of the axis."""
    figure, estimates = plot.figure, [mark.estimate for series in plot.series for mark in series.marks]
    means = [estimate.mean for estimate in estimates if estimate.mean is not None] or [0.0]
    ends = [*means, *(end for estimate in estimates for end in estimate.interval or ())]
    is_own = figure.source != GENERATOR
    scale = 1000.0 if is_own and figure.is_time and 0 < max(means) < 1 else 1.0
    label = LABELS[figure.name] if is_own else _shorten(figure.name, 40)
    if is_own and figure.name != "errors":
        label += f" ({'ms' if scale > 1 else 's'})" if figure.is_time else " (1/s)"
    axes.set_ylabel(label)
    ratio = max(means) / min(means) if min(means) > 0 else 0.0
    is_rate_over_time = not plot.ticks and not figure.is_time
    would_bend_a_line = bool(plot.ticks) and plot.is_numeric and not has_log_x
    if ratio >= (POWER_LAW_FROM if has_log_x else Y_LOG_FROM) and not (
        is_rate_over_time or would_bend_a_line
    ):
        axes.set_yscale("log")
        axes.set_ylim(scale * max(min(ends), min(means) / 3) / 1.3, scale * max(ends) * 1.3)
        axes.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5) if ratio < 300 else (1,)))
        axes.yaxis.set_minor_locator(NullLocator())
    else:
        # A band is very wide where the runs differ in when they jump, and must not flatten the rest.
        top = max(ends) if plot.ticks else min(max(ends), 1.5 * max(means))
        headroom = 1.25 if any(estimate.not_recovered for estimate in estimates) else 1.08
        top = scale * max(top, 0) * headroom or 1
        # The axis would hide a line at 0.
        axes.set_ylim(scale * min(ends) * 1.08 if min(means) < 0 else -0.02 * top, top)
    axes.yaxis.set_major_formatter(FuncFormatter(lambda value, _: _format_tick(value)))
    return scale


def _format_tick(value: float) -> str:
    for suffix, factor in (("G", 1e9), ("M", 1e6)):
        if abs(value) >= factor:
            return f"{value / factor:g} {suffix}"
    return f"{value:,g}"


def _draw_series(axes: Axes, plot: Plot, series: Series, number: int, scale: float) -> Artist:
    colour, places = COLOURS[number], [mark.x for mark in series.marks]
    means = [math.nan if mark.estimate.mean is None else scale * mark.estimate.mean for mark in series.marks]
    margins = [
        math.nan if mark.estimate.margin is None else scale * mark.estimate.margin for mark in series.marks
    ]
    if plot.ticks:
        if not plot.is_numeric:  # nothing lies between two names, so series stand side by side
            places = [x + 0.08 * (number - (len(plot.series) - 1) / 2) for x in places]
        axes.errorbar(places, means, margins, fmt="none", ecolor=colour, elinewidth=1.2, capsize=3)
        line = "-" if plot.is_numeric else "none"
        (drawn,) = axes.plot(
            places, means, color=colour, marker=MARKERS[number], linestyle=line, clip_on=False
        )
        drawn.set_in_layout(False)
        return drawn
    edges = [x + offset for x in places for offset in (0, plot.width_s)]
    means, margins = ([value for value in values for _ in range(2)] for values in (means, margins))
    low, high = (
        [mean + sign * margin for mean, margin in zip(means, margins, strict=True)] for sign in (-1, 1)
    )
    axes.fill_between(edges, low, high, color=colour, alpha=0.16, linewidth=0)
    (drawn,) = axes.plot(
        edges, means, color=colour, linewidth=1.5, linestyle=DASHES[number % len(DASHES)], zorder=3
    )
    return drawn


def _draw_missing_recoveries(axes: Axes, plot: Plot) -> None:
    for number, series in enumerate(plot.series):
        for x, _, estimate in series.marks:
            if never := estimate.not_recovered:
                axes.text(
                    x,
                    0.97 - 0.06 * number,
                    f"× {never} of {never + estimate.runs}",
                    transform=axes.get_xaxis_transform(),
                    color=COLOURS[number],
                    fontsize=8.5,
                    fontweight="bold",
                    ha="center",
                    va="center",
                )
