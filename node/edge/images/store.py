"""The layer store: one directory in which all hosts of a user share their layers.

Each row below shows a path in that directory and what it is used for:

    layer-DIGEST/      files/ to mount, the original blob, layer.json. Complete and immutable
                       files-UID-GID/ is added for containers with the user's own id (oci/own_id.py)
    download-DIGEST/   a partly downloaded blob
    mount-DIGEST/      the files of a RUN --mount=type=cache
    work-NAME/         temporary files of one pull or build
    steps/KEY          the build cache: the layer that a step produced
    names/KEY          the image that a name resolved to at its last pull
    uses/KEY           the layers of a build or load, dated by its last repetition (old_layers.py)
    documents/KEY      a manifest or image configuration, by repository and digest
    hosts/NAME         a symlink to a host's list of needed layers; the list goes with the host's files

Using a directory takes a shared flock(2), and deleting it takes an exclusive one. Locking never blocks here,
because the holder may be a frozen host. The kernel releases the locks of a killed host.
"""

import contextlib
import fcntl
import os
import secrets
import stat
from collections.abc import Collection, Iterator
from pathlib import Path

import msgspec

from shoal.system.decoding import prepared
from shoal.system.machine import durable_files
from shoal.system.versions.stored_formats import LAYERS, MARK, UnknownFormat

from ...errors import Failed
from ...images.content import CachedBuildStep
from ...model.image import DOCUMENT_BYTES_MAX, ImageRecord, Layer, digest_of

STEPS_MAX = 20_000
NAMES_MAX = 2_000
DOCUMENTS_MAX = 1_000
USES_MAX = 500
"""Each use is a small file. Beyond this number, the oldest use no longer protects its layers."""
KINDS = ("layer", "download", "mount")


class StoredLayer(msgspec.Struct, frozen=True):
    """A layer's metadata, as stored in its file layer.json."""

    layer: Layer
    compression: str
    """The blob's compression: "", "gzip" or "zstd"."""


class LayerUse(msgspec.Struct, frozen=True):
    """The layers that one build or load has used, with those of a build's earlier stages."""

    series: tuple[str, ...]
    """What all versions of this image have in common, such as a tag."""
    layers: tuple[str, ...]


class RawManifestOrConfig(msgspec.Struct, frozen=True):
    """A manifest or an image's configuration, as a registry has sent it."""

    data: bytes
    media_type: str


class NewerFormatError(Failed):
    """A file in the layer store has the format of a newer Shoal release, and must be left untouched."""


def encode_store_file(value: msgspec.Struct) -> bytes:
    """Encode a Struct as JSON for the layer store, marked with the version of the file format."""
    return LAYERS.add_version_field(msgspec.json.encode(value))


def lock(folder: Path, *, is_exclusive: bool = False) -> int | None:
    """Try to flock a directory without blocking, and return the file descriptor that holds the lock.

    Returns None if the directory no longer exists, or if somebody else holds a conflicting lock.
    """
    try:
        opened = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    except FileNotFoundError:
        return None
    with contextlib.suppress(BlockingIOError, FileNotFoundError):
        fcntl.flock(opened, (fcntl.LOCK_EX if is_exclusive else fcntl.LOCK_SH) | fcntl.LOCK_NB)
        if os.path.samestat(os.fstat(opened), folder.stat()):
            return opened
    os.close(opened)
    return None


class LayerStore:
    """Manages the directory of image layers that all hosts share, and records which layers each host needs.

    Its methods raise OSError and NewerFormatError.
    """

    def __init__(self, root: Path, host: Path) -> None:
        """Use the shared layer store in the directory ``root``.

        ``host`` is this node's own directory, where it keeps the list of the layers that it needs.
        """
        self.root = root
        self._own_list = host.absolute() / "layers"

    def create_directories(self) -> None:
        """Create the layer store's directories.

        The store is accessible only to the current user, because layers can contain setuid programs.
        """
        self.root.mkdir(mode=0o700, parents=True, exist_ok=True)
        # A user who can modify or replace the store can change the programs of all images.
        above = self.root.parent.stat()
        is_open = above.st_mode & stat.S_IWOTH and not above.st_mode & stat.S_ISVTX
        if self.root.lstat().st_uid != os.geteuid() or above.st_uid not in (0, os.geteuid()) or is_open:
            raise OSError(f"another user can change {self.root}: set layer_store to a folder of your own")
        for name in ("steps", "names", "uses", "documents", "hosts"):
            (self.root / name).mkdir(exist_ok=True)

    def folder_for_digest(self, kind: str, digest: str) -> Path:
        """Return the path of the directory KIND-DIGEST in the layer store.

        ``kind`` is "layer", "download" (partial blob), "mount" (build cache mount) or "work" (temporary
        files).
        """
        return self.root / f"{kind}-{digest.removeprefix('sha256:')}"

    def new_temporary_path(self) -> Path:
        """Return an unused path for a temporary directory in the layer store.

        Any host's cleanup may delete such a directory, unless a process holds a flock on it.
        """
        return self.folder_for_digest("work", secrets.token_hex(8))

    def read(self, identity: str) -> StoredLayer:
        """Read the metadata of the image layer with the digest ``identity``.

        If the metadata is damaged, this discards the layer and raises FileNotFoundError.
        """
        path = self.folder_for_digest("layer", identity) / "layer.json"
        try:
            return msgspec.json.decode(_read_store_file(path), type=prepared(StoredLayer))
        except msgspec.DecodeError:  # the machine lost power before the file was complete
            path.parent.rename(self.new_temporary_path())
            raise FileNotFoundError(f"the layer {identity} was damaged, and is removed") from None

    def retain_layers(self, layers: Collection[str]) -> None:
        """Record which image layers this emulated host uses, so that no cleanup deletes them."""
        if self.own_layers() != set(layers):
            listed = LAYERS.version_line + "\n".join(sorted(layers))
            durable_files.replace_file(self._own_list, listed.encode())
        link = self.link_to_own_list
        if layers and not link.is_symlink():
            self.create_directories()
            link.symlink_to(self._own_list)
            durable_files.sync(link.parent)

    def own_layers(self) -> set[str]:
        """Return the digests of the image layers that this emulated host uses."""
        return _read_layer_list(self._own_list)

    @property
    def link_to_own_list(self) -> Path:
        """The symlink through which the other hosts find the layers that this host uses."""
        return self.root / "hosts" / digest_of(bytes(self._own_list))[-16:]

    def needed_layers(self) -> set[str]:
        """Return the digests of the image layers that at least one emulated host still uses."""
        return {layer for link in self.root.glob("hosts/*") for layer in _read_layer_list(link)}

    def unneeded_folders(self) -> Iterator[tuple[str, Path]]:
        """Yield the id and path of each directory in the layer store that may be pruned.

        These hold layers that no emulated host uses, partial downloads, and the files of build cache mounts.
        """
        kept = self.needed_layers()
        for kind in KINDS:
            for folder in sorted(self.root.glob(f"{kind}-*")):
                if (identity := folder.name.replace("layer-", "sha256:")) not in kept:
                    yield identity, folder

    def has_abandoned_temporary_files(self) -> bool:
        """Return whether the layer store has leftover temporary directories that no process has locked."""
        for folder in self.root.glob("work-*"):
            if (opened := lock(folder, is_exclusive=True)) is not None:
                os.close(opened)
                return True
        return False

    def mark_for_deletion(self, identity: str, folder: Path) -> bool:
        """Rename a directory of the layer store to a temporary name, so that the next cleanup deletes it.

        Returns False, and changes nothing, if the directory is locked or holds a layer that an emulated host
        still uses.
        """
        if (opened := lock(folder, is_exclusive=True)) is None:
            return False
        try:
            if identity in self.needed_layers():  # a host writes its list before it releases its lock
                return False
            folder.rename(self.new_temporary_path())
            return True
        finally:
            os.close(opened)

    def find_cached_step(self, key: str) -> CachedBuildStep | None:
        """Return the cached result of a Dockerfile step, or None if the build cache lacks this key."""
        try:
            return msgspec.json.decode(
                _read_store_file(self.root / "steps" / key), type=prepared(CachedBuildStep)
            )
        except FileNotFoundError, msgspec.DecodeError:  # another host may be writing it
            return None

    def cache_build_step(self, key: str, step: CachedBuildStep) -> None:
        """Save the result of a Dockerfile step in the build cache. A full cache is cleared first."""
        _write_cache_entry(self.root / "steps" / key, step, STEPS_MAX)

    def last_pulled_image(self, name: str, platform: str) -> ImageRecord | None:
        """Return the image that was most recently pulled for this name and platform, or None.

        The image's layers may have been deleted since then.
        """
        try:
            return msgspec.json.decode(
                _read_store_file(self._pull_record_path(name, platform)), type=prepared(ImageRecord)
            )
        except FileNotFoundError, msgspec.DecodeError:
            return None

    def record_pulled_image(self, name: str, platform: str, image: ImageRecord) -> None:
        """Remember ``image`` as the most recently pulled image for this name and platform."""
        _write_cache_entry(self._pull_record_path(name, platform), image, NAMES_MAX)

    def pulled_layers(self) -> set[str]:
        """Return the digests of the layers that any name resolved to at its last pull."""
        images = _read_cache_entries(self.root / "names", ImageRecord)
        return {layer.id for image, _ in images for layer in image.layers}

    def record_use(self, use: LayerUse) -> None:
        """Remember that a build or load has just used some layers. A full table forgets its oldest use."""
        folder = self.root / "uses"
        if len(files := [*folder.iterdir()]) >= USES_MAX:
            with contextlib.suppress(FileNotFoundError):  # another host was faster
                if not _has_newer_format(oldest := min(files, key=os.path.getmtime)):
                    oldest.unlink()
        _write_cache_entry(folder / digest_of(msgspec.json.encode(use)), use, 2 * USES_MAX)

    def recorded_uses(self) -> dict[LayerUse, float]:
        """Return the remembered builds and loads, each with the Unix time of its last repetition."""
        return dict(_read_cache_entries(self.root / "uses", LayerUse))

    def _pull_record_path(self, name: str, platform: str) -> Path:
        return self.root / "names" / digest_of(f"{name} {platform}".encode())


class ManifestAndConfigCache:
    """Caches the manifests and image configurations of one repository on disk.

    This saves requests that would count towards Docker Hub's rate limit for pulls.
    """

    def __init__(self, store: LayerStore, repository: str) -> None:
        self._store, self._repository = store, repository

    def get(self, digest: str) -> RawManifestOrConfig | None:
        """Return the cached manifest or image configuration with this digest; None if missing or damaged."""
        try:
            found = msgspec.json.decode(
                _read_store_file(self._document_path(digest)), type=prepared(RawManifestOrConfig)
            )
        except FileNotFoundError, msgspec.DecodeError, NewerFormatError:
            return None
        return found if digest_of(found.data) == digest else None

    def put(self, document: RawManifestOrConfig) -> None:
        """Cache a manifest or image configuration, unless it exceeds the size limit. Raises OSError."""
        if len(document.data) <= DOCUMENT_BYTES_MAX:
            self._store.create_directories()
            _write_cache_entry(self._document_path(digest_of(document.data)), document, DOCUMENTS_MAX)

    def _document_path(self, digest: str) -> Path:
        return self._store.root / "documents" / digest_of(ascii((self._repository, digest)).encode())


def _read_store_file(file: Path) -> bytes:
    try:
        return LAYERS.check_json_version(file.read_bytes(), file)
    except UnknownFormat as error:
        raise NewerFormatError(str(error)) from None


def _read_cache_entries[Entry: msgspec.Struct](
    folder: Path, kind: type[Entry]
) -> Iterator[tuple[Entry, float]]:
    """Yield each entry of a cache with the Unix time at which it was written."""
    for file in folder.iterdir():
        with contextlib.suppress(FileNotFoundError, msgspec.DecodeError):  # another host may be writing it
            yield msgspec.json.decode(_read_store_file(file), type=prepared(kind)), file.stat().st_mtime


def _has_newer_format(file: Path) -> bool:
    try:
        _read_store_file(file)
    except NewerFormatError:
        return True
    except FileNotFoundError:
        pass
    return False


def _write_cache_entry(file: Path, value: msgspec.Struct, files_max: int) -> None:
    """Write a cache file. If its directory already has ``files_max`` files, delete those first.

    Files in the format of a newer Shoal release are never deleted or overwritten.
    """
    if len(names := os.listdir(file.parent)) >= files_max:
        ours = [name for name in names if not _has_newer_format(file.with_name(name))]
        for name in ours:
            file.with_name(name).unlink(missing_ok=True)
        if len(names) - len(ours) >= files_max:
            return
    if not _has_newer_format(file):
        file.write_bytes(encode_store_file(value))


def _read_layer_list(path: Path) -> set[str]:
    try:
        words = path.read_text().split()
        if words[:1] == [f"{MARK}:"]:
            LAYERS.require_readable_version("".join(words[1:2]), path.resolve())
            del words[:2]
    except FileNotFoundError:
        return set()
    except UnknownFormat as error:
        raise NewerFormatError(str(error)) from None
    return set(words)
