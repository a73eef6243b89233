"""Tracks a search over many seeds: stops it at a failure or when time is up, and summarizes the results.

The caller supplies a generator that plays the runs, and which may choose each run from the results so far.
The search closes that generator when it stops.
"""

import math
import time
from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

import msgspec
from msgspec.structs import replace

from shoal.engines.search.failures import FailureSignature, bug_signature
from shoal.engines.search.replays import SeededRun
from shoal.judge.values import counted
from shoal.judge.verdict import EXIT_CODES
from shoal.node.model.gaps import Gap
from shoal.report.failures import AcceptanceTally
from shoal.report.operator import operator_lines
from shoal.report.seeds import VerdictTally
from shoal.scenario.results.assertions import AssertionTally
from shoal.scenario.results.coverage import Coverage
from shoal.scenario.results.failure_ids import failure_id
from shoal.scenario.results.fault_effects import count_faults_on_working_system, describe_fault_timing
from shoal.scenario.results.result import Result

GROUPS_MAX = 20
"""The number of distinct failures at which a search ends, since it keeps a whole run for each failure."""
SEEDS_KEPT = 10


@dataclass(frozen=True, slots=True)
class SearchOptions:
    """The options that decide when a search ends."""

    budget_s: float = math.inf
    """The budget in real seconds. The search ends with the first run that finishes after this time."""
    keeps_going: bool = False
    """Whether the search continues after a failure."""


@dataclass(slots=True)
class FailureGroup[RunT: SeededRun]:
    """A group of runs that have failed in the same way. Runs are grouped by their first finding."""

    first: RunT
    found_after_s: float
    count: int = 0
    seeds: list[int] = field(default_factory=list)
    """The seeds of the group's first runs, at most SEEDS_KEPT."""

    @property
    def id(self) -> str | None:
        """The id with which a scenario can accept this failure; None for a Maelstrom test or a set-up."""
        if not isinstance(self.first, Result) or self.first.has_failed_set_up:
            return None
        return failure_id(self.first.verdict.findings[0])

    @property
    def failure_description(self) -> str:
        """The line that describes this failure, taken from the first finding of the group's first run."""
        return self.first.verdict.findings[0].sentence.partition("\n")[0]


class SeedSearch[RunT: SeededRun]:
    """Counts the runs of a search over seeds, groups their failures, and decides when to stop.

    ``planned`` is the number of seeds, or None if only the time budget limits the search.
    """

    def __init__(
        self, planned: int | None, options: SearchOptions, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self.planned, self.options = planned, options
        self.runs = VerdictTally[RunT]()
        self.groups: dict[FailureSignature, FailureGroup[RunT]] = {}
        self.accepted = AcceptanceTally()
        self._untried: dict[str, None] = {}
        self.assertions = AssertionTally()
        self.coverage: Coverage | None = None
        """What the runs have covered, except the undecided ones."""
        self.failed_set_up: Result | None = None
        """The run whose system did not start. It ends the search, because the next seed would fare alike."""
        self.is_interrupted = False
        self.took_s = 0.0
        self._clock = clock
        self._undecided_seeds: list[int] = []
        self._faults = self._faults_on_working = 0

    def yield_runs_until_limit(self, runs: Generator[RunT]) -> Generator[RunT]:
        """Yield the results from ``runs`` and count them, until time is up or enough failures are found."""
        began = self._clock()
        with closing(runs):
            for run in runs:
                self.took_s = self._clock() - began
                self._count_run(run)
                yield run
                if self.took_s >= self.options.budget_s or self._has_enough_failures or self.failed_set_up:
                    return

    @property
    def _has_enough_failures(self) -> bool:
        return len(self.groups) >= (GROUPS_MAX if self.options.keeps_going else 1)

    def _count_run(self, run: RunT) -> None:
        self.runs.count_run(run)
        if findings := run.verdict.findings:
            group = self.groups.setdefault(bug_signature(findings[0]), FailureGroup(run, self.took_s))
            group.count += 1
            if len(group.seeds) < SEEDS_KEPT:
                group.seeds.append(run.seed)
        elif run.verdict.undecided and len(self._undecided_seeds) < SEEDS_KEPT:
            self._undecided_seeds.append(run.seed)
        if isinstance(run, Result):
            self.failed_set_up = run if run.has_failed_set_up else None
            self.accepted.count_run(run)
            self._untried |= dict.fromkeys(run.coverage.untried_lines() if run.coverage else ())
            self.assertions.merge_reports(run.assertions)
            on_working, faults = count_faults_on_working_system(run.faults)
            self._faults_on_working += on_working
            self._faults += faults
            if run.coverage and run.verdict.word != "undecided":
                self.coverage = self.coverage + run.coverage if self.coverage else run.coverage

    @property
    def run_count(self) -> int:
        """The number of runs so far."""
        return self.runs.counts.total()

    @property
    def other_failures(self) -> list[RunT]:
        """One example run for each distinct failure, except for the failure that was found first."""
        return [group.first for group in self.groups.values()][1:]

    def summary_lines(self, again: Callable[[RunT], str]) -> Iterator[str]:
        """Yield the lines of the search's summary for the user.

        ``again`` is a function that returns the shell command with which to repeat a run.
        """
        worst, opening = self.runs.worst_run, self.opening_lines()
        is_for_operator = isinstance(worst, Result) and any(workload.store for workload in worst.workloads)
        if is_for_operator:
            yield from opening
        text = str(self.runs)
        if self.planned is not None and self.run_count < self.planned:
            unplayed = self.planned - self.run_count
            text += f"; {unplayed} {'was' if unplayed == 1 else 'were'} not played"
        if self.is_interrupted:
            text += "; the search was interrupted"
        elif self.failed_set_up:
            text += f"; the system did not start with seed {self.failed_set_up.seed}, so the search has ended"
        elif len(self.groups) >= GROUPS_MAX:
            text += f"; a search ends at {GROUPS_MAX} different failures"
        elif self.took_s >= self.options.budget_s and self.run_count != self.planned:
            text += "; the budget is spent"
        yield f"{text} ({format_runs_per_hour(self.run_count, self.took_s)})."
        yield from self._untried
        if not is_for_operator:
            yield from opening
        yield from self.accepted.summary_lines()
        if self._faults:
            yield f"Over all seeds, {describe_fault_timing(self._faults_on_working, self._faults)}."
        if self.coverage and (self.options.keeps_going or not self.groups):
            yield from self.coverage.summary_lines()
        yield from self.assertions.summary_lines("no seed has reached")
        if self._undecided_seeds:
            yield f"Undecided seeds: {_format_seeds(self._undecided_seeds, self.runs.counts['undecided'])}."
        if self.options.keeps_going:
            for number, group in enumerate(self.groups.values(), start=1):
                seeds = _format_seeds(group.seeds, group.count)
                yield (
                    f"Failure {number}, with {counted(group.count, 'seed')} ({seeds}): "
                    f"{group.failure_description}"
                )
                yield f"  {again(group.first)}"
                if group.id:
                    yield f"  Its id for --accept: {group.id}"
        elif self.groups:  # its report comes only after a replay, which the user may interrupt
            yield describe_failed_seed(self.runs.worst_run)
            yield f"  {again(self.runs.worst_run)}"

    @property
    def gaps(self) -> list[Gap]:
        """What keeps the search from passing, although all its seeds have passed."""
        if self.coverage is None or self.is_interrupted or self.runs.counts["passed"] < self.run_count:
            return []
        return list(self.coverage.gaps_of_search())

    def opening_lines(self) -> list[str]:
        """Return the sentences for an operator, with which the summary of a store's search begins."""
        if not isinstance(worst := self.runs.worst_run, Result):
            return []
        if worst.passed and self.is_interrupted:  # the seeds that were cut short may have been failing
            return []
        if self.gaps:
            return []
        if worst.passed and self.coverage:
            return operator_lines(replace(worst, coverage=self.coverage))
        return operator_lines(worst)

    def as_json(self, again: Callable[[RunT], str]) -> dict[str, Any]:
        """Return the search's summary as a dict, which the option --json prints under the key "search".

        ``again`` is a function that returns the shell command with which to repeat a run.
        """
        return {
            "summary": self.opening_lines() if self.run_count else [],
            "planned": self.planned,
            "played": self.run_count,
            "verdicts": {word: self.runs.counts[word] for word in EXIT_CODES},
            "took_s": round(self.took_s, 3),
            "random_faults": self._faults,
            "met_working_system": self._faults_on_working,
            "coverage": msgspec.to_builtins(self.coverage),
            "unreached": [assertion.message for assertion in self.assertions.unreached_assertions()],
            "accepted": self.accepted.as_json(),
            "failures": [
                {
                    "id": group.id,
                    "kind": key.kind,
                    "text": group.failure_description,
                    "count": group.count,
                    "seeds": group.seeds,
                    "found_after_s": round(group.found_after_s, 3),
                    "again": again(group.first),
                }
                for key, group in self.groups.items()
            ],
        }


def describe_failed_seed(run: SeededRun) -> str:
    """Return the line that announces a failure before it is replayed."""
    first_line, _, _ = run.verdict.findings[0].sentence.partition("\n")
    return f"Seed {run.seed} has failed: {first_line}"


def _format_seeds(first_seeds: list[int], count: int) -> str:
    text = ", ".join(map(str, first_seeds))
    return text if count == len(first_seeds) else f"{text} and {count - len(first_seeds)} more"


def format_runs_per_hour(runs: int, seconds: float) -> str:
    """Format the speed of a search as runs per hour."""
    return f"{runs / max(seconds, 0.001) * 3600:,.0f} an hour"
