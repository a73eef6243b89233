"""Builds the HTML report of a sweep from its CSV files, and saves each plot as SVG and CSV."""

import base64
import itertools
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from shoal.judge.values import counted
from shoal.report.folder import PAGE
from shoal.report.markup import Content, SafeHtml, document, section, table, tag
from shoal.report.plots.by_value import plots_by_value
from shoal.report.plots.plot import Plot, plot_as_csv
from shoal.report.plots.points import GENERATOR, SweepFigures
from shoal.report.sweep_table import sweep_tables, table_notes
from shoal.report.tables import Row, TableFolder
lazy from shoal.report.plots.drawing import draw, for_page
lazy from shoal.report.plots.over_time import OverTime

PLOTS = "plots"
"""The folder of the plots' files."""
BY_VALUE_MAX = 24
POINTS_MAX, RUNS_MAX = 500, 100


def write_sweep_page(tables: TableFolder, title: str, about: str = "", notes: Sequence[str] = ()) -> None:
    """Write report.html, and each plot as SVG and CSV in plots/. Raises OSError.

    ``notes`` are sentences for the top of the page, such as the verdict and the command.
    """
    sweep = SweepFigures(tables.read("runs"), tables.varied)
    facts = [("runs", sweep.verdicts.total()), ("points", len(sweep.sound)), *sweep.verdicts.items()]
    not_passed = [row for row in tables.read("runs") if row["verdict"] != "passed" and not row["distorted"]]
    body = tag(
        "main",
        tag("h1", title),
        tag("p", about.strip(), cls="about") if about.strip() else None,
        tag("ul", [tag("li", f"{name} ", tag("b", f"{count:,}")) for name, count in facts], cls="facts"),
        [tag("p", note) for note in notes],
        _list_runs("Distorted runs, which no plot or mean includes", sweep.distorted, sweep, "distortion"),
        _figure_sections(tables, sweep),
        _list_runs("Runs that did not pass, whose figures are included", not_passed, sweep, "verdict_reason"),
    )
    (tables.folder / PAGE).write_text(document(title, body), encoding="utf-8")


def _figure_sections(tables: TableFolder, sweep: SweepFigures) -> Iterator[Content]:
    if not sweep.figures:
        advice = "" if sweep.distorted else " Figures come from `traffic`, or from `figures` of an exec step."
        yield section("Figures", tag("p", f"No run has a sound figure.{advice}"))
        return
    over_time = OverTime(tables, sweep)
    by_value = plots_by_value(sweep, over_time.traffic_names)
    shown = [*itertools.islice(by_value, BY_VALUE_MAX)]
    left_out = sum(1 for _ in by_value)
    yield _plot_section("Against the varied values", shown, left_out, sweep, tables.folder / PLOTS)
    yield _plot_section("Over time", [*over_time.plots()], over_time.left_out, sweep, tables.folder / PLOTS)
    yield section("The figures at each point", _tables(sweep, over_time.traffic_names))


def _plot_section(
    title: str, plots: Sequence[Plot], left_out: int, sweep: SweepFigures, folder: Path
) -> Content:
    if not plots:
        return None
    folder.mkdir(exist_ok=True)
    figures = []
    for plot in plots:
        svg = draw(plot)
        files = {f"{plot.file_name}.svg": svg, f"{plot.file_name}.csv": plot_as_csv(plot, sweep)}
        for name, text in files.items():
            (folder / name).write_text(text, encoding="utf-8")
        links = [_download_link(name, text, plot) for name, text in files.items()]
        figures.append(tag("figure", for_page(svg), tag("figcaption", links)))
    more = (
        f"This section is full, and leaves out {counted(left_out, 'more plot')}. The CSV files have all runs."
    )
    return section(title, tag("p", more) if left_out else None, tag("div", figures, cls="plots"))


def _download_link(name: str, text: str, plot: Plot) -> SafeHtml:
    words, kind = ("Save as SVG", "image/svg+xml") if name.endswith(".svg") else ("Save as CSV", "text/csv")
    link = tag("a", words, download=name, aria_label=f"{words}: {plot.title}, {plot.caption}")
    # The text is masked already, and masking its encoding could only damage it.
    data = base64.b64encode(text.encode()).decode()
    return SafeHtml(link.replace("<a ", f'<a href="data:{kind};base64,{data}" ', 1))


def _tables(sweep: SweepFigures, traffic_names: Mapping[int, str]) -> Iterator[Content]:
    for source, heads, rows in sweep_tables(sweep, POINTS_MAX):
        yield tag(
            "h3", "Your generator" if source == GENERATOR else traffic_names.get(source, f"traffic {source}")
        )
        numbers = tuple(range(len(sweep.varied), len(heads)))
        yield _scrolling(table(heads, [[*row] for row in rows], numbers))
    for note in table_notes(sweep, POINTS_MAX):
        yield tag("p", f"{note[0].upper()}{note[1:]}.", cls="soft")


def _list_runs(title: str, runs: Sequence[Row], sweep: SweepFigures, why: str) -> Content:
    if not runs:
        return None
    heads = (*sweep.varied, "repeat", "seed", "verdict")
    rows: list[list[Content]] = [
        [*(str(row[head]) for head in heads), str(row[why] or "")] for row in runs[:RUNS_MAX]
    ]
    more = tag("p", f"And {len(runs) - RUNS_MAX:,} more: runs.csv has all.") if runs[RUNS_MAX:] else None
    return section(title, _scrolling(table((*heads, "why"), rows)), more)


def _scrolling(content: SafeHtml) -> SafeHtml:
    return tag("div", content, cls="scrolls", tabindex=0)
