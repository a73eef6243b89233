"""Plots the rate and the percentiles of a sweep over time, with all runs aligned at the start of a fault.

The intervals are cut anew from requests.csv. Those of seconds.csv begin at whole seconds of a run, and so
would smear a fault that comes a little later in each.
"""

import itertools
import math
import statistics
from array import array
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from shoal.report.plots.by_value import caption_of, varying_names
from shoal.report.plots.estimates import Estimate
from shoal.report.plots.plot import Mark, Panel, Plot, Series, file_name_of, panels_of
from shoal.report.plots.points import Figure, SweepFigures, Values
from shoal.report.request_series import OVER_TIME, figures_over_time, interval_width_s
from shoal.report.tables import Row, TableFolder
from shoal.report.tables.files import Key
from shoal.scenario.results.columns import prefix_of_traffic
from shoal.scenario.results.requests import Requests, requests_from

FIGURES = ("rate_per_s", "p50_s", "p95_s", "p99_s")
GROUPS_MAX = 4
"""How many pairs of a panel and an entry of `traffic` get their four plots."""

type _Curves = dict[tuple[int, Values, str], dict[float, Estimate]]
"""The estimates at each time, by the entry of `traffic`, the point and the figure."""


class _Fault(NamedTuple):
    step: tuple[str, str]
    """Its number and its kind."""
    start_s: float
    lasted_s: float
    recovery_s: float


@dataclass(slots=True)
class _Traffic:
    """What seconds.csv says about one entry of `traffic` in one run."""

    requests: int = 0
    lasted_s: float = 0.0
    stopped: float = 0.0


class OverTime:
    """Reads what the plots over time need from a sweep's files."""

    def __init__(self, tables: TableFolder, sweep: SweepFigures) -> None:
        self._tables, self._sweep = tables, sweep
        self._distorted = {tables.key_of_row(row) for row in sweep.distorted}
        self._traffic: dict[tuple[Key, int], _Traffic] = defaultdict(_Traffic)
        names: dict[int, dict[str, None]] = defaultdict(dict)
        for row in self._sound_rows("seconds"):
            number = int(_number(row, "traffic"))
            names[number][str(row["traffic_name"])] = None
            traffic = self._traffic[tables.key_of_row(row), number]
            traffic.requests += int(_number(row, "requests"))
            traffic.lasted_s += _number(row, "covered_s")
            traffic.stopped = _number(row, "second") + _number(row, "covered_s")
        self.traffic_names = {
            number: next(iter(own)) if len(own) == 1 else f"traffic {number}" for number, own in names.items()
        }
        self._faults = self._choose_faults()
        self._names = varying_names(sweep)
        panels = panels_of(sweep, (point for point in sweep.points if sweep.sound[point]), self._names)
        groups = [*itertools.product(enumerate(panels), sorted(names))]
        self._groups = groups[:GROUPS_MAX]
        self.left_out = len(FIGURES) * len(groups[GROUPS_MAX:])
        """How many plots are beyond the limit."""

    def _sound_rows(self, table: str) -> Iterator[Row]:
        return (
            row for row in self._tables.read(table) if self._tables.key_of_row(row) not in self._distorted
        )

    def _choose_faults(self) -> dict[Key, _Fault]:
        """Return each run's fault: the step with the longest recovery, or the first if steps are random."""
        by_run: dict[Key, list[_Fault]] = defaultdict(list)
        harm: dict[tuple[str, str], float] = defaultdict(float)
        for row in self._sound_rows("faults"):
            if row["recovery_state"] != "not injected":
                start_s, is_lasting = _number(row, "start_s"), row["recovery_state"] == "not recovered"
                fault = _Fault(
                    (str(row["fault_step"]), str(row["fault_kind"])),
                    start_s,
                    max(0.0, _number(row, "end_s") - start_s),
                    math.inf if is_lasting else _number(row, "recovery_s"),
                )
                by_run[self._tables.key_of_row(row)].append(fault)
                harm[fault.step] += fault.recovery_s
        if len({frozenset(fault.step for fault in faults) for faults in by_run.values()}) > 1:
            harm.clear()
        return {
            key: min(faults, key=lambda fault: (-harm[fault.step], fault.start_s))
            for key, faults in by_run.items()
        }

    def plots(self) -> Iterator[Plot]:
        """Yield the plots. The first varied name makes the series."""
        widths: dict[int, list[float]] = defaultdict(list)
        for (_, number), traffic in self._traffic.items():
            widths[number].append(interval_width_s(traffic.lasted_s, max(1, traffic.requests)))
        width_s = {number: statistics.median_high(own) for number, own in widths.items()}
        curves = self._read_curves(width_s)
        for (panel_number, panel), number in self._groups:
            for name in FIGURES:
                figure = Figure(prefix_of_traffic(number - 1) + name, number, name)
                if series := [*self._series(panel, figure, curves)]:
                    yield Plot(
                        file_name=file_name_of(figure, "-over-time", panel_number),
                        figure=figure,
                        caption=caption_of(figure, self.traffic_names, panel.caption),
                        x_label=self._describe_axis(),
                        series=series,
                        legend_title=self._names[0] if self._names else "",
                        is_virtual=self._sweep.is_virtual,
                        has_command_start=self._sweep.has_command_start,
                        fault=self._fault_span(),
                        width_s=width_s[number],
                    )

    def _describe_axis(self) -> str:
        kinds = {fault.step[1] for fault in self._faults.values()}
        if not kinds:
            return "seconds of the run"
        return (
            f"seconds since the fault began ({kinds.pop()})"
            if len(kinds) == 1
            else "seconds since the fault began"
        )

    def _fault_span(self) -> tuple[float, float] | None:
        if not (lengths := [fault.lasted_s for fault in self._faults.values()]):
            return None
        return 0.0, statistics.median(lengths) if min(lengths) >= 0.8 * max(lengths) else 0.0

    def _series(self, panel: Panel, figure: Figure, curves: _Curves) -> Iterator[Series]:
        for label, (point, *_) in panel.series.items():
            rates = curves.get((figure.source, point, "rate_per_s"), {})
            curve = curves.get((figure.source, point, figure.name), {})
            # At either end only some runs have lasted, and their mean would look like a change.
            enough = 0.9 * max((rate.runs for rate in rates.values()), default=0)
            times = sorted(at for at, rate in rates.items() if rate.runs >= enough)
            marks = [Mark(at, point, curve.get(at, Estimate())) for at in times]
            if any(mark.estimate.runs for mark in marks):
                yield Series(label, marks)

    def _read_curves(self, width_s: dict[int, float]) -> _Curves:
        starts = [fault.start_s for fault in self._faults.values()]
        usual_start = statistics.median(starts) if starts else None  # for a baseline without the fault
        curves: _Curves = defaultdict(lambda: defaultdict(Estimate))
        for key, number, requests in self._read_requests():
            origin = self._faults[key].start_s if key in self._faults else usual_start
            for cells in figures_over_time(requests, width_s[number], origin):
                row = dict(zip(OVER_TIME, cells, strict=True))
                for name in FIGURES:
                    if (value := row[name]) is not None:
                        curves[number, key[:-2], name][row["time_s"] or 0.0].add(value)
        return curves

    def _read_requests(self) -> Iterator[tuple[Key, int, Requests]]:
        """Yield the requests that the plots show, for one run and entry at a time."""
        wanted = {
            (number, point) for (_, panel), number in self._groups for (point, *_) in panel.series.values()
        }
        lines = self._tables.fields("requests")
        if not wanted or not (heads := next(lines, [])):
            return
        traffic, sent, latency, ok = map(heads.index, ("traffic", "sent_s", "latency_s", "ok"))
        for head, own in itertools.groupby(lines, key=lambda fields: fields[: traffic + 1]):
            key, number = self._tables.key_of_fields(head), int(head[-1])
            if (number, key[:-2]) in wanted and (key, number) in self._traffic:
                at, took_s, good = array("d"), array("d"), array("b")
                for fields in own:
                    at.append(float(fields[sent]))
                    took_s.append(float(fields[latency]))
                    good.append(fields[ok] == "true")
                stopped = self._traffic[key, number].stopped
                yield key, number, replace(requests_from(at, took_s, good), stopped=stopped)


def _number(row: Row, column: str) -> float:
    value = row[column]
    return value if isinstance(value, int | float) else 0.0
