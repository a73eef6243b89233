"""Formats the figures of a sweep for the terminal: the mean and its interval at each point."""

from collections.abc import Iterable, Iterator

from shoal.report.tables import Row
from shoal.report.tables.varied import Varied


def sweep_lines(runs: Iterable[Row], varied: Varied) -> Iterator[str]:
    """Yield the lines of the table. ``runs`` are the rows of runs.csv."""
    yield f"{len([*runs])} runs of {', '.join(varied)}"
