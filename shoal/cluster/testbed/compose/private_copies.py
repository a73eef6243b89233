"""Gives databases and data folders a private copy of the user's folders that they mount.

A copy is a volume of the run, so hosts share, watch and remove it like any other. A container fills it,
because that has the rights of the project's containers, on whichever machine its host runs.
"""

from __future__ import annotations

import asyncio
import dataclasses
import json
import os
import stat
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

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
from shoal.scenario.compose.names import NAME, PROJECT_LABEL
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.compose.volumes import Volume
from shoal.scenario.docker.client import error_message, ok
from shoal.scenario.worlds.testbed import Unsupported

POLL_S = 0.05
VOLUME_LABEL = "com.docker.compose.volume"
_COPY = """
if [ -e /from ]; then cp -a /from/. /to || exit; fi
for part; do [ -e "/to/$part" ] || mkdir -p "/to/$part" || exit; done
"""
"""The arguments are the parts that services mount. Like the source of a bind mount, they may be missing."""


class _CopyFailed(Exception):
    """A host could not fill a volume. The message is the error of the host or of `cp`."""


class PrivateCopies:
    """The copies of one deployment: those of the project's data folders, and of the binds ``databases``."""

    def __init__(
        self, project: DeployableComposeProject, databases: Sequence[Bind], testbed: LiveTestbed
    ) -> None:
        self._testbed, self._binds = testbed, binds_of(project)
        watched = [*binds_of_data_folders(project)]
        self._copies = plan_copies([*watched, *databases])
        self.shared_keys = [copy.key for copy in self._copies if not _binds_within(watched, copy)]
        """The copies that all hosts share, as they would share the user's folder."""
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
        self.project = dataclasses.replace(project, model=model)
        """The project that mounts the copies."""

    def describe_copies(self) -> Iterator[str]:
        """Yield a note on each path that is copied."""
        for copy in self._copies:
            services = ", ".join(dict.fromkeys(bind.service for bind in _binds_within(self._binds, copy)))
            yield (
                f"a private copy of {_short_path(copy.source)} is mounted in {services}, "
                "and deleted after the run"
            )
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

    async def fill_volumes(self, node: str, volumes: Mapping[str, Volume]) -> None:
        """Create the copies that a host stores. ``volumes`` are those of its file. Raises Unsupported."""
        for copy in self._copies:
            users, volume = self.project.services_mounting_volume(copy.key), volumes[copy.key]
            is_link = "driver_opts" in volume  # to the copy on another host
            if is_link or not any(node in self.project.hosts_of(name) for name in users):
                continue
            labels = {**volume.get("labels", {}), PROJECT_LABEL: NAME, VOLUME_LABEL: copy.key}
            try:
                await self._request(
                    node, "POST", "/volumes/create", {"Name": volume["name"], "Labels": labels}
                )
                await self._run_container(node, self._copying_container(node, copy, volume["name"]))
            except (_CopyFailed, OSError) as error:
                raise Unsupported(
                    f"{', '.join(users)} cannot get a private copy of {_short_path(copy.source)}: "
                    f"{_describe_unreadable_path(copy.source) or error}"
                ) from None

    def _copying_container(self, node: str, copy: PrivateCopy, volume: str) -> dict[str, Any]:
        mounts: list[dict[str, Any]] = [{"Type": "volume", "Source": volume, "Target": "/to"}]
        if self._testbed.hosts[node].connections is not None or kind_of(copy.source) != "missing":
            target = str("/from" / copy.source.relative_to(copy.root))
            mounts.append({"Type": "bind", "Source": str(copy.source), "Target": target, "ReadOnly": True})
        parts = [str(bind.source.relative_to(copy.root)) for bind in _binds_within(self._binds, copy)]
        return {
            "Image": "alpine:built-in",
            "Cmd": ["sh", "-c", _COPY, "sh", *parts],
            "Tty": True,  # so that its log is plain text
            "HostConfig": {"Mounts": mounts, "NetworkMode": "none", "Runtime": "crun"},
        }

    async def _run_container(self, node: str, body: Mapping[str, Any]) -> None:
        created = json.loads(await self._request(node, "POST", "/containers/create", body))
        path = f"/containers/{created['Id']}"
        try:
            await self._request(node, "POST", f"{path}/start")
            # A large folder takes longer than a single request may.
            while (state := json.loads(await self._request(node, "GET", f"{path}/json"))["State"])["Running"]:  # noqa: ASYNC110
                await asyncio.sleep(POLL_S)
            if state["ExitCode"]:
                said = await self._request(node, "GET", f"{path}/logs?stdout=1&stderr=1&tail=1")
                raise _CopyFailed(said.strip() or f"cp has ended with code {state['ExitCode']}")
        finally:
            await self._request(node, "DELETE", f"{path}?force=1")

    async def _request(self, node: str, method: str, path: str, body: object = None) -> str:
        if not ok(answer := await self._testbed.request(node, method, path, body)):
            raise _CopyFailed(error_message(answer))
        return answer.text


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
