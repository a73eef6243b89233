"""Decides which kinds of fault of the common recipe can act on which targets of a scenario."""

from __future__ import annotations

from shoal.scenario.schema.chaos_kinds import RecipeKind, ScenarioChaos
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.roles import is_role
from shoal.scenario.validation.data_folders import has_data_folders
from shoal.scenario.validation.needs import unmet_engine_requirements


def targets_by_fault_kind(chaos: ScenarioChaos, scenario: Scenario) -> dict[RecipeKind, tuple[str, ...]]:
    """Return the kinds of fault that a `chaos` entry may draw, each with the targets that it can hit."""
    targets = tuple(dict.fromkeys(chaos.nodes or chaos.containers))
    with_data = tuple(
        name for name in targets if chaos.containers and container_has_data_folder(scenario, name)
    )
    has_roles = any(map(is_role, targets))
    has_peers = len(targets) > 1 or has_roles
    has_callers = any(
        source not in targets for traffic in scenario.traffic for source in traffic.source_containers
    )
    kinds: dict[RecipeKind, tuple[str, ...]] = {"pause": targets, "restart": targets, "slow-disk": with_data}
    for kind in chaos.also:
        kinds[kind] = with_data
    if chaos.nodes:
        kinds["power-failure"] = targets
    else:
        kinds["kill"] = targets
        if has_real_disks(scenario):
            kinds["power-failure"] = kinds["crash-point"] = with_data
    if has_peers:
        kinds["partition"] = kinds["one-way"] = targets
    if has_peers or has_callers:
        kinds["delay"] = kinds["loss"] = targets
    if len(targets) > 2 and not has_roles:
        kinds["bridge"] = targets
    if chaos.command:
        kinds["command"] = targets
    return {kind: names for kind, names in kinds.items() if names and kind not in chaos.without}


def disk_fault_coverage_notes(chaos: ScenarioChaos, scenario: Scenario) -> list[str]:
    """Return notes for the user on how the common recipe will test disks for a `chaos` entry.

    A note says that power failures can lose more data than on ext4, or that none will be generated.
    """
    if "power-failure" in chaos.without:
        return []
    if chaos.nodes and not unmet_engine_requirements(scenario, "simulator"):
        return ["power failures follow the strict disk model here, which can lose more than ext4"]
    if has_data_folders(scenario) and "power-failure" not in targets_by_fault_kind(chaos, scenario):
        return [
            f"the recipe draws no power failure or crash point for {', '.join(chaos.containers)}: "
            "name real containers that have `data`, or their hosts in `nodes`"
        ]
    return []


def has_real_disks(scenario: Scenario) -> bool:
    """Return whether a scenario has data folders and cannot run in the simulator, whose disks are virtual."""
    return has_data_folders(scenario) and bool(unmet_engine_requirements(scenario, "simulator"))


def container_has_data_folder(scenario: Scenario, container: str) -> bool:
    """Return whether a scenario names a data folder for a container, or for its Compose service."""
    if container in scenario.containers:
        return bool(scenario.containers[container].data)
    service, _, replica = container.rpartition("-")
    return container in scenario.data or ((replica.isdigit() or replica == "*") and service in scenario.data)
