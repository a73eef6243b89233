"""Makes the private copies that must be volumes: of data folders, external volumes and other machines' paths.

The copy of a data folder is removed with the project. The others stay on their hosts.
"""

import contextlib
import dataclasses
import os
from collections.abc import Iterator, Sequence
from typing import Any

from shoal.cluster.folder_sync.kept import RUNS_MAX, new_stamp
from shoal.docker import api
from shoal.docker.compose.binds import (
    Bind,
    PrivateCopy,
    binds_of,
    binds_of_data_folders,
    binds_to_protect,
    declares_no_data,
    plan_copies,
    with_copy,
)
from shoal.docker.compose.names import NAME, PROJECT_LABEL
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.compose.volumes import Volume
from shoal.engines.live.compose.copy_containers import CopyFailed, fill_volume, send
from shoal.engines.live.compose.copy_messages import cannot_copy, short_path
from shoal.engines.live.compose.host_volumes import hosts_with_volume
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.keeper.source_paths import kind_of
from shoal.node.model.gaps import Gap
from shoal.testbed.interface import Unsupported

VOLUME_LABEL = "com.docker.compose.volume"
KEPT_LABEL = "shoal.kept"
"""The label of a copy that outlasts its run. Its value is the same for all copies of that run."""


class VolumeCopies:
    """The copies of one start of a project."""

    def __init__(self, project: DeployableComposeProject, testbed: LiveTestbed) -> None:
        self._testbed, self._binds, self._stamp = testbed, binds_of(project), new_stamp()
        watched = [*binds_of_data_folders(project)]
        remote = [
            bind
            for bind in binds_to_protect(project)
            if not all(map(self._is_on_this_machine, project.hosts_of(bind.service)))
        ]
        self.copies = plan_copies(bind.source for bind in (*watched, *remote))
        self._kept_names: dict[str, str] = {}
        """The names of the volumes that outlast the run, by their keys."""
        self.notes: list[str] = []
        """Says of each copy what becomes of it."""
        self.copied_bytes = 0
        model = project.model
        for copy in self.copies:
            # Other hosts cannot see a data folder, and covering a missing folder would create it.
            owners = [bind.service for bind in _binds_within(watched, copy)]
            covered = [
                name
                for name in project.services_in_dependency_order
                if os.path.exists(copy.source) and not project.are_on_different_hosts((name, *owners))
            ]
            model = with_copy(model, copy, covered=covered)
            if not owners:
                self._kept_names[copy.key] = f"shoal-kept-{self._stamp}-{len(self._kept_names) + 1}"
        self.project = dataclasses.replace(project, model=model)
        """The project that mounts the copies."""

    async def copy_external_volumes(self) -> None:
        """Lead the project to copies of the external volumes that it can write. Raises Unsupported."""
        volumes = dict(self.project.model.get("volumes", {}))
        for key, volume in volumes.items():
            if not (volume.get("external") and self._is_written(key)):
                continue
            name, copy = volume["name"], f"shoal-kept-{self._stamp}-{key}"
            for node in (holders := await hosts_with_volume(self._testbed, name, ())):
                original = {"Type": "volume", "Source": name, "Target": "/from", "ReadOnly": True}
                try:
                    await self._fill_kept(node, copy, [original], ())
                except (CopyFailed, OSError) as error:
                    raise Unsupported(f"the external volume {name} cannot be copied: {error}") from None
            if holders:
                volumes[key] = {**volume, "name": copy}
                self.notes.append(
                    f"a private copy of the external volume {name} gets all changes: "
                    f"it is the volume {copy} of {', '.join(holders)}"
                )
        if volumes:
            self.project = dataclasses.replace(self.project, model={**self.project.model, "volumes": volumes})

    def _is_written(self, key: str) -> bool:
        return any(
            mount["type"] == "volume" and mount.get("source") == key and not mount.get("read_only")
            for name in self.project.services_mounting_volume(key)
            if not declares_no_data(self.project, name)
            for mount in self.project.model["services"][name].get("volumes", ())
        )

    def kept_volumes(self, node: str) -> dict[str, Volume]:
        """Return the definitions of the copies that outlast the run, for the Compose file of a host."""
        return {
            key: {"name": name, "external": True}
            for key, name in self._kept_names.items()
            if node in self._hosts_mounting(key)
        }

    async def fill_volumes(self, node: str, volumes: dict[str, Volume]) -> None:
        """Create the copies that a host stores. ``volumes`` are those of its file. Raises Unsupported."""
        for copy in self.copies:
            try:
                if node in self._hosts_mounting(copy.key):
                    await self._fill(node, copy, volumes[copy.key])
            except (CopyFailed, OSError) as error:
                raise cannot_copy(self._binds, copy.source, error) from None

    async def _fill(self, node: str, copy: PrivateCopy, volume: Volume) -> None:
        mounts = self._mount_of_original(node, copy)
        parts = [str(bind.source.relative_to(copy.root)) for bind in _binds_within(self._binds, copy)]
        services = ", ".join(self.project.services_mounting_volume(copy.key))
        mounted = f"a private copy of {short_path(copy.source)} is mounted in {services}"
        if copy.key in self._kept_names:
            await self._fill_kept(node, volume["name"], mounts, parts)
            self.notes.append(f"{mounted}, and gets all changes: it is the volume {volume['name']} of {node}")
        elif "driver_opts" not in volume:  # else it is a link to the copy on another host
            labels = {**volume.get("labels", {}), PROJECT_LABEL: NAME, VOLUME_LABEL: copy.key}
            self.copied_bytes += await fill_volume(self._testbed, node, volume["name"], labels, mounts, parts)
            if (note := f"{mounted} as a data folder, and deleted after the run") not in self.notes:
                self.notes.append(note)

    async def _fill_kept(
        self, node: str, name: str, mounts: Sequence[dict[str, Any]], parts: Sequence[str]
    ) -> None:
        await self._delete_oldest(node)
        try:
            await fill_volume(self._testbed, node, name, {KEPT_LABEL: self._stamp}, mounts, parts)
        except CopyFailed:
            await send(self._testbed, node, api.volumes.remove(name, force=True))
            raise

    async def _delete_oldest(self, node: str) -> None:
        kept = await send(self._testbed, node, api.volumes.ls({"label": [KEPT_LABEL]}))
        stamps = {volume.name: volume.labels[KEPT_LABEL] for volume in kept.volumes or () if volume.labels}
        newest = sorted({*stamps.values(), self._stamp})[-RUNS_MAX:]
        for name, stamp in stamps.items():
            if stamp not in (*newest, self._stamp):
                with contextlib.suppress(CopyFailed):  # a container of the user has it
                    await send(self._testbed, node, api.volumes.remove(name))

    def gaps(self) -> Iterator[Gap]:
        """Yield a gap for each path that services may share, but of which each host has its own copy."""
        for copy in self.copies:
            if copy.key in self._kept_names and len(self._hosts_mounting(copy.key)) > 1:
                what = f"each host has its own copy of {short_path(copy.source)}"
                yield Gap("lacking", what, "place the services that share files on one host")

    def _mount_of_original(self, node: str, copy: PrivateCopy) -> list[dict[str, Any]]:
        if self._is_on_this_machine(node) and kind_of(copy.source) == "missing":
            return []
        target = str("/from" / copy.source.relative_to(copy.root))
        return [{"Type": "bind", "Source": str(copy.source), "Target": target, "ReadOnly": True}]

    def _hosts_mounting(self, key: str) -> set[str]:
        services = self.project.services_mounting_volume(key)
        return {node for name in services for node in self.project.hosts_of(name)}

    def _is_on_this_machine(self, node: str) -> bool:
        return self._testbed.hosts[node].connections is None


def _binds_within(binds: Sequence[Bind], copy: PrivateCopy) -> list[Bind]:
    return [bind for bind in binds if bind.source.is_relative_to(copy.source)]
