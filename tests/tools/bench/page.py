"""Makes docs/reference/benchmarks.md from one run. Its headings and rows are the same whatever was measured."""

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
    RATE_MIN,
    ROUNDS_MIN,
    UNCLEAR,
    Benchmark,
    Measured,
    Section,
)
from tests.tools.bench.overview import QUESTIONS
from tests.tools.bench.rounds import LAST_ROUND_S
from tests.tools.bench.versions import RELEASE_COMMIT

HEAD = f"""\
# Benchmarks

These figures were measured on {{cores}} cores of {{processor}}, with Python {{python}} and Linux {{kernel}}.
On another machine, the values may be anywhere from half to twice as large. The first three tables are a
summary. The sections
after [Method](#method) describe each measurement, and give its spread and its target.

{{overview}}
## Method

`make bench DOCS=1 PORCUPINE=FOLDER{{options}}` wrote this page in one run. It began on {{date}} at a
load average of {{load}}, and took {{minutes}} minutes. {{summary}}

Absolute times depend on the machine and its load. Each row below therefore gives the ratio of Shoal's value
to a baseline that was measured in the same run. The baseline is another tool (a peer), Shoal in another
setup, or Shoal at the commit {RELEASE_COMMIT}, which was published after version 0.4.0 and is called
"the release" below. Shoal and the baseline are measured alternately, by default for three rounds.
The table shows the median of the rounds' ratios, and their range
as the spread. The last two columns give the median absolute values, as a rough guide.

| verdict | meaning |
|---|---|
| {OK} | every round meets the target |
| {MISSED} | no round meets the target |
| {UNCLEAR} | only some rounds meet the target, or all do but there were fewer than {ROUNDS_MIN} rounds |
| {NOT_MEASURED} | a program is missing or has failed; the reason is given below the table |

* `make bench ONLY="NAME ..."` runs only the named benchmarks, and `ARGS="--rounds 9"` sets the number of
  rounds. Each benchmark runs in its own process, and starts no new round after {LAST_ROUND_S} s. The
  command fails if a row misses its target or could not be measured. The input sizes are defined in
  `tests/tools/bench/`. The results of every round are saved in `bench-results/latest.json`.
* The first run extracts the earlier release from git into `~/.cache/shoal-bench`, and installs its locked
  packages from
  PyPI. Both versions get the same interpreter and the same input files, and have their bytecode cached.
* CPU time is the user and system time of a command and of all processes that it starts.
* A row that compares with the release guards against regression: the same work may cost at most {COST_MAX}
  times as much as in the release. A rate, such as requests per second, must therefore be at least
  {RATE_MIN:.3f} times the release's rate.
* The benchmarks need Debian's docker-cli, golang-go, iperf3, iputils-ping, linux-perf, nftables, postgresql,
  redis-server and vdeplug.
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
    yield from (_line(COLUMNS), "|---|--:|--:|---|---|--:|--:|")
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


def _overview(benchmarks: Iterable[Benchmark], results: dict[str, Measured]) -> Iterator[str]:
    rows = {benchmark.name: benchmark.rows for benchmark in benchmarks}
    for question, headlines in QUESTIONS.items():
        width = 4 if any(headline.peer for headline in headlines) else 2
        yield from (f"## {question}", "", _line(("", "Shoal", "peer", "the peer's value")[:width]))
        yield _line(("---", "--:", "---", "--:")[:width])
        for headline in headlines:
            (row,) = (row for row in rows[headline.benchmark] if headline.row in row.what)
            *_, value, baseline = row.cells(results[headline.benchmark])
            peer_value = baseline if headline.peer else ""
            yield _line((headline.what, value or NOT_MEASURED, headline.peer, peer_value)[:width])
        yield ""


def page(sections: Sequence[Section], results: dict[str, Measured], facts: dict[str, str]) -> str:
    """Return the page. ``facts`` are those of machine(), and the run's minutes and options."""
    benchmarks = [benchmark for section in sections for benchmark in section.benchmarks]
    verdicts = (row.verdict(results[benchmark.name]) for benchmark in benchmarks for row in benchmark.rows)
    lines = (line for section in sections for line in _section(section, results))
    overview = "\n".join(_overview(benchmarks, results))
    return "\n".join([HEAD.format(overview=overview, summary=summary(verdicts), **facts), *lines])
