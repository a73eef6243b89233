"""Manages the temporary files and locks of one image pull, load or build.

Every new layer passes through here. Its archive is decompressed, hashed, and piped to the keeper, which
unpacks it into a temporary folder. An atomic rename into the layer store then shows it to all hosts.
"""

import asyncio
import contextlib
import errno
import fcntl
import hashlib
import os
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import Any

from shoal.system.linux import syscalls
from shoal.system.machine import durable_files

from ...builtin_images.root_trees import MountableRootFileSystem
from ...errors import Failed, InvalidParameter
from ...keeper.layer_requests import LayerRequestHandlers
from ...keeper.machine_folders import unchanged_folders
from ...keeper.messages import Request
from ...keeper.requests import FileRequestHandlers
from ...model.image import Layer
from ..keeper_client.connection import KeeperClient, KeeperError
from ..oci.streams import write_input
from .compression import BYTES_MAX, PIECE_BYTES, compression_of, read_chunks
from .store import LayerStore, StoredLayer, encode_store_file, lock

DISK_FULL = (errno.ENOSPC, errno.EDQUOT)


class ImageOperationWorkspace:
    """Holds the temporary files and the layer locks of one image pull, load or build.

    Its methods raise NodeError and OSError.
    """

    def __init__(self, store: LayerStore, keeper: KeeperClient) -> None:
        self.store = store
        self._keeper = keeper
        self._locks: dict[Path, int] = {}
        self._root: Path | None = None
        self._count = 0
        self._requests: set[asyncio.Future[Any]] = set()

    def lock_directory(self, folder: Path, *, is_exclusive: bool = False) -> bool:
        """Take a flock on a directory, and hold it until this workspace is closed.

        Returns False if the directory no longer exists, or if somebody else holds a conflicting lock.
        """
        if folder not in self._locks and (opened := lock(folder, is_exclusive=is_exclusive)) is not None:
            self._locks[folder] = opened
        return folder in self._locks

    def new_folder(self) -> Path:
        """Make an empty folder for temporary files."""
        while self._root is None or not self.lock_directory(
            self._root
        ):  # another host took it for a leftover
            (root := self.store.new_temporary_path()).mkdir()
            self._root = root
        self._count += 1
        (folder := self._root / str(self._count)).mkdir()
        return folder

    def find_and_lock_layer(self, identity: str) -> Layer | None:
        """Return a stored layer and lock it against deletion; None if it is missing."""
        return (
            self.store.read(identity).layer
            if self.lock_directory(self.store.folder_for_digest("layer", identity))
            else None
        )

    def locked_layers(self) -> list[str]:
        """Return the digests of the layers that this operation has used or created."""
        names = (folder.name for folder in self._locks if folder.parent == self.store.root)
        return [name.replace("layer-", "sha256:") for name in names if name.startswith("layer-")]

    async def run_keeper_request[**P, T](
        self, request: Request[T, P], /, *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Send a request to the keeper, and wait for the result without a timeout.

        The request runs to its end even if the calling task is cancelled.
        """
        return (await asyncio.shield(self._start_keeper_request(request, (), *args, **kwargs)))[0]

    def _start_keeper_request[**P, T](
        self, request: Request[T, P], fds: Sequence[int], /, *args: P.args, **kwargs: P.kwargs
    ) -> asyncio.Task[tuple[T, list[int]]]:
        task = asyncio.create_task(self._keeper.call_with_descriptors(request, fds, None, *args, **kwargs))
        self._requests.add(task)
        for fd in fds:
            asyncio.get_running_loop().call_soon(os.close, fd)  # by then, the request has a copy
        return task

    async def save_stream_to_file(self, pieces: AsyncIterator[bytes]) -> Path:
        """Write a stream to a temporary file, and return its path."""
        with (path := self.new_folder() / "file").open("wb") as file:
            async for piece in pieces:
                if file.write(piece) and file.tell() > BYTES_MAX:
                    raise InvalidParameter(f"more than {BYTES_MAX >> 30} GiB are refused")
        return path

    async def extract_archive(self, archive: Path, folder: Path, what: str, *, is_layer: bool) -> Layer:
        """Extract a tar archive into a new folder. ``what`` describes the archive in error messages."""
        digest, compression = hashlib.sha256(), compression_of(archive)
        read, write = os.pipe()
        os.set_blocking(write, False)
        with contextlib.suppress(PermissionError):  # the user's limit for pipe buffers is reached
            fcntl.fcntl(write, syscalls.F_SETPIPE_SZ, PIECE_BYTES)
        unpacking = self._start_keeper_request(
            LayerRequestHandlers.unpack_layer, [read], directory=str(folder), is_layer=is_layer
        )
        try:
            try:
                async with contextlib.aclosing(read_chunks(archive, compression, digest.update)) as pieces:
                    async for piece in pieces:
                        await write_input(write, piece)
            except BrokenPipeError:
                pass  # the keeper's response has the error
            finally:
                os.close(write)
            (size, has_high_ids), _ = await asyncio.shield(unpacking)
        except (KeeperError, InvalidParameter) as error:
            if isinstance(error, KeeperError) and error.number in DISK_FULL:
                raise
            raise InvalidParameter(f"{what} is refused: {error}") from None
        return Layer(f"sha256:{digest.hexdigest()}", size, has_high_ids)

    async def unpack_stream(self, pieces: AsyncIterator[bytes], what: str) -> Path:
        """Extract a streamed tar archive, such as a build context, and return its temporary folder."""
        archive = await self.save_stream_to_file(pieces)
        await self.extract_archive(archive, folder := archive.with_name("files"), what, is_layer=False)
        archive.unlink()
        return folder

    async def add_layer(self, blob: Path, what: str, expected: str = "") -> Layer:
        """Unpack the tar archive ``blob`` into the layer store, and return the new layer.

        If ``expected`` is given, the layer must have this digest. ``what`` describes the archive in errors.
        """
        if (compression := compression_of(blob)) not in ("", "gzip", "zstd"):  # registries take no others
            blob, compression = await self.save_stream_to_file(read_chunks(blob, compression)), ""
        new = self.new_folder()
        layer = await self.extract_archive(blob, new / "files", what, is_layer=True)
        if expected not in ("", layer.id):
            raise InvalidParameter(f"{what} is refused: it has the digest {layer.id}, not {expected}")
        (new / "blob").hardlink_to(blob)
        (new / "layer.json").write_bytes(encode_store_file(StoredLayer(layer, compression)))
        self.lock_directory(new)
        # A layer in the store is never unpacked again, so a power failure must not leave a part of it there.
        await asyncio.to_thread(durable_files.sync_file_system, new)
        self.move_into_store(new, self.store.folder_for_digest("layer", layer.id))
        await asyncio.to_thread(durable_files.sync, self.store.root)
        if self.find_and_lock_layer(layer.id) is None:
            raise Failed(f"another host has just deleted {what}: try again")
        return layer

    def move_into_store(self, new: Path, folder: Path) -> None:
        """Move the finished directory ``new`` to its final path in the layer store, ``folder``.

        Does nothing if another node that shares the store has already created the destination.
        """
        try:
            new.rename(folder)
        except OSError as error:
            if error.errno not in (errno.ENOTEMPTY, errno.EEXIST):
                raise

    async def commit_container_layer(
        self, directory: Path, tree: MountableRootFileSystem, left_out: Sequence[str] = ()
    ) -> Layer | None:
        """Make a layer of a container's overlayfs upper directory; return None if nothing has changed."""
        if not (upper := directory / "upper").exists():
            return None
        blob, layers = self.new_folder() / "blob", [str(layer) for layer in tree.layers]
        left_out = [*left_out, *unchanged_folders(str(upper), layers, tree.machine_folders_for_keeper)]
        packed = await self.run_keeper_request(
            LayerRequestHandlers.pack_layer, directory=str(upper), archive=str(blob), left_out=left_out
        )
        return await self.add_layer(blob, "the new layer") if packed else None

    async def close(self) -> None:
        """Delete this workspace's temporary files, and release its locks.

        Temporary files left behind by killed hosts are deleted too.
        """
        try:
            await asyncio.gather(*self._requests, return_exceptions=True)  # their callers got the errors
            for folder in list(self.store.root.glob("work-*")):
                if self.lock_directory(folder, is_exclusive=True) and not self._keeper.is_closed:
                    await self._keeper.call_with_descriptors(
                        FileRequestHandlers.delete, (), None, directory=str(folder)
                    )
        finally:
            for opened in self._locks.values():
                os.close(opened)


def resolve_file_within_folder(folder: Path, name: str) -> Path | None:
    """Safely resolve the path of the file ``name`` in a folder that holds an unpacked archive.

    Returns None if it is not a regular file, or if it resolves to a path outside the folder.
    """
    try:
        path = (folder / name).resolve()
        return path if path.is_relative_to(folder.resolve()) and path.is_file() else None
    except OSError, ValueError, RuntimeError:  # a name that is too long, or a symlink loop
        return None
