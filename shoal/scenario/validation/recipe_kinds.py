"""Decides which kinds of fault of the common recipe can act on which targets of a scenario."""

from msgspec.structs import replace

from shoal.scenario.schema.chaos_kinds import RecipeKind, ScenarioChaos
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.roles import is_role, listed_candidates
from shoal.scenario.validation.data_folders import has_data_folders
from shoal.scenario.validation.durability import watches_volumes
from shoal.scenario.validation.needs import unmet_engine_requirements

DISK_KINDS: dict[RecipeKind, str] = {"power-failure": "power failures", "crash-point": "crash points"}


def targets_by_fault_kind(chaos: ScenarioChaos, scenario: Scenario) -> dict[RecipeKind, tuple[str, ...]]:
    """Return the kinds of fault that a `chaos` entry may draw, each with the targets that it can hit.

    If the entry names hosts, its kills and crash points hit the containers on them that have data folders.
    """
    targets = tuple(dict.fromkeys(chaos.nodes or chaos.containers))
    with_data = tuple(
        name for name in targets if chaos.containers and container_has_data_folder(scenario, name)
    )
    has_roles = any(map(is_role, targets))
    has_peers = len(targets) > 1 or has_roles or bool(chaos.coordinators)
    has_callers = any(
        source not in targets for traffic in scenario.traffic for source in traffic.source_containers
    )
    kinds: dict[RecipeKind, tuple[str, ...]] = {"pause": targets, "restart": targets, "slow-disk": with_data}
    for kind in chaos.also:
        kinds[kind] = with_data
    if chaos.nodes:
        kinds["power-failure"] = targets
        hosts = hosts_of_data_containers(scenario)
        kinds["kill"] = kinds["crash-point"] = tuple(name for name, host in hosts.items() if host in targets)
    else:
        kinds["kill"] = targets
        kinds["power-failure"] = kinds["crash-point"] = with_data
    kinds["replace"] = chaos.replaced or ()
    if has_peers:
        kinds["partition"] = kinds["one-way"] = targets
    if has_peers or has_callers:
        kinds["delay"] = kinds["loss"] = targets
    if len(targets) > 2 and not has_roles:
        kinds["bridge"] = targets
    if chaos.command:
        kinds["command"] = targets
    return {kind: names for kind, names in kinds.items() if names and kind not in chaos.without}


def hosts_of_data_containers(scenario: Scenario) -> dict[str, str]:
    """Return the host of each container with a data folder; "" for a service that is spread over hosts."""
    hosts = {name: container.on for name, container in scenario.containers.items() if container.data}
    for service, folders in scenario.data.items():
        place = scenario.place.get(service, "node-1")
        if folders:
            hosts[service] = place if isinstance(place, str) else ""
    return hosts


def _candidates_of(target: str, scenario: Scenario) -> list[str]:
    """Return the containers that can have a role, or else the target itself."""
    if not is_role(target):
        return [target]
    watch = scenario.watch.get(target.partition("=")[0])
    names = watch.containers if watch else listed_candidates(target, scenario.watch)
    return [name for name in names if not is_role(name)]


def undrawn_disk_faults(scenario: Scenario) -> list[str]:
    """Return a sentence for each container with a data folder that the common recipe cannot crash.

    Kinds that the user has excluded, and entries that list their own kinds, need no remark.
    """
    recipes = [chaos for chaos in scenario.chaos if chaos.uses_common_recipe]
    wanted = [kind for kind in DISK_KINDS if any(kind not in chaos.without for chaos in recipes)]
    sentences = []
    for name in hosts_of_data_containers(scenario):
        lacking = [
            DISK_KINDS[kind]
            for kind in wanted
            if not any(_can_hit(chaos, kind, name, scenario) for chaos in scenario.chaos)
        ]
        if lacking:
            sentences.append(
                f"{name} has `data`, but gets no {' or '.join(lacking)}: "
                "list it in the `containers` of a `chaos` entry"
            )
    return sentences


def _can_hit(chaos: ScenarioChaos, kind: RecipeKind, name: str, scenario: Scenario) -> bool:
    """Return whether an entry can draw a kind of fault for a container or service, if the user lets it."""
    targets = targets_by_fault_kind(replace(chaos, without=()), scenario).get(kind, ())
    candidates = {candidate for target in targets for candidate in _candidates_of(target, scenario)}
    host = hosts_of_data_containers(scenario)[name]
    hosts = {host} if host else set(scenario.place[name])
    services = {candidate.rpartition("-")[0] for candidate in candidates} & scenario.data.keys()
    return name in candidates | services or not hosts.isdisjoint(candidates)


def disk_model_notes(chaos: ScenarioChaos, scenario: Scenario) -> list[str]:
    """Return a note if the recipe's power failures can lose more than ext4, without the user asking."""
    if chaos.disk or "power-failure" not in targets_by_fault_kind(chaos, scenario):
        return []
    if unmet_engine_requirements(scenario, "simulator"):
        return []
    return ["power failures follow the strict disk model here, which can lose more than ext4"]


def has_real_disks(scenario: Scenario) -> bool:
    """Return whether a scenario has watched volumes, and cannot run in the simulator with its own disks."""
    has_disks = has_data_folders(scenario) or watches_volumes(scenario)
    return has_disks and bool(unmet_engine_requirements(scenario, "simulator"))


def container_has_data_folder(scenario: Scenario, container: str) -> bool:
    """Return whether a scenario names a data folder for a container, or for its Compose service.

    For a role, each container that can have the role needs a data folder.
    """
    if is_role(container):
        candidates = _candidates_of(container, scenario)
        return bool(candidates) and all(container_has_data_folder(scenario, name) for name in candidates)
    if container in scenario.containers:
        return bool(scenario.containers[container].data)
    service, _, replica = container.rpartition("-")
    return container in scenario.data or ((replica.isdigit() or replica == "*") and service in scenario.data)
