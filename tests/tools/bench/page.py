"""Makes docs/reference/benchmarks.md from one run. Its headings and rows do not depend on the figures.

The page has no comparison with an earlier release: those guard against regression, and tell a user nothing.
"""

import os
import platform
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from tests.tools.bench.figures import (
    COLUMNS,
    MISSED,
    NOT_MEASURED,
    OK,
    ROUNDS_MAX,
    ROUNDS_MIN,
    TAIL,
    UNCLEAR,
    Measured,
    Row,
    Section,
)

HEAD = f"""\
# Benchmarks

These figures were measured on {{cores}} cores of {{processor}}, with Python {{python}} and Linux {{kernel}}.
On another machine, the values may be anywhere from half to twice as large.

## Method

In a clone, `make bench` measures all rows, and `make bench ONLY=NAME` runs one of the benchmarks that each
section names. The run for this page began on {{date}} at a load average of {{load}}, and measured the
source of {{commits}}.

Absolute values depend on the machine, so a row gives the ratio of Shoal to a baseline: another tool, a
physical limit, or Shoal without the feature. Each round measures both sides. A row shows the median of each
side, and the median of the rounds' ratios with its {100 - 200 * TAIL:.1f} % confidence interval. A
benchmark has {ROUNDS_MIN} to {ROUNDS_MAX} rounds.

The verdict is `{OK}` if the whole interval meets our target, `{MISSED}` if no part of it does, and
`{UNCLEAR}` otherwise. {{summary}}
"""
COSTS = """\
## What a run costs

These rows have no peer, and help you to plan a search or a class. CPU time is the user and system time of a
command and of all its processes, and spreads over your cores. Most of it goes to the interpreter, so an
optimised Python, such as Debian's, is faster. Memory is the proportional set size (PSS) of all processes,
including containers and tests.

| | cost | benchmark |
|---|--:|---|"""


class ShownRow(NamedTuple):
    """A row of the page, with the name and the figures of its benchmark."""

    name: str
    row: Row
    measured: Measured


def machine() -> dict[str, str]:
    """Return what the figures depend on. Call it before the run."""
    described = Path("/proc/cpuinfo").read_text().partition("model name\t: ")[2].partition("\n")[0]
    return {
        "processor": described or platform.machine(),
        "cores": str(len(os.sched_getaffinity(0))),
        "python": platform.python_version(),
        "kernel": platform.release(),
        "load": f"{os.getloadavg()[0]:.1f}",
        "date": datetime.now(UTC).strftime("%Y-%m-%d %H:%M UTC"),
    }


def summary(verdicts: Iterable[str]) -> str:
    """Return a sentence that counts the verdicts."""
    counts = Counter(verdicts)
    return f"Verdicts: {', '.join(f'{counts[word]} {word}' for word in (OK, MISSED, UNCLEAR, NOT_MEASURED))}."


def _line(cells: Iterable[str]) -> str:
    return f"| {' | '.join(cells)} |"


def _reasons(rows: Sequence[ShownRow]) -> Iterator[str]:
    """Yield a paragraph for each reason why rows were not measured."""
    reasons = {}
    for name, row, measured in rows:
        if error := row.error(measured):
            # A page names no path of one machine, and an error's text is not Markdown.
            plain = re.sub(r"[`\[\]<>|]", "", re.sub(r"[^\s'\"]*/", "", error))
            reasons[f"Not measured in `{name}`: {plain[:200]}"] = None
    for text in reasons:
        yield from ("", text)
    yield ""


def _comparisons(section: Section, rows: Sequence[ShownRow]) -> Iterator[str]:
    names = ", ".join(dict.fromkeys(f"`{name}`" for name, _, _ in rows))
    yield from (f"## {section.title}", "", f"{section.method.strip()}\nBenchmarks: {names}.", "")
    yield from ("| | Shoal | baseline | ratio | target |", "|---|--:|--:|--:|---|")
    for _, row, measured in rows:
        what, ratio, interval, _, target, verdict, value, baseline = row.cells(measured)
        ratio += f" ({interval})" if interval else ""
        yield _line((what, value, baseline, ratio, ": ".join(filter(None, (target, verdict)))))
    yield from _reasons(rows)


def _costs(rows: Sequence[ShownRow]) -> Iterator[str]:
    yield COSTS
    for name, row, measured in rows:
        value = row.cells(measured)[COLUMNS.index("value")]
        yield _line((row.what, value or NOT_MEASURED, f"`{name}`"))
    yield from _reasons(rows)


def page(sections: Sequence[Section], results: dict[str, Measured], facts: dict[str, str]) -> str:
    """Return the page of the default benchmarks. ``facts`` are those of machine(), and the run's commits."""
    lines, verdicts, costs = [], [], []
    for section in sections:
        shown = [
            ShownRow(benchmark.name, row, results[benchmark.name])
            for benchmark in section.benchmarks
            for row in benchmark.rows
            if benchmark.is_default and row.is_on_page
        ]
        costs += [entry for entry in shown if not entry.row.is_comparison]
        if comparisons := [entry for entry in shown if entry.row.is_comparison]:
            lines += _comparisons(section, comparisons)
            verdicts += [row.verdict(measured) for _, row, measured in comparisons]
    return "\n".join([HEAD.format(summary=summary(verdicts), **facts), *lines, *_costs(costs)])
