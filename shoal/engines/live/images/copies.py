"""Copies an image of the user's engine to hosts, and exports it only if a host lacks its layers."""

import os
import tarfile
import tempfile
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import IO

import msgspec

from shoal.cluster.directories import home
from shoal.docker.local_engines import LocalEngineError, LocalImage
from shoal.engines.live.images.hosts import HostImages, ImageTransferFailed
from shoal.node.config import ENVIRONMENT_PREFIX
from shoal.node.edge.images.places import FOLDER
from shoal.node.edge.images.store import LayerStore
from shoal.node.model.image import DOCUMENT_BYTES_MAX, ImageRecord, digest_of
from shoal.node.runtime import catalogue
from shoal.system.advice.suggestions import DEFAULT_CLUSTER
from shoal.system.decoding import prepared


class _ManifestEntry(msgspec.Struct, rename="pascal"):
    config: str


def layer_stores_folder() -> Path:
    """Return the folder that has the user's layer stores."""
    return Path(os.environ.get(f"{ENVIRONMENT_PREFIX}LAYER_STORE") or home(DEFAULT_CLUSTER) / FOLDER)


class ImageCopier:
    """Copies one image to hosts. The caller must close it.

    Layers outlive clusters. So it remembers the configuration behind each id of the engine, which is all that
    a later cluster needs. Methods raise LocalEngineError, NodeError, OSError and the errors of HostImages.
    """

    def __init__(self, image: LocalImage, name: str, log: Callable[[str], None]) -> None:
        self._image, self._name, self._log = image, name, log
        folder = layer_stores_folder() / "local"
        self._store = LayerStore(folder, folder)
        self._store.create_directories()
        self._archive: IO[bytes] | None = None
        self._record = self._store.last_pulled_image(image.id, str(image.platform))

    def copy_to(self, host: HostImages) -> None:
        """Make the name refer to this image on a host."""
        present = host.find_id(self._name)
        if present == self._image.id or (self._record and present == self._record.id):
            return
        if self._record:
            with suppress(ImageTransferFailed):  # a layer is missing; any other error comes again below
                host.register(self._record.document, [self._name])
                return
        if self._archive is None or self._record is None:
            self._log(f"Copying {self._name} from {self._image.command}")
            self._archive = tempfile.TemporaryFile(dir=self._store.root)  # noqa: SIM115 - see close
            self._image.save(self._archive)
            self._record = _read_image(self._archive, self._image)
            self._store.record_pulled_image(self._image.id, str(self._image.platform), self._record)
        host.load(self._archive)
        host.register(self._record.document, [self._name])

    def close(self) -> None:
        """Delete the exported archive."""
        if self._archive is not None:
            self._archive.close()


def _read_image(file: IO[bytes], expected: LocalImage) -> ImageRecord:
    """Return the one image of an archive. Raises LocalEngineError and InvalidParameter."""
    file.seek(0)
    try:
        with tarfile.open(fileobj=file) as archive:
            (entry,) = msgspec.json.decode(
                _read_member(archive, "manifest.json"), type=prepared(tuple[_ManifestEntry])
            )
            document = _read_member(archive, entry.config)
    except (tarfile.TarError, KeyError, msgspec.DecodeError) as error:
        raise LocalEngineError(f"its archive cannot be read: {error}") from None
    record = ImageRecord(id=digest_of(document), document=document)
    description = record.parsed_oci_config
    if description.base:
        # Hosts pull no such image, but another engine may have. Only a Shoal host lists the base as a layer.
        base = catalogue.find_built_in_image(description.base)
        if base is None or expected.layers != (base.id, *description.rootfs.diff_ids):
            raise LocalEngineError("it asks for a built-in base, which would show it files of this machine")
    return record


def _read_member(archive: tarfile.TarFile, name: str) -> bytes:
    if (member := archive.extractfile(name)) is None:
        raise tarfile.ReadError(f"{name} is no file")
    return member.read(DOCUMENT_BYTES_MAX + 1)
