"""`docker save` and `docker load`: images in one tar archive.

It is an OCI image layout, with Docker's manifest.json beside it (moby: image/tarexport).
"""

from __future__ import annotations

import tarfile
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from pathlib import Path

import msgspec

from ...errors import InvalidParameter
from ...model.image import ImageRecord, digest_of, parse_image_document, short_digest
from ...model.reference import parse_image_reference
from .compression import read_chunks
from .manifests import INDEX_TYPE, Descriptor, Manifest, image_manifest_and_blobs
from .store import LayerStore
from .workspace import ImageOperationWorkspace, resolve_file_within_folder

LIST_BYTES_MAX = 4 << 20


class _ManifestEntry(msgspec.Struct, rename="pascal"):
    """An image's entry in manifest.json: its tags, and the paths of its configuration and layers."""

    config: str
    repo_tags: list[str] | None = None
    layers: list[str] | None = None


async def load(work: ImageOperationWorkspace, archive: AsyncIterator[bytes]) -> Sequence[ImageRecord]:
    """Import a `docker save` archive into the layer store, and return its images.

    Raises NodeError, OSError.
    """
    folder, images = await work.unpack_stream(archive, "the archive"), []
    try:
        entries = msgspec.json.decode(_read_file(folder, "manifest.json"), type=list[_ManifestEntry])
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise InvalidParameter(f"manifest.json of the archive cannot be read: {error}") from None
    for entry in entries:
        document = _read_file(folder, entry.config)
        ids, paths = parse_image_document(document).rootfs.diff_ids, entry.layers or ()
        if len(ids) != len(paths):
            raise InvalidParameter(
                f"invalid manifest, layers length mismatch: expected {len(ids)}, got {len(paths)}"
            )
        layers = [
            work.find_and_lock_layer(identity)
            or await work.add_layer(
                _require_file_in_archive(folder, path), f"layer {short_digest(identity)}", identity
            )
            for identity, path in zip(ids, paths, strict=True)
        ]
        names = [parse_image_reference(tag) for tag in entry.repo_tags or ()]
        tags = tuple(str(name) for name in names if not name.digest)  # only a registry proves a digest
        images.append(ImageRecord(id=digest_of(document), document=document, layers=tuple(layers), tags=tags))
    return images


def _require_file_in_archive(folder: Path, name: str) -> Path:
    if (path := resolve_file_within_folder(folder, name)) is None:
        raise InvalidParameter(
            f"the archive has no file {name[:200]!r}: docker load reads what docker save writes, and "
            "docker import what docker export writes"
        )
    path.chmod(0o600)
    return path


def _read_file(folder: Path, name: str) -> bytes:
    with _require_file_in_archive(folder, name).open("rb") as file:
        return file.read(LIST_BYTES_MAX)


async def save(store: LayerStore, images: Sequence[ImageRecord]) -> AsyncGenerator[bytes, None]:
    """Yield a tar archive of the images, in chunks. Raises OSError."""
    files: dict[str, bytes | Path] = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}'}
    entries, described = [], []
    for image in images:
        manifest, blobs = await image_manifest_and_blobs(image, store)
        data = msgspec.json.encode(manifest)
        files |= {_blob_path(image.id): image.document, _blob_path(digest_of(data)): data}
        files |= {_blob_path(digest): blob for digest, blob in blobs.items()}
        entries.append(
            _ManifestEntry(
                _blob_path(image.id),
                [*image.tags],
                [_blob_path(layer.digest) for layer in manifest.layers or ()],
            )
        )
        for names in [_tag_annotations(tag) for tag in image.tags] or [None]:
            described.append(Descriptor(digest_of(data), len(data), manifest.media_type, annotations=names))
    files["index.json"] = msgspec.json.encode(Manifest(2, INDEX_TYPE, manifests=tuple(described)))
    files["manifest.json"] = msgspec.json.encode(entries)
    for name, content in files.items():
        header = tarfile.TarInfo(name)
        header.size = len(content) if isinstance(content, bytes) else content.stat().st_size
        yield header.tobuf()
        if isinstance(content, bytes):
            yield content
        else:
            async for piece in read_chunks(content):
                yield piece
        yield bytes(-header.size % tarfile.BLOCKSIZE)
    yield bytes(2 * tarfile.BLOCKSIZE)


def _blob_path(digest: str) -> str:
    return f"blobs/{digest.replace(':', '/')}"


def _tag_annotations(tag: str) -> dict[str, str] | None:
    name = parse_image_reference(tag)
    return {
        "io.containerd.image.name": f"{name.registry}/{name.path}:{name.tag}",
        "org.opencontainers.image.ref.name": name.tag,
    }
