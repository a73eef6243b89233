"""Parses and builds image manifests and indexes (opencontainers/image-spec: manifest.md, image-index.md)."""

import asyncio
import hashlib
import re
from pathlib import Path
from typing import Annotated

import msgspec
from msgspec import Meta

from ...errors import Failed
from ...images.transfers import MANIFEST_TYPE
from ...model import go_json
from ...model.image import LAYERS_MAX, Digest, ImageRecord, Platform, digest_of
from .compression import BYTES_MAX
from .store import LayerStore

INDEX_TYPE = "application/vnd.oci.image.index.v1+json"
CONFIG_TYPE = "application/vnd.oci.image.config.v1+json"
CONFIG_TYPES = (CONFIG_TYPE, "application/vnd.docker.container.image.v1+json")
UNTYPED = ("", "application/octet-stream", "text/html")
"""Media types that say nothing about a blob. Docker accepts them from old registries."""
EMPTY_DOCUMENT = digest_of(b"{}")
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
    artifact_type: str | None = None

    @property
    def names_artifact(self) -> bool:
        """Whether this entry of an index says that it is no image. Its blob may then be missing."""
        return (
            self.media_type not in (*UNTYPED, *ACCEPTED)
            or _is_artifact_type(self.artifact_type)
            or (self.platform is not None and self.platform.os == "unknown")
            or (self.annotations or {}).get("vnd.docker.reference.type") == "attestation-manifest"
        )


class Manifest(msgspec.Struct, frozen=True, omit_defaults=True, rename="camel"):
    """A manifest (one image's config and layers) or an index (manifests for several platforms)."""

    schema_version: int
    media_type: str = ""
    config: Descriptor | None = None
    layers: Annotated[tuple[Descriptor, ...], Meta(max_length=LAYERS_MAX)] | None = None
    manifests: tuple[Descriptor, ...] = ()
    artifact_type: str | None = None

    @property
    def is_image(self) -> bool:
        """Whether this describes an image, and not an index or an artifact such as a signature.

        Signatures and attestations may have an image's type of configuration, so the layers count too.
        """
        if self.config is None or self.config.digest == EMPTY_DOCUMENT:
            return False
        if _is_artifact_type(self.artifact_type) or _is_artifact_type(self.config.media_type):
            return False
        return all(
            layer.media_type in UNTYPED or "tar" in re.split("[./+-]", layer.media_type)
            for layer in self.layers or ()
        )


def _is_artifact_type(media_type: str | None) -> bool:
    """Return whether a type is an artifact's. Tools give an image the artifactType of its configuration."""
    return (media_type or "") not in (*UNTYPED, *CONFIG_TYPES)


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
