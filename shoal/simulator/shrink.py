"""Shrinks a scenario that fails with one seed to a minimal one.

It removes steps and other parts, and shortens and rounds times. Every candidate is played with the same seed,
and must fail in the same way (Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input",
2002).
"""

from __future__ import annotations

import math
import re
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing
from typing import TypeVar

from msgspec.structs import replace

from shoal.judge.verdict import Finding
from shoal.scenario.faults.chaos import drawn
from shoal.scenario.results.result import Result
from shoal.scenario.schema import model
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.rules import describe_rule
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.problems import problems
from shoal.simulator.play import play

PLAYS_MAX = 400
SECONDS_MAX = 150.0
"""The time budget for shrinking, in real time."""
MARGIN_S = 1.0
"""How much later than the current scenario a candidate may fail."""
SHORTEST_S = 0.001
"""No fault becomes shorter than this."""
ROUNDING_S = 0.002
AT_THE_END = ("recovery", "traffic")
"""These failures show only at the end of a run."""
_FIGURE = re.compile(r"[0-9a-f]{6,}|\d+(?:\.\d+)?")


Item = TypeVar("Item")


class Shrinker:
    """Shrinks one failing scenario. ``emit`` gets a progress line for each candidate that still fails."""

    def __init__(self, seed: int, failure: Finding, emit: Callable[[str], None]) -> None:
        self.seed = seed
        """The seed with which the smallest scenario so far fails."""
        self._failure = failure
        self._emit = emit
        self._plays = 0
        self._end = time.monotonic() + self._budget_s()

    def shrink(self, scenario: Scenario) -> Scenario:
        """Shrink until no candidate still fails, or the budget of runs or time is spent."""
        scenario = self._without_rest(drawn(scenario, self.seed))
        while True:
            before = scenario
            for smaller in self._passes():
                scenario = smaller(scenario)
            if scenario == before or self._is_over:
                return scenario

    def _budget_s(self) -> float:
        return SECONDS_MAX

    def _passes(self) -> Sequence[Callable[[Scenario], Scenario]]:
        return self._fewer_parts, self._shorter, self._rounder

    def _attempts(self, scenario: Scenario) -> Generator[Result, None, None]:
        """Yield the runs in which a candidate may fail."""
        until = math.inf if self._failure.kind in AT_THE_END else self._failure.at + MARGIN_S
        yield play(scenario, self.seed, until=until).result

    def _is_alike(self, failure: Finding) -> bool:
        return _alike(failure, self._failure)

    @property
    def _is_over(self) -> bool:
        return self._plays >= PLAYS_MAX or time.monotonic() > self._end

    def _without_rest(self, scenario: Scenario) -> Scenario:
        """Drop the steps after the failure, and the judge's rules that are not broken."""
        if self._failure.kind in AT_THE_END:
            return scenario
        rules = tuple(rule for rule in scenario.judge if describe_rule(rule) == self._failure.name)
        end = Seconds(round(self._failure.at + ROUNDING_S, 3))
        timeline = tuple(ended_by(end, step) for step in scenario.timeline if step.at < end)
        shorter = replace(scenario, timeline=timeline, judge=rules, watch={}, lasts=end)
        return shorter if self._still_fails(shorter) else scenario

    def _still_fails(self, scenario: Scenario) -> bool:
        if self._is_over or next(problems(scenario), None) is not None:
            return False
        self._plays += 1
        with closing(self._attempts(scenario)) as results:
            for result in results:
                if result.verdict.findings and self._is_alike(result.failures[0]):
                    self._failure, self.seed = result.failures[0], result.seed
                    self._emit(
                        f"{len(scenario.timeline)} steps, {scenario.nodes} nodes still fail the same way"
                    )
                    return True
        return False

    # -- fewer parts ------------------------------------------------------------------------------

    def _fewer_parts(self, scenario: Scenario) -> Scenario:
        for field in ("timeline", "traffic", "invariants"):
            parts = getattr(scenario, field)
            kept = self._fewest(parts, lambda some, f=field, s=scenario: replace(s, **{f: tuple(some)}))  # type: ignore[misc]
            scenario = replace(scenario, **{field: tuple(kept)})
        for field in ("watch", "services", "containers", "networks"):
            items = list(getattr(scenario, field).items())
            left = self._fewest(items, lambda some, f=field, s=scenario: replace(s, **{f: dict(some)}))  # type: ignore[misc]
            scenario = replace(scenario, **{field: dict(left)})
        while scenario.nodes > 1 and self._still_fails(replace(scenario, nodes=scenario.nodes - 1)):
            scenario = replace(scenario, nodes=scenario.nodes - 1)
        return scenario

    def _fewest(self, parts: Sequence[Item], made: Callable[[list[Item]], Scenario]) -> list[Item]:
        """Remove halves, quarters, and so on down to single parts, as long as the scenario still fails."""
        kept = list(parts)
        size = max(1, len(kept) // 2)
        while kept:
            at, before = 0, len(kept)
            while at < len(kept):
                rest = kept[:at] + kept[at + size :]
                if self._still_fails(made(rest)):
                    kept = rest
                else:
                    at += size
            if size == 1 and len(kept) == before:
                break
            size = max(1, size // 2)
        return kept

    # -- shorter and rounder ----------------------------------------------------------------------

    def _shorter(self, scenario: Scenario) -> Scenario:
        for number, step in enumerate(scenario.timeline):
            if not (duration := model.duration_of(step)):
                continue
            for halvings in range(1, 8):
                lasts = duration / 2**halvings
                changed = _changed(scenario, number, lasts=Seconds(round(lasts, 3)))
                if lasts < SHORTEST_S or not self._still_fails(changed):
                    break
                scenario = changed
        return scenario

    def _rounder(self, scenario: Scenario) -> Scenario:
        for number, step in enumerate(scenario.timeline):
            for field in ("at", "lasts", "within"):
                value = getattr(step, field, None)
                if value is None:
                    continue
                for rounder in _rounded(value):
                    changed = _changed(scenario, number, **{field: rounder})
                    if self._still_fails(changed):
                        scenario = changed
                        break
        return scenario


def ended_by(end: float, step: model.AnyStep) -> model.AnyStep:
    """Return the step, with its fault shortened so that it ends by ``end``."""
    if isinstance(step, FaultStep) and step.at + step.lasts > end:
        return replace(step, lasts=Seconds(round(end - step.at, 3)))
    return step


def _alike(one: Finding, other: Finding) -> bool:
    """Return whether two failures have the same kind, name and text, except for numbers.

    The text of a judge's finding is ignored: it names containers, which may differ between runs.
    """
    if (one.kind, one.name) != (other.kind, other.name):
        return False
    return one.kind == "judge" or _FIGURE.sub("0", one.text) == _FIGURE.sub("0", other.text)


def _rounded(value: float) -> Iterator[Seconds]:
    """Yield rounder values that are not longer, the roundest first."""
    for unit in (10, 1, 0.1, 0.01):
        rounder = math.floor(value / unit) * unit
        if rounder == value:
            return
        if rounder > 0:
            yield Seconds(round(rounder, 2))


def _changed(scenario: Scenario, number: int, **fields: object) -> Scenario:
    steps = list(scenario.timeline)
    steps[number] = replace(steps[number], **fields)
    return replace(scenario, timeline=tuple(steps))
