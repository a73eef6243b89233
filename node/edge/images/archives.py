"""`docker save` and `docker load`: images in one tar archive.

It is an OCI image layout, with Docker's manifest.json beside it (moby: image/tarexport). Either of the two
is enough to load it.
"""

import tarfile
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import msgspec

from ...errors import InvalidParameter
from ...images.content import NotAnImage
from ...model import go_json
from ...model.image import ImageRecord, digest_of, parse_image_document, short_digest
from ...model.reference import parse_image_reference
from .compression import read_chunks
from .indexes import manifest_for_platform, runnable_platforms
from .manifests import INDEX_TYPE, Descriptor, Manifest, image_manifest_and_blobs
from .store import LayerStore
from .workspace import ImageOperationWorkspace, resolve_file_within_folder

LIST_BYTES_MAX = 4 << 20
FULL_NAME, REFERENCE = "io.containerd.image.name", "org.opencontainers.image.ref.name"
"""The annotations that name an image in index.json."""


class _ManifestEntry(msgspec.Struct, rename="pascal"):
    """An image's entry in manifest.json: its tags, and the paths of its configuration and layers."""

    config: str
    repo_tags: list[str] | None = None
    layers: list[str] | None = None


async def load(
    work: ImageOperationWorkspace, archive: AsyncIterator[bytes], native: str
) -> Sequence[ImageRecord]:
    """Import a `docker save` or OCI archive into the layer store, and return its images.

    Of an image for several platforms, it takes the one for ``native``. Raises NodeError, OSError.
    """
    folder, images = await work.unpack_stream(archive, "the archive"), []
    if resolve_file_within_folder(folder, "manifest.json") or not resolve_file_within_folder(
        folder, "index.json"
    ):
        entries = _decode(_read_file(folder, "manifest.json"), "manifest.json", list[_ManifestEntry])
        entries = [entry for entry in entries if not _is_artifact(folder, entry)]
    else:
        entries = await _OciLayout(folder).list_images(native)
    if not entries:
        raise InvalidParameter("the archive names no image: save an image into it")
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


def _is_artifact(folder: Path, entry: _ManifestEntry) -> bool:
    """Return whether an entry is a signature or attestation: it has no operating system, and JSON layers.

    manifest.json has no media types that would tell.
    """
    if not entry.layers or parse_image_document(_read_file(folder, entry.config)).os not in ("", "unknown"):
        return False
    layer = resolve_file_within_folder(folder, entry.layers[0])
    return layer is not None and _read_file(folder, entry.layers[0]).lstrip().startswith(b"{")


@dataclass(frozen=True, slots=True)
class _OciLayout:
    """Reads an unpacked OCI image layout (image-spec, image-layout.md). It implements ManifestSource."""

    folder: Path

    async def list_images(self, native: str) -> list[_ManifestEntry]:
        """Return the images of index.json, as manifest.json would list them, without other artifacts."""
        index = _decode(_read_file(self.folder, "index.json"), "index.json", Manifest)
        # Entries with a platform are variants of one image, if they have the same name or none.
        variants: dict[tuple[str, str], list[Descriptor]] = {}
        for entry in index.manifests:
            if not entry.names_artifact:
                key = _image_name(entry), "" if entry.platform else entry.digest
                variants.setdefault(key, []).append(entry)
        images = []
        for (name, _), entries in variants.items():
            manifest = Manifest(2, manifests=tuple(entries))
            if len(entries) == 1:
                _, manifest = await self.fetch_manifest(entries[0].digest)
            if manifest.manifests:
                try:
                    manifest = await manifest_for_platform(self, manifest, runnable_platforms(native))
                except NotAnImage:
                    continue
            if manifest.config and manifest.is_image:
                await self.fetch_image_config(manifest)  # verifies its digest
                layers = [_blob_path(layer.digest) for layer in manifest.layers or ()]
                images.append(
                    _ManifestEntry(_blob_path(manifest.config.digest), [name] if name else [], layers)
                )
        return images

    async def fetch_manifest(self, version: str) -> tuple[Descriptor, Manifest]:
        data = self._read_blob(version)
        return Descriptor(version, len(data)), _decode(data, _blob_path(version), Manifest)

    async def fetch_image_config(self, manifest: Manifest) -> bytes:
        assert manifest.config is not None, "callers ask only for that of an image"
        return self._read_blob(manifest.config.digest)

    def _read_blob(self, digest: str) -> bytes:
        if digest_of(data := _read_file(self.folder, _blob_path(digest))) != digest:
            raise InvalidParameter(f"{_blob_path(digest)} of the archive is damaged: save the image again")
        return data


def _image_name(entry: Descriptor) -> str:
    """Return the name of an entry of index.json; "" if it has none, or only a tag such as "latest"."""
    annotations = entry.annotations or {}
    reference = annotations.get(REFERENCE, "")
    return annotations.get(FULL_NAME) or (reference if ":" in reference or "/" in reference else "")


def _decode[T](data: bytes, name: str, kind: type[T]) -> T:
    try:
        return go_json.decode(data, kind)
    except msgspec.DecodeError as error:
        raise InvalidParameter(f"{name} of the archive cannot be read: {error}") from None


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


async def save(store: LayerStore, images: Sequence[ImageRecord]) -> AsyncGenerator[bytes]:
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
        FULL_NAME: f"{name.registry}/{name.path}:{name.tag}",
        REFERENCE: name.tag,
    }
