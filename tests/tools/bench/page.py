"""Makes docs/reference/benchmarks.md from one run. Its headings and rows do not depend on the figures."""

from __future__ import annotations

import os
import platform
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from tests.tools.bench.figures import (
    COLUMNS,
    COST_MAX,
    MISSED,
    NOT_MEASURED,
    OK,
    ROUNDS_MAX,
    ROUNDS_MIN,
    TAIL,
    UNCLEAR,
    Measured,
    Section,
)
from tests.tools.bench.versions import RELEASE_VERSION

HEAD = f"""\
# Benchmarks

These figures were measured on {{cores}} cores of {{processor}}, with Python {{python}} and Linux {{kernel}}.
On another machine, the values may be anywhere from half to twice as large.

## Method

[`make bench`](../../tests/tools/bench/README.md) wrote this page. It began on {{date}} at a load
average of {{load}}, and measured the source of {{commits}} for {{minutes}} minutes. {{summary}}

Absolute times depend on the machine and its load. Each row therefore gives the ratio of Shoal's value to a
baseline. Unless its row or section names another, that is the release {RELEASE_VERSION}. To guard against
regression, the same work may cost at most {COST_MAX} times as much as in that release. CPU time is the user
and system time of a command and of all processes that it starts.

Each round measures both sides. A row shows the median of the rounds' ratios, a confidence interval of that
median ({100 - 200 * TAIL:.1f} %), and the median of each side. By default, a benchmark gets more rounds
until its rows are decided, its time is spent, or it has had {ROUNDS_MAX}. With fewer than {ROUNDS_MIN}
rounds, the interval is only the range of the ratios.

| verdict | meaning |
|---|---|
| {OK} | The whole interval meets the target, after at least {ROUNDS_MIN} rounds. |
| {MISSED} | No part of the interval meets the target. |
| {UNCLEAR} | The target lies within the interval, or there were too few rounds. |
| {NOT_MEASURED} | A program is missing or has failed. The reason stands below the table. |
"""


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


def _section(section: Section, results: dict[str, Measured]) -> Iterator[str]:
    names = " ".join(benchmark.name for benchmark in section.benchmarks)
    yield from (f"## {section.title}", "", section.method.strip(), "", f'`make bench ONLY="{names}"`', "")
    yield from (_line(COLUMNS), "|---|--:|--:|--:|---|---|--:|--:|")
    reasons = {}
    for benchmark in section.benchmarks:
        for row in benchmark.rows:
            yield _line(row.cells(results[benchmark.name]))
            if error := row.error(results[benchmark.name]):
                # A page names no path of one machine, and an error's text is not Markdown.
                plain = re.sub(r"[`\[\]<>|]", "", re.sub(r"[^\s'\"]*/", "", error))
                reasons[f"Not measured in `{benchmark.name}`: {plain[:200]}"] = None
    for text in reasons:
        yield from ("", text)
    yield ""


def page(sections: Sequence[Section], results: dict[str, Measured], facts: dict[str, str]) -> str:
    """Return the page. ``facts`` are those of machine(), and the run's minutes and commits."""
    benchmarks = [benchmark for section in sections for benchmark in section.benchmarks]
    verdicts = (row.verdict(results[benchmark.name]) for benchmark in benchmarks for row in benchmark.rows)
    lines = (line for section in sections for line in _section(section, results))
    return "\n".join([HEAD.format(summary=summary(verdicts), **facts), *lines])
