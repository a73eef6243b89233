"""Chooses the latencies of a simulated world from its seed.

With the default Timing, latencies are fixed, and the steps of a scenario happen exactly at the times in its
file. In a search, every seed above 0 draws its own. That reorders nearly simultaneous events, which exposes
races.
"""

import math
import random
from dataclasses import dataclass

from shoal.engines.simulator.transport import Latency

STORE = Latency(0.001, 0.0)
"""The latency of an operation on the swarm's store, unless it is drawn."""
INSTANT = Latency(0.0, 0.0)


@dataclass(frozen=True, slots=True)
class Timing:
    """The latencies of one simulation: of the network, the store, its watches, and the scenario's steps."""

    transport: Latency = Latency()  # noqa: RUF009 - a frozen value
    store: Latency = STORE
    """The round trip of each operation on the swarm's store."""
    watch: Latency = INSTANT
    """The time from a change of the store to each watch that sees it."""
    steps_s: float = 0.0
    """The maximum delay of a step of a scenario."""


def latencies_for_seed(seed: int) -> Timing:
    """Choose the latencies for a seed of a search."""
    if seed == 0:
        return Timing()
    rng = random.Random(f"{seed}/timing")
    return Timing(
        transport=_random_latency(rng, 0.000_02, 0.005),
        store=_random_latency(rng, 0.000_2, 0.02),
        watch=_random_latency(rng, 0.000_05, 0.05),
        steps_s=_random_log_uniform(rng, 0.001, 0.1),
    )


def _random_latency(rng: random.Random, least_s: float, most_s: float) -> Latency:
    floor_s = _random_log_uniform(rng, least_s, most_s)
    return Latency(floor_s, floor_s * rng.uniform(0.0, 4.0))


def _random_log_uniform(rng: random.Random, least: float, most: float) -> float:
    """Return a random number between ``least`` and ``most``, from a log-uniform distribution.

    The result is rounded, because the last digits of math.exp can differ between machines.
    """
    return round(math.exp(rng.uniform(math.log(least), math.log(most))), 7)
