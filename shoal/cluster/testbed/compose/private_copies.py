"""Gives databases and data folders a private copy of the user's folders that they mount.

A copy is a volume of the run, so hosts share, watch and remove it like any other. If it may get more than
a database's data, its files lie in a folder that outlasts the run (kept_copies.py).
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import os
import stat
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from shoal.cluster.testbed.compose.copy_containers import (
    EMPTY,
    FILL,
    KEEP_WRITTEN,
    CopyFailed,
    request,
    run_script,
)
from shoal.cluster.testbed.compose.kept_copies import KeptCopy
from shoal.cluster.testbed.testbed import LiveTestbed
from shoal.node.edge.keeper.source_paths import kind_of
from shoal.node.edge.oci.limitations import describe_foreign_owner, is_foreign
from shoal.scenario.compose.binds import (
    Bind,
    PrivateCopy,
    binds_of,
    binds_of_data_folders,
    plan_copies,
    with_copy,
)
from shoal.scenario.compose.data_mounts import DataMount
from shoal.scenario.compose.names import NAME, PROJECT_LABEL, run_name
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.compose.volumes import Volume, options_of_folder_volume
from shoal.scenario.compose.written_files import WrittenFiles
from shoal.scenario.worlds.testbed import Unsupported

VOLUME_LABEL = "com.docker.compose.volume"


class PrivateCopies:
    """The copies of one deployment: those of the project's data folders, and of the mounts ``found``."""

    def __init__(
        self, project: DeployableComposeProject, found: Sequence[DataMount], testbed: LiveTestbed
    ) -> None:
        self._testbed, self._binds, self._found = testbed, binds_of(project), found
        watched = [*binds_of_data_folders(project)]
        self._copies = plan_copies([*(bind.source for bind in watched), *(mount.copied for mount in found)])
        self._kept: dict[str, KeptCopy] = {}
        self._filled: list[tuple[str, KeptCopy]] = []
        """The kept copies that a host has begun to fill."""
        self.shared_keys: list[str] = []
        """The volumes that all hosts share, as they would share the user's folder."""
        self.copied_bytes = 0
        model = project.model
        for copy in self._copies:
            # Other hosts cannot see a data folder, and covering a missing folder would create it.
            owners = [bind.service for bind in _binds_within(watched, copy)]
            covered = [
                name
                for name in project.services_in_dependency_order
                if os.path.exists(copy.source) and not project.are_on_different_hosts((name, *owners))
            ]
            model = with_copy(model, copy, covered=covered)
            if owners:
                continue
            if (rules := WrittenFiles(copy, found, self._binds)).is_only_data:
                self.shared_keys.append(copy.key)
            else:
                self._kept[copy.key] = KeptCopy(rules)
        self.project = dataclasses.replace(project, model=model)
        """The project that mounts the copies."""

    def binds_that_may_write_files(self) -> list[Bind]:
        """Return the real mounts, and those of copies whose written files outlast the run."""
        kept = [bind for copy in self._kept.values() for bind in _binds_within(self._binds, copy.rules.copy)]
        of_servers = [
            mount.bind for mount in self._found if mount.is_whole and mount.data == mount.bind.source
        ]
        return [*binds_of(self.project), *(bind for bind in kept if bind not in of_servers)]

    def describe_copies(self) -> Iterator[str]:
        """Yield a note on each path that is copied."""
        for copy in self._copies:
            binds = [mount.bind for mount in self._found if mount.copied == copy.source]
            binds = [bind for bind in self._binds if bind in binds or bind.source.is_relative_to(copy.source)]
            fate = "and deleted after the run"
            if kept := self._kept.get(copy.key):
                fate = "and only the database's data in it is deleted after the run"
                if kept.rules.unknown:
                    fate = f"because it may hold a database's data. The copy lies in {kept.folder.parent}"
            services = ", ".join(dict.fromkeys(bind.service for bind in binds))
            yield f"a private copy of {_short_path(copy.source)} is mounted in {services}, {fate}"
        yield from self.describe_ownerless_copies()

    def describe_ownerless_copies(self) -> Iterator[str]:
        """Yield the cause and the remedy for each copy that could not keep its owner."""
        for source in (copy.source for copy in self._copies):
            if os.path.exists(source) and is_foreign(source):
                yield f"the copy belongs to nobody: {describe_foreign_owner(source, 'own')}"

    def describe_real_mounts(self) -> Iterator[str]:
        """Yield a note on each path of the user that containers can still change."""
        writers: dict[Path, dict[str, None]] = {}
        for bind in binds_of(self.project):
            if bind.is_writable:
                writers.setdefault(bind.source, {})[bind.service] = None
        for source, services in writers.items():
            yield f"{', '.join(services)} can write to your real {_short_path(source)}, also during faults"

    def kept_volumes(self, node: str) -> dict[str, Volume]:
        """Return the definitions of the kept copies that a host mounts, for its Compose file."""
        volumes: dict[str, Volume] = {}
        for key, kept in self._kept.items():
            if self._is_mounted_on(node, key) and self._is_on_this_machine(node):
                volumes[key] = {"name": run_name(key), "driver_opts": options_of_folder_volume(kept.folder)}
            elif self._is_mounted_on(node, key):
                volumes[key] = {"name": _lasting_volume(kept), "external": True}
        return volumes

    async def fill_volumes(self, node: str, volumes: dict[str, Volume]) -> None:
        """Create the copies that a host stores. ``volumes`` are those of its file. Raises Unsupported."""
        for copy in self._copies:
            try:
                if self._is_mounted_on(node, copy.key):
                    await self._fill(node, copy, volumes[copy.key])
            except (CopyFailed, OSError) as error:
                raise Unsupported(
                    f"{', '.join(self.project.services_mounting_volume(copy.key))} cannot get a private copy "
                    f"of {_short_path(copy.source)}: {_describe_unreadable_path(copy.source) or error}"
                ) from None

    async def _fill(self, node: str, copy: PrivateCopy, volume: Volume) -> None:
        kept, mounts = self._kept.get(copy.key), self._mount_of_original(node, copy)
        if kept and self._is_on_this_machine(node):
            if kept.folder.exists():  # another host has filled it
                return
            kept.create()
            mounts += _mounts_of_kept(kept)
        elif "driver_opts" in volume:  # a link to the copy on another host
            return
        else:
            labels = {**volume.get("labels", {}), PROJECT_LABEL: NAME, VOLUME_LABEL: copy.key}
            body = {"Name": volume["name"], "Labels": {} if kept else labels}
            await request(self._testbed, node, "POST", "/volumes/create", body)
            mounts.append({"Type": "volume", "Source": volume["name"], "Target": "/to"})
        if kept:
            self._filled.append((node, kept))
        parts = [str(bind.source.relative_to(copy.root)) for bind in _binds_within(self._binds, copy)]
        size_kb, _ = (await run_script(self._testbed, node, FILL, parts, mounts)).split()
        self.copied_bytes += int(size_kb) << 10
        if kept:
            kept.is_filled = True

    async def hand_over_written_files(self) -> list[str]:
        """Once the project is removed, return a note on each place where its written files are now."""
        notes = []
        while self._filled:
            node, kept = self._filled.pop(0)
            source = _short_path(kept.rules.copy.source)
            whole = f"the private copy of {source}, with all that was written to it, lies in"
            if not kept.is_filled:
                await self._discard_partial_copy(node, kept)
                continue
            if not self._is_on_this_machine(node):
                notes.append(f"{whole} the volume {_lasting_volume(kept)} of {node}")
                continue
            try:
                moved, staying = await self._hand_over(node, kept)
            except (CopyFailed, OSError) as error:
                notes.append(f"{whole} {kept.folder}, because Shoal could not sort its files: {error}")
                continue
            if moved:
                notes.append(
                    f"files that were written to the private copy of {source} are now in your folder"
                )
            if staying:
                notes.append(
                    f"files that were written to the private copy of {source} may be a database's data, "
                    f"so they have not changed your folder. They lie in {kept.folder} until you delete them"
                )
        return notes

    async def _discard_partial_copy(self, node: str, kept: KeptCopy) -> None:
        with contextlib.suppress(CopyFailed, OSError):  # the run already reports why the copy has failed
            if self._is_on_this_machine(node):
                await run_script(self._testbed, node, EMPTY, (), _mounts_of_kept(kept))
                kept.remove_empty_folders()
            else:
                await request(self._testbed, node, "DELETE", f"/volumes/{_lasting_volume(kept)}")

    async def _hand_over(self, node: str, kept: KeptCopy) -> tuple[int, int]:
        copy = kept.rules.copy
        mounts = [*self._mount_of_original(node, copy), *_mounts_of_kept(kept)]
        await run_script(self._testbed, node, KEEP_WRITTEN, (), mounts)
        return await asyncio.to_thread(kept.hand_over)

    def _mount_of_original(self, node: str, copy: PrivateCopy) -> list[dict[str, Any]]:
        if self._is_on_this_machine(node) and kind_of(copy.source) == "missing":
            return []
        target = str("/from" / copy.source.relative_to(copy.root))
        return [{"Type": "bind", "Source": str(copy.source), "Target": target, "ReadOnly": True}]

    def _is_mounted_on(self, node: str, key: str) -> bool:
        return any(node in self.project.hosts_of(name) for name in self.project.services_mounting_volume(key))

    def _is_on_this_machine(self, node: str) -> bool:
        return self._testbed.hosts[node].connections is None


def _mounts_of_kept(kept: KeptCopy) -> list[dict[str, Any]]:
    places = {"/to": kept.folder, "/listing": kept.listing}
    return [{"Type": "bind", "Source": str(source), "Target": target} for target, source in places.items()]


def _lasting_volume(kept: KeptCopy) -> str:
    """Return the name of a kept copy on another machine."""
    return f"shoal-kept-{kept.stamp}"


def _describe_unreadable_path(top: Path) -> str:
    """Name a path in a folder that no container can read, its owner and the remedy; "" if none is seen."""
    below = (Path(parent, name) for parent, folders, files in os.walk(top) for name in (*folders, *files))
    for path in filter(os.path.lexists, (top, *below)):
        if not path.lstat().st_mode & stat.S_IROTH and is_foreign(path):
            return describe_foreign_owner(path, "read", top)
    return ""


def _binds_within(binds: Sequence[Bind], copy: PrivateCopy) -> list[Bind]:
    return [bind for bind in binds if bind.source.is_relative_to(copy.source)]


def _short_path(path: Path) -> str:
    return f"./{path.relative_to(Path.cwd())}" if Path.cwd() in path.parents else str(path)
