"""Replaces a container by a new one: with empty volumes for `loses_files`, or with its named volumes."""

import asyncio
from pathlib import PurePosixPath
from typing import Any

from msgspec.structs import replace

from shoal.docker import api
from shoal.docker.api.call import typed
from shoal.docker.api.containers import Container
from shoal.docker.api.errors import EngineApiError
from shoal.docker.api.volumes import Volume
from shoal.docker.compose.binds import Bind, binds_of, binds_of_data_folders, declared_data_folders
from shoal.docker.compose.databases import DATA_FOLDERS
from shoal.docker.compose.names import PROJECT_LABEL
from shoal.docker.compose.placed import ComposeProjectOnHosts
from shoal.docker.compose.volumes import SHARED_LABEL
from shoal.docker.deployment.commands import TrackedContainer
from shoal.docker.deployment.mounts import mount_sources, storage_at
from shoal.docker.deployment.processes import read_processes
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.access import is_path_in_folders
from shoal.scenario.results.fault_effects import list_paths
from shoal.scenario.schema.containers import normalize_folder_paths
from shoal.scenario.schema.model import Scenario
from shoal.scenario.validation.data_folders import ADVICE
from shoal.testbed.interface import Testbed

FILES_SHOWN = 3
ANONYMOUS_LABEL = "com.docker.volume.anonymous"


def with_replaced_containers(scenario: Scenario, project: ComposeProjectOnHosts) -> Scenario:
    """Fill in the key `replace` of each `chaos` entry: its targets that are meant to keep files."""
    services = {bind.service for bind in binds_of_data_folders(project)}
    services |= {bind.service for bind in binds_of(project) if _is_meant_for_data(bind, project)}
    for name, service in project.services_in_dependency_order.items():
        mounts = [mount for mount in service.get("volumes", ()) if not mount.get("read_only")]
        if any(mount["type"] == "volume" and "source" in mount for mount in mounts):
            services.add(name)
    keeping = services | {name for service in services for name in project.containers_of(service)}
    entries = []
    for chaos in scenario.chaos:
        replaced = tuple(name for name in chaos.containers if name in keeping)
        is_open = chaos.replaced is None and chaos.uses_common_recipe
        entries.append(replace(chaos, replaced=replaced) if is_open and replaced else chaos)
    return replace(scenario, chaos=tuple(entries))


def _is_meant_for_data(bind: Bind, project: ComposeProjectOnHosts) -> bool:
    """Return whether a bind lies where a server usually has its data, or around a declared data folder."""
    declared = declared_data_folders(project, bind.service)
    return (
        bind.is_writable
        and not bind.source.is_file()
        and (
            is_path_in_folders(bind.target, "/data", *DATA_FOLDERS)
            or any(is_path_in_folders(folder, bind.target) for folder in declared)
        )
    )


class ContainerReplacer:
    """Replaces containers as `docker compose down` and `up` do.

    Of the containers that are replaced together, none starts before all are gone. Otherwise an old member
    could hand its data to a new one.
    """

    def __init__(self, testbed: Testbed, docker: DockerClient) -> None:
        self._testbed, self._docker = testbed, docker
        self._leaving: set[str] = set()
        self._all_gone = asyncio.Event()

    async def describe_files_at_risk(self, name: str) -> list[str]:
        """Return a note on the files that a container is writing, and that a new one will not have."""
        container = await read_processes(self._docker, name)
        if (inspected := await self._docker.try_inspect(name)) is None:
            return []
        files = dict.fromkeys(file for process in container.processes for file in process.written_files)
        lost = [
            file
            for file in files
            if storage_at(container.mount_point_of(file), inspected) not in ("volume", None)
        ]
        shown = list_paths(lost, len(lost), FILES_SHOWN)
        return [f"it was writing {shown}, outside its named volumes"] if lost else []

    async def replace_container(self, name: str) -> None:
        """Stop and remove a container with its anonymous volumes, and start one with the same settings.

        Raises EngineApiError.
        """
        node = self._docker.containers[name].node
        self._leaving.add(name)
        self._all_gone.clear()
        try:
            whole = await api.send(self._testbed, node, api.containers.inspect(name).whole())
            await self._docker.change_state(name, "stop")
            await self._docker.before_removal(name)
            await api.send(self._testbed, node, api.containers.remove(name, force=True, volumes=True))
        finally:
            self._leaving.discard(name)
            if not self._leaving:
                self._all_gone.set()
        await self._all_gone.wait()
        await api.send(self._testbed, node, api.containers.create(create_request_body(whole), name))
        await self._docker.change_state(name, "start")


async def recreate_with_empty_volumes(testbed: Testbed, docker: DockerClient, name: str) -> None:
    """Remove a container and its private volumes, and start a new container with the same settings.

    Raises EngineApiError, also if a mount in a data folder cannot be emptied, such as a bind mount. If the
    container has no declared data folders, every writable mount is assumed to hold data.
    """
    placed = docker.containers[name]
    node = placed.node
    whole = await api.send(testbed, node, api.containers.inspect(name).whole())
    volumes = await _private_volumes(testbed, name, placed, typed(whole, Container))
    placed.expected = False
    await api.send(testbed, node, api.containers.remove(name, force=True, volumes=True))
    for volume in volumes:
        await api.send(testbed, node, api.volumes.remove(volume.name, force=True))
        if PROJECT_LABEL in (volume.labels or {}):  # the others were anonymous
            await api.send(testbed, node, api.volumes.create(volume.name, volume.labels))
    await api.send(testbed, node, api.containers.create(create_request_body(whole), name))
    await docker.change_state(name, "start")
    placed.expected = placed.spec.restart in ("always", "unless-stopped")


async def _private_volumes(
    testbed: Testbed, name: str, placed: TrackedContainer, inspected: Container
) -> list[Volume]:
    """Return the writable volumes that only this container uses, and that are therefore safe to empty."""
    folders, volumes = normalize_folder_paths(placed.spec.data), []
    for mount in inspected.mounts:
        if not mount.is_writable or mount.type == "tmpfs":
            continue
        reason = "it is a bind mount"
        if mount.type == "volume":
            volume = await api.send(testbed, placed.node, api.volumes.inspect(mount.name))
            listing = api.containers.ps(ended=True, filters={"volume": [mount.name]})
            users = await api.send(testbed, placed.node, listing)
            labels = volume.labels or {}
            is_ours = labels.get(PROJECT_LABEL) == inspected.config.labels.get(PROJECT_LABEL)
            is_anonymous = ANONYMOUS_LABEL in labels and mount.name not in mount_sources(inspected)
            if len(users) > 1 or SHARED_LABEL in labels:
                reason = "another container mounts that volume, too"
            elif volume.options or not (is_ours or is_anonymous):
                reason = "that volume is external, or has driver_opts"
            else:
                volumes.append(volume)
                continue
        place = mount.destination
        if not folders or any(PurePosixPath(place).is_relative_to(folder) for folder in folders):
            advice = "" if folders else f". If its data are elsewhere, {ADVICE}"
            raise EngineApiError(f"{name} cannot lose its files in {place}: {reason}{advice}")
    return volumes


def create_request_body(inspected: Any) -> dict[str, Any]:
    """Return the body that creates a container like the one whose whole `docker inspect` is given."""
    own_name = inspected["Id"][:12]
    endpoints = {
        network: {
            "Aliases": [alias for alias in endpoint.get("Aliases") or () if alias != own_name],
            **{key: endpoint.get(key) for key in ("IPAMConfig", "Links", "DriverOpts")},
        }
        for network, endpoint in inspected["NetworkSettings"]["Networks"].items()
    }
    config, host = dict(inspected["Config"]), inspected["HostConfig"]
    if config["Hostname"] == own_name or host["NetworkMode"].startswith(("container:", "host")):
        config["Hostname"] = ""
    return {**config, "HostConfig": host, "NetworkingConfig": {"EndpointsConfig": endpoints}}
