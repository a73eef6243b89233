"""The files of real containers and volumes. They are on disk; the keeper mounts and archives them."""

import asyncio
import errno
import os
import shutil
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping
from contextlib import aclosing
from dataclasses import dataclass
from pathlib import Path

from ...builtin_images.root_trees import MountableRootFileSystem
from ...errors import Failed, InvalidParameter, NotFound, Unavailable
from ...keeper.archives import KERNEL_FOLDERS, ContainerRootfsSpec
from ...keeper.machine_folders import NO_FOLDERS
from ...keeper.requests import FileRequestHandlers
from ...model.access import is_path_in_folders
from ...model.container import ContainerRecord
from ...model.mount import OUT_FOLDER, VolumeRecord
from ...model.processes import UnwatchedFiles
from ...model.times import parse_rfc3339
from ...runtime.runtime import Change, PathStat
from ..keeper_client.connection import KeeperClient, KeeperError
from .bind_sources import redirect_dev_shm
from .disks import DataFolderFuseMounter
from .out_folder import is_empty, own_out_folder
from .streams import read_pipe_chunks, write_input

NewKeeper = Callable[[], Awaitable[KeeperClient]]
FILE_CLOCK_LAG_S = 0.5
"""The times of files come from the kernel's coarse clock, which can be behind by several ticks."""


def _make_public_folder(directory: Path) -> None:
    """Make a folder that all users of a container can enter."""
    directory.mkdir(parents=True, exist_ok=True)
    directory.chmod(0o755)


class VolumeDirectoryManager:
    """Creates, removes and measures the directories of volumes (VolumeStorage in node/runtime/runtime.py)."""

    def __init__(self, keeper: NewKeeper, watched: DataFolderFuseMounter) -> None:
        self._keeper, self._watched = keeper, watched

    async def create(self, volume: VolumeRecord) -> None:
        place = Path(volume.mountpoint)
        try:
            await asyncio.to_thread(_make_public_folder, place)
        except OSError as error:
            raise Failed(
                f"create {volume.name}: error while creating volume data path '{place}': {error.strerror}"
            ) from None

    async def remove(self, volume: VolumeRecord) -> None:
        directory = Path(volume.mountpoint).parent
        await self._watched.unmount(directory)
        try:
            await (await self._keeper()).run_request(FileRequestHandlers.delete, directory=str(directory))
        except Unavailable:  # no program ever ran here, so all files belong to the user
            await asyncio.to_thread(shutil.rmtree, directory, ignore_errors=True)

    async def size_in_bytes(self, volume: VolumeRecord) -> int:
        try:
            return await (await self._keeper()).run_request(
                FileRequestHandlers.measure, directory=volume.source_directory
            )
        except Unavailable, KeeperError:
            return 0


@dataclass(slots=True, eq=False)
class RealContainerFiles:
    """Accesses a real container's files through the keeper, for `docker cp`, `diff` and `export`.

    It implements ContainerFileSystem (node/runtime/runtime.py).
    """

    container: ContainerRecord
    directory: Path
    """The container's own directory."""
    keeper: NewKeeper
    tree: Callable[[], Awaitable[MountableRootFileSystem]]
    """Finds the files of the image."""
    watched: DataFolderFuseMounter
    listeners: list[Callable[[], None]]
    process: int = 0
    """The PID of the container's main process; 0 while none runs."""

    async def _root_file_system_spec(self) -> ContainerRootfsSpec:
        await self.watched.mount_known_data_volumes(await self.keeper(), self.container)
        tree = await self.tree()
        binds = [(str(bind.source), bind.destination, True) for bind in tree.binds]
        if (out := own_out_folder(self.directory)).is_dir():
            binds.append((str(out), OUT_FOLDER, False))
        binds += [
            (mount.source, mount.destination, mount.read_only)
            for mount in redirect_dev_shm(self.container.mounts)
            if mount.source
            and mount.follows_links
            and not (mount.subpath or mount.host_path or mount.options)
        ]
        return {
            "directory": str(self.directory),
            "process": self.process,
            "layers": [str(layer) for layer in tree.layers],
            "machine": tree.machine_folders_for_keeper,
            "binds": binds,
        }

    async def stat(self, path: str) -> PathStat | None:
        found = await (await self.keeper()).run_request(
            FileRequestHandlers.describe, path=path, root=await self._root_file_system_spec()
        )
        return PathStat(*found) if found else None

    async def written_byte_count(self) -> int:
        return await (await self.keeper()).run_request(
            FileRequestHandlers.measure, directory=f"{self.directory}/upper"
        )

    async def stream_out_folder(self) -> AsyncGenerator[bytes]:
        own, container = own_out_folder(self.directory), self.container
        has_mount = any(is_path_in_folders(mount.destination, OUT_FOLDER) for mount in container.mounts)
        since_s = 0.0
        if own.is_dir() and not has_mount:
            if is_empty(own):  # as in most containers, so that case needs no process
                return
        elif await self.stat(f"{OUT_FOLDER}/.") is None:
            return
        else:
            # Older files are the image's or the user's.
            since_s = parse_rfc3339(container.created) - FILE_CLOCK_LAG_S
        async with aclosing(self.stream_tar_archive(f"{OUT_FOLDER}/.", since_s)) as pieces:
            async for piece in pieces:
                yield piece

    async def stream_tar_archive(self, path: str, since_s: float = 0.0) -> AsyncGenerator[bytes]:
        keeper, place = await self.keeper(), await self._root_file_system_spec()
        if not path and place["machine"]["paths"]:
            # `docker export` has what the image and the container put in /usr, but not the machine's files.
            place.update({"process": 0, "machine": NO_FOLDERS})
        read, write = os.pipe()
        os.set_blocking(read, False)
        packing = asyncio.get_running_loop().create_task(
            keeper.call_with_descriptors(
                FileRequestHandlers.archive, [write], None, path=path, packs=True, root=place, since_s=since_s
            )
        )
        try:
            await asyncio.sleep(0)  # let the task duplicate the descriptor first
            os.close(write)
            async for piece in read_pipe_chunks(read):
                yield piece
            await packing
        finally:
            os.close(read)
            packing.cancel()

    async def extract_archive(self, path: str, archive: AsyncIterator[bytes], user: str = "") -> None:
        keeper, place = await self.keeper(), await self._root_file_system_spec()
        read, write = os.pipe()
        os.set_blocking(write, False)
        unpacking = asyncio.get_running_loop().create_task(
            keeper.call_with_descriptors(
                FileRequestHandlers.archive, [read], None, path=path, packs=False, root=place, user=user
            )
        )
        try:
            await asyncio.sleep(0)
            os.close(read)
            try:
                async for piece in archive:
                    await write_input(write, piece)
            except BrokenPipeError:
                pass  # the keeper's response has the error
            finally:
                os.close(write)
            await unpacking
        except KeeperError as error:
            if error.number == errno.ENOENT:
                raise NotFound(f"Could not find the file {path}") from None
            if error.number == errno.ENOTDIR:
                raise InvalidParameter("extraction point is not a directory") from None
            raise Failed(f"cannot unpack into {path}: {error}") from None
        finally:
            unpacking.cancel()

    async def changes_from_image(self) -> Mapping[str, Change]:
        upper = f"{self.directory}/upper"
        tree = await self.tree()
        layers = [str(layer) for layer in tree.layers]
        return await (await self.keeper()).run_request(
            FileRequestHandlers.differences,
            upper=upper,
            layers=layers,
            machine=tree.machine_folders_for_keeper,
        )

    async def list_unwatched_files(self, container: ContainerRecord) -> UnwatchedFiles:
        mount_points = [mount.destination for mount in container.mounts]
        changed = [
            path
            for path, change in (await self.changes_from_image()).items()
            if change != "deleted" and not is_path_in_folders(path, *mount_points)
        ]
        mounts = [
            mount.destination
            for mount in container.mounts
            if mount.source
            and not (mount.read_only or mount.host_path or mount.options or self.watched.is_watched(mount))
            and not (mount.type == "bind" and is_path_in_folders(mount.source, *KERNEL_FOLDERS))
        ]
        listed: dict[str, dict[str, float]] = await (await self.keeper()).run_request(
            FileRequestHandlers.written_files,
            changed=changed,
            mounts=mounts,
            since_s=parse_rfc3339(container.created),
            root=await self._root_file_system_spec(),
        )
        started_ago_s = time.time() - parse_rfc3339(container.state.started)
        return UnwatchedFiles(
            ages_s=listed["ages_s"], unread_ages_s=listed["unread_ages_s"], started_ago_s=started_ago_s
        )

    async def delete_container_directory(self) -> None:
        """Have the keeper delete the container's directory, without waiting for it."""
        if self.directory.exists():
            (await self.keeper()).send_without_waiting(
                FileRequestHandlers.delete, directory=str(self.directory)
            )

    def files_to_save(self) -> Mapping[str, bytes]:
        """Return an empty mapping: a real container's files are on disk, so the node need not save them."""
        return {}

    def restore_saved_files(self, written: Mapping[str, bytes]) -> None:
        """Do nothing: a real container's files stay on disk, so the node need not restore them."""
