"""Parses and builds image manifests and indexes (opencontainers/image-spec: manifest.md, image-index.md)."""

from __future__ import annotations

import asyncio
import hashlib
from pathlib import Path
from typing import Annotated

import msgspec
from msgspec import Meta

from ...errors import Failed
from ...images.transfers import MANIFEST_TYPE
from ...model import go_json
from ...model.image import LAYERS_MAX, Digest, ImageRecord, Platform
from .compression import BYTES_MAX
from .store import LayerStore

INDEX_TYPE = "application/vnd.oci.image.index.v1+json"
CONFIG_TYPE = "application/vnd.oci.image.config.v1+json"
CONFIG_TYPES = (CONFIG_TYPE, "application/vnd.docker.container.image.v1+json")
LAYER_TYPE = "application/vnd.oci.image.layer.v1.tar"
ACCEPTED = (
    INDEX_TYPE,
    MANIFEST_TYPE,
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
)


class Descriptor(msgspec.Struct, frozen=True, omit_defaults=True, rename="camel"):
    """An OCI descriptor: a reference to a blob or to another manifest."""

    digest: Digest
    size: Annotated[int, Meta(ge=0, le=BYTES_MAX)]
    media_type: str = ""
    platform: Platform | None = None
    annotations: dict[str, str] | None = None


class Manifest(msgspec.Struct, frozen=True, omit_defaults=True, rename="camel"):
    """A manifest (one image's config and layers) or an index (manifests for several platforms)."""

    schema_version: int
    media_type: str = ""
    config: Descriptor | None = None
    layers: Annotated[tuple[Descriptor, ...], Meta(max_length=LAYERS_MAX)] | None = None
    manifests: tuple[Descriptor, ...] = ()


def read_manifest(data: bytes, registry: str) -> Manifest:
    """Parse a manifest or index of schema version 2. Raises Failed."""
    try:
        manifest = go_json.decode(data, Manifest)
    except msgspec.DecodeError as error:
        raise Failed(f"{registry} sends a manifest that cannot be read: {error}") from None
    if manifest.schema_version != 2:
        raise Failed(f"{registry} sends a manifest of schema {manifest.schema_version}, which is not offered")
    return manifest


async def file_digest(path: Path) -> str:
    """Return the digest of a large file. Raises OSError."""

    def compute() -> str:
        with path.open("rb") as file:
            return f"sha256:{hashlib.file_digest(file, 'sha256').hexdigest()}"

    return await asyncio.to_thread(compute)


async def image_manifest_and_blobs(image: ImageRecord, store: LayerStore) -> tuple[Manifest, dict[str, Path]]:
    """Return the manifest of a stored image, and its layers' blobs by digest. Raises OSError."""
    layers, blobs = [], {}
    for layer in image.layers:
        blob, compression = (
            store.folder_for_digest("layer", layer.id) / "blob",
            store.read(layer.id).compression,
        )
        digest = await file_digest(blob) if compression else layer.id
        layers.append(Descriptor(digest, blob.stat().st_size, f"{LAYER_TYPE}+{compression}".rstrip("+")))
        blobs[digest] = blob
    return Manifest(
        2, MANIFEST_TYPE, Descriptor(image.id, len(image.document), CONFIG_TYPE), tuple(layers)
    ), blobs
