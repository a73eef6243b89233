"""Manages the files of a `docker build` on this machine's disk."""

import asyncio
import errno
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from ...builder.dockerfile import InstructionError
from ...builtin_images.root_trees import MountableRootFileSystem
from ...errors import InvalidParameter, NotFound
from ...images.content import CachedBuildStep, FilesToCopyIntoImage, Folder, Notify, Permissions
from ...keeper.archives import ContainerRootfsSpec
from ...keeper.layer_requests import LayerRequestHandlers
from ...keeper.machine_folders import NO_FOLDERS
from ...model.image import ImageBaseAndLayers, Layer, digest_of
from ..keeper_client.connection import KeeperError
from .manifests import file_digest
from .workspace import DISK_FULL, ImageOperationWorkspace, resolve_file_within_folder

SMALL_FILE_BYTES_MAX = 1 << 20
LOCK_POLL_S = 0.1


@dataclass(frozen=True, slots=True)
class DiskBuildFileManager:
    """Manages a Docker build's files on disk: the build context, COPY and ADD, RUN mounts and the cache.

    It implements BuildFileManager (node/images/content.py).
    """

    work: ImageOperationWorkspace
    tree: Callable[[ImageBaseAndLayers], Awaitable[MountableRootFileSystem]]
    fetch: Callable[[str, Notify], AsyncIterator[bytes]]
    cache_prefix: str
    """Separates the cached steps and cache mounts of these builds from others."""

    async def unpack_context(self, archive: AsyncIterator[bytes]) -> Folder:
        return str(await self.work.unpack_stream(archive, "the build context"))

    def read(self, folder: Folder, path: str) -> bytes | None:
        file = resolve_file_within_folder(Path(folder), path)
        if file is not None and file.stat().st_size > SMALL_FILE_BYTES_MAX:
            raise InvalidParameter(f"{path} has more than {SMALL_FILE_BYTES_MAX} bytes")
        return None if file is None else file.read_bytes()

    def remove_from_context(self, folder: Folder, path: str) -> None:
        if (file := Path(folder, path)).parent.resolve().is_relative_to(Path(folder).resolve()):
            file.unlink(missing_ok=True)

    def write(self, name: str, data: bytes, mode: int) -> Folder:
        (file := self.work.new_folder() / name).write_bytes(data)
        file.chmod(mode)
        return str(file.parent)

    async def download(self, url: str, name: str, notify: Notify) -> tuple[Folder, str]:
        file = await self.work.save_stream_to_file(self.fetch(url, notify))
        digest = await file_digest(file)
        file.rename(file.parent / name).chmod(0o600)
        return str(file.parent), digest

    async def _root_file_system_spec(self, source: Folder | ImageBaseAndLayers) -> ContainerRootfsSpec:
        tree = (
            MountableRootFileSystem((Path(source),), ())
            if isinstance(source, str)
            else await self.tree(source)
        )
        return {
            "directory": str(self.work.new_folder()),
            "process": 0,
            "layers": [str(layer) for layer in tree.layers or [self.work.new_folder()]],
            "machine": tree.machine_folders_for_keeper,
            "binds": [(str(bind.source), bind.destination, True) for bind in tree.binds],
        }

    async def copy_without_ignored(self, folder: Folder, patterns: Sequence[str]) -> Folder:
        archive = Path(
            (await self.collect_matching_files(folder, ".", extracts=False, excludes=patterns)).archive
        )
        await self.work.extract_archive(
            archive, left := archive.with_name("left"), "the build context", is_layer=False
        )
        await asyncio.to_thread(archive.unlink)
        return str(left)

    async def collect_matching_files(
        self,
        source: Folder | ImageBaseAndLayers,
        pattern: str,
        *,
        extracts: bool,
        parents: bool = False,
        excludes: Sequence[str] = (),
        of_machine: bool = True,
    ) -> FilesToCopyIntoImage:
        place = await self._root_file_system_spec(source)
        if not of_machine:
            place.update({"machine": NO_FOLDERS, "binds": []})
        archive = f"{place['directory']}/selected"
        try:
            found = await self.work.run_keeper_request(
                LayerRequestHandlers.select_files,
                root=place,
                archive=archive,
                patterns=(pattern, list(excludes)),
                extracts=extracts,
                parents=parents,
            )
        except KeeperError as error:
            if error.number in (errno.ENOENT, errno.ENOTDIR):
                raise NotFound(str(error)) from None
            raise _as_build_error(error) from None
        return FilesToCopyIntoImage(archive, *found)

    async def copy_into_layer(
        self,
        onto: ImageBaseAndLayers,
        selections: Sequence[FilesToCopyIntoImage],
        destination: str,
        owner: str,
        mode: Permissions,
    ) -> Layer | None:
        directory = await self._copy_into_overlay(onto, selections, destination, owner, mode)
        return await self.work.commit_container_layer(directory, await self.tree(onto))

    async def _copy_into_overlay(
        self,
        onto: ImageBaseAndLayers,
        selections: Sequence[FilesToCopyIntoImage],
        destination: str,
        owner: str,
        mode: Permissions,
    ) -> Path:
        place = await self._root_file_system_spec(onto)
        try:
            await self.work.run_keeper_request(
                LayerRequestHandlers.copy_files,
                root=place,
                sources=[selection.archive for selection in selections],
                destination=destination,
                owner_and_mode=(owner, mode),
                is_file=any(selection.is_file for selection in selections),
            )
        except KeeperError as error:
            raise _as_build_error(error) from None
        return Path(place["directory"])

    async def prepare_bind_mount(self, selection: FilesToCopyIntoImage) -> str:
        overlay = await self._copy_into_overlay(ImageBaseAndLayers(), [selection], "/files", "", None)
        return f"{overlay}/upper/files"

    async def prepare_cache_mount(self, name: str, owner: str, mode: int, *, is_shared: bool) -> str:
        """Lock and return the directory for a `RUN --mount=type=cache`, creating it if necessary.

        Waits while another build holds a conflicting lock on the directory.
        """
        folder = self.work.store.folder_for_digest(
            "mount", digest_of(f"{self.cache_prefix}{(name, owner, mode)!r}".encode())
        )
        while not self.work.lock_directory(folder, is_exclusive=not is_shared):
            if folder.exists():
                await asyncio.sleep(LOCK_POLL_S)
            else:
                self.work.move_into_store(
                    await self._copy_into_overlay(ImageBaseAndLayers(), (), "/files/", owner, mode) / "upper",
                    folder,
                )
        return f"{folder}/files"

    def find_cached_step(self, key: str) -> CachedBuildStep | None:
        step = self.work.store.find_cached_step(self._prefixed_cache_key(key))
        return step if step and (step.layer is None or self.work.find_and_lock_layer(step.layer.id)) else None

    def save_step_in_cache(self, key: str, step: CachedBuildStep) -> None:
        self.work.store.cache_build_step(self._prefixed_cache_key(key), step)

    def _prefixed_cache_key(self, key: str) -> str:
        return digest_of(f"{self.cache_prefix}{key}".encode()) if self.cache_prefix else key


def _as_build_error(error: KeeperError) -> Exception:
    if error.number == errno.EROFS:
        return InstructionError(
            f"{error}. This built-in image can only read that folder of your machine: write to another"
        )
    return error if error.number in DISK_FULL else InstructionError(str(error))
