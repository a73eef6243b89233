"""Draws the seeds of the common recipe that sweep the crash points."""

import random
from collections.abc import Iterator

from msgspec.structs import replace

from shoal.runs.faults.drawing import round_to_milliseconds
from shoal.runs.faults.recipe import (
    ARMING_S,
    CommonRecipeFaultGenerator,
)
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import RecipeKind, ScenarioChaos
from shoal.scenario.schema.values import Seconds

CALM_S = 2.0
"""How long a sweep lets the system run without faults, so that it has data to lose."""
ROUND_S, KILLS_IN_ROUND, ROUNDS_MAX = 0.6, 4, 250
ROUNDS_THAT_CRASH_ALL = (6, 13)
"""In these rounds, a cluster has to start from the files that the earlier crashes have left."""
UNTRIED_POINT = model.CrashPoint(sweep=True, within=Seconds(2.0))


class CrashPointSweepGenerator(CommonRecipeFaultGenerator):
    """Crashes once at each crash point. The run drops the kills that it does not need (tried_points.py).

    Each round waits for a write. Its first kill meets the running program, and the others its recovery.
    """

    theme = "crash points"

    def __init__(
        self, chaos: ScenarioChaos, scenario: model.Scenario, rng: random.Random, turn: int = 0
    ) -> None:
        if turn % 2:  # a power failure can undo the very state that does harm
            chaos = replace(chaos, without=(*chaos.without, "power-failure"))
        super().__init__(chaos, scenario, rng, turn)
        self.kinds = [kind for kind in self._reach if kind in ("power-failure", "crash-point")]
        if "command" in self._reach and self._command_can_trigger:
            self.kinds.append("command")

    def _random_faults_from(self, begins: float) -> Iterator[model.AnyStep]:
        chaos = self._chaos
        first_s = begins + min(CALM_S, (self._until_s - begins) / 2)
        round_s = max(ROUND_S, chaos.every[0], (self._until_s - first_s) / ROUNDS_MAX)
        lasts = Seconds(max(ARMING_S, chaos.lasts_s[0]))
        kind: RecipeKind = "power-failure" if "power-failure" in self.kinds else "kill"
        for number in range(max(1, int((self._until_s - first_s) / round_s))):
            at = round_to_milliseconds(first_s + number * round_s)
            target = self._rng.choice(self._reach["crash-point"])
            yield from self._wait_for_write_step(at)
            if (
                len(self._targets) > 1
                and number in ROUNDS_THAT_CRASH_ALL
                and (kill := self._crash_of_all(kind, at))
            ):
                yield kill
                continue
            for place in range(KILLS_IN_ROUND):
                crash = self._random_crash_without_target("crash-point", self.kinds, at, lasts)
                yield replace(crash, container=target, point=UNTRIED_POINT)
                if place == 0 and "command" in self.kinds:
                    yield self._command_step_for(target, at, Seconds())
