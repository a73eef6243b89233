"""Implements `docker pull`: downloads an image's manifest, its configuration and its missing layers.

Each download is verified against its expected digest. The progress and error messages match those of the
Docker engine (moby: distribution/pull_v2.go, distribution/xfer/download.go).
"""

import asyncio
import contextlib
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from shoal.system.machine import timeouts

from ...errors import Failed, InvalidParameter, NotFound
from ...images.content import NotAnImage, ReportProgress
from ...model.image import ImageRecord, Layer, digest_of, parse_image_document, short_digest
from ...model.visible import escape_control_characters
from . import retries, web
from .indexes import manifest_for_platform, runnable_platforms
from .manifests import Descriptor, file_digest
from .registry import RegistryClient
from .workspace import ImageOperationWorkspace

LAYERS_AT_ONCE = 3
PROGRESS_S = 0.1


async def pull(
    registry: RegistryClient,
    work: ImageOperationWorkspace,
    platform: str,
    native: str,
    report_progress: ReportProgress,
) -> ImageRecord:
    """Pull an image from a registry into the layer store, and return the image's record.

    ``platform`` is the requested platform, such as "linux/amd64". If it is empty, a multi-platform image is
    pulled for ``native``, this machine's platform.
    """
    name = registry.name
    registry.notify = lambda text: report_progress({"status": text})
    named, manifest = await registry.fetch_manifest(name.digest_or_tag)
    if manifest.manifests:
        wanted = [platform] if platform else runnable_platforms(native)
        manifest, platform = await manifest_for_platform(registry, manifest, wanted), ""
    elif not manifest.is_image:
        raise NotAnImage(f"{name} is no image, but a signature or another artifact: pull another tag")
    document = await registry.fetch_image_config(manifest)
    description, blobs = parse_image_document(document), manifest.layers or ()
    image_platform = description.platform
    if not image_platform.runs_on_platform(platform or "linux"):
        raise NotFound(
            f"{name} is for {escape_control_characters(str(image_platform))}, not for {platform or 'linux'}"
        )
    if description.base:
        raise InvalidParameter(f"{name} is refused: it asks for the programs of this machine")
    if len(blobs) != len(ids := description.rootfs.diff_ids):
        raise Failed("layers from manifest don't match image configuration")
    await report_progress({"status": f"Pulling from {name.path}", "id": name.digest_or_tag})
    turns = asyncio.Semaphore(LAYERS_AT_ONCE)
    fetching = {
        identity: asyncio.create_task(
            _LayerDownload(registry, work, blob, identity, report_progress).fetch_layer(turns)
        )
        for identity, blob in dict(zip(ids, blobs, strict=True)).items()
    }
    try:
        layers = await asyncio.gather(*(fetching[identity] for identity in ids))
    finally:
        for task in fetching.values():
            task.cancel()
        await asyncio.gather(*fetching.values(), return_exceptions=True)
    digests = (f"{name.repository_name}@{named.digest}",)
    return ImageRecord(id=digest_of(document), document=document, layers=tuple(layers), digests=digests)


@dataclass(frozen=True, slots=True)
class _LayerDownload:
    """Downloads one layer into the store, resuming after broken connections."""

    registry: RegistryClient
    work: ImageOperationWorkspace
    blob: Descriptor
    identity: str
    report_progress: ReportProgress

    async def _report_status(self, status: str, done_bytes: int = 0) -> None:
        detail = {"current": done_bytes, "total": self.blob.size} if done_bytes else {}
        await self.report_progress(
            {"status": status, "progressDetail": detail, "id": short_digest(self.blob.digest)}
        )

    async def fetch_layer(self, turns: asyncio.Semaphore) -> Layer:
        if found := self.work.find_and_lock_layer(self.identity):
            await self._report_status("Already exists")
            return found
        await self._report_status("Pulling fs layer")
        async with turns:
            file = await self._lock_download_path()
            try:
                layer = self.work.find_and_lock_layer(self.identity) or await self._download_and_unpack(file)
            except web.BROKEN as error:
                raise Failed(
                    f"{self.registry.name.registry} has sent {_file_size(file)} of {self.blob.size} bytes "
                    f"of layer {short_digest(self.blob.digest)}, "
                    f"and then {web.describe_connection_error(error)}: "
                    "pull again to go on there"
                ) from None
            except OSError, InvalidParameter:
                _remove_download(file)  # the disk is full, or these bytes are wrong
                raise
            _remove_download(file)
        await self._report_status("Pull complete")
        return layer

    async def _lock_download_path(self) -> Path:
        """Return the path to download this layer to, after locking it against concurrent pulls.

        If another pull is already downloading the layer, wait for it. If that pull stalls, return a separate
        temporary path instead.
        """
        folder = self.work.store.folder_for_digest("download", self.blob.digest)
        size, changed = -1, time.monotonic()
        while (
            not self.work.find_and_lock_layer(self.identity)
            and time.monotonic() - changed < 2 * retries.STALL_S * timeouts.timeout_scale_factor()
        ):
            folder.mkdir(exist_ok=True)
            if self.work.lock_directory(folder, is_exclusive=True):
                return folder / "blob"
            if size != (size := _file_size(folder / "blob")):
                changed = time.monotonic()
                await self._report_status("Waiting", size)
            await asyncio.sleep(PROGRESS_S)
        return self.work.new_folder() / "blob"

    async def _download_and_unpack(self, file: Path) -> Layer:
        what = f"layer {short_digest(self.blob.digest)}"
        if not self.blob.size:
            await asyncio.to_thread(file.write_bytes, b"")
        await retries.call_with_retries(
            partial(self._download_remainder, file), self._report_status, partial(_file_size, file)
        )
        if _file_size(file) != self.blob.size:
            raise InvalidParameter(
                f"{what} is refused: it does not have the {self.blob.size} bytes of its manifest"
            )
        await self._report_status("Verifying Checksum")
        if await file_digest(file) != self.blob.digest:
            raise InvalidParameter(f"filesystem layer verification failed for digest {self.blob.digest}")
        await self._report_status("Download complete")
        await self._report_status("Extracting")
        return await self.work.add_layer(file, what, self.identity)

    async def _download_remainder(self, path: Path) -> None:
        """Download a layer to ``path``, resuming a partial download with an HTTP Range request.

        See RFC 9110, section 14.2.
        """
        if _file_size(path) >= self.blob.size:
            return
        rest, reported_at = {"Range": f"bytes={_file_size(path)}-"} if _file_size(path) else {}, 0.0
        async with self.registry.request(
            "GET", f"blobs/{self.blob.digest}", rest, also=(416,), layer_notify=self._report_status
        ) as response:
            if response.status == 416:
                return  # it is shorter than it should be
            with path.open("ab" if response.status == 206 else "wb") as file:
                async for piece in retries.body_chunks(response, self._report_status):
                    file.write(piece)
                    if file.tell() > self.blob.size:
                        return
                    if time.monotonic() - reported_at > PROGRESS_S:
                        reported_at = time.monotonic()
                        await self._report_status("Downloading", file.tell())


def _file_size(file: Path) -> int:
    try:
        return file.stat().st_size
    except FileNotFoundError:
        return 0


def _remove_download(file: Path) -> None:
    file.unlink(missing_ok=True)
    with contextlib.suppress(FileNotFoundError):
        file.parent.rmdir()
