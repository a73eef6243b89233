"""Turns the result of a run into the rows of the four tables."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from shoal.node.model.visible import escape_control_characters
from shoal.report.tables.varied import Varied, number_columns, varied_cells
from shoal.scenario.files.grid import Point
from shoal.scenario.results import columns
from shoal.scenario.results.result import Result
from shoal.scenario.results.traffic_figures import WITH_COMMAND_START, RequestStatistics, TrafficResult
from shoal.system.masking.known import known_secrets
lazy from shoal.scenario.results.requests import column_of, positions_of

type Cell = str | int | float | bool | None
type Row = dict[str, Cell]
type Cells = tuple[Cell, ...]

CHUNK = 10_000
"""How many requests are turned into Python's objects at once."""
REASON_MAX = 300
HEADS: Mapping[str, tuple[str, ...]] = {
    "seconds": columns.SECONDS,
    "requests": columns.REQUESTS,
    "faults": columns.FAULTS,
}
"""The columns after the key, of the tables that have several rows for a run."""


class Label(NamedTuple):
    """Which run of a sweep a result is."""

    point: Point
    repeat: int = 1
    seed: int = 0


def clean_text(text: str) -> str:
    """Return a text for a cell: on one line, with its secrets masked."""
    return " ".join(escape_control_characters(known_secrets.mask_text(text)).split())


@dataclass(frozen=True)
class RunTables:
    """The rows of one run. They are made as they are read."""

    result: Result
    label: Label

    def key(self, varied: Varied | None = None) -> Row:
        """Return the cells with which each row begins. All values, ``varied``, decide on the units."""
        point = self.label.point
        numbers = number_columns(varied or {name: [value] for name, value in point.items()})
        cells = varied_cells({name: clean_text(point[name]) for name in varied or point}, numbers)
        return {**cells, "repeat": self.label.repeat, "seed": self.label.seed}

    def run(self, varied: Varied | None = None) -> Row:
        """Return the run's row of runs.csv."""
        result = self.result
        row = self.key(varied) | {"verdict": result.verdict.word} | dict.fromkeys(columns.OF_TRAFFIC)
        measured = {traffic.traffic: traffic for traffic in result.traffic}
        for position in range(len(result.entries)):
            names = [columns.prefix_of_traffic(position) + name for name in columns.OF_TRAFFIC]
            row.update(zip(names, _cells_of_traffic(measured.get(position)), strict=True))
        for name, number in result.figures.items():
            # Her generator may fill the usual columns only if no traffic does.
            is_free = name in columns.OF_TRAFFIC[:-1] and not result.entries
            head = clean_text(name)
            while not is_free and (head in row or columns.is_column(head)):
                head = f"generator_{head}"
            row[head] = number
        reason = result.failures[0].sentence.partition("\n")[0] if result.failures else ""
        has_command_start = any(traffic.timing == WITH_COMMAND_START for traffic in result.traffic)
        return row | {
            "timing": WITH_COMMAND_START if has_command_start else result.timing,
            "distorted": bool(result.distortions),
            "distortion": clean_text("; ".join(result.distortions)) or None,
            "verdict_reason": clean_text(reason)[:REASON_MAX] or None,
        }

    def rows(self, table: str, varied: Varied | None = None) -> Iterator[Row]:
        """Yield the run's rows of "runs", "seconds", "requests" or "faults"."""
        if table == "runs":
            yield self.run(varied)
            return
        key = self.key(varied)
        for cells in self.cells(table):
            yield key | dict(zip(HEADS[table], cells, strict=True))

    def cells(self, table: str) -> Iterator[Cells]:
        """Yield the rows of "seconds", "requests" or "faults" without the key, in the order of HEADS."""
        return {"seconds": self._seconds, "requests": self._requests, "faults": self._faults}[table]()

    def _seconds(self) -> Iterator[Cells]:
        for source in self.result.sources():
            name, timing = clean_text(source.entry.name), source.entry.timing_in(self.result.timing)
            for start, covered_s, answers, sent in source.requests.intervals():
                requests, errors, _, *percentiles = _figures(sent)
                figures = requests, errors, answers, *percentiles
                yield source.position + 1, name, round(start), covered_s, *figures, timing

    def _requests(self) -> Iterator[Cells]:
        for position, entry, samples, _ in self.result.sources():
            timing = entry.timing_in(self.result.timing)
            statuses = [failure.status or None for failure in samples.failures]
            errors = [clean_text(failure.said or failure.cause) or None for failure in samples.failures]
            order = positions_of(samples, position)
            for first in range(0, len(order), CHUNK):
                chunk = order[first : first + CHUNK]
                times = (column_of(samples, name)[chunk].round(9) for name in ("at", "took_s", "wait_s"))
                others = (column_of(samples, name)[chunk] for name in ("ok", "failure", "server"))
                fields = [column.tolist() for column in (*times, *others)]
                for at, took_s, wait_s, ok, why, server in zip(*fields, strict=True):
                    yield position + 1, at, took_s, ok, statuses[why], errors[why], server + 1, wait_s, timing

    def _faults(self) -> Iterator[Cells]:
        result = self.result
        around = [(traffic, {fault.step: fault for fault in traffic.faults}) for traffic in result.traffic]
        no_figures = (None,) * len(columns.PERIODS) * len(columns.FIGURES)
        for fault in result.faults:
            ended = None if fault.ended is None else round(fault.ended, 9)
            head = fault.step + 1, fault.kind, clean_text(fault.what), round(fault.at, 9), ended
            if fault.ended_by == "refusal" or not around:
                state = "not injected" if fault.ended_by == "refusal" else "no requests"
                yield *head, None, None, None, state, *no_figures, result.timing
                continue
            for traffic, by_step in around:
                met = by_step[fault.step]
                source = traffic.traffic + 1, clean_text(traffic.name)
                periods = (*_figures(met.before), *_figures(met.during), *_figures(met.after))
                yield *head, *source, met.recovery_s, met.recovery_state, *periods, traffic.timing


def tables_of(result: Result, label: Label | None = None) -> RunTables:
    """Return the rows of a run. Without ``label``, it is a single run."""
    return RunTables(result, label or Label({}, 1, result.seed))


def _figures(figures: RequestStatistics | None) -> Cells:
    if figures is None:
        return 0, 0, None, None, None, None
    return figures.requests, figures.failed, figures.rate_per_s, figures.p50_s, figures.p95_s, figures.p99_s


def _cells_of_traffic(traffic: TrafficResult | None) -> Cells:
    if traffic is None:
        return *_figures(None), None, "no requests"
    return *_figures(traffic.total), traffic.recovery_s, traffic.recovery_state
