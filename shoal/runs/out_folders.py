"""Copies what containers have written to /out: at the end of a run, and before it would be lost."""

import asyncio
from collections import Counter
from collections.abc import Callable
from http import HTTPStatus
lazy import tarfile

from msgspec.structs import replace

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.mount import OUT_FOLDER
from shoal.scenario.results.run_files import ENTRIES_MAX, RunFile
from shoal.system.machine.spool import Quota, Spool
from shoal.system.machine.spooled_archive import entries_of
from shoal.testbed.interface import Testbed


class OutFolderCollector:
    """Holds the latest copy of each container's /out. ``is_down`` tells whether a host is dead or frozen."""

    def __init__(
        self, testbed: Testbed, docker: DockerClient, quota: Quota, is_down: Callable[[str], bool]
    ) -> None:
        self._testbed, self._docker, self._quota, self._is_down = testbed, docker, quota, is_down
        self._copies: dict[str, RunFile] = {}
        self._removals: Counter[str] = Counter()

    async def copy_before_removal(self, container: str) -> None:
        """Copy the folder of a container that is about to be removed. The next of its name gets a number."""
        await self._copy(container)
        self._removals[container] += 1

    async def copy_before_host_is_lost(self, node: str) -> None:
        """Copy the folders on a host that is about to be killed or frozen, and may not come back."""
        for name in [name for name, placed in self._docker.containers.items() if placed.node == node]:
            await self._copy(name, note=f"it was copied just before {node} went down")

    async def copy_all(self) -> list[RunFile]:
        """Copy the folders as they are now, and return all copies that have something to show."""
        await asyncio.gather(*map(self._copy, [*self._docker.containers]))
        copies = (self._copies[name] for name in sorted(self._copies))
        return [copy for copy in copies if copy.content.size or copy.content.loss or copy.note]

    async def _copy(self, container: str, note: str = "") -> None:
        node, removals = self._docker.containers[container].node, self._removals[container]
        name = f"{container}~{removals + 1}" if removals else container
        copy = RunFile("out", name, f"{OUT_FOLDER} of {container}", Spool(self._quota))
        if self._is_down(node):
            self._copies.setdefault(name, replace(copy, note=f"it could not be read, since {node} was down"))
            return
        if earlier := self._copies.pop(name, None):
            self._quota.left_bytes += earlier.content.size
        await self._download(node, container, copy.content)
        if copy.content.size:
            _check_archive(copy.content)
            copy = replace(copy, note=note)
        self._copies[name] = copy

    async def _download(self, node: str, container: str, archive: Spool) -> None:
        def receive(data: bytes) -> None:
            archive.append(data)
            if archive.loss:
                raise EngineApiError(archive.loss)

        try:
            call = api.containers.out_folder(container)
            call.result_of(await self._testbed.download(node, call.path, receive))
        except EngineApiError as error:
            if error.status != HTTPStatus.NOT_FOUND:  # a program with docker.sock can remove a container
                archive.loss = str(error)


def _check_archive(archive: Spool) -> None:
    """Record it as a loss if an archive cannot be unpacked whole."""
    try:
        for count, _ in enumerate(entries_of(archive), 1):
            if count > ENTRIES_MAX:
                archive.loss = archive.loss or f"it has more than {ENTRIES_MAX:,} files, so write fewer"
                return
    except tarfile.TarError as error:
        archive.loss = archive.loss or f"its copy is damaged ({error})"
