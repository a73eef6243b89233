"""Decides which kinds of fault of the common recipe can act on which targets of a scenario."""

from __future__ import annotations

from shoal.scenario.schema.chaos_kinds import RecipeKind, ScenarioChaos
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.roles import is_role


def recipe_kinds(chaos: ScenarioChaos, scenario: Scenario) -> dict[RecipeKind, tuple[str, ...]]:
    """Return the kinds that an entry may draw, each with the targets that it can hit."""
    targets = tuple(dict.fromkeys(chaos.nodes or chaos.containers))
    with_data = tuple(name for name in targets if chaos.containers and _has_data(scenario, name))
    has_roles = any(map(is_role, targets))
    has_peers = len(targets) > 1 or has_roles
    has_callers = any(source not in targets for traffic in scenario.traffic for source in traffic.sources)
    kinds: dict[RecipeKind, tuple[str, ...]] = {"pause": targets, "restart": targets, "slow-disk": with_data}
    if chaos.nodes:
        kinds["power-failure"] = targets
    else:
        kinds["kill"] = targets
    if has_peers:
        kinds["partition"] = kinds["one-way"] = targets
    if has_peers or has_callers:
        kinds["delay"] = kinds["loss"] = targets
    if len(targets) > 2 and not has_roles:
        kinds["bridge"] = targets
    if chaos.command:
        kinds["command"] = targets
    return {kind: names for kind, names in kinds.items() if names and kind not in chaos.without}


def _has_data(scenario: Scenario, container: str) -> bool:
    if container in scenario.containers:
        return bool(scenario.containers[container].data)
    service, _, replica = container.rpartition("-")
    return container in scenario.data or (replica.isdigit() and service in scenario.data)
