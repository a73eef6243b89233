"""Shrinks a scenario that fails in the guest kernel: it removes faults, and shortens the run.

Any change of a scenario changes the schedule from the start. So each candidate gets several seeds.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Generator, Sequence

from msgspec.structs import replace

from shoal.guest.experiment import Experiment
from shoal.guest.machine import STALLS_US
from shoal.judge.verdict import Finding
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import AnyStep, Scenario
from shoal.scenario.schema.planned import length_of
from shoal.scenario.schema.values import Seconds
from shoal.simulator.shrink import Shrinker, ended_by

SEEDS = 6
SECONDS_MAX = 600.0
SHORTEST_S = 1.0


class GuestShrinker(Shrinker):
    """Shrinks the scenario of a failed ``result``."""

    def __init__(self, experiment: Experiment, result: Result, emit: Callable[[str], None]) -> None:
        super().__init__(result.seed, result.failures[0], emit)
        self._experiment = experiment

    def _budget_s(self) -> float:
        return SECONDS_MAX

    def _passes(self) -> Sequence[Callable[[Scenario], Scenario]]:
        return self._without_steps, self._sooner

    def _attempts(self, scenario: Scenario) -> Generator[Result, None, None]:
        step = len(STALLS_US)  # these seeds stall threads alike
        seeds = range(self.seed, self.seed + SEEDS * step, step)
        self._emit(f"trying {len(scenario.timeline)} steps in {length_of(scenario):g} s, with {SEEDS} seeds")
        return self._experiment.explore(scenario, seeds)

    def _is_alike(self, failure: Finding) -> bool:
        """Another seed has other values and clients, so only the kind of failure counts."""
        return _kind(failure) == _kind(self._failure)

    def _without_steps(self, scenario: Scenario) -> Scenario:
        if scenario.timeline and self._still_fails(bare := _with_steps(scenario, [])):
            return bare
        steps = self._fewest(scenario.timeline, lambda some: _with_steps(scenario, some))
        # Only a scenario that was played is known to fail: even one that means the same is another run.
        return scenario if len(steps) == len(scenario.timeline) else _with_steps(scenario, steps)

    def _sooner(self, scenario: Scenario) -> Scenario:
        """End the run after its failure, or else after half of its time."""
        length = length_of(scenario)
        for end in sorted({math.ceil(self._failure.at), math.ceil(length / 2)}):
            steps = tuple(ended_by(end, step) for step in scenario.timeline if step.at < end)
            shorter = replace(scenario, timeline=steps, lasts=Seconds(end))
            if SHORTEST_S <= length_of(shorter) < length and self._still_fails(shorter):
                return shorter
        return scenario


def _with_steps(scenario: Scenario, steps: Sequence[AnyStep]) -> Scenario:
    """Return the scenario with other steps. It lasts as long as before, so that its workload does."""
    return replace(scenario, timeline=tuple(steps), lasts=Seconds(length_of(scenario)))


def _kind(failure: Finding) -> tuple[str, str, bool]:
    return failure.kind, failure.subject, bool(failure.operations)
