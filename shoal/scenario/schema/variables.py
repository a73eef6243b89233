"""Chooses the values of a scenario's Compose `variables` for a seed."""

import itertools
import random
import re
from collections.abc import Iterator, Sequence

from shoal.scenario.schema.model import Scenario

SEEDS_IN_BLOCK = 4
"""So many seeds in a row share their values, and with them one deployed project in the guest kernel."""
VALUES_MAX = 50
"""The most values that all variables can have together. Compose reads the project once per value."""
_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_OF_THIS_MACHINE = re.compile(r"PATH|HOME|(DOCKER|COMPOSE)_.*")


def variable_values_for_seed(scenario: Scenario, seed: int) -> dict[str, str]:
    """Choose a value for each of a scenario's Compose variables, as determined by the seed.

    Four consecutive seeds share the same values. Rising seeds first go through each variable's values in the
    listed order. After that, each list is shuffled independently, so that all combinations come up.
    """
    chosen = {}
    for name, listed in scenario.variables.items():
        values = list(listed)
        round_number, place = divmod(seed // SEEDS_IN_BLOCK, len(values))
        if round_number:
            random.Random(f"{round_number}/variables/{name}").shuffle(values)
        chosen[name] = str(values[place])
    return chosen


def group_seeds_by_variable_values(scenario: Scenario, seeds: Sequence[int]) -> Iterator[Sequence[int]]:
    """Split seeds into consecutive blocks that share the same values of all variables."""
    if all(len({*map(str, values)}) == 1 for values in scenario.variables.values()):
        yield seeds
        return
    for _, block in itertools.groupby(seeds, lambda seed: variable_values_for_seed(scenario, seed)):
        yield list(block)


def is_permitted_variable(name: str) -> bool:
    """Return whether a scenario may pass a variable of this name to Compose."""
    return bool(_NAME.fullmatch(name)) and not _OF_THIS_MACHINE.fullmatch(name)


def variable_problems(scenario: Scenario) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield (path, message) for each error in `variables` that can be found without the Compose file."""
    if scenario.variables and not scenario.compose:
        yield ("variables",), "these are the variables of a Compose file: add compose"
    if sum(map(len, scenario.variables.values())) > VALUES_MAX:
        yield ("variables",), f"all variables together have at most {VALUES_MAX} values"
    for name, values in scenario.variables.items():
        if not _NAME.fullmatch(name):
            yield ("variables", name), "the name of a variable has only letters, digits and _"
        if _OF_THIS_MACHINE.fullmatch(name):
            yield ("variables", name), f"{name} would change how Compose runs on this machine: rename it"
        if not values or any("\0" in str(value) for value in values):
            yield ("variables", name), "write a list of numbers or texts without NUL, as in [50, 1000]"
