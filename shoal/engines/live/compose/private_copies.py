"""Gives the services of one start a private copy of each path of the user that they can write."""

import asyncio
import dataclasses
import os
import stat
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from shoal.cluster.folder_sync.client import FolderSync, SyncFailed
from shoal.docker.compose.binds import (
    Bind,
    binds_of,
    binds_to_protect,
    plan_copies,
    with_copy,
    with_synced_copies,
)
from shoal.docker.compose.databases import only_waits
from shoal.docker.compose.names import Model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.live.compose.copy_messages import (
    cannot_copy,
    gaps_of_sync,
    services_mounting,
    short_path,
)
from shoal.engines.live.compose.volume_copies import VolumeCopies
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.edge.oci.limitations import describe_foreign_owner, is_foreign
from shoal.node.keeper.sync_barrier import SYNC_SOCKET


@dataclass(frozen=True, slots=True)
class CopyPolicy:
    """What a run that starts its project several times knows about the user's folders."""

    sync: FolderSync
    """Outlasts the starts, so that a file from an earlier start does not count as hers."""
    tester: str = ""
    """The service in which her tests run."""
    private_folders: tuple[Path, ...] = ()
    """The mounted folders that are copies already."""


class PrivateCopies:
    """The copies of one start of a project."""

    def __init__(self, project: DeployableComposeProject, testbed: LiveTestbed, policy: CopyPolicy) -> None:
        self._testbed, self._policy = testbed, policy
        self.volumes = VolumeCopies(project, testbed)
        self.synced: dict[Path, Path] = {}
        """The copy of each path of the user that is kept in step with it."""
        self._synced_bytes = 0
        self._adding = asyncio.Lock()

    async def make(self) -> None:
        """Make the copies, except for those in `volumes` that each host fills. Raises Unsupported."""
        await self.volumes.copy_external_volumes()
        self._testbed.gaps().extend(self.volumes.gaps())
        if not self._testbed.mounts_real_files:
            return
        for source in self._paths_to_sync(self.volumes.project):
            await self._sync(source, self.binds)

    async def _sync(self, source: Path, binds: Sequence[Bind]) -> None:
        sync, barrier = self._policy.sync, self._testbed.directory / SYNC_SOCKET
        mounted = [bind.source for bind in binds if bind.source.is_relative_to(source)]
        try:
            filled = await asyncio.to_thread(sync.provide, source, mounted)
            await asyncio.to_thread(sync.listen, barrier)
        except (SyncFailed, OSError) as error:
            raise cannot_copy(binds, source, error) from None
        self.synced[source] = Path(filled["copy"])
        self._synced_bytes += filled["size"]
        self._testbed.sync_barrier, self._testbed.further_gaps = str(barrier), partial(gaps_of_sync, sync)

    async def add(self, service: str, paths: Sequence[Path]) -> list[str]:
        """Copy the paths that a container of the tests can write for a service, unless they have a copy.

        Return a note on each new copy. Raises Unsupported.
        """
        notes, sync = [], self._policy.sync
        binds = [Bind(service, path, "", is_writable=True) for path in paths]
        async with self._adding:
            private = (*self.synced, *(copy.source for copy in self.volumes.copies), sync.kept_in)
            for source in (copy.source for copy in plan_copies(paths)):
                if any(map(source.is_relative_to, private)):
                    continue
                self._testbed.gaps()  # collects the stale reads so far, since copying also reads her files
                with sync.ignoring_reads():
                    await self._sync(source, binds)
                notes.append(_describe_synced(source, service))
        return notes

    def redirect(self, mounts: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
        """Return the mounts of a container of the tests, so that they show no path that has a copy."""
        model: Model = {"services": {"tests": {"volumes": mounts}}}
        for copy in self.volumes.copies:
            model = with_copy(model, copy, covered=["tests"] if os.path.exists(copy.source) else [])
        # A later copy can lie around an earlier one, with which the services work.
        for source, synced in self.synced.items():
            model = with_synced_copies(model, {source: synced})
        return [*model["services"]["tests"]["volumes"]]

    def _paths_to_sync(self, project: DeployableComposeProject) -> list[Path]:
        """Return the paths that services can write. A container that only runs her tests is no service."""
        tester = self._policy.tester
        is_only_tests = tester in project.model["services"] and only_waits(project.model["services"][tester])
        tests = list(project.idle)
        if is_only_tests:
            tests.append(tester)
        sources = [
            bind.source
            for bind in binds_to_protect(project)
            if bind.service not in tests
            and not any(map(bind.source.is_relative_to, self._policy.private_folders))
        ]
        return [copy.source for copy in plan_copies(sources)]

    def project_with_copies(self, idle: tuple[str, ...]) -> DeployableComposeProject:
        """Return the project that mounts the copies, if the services ``idle`` only run her tests."""
        project = dataclasses.replace(self.volumes.project, idle=idle)
        needed = self._paths_to_sync(project)
        copies = {
            source: copy
            for source, copy in self.synced.items()
            if any(path.is_relative_to(source) for path in needed)
        }
        return dataclasses.replace(project, model=with_synced_copies(project.model, copies))

    @property
    def binds(self) -> list[Bind]:
        """The mounts that read from the user's paths, and whose new files arrive there."""
        return binds_of(self.volumes.project)

    @property
    def copied_bytes(self) -> int:
        """What the copies take on the disk."""
        return self._synced_bytes + self.volumes.copied_bytes

    def describe_copies(self) -> Iterator[str]:
        """Yield a note on each copy."""
        yield from self.volumes.notes
        for source in self.synced:
            yield _describe_synced(source, services_mounting(self.binds, source))
        yield from self.describe_ownerless_copies()

    def describe_ownerless_copies(self) -> Iterator[str]:
        """Yield the cause and the remedy for each copy that could not keep its owner."""
        for source in (*(copy.source for copy in self.volumes.copies), *self.synced):
            if os.path.isdir(source) and is_foreign(source) and not source.stat().st_mode & stat.S_IWOTH:
                yield f"the copy belongs to nobody: {describe_foreign_owner(source, 'own')}"

    def describe_real_mounts(self) -> Iterator[str]:
        """Yield a note on each path of the user that containers can still change."""
        private = (*self.synced, *self._policy.private_folders)
        real = [
            bind
            for bind in self.binds
            if bind.is_writable and not any(map(bind.source.is_relative_to, private))
        ]
        for source in dict.fromkeys(bind.source for bind in real):
            services = ", ".join(dict.fromkeys(bind.service for bind in real if bind.source == source))
            yield f"{services} can write to your real {short_path(source)}, also during faults"


def _describe_synced(source: Path, services: str) -> str:
    return f"a private copy of {short_path(source)} is mounted in {services}: only new files reach you"
