"""Turns the rows of a sweep into its verdict, and into text, JSON, JUnit XML and HTML."""

import xml.etree.ElementTree as ElementTree
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from shoal.engines.sweep.folder import SweepFolder
from shoal.engines.sweep.plan import PlannedRun
from shoal.judge.values import counted
from shoal.judge.verdict import EXIT_CODES, Finding, Verdict
from shoal.report.folder import PAGE
from shoal.report.junit import UNDECIDED, JUnitCase, Outcome, as_xml, build_test_suite
from shoal.report.summary import verdict_line
from shoal.report.tables import Row
from shoal.scenario.files.grid import describe_point
lazy from shoal.report.sweep_page import write_sweep_page
lazy from shoal.report.sweep_table import sweep_lines

SHOWN_MAX = 5
"""How many of the runs that have failed, or are undecided, the summary names."""
_JUNIT_ELEMENTS: dict[object, Outcome] = {"passed": "", "failed": "failure", "undecided": "error"}


def is_provisional(row: Row) -> bool:
    """Return whether a resume plays a run again. A failure stays, because the next run could hide it."""
    return bool(row["distorted"]) and row["verdict"] != "failed"


@dataclass(frozen=True, kw_only=True)
class SweepOutcome:
    """What a sweep has measured. ``rows`` are those of runs.csv."""

    title: str
    about: str
    world: str
    folder: SweepFolder
    is_kept: bool
    rows: Sequence[Row]
    planned: int
    notes: Sequence[str]
    """The different notes of the runs that this command has played."""
    why_stopped: str
    replay_command: Callable[[PlannedRun], str]

    @cached_property
    def verdict(self) -> Verdict:
        """The worst verdict of all runs. A sweep that lacks a run never passes."""
        findings = tuple(Finding("check", self._describe(row), 0.0) for row in self._rows_with("failed"))
        return Verdict(findings, (*self._gaps(), *map(self._describe, self._rows_with("undecided"))))

    def _rows_with(self, verdict: str) -> list[Row]:
        return [row for row in self.rows if row["verdict"] == verdict]

    def _describe(self, row: Row) -> str:
        return f"{self.folder.run_of(row)}: {row['verdict_reason']}"

    def _gaps(self) -> Iterator[str]:
        if self.why_stopped:
            yield f"the sweep ended after {len(self.rows):,} of {self.planned:,} runs: {self.why_stopped}"

    def lines(self) -> Iterator[str]:
        """Yield the summary: the table, the runs that have not passed, and what to do next."""
        if self.rows:
            yield from sweep_lines(self.folder.tables.read("runs"), self.folder.tables.varied)
        yield from self._notes()

    def _notes(self) -> Iterator[str]:
        yield from self.notes
        for verdict in ("failed", "undecided"):
            rows = self._rows_with(verdict)
            for row in rows[:SHOWN_MAX]:
                yield f"{verdict.capitalize()}: {self._describe(row)}"
                if not is_provisional(row):
                    yield f"  {self.replay_command(self.folder.run_of(row))}"
            if rows[SHOWN_MAX:]:
                where = "runs.csv has" if self.is_kept else "--json lists"
                yield f"{len(rows) - SHOWN_MAX:,} more {verdict}: {where} them all."
        for gap in self._gaps():
            yield f"Not decided: {gap}."
        yield from self._next_steps()

    def _next_steps(self) -> Iterator[str]:
        if marked := sum(map(is_provisional, self.rows)):
            again = (
                "give the same command again, which keeps the other runs" if self.is_kept else "play it again"
            )
            yield f"{counted(marked, 'run')} gave no sound figures. Remove the cause above, and {again}."
            if self.world == "live":
                yield "If Shoal was late, free some cores, use less traffic, or play it on virtual time."
        elif self.why_stopped and self.is_kept:
            yield "Give the same command again to resume it."
        if not self.is_kept:
            yield "Nothing was saved. Add --keep FOLDER to get the CSV files and the plots, and to resume."

    @property
    def last_line(self) -> str:
        """The verdict, with the number of runs that have each."""
        counts = Counter(row["verdict"] for row in self.rows)
        parts = [f"{counts[word]:,} {word}" for word in EXIT_CODES if counts[word]]
        if unplayed := self.planned - len(self.rows):
            parts.append(f"{unplayed:,} not played")
        runs = counted(self.planned, "run")
        if not self.verdict:
            runs += f": {', '.join(parts)}"
        return verdict_line(self.verdict, f"{self.title} ({runs})")

    def as_json(self) -> dict[str, Any]:
        """Return the dict that the option --json prints."""
        counts = Counter(row["verdict"] for row in self.rows)
        failed = [(self.folder.run_of(row), row) for row in self._rows_with("failed")]
        return {
            **self.verdict.as_json(),
            "title": self.title,
            "world": self.world,
            "vary": self.folder.tables.varied,
            "planned": self.planned,
            "played": len(self.rows),
            "verdicts": {word: counts[word] for word in EXIT_CODES},
            "failures": [
                run._asdict() | {"text": row["verdict_reason"], "again": self.replay_command(run)}
                for run, row in failed
            ],
            "runs": list(self.folder.tables.read("runs")),
        }

    def as_junit(self) -> str:
        """Return JUnit XML with a suite for each point, and a case for each repetition."""
        suites: dict[str, list[JUnitCase]] = {}
        for row in self.rows:
            run, element = self.folder.run_of(row), _JUNIT_ELEMENTS[row["verdict"]]
            lines = [str(row["verdict_reason"]), self.replay_command(run)] if element else []
            suites.setdefault(describe_point(run.point), []).append(JUnitCase(str(run), None, element, lines))
        for gap in self._gaps():
            suites.setdefault("", []).append(JUnitCase(UNDECIDED, None, "error", [gap]))
        root = ElementTree.Element("testsuites")
        for point, cases in suites.items():
            name = f"{self.title} ({self.world}, sweep{point and f', {point}'})"
            root.append(build_test_suite(name, self.title, cases, None))
        return as_xml(root)

    def write_page(self) -> str:
        """Write the report and the plots into the folder, and return the report's HTML. Raises OSError."""
        notes = [line.strip() for line in self._notes()] if self.is_kept else [*self._gaps()]
        write_sweep_page(self.folder.tables, self.title, self.about, [self.last_line, *notes])
        return (self.folder.path / PAGE).read_text("utf-8")
