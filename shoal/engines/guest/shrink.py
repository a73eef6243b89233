"""Shrinks a scenario that fails in the guest kernel, by removing faults and shortening the run.

Any change to a scenario also changes how threads interleave, which can hide the failure. So each smaller
scenario is tried with several seeds.
"""

import math
from collections.abc import Callable, Generator, Sequence

from msgspec.structs import replace

from shoal.engines.guest.experiment import Experiment
from shoal.engines.guest.snapshot_cache import SEED_PERIOD
from shoal.engines.search.smaller_scenarios import ScenarioShrinker, drop_faults
from shoal.scenario.results.causes import harm_of, suspects_of
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import KillStep, Scenario
from shoal.scenario.schema.planned import planned_duration_of

SEEDS = 6
SECONDS_MAX = 600.0
SHORTEST_S = 1.0


def seeds_likely_to_fail_alike(seed: int) -> list[int]:
    """Return the failing ``seed``, followed by a few other seeds that are likely to fail in the same way.

    With all of these seeds, the guest boots and deploys identically, and the random delays that it injects
    into threads have the same maximum length.
    """
    alike = range(seed % SEED_PERIOD, SEEDS * SEED_PERIOD, SEED_PERIOD)
    return [seed, *(other for other in alike if other != seed)][:SEEDS]


class GuestScenarioShrinker(ScenarioShrinker):
    """Shrinks a scenario that has failed in the guest kernel, trying each smaller one with several seeds."""

    def __init__(self, experiment: Experiment, result: Result, emit: Callable[[str], None]) -> None:
        super().__init__(result.seed, result.failures[0], emit)
        self._experiment, self._result = experiment, result

    def _first_guess(self, scenario: Scenario) -> Scenario:
        """Tie each kill to the crash point that it has reached, and try the known cause alone.

        Otherwise, removing a kill of a sweep would move all later kills to other points.
        """
        timeline, harm = list(scenario.timeline), harm_of(self._failure)
        effects = [effect for fault in suspects_of(self._result) for effect in fault.effects]
        for effect in effects:
            step = timeline[effect.step]
            if isinstance(step, KillStep) and step.point and step.point.sweep:
                hit = effect.point
                point = replace(step.point, when=hit.when, call=hit.call, file=hit.file) if hit else None
                timeline[effect.step] = replace(step, point=point)
        tied = replace(scenario, timeline=tuple(timeline))
        before_harm = [effect.step for effect in effects if effect.at <= harm.until]
        for kept in harm.steps, before_harm:
            candidate = drop_faults(tied, {*self._shrinkable_faults(tied)} - {*kept})
            if kept and candidate.timeline != scenario.timeline and self._still_fails(candidate):
                return candidate
        return scenario

    def _budget_s(self) -> float:
        return SECONDS_MAX

    def _shrink_passes(self) -> Sequence[Callable[[Scenario], Scenario]]:
        return self._remove_faults, self._shorten_run

    def _play_candidate(self, scenario: Scenario) -> Generator[Result]:
        return self._experiment.play_seeds(scenario, seeds_likely_to_fail_alike(self.seed))

    def _shorten_run(self, scenario: Scenario) -> Scenario:
        """Try to shorten the run, by ending it just after the failure or at half its length."""
        if any(traffic.latency or isinstance(traffic.may_lose, str) for traffic in scenario.traffic):
            return scenario  # a fault takes a larger share of a shorter run, also with a right program
        length = planned_duration_of(scenario)
        ends = {math.ceil(self._failure.at)}
        if not self._is_unmet_expectation(scenario):  # a right program needs its time for that
            ends.add(math.ceil(length / 2))
        for end in sorted(ends):
            shorter = self._truncate_scenario_at(scenario, end)
            if SHORTEST_S <= planned_duration_of(shorter) < length and self._still_fails(shorter):
                return shorter
        return scenario
