"""The disk of a simulated host, with its faults. Only synced data is sure to survive a power failure."""

import random
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from shoal.engines.simulator.kernel.container_files import (
    BindMount,
    ContainerDirectoryManager,
    DirectoryBackedFiles,
)
from shoal.engines.simulator.kernel.crash_points import DataFolderWatch
from shoal.engines.simulator.kernel.durability import UndoneChanges
from shoal.engines.simulator.kernel.folders import remove
from shoal.engines.simulator.kernel.fork_server import ForkServer
from shoal.engines.simulator.kernel.inodes import VirtualInodeTable
from shoal.engines.simulator.kernel.private_files import RootOnlyFileCopier
from shoal.node.errors import InvalidParameter
from shoal.node.model.container import ContainerRecord
from shoal.node.model.mount import DATA_LABEL
from shoal.node.programs.files import InMemoryFileSystem


@dataclass(slots=True, eq=False)
class DiskFault:
    """An injected fault that makes a simulated disk slow, full or failing.

    It affects only the named ``container``, or every container on the host if the name is empty.
    """

    container: str = ""
    delay_s: float = 0.0
    """The extra latency of each fsync."""
    error: int = 0
    """EIO for each write and fsync, ENOSPC for writes that need a new block, or 0."""
    hits: int = 0
    """The number of calls that this fault has delayed or failed."""
    parts: tuple[DiskFault, ...] = ()
    """The active faults that this one combines."""
    id: str = ""

    def count_affected_calls(self, calls: int = 1, *, is_delay: bool = False) -> None:
        """Record that disk faults have made ``calls`` system calls fail, or delayed them if ``is_delay``.

        This object combines all active disk faults of a container. Failures are counted for each fault that
        causes errors, and delays for each fault that slows the disk.
        """
        for part in self.parts:
            if part.delay_s if is_delay else part.error:
                part.hits += calls


HEALTHY = DiskFault()


class SimulatedDisk:
    """The disk of a simulated host: the files of users' Python programs, and the active disk faults.

    Its real directory is created only when the first such program needs it.
    """

    def __init__(self) -> None:
        self._folder: Path | None = None
        self._folders: ContainerDirectoryManager | None = None
        self.faults: dict[DiskFault, None] = {}
        """The active faults, as an ordered set."""
        self.inodes = VirtualInodeTable()
        self._private = RootOnlyFileCopier()
        self._watches: dict[str, DataFolderWatch] = {}
        self.last_losses: dict[str, dict[str, UndoneChanges]] = {}
        """What the host's last power failure has undone, by container and data folder."""

    def watch_of(self, container: str) -> DataFolderWatch:
        """Return the watch on the data folders of the container with this name."""
        return self._watches.setdefault(container, DataFolderWatch())

    def watch_data_folders(self, container: ContainerRecord) -> DataFolderWatch:
        """Return the watch for a Python program that starts in a container."""
        if DATA_LABEL not in container.spec.labels:
            self._watches.pop(container.name, None)  # that of an earlier container with this name
            return DataFolderWatch()
        watch, paths = self.watch_of(container.name), container.spec.labels[DATA_LABEL].split(":")
        watch.volumes = {
            mount.destination: mount.name
            for mount in container.mounts
            if mount.type == "volume" and mount.destination in paths
        }
        return watch

    def volume(self, name: str) -> DirectoryBackedFiles:
        """Return the files of a volume that a Python program has used."""
        assert self._folders is not None, "the program's start has made the folders"
        return self._folders.volume(name)

    def write_back(self) -> None:
        """Make all changes durable, as the kernel does after some time."""
        if self._folders is not None:
            self._folders.write_back()

    def combined_fault_for(self, container: str) -> DiskFault:
        """Return the combination of the active faults that affect the container with this name."""
        if not self.faults:
            return HEALTHY
        faults = tuple(fault for fault in self.faults if fault.container in ("", container))
        error = min((fault.error for fault in faults if fault.error), default=0)
        return DiskFault(container, sum(fault.delay_s for fault in faults), error, parts=faults)

    def move_files_to_disk(
        self,
        container: ContainerRecord,
        files: InMemoryFileSystem,
        server: ForkServer,
        wall: Callable[[], float],
    ) -> tuple[str, Sequence[BindMount]]:
        """Move a container's files from memory to this disk. Return its root directory and bind mounts.

        The returned paths are valid in the mount namespace of ``server``, the process that forks the
        programs. ``wall`` is the clock for file timestamps.
        """
        if self._folders is None:
            self._folders = ContainerDirectoryManager(self._ensure_disk_folder(server), server.hidden)
        root, mounted = self._folders.move_files_to_disk(container.id, container.mounts, files, wall)
        bind_mounts = [
            mount for original in mounted for mount in self._private.mounts_with_readable_copies(original)
        ]
        return server.path_seen_by_server(root), [
            replace(mount, source=server.path_seen_by_server(mount.source)) for mount in bind_mounts
        ]

    def copy_root_only_files(self, source: str, server: ForkServer) -> None:
        """Copy the files in ``source`` that only root can read, so that jailed programs can read them.

        Raises InvalidParameter if they cannot be copied.
        """
        try:
            self._private.refresh_readable_copies(
                source, lambda: Path(tempfile.mkdtemp(dir=self._ensure_disk_folder(server)))
            )
        except OSError as error:
            raise InvalidParameter(
                f"cannot copy the private files of {source} for programs: {error}"
            ) from None

    def has_root_only_file_copies(self, source: str) -> bool:
        """Return whether root-only files in the directory ``source`` were copied for programs to read."""
        return self._private.has_copies_from(source)

    def _ensure_disk_folder(self, server: ForkServer) -> Path:
        if self._folder is None:
            self._folder = server.new_folder()
        return self._folder

    def has_container_files(self, container: ContainerRecord) -> bool:
        """Return whether this disk holds a container's files, because a user's program has run in it."""
        return self._folders is not None and self._folders.has_container_files(container.id)

    def simulate_power_failure(self, rng: random.Random) -> None:
        """Simulate a power failure of the host: unsynced data may be lost or torn."""
        if self._folders is not None:
            by_volume = self._folders.simulate_power_failure(rng)
            self.last_losses = {
                container: {path: by_volume[volume] for path, volume in watch.volumes.items()}
                for container, watch in self._watches.items()
                if watch.volumes
            }

    def close(self) -> None:
        """Delete all files, at the end of the simulation."""
        if self._folder is not None:
            remove(self._folder)
        self._folder = self._folders = None
        self._private = RootOnlyFileCopier()
