"""`make bench`: runs the benchmarks, prints their rows, and writes JSON and with --docs the page.

A module bench_NAME.py has sections, a section has benchmarks, and those have rows (figures.py).
The exit code is 1 if a row has missed its target or was not measured.
"""

import argparse
import os
import sys
import time
from functools import cache

import msgspec
from rich.console import Console
from rich.table import Table

from tests.tools.bench import page, rounds, versions
from tests.tools.bench.figures import COLUMNS, MISSED, NOT_MEASURED, ROUNDS_MAX, UNCLEAR, Benchmark, Measured
from tests.tools.bench.sections import SECTIONS

RESULTS = versions.CHECKOUT.root / "bench-results/latest.json"
DOCUMENT = versions.CHECKOUT.root / "docs/reference/benchmarks.md"
BENCHMARKS = {benchmark.name: benchmark for section in SECTIONS for benchmark in section.benchmarks}
DEFAULT = [name for name, benchmark in BENCHMARKS.items() if benchmark.is_default]
LONG = tuple(name for name in BENCHMARKS if name not in DEFAULT)
STYLES = {MISSED: "red", NOT_MEASURED: "red", UNCLEAR: "yellow"}


class Progress(msgspec.Struct):
    """What a run has measured so far. It is saved after each benchmark, since a whole run is long."""

    machine: dict[str, str]
    results: dict[str, Measured] = {}
    took_s: dict[str, float] = {}
    """By benchmark, like the next field."""
    commits: dict[str, str] = {}

    def missing(self) -> list[str]:
        """Return the default benchmarks that have not run, or have had an error."""
        return [name for name in DEFAULT if name not in self.commits or self.results[name].errors]

    def facts(self) -> dict[str, str]:
        """Return what the page says about the run."""
        return self.machine | {"commits": " and ".join(dict.fromkeys(self.commits.values()))}


@cache
def release_error() -> str:
    """Make both versions ready, once. Return why that failed, or ""."""
    try:
        versions.prepare(versions.RELEASE)
        versions.CHECKOUT.compile()
    except (AssertionError, OSError) as error:
        return (
            f"cannot prepare the release {versions.RELEASE_COMMIT} and the checkout: {rounds.reason(error)}"
        )
    return ""


def measure(benchmark: Benchmark, count: int | None) -> Measured:
    """Run a benchmark with ``count`` rounds, or with as many as its rows need."""
    if benchmark.needs_release and release_error():
        return Measured(errors={"": release_error()})
    return rounds.measure(benchmark, count)


def show(console: Console, benchmark: Benchmark, measured: Measured) -> None:
    """Print the rows of a benchmark."""
    table = Table(*COLUMNS)
    for row in benchmark.rows:
        table.add_row(*row.cells(measured), style=STYLES.get(row.verdict(measured)))
    console.print(table)
    for error in sorted({row.error(measured) for row in benchmark.rows} - {""}):
        console.print(f"{NOT_MEASURED}: {error}")


def arguments() -> argparse.Namespace:
    """Parse and check the command line."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.bench", description="Run the benchmarks.")
    parser.add_argument("only", nargs="*", metavar="NAME", help=f"of {', '.join(BENCHMARKS)}")
    parser.add_argument("--docs", action="store_true", help="also write docs/reference/benchmarks.md")
    parser.add_argument("--rounds", type=int, help="exactly this many rounds, however long they take")
    parser.add_argument("--brief", action="store_const", const=1, dest="rounds", help="one round")
    parser.add_argument("--resume", action="store_true", help="keep the results of the last run, and go on")
    chosen = parser.parse_args()
    if chosen.resume and not RESULTS.exists():
        parser.error(f"there is no run to resume in {RESULTS}: leave out --resume")
    chosen.only = list(
        dict.fromkeys(new for name in chosen.only for new in (LONG if name == "long" else (name,)))
    )
    if unknown := [name for name in chosen.only if name not in BENCHMARKS]:
        parser.error(f"there is no benchmark {unknown[0]}: choose from {', '.join(BENCHMARKS)}")
    if chosen.rounds is not None and not 1 <= chosen.rounds <= ROUNDS_MAX:
        parser.error(f"--rounds must be from 1 to {ROUNDS_MAX}")
    if chosen.docs and chosen.only:
        parser.error("docs/reference/benchmarks.md is one whole run: with --docs, leave out the names")
    return chosen


def main() -> int:
    """Run what the command line asks for, and return the exit code."""
    chosen = arguments()
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    os.environ.pop("PYTHONPATH", None)  # it would give both versions the same code
    console = Console(markup=False, emoji=False, width=None if sys.stdout.isatty() else 180)
    RESULTS.parent.mkdir(exist_ok=True)
    progress = Progress(page.machine())
    if chosen.resume:
        progress = msgspec.json.decode(RESULTS.read_bytes(), type=Progress)
    results = progress.results
    for name in chosen.only or progress.missing():
        console.print(f"{sum(progress.took_s.values()):4.0f} s: measuring {name} ...")
        begun = time.monotonic()
        results[name] = measure(BENCHMARKS[name], chosen.rounds)
        progress.took_s[name] = time.monotonic() - begun
        progress.commits[name] = versions.last_source_commit()
        show(console, BENCHMARKS[name], results[name])
        RESULTS.write_bytes(msgspec.json.format(msgspec.json.encode(progress)))
    verdicts = [row.verdict(results[name]) for name in results for row in BENCHMARKS[name].rows]
    console.print(f"{sum(progress.took_s.values()):4.0f} s: {page.summary(verdicts)}")
    if not chosen.only:
        console.print(f"Left out, because they take hours: {', '.join(LONG)}. Run them with ONLY=long.")
    if chosen.docs:
        DOCUMENT.write_text(page.page(SECTIONS, results, progress.facts()))
    return int(MISSED in verdicts or NOT_MEASURED in verdicts)


if __name__ == "__main__":
    sys.exit(main())
