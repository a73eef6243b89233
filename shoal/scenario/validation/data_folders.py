"""Checks the `data` folders of a scenario, and adds them to the services of a Compose project.

On a live cluster only these folders lose unsynced data, and notice a `disk` step (node/keeper/disk/).
"""

import posixpath
from collections.abc import Iterator, Mapping
from typing import Any

from shoal.node.model.mount import DATA_LABEL
from shoal.scenario.schema import model
from shoal.scenario.schema.containers import Folders, ScenarioContainer, normalize_folder_paths

Key = tuple[str | int, ...]
ADVICE = "name its data folder in `data`"


def _containers(scenario: model.Scenario) -> Iterator[tuple[Key, str, ScenarioContainer]]:
    for name, container in scenario.containers.items():
        yield ("containers", name), name, container
    for number, step in enumerate(scenario.timeline):
        if isinstance(step, model.RunStep):
            yield ("timeline", number, "container"), step.name, step.container


def has_data_folders(scenario: model.Scenario) -> bool:
    """Return whether a scenario names a data folder."""
    return any(scenario.data.values()) or any(container.data for _, _, container in _containers(scenario))


def data_folder_problems(scenario: model.Scenario) -> Iterator[tuple[Key, str]]:
    """Yield (path in the file, error message) for each invalid data folder in a scenario."""
    if scenario.data and not scenario.compose:
        yield (
            ("data",),
            "it names the folders of a project's services: add compose, or put it into a container",
        )
    folders_by_key: dict[Key, Folders] = {("data", name): folders for name, folders in scenario.data.items()}
    folders_by_key |= {(*key, "data"): container.data for key, _, container in _containers(scenario)}
    for key, folders in folders_by_key.items():
        for folder in normalize_folder_paths(folders):
            if not folder.startswith("/") or not folder.strip("/") or {":", "$", "\0"} & {*folder}:
                yield (
                    key,
                    f'"{folder}" is no data folder: write an absolute path without : and $, as in /data',
                )


def disk_fault_targets(scenario: model.Scenario) -> Iterator[tuple[Key, tuple[str, ...], tuple[str, ...]]]:
    """Yield (key path, target nodes, target containers) for each disk fault in a scenario."""
    for number, chaos in enumerate(scenario.chaos):
        if {"slow-disk", "full-disk", "failing-disk"} & {*chaos.kinds}:
            yield ("chaos", number, "do"), chaos.nodes, chaos.containers
        elif {"power-failure", "crash-point"} & {*chaos.kinds}:
            yield ("chaos", number, "do"), (), chaos.containers
    for number, step in enumerate(scenario.timeline):
        if isinstance(step, model.DiskStep):
            nodes, containers = ((name,) if name else () for name in (step.node, step.container))
            yield ("timeline", number, "do"), nodes, containers
        if isinstance(step, model.DamageStep):
            yield ("timeline", number, "do"), (), (step.container,)
        if isinstance(step, model.KillStep) and (step.power or step.point):
            yield ("timeline", number, "do"), (), (step.container,) if step.container else step.containers


def targets_without_data_folders(
    scenario: model.Scenario, nodes: tuple[str, ...], containers: tuple[str, ...]
) -> list[str]:
    """Return the names among ``nodes`` and ``containers`` that are known to have no data folder."""
    if scenario.compose and scenario.data:  # checked again once the project is known
        return []
    having: set[str] = set()
    for _, name, container in _containers(scenario):
        if container.data:
            having.update((name, container.on))
    return [name for name in (*nodes, *containers) if name not in having and not (having and "=" in name)]


def service_data_folder_problems(
    services: Mapping[str, Any], data: Mapping[str, Folders]
) -> Iterator[tuple[Key, str]]:
    """Validate a scenario's `data` key against its Compose services, and yield (path, message) per error.

    Each service must exist, and only a volume or a bind mount may be at a data folder.
    """
    for name, folders in data.items():
        if name not in services:
            yield ("data", name), f'there is no service "{name}": the project has {", ".join(services)}'
        for mount in services.get(name, {}).get("volumes", ()):
            if _mount_target(mount) in normalize_folder_paths(folders) and mount["type"] not in (
                "volume",
                "bind",
            ):
                what = f"{name} has a {mount['type']} mount at {mount['target']}"
                yield ("data", name), f"{what}, which cannot be watched: mount a named volume there"


def data_folder_volumes(services: Mapping[str, Any], data: Mapping[str, Folders]) -> set[str]:
    """Return the named volumes that are the data folder of a service."""
    return {
        mount["source"]
        for other, folders in data.items()
        for mount in services.get(other, {}).get("volumes", ())
        if mount["type"] == "volume"
        and "source" in mount
        and _mount_target(mount) in normalize_folder_paths(folders)
    }


def data_folders_of_service(
    services: Mapping[str, Any], data: Mapping[str, Folders], name: str
) -> tuple[str, ...]:
    """Return a service's data folders, including its mounts of other services' data volumes."""
    watched = data_folder_volumes(services, data)
    shared = (
        _mount_target(mount) for mount in services[name].get("volumes", ()) if mount.get("source") in watched
    )
    return normalize_folder_paths((*normalize_folder_paths(data.get(name, ())), *shared))


def with_data_folders(service: Mapping[str, Any], folders: tuple[str, ...]) -> dict[str, Any]:
    """Return a Compose service definition in which ``folders`` are set up as data folders.

    The folders are listed in a container label, and each folder without a mount gets an anonymous volume.
    """
    if not folders:
        return dict(service)
    mounts = list(service.get("volumes", ()))
    mounted = {*map(_mount_target, mounts)}
    mounts += [{"type": "volume", "target": folder} for folder in folders if folder not in mounted]
    labels = {**service.get("labels", {}), DATA_LABEL: ":".join(folders)}
    return {**service, "volumes": mounts, "labels": labels}


def _mount_target(mount: Mapping[str, Any]) -> str:
    return posixpath.normpath(str(mount.get("target", "")))
