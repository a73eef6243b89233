"""Gives the seeds of the common recipe their themes: the network, crashes, or a mix of all faults.

A search of a few minutes plays only about ten seeds. So the themes take turns, and are not left to chance.
"""

import random

from shoal.runs.faults.recipe import (
    NETWORK,
    CommonRecipeFaultGenerator,
    may_hold_timeline,
)
from shoal.runs.faults.recipe_network import NetworkFaultGenerator
from shoal.runs.faults.recipe_power import PowerFailureGenerator
from shoal.runs.faults.recipe_sweep import CrashPointSweepGenerator
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import ScenarioChaos
from shoal.scenario.schema.roles import is_role
from shoal.scenario.validation.recipe_kinds import targets_by_fault_kind

SWEEP_PERIOD = 5
"""The seeds 0, 5, 10 and so on are sweeps, so a search begins with a sweep."""
CYCLE = 2 * SWEEP_PERIOD
NETWORK_SEEDS = (1, 3, 6, 7, 9)
"""The seeds of each cycle that are about the network."""


def recipe_for_seed(
    chaos: ScenarioChaos, scenario: model.Scenario, seed: int, rng: random.Random
) -> CommonRecipeFaultGenerator:
    """Return the generator that draws the faults of a seed."""
    reach = targets_by_fault_kind(chaos, scenario)
    generators = [CommonRecipeFaultGenerator] * CYCLE
    targets = {*chaos.nodes, *chaos.containers}
    has_members = len(targets) > 1 or bool(chaos.coordinators) or any(map(is_role, targets))
    if has_members and reach.keys() & NETWORK:
        for place in NETWORK_SEEDS:
            generators[place] = NetworkFaultGenerator
    if "crash-point" in reach and not any(map(is_role, reach["crash-point"])) and may_hold_timeline(scenario):
        generators[0] = generators[SWEEP_PERIOD] = CrashPointSweepGenerator
    elif "crash-point" in chaos.without and "power-failure" in reach and not any(map(is_role, targets)):
        generators[0] = generators[SWEEP_PERIOD] = PowerFailureGenerator
    cycles, place = divmod(seed, CYCLE)
    generator = generators[place]
    turn = cycles * generators.count(generator) + generators[:place].count(generator)
    return generator(chaos, scenario, rng, turn)
