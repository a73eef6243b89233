"""The disk of one simulated host: a power failure leaves what programs have synced."""

from __future__ import annotations

import random
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from shoal.node.errors import InvalidParameter
from shoal.node.model.container import ContainerRecord
from shoal.node.programs.files import Files
from shoal.simulator.kernel.container_files import BindMount, HostFolders
from shoal.simulator.kernel.folders import remove
from shoal.simulator.kernel.fork_server import ForkServer
from shoal.simulator.kernel.inodes import Inodes
from shoal.simulator.kernel.private_files import PrivateFiles


@dataclass(slots=True, eq=False)
class DiskFault:
    """What is wrong with a disk, for one container or (without a name) for all."""

    container: str = ""
    delay_s: float = 0.0
    """So much longer takes each fsync."""
    is_full: bool = False
    hits: int = 0
    """The calls that it has delayed or refused."""
    parts: tuple[DiskFault, ...] = ()
    """The faults of which this is the sum."""

    def count(self, calls: int = 1) -> None:
        """Count calls that a full disk has refused, or else that a slow one has delayed."""
        for part in self.parts:
            if part.is_full or not self.is_full:
                part.hits += calls


HEALTHY = DiskFault()


class Disk:
    """It is empty, and costs nothing, until the first real program starts."""

    def __init__(self) -> None:
        self._folder: Path | None = None
        self._folders: HostFolders | None = None
        self.faults: dict[DiskFault, None] = {}
        """Those in force."""
        self.inodes = Inodes()
        self._private = PrivateFiles()

    def fault_of(self, container: str) -> DiskFault:
        """Return the sum of the faults that the container with this name notices."""
        if not self.faults:
            return HEALTHY
        faults = tuple(fault for fault in self.faults if fault.container in ("", container))
        delay_s, is_full = sum(one.delay_s for one in faults), any(one.is_full for one in faults)
        return DiskFault(container, delay_s, is_full, parts=faults)

    def lay_out(
        self, container: ContainerRecord, files: Files, server: ForkServer, wall: Callable[[], float]
    ) -> tuple[str, Sequence[BindMount]]:
        """Keep a container's files on this disk; return its root folder, and what else it mounts.

        The paths are those that the program's process finds. ``wall`` gives files their times.
        """
        if self._folders is None:
            self._folders = HostFolders(self._own_folder(server), server.hidden)
        root, mounted = self._folders.lay_out(container.id, container.mounts, files, wall)
        bind_mounts = [each for one in mounted for each in self._private.mounts(one)]
        return server.inside(root), [replace(one, source=server.inside(one.source)) for one in bind_mounts]

    def share(self, source: str, server: ForkServer) -> None:
        """Let programs read all of their folder on this machine. Raises InvalidParameter."""
        try:
            self._private.copy(source, lambda: Path(tempfile.mkdtemp(dir=self._own_folder(server))))
        except OSError as error:
            raise InvalidParameter(
                f"cannot copy the private files of {source} for programs: {error}"
            ) from None

    def has_copies(self, source: str) -> bool:
        """Whether programs see copies of private files of a folder."""
        return self._private.has(source)

    def _own_folder(self, server: ForkServer) -> Path:
        if self._folder is None:
            self._folder = server.new_folder()
        return self._folder

    def has(self, container: ContainerRecord) -> bool:
        """Whether a real program has run in a container."""
        return self._folders is not None and self._folders.has(container.id)

    def power_failed(self, rng: random.Random) -> None:
        """The host has died: what was not synced is lost, or cut in the middle."""
        if self._folders is not None:
            self._folders.power_failed(rng)

    def close(self) -> None:
        """Remove everything: the world has ended."""
        if self._folder is not None:
            remove(self._folder)
        self._folder = self._folders = None
        self._private = PrivateFiles()
