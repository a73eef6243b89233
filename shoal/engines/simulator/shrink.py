"""Shrinks a scenario that fails in the simulator. Every candidate is played with the same seed."""

import math
from collections.abc import Generator

from shoal.engines.search.smaller_scenarios import AT_THE_END, ScenarioShrinker
from shoal.engines.simulator.play import play
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario

MARGIN_S = 1.0
"""How much later than the current scenario a candidate may fail."""


class SimulatorShrinker(ScenarioShrinker):
    """Shrinks a failing scenario in the simulator.

    To save time, each trial run stops shortly after the time at which the failure last occurred.
    """

    def _play_candidate(self, candidate: Scenario) -> Generator[Result]:
        is_judged_last = self._failure.kind in AT_THE_END or any(spec.model for spec in candidate.traffic)
        yield play(
            candidate, self.seed, until=math.inf if is_judged_last else self._failure.at + MARGIN_S
        ).result
