"""`docker pull`: manifest, configuration, and the layers that the store lacks.

Each part is verified against the digest in the part that refers to it. The messages are those of the engine
(moby: distribution/pull_v2.go, distribution/xfer/download.go).
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from dataclasses import dataclass
from pathlib import Path

from ...errors import Failed, InvalidParameter, NotFound
from ...images.content import ReportProgress
from ...model.image import ImageRecord, Layer, digest_of, read_description, short_digest
from ...model.visible import visible
from . import web
from .manifests import Descriptor, Manifest, file_digest
from .registry import RegistryClient
from .workspace import Workspace

LAYERS_AT_ONCE = 3
ATTEMPTS_MAX = 3
"""Consecutive download attempts without progress."""
CUTS_MAX = 100
RETRY_S = 1.0
PROGRESS_S = 0.1
_PASSING = (500, 502, 503, 504)


async def pull(
    registry: RegistryClient, work: Workspace, platform: str, native: str, report_progress: ReportProgress
) -> ImageRecord:
    """Fetch an image for a platform; without one, for the ``native`` one if the registry has several."""
    name = registry.name
    named, manifest = await registry.manifest(name.version)
    if manifest.manifests:
        _, manifest = await registry.manifest(_for_platform(manifest, platform or native).digest)
    document = await registry.document(manifest)
    description, blobs = read_description(document), manifest.layers or ()
    its = description.platform
    if not its.fits(platform or "linux"):
        raise NotFound(f"{name} is for {visible(str(its))}, not for {platform or 'linux'}")
    if description.base:
        raise InvalidParameter(f"{name} is refused: it asks for the programs of this machine")
    if len(blobs) != len(ids := description.rootfs.diff_ids):
        raise Failed("layers from manifest don't match image configuration")
    await report_progress({"status": f"Pulling from {name.path}", "id": name.version})
    turns = asyncio.Semaphore(LAYERS_AT_ONCE)
    fetching = {
        identity: asyncio.create_task(_Download(registry, work, blob, identity, report_progress).layer(turns))
        for identity, blob in dict(zip(ids, blobs, strict=True)).items()
    }
    try:
        layers = await asyncio.gather(*(fetching[identity] for identity in ids))
    finally:
        for task in fetching.values():
            task.cancel()
        await asyncio.gather(*fetching.values(), return_exceptions=True)
    digests = (f"{name.repository}@{named.digest}",)
    return ImageRecord(id=digest_of(document), document=document, layers=tuple(layers), digests=digests)


def _for_platform(index: Manifest, platform: str) -> Descriptor:
    offered = [
        (one, one.platform) for one in index.manifests if one.platform and one.platform.os != "unknown"
    ]
    for descriptor, its in sorted(offered, key=lambda pair: pair[1].variant):
        if its.fits(platform):
            return descriptor
    others = visible(", ".join(str(its) for _, its in offered)[:500])
    raise NotFound(f"no matching manifest for {platform} in the manifest list entries: there is {others}")


@dataclass(frozen=True, slots=True)
class _Download:
    """Downloads one layer into the store, resuming after broken connections."""

    registry: RegistryClient
    work: Workspace
    blob: Descriptor
    identity: str
    report_progress: ReportProgress

    async def _report(self, status: str, done_bytes: int = 0) -> None:
        detail = {"current": done_bytes, "total": self.blob.size} if done_bytes else {}
        await self.report_progress(
            {"status": status, "progressDetail": detail, "id": short_digest(self.blob.digest)}
        )

    async def layer(self, turns: asyncio.Semaphore) -> Layer:
        if found := self.work.find(self.identity):
            await self._report("Already exists")
            return found
        await self._report("Pulling fs layer")
        async with turns:
            file = await self._claim()
            try:
                layer = self.work.find(self.identity) or await self._fetch(file)
            except web.BROKEN as error:
                raise Failed(
                    f"{self.registry.name.registry} has sent {_size(file)} of {self.blob.size} bytes "
                    f"of layer {short_digest(self.blob.digest)}, and then {web.reason_of(error)}: "
                    "pull again to go on there"
                ) from None
            except (OSError, InvalidParameter):
                _remove(file)  # the disk is full, or these bytes are wrong
                raise
            _remove(file)
        await self._report("Pull complete")
        return layer

    async def _claim(self) -> Path:
        """Return the file for the blob. While another pull makes progress with it, wait for that one."""
        folder = self.work.store.folder("download", self.blob.digest)
        size, changed = -1, time.monotonic()
        while not self.work.find(self.identity) and time.monotonic() - changed < 2 * web.STALL_S:
            folder.mkdir(exist_ok=True)
            if self.work.lock(folder, is_exclusive=True):
                return folder / "blob"
            if size != (size := _size(folder / "blob")):
                changed = time.monotonic()
                await self._report("Waiting", size)
            await asyncio.sleep(PROGRESS_S)
        return self.work.new_folder() / "blob"

    async def _fetch(self, file: Path) -> Layer:
        what, failures, cuts = f"layer {short_digest(self.blob.digest)}", 0, 0
        while (before := _size(file)) < self.blob.size:
            try:
                await self._append(file)
                break
            except web.BROKEN:
                failures, cuts = (failures + 1 if _size(file) <= before else 0), cuts + 1
                if failures == ATTEMPTS_MAX or cuts == CUTS_MAX:
                    raise
                await self._report("Retrying")
                await asyncio.sleep(failures * RETRY_S)
        if not 0 < _size(file) == self.blob.size:
            raise InvalidParameter(
                f"{what} is refused: it does not have the {self.blob.size} bytes of its manifest"
            )
        await self._report("Verifying Checksum")
        if await file_digest(file) != self.blob.digest:
            raise InvalidParameter(f"filesystem layer verification failed for digest {self.blob.digest}")
        await self._report("Download complete")
        await self._report("Extracting")
        return await self.work.add_layer(file, what, self.identity)

    async def _append(self, path: Path) -> None:
        """Fetch the rest of the blob (RFC 9110, section 14.2)."""
        rest, reported_at = {"Range": f"bytes={_size(path)}-"} if _size(path) else {}, 0.0
        async with self.registry.request(
            "GET", f"blobs/{self.blob.digest}", rest, also=(*_PASSING, 416)
        ) as response:
            if response.status == 416:
                return  # it is shorter than it should be
            response.raise_for_status()
            with path.open("ab" if response.status == 206 else "wb") as file:
                async for piece in response.content.iter_any():
                    file.write(piece)
                    if file.tell() > self.blob.size:
                        return
                    if time.monotonic() - reported_at > PROGRESS_S:
                        reported_at = time.monotonic()
                        await self._report("Downloading", file.tell())


def _size(file: Path) -> int:
    try:
        return file.stat().st_size
    except FileNotFoundError:
        return 0


def _remove(file: Path) -> None:
    file.unlink(missing_ok=True)
    with contextlib.suppress(FileNotFoundError):
        file.parent.rmdir()
