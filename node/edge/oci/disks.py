"""Has the keeper mount a fault-injecting FUSE server (keeper/disk/) over each data folder's volume.

In the code, a "watched" volume is a volume that has such a FUSE mount.
"""

import asyncio
import contextlib
import socket
import sys
from pathlib import Path, PurePosixPath

from ...errors import Failed, InvalidParameter
from ...keeper.disk import copies, status
from ...keeper.disk.requests import MOUNTED, DiskRequestHandlers, check_fuse_device
from ...model.container import ContainerRecord
from ...model.mount import DATA_LABEL, VOLUMES_LABEL, MountPoint
from ..keeper_client.connection import KeeperClient, KeeperError

WATCHED_MAX = 64
"""The most watched volumes of a host. Each has a process."""


class DataFolderFuseMounter:
    """Mounts a fault-injecting FUSE file system over each of a node's volumes that holds a data folder.

    Once a volume has been used for a data folder, it is always mounted this way. ``directory`` is the node's
    directory.
    """

    def __init__(self, directory: Path) -> None:
        self._volumes = directory / "volumes"
        self._mounted: dict[Path, KeeperClient] = {}
        self._changing = asyncio.Lock()

    async def mount_known_data_volumes(self, keeper: KeeperClient, container: ContainerRecord) -> None:
        """Restore the FUSE mounts of a container's volumes that were previously used as data folders.

        Call this before accessing the volumes, because mounting applies any data loss from a power failure.
        """
        for mount in container.mounts:
            if (volume := self._local_volume_directory(mount)) is not None and (
                volume / status.DISK
            ).exists():
                await self._mount_despite_cancellation(keeper, volume)

    async def mount_data_folders(self, keeper: KeeperClient, container: ContainerRecord) -> None:
        """Mount a FUSE server for disk faults on each volume at or below a container's data folders.

        The container's label DATA_LABEL lists these folders. Raises NodeError.
        """
        for folder in filter(None, container.spec.labels.get(DATA_LABEL, "").split(":")):
            if not any(
                mount.destination == folder and self._local_volume_directory(mount)
                for mount in container.mounts
            ):
                raise InvalidParameter(
                    f"the data folder {folder} must be a plain volume: no bind mount, and no tmpfs"
                )
            for mount in container.mounts:
                if PurePosixPath(mount.destination).is_relative_to(folder) and (
                    volume := self._local_volume_directory(mount)
                ):
                    await self._mount_despite_cancellation(keeper, volume)
                    if copies.is_copy_wanted(self._volumes.parent):
                        await _copy_volume(keeper, volume, f"{container.name}{mount.destination}")
        if VOLUMES_LABEL in container.spec.labels:
            await self._mount_other_volumes(keeper, container)

    async def _mount_other_volumes(self, keeper: KeeperClient, container: ContainerRecord) -> None:
        """Watch the volumes that the label VOLUMES_LABEL asks for, as far as this host can."""
        names = container.spec.labels[VOLUMES_LABEL].split(":")
        for mount in container.mounts:
            volume = self._local_volume_directory(mount)
            if volume is not None and (mount.is_anonymous or mount.name in names):
                # The container starts anyway. A run then finds the volume's files among the unwatched ones.
                with contextlib.suppress(OSError, Failed):
                    check_fuse_device()
                    await self._mount_despite_cancellation(keeper, volume)

    def is_watched(self, mount: MountPoint) -> bool:
        """Return whether a FUSE server is mounted over a mount's volume."""
        return self._local_volume_directory(mount) in self._mounted

    async def unmount(self, volume: Path) -> None:
        """Unmount the FUSE server of a volume that is being removed, if it has one."""
        if (keeper := self._mounted.pop(volume, None)) is not None and not keeper.is_closed:
            await keeper.run_request(DiskRequestHandlers.unwatch, volume=str(volume))

    def shut_down(self) -> None:
        """Mark the volumes of all data folders as cleanly stopped, so that their unsynced changes survive."""
        for volume, keeper in self._mounted.items():
            try:
                if not (keeper.is_closed or status.pending_power_cut(volume)):
                    status.mark_clean_shutdown(volume)
            except OSError as error:
                sys.stderr.write(f"the volume {volume.name} may lose unsynced data: {error}\n")

    def _local_volume_directory(self, mount: MountPoint) -> Path | None:
        """Return the directory of a mount's volume; None for a bind mount, tmpfs or another node's volume."""
        volume = self._volumes / mount.name
        return volume if mount.name and mount.source == str(volume / "_data") and not mount.options else None

    async def _mount_despite_cancellation(self, keeper: KeeperClient, volume: Path) -> None:
        await asyncio.shield(
            self._mount_unless_mounted(keeper, volume)
        )  # a second server would wait for the first

    async def _mount_unless_mounted(self, keeper: KeeperClient, volume: Path) -> None:
        async with self._changing:
            if self._mounted.get(volume) is keeper and not status.pending_power_cut(volume):
                return
            self._mounted.pop(volume, None)
            if sum(owner is keeper for owner in self._mounted.values()) >= WATCHED_MAX:
                raise Failed(f"a host watches at most {WATCHED_MAX} data folders: remove some volumes first")
            try:
                await watch_volume(keeper, volume)
            except KeeperError as error:
                raise Failed(str(error)) from None
            self._mounted[volume] = keeper


async def _copy_volume(keeper: KeeperClient, volume: Path, name: str) -> None:
    try:
        await keeper.call_with_descriptors(
            DiskRequestHandlers.copy_volume, (), None, volume=str(volume), name=name
        )
    except KeeperError as error:  # the container must start all the same
        sys.stderr.write(f"the data folder {name} could not be copied: {error}\n")


async def watch_volume(keeper: KeeperClient, volume: Path) -> None:
    """Have the keeper mount a FUSE server over a volume, and wait until it has. Raises KeeperError."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with ours:
        with theirs:
            await keeper.call_with_descriptors(
                DiskRequestHandlers.watch, [theirs.fileno()], None, volume=str(volume)
            )
        ours.setblocking(False)
        answer = await asyncio.get_running_loop().sock_recv(ours, 4096)
    if answer != MOUNTED:
        reason = answer.decode(errors="replace") or "its server has ended: see keeper.log"
        raise KeeperError(f"the volume {volume.name} cannot be watched: {reason}")
