"""Implements `docker push`: uploads the missing blobs, then the manifest (distribution-spec, "Push")."""

from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import msgspec

from ...images.content import Notify, ReportProgress
from ...model.image import ImageRecord, digest_of, short_digest
from .compression import read_chunks
from .manifests import image_manifest_and_blobs
from .registry import Body, RegistryClient
from .retries import call_with_retries
from .store import LayerStore
from .web import parse_url_verbatim


async def push(
    registry: RegistryClient, store: LayerStore, image: ImageRecord, report_progress: ReportProgress
) -> str:
    """Upload an image, and return the digest of its manifest."""
    registry.actions = "pull,push"
    registry.notify = lambda text: report_progress({"status": text})
    manifest, blobs = await image_manifest_and_blobs(image, store)
    for digest, path in blobs.items():
        await _push_layer(registry, digest, path, path.stat().st_size, report_progress)
    upload = partial(
        _upload_blob, registry, image.id, len(image.document), lambda: image.document, registry.notify
    )
    await call_with_retries(upload, registry.notify)
    data, tag = msgspec.json.encode(manifest), registry.name.tag

    async def put_manifest() -> None:
        headers = {"Content-Type": manifest.media_type}
        async with registry.request("PUT", f"manifests/{tag}", headers, lambda: data):
            await report_progress({"status": f"{tag}: digest: {digest_of(data)} size: {len(data)}"})

    await call_with_retries(put_manifest, registry.notify)
    return digest_of(data)


async def _push_layer(
    registry: RegistryClient, digest: str, path: Path, size: int, report_progress: ReportProgress
) -> None:
    async def report(status: str, done_bytes: int = 0) -> None:
        detail = {"current": done_bytes, "total": size} if done_bytes else {}
        await report_progress({"status": status, "progressDetail": detail, "id": short_digest(digest)})

    async def chunks_with_progress() -> AsyncIterator[bytes]:
        done_bytes = 0
        async for piece in read_chunks(path):
            yield piece
            await report("Pushing", done_bytes := done_bytes + len(piece))

    await report("Pushing")
    is_new = await call_with_retries(
        partial(_upload_blob, registry, digest, size, chunks_with_progress, report), report
    )
    await report("Pushed" if is_new else "Layer already exists")


async def _upload_blob(registry: RegistryClient, digest: str, size: int, body: Body, notify: Notify) -> bool:
    """Upload a blob to a registry. Returns False without uploading if the registry already has it.

    An interrupted upload is not resumed: each call starts from the beginning.
    """
    async with registry.request("HEAD", f"blobs/{digest}", also=(404,)) as response:
        if response.ok:
            return False
    async with registry.request("POST", "blobs/uploads/") as response:
        place = parse_url_verbatim(response.headers.get("Location", "")).extend_query(digest=digest)
    headers = {"Content-Type": "application/octet-stream", "Content-Length": str(size)}
    async with registry.request("PUT", place, headers, body, layer_notify=notify):
        return True
