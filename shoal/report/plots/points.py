"""Groups the rows of runs.csv by their point, and estimates each figure there."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from shoal.report.plots.estimates import Estimate
from shoal.report.tables import Row
from shoal.report.tables.rows import clean_text
from shoal.report.tables.varied import Varied, number_columns
from shoal.scenario.results import columns
from shoal.scenario.results.traffic_figures import REAL_TIME, WITH_COMMAND_START

type Values = tuple[str, ...]
"""A point: one value for each varied name."""

LABELS = {
    "rate_per_s": "rate",
    "errors": "errors",
    "p50_s": "p50",
    "p95_s": "p95",
    "p99_s": "p99",
    "recovery_s": "recovery",
}
GENERATOR = 0
"""The source of the figures that the user's own generator has printed."""
_OF_TRAFFIC = re.compile(r"(?:traffic(\d+)_)?(.*)", re.DOTALL)


class Figure(NamedTuple):
    """A column of runs.csv that is a measurement."""

    column: str
    source: int
    """The number of its entry of `traffic`, from 1, or GENERATOR."""
    name: str
    """The column without the prefix of its source."""

    @property
    def is_time(self) -> bool:
        """Whether its values are seconds."""
        return self.name.endswith("_s") and not self.name.endswith("_per_s")


class SweepFigures:
    """The estimates of all figures at all points. Distorted runs are counted, but stay out of them."""

    def __init__(self, runs: Iterable[Row], varied: Varied) -> None:
        self.varied = {name: [*map(clean_text, values)] for name, values in varied.items()}
        self.estimates: dict[str, dict[Values, Estimate]] = defaultdict(lambda: defaultdict(Estimate))
        """By column, then by point."""
        self.sound: Counter[Values] = Counter()
        """How many runs each point has in its estimates. It can be 0."""
        self.verdicts: Counter[str] = Counter()
        self.distorted: list[Row] = []
        self.is_virtual = self.has_command_start = self._has_traffic = False
        self._others = {*varied, *number_columns(varied).values(), *columns.KEYS, *columns.END_OF_RUNS}
        for row in runs:
            self._add(row)

    def _add(self, row: Row) -> None:
        point = self.point_of(row)
        self.verdicts[str(row["verdict"])] += 1
        self.is_virtual |= row["timing"] not in (None, REAL_TIME, WITH_COMMAND_START)
        self.has_command_start |= row["timing"] == WITH_COMMAND_START
        self._has_traffic |= row["recovery_state"] is not None
        self.sound[point] += not row["distorted"]
        if row["distorted"]:
            self.distorted.append(row)
            return
        for column, value in row.items():
            if column in self._others:
                continue
            if isinstance(value, int | float):
                self.estimates[column][point].add(value)
            elif value == "not recovered":
                self.estimates[column.removesuffix("state") + "s"][point].not_recovered += 1

    def point_of(self, row: Row) -> Values:
        """Return the point to which a row of any table belongs."""
        return tuple(str(row[name]) for name in self.varied)

    @property
    def points(self) -> list[Values]:
        """The points that have runs, in the order of the scenario's values."""
        places = [{value: place for place, value in enumerate(values)} for values in self.varied.values()]

        def order(point: Values) -> list[int]:
            return [known.get(value, len(known)) for known, value in zip(places, point, strict=True)]

        return sorted(self.sound, key=order)

    @property
    def figures(self) -> list[Figure]:
        """The figures that have a value somewhere: those of the generator, then each entry of `traffic`."""
        found = []
        for column in self.estimates:
            parts = _OF_TRAFFIC.fullmatch(column)
            if parts is None or not self._has_traffic or parts[2] not in columns.OF_TRAFFIC:
                found.append(Figure(column, GENERATOR, column))
            elif parts[2] in LABELS:
                found.append(Figure(column, int(parts[1] or 1), parts[2]))
        order = [*LABELS]
        return sorted(found, key=lambda one: (one.source, order.index(one.name) if one.source else 0))
