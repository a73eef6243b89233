"""Decides when the clients of a workload make their operations.

On virtual time, an operation takes almost no time, but costs real CPU time. A short interval would therefore
make a seed expensive, and evenly spread operations would still never overlap. So there, a workload
without `every` or `rate` makes few operations, in bursts of several clients at once.
"""

import math
import random
from collections.abc import Collection
from dataclasses import dataclass

from shoal.databases.catalog import SYSTEMS
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.chaos_kinds import DRAWN_ID_PREFIX
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of
from shoal.scenario.workload_models.table import MODELS

RATES = (8.0, 12.0, 8.0, 30.0)
"""How many operations all workloads make in a virtual second. The seeds take these rates in turn."""
OPERATIONS_MIN = 600
"""A scenario without random faults is played once, so it gets this many operations even if it is short."""
TRANSACTION_FACTOR = 8
"""Anomalies of isolation need many transactions, rather than faults."""
BURST_SIZE = 3
"""How many clients take part in a burst, on average."""
SPREADS_S = (0.0, 0.002, 0.02)
"""The choices for how much later than its burst an operation may begin."""
SLOWED_S = 4.0
BACKOFF_S, BACKOFF_S_MAX = 0.5, 3.0


def interval_of_bursts(spec: ScenarioTraffic, scenario: Scenario, seed: int) -> float | None:
    """Return the mean seconds between a client's operations on virtual time; None for the usual pace."""
    if not spec.model or spec.every is not None or spec.rate is not None:
        return None
    rate = RATES[seed % len(RATES)]
    is_search = any(step.id.startswith(DRAWN_ID_PREFIX) for step in scenario.timeline)
    if not is_search:
        rate = max(*RATES, OPERATIONS_MIN / max(1.0, planned_duration_of(scenario)))
    if MODELS[spec.model].judges_isolation:
        rate *= TRANSACTION_FACTOR
    if spec.system and SYSTEMS[spec.system].has_one_writer and not spec.to:
        rate *= len(spec.source_containers)  # the clients of followers send almost nothing
    workload_count = sum(bool(traffic.model) for traffic in scenario.traffic)
    interval_s = round(workload_count * spec.client_count / rate, 3)
    if spec.recovery is not None:  # each client must try several times within that limit
        interval_s = min(interval_s, spec.recovery / 20)
    if is_search or interval_s > spec.every_s:
        return max(spec.every_s, interval_s)
    return None


@dataclass(slots=True)
class Pace:
    """The times of the operations of ``client_count`` clients. With an ``rng``, they come in bursts."""

    every_s: float
    client_count: int
    rng: random.Random | None = None
    slowed: Collection[str] = ()
    """The containers whose server keeps failing to start. Their clients try only every SLOWED_S seconds."""

    def first_time(self, number: int, now: float) -> float:
        """Return when the client with this number begins."""
        return now if self.rng else now + self.every_s * number / self.client_count

    def after_unknown_outcomes(self, count: int, due: float, now: float) -> float:
        """Postpone the next operation after ``count`` unknown outcomes in a row. Each costs a new client."""
        if self.rng is None or count < 2:
            return due
        return max(due, self.next_time(due, now + min(BACKOFF_S_MAX, (count - 1) * BACKOFF_S)))

    def next_time(self, due: float, now: float) -> float:
        """Return when a client's next operation is due. It begins the one that was ``due`` at ``now``."""
        if self.rng is None:
            return max(due + self.every_s, now)
        share = min(1.0, BURST_SIZE / self.client_count)
        period_s = self.every_s * share
        burst = math.floor(now / period_s + 1e-6) + 1
        while self.rng.random() > share:
            burst += 1
        return burst * period_s + self.rng.uniform(0.0, self.rng.choice(SPREADS_S))
