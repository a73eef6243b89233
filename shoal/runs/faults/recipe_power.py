"""Draws the seeds of the common recipe that cut the power of all members."""

from collections.abc import Iterator

from shoal.runs.faults.recipe import AFTER_WRITE_S, AT_ONCE_RATE, GAP_S, CommonRecipeFaultGenerator
from shoal.scenario.schema import model

OUTAGES = 4
"""Chance decides what each power failure leaves of unsynced data, so a single one proves little."""
WORK_S = (0.5, 2.0)
"""Bounds for how long the system works before the next power failure."""


class PowerFailureGenerator(CommonRecipeFaultGenerator):
    """Cuts the power of all members several times, soon after a confirmed write, and then mixes all faults.

    It takes the turns of the sweeps where crash points are excluded. Few of the mixed seeds would cut the
    power of all members at once, and only that shows whether a replicated store syncs its writes.
    """

    theme = "power failures"

    def _random_faults_from(self, begins: float) -> Iterator[model.AnyStep]:
        rng = self._rng
        for _ in range(OUTAGES):
            at = begins + rng.uniform(*WORK_S)
            after_write_s = 0.0 if rng.random() < AT_ONCE_RATE else rng.uniform(0.0, AFTER_WRITE_S)
            if not (failure := self._crash_of_all("power-failure", at + after_write_s)):
                break
            yield from self._wait_for_write_step(at)
            yield failure
            begins = failure.at + model.fault_duration_of(failure) + GAP_S
        yield from super()._random_faults_from(begins)
