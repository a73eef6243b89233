"""Lists what a scenario needs from an engine, and what each engine offers."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Literal

from shoal.node.runtime import catalogue
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import DRAWN_ID_PREFIX
from shoal.scenario.schema.containers import ContainerOrServiceSpec
from shoal.scenario.schema.declared import all_programs, container_specs_for_targets, is_python, node_names
from shoal.scenario.schema.fault_steps import ClockSkewStep
from shoal.scenario.schema.host_fault_steps import StoreMemberLostStep
from shoal.scenario.schema.injections import skews_only_host_clocks
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.site_members import hosts_named
from shoal.scenario.schema.step_keys import expected_error_of, name_of, service_of
from shoal.scenario.schema.swarm_steps import UpdateServiceStep
from shoal.scenario.schema.topology import topology_of
from shoal.scenario.validation.data_folders import ADVICE, disk_fault_targets, targets_without_data_folders
from shoal.scenario.validation.limits import Key, Problem
from shoal.system.advice.suggestions import suggested_command

GUEST_NODES_MAX = 50
REAL_NODES_MAX = 250
"""The size of the largest live cluster (shoal/cluster/record.py)."""
type EngineName = Literal["simulator", "guest", "live"]


class EngineFeature(Enum):
    """A capability that only some engines offer.

    The value is its label in the table in docs/reference/experiments/engines.md.
    """

    PROJECT = "a Compose project"
    IMAGE = "an image that is not built in, such as `postgres`"
    VERSION = "a certain version of a built-in image, such as `nginx:1.27`"
    PROGRAMS = "a built-in image without stubs, such as `host` or `redis`"
    FILES = "`files` for another image than `python`"
    CAPABILITIES = "`cap_add`"
    READY_CLIENT = "a workload with `system`"
    DAMAGE = "`damage`"
    CRASHES = "`kill` with `point`, `power` or `disk`"
    STORE_MEMBERS = "`store-member-lost`"
    CLOCKS = "`clock-skew` for real programs"
    LOCAL = "`exec` with `local`"
    FINDING = "`finding`"
    NODES_BEYOND_GUEST = f"more than {GUEST_NODES_MAX} hosts"
    MANY_NODES = f"more than {REAL_NODES_MAX} hosts"
    WHOLE_DISK = "`disk` without a `data` folder"


_SIMULATED = frozenset({EngineFeature.MANY_NODES, EngineFeature.WHOLE_DISK})
OFFERS: dict[EngineName, frozenset[EngineFeature]] = {
    "simulator": _SIMULATED | {EngineFeature.NODES_BEYOND_GUEST},
    "guest": frozenset(EngineFeature)
    - _SIMULATED
    - {EngineFeature.LOCAL, EngineFeature.FINDING, EngineFeature.NODES_BEYOND_GUEST},
    "live": frozenset(EngineFeature) - _SIMULATED - {EngineFeature.CLOCKS},
}


@dataclass(frozen=True, slots=True)
class EngineRequirement:
    """An engine feature that a scenario requires.

    ``key`` is the path of the scenario entry that requires it, and ``reason`` is the explanation for the
    user.
    """

    feature: EngineFeature
    key: Key
    reason: str


def needs(scenario: Scenario) -> Iterator[EngineRequirement]:
    """Yield the engine features that a scenario needs, as far as they are known before the run."""
    if scenario.nodes > REAL_NODES_MAX:
        reason = f"{scenario.nodes} hosts are too many for one machine ({REAL_NODES_MAX} at most)"
        yield EngineRequirement(EngineFeature.MANY_NODES, ("nodes",), reason)
    elif scenario.nodes > GUEST_NODES_MAX:
        reason = f"{scenario.nodes} hosts are too many for the guest kernel ({GUEST_NODES_MAX} at most)"
        yield EngineRequirement(EngineFeature.NODES_BEYOND_GUEST, ("nodes",), reason)
    if scenario.finding:
        yield EngineRequirement(EngineFeature.FINDING, ("finding",), "its experiments run in real time")
    if scenario.compose:
        yield EngineRequirement(EngineFeature.PROJECT, ("compose",), "a Compose project has real programs")
    for number, traffic in enumerate(scenario.traffic):
        if traffic.system:
            reason = "a ready client needs real programs"
            yield EngineRequirement(EngineFeature.READY_CLIENT, ("traffic", number, "system"), reason)
    for key, name in needed_images(scenario):
        yield from _engine_requirements_of_image(key, name)
    for key, program in all_programs(scenario):
        if program.files and not is_python(program):
            yield EngineRequirement(
                EngineFeature.FILES, (*key, "files"), "in a simulation only the image python reads files"
            )
        if program.cap_add:
            yield EngineRequirement(
                EngineFeature.CAPABILITIES,
                (*key, "cap_add"),
                "most capabilities have no effect in a simulation",
            )
    for number, step in enumerate(scenario.timeline):
        key = "timeline", number, "do"
        if model.is_local_exec_step(step):
            yield EngineRequirement(
                EngineFeature.LOCAL, key, "a command on your own machine runs in real time"
            )
        if isinstance(step, model.DamageStep):
            yield EngineRequirement(
                EngineFeature.DAMAGE, key, "only the data folders of real programs can be damaged"
            )
        if isinstance(step, model.KillStep) and _needs_real_disk(step):
            yield EngineRequirement(
                EngineFeature.CRASHES,
                key,
                f"{EngineFeature.CRASHES.value} needs a real program's data folder",
            )
        if isinstance(step, StoreMemberLostStep):
            yield EngineRequirement(
                EngineFeature.STORE_MEMBERS, key, "the simulated store has no members that can be lost"
            )
    for number, chaos in enumerate(scenario.chaos):
        if chaos.disk == "ext4" or (chaos.containers and {"power-failure", "crash-point"} & {*chaos.kinds}):
            reason = f"{EngineFeature.CRASHES.value} needs a real program's data folder"
            yield EngineRequirement(EngineFeature.CRASHES, ("chaos", number), reason)
    for key, nodes, containers in disk_fault_targets(scenario):
        if names := targets_without_data_folders(scenario, nodes, containers):
            yield EngineRequirement(
                EngineFeature.WHOLE_DISK,
                key,
                f"real programs on {names[0]} notice no fault of a disk: {ADVICE}",
            )
    for key, nodes, containers in _clock_faults(scenario):
        if scenario.compose or any(
            map(_needs_real_container, container_specs_for_targets(scenario, nodes, containers))
        ):
            yield EngineRequirement(EngineFeature.CLOCKS, key, "real programs keep the clock of this machine")


def _needs_real_disk(step: model.KillStep) -> bool:
    """Return whether a kill must see every disk call. The simulator misses those of most C libraries.

    A kill of the common recipe makes do with the calls that it sees, also in a shrunk scenario.
    """
    is_drawn = step.optional and step.id.startswith(DRAWN_ID_PREFIX)
    return step.disk != "strict" or (bool(step.point or step.power) and not is_drawn)


def unmet_engine_requirements(scenario: Scenario, engine: EngineName) -> list[EngineRequirement]:
    """Return the features that a scenario requires but the given engine does not support."""
    return [need for need in needs(scenario) if need.feature not in OFFERS[engine]]


def simulator_problems(scenario: Scenario, instead: str = "") -> Iterator[Problem]:
    """Yield (path, message) for each part of a scenario that the simulator cannot run.

    ``instead`` is advice to append to each message. Unknown images and versions are not reported here: the
    simulator either substitutes a stub program, or fails when it creates the container.
    """
    instead = instead or f'use "{suggested_command("play")}", which starts a real cluster'
    for need in unmet_engine_requirements(scenario, "simulator"):
        if need.feature not in (EngineFeature.IMAGE, EngineFeature.VERSION, EngineFeature.CLOCKS):
            yield need.key, f"{need.reason}: {instead}"


def needed_images(scenario: Scenario) -> Iterator[tuple[Key, str]]:
    """Yield (path in the scenario, image name) for each image that must be available to run a scenario.

    An image that is not built in is left out if the scenario expects the step that uses it to fail.
    """
    images = [((*key, "image"), program.image) for key, program in all_programs(scenario)]
    for number, step in enumerate(scenario.timeline):
        if isinstance(step, UpdateServiceStep) and step.image:
            images.append((("timeline", number, "image"), step.image))
    for key, name in images:
        if (
            key[0] != "timeline"
            or catalogue.find_built_in_image(name)
            or not _expects_failure(scenario, int(key[1]))
        ):
            yield key, name


def stubbed_images(scenario: Scenario) -> tuple[str, ...]:
    """Return the scenario's images for which the simulator runs a stub instead of the real program.

    The `python` image without a version tag does not count as a stub.
    """
    names = set()
    for _, name in needed_images(scenario):
        image = catalogue.find_built_in_image(name)
        if image is not None and (image.is_simulated or _is_image_version_pinned(name)):
            names.add(name)
    return tuple(sorted(names))


def _engine_requirements_of_image(key: Key, name: str) -> Iterator[EngineRequirement]:
    image = catalogue.find_built_in_image(name)
    if image is None:
        yield EngineRequirement(EngineFeature.IMAGE, key, f'the simulator has no image "{name}"')
    elif not image.is_simulated and image.name != "python":
        yield EngineRequirement(
            EngineFeature.PROGRAMS,
            key,
            f'image "{image.name}" has real programs, a simulation has only Python',
        )
    elif _is_image_version_pinned(name):
        yield EngineRequirement(
            EngineFeature.VERSION, key, f'the simulator has only a built-in {image.name}, not "{name}"'
        )


def _is_image_version_pinned(image: str) -> bool:
    name, _, digest = image.partition("@")
    if digest:
        return digest not in catalogue.built_in_image_records()
    return name.rpartition("/")[2].partition(":")[2] not in ("", "latest", catalogue.TAG)


def _expects_failure(scenario: Scenario, number: int) -> bool:
    """Return whether the scenario expects step ``number``, or the tasks of that step's service, to fail."""
    step = scenario.timeline[number]
    if expected_error_of(step):
        return True
    service = name_of(step) or service_of(step) or None
    return any(
        later.task_error or later.running == 0 or later.update not in (None, "completed")
        for later in scenario.timeline[number:]
        if isinstance(later, model.ExpectStep) and later.service == service
    )


def _clock_faults(scenario: Scenario) -> Iterator[tuple[Key, tuple[str, ...], tuple[str, ...]]]:
    """Yield (key path, target nodes, target containers) for each fault that skews the clocks of programs."""
    for number, chaos in enumerate(scenario.chaos):
        if "clock-skew" in chaos.kinds:
            yield ("chaos", number, "do"), chaos.nodes, chaos.containers
    for number, step in enumerate(scenario.timeline):
        if isinstance(step, ClockSkewStep) and not skews_only_host_clocks(step):
            nodes = (
                () if step.containers else hosts_named(step.on, topology_of(scenario)) or node_names(scenario)
            )
            yield ("timeline", number, "do"), nodes, step.containers


def _needs_real_container(program: ContainerOrServiceSpec) -> bool:
    image = catalogue.find_built_in_image(program.image)
    return image is None or not (image.is_simulated or is_python(program))
