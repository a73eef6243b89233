"""`docker push`: the blobs that the registry lacks, then the manifest (distribution-spec, "Push")."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import msgspec

from ...images.content import ReportProgress
from ...model.image import ImageRecord, digest_of, short_digest
from .compression import pieces_of
from .manifests import manifest_of
from .registry import RegistryClient
from .store import LayerStore
from .web import exact_url


async def push(
    registry: RegistryClient, store: LayerStore, image: ImageRecord, report_progress: ReportProgress
) -> str:
    """Upload an image, and return the digest of its manifest."""
    registry.actions = "pull,push"
    manifest, blobs = await manifest_of(image, store)
    for digest, path in blobs.items():
        line = {"progressDetail": {}, "id": short_digest(digest)}
        await report_progress({"status": "Pushing", **line})
        is_new = await _upload(registry, digest, path.stat().st_size, partial(pieces_of, path))
        await report_progress({"status": "Pushed" if is_new else "Layer already exists", **line})
    await _upload(registry, image.id, len(image.document), lambda: image.document)
    data, tag = msgspec.json.encode(manifest), registry.name.tag
    async with registry.request(
        "PUT", f"manifests/{tag}", {"Content-Type": manifest.media_type}, lambda: data
    ):
        await report_progress({"status": f"{tag}: digest: {digest_of(data)} size: {len(data)}"})
    return digest_of(data)


async def _upload(registry: RegistryClient, digest: str, size: int, body: Callable[[], object]) -> bool:
    async with registry.request("HEAD", f"blobs/{digest}", also=(404,)) as response:
        if response.ok:
            return False
    async with registry.request("POST", "blobs/uploads/") as response:
        place = exact_url(response.headers.get("Location", "")).extend_query(digest=digest)
    headers = {"Content-Type": "application/octet-stream", "Content-Length": str(size)}
    async with registry.request("PUT", place, headers, body):
        return True
