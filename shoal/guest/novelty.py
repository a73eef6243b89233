"""Steers a search towards the runs that have printed new kinds of log lines.

A new kind of line shows that a fault has led a program into code that no earlier run has reached.
An offspring of that run (scenario/schema/offspring.py) repeats it up to that fault, and draws other faults.

The offspring equals its parent until then, because its guest is given the parent's seed. Every guest asks the
host before each step whether to go on with another seed, and only the answer at the turn differs.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field

from shoal.guest.snapshots import root_of
from shoal.scenario.faults.chaos import drawn
from shoal.scenario.results.output_excerpt import line_pattern
from shoal.scenario.results.result import Line, Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.offspring import NUMBERS, PARENTS, TENTHS, Offspring, parent_of
from shoal.scenario.schema.targets import are_at_once
from shoal.scenario.schema.variant import Variant

EVERY = 4
"""One seed in so many gives way to an offspring. The others keep the search wide."""
PATTERNS_MAX = 50_000
LINES_MAX = 20_000
"""How many lines of a run are read."""


@dataclass(slots=True)
class _Lead:
    """The patterns that were first printed after one fault, and how many offspring it has had."""

    patterns: list[str] = field(default_factory=list)
    tries: int = 0


class Novelty:
    """Learns from the runs of one scenario, and chooses its next seeds."""

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self._runs_with: Counter[str] = Counter()
        self._leads: dict[tuple[int, int], _Lead] = {}
        """By the parent's seed and the fault's time, as in Offspring."""

    def learn(self, result: Result, lines: Sequence[Line]) -> None:
        """Count the kinds of lines of a run, and credit each new one to the random fault before it."""
        first_at = {line_pattern(line.what): line.at for line in reversed(lines[:LINES_MAX])}
        faults = self._faults(result)
        for pattern, at in first_at.items():
            if pattern not in self._runs_with:
                if len(self._runs_with) >= PATTERNS_MAX:
                    continue
                if earlier := bisect_right(faults, at, key=lambda fault: fault[0]):
                    key = result.seed, faults[earlier - 1][1]
                    self._leads.setdefault(key, _Lead()).patterns.append(pattern)
            self._runs_with[pattern] += 1

    def choose(self, seed: int) -> int:
        """Return the seed to play in place of ``seed``. It has the same root, and so the same snapshot."""
        if seed % EVERY != EVERY - 1:
            return seed
        self._leads = {key: lead for key, lead in self._leads.items() if root_of(key[0]) == root_of(seed)}
        if not self._leads:
            return seed
        (parent, tenths), lead = max(self._leads.items(), key=lambda entry: self._promise(entry[1]))
        lead.tries += 1
        return Offspring(parent, tenths, seed % NUMBERS).seed

    def _promise(self, lead: _Lead) -> float:
        """Rate a lead by how rare its lines have stayed: in the first runs, every line is new."""
        return sum(1 / self._runs_with[pattern] ** 2 for pattern in lead.patterns) / (1 + lead.tries)

    def _faults(self, result: Result) -> list[tuple[float, int]]:
        """Return when each random fault began, and its planned tenths; nothing if it can be no parent."""
        if result.seed >= PARENTS or result.verdict.findings:
            return []
        played = Variant.of(drawn(self._scenario, result.seed))
        steps = [(done.began, played.timeline[done.number]) for done in result.steps if not done.is_skipped]
        times = [(began, int(step.at * 10)) for began, step in steps if step.id in played.until]
        return sorted((began, tenths) for began, tenths in times if tenths < TENTHS)


def turn_of(scenario: Scenario, seed: int) -> int | None:
    """Return the number of the step at which an offspring leaves its parent's run; None for other seeds."""
    if not scenario.chaos or parent_of(seed) == seed:
        return None
    own, parents = drawn(scenario, seed).timeline, drawn(scenario, parent_of(seed)).timeline
    turn = 0
    while turn < min(len(own), len(parents)) and own[turn] == parents[turn]:
        turn += 1
    # Steps of one instant are done together, so no turn lies between them.
    while any(
        0 < turn < len(steps) and are_at_once(steps[turn - 1], steps[turn]) for steps in (own, parents)
    ):
        turn -= 1
    return turn
